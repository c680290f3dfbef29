"""The state of one call of the runner, which gives its steps their keys."""

import inspect
import weakref
from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from agents import Agent, Session, UserError
from agents.tool_context import ToolContext

from .. import AsyncTask, BadValue, CancelRequested, Duration, FlowFabricError, annotate_failure
from .._agents.context_changes import ContextChanges
from .._agents.names import MAX_NAME_BYTES, charge_key, shorten, step_key
from .._agents.steps import StepOptions, async_task
from .._agents.typed_values import encode

Saved = dict[str, Any]
Call = tuple[str | None, ...]  # the ID, name and arguments of a tool call; some providers reuse IDs

calling_tool: ContextVar[str] = ContextVar("flowfabric.openai_calling_tool", default="")  # set in plain tools
counts_by_invocation: weakref.WeakKeyDictionary[AsyncTask, Counter[tuple[str, str]]] = weakref.WeakKeyDictionary()


@dataclass(frozen=True)
class Settings:
    model_options: StepOptions
    tool_options: StepOptions
    approval_timeout: Duration | None
    plain_tools: Collection[str]
    handoff_targets: Mapping[str, Agent[Any]]


class AgentRun:
    def __init__(self, settings: Settings, agent: str, key: str | int | None) -> None:
        self.settings = settings
        self.task = async_task("runner.run")
        self.invocation = self.task._calls.session.invocation
        self.agent = agent  # changes with a handoff
        self.turn = 0
        self.session: Session | None = None
        self.round: dict[str, tuple[ToolContext[Any], Any]] = {}  # the turn's started calls and their outputs, by ID
        self.earlier_calls: Counter[Call] = Counter()  # the calls before that round, including those of earlier turns
        self.error: FlowFabricError | None = None  # the latest one, which the library may wrap in a UserError
        self.delayed_cancellation: CancelRequested | None = None  # the next step raises it
        self._counts = counts_by_invocation.setdefault(self.task, Counter())
        caller = calling_tool.get()
        if key is None:
            self._counts["", caller] += 1
            self.label = f"{caller}{self._counts['', caller]}"
        else:
            self.label = self._number_repetition("", f"{caller}[{key}]")

    def position(self, call_id: str | None = None) -> str:
        return f"{self.label}.{self.turn}.{call_id}" if call_id else f"{self.label}.{self.turn}"

    def start_turn(self) -> None:
        calls = (context.tool_call for context, _ in self.round.values())
        self.earlier_calls += count_calls(call.model_dump() for call in calls if call)
        self.round.clear()
        self.turn += 1

    async def step(
        self,
        name: str,
        position: str,
        execute: Callable[[], Awaitable[Saved]],
        *,
        options: StepOptions | None = None,
        context: Any = None,
    ) -> Saved:
        """Also saves the step's changes to `context`, and charges the `tokens` in its result."""
        name, changes = shorten(name, MAX_NAME_BYTES), ContextChanges(context)
        key = self._number_repetition(name, position)

        async def attempt() -> Any:
            return await changes.record(execute)

        try:
            if self.delayed_cancellation:
                raise self.delayed_cancellation
            saved: Saved = await self.task.options(key=step_key(key), **(options or {})).step(name, attempt)
            changes.restore(saved)
            if tokens := saved.get("tokens"):
                await self.task.options(key=charge_key(name, key)).charge("tokens", tokens)
        except FlowFabricError as error:
            self.error = error
            raise
        return saved

    def _number_repetition(self, name: str, position: str) -> str:
        self._counts[name, position] += 1
        count = self._counts[name, position]
        return position if count == 1 else f"{position}#{count}"


def identify_call(item: Any) -> Call:
    return item.get("call_id"), item.get("name"), item.get("arguments")


def count_calls(items: Iterable[Any]) -> Counter[Call]:
    return Counter(identify_call(item) for item in items if item.get("type") == "function_call")


def usage_error(message: str) -> UserError:
    return annotate_failure(UserError(message), retryable=False)


def encode_output(output: object) -> Any:
    """An object that cannot be saved becomes its text, which is what a model receives for it."""
    try:
        return encode(output, "output")
    except BadValue:
        return str(output)


async def await_if_needed(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value
