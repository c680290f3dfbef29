"""The options of an agent's steps, and where the agent is running."""

from collections.abc import Collection, Sequence
from typing import TypedDict, cast

from .. import AsyncTask, Backoff, BadValue, Duration, FlowFabricError, NonRetryable, current_task
from ..context import running_step, running_task

DEFAULT_MODEL_RETRIES = 3
MAX_RETRY_AFTER_S = 3600
UNKNOWN_OUTCOME = "This tool call has not returned a result, so it is unknown whether it took effect."


class StepOptions(TypedDict, total=False):
    """The arguments of `Task.options` that apply to a model call or a tool call."""

    retries: int
    backoff: Backoff | Sequence[Duration]
    no_retry: Collection[type[BaseException]]
    retry_on: Collection[type[BaseException]]
    timeout: Duration
    limits: Collection[str]


def check_options(options: object, owner: str, error_class: type[Exception]) -> StepOptions:
    if not isinstance(options, dict) or not options.keys() <= StepOptions.__optional_keys__:
        keys = ", ".join(StepOptions.__annotations__)
        raise error_class(f"Invalid step options for {owner}: {options!r}. Use a dict with any of these keys: {keys}.")
    return cast(StepOptions, options)


def check_keep_stopped_turns(value: object) -> None:
    if value is not True:
        raise BadValue("keep_stopped_turns", f"{value!r} is not supported", "remove it, because stopped turns are kept")


def is_in_step() -> bool:
    return running_step.get() is not None


def is_in_task() -> bool:
    running = running_task.get()
    return running is not None and running.task is not None


def async_task(call: str = "agent.run") -> AsyncTask:
    task = current_task()
    if not isinstance(task, AsyncTask):
        advice = f"define the task with `async def`, and call `await {call}(…)`"
        raise FlowFabricError("a durable agent was run in a task that is not async", code="config", advice=advice)
    return task


def fail_run(message: str) -> Exception:
    """Returns an error that fails the run even if the agent's library catches it."""
    session = async_task()._calls.session
    session.violation = session.violation or NonRetryable(message)
    return session.violation


def is_nesting_error(error: BaseException) -> bool:
    """Whether a step tried to start another step, a wait or a child run."""
    return isinstance(error, FlowFabricError) and "was called inside another step" in str(error)
