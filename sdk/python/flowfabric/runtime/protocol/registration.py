"""Tells the server about a worker and its tasks, and reports dead workers on the same machine."""

import logging
import os
import socket
import sys
from collections.abc import Callable, Collection
from pathlib import Path

from ..._definition.registry import Tasks
from ..._embedded.location import Place, Url, uses_join
from ...errors import UPGRADE_ADVICE, FlowFabricError
from ...version import VERSION
from ..machine.history import Fields

log = logging.getLogger("flowfabric")

PROTOCOL = 1
FEATURES = ("compensation", "undoes_all", "child_reopening")
NEWER_OPTIONS = (
    "expires_ms",
    "failure_retention_ms",
    "inherit_tags",
    "strict",
    "immediate_after_failure",
    "cancellation",
    "limit_by",
    "after_failure",
    "cancel_on",
    "on",
)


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


def explain_unsupported_option(problem: FlowFabricError, tasks: Tasks) -> FlowFabricError | None:
    is_old_store = problem.code == "schema_upgrade_required"
    if "no_history: unknown field" in str(problem):  # an old store only ignores the option
        message = "a task uses history=False, which the server does not support"
        return FlowFabricError(message, code="config", field="history", advice=UPGRADE_ADVICE)
    for task in list(tasks.values()):
        for option in NEWER_OPTIONS:
            is_unknown = f"{option}: unknown field" in str(problem)
            if option in task.definition.fields() and (is_old_store or is_unknown):
                name = option.removesuffix("_ms")
                message = f"the task {task.name!r} uses {name}, which the server does not support"
                return FlowFabricError(message, code="config", field=name, advice=UPGRADE_ADVICE)
    return None


def send_registration(request: Callable[[str, Fields], Fields], fields: Fields) -> Fields:
    try:
        return request("register", {**fields, "features": FEATURES})
    except FlowFabricError as problem:
        if problem.field != "features":
            raise
    return request("register", fields)  # an older server


def register(
    request: Callable[[str, Fields], Fields],
    worker_id: str,
    lease_ms: int,
    slots: int,
    tasks: Tasks,
    queues: Collection[str],
    place: Place,
) -> Collection[str]:
    """Returns the features of the server."""
    by_pid_only = uses_join() and not isinstance(place, Url)  # macOS and Windows have no /proc
    fields = {
        "protocol": PROTOCOL,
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
        response = send_registration(request, {name: value for name, value in fields.items() if value})
    except FlowFabricError as problem:
        raise explain_unsupported_option(problem, tasks) or problem from None
    for warning in response.get("warnings", ()):
        log.warning("%s", warning)
    if not by_pid_only:  # otherwise the embedded server checks the neighbors, and is_dead works only on Linux
        for neighbor in filter(is_dead, response.get("neighbors", ())):
            request("leave", {"worker": neighbor["worker"], "crashed": True})
    return frozenset(response.get("features", ()))
