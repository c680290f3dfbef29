"""Reads why an embedded server did not start, and rewords its message for application developers."""

import json
import os
from pathlib import Path

from ..errors import FlowFabricError, ServerAway

LITTLE = 1 << 20  # bytes; about what a new file needs

TOO_OLD = "cannot be opened because the installed ff-server is too old"

TEMPORARY_CODES = ("store_busy", "transport", "store_read_only", "timeout")

# These choose only the wording of the error.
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


class StartFailed(ServerAway):
    store_code = ""  # the engine's error code, if it could not open the store
    is_retryable = False


def read_start_failure(log: str) -> StartFailed:
    """The last line of the log is the message. An earlier line has the code as JSON (src/daemon/users.h)."""
    lines = log.partition("usage: ff-server")[0].strip().split("\n")  # help follows an unknown option
    message = lines[-1] or "ff-server exited without a message"
    failure = StartFailed(message)
    if report := next((line for line in lines if line.startswith('{"open_error":')), None):
        fields = json.loads(report)
        failure.store_code, failure.is_retryable = fields["open_error"], fields["retryable"]
    else:  # an older server
        failure.store_code = next((code for code in (*TEMPORARY_CODES, "store_full") if f"{code}:" in message), "")
        failure.is_retryable = failure.store_code in TEMPORARY_CODES and "schema upgrade" not in message
    return failure


def refusal(path: Path, said: str, store_code: str = "") -> FlowFabricError:
    """`said` is the last line of ff-server's log."""
    for words, problem, advice in () if store_code == "store_full" else KNOWN:
        if words in said:
            return FlowFabricError(f"{path} {problem}", code="config", field="store", advice=advice)
    if store_code == "store_full" or is_full(path.parent):
        problem = f"the disk that holds {path} is full"
        return FlowFabricError(problem, code="store_full", field="store", advice="free up disk space")
    return FlowFabricError(said, code="config", field="store")


def not_yours(path: Path, problem: OSError) -> FlowFabricError:
    """Explains a failure to open the files next to the store."""
    advice = "make sure that its directory exists and is writable by this user"
    if isinstance(problem, PermissionError) and os.access(path.parent, os.W_OK):
        advice = "another user has opened this file, so run as that user or pass the URL of an ff-server to App"
    return FlowFabricError(f"cannot open {path} ({problem.strerror})", code="config", field="store", advice=advice)


def is_full(folder: Path) -> bool:
    space = os.statvfs(folder)
    return space.f_bavail * space.f_frsize < LITTLE
