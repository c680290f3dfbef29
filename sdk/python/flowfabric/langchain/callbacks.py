"""Observes a graph's nodes, model calls and tool calls through LangChain's callbacks."""

from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID

from langchain_core.callbacks import BaseCallbackHandler, CallbackManager, UsageMetadataCallbackHandler
from langchain_core.messages import AIMessage, AIMessageChunk
from langchain_core.outputs import ChatGeneration, LLMResult
from langchain_core.runnables import ensure_config
from langgraph.constants import TAG_NOSTREAM
from langgraph.errors import GraphInterrupt

from .._agents.context_changes import Snapshot
from .._agents.steps import is_in_step
from .._agents.stream import emit_text
from .graph_run import NAMESPACE, GraphRun, Metadata
from .state_changes import snapshot_message_parts


@dataclass
class StepOutput:
    """What one attempt of a step has produced besides its result."""

    emits_text: bool
    tokens: int = 0
    usage: list[dict[str, Any]] = field(default_factory=list)  # of each model call
    written_store: str | None = None  # the ID of an InMemoryStore
    messages: list[tuple[AIMessageChunk, Metadata]] = field(default_factory=list)


step_output: ContextVar[StepOutput | None] = ContextVar("flowfabric.step_output", default=None)
inline_tool: ContextVar[str | None] = ContextVar("flowfabric.inline_tool", default=None)


def report_saved_usage(calls: list[dict[str, Any]]) -> None:
    """Other handlers don't hear of a saved call again, because they may have side effects."""
    for handler in CallbackManager.configure(ensure_config().get("callbacks")).handlers:
        if isinstance(handler, UsageMetadataCallbackHandler):
            for call in calls:
                message = AIMessage("", usage_metadata=call["usage"], response_metadata={"model_name": call["model"]})
                handler.on_llm_end(LLMResult(generations=[[ChatGeneration(message=message)]]))


class GraphObserver(BaseCallbackHandler):
    run_inline = True  # in the caller's context, which identifies the step
    raise_error = True

    def __init__(self, run: GraphRun) -> None:
        self._run = run
        self._nodes: dict[UUID, Metadata] = {}
        self._visible_models: dict[UUID, Metadata] = {}
        self._streamed: set[UUID] = set()
        self._message_parts: dict[UUID, Snapshot] = {}

    def on_chain_start(self, serialized: Any, inputs: Any, *, run_id: UUID, **details: Any) -> None:
        if NAMESPACE in (node := details.get("metadata") or {}):
            self._nodes[run_id] = node
            self._run.note_node(node)

    def on_chain_end(self, outputs: Any, *, run_id: UUID, **details: Any) -> None:
        self._nodes.pop(run_id, None)

    def on_chain_error(self, error: BaseException, *, run_id: UUID, **details: Any) -> None:
        if (node := self._nodes.pop(run_id, None)) and isinstance(error, GraphInterrupt):
            for interrupt in error.args[0]:  # the innermost node reports it first
                self._run.interrupts.setdefault(interrupt.id, (interrupt, node))

    def on_tool_start(self, serialized: Any, input_str: str, **details: Any) -> None:
        if serialized["name"] != inline_tool.get():
            self._require_step(f"the tool {serialized['name']!r}", details)

    def on_chat_model_start(self, serialized: Any, messages: Any, **details: Any) -> None:
        self.on_llm_start(serialized, [], **details)

    def on_llm_start(self, serialized: Any, prompts: Any, *, run_id: UUID, **details: Any) -> None:
        self._require_step("a model", details)
        self._message_parts[run_id] = snapshot_message_parts()
        tags, metadata = details.get("tags") or [], details.get("metadata") or {}
        if TAG_NOSTREAM not in tags:
            plain = {name: value for name, value in metadata.items() if isinstance(value, str | int | float)}
            self._visible_models[run_id] = plain | {"tags": [tag for tag in tags if not tag.startswith("seq:step:")]}

    def on_llm_new_token(self, token: Any, *, run_id: UUID, **details: Any) -> None:
        chunk = details.get("chunk")
        self._streamed.add(run_id)
        self._emit(run_id, chunk.text if chunk else token)

    def on_llm_end(self, response: LLMResult, *, run_id: UUID, **details: Any) -> None:
        self._restore_messages(run_id)
        generation = response.generations[0][0]
        if run_id not in self._streamed:
            self._emit(run_id, generation.text)
        message, metadata = getattr(generation, "message", None), self._visible_models.pop(run_id, None)
        if (output := step_output.get()) and isinstance(message, AIMessage):
            if usage := message.usage_metadata:
                output.tokens += usage["total_tokens"]
                output.usage.append({"model": message.response_metadata.get("model_name"), "usage": usage})
            if metadata and self._run.yields_messages:
                fields: dict[str, Any] = dict(message) | {"type": "AIMessageChunk", "chunk_position": "last"}
                output.messages.append((AIMessageChunk(**fields), metadata))

    def on_llm_error(self, error: BaseException, *, run_id: UUID, **details: Any) -> None:
        self._restore_messages(run_id)

    def _restore_messages(self, run_id: UUID) -> None:
        if snapshot := self._message_parts.pop(run_id, None):
            snapshot.roll_back()

    def _emit(self, run_id: UUID, text: str) -> None:
        if (output := step_output.get()) and output.emits_text and run_id in self._visible_models:
            emit_text(str(text))

    def _require_step(self, callee: str, details: dict[str, Any]) -> None:
        if not is_in_step():
            node = (details.get("metadata") or {}).get("langgraph_node")
            raise self._run.fail(
                f"The node {node!r} called {callee} outside a step, so the call would repeat when the run resumes. "
                "Add FlowFabricMiddleware() as the agent's last middleware, wrap the node or middleware with as_step, "
                "or call `ainvoke` on as_step(model)."
            )
