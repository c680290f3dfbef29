"""Why a file could not be opened, in a sentence for who named it. The server speaks to operators."""

import os
from pathlib import Path

from ..errors import FlowFabricError

LITTLE = 1 << 20  # octets: a new file needs about as much

TOO_OLD = "cannot be opened because the installed ff-server is too old"

KNOWN = (
    ("file is not a database", "is not a SQLite database", "use a different file name"),
    ("of another program", "is a database that belongs to another program", "use a different file name"),
    ("ermission denied", "is not writable by this user", "change its owner or permissions, or use another file"),
    ("store_read_only", "is not writable by this user", "make both the file and its directory writable"),
    ("unknown parameter", "has a question mark in its name", "use a different file name"),
    ("schema_too_new", "was written by a newer version of FlowFabric", "upgrade FlowFabric"),
    ("FF_LISTEN_ADDR", TOO_OLD, "upgrade FlowFabric"),
    ("unrecognized option", TOO_OLD, "upgrade FlowFabric"),
)


def refusal(path: Path, said: str) -> FlowFabricError:
    """said: the last line of ff-server."""
    for words, problem, advice in KNOWN:
        if words in said:
            return FlowFabricError(f"{path} {problem}", code="config", field="store", advice=advice)
    if "store_full" in said or is_full(path.parent):
        problem = f"the disk that holds {path} is full"
        return FlowFabricError(problem, code="store_full", field="store", advice="free up disk space")
    return FlowFabricError(said, code="config", field="store")


def not_yours(path: Path, problem: OSError) -> FlowFabricError:
    """Of the files that lie beside it."""
    advice = "make sure that its directory exists and is writable by this user"
    if isinstance(problem, PermissionError) and os.access(path.parent, os.W_OK):
        advice = "another user has opened this file, so run as that user or pass the URL of an ff-server to App"
    return FlowFabricError(f"cannot open {path} ({problem.strerror})", code="config", field="store", advice=advice)


def is_full(folder: Path) -> bool:
    space = os.statvfs(folder)
    return space.f_bavail * space.f_frsize < LITTLE
