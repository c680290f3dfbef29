"""Finds ff-server, and starts helper processes in the same way on every system."""

import contextlib
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from ..errors import FlowFabricError

# Options for subprocess.Popen that keep Ctrl-C away from a helper. On Windows they also avoid a console window.
if sys.platform == "win32":
    NO_TERMINAL: dict[str, Any] = {"creationflags": subprocess.CREATE_NO_WINDOW | subprocess.CREATE_NEW_PROCESS_GROUP}
else:
    NO_TERMINAL: dict[str, Any] = {"start_new_session": True}


def find_server() -> str:
    """The one that was named, the one that came with this package, or that of the system."""
    named = os.environ.get("FLOWFABRIC_SERVER")
    scripts = ["Scripts/ff-server.exe", "bin/ff-server.exe"] if sys.platform == "win32" else ["bin/ff-server"]
    beside = [str(folder / script) for folder in Path(__file__).parents[2:6] for script in scripts]
    for program in [named] if named else beside:
        if os.path.dirname(program) and os.path.isfile(program) and os.access(program, os.X_OK):
            return os.path.abspath(program)
    import shutil  # slow to import

    if found := shutil.which(named or "ff-server"):
        return os.path.abspath(found)
    advice = "set FLOWFABRIC_SERVER to the path of ff-server"
    if not named and sys.platform != "linux":
        advice = f"install the FlowFabric wheel for this platform, or {advice}"
    elif not named:
        advice = f"run `./dev setup build` in a clone of FlowFabric and install the SDK from there, or {advice}"
    raise FlowFabricError(
        f"{named} is not an executable file"
        if named
        else "ff-server was not installed with the SDK and is not in PATH",
        code="config",
        field="FLOWFABRIC_SERVER",
        advice=advice,
    )


def server_command() -> list[str]:
    """A wheel's ff-server is a shell script that runs `ff ff-server`, and a minimal image may be unable to run it."""
    program = find_server()
    with contextlib.suppress(OSError), open(program, "rb") as file:
        if file.read(100).endswith(b'/ff" ff-server "$@"\n'):
            return [str(Path(program).resolve().with_name("ff")), "ff-server"]
    return [program]
