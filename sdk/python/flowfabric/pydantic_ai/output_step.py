"""Runs the processing of an agent's final output as a step: its output function, validators and output hooks."""

import copy
import json
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from typing import Any

from pydantic_ai import Choices, ModelRetry, RunContext
from pydantic_ai.durable_exec import durable_unit_scope
from pydantic_ai.exceptions import ToolRetryError
from pydantic_ai.output import OutputContext
from pydantic_core import PydanticCustomError, ValidationError

from .. import BadValue
from .._agents.names import MAX_NAME_BYTES, shorten
from .._agents.steps import async_task, fail_run, is_nesting_error
from .._agents.typed_values import ADVICE, LibraryTypes, decode, encode, find_class
from ..runtime.failures.cause import class_path
from .backend import StepBackend, annotate_operation_error
from .step_keys import keys_of
from .tool_usage import USAGE

running_output_step: ContextVar[str] = ContextVar("flowfabric.running_output_step", default="")


class OutputTypes(LibraryTypes):
    keeps_defaults_unset = True

    def visit(self, record: object) -> None:
        path = class_path(type(record))
        if find_class(path, lambda found: True) is not type(record):
            raise BadValue("output", f"several classes are named {path}", f"{ADVICE} that are defined once")


def may_call_function(context: OutputContext, output: object) -> bool:
    """`has_function` is false for the actions of `Choices`. No public API shows whether an agent has validators."""
    is_choice = isinstance(output, str | int) and getattr(context.output_type, "__module__", "") == Choices.__module__
    return context.has_function or is_choice


def fail_output_step(action: str) -> Exception:
    return fail_run(
        f"The output step {running_output_step.get()!r} cannot {action}. Give its agent "
        "FlowFabricDurability(save_output=False), and put the side effects of all its output functions in steps."
    )


async def run_output_step(backend: StepBackend, ctx: RunContext[Any], process: Callable[[], Awaitable[Any]]) -> Any:
    keys, name = keys_of(async_task()), shorten(f"{backend.agent}.output", MAX_NAME_BYTES)
    key = keys.take(name, keys.position(backend.agent, ctx, ctx.tool_call_id))
    has_added_usage = False

    async def execute() -> dict[str, Any]:
        nonlocal has_added_usage
        running_output_step.set(name)  # each attempt has its own context
        usage, queued = copy.copy(ctx.usage), len(ctx.pending_messages or ())
        outcome = await capture_outcome(process)
        if len(ctx.pending_messages or ()) != queued:
            raise fail_output_step("enqueue a message")
        if has_added_usage := ctx.usage != usage:
            outcome["usage"] = USAGE.dump_python(ctx.usage - usage, mode="json")
        return outcome

    saved = await backend.run_step(name, key, backend.tool_options, ctx.deps, execute)
    if "usage" in saved and not has_added_usage:
        ctx.usage.incr(USAGE.validate_python(saved["usage"]))
    return restore_outcome(saved)


async def capture_outcome(process: Callable[[], Awaitable[Any]]) -> dict[str, Any]:
    """Feedback for the model is a result, because another attempt of the step would get the same arguments."""
    try:
        with durable_unit_scope():
            result = await process()
    except ValidationError as error:
        return {"invalid": error.title, "errors": json.loads(error.json(include_url=False, include_context=False))}
    except Exception as error:
        retry = error.__cause__ if isinstance(error, ToolRetryError) else error  # wrapped unless the output is a tool
        if isinstance(retry, ModelRetry):
            return {"retry": retry.message}
        if is_nesting_error(error):
            raise fail_output_step("contain a step, a wait or a child run") from error
        annotate_operation_error(error)
        raise
    try:
        return {"result": encode(result, "output", library=OutputTypes())}
    except BadValue as error:
        raise fail_output_step(f"save its result ({error})") from None


def restore_outcome(saved: dict[str, Any]) -> Any:
    if "retry" in saved:
        raise ModelRetry(saved["retry"])
    if "invalid" in saved:
        errors = [
            error | {"type": PydanticCustomError(error["type"], error["msg"]), "loc": tuple(error["loc"])}
            for error in saved["errors"]
        ]
        raise ValidationError.from_exception_data(saved["invalid"], errors)
    return decode(saved["result"])
