"""Pauses and resumes queues, tasks and schedules."""

from .._transport.exchange import Exchange, call_operation
from ..errors import BadValue
from ..submitter import Submitter


def choose_target(queue: object, task: object, schedule: object) -> tuple[str, str]:
    """Returns the kind and name of the only target that is given."""
    targets = {"queue": queue, "task": task.name if isinstance(task, Submitter) else task, "schedule": schedule}
    given = [(kind, name) for kind, name in targets.items() if name is not None]
    if len(given) != 1:
        raise BadValue("target", f"expected one target, got {len(given)}", "pass queue=, task= or schedule=")
    kind, name = given[0]
    if not isinstance(name, str) or not name:
        raise BadValue(kind, f"expected a non-empty string, got {name!r}")
    return kind, name


def set_paused(target: tuple[str, str], is_paused: bool) -> Exchange[None]:
    kind, name = target
    state = "paused" if is_paused else "active"
    if kind == "queue":
        yield from call_operation("set_lane_state", lane_id=name, state=state)
    elif kind == "task":
        yield from call_operation("set_task_state", name=name, state=state)
    else:
        yield from call_operation("pause_schedule" if is_paused else "resume_schedule", name=name)


def read_paused(target: tuple[str, str]) -> Exchange[bool]:
    kind, name = target
    if kind == "queue":
        queue = (yield from call_operation("describe_lane", lane_id=name)).body.get("lane") or {}
        return queue.get("state") in ("paused", "disabled")
    if kind == "task":
        tasks = (yield from call_operation("list_tasks", name=name)).body["tasks"]
        return any(task.get("paused_at") for task in tasks)
    return bool((yield from call_operation("get_schedule", name=name)).body["schedule"].get("paused_at"))
