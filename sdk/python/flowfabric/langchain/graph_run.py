"""One call of a durable graph in one invocation, and the positions that serve as its step keys.

LangGraph identifies each execution of a node by a namespace such as `research:ID|model:ID`, whose IDs differ in every
invocation. A position replaces them with the superstep, or with the turn in an agent. `1.3.research/1.2` is the second
turn of the agent that the node `research` ran in superstep 3 of the first call. Keys are stored, and must not change.
"""

import asyncio
import weakref
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

from langchain_core.runnables import ensure_config
from langgraph.types import Interrupt

from .. import AsyncTask, NonRetryable
from .._agents.steps import async_task, is_in_step, is_in_task

CONFIG_KEY = "__flowfabric_run"
NAMESPACE = "langgraph_checkpoint_ns"
TOOLS_NODE = "tools"  # of an agent

Metadata = dict[str, Any]


@dataclass
class InvocationState:
    counts: Counter[tuple[str, str]] = field(default_factory=Counter)
    saved_checkpoints: dict[tuple[object, str], str] = field(default_factory=dict)  # by checkpointer and thread
    present_stores: set[str] = field(default_factory=set)  # the IDs of in-memory stores
    written_stores: set[str] = field(default_factory=set)
    thread_lock: asyncio.Lock = field(default_factory=asyncio.Lock)

    def count(self, name: str, position: str) -> int:
        self.counts[name, position] += 1
        return self.counts[name, position]


states: weakref.WeakKeyDictionary[AsyncTask, InvocationState] = weakref.WeakKeyDictionary()


class GraphRun:
    def __init__(self, name: str, label: object) -> None:
        self.task = async_task("graph.ainvoke")
        self.name = name
        self.invocation = states.setdefault(self.task, InvocationState())
        self.position = str(self.invocation.count(name, "")) if label is None else f"[{label}]"
        self.emits_text = False
        self.yields_messages = False
        self.has_mutable_context = False
        self.interrupts: dict[str, tuple[Interrupt, Metadata]] = {}  # the open ones, by ID
        self.step_nodes: dict[str, tuple[str, str]] = {}  # the latest step of each node, by namespace segment
        self.model_message_ids: set[str | None] = set()
        self.fatal_error: Exception | None = None
        self.save_progress: Callable[[bool], Awaitable[None]] | None = None  # the argument is true for a tool
        self._open_steps = 0
        self._step_closed = asyncio.Event()
        self._labels: dict[str, str] = {}  # by namespace segment
        self._supersteps: defaultdict[tuple[str, int], set[str]] = defaultdict(set)  # the nodes, by scope and number
        self._siblings: dict[str, set[str]] = {}  # by namespace segment
        self._turns: defaultdict[str, set[str]] = defaultdict(set)  # the model nodes of each scope

    def take(self, name: str, position: str) -> str:
        """Numbers the repetitions of a step at one position, such as a request to a fallback model."""
        count = self.invocation.count(name, position)
        return position if count == 1 else f"{position}#{count}"

    async def await_step(self, step: Awaitable[Any]) -> Any:
        """Holds back an error until the parallel steps are saved, because LangGraph would cancel them halfway."""
        self._open_steps += 1
        try:
            return await step
        except Exception as error:
            failure = error
        finally:
            self._open_steps -= 1
            self._step_closed.set()
        while self._open_steps:
            self._step_closed.clear()
            await self._step_closed.wait()
        raise failure

    def fail(self, message: str) -> Exception:
        """The error is raised again later, because middleware may catch it and pass it to the model."""
        self.fatal_error = self.fatal_error or NonRetryable(message)
        return self.fatal_error

    def raise_if_failed(self) -> None:
        if self.fatal_error:
            raise self.fatal_error

    def agent_name(self, node: Metadata) -> str:
        return str(node.get("lc_agent_name", self.name)) if "|" in node[NAMESPACE] else self.name

    def note_node(self, node: Metadata) -> None:
        indexes = [part for part in node["langgraph_path"] if type(part) is int]  # of a Send or a @task call
        label = ".".join(map(str, [node["langgraph_step"], node["langgraph_node"], *indexes]))
        self._labels.setdefault(last_segment(node), label)
        if not any(isinstance(part, tuple) for part in node["langgraph_path"]):  # all @task calls share one superstep
            siblings = self._supersteps[self._scope(node), node["langgraph_step"]]
            is_ordered = self.has_mutable_context and node["langgraph_node"] == TOOLS_NODE
            siblings.add(TOOLS_NODE if is_ordered else label)
            self._siblings[last_segment(node)] = siblings

    def has_parallel_nodes(self, node: Metadata) -> bool:
        return any(len(self._siblings.get(segment, ())) > 1 for segment in node[NAMESPACE].split("|"))

    def node_position(self, node: Metadata) -> str:
        return f"{self._scope(node)}.{self._labels[last_segment(node)]}"

    def start_turn(self, node: Metadata) -> None:
        self._turns[self._scope(node)].add(node[NAMESPACE])

    def turn_position(self, node: Metadata) -> str:
        """Turns, unlike supersteps, stay the same when a deploy adds middleware."""
        scope = self._scope(node)
        return f"{scope}.{len(self._turns[scope]) or node['langgraph_step']}"

    def _scope(self, node: Metadata) -> str:
        parents = node[NAMESPACE].split("|")[:-1]
        return self.position + "".join(f".{self._labels.get(segment, segment)}/1" for segment in parents)


def last_segment(node: Metadata) -> str:
    return str(node[NAMESPACE]).rpartition("|")[2]


def current_node() -> Metadata:
    return ensure_config().get("metadata", {})


def can_start_steps() -> bool:
    return is_in_task() and not is_in_step()


def enclosing_run() -> GraphRun | None:
    return ensure_config().get("configurable", {}).get(CONFIG_KEY)


def current_run() -> GraphRun:
    if run := enclosing_run():
        return run
    raise NonRetryable("The agent or graph is not durable. Run it with `await durable(graph).ainvoke(…)`.")


def reject_in_task(call: str, alternative: str) -> None:
    if can_start_steps():
        message = f"{call} is not durable. Use {alternative} in an async task."
        raise run.fail(message) if (run := enclosing_run()) else NonRetryable(message)
