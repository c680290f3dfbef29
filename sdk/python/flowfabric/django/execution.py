"""Runs one attempt of a Django task on a worker."""

import contextlib
import json
import os
import socket
import time
import traceback
from typing import Any

from django.utils import timezone

from .. import BadValue, StepFailed, Task, annotate_failure
from .._codec.omissions import has_marker
from .._codec.unsaved import dump_result, load_partly
from ..runtime.failures.failure import snooze_ms_of
from .frameworks import Framework
from .records import save_record
from .results import FAILED_STEP, STARTED_STEP, Enqueued, Record, build_result, class_path, import_task, update_result

TRACEBACK_MAX = 60_000  # characters, from the end
MAX_RESULT_BYTES = 16 << 20


def earlier_records(task: Task, step: str) -> list[Record]:
    """An attempt whose worker crashed has no record, and gets None."""
    records = [save_record(task, step, attempt, None) for attempt in range(task.attempt)]
    return [record for record in records if record is not None]


def record_start(task: Task) -> tuple[Record, bool]:
    """Also returns whether the attempt starts now. It resumes instead if the function has waited durably."""
    start = {"worker": f"{socket.gethostname()[:48]}:{os.getpid()}", "at": time.time()}
    saved = save_record(task, STARTED_STEP, task.attempt, start)
    return saved, saved == start


def record_failure(task: Task, error: BaseException) -> None:
    text = "".join(traceback.format_exception(error))[-TRACEBACK_MAX:].encode(errors="backslashreplace").decode()
    failure = {"exception_class_path": class_path(error), "traceback": text}
    save_record(task, FAILED_STEP, task.attempt, failure)


def encode_result(task: Task, framework: Framework, returned: Any, where: str) -> Any:
    """Returns the JSON value to store. Like any other task, it omits the parts that JSON cannot hold."""
    with contextlib.suppress(TypeError, ValueError, RecursionError):
        returned = framework.normalize_json(returned)
    text = dump_result(returned, where, Any, ends_run=True)
    stored = task._calls.session.invocation.keys.encrypt(text)
    if (size := len(stored.encode())) > MAX_RESULT_BYTES:
        problem = f"the result is {size} bytes of JSON, and the limit is {MAX_RESULT_BYTES}"
        raise BadValue(where, problem, "store the data elsewhere, and return its location")
    return json.loads(text)


def execute(task: Task, enqueued: Enqueued, alias: str) -> Any:
    task._calls.session.invocation.adapter_steps = STARTED_STEP, FAILED_STEP
    starts, failures = earlier_records(task, STARTED_STEP), earlier_records(task, FAILED_STEP)
    start, is_new = record_start(task)
    where = f"result of {enqueued.path}"
    try:
        _, framework = import_task(enqueued.path)
        result = build_result(alias, task.key or task.id, enqueued, "RUNNING", [*starts, start], failures)
        sender = type(result.task.get_backend())
        if is_new:
            framework.signals.task_started.send_robust(sender, task_result=result)
        context = [framework.base.TaskContext(task_result=result)] if result.task.takes_context else []
        returned = result.task.call(*context, *result.args, **result.kwargs)
        try:
            value = encode_result(task, framework, returned, where)
        except Exception as error:
            annotate_failure(error, retryable=False)  # the work is done, and a retry would only repeat it
            raise
    except StepFailed:
        raise  # `read_result` reports it as a RunFailed
    except (Exception, SystemExit) as error:
        if snooze_ms_of(error) is not None:
            raise
        failure = error
    else:
        successful = framework.base.TaskResultStatus.SUCCESSFUL
        readable = load_partly(value, Any, where) if has_marker(value) else value
        update_result(result, status=successful, finished_at=timezone.now(), _return_value=readable)
        framework.signals.task_finished.send_robust(sender, task_result=result)
        return value
    record_failure(task, failure)  # in the `except` block, it would count as the cleanup of a cancellation
    raise failure
