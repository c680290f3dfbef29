"""Runs a compiled graph in a task, and resumes it after each interrupt."""

# LangGraph always sets "configurable" in a config.
# pyright: reportTypedDictNotRequiredAccess=false

import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from typing import Any

from langchain_core.runnables import Runnable, RunnableConfig
from langchain_core.runnables.config import merge_configs
from langgraph.checkpoint.base import BaseCheckpointSaver
from langgraph.pregel import Pregel
from langgraph.store.memory import InMemoryStore
from langgraph.types import Command, GraphOutput

from .. import CancelRequested, Duration
from .._agents.conversations import Conversation
from .._agents.steps import check_keep_stopped_turns
from .callbacks import GraphObserver
from .checkpoints import BufferedCheckpointer
from .graph_run import CONFIG_KEY, GraphRun, can_start_steps, enclosing_run, reject_in_task
from .interrupts import InterruptHandler, InterruptPolicy
from .stores import CheckedStore
from .stream_parts import MODES, Part, from_v1, repeatable_part, to_v1
from .tool_order import ToolOrder


def durable(
    graph: Pregel[Any, Any, Any, Any],
    *,
    name: str | None = None,
    stream: bool = False,
    approval_timeout: Duration | None = None,
    on_interrupt: InterruptHandler | None = None,
    keep_stopped_turns: bool = True,
) -> DurableGraph:
    """Wrap an agent or a compiled graph for use in async tasks. Outside a task, it works as before.

    Args:
        graph: The result of `create_agent`, `StateGraph.compile` or `@entrypoint`.
        name: The prefix of the step names. Defaults to the graph's name, or to `agent`.
        stream: Whether to emit the text of model calls to the run's stream.
        approval_timeout: How long to wait for an approval before the tool call is rejected. Defaults to no limit.
        on_interrupt: An async function that answers all interrupts. It receives a unique name for a wait and the
            interrupt's value, and returns the value to resume with.
        keep_stopped_turns: Has no effect, and must be `True`.
    """
    if not isinstance(graph, Pregel):
        raise TypeError(f"durable() got a {type(graph).__name__}. Pass an agent or a compiled graph.")
    check_keep_stopped_turns(keep_stopped_turns)
    name = name or (graph.name if graph.name and graph.name != "LangGraph" else "agent")
    return DurableGraph(graph, name, stream, InterruptPolicy(on_interrupt, approval_timeout))


class DurableGraph(Runnable[Any, Any]):
    """The result of `durable`. In a task, use `ainvoke`, `astream`, `aget_state` and `aupdate_state`."""

    def __init__(self, graph: Pregel[Any, Any, Any, Any], name: str, stream: bool, policy: InterruptPolicy) -> None:
        self.name = name
        self._graph: Any = graph
        self._emits_text = stream
        self._policy = policy

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        if name.endswith(("_state", "_state_history")):
            reject_in_task(name, "aget_state, aupdate_state or a step that calls it")
        return getattr(self._graph, name)

    def get_graph(self, *args: Any, **options: Any) -> Any:
        return self._graph.get_graph(*args, **options)

    def invoke(self, input: Any, config: RunnableConfig | None = None, **options: Any) -> Any:
        reject_in_task("invoke", "ainvoke")
        return self._graph.invoke(input, config, **options)

    def stream(self, input: Any, config: RunnableConfig | None = None, **options: Any) -> Iterator[Any]:
        reject_in_task("stream", "astream")
        yield from self._graph.stream(input, config, **options)

    def stream_events(self, *args: Any, **options: Any) -> Any:
        reject_in_task("stream_events", "astream or durable(graph, stream=True)")
        return self._graph.stream_events(*args, **options)

    def astream_events(self, *args: Any, **options: Any) -> Any:
        reject_in_task("astream_events", "astream or durable(graph, stream=True)")
        return self._graph.astream_events(*args, **options)

    async def ainvoke(self, input: Any, config: RunnableConfig | None = None, **options: Any) -> Any:
        if not is_outermost_call():
            return await self._graph.ainvoke(input, config, **options)
        options = {"stream_mode": "values", "output_keys": self._graph.output_channels, **options}
        if options["stream_mode"] != "values":
            return [item async for item in self.astream(input, config, **options)]
        latest = None
        async for part in self._run(input, config or {}, [options.pop("stream_mode")], options):
            latest = part["data"]
        return GraphOutput(value=latest) if options.get("version") == "v2" else latest

    async def astream(self, input: Any, config: RunnableConfig | None = None, **options: Any) -> AsyncIterator[Any]:
        if not is_outermost_call():
            async for item in self._graph.astream(input, config, **options):
                yield item
            return
        mode = options.pop("stream_mode", None) or self._graph.stream_mode
        shape = {"has_namespace": bool(options.get("subgraphs")), "has_mode": isinstance(mode, list)}
        async for part in self._run(input, config or {}, [mode] if isinstance(mode, str) else list(mode), options):
            yield part if options.get("version") == "v2" else to_v1(part, **shape)

    async def aget_state(self, config: RunnableConfig, **options: Any) -> Any:
        return await self._access_thread("aget_state", config, **options)

    async def aupdate_state(self, config: RunnableConfig, *args: Any, **options: Any) -> Any:
        return await self._access_thread("aupdate_state", config, *args, **options)

    async def _access_thread(self, method: str, config: RunnableConfig, *args: Any, **options: Any) -> Any:
        if not can_start_steps() or not self._graph.checkpointer:
            return await getattr(self._graph, method)(config, *args, **options)
        _, graph, config = self._prepare(config)
        result = await getattr(graph, method)(config, *args, **options)
        return await graph.checkpointer.save(config) or result

    def _prepare(self, given: RunnableConfig) -> tuple[GraphRun, Any, RunnableConfig]:
        run = GraphRun(str(self.name), given.get("metadata", {}).get("flowfabric_key"))
        ours: RunnableConfig = {"callbacks": [GraphObserver(run), ToolOrder(run)], "configurable": {CONFIG_KEY: run}}
        config = merge_configs(self._graph.config, given, ours)
        for source in self._graph.config or {}, given:
            if "recursion_limit" in source:  # merge_configs drops a limit of 25
                config["recursion_limit"] = source["recursion_limit"]
        target = self._graph.checkpointer if isinstance(self._graph.checkpointer, BaseCheckpointSaver) else None
        if not target:
            config["configurable"].setdefault("thread_id", run.task.id)
        elif "thread_id" not in config["configurable"]:
            raise run.fail('The graph has a checkpointer. Pass the config {"configurable": {"thread_id": …}}.')
        config["configurable"]["thread_id"] = str(config["configurable"]["thread_id"])
        is_fork = bool(config["configurable"].get("checkpoint_id"))
        checkpointer = BufferedCheckpointer(run, target, is_fork=is_fork)
        run.save_progress = lambda is_tool: checkpointer.save_progress(config, is_tool=is_tool)
        # A cache would skip different nodes in each invocation.
        graph = self._graph.copy({"checkpointer": checkpointer, "config": None, "cache": None})
        if isinstance(graph.store, InMemoryStore):
            graph.store = CheckedStore(run, graph.store)
        return run, graph, config

    async def _run(
        self, input: Any, config: RunnableConfig, modes: list[str], options: dict[str, Any]
    ) -> AsyncIterator[Part]:
        run, graph, config = self._prepare(config)
        check_arguments(run, input, modes)
        run.emits_text, run.yields_messages = self._emits_text, "messages" in modes
        needed = [*modes, "updates"]
        if run.emits_text or run.yields_messages:  # LangGraph's waiter for these modes delays a suspension
            needed += ["messages", "custom"]  # the first makes models stream, and the second carries saved messages
        with contextlib.closing(Conversation(options.get("context"))):
            while True:
                is_paused = False
                items = graph.astream(input, config, stream_mode=needed, **options)
                async with settling_thread(graph.checkpointer, config), contextlib.aclosing(items):
                    async for item in items:
                        raw = item if options.get("version") == "v2" else from_v1(item)
                        is_paused |= raw["type"] == "updates" and "__interrupt__" in raw["data"]
                        if (part := repeatable_part(run, raw)) and part["type"] in modes:
                            yield part
                run.raise_if_failed()
                if not is_paused:
                    break
                if not run.interrupts:
                    raise run.fail(
                        "The graph stopped at a breakpoint. Use interrupt() and durable(graph, on_interrupt=…)."
                    )
                input = Command(resume=await self._policy.answer_all(run))
                config["configurable"].pop("checkpoint_id", None)
        await graph.checkpointer.save(config)


@contextlib.asynccontextmanager
async def settling_thread(checkpointer: BufferedCheckpointer, config: RunnableConfig) -> AsyncGenerator[None]:
    """A graceful cancellation lets tools finish, but prevents the next step, which would save their results."""
    try:
        yield
    except CancelRequested:
        await checkpointer.save_progress(config)
        raise
    except Exception:
        await checkpointer.withdraw_question(config)
        raise


def is_outermost_call() -> bool:
    return can_start_steps() and not enclosing_run()


def check_arguments(run: GraphRun, input: Any, modes: list[str]) -> None:
    if isinstance(input, Command) and input.resume is not None:
        raise run.fail("A durable graph resumes automatically. Replace Command(resume=…) with on_interrupt.")
    for mode in modes:
        if mode not in MODES:
            raise run.fail(
                f"The stream mode {mode!r} would yield different parts when the run resumes. "
                f"Use one of {', '.join(MODES)}, or call current_task().emit(…) in the tool or node."
            )
