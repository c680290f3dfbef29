"""Creates, deletes and lists schedules at run time."""

import dataclasses
import datetime
import json
import re
from typing import Any

from .._definition.registry import Tasks
from .._encryption.keyring import Keyring
from .._transport.connection import Request
from .._transport.exchange import Exchange, call_operation
from ..call import Call, Options
from ..descriptions import read_time
from ..duration import Duration, milliseconds
from ..errors import BadValue, FlowFabricError
from ..schedule import Schedule
from ..submitter import Submitter
from .run_control import time_field

PAGE_SCHEDULES = 500
RUN_OPTIONS = ("lane", "priority", "tags", "limits", "extra_limits", "share", "subject")  # the others are for one run
DEFAULT_OPTIONS = Options(lane="")


def put_schedule(
    keys: Keyring,
    tasks: Tasks,
    name: str,
    call: Call[Any],
    jitter: Duration | None,
    start_at: datetime.datetime | None,
    end_at: datetime.datetime | None,
    **words: str,
) -> Exchange[None]:
    check_schedule_name(tasks, name)
    for field, word in words.items():
        check_string(word, field)
    if not isinstance(call, Call):
        raise BadValue("call", f"expected a call, got {call!r}", "pass a value such as digest.call(user)")
    fields = {"name": name, **words, **overrides_of(call, tasks)}
    if jitter is not None:
        fields["jitter"] = f"{milliseconds(jitter, 'jitter')}ms"
    for field, bound in (("start_at", start_at), ("end_at", end_at)):
        if bound is not None:
            fields[field] = time_field(bound, field)
    stored_input = keys.encrypt(call.input, pointers=call.limit_pointers)
    yield from post("/v1/schedule", f'{json.dumps(fields)[:-1]},"input":{stored_input}}}')


def delete_schedule(tasks: Tasks, name: str) -> Exchange[bool]:
    check_schedule_name(tasks, name)
    return bool((yield from post("/v1/unschedule", json.dumps({"name": name})))["deleted"])


def list_schedules(task: object, cursor: str) -> Exchange[tuple[list[Schedule], str | None]]:
    """Returns a page, and the cursor of the next one."""
    name = task_name_of(task)
    answer = yield from call_operation("list_schedules", namespace="", task=name, cursor=cursor, limit=PAGE_SCHEDULES)
    return list(map(read_schedule, answer.body["schedules"])), answer.body.get("next_cursor") or None


def task_name_of(task: object) -> str | None:
    return task.name if isinstance(task, Submitter) else None if task is None else check_string(task, "task")


def check_string(value: object, field: str) -> str:
    if not isinstance(value, str) or not value:
        raise BadValue(field, f"expected a non-empty string, got {value!r}")
    return value


def check_schedule_name(tasks: Tasks, name: str) -> None:
    """The server checks this too, but knows a decorator only once it has been deployed."""
    task = tasks.get(re.sub(r"#\d+$", "", check_string(name, "name")))
    count = len(task.definition.schedules) if task else 0
    if task and name in [f"{task.name}#{index + 1}" if index else task.name for index in range(count)]:
        problem = f"the schedule {name!r} is declared with @app.cron"
        raise BadValue("name", problem, "change the decorator, or use another name")


def overrides_of(call: Call[Any], tasks: Tasks) -> dict[str, Any]:
    """A schedule outlives many deploys, so it stores only the options that differ from the task's."""
    options = call.options
    if options.expiry and options.expiry.is_time:
        raise BadValue("expires", "a scheduled call cannot expire at a fixed time", 'use a duration such as "10m"')
    for name, default in vars(DEFAULT_OPTIONS).items():
        if name not in (*RUN_OPTIONS, "expiry", "retries", "chosen") and getattr(options, name) != default:
            raise BadValue(name.removesuffix("_ms"), "a scheduled call cannot have this option", "remove it")
    if task := tasks.get(call.task):
        inherited = [name for name in RUN_OPTIONS if getattr(options, name) == getattr(task._defined_options, name)]
        options = dataclasses.replace(options, **{name: getattr(DEFAULT_OPTIONS, name) for name in inherited})
    return dataclasses.replace(call, options=options, policy={}, definition=None, trace=None).fields()


def post(path: str, body: str) -> Exchange[Any]:
    try:
        return (yield Request("POST", path, body.encode()))
    except FlowFabricError as problem:
        if problem.code != "invalid_input":
            raise
        detail = str(problem).removeprefix("invalid_input: ").removeprefix(f"{problem.field}: ")
        raise BadValue(problem.field, detail) from None


def read_schedule(fields: dict[str, Any]) -> Schedule:
    return Schedule(
        name=fields["name"],
        cron=fields["expression"],
        zone=fields.get("zone") or "UTC",
        task=fields.get("execution_kind") or "",
        paused=bool(fields.get("paused_at")),
        next_at=read_time(fields, "next_at"),
    )
