"""Tells the server about a worker and its tasks, and reports dead workers on the same machine."""

import logging
import os
import socket
import sys
from collections.abc import Callable, Collection
from pathlib import Path

from ..._definition.registry import Tasks
from ..._embedded.location import Place, Url, is_portable
from ...errors import FlowFabricError
from ...version import VERSION
from ..machine.history import Fields
from .commands import PROTOCOL

log = logging.getLogger("flowfabric")

FEATURES = ("compensation", "undoes_all", "child_reopening")
MIN_STORE_FORMAT = 11  # such a store has every feature of the worker protocol


def new_worker_id(name: str = "") -> str:
    return f"{''.join((name or socket.gethostname()).split())[:200]}/{os.getpid()}/{os.urandom(4).hex()}"


def machine() -> str:
    """Process ids are comparable only since the same boot, and within the same container. Empty if that is unknown."""
    if sys.platform != "linux":
        return ""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        return f"{boot}/{os.stat('/proc/self/ns/pid').st_ino}"
    except OSError:
        return ""


def process_start(pid: int) -> str:
    """Empty if the process has exited, even if its parent has not reaped it yet."""
    if sys.platform != "linux":
        return ""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return ""
    return "" if fields[0] in "ZX" else fields[19]


def is_dead(neighbor: Fields) -> bool:
    pid = neighbor.get("pid")
    if not pid or process_start(pid) == neighbor.get("process_start"):
        return False
    try:
        os.kill(pid, 0)
    except PermissionError:  # /proc may hide the processes of other users
        return Path(f"/proc/{pid}").exists()
    except OSError:
        pass
    return True


def check_store_format(capabilities: Fields) -> None:
    if (found := capabilities.get("store_format", 0)) < MIN_STORE_FORMAT:
        raise FlowFabricError(
            f"the server reports store format {found}, but this worker needs {MIN_STORE_FORMAT} or later",
            code="old_server",
            advice="upgrade the server, or run `ff schema` of this version with the URL of its store",
        )


def register(
    request: Callable[[str, Fields], Fields],
    worker_id: str,
    lease_ms: int,
    slots: int,
    tasks: Tasks,
    queues: Collection[str],
    place: Place,
    *,
    has_renewer: bool,
) -> None:
    by_pid_only = is_portable() and not isinstance(place, Url)  # macOS and Windows have no /proc
    fields = {
        "protocol": PROTOCOL,
        "features": (*FEATURES, "exit_report") if has_renewer else FEATURES,
        "worker": worker_id,
        "host": socket.gethostname(),
        "pid": os.getpid(),
        "sdk": f"python/{VERSION}",
        "slots": slots,
        "lease_ms": lease_ms,
        "machine": "embedded" if by_pid_only else machine(),
        "process_start": "" if by_pid_only else process_start(os.getpid()),
        "app": tasks.app_name,
        "queues": list(queues),
        "tasks": [task.definition.fields() for task in list(tasks.values())],
        "limits": list(tasks.limits.values()),
    }
    try:
        response = request("register", {name: value for name, value in fields.items() if value})
    except FlowFabricError as problem:
        if problem.field != "protocol":
            raise
        message = f"the server does not support version {PROTOCOL} of the worker protocol, which this worker needs"
        raise FlowFabricError(message, code="old_server", advice="upgrade the servers before the workers") from None
    for warning in response.get("warnings", ()):
        log.warning("%s", warning)
    if not by_pid_only:  # otherwise the embedded server checks the neighbors, and is_dead works only on Linux
        for neighbor in filter(is_dead, response.get("neighbors", ())):
            request("leave", {"worker": neighbor["worker"], "crashed": True})
