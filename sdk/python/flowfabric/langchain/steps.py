"""Runs a model call, a tool call or a node as a step, and reproduces its outcome in every invocation."""

import contextlib
import dataclasses
from collections.abc import Awaitable, Callable
from typing import Any

from langchain_core.messages import BaseMessage
from langgraph.config import get_stream_writer
from langgraph.errors import GraphInterrupt, ParentCommand
from langgraph.types import interrupt

from .. import BadValue, FlowFabricError, StepFailed, annotate_failure
from .._agents.context_changes import ContextChanges
from .._agents.names import charge_key, step_key
from .._agents.saved_errors import decode_error, encode_error
from .._agents.steps import StepOptions, is_nesting_error
from .callbacks import StepOutput, report_saved_usage, step_output
from .graph_run import NAMESPACE, GraphRun, current_node, last_segment
from .graph_types import GraphTypes, decode, encode
from .stream_parts import SavedMessage

NOT_A_STEP = "List the tool in FlowFabricMiddleware(inline_tools=[…]), or remove as_step from the node."


class MessageIds:
    """A message without an ID gets a new one in each invocation. A saved update must still replace or remove it."""

    def __init__(self, state: Any) -> None:
        fields = state if isinstance(state, dict) else getattr(state, "__dict__", {})
        self._ids = {
            f"{name}.{index}": message.id
            for name, value in fields.items()
            if isinstance(value, list)
            for index, message in enumerate(value)
            if isinstance(message, BaseMessage) and message.id
        }

    def encode(self, value: Any) -> dict[str, Any]:
        used: set[str | None] = set()

        def note_id(message: BaseMessage) -> None:
            used.add(message.id)

        saved = {"result": encode(value, note_id)}
        places = {message_id: place for place, message_id in self._ids.items() if message_id in used}
        return {**saved, "message_ids": places} if places else saved

    def decode(self, saved: dict[str, Any]) -> Any:
        current = set(self._ids.values())

        def update_id(message: BaseMessage) -> None:
            if message.id not in current:
                message.id = self._ids.get(saved.get("message_ids", {}).get(message.id), message.id)

        return decode(saved["result"], update_id)


@dataclasses.dataclass
class GraphStep:
    run: GraphRun
    name: str
    position: str
    options: StepOptions
    state: Any = None
    context: Any = None
    emits_text: bool = False
    is_tool: bool = False

    async def perform(self, function: Callable[[], Awaitable[Any]]) -> Any:
        run, node, ids = self.run, current_node(), MessageIds(self.state)
        run.raise_if_failed()
        key = run.take(self.name, self.position)
        run.step_nodes[last_segment(node)] = self.name, step_key(key)
        changes = ContextChanges(self.context, lambda: run.has_parallel_nodes(node))
        was_executed = False

        async def execute() -> Any:
            nonlocal was_executed
            was_executed = True
            if run.save_progress:
                await run.save_progress(self.is_tool)
            return await changes.record(lambda: self._execute(function, ids))

        try:
            saved = await run.await_step(run.task.options(key=step_key(key), **self.options).step(self.name, execute))
            changes.restore(saved)
            if tokens := saved.get("tokens"):
                await run.await_step(run.task.options(key=charge_key(self.name, key)).charge("tokens", tokens))
            result = ids.decode(saved)
        except StepFailed as failure:
            if isinstance(failure.details, dict) and (encoded := failure.details.get("langchain_error")):
                # Another attempt of the task would only read the same saved failure.
                raise annotate_failure(decode_error(encoded, GraphTypes(None)), retryable=False) from failure
            raise
        except FlowFabricError as error:  # such as a cancellation request, or an exceeded budget
            run.fatal_error = error
            raise
        if not was_executed and "usage" in saved:
            report_saved_usage(saved["usage"])
        if store_id := saved.get("store"):
            run.invocation.written_stores.add(store_id)
        for message, metadata in decode(saved.get("model_messages", [])):
            run.model_message_ids.add(message.id)
            get_stream_writer()(SavedMessage(message, node | metadata))
        while saved.get("interrupted"):
            interrupt(result)  # returns each of the node's earlier answers, and then raises
        return result

    async def _execute(self, function: Callable[[], Awaitable[Any]], ids: MessageIds) -> dict[str, Any]:
        output = StepOutput(self.emits_text and self.run.emits_text)
        step_output.set(output)  # each attempt has its own context
        try:
            saved = ids.encode(await function())
        except GraphInterrupt as paused:
            saved = ids.encode(self._own_interrupt_value(paused)) | {"interrupted": True}
        except ParentCommand:
            raise self.run.fail(f"A subgraph in the step {self.name!r} used Command.PARENT. {NOT_A_STEP}") from None
        except Exception as error:
            if is_nesting_error(error):
                raise self.run.fail(f"The step {self.name!r} contains another step or a wait. {NOT_A_STEP}") from error
            annotate_step_error(error)
            raise
        self.run.raise_if_failed()
        extras = {
            "tokens": output.tokens,
            "usage": output.usage,
            "model_messages": encode(output.messages),
            "store": output.written_store,
        }
        return saved | {name: value for name, value in extras.items() if value}

    def _own_interrupt_value(self, paused: GraphInterrupt) -> Any:
        """A subgraph cannot resume in a later invocation, which skips the step that contains it."""
        for raised in paused.args[0]:
            _, origin = self.run.interrupts.pop(raised.id, (raised, current_node()))
            if origin[NAMESPACE] == current_node()[NAMESPACE]:
                return raised.value
        raise self.run.fail(f"A subgraph in the step {self.name!r} was interrupted. {NOT_A_STEP}")


def annotate_step_error(error: Exception) -> None:
    """Error-handling middleware and retry policies depend on the exception's class."""
    if getattr(error, "is_retryable", True) is False:  # LangChain's ModelError
        annotate_failure(error, retryable=False)
    if not type(error).__module__.startswith("flowfabric.") and (encoded := encode_error(error, GraphTypes(None))):
        with contextlib.suppress(BadValue):  # too large, so the graph gets StepFailed
            annotate_failure(error, details={"langchain_error": encoded})
