"""Tasks that the calendar starts: a worker tells the server their times when it begins."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from .client import Client
from .errors import BadValue, FlowFabricError, ServerAway
from .handler import Handler


class Times(NamedTuple):
    expression: str
    zone: str


def check(task: Handler[..., Any]) -> None:
    try:
        task.signature.inner.bind()
    except TypeError as problem:
        raise BadValue(
            task.name, f"a cron schedule passes no arguments ({problem})", "give every parameter a default value"
        ) from None


def put_schedules(client: Client, tasks: Mapping[str, Handler[..., Any]]) -> None:
    for task in list(tasks.values()):
        if task.times:
            expression, zone = task.times
            about: dict[str, Any] = {**task.submission(), "name": task.name, "source": "python"}
            try:
                client.call("put_schedule", expression=expression, zone=zone, **about)
            except ServerAway:
                raise
            except FlowFabricError as problem:
                said = f"cannot save the cron schedule of task {task.name}: {problem}"
                raise FlowFabricError(said, code=problem.code, field=problem.field) from None
