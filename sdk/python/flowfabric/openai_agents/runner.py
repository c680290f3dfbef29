"""Runs an agent to its end, through any number of approvals."""

import asyncio
import contextlib
import copy
import dataclasses
from collections.abc import AsyncGenerator, AsyncIterator, Collection, Iterator
from typing import Any, cast

from agents import (
    Agent,
    AgentHooks,
    ModelBehaviorError,
    RunConfig,
    RunContextWrapper,
    RunHooks,
    Runner,
    RunResult,
    RunResultStreaming,
    RunState,
    StreamEvent,
    ToolExecutionConfig,
    TResponseInputItem,
    UserError,
)

from .. import Duration, StepFailed, annotate_failure, milliseconds
from .._agents.context_changes import Snapshot
from .._agents.conversations import Conversation
from .._agents.names import model_step_name, step_key
from .._agents.saved_errors import decode_error
from .._agents.steps import (
    DEFAULT_MODEL_RETRIES,
    StepOptions,
    check_keep_stopped_turns,
    check_options,
    is_in_step,
    is_in_task,
)
from ..failure_annotations import blame_saved_result
from .agent_copies import AgentCopies, original_of
from .agent_run import AgentRun, Settings, calling_tool, usage_error
from .approvals import ask_for_approvals
from .guardrails import durable_guardrails
from .models import DurableProvider, durable_model
from .sessions import DurableSession
from .stopped_turns import saving_calls_if_cancelled
from .tools import NESTED_APPROVAL

Input = str | list[TResponseInputItem]


class DurableRunner:
    """Replaces `agents.Runner`. In an async task, model calls and tool calls become steps, and calls that need approval
    become approvals of the run. Outside a task or inside a step, the agent runs without steps.

    Args:
        stream: If `True`, `run` streams its model calls, so that their text reaches the run's stream. The text of
            `run_streamed` always does.
        model_options: The step options of model calls. `retries` defaults to 3.
        tool_options: The step options of tool calls.
        approval_timeout: How long to wait for an approval before the tool call is rejected. Defaults to no limit.
        plain_tools: The names of async tools that aren't steps, and can therefore contain steps and waits.
        handoff_targets: The agents that you pass to `agents.handoff`.
        keep_stopped_turns: Has no effect, and must be `True`.
    """

    def __init__(
        self,
        *,
        stream: bool = False,
        model_options: StepOptions | None = None,
        tool_options: StepOptions | None = None,
        approval_timeout: Duration | None = None,
        plain_tools: Collection[str] = (),
        handoff_targets: Collection[Agent[Any]] = (),
        keep_stopped_turns: bool = True,
    ) -> None:
        check_keep_stopped_turns(keep_stopped_turns)
        if approval_timeout is not None:  # fails now, not in the first run that needs an approval
            milliseconds(approval_timeout, "approval_timeout")
        if isinstance(plain_tools, str) or not all(isinstance(name, str) for name in plain_tools):
            raise UserError(f'Invalid plain_tools: {plain_tools!r}. Use a list of names, such as ["remind"].')
        targets = {agent.name: agent for agent in handoff_targets if isinstance(agent, Agent)}
        if len(targets) != len(handoff_targets):
            names = [getattr(agent, "name", agent) for agent in handoff_targets]
            raise UserError(f"Invalid handoff_targets: {names!r}. Use a list of Agent objects with different names.")
        self._is_streaming = stream
        self._settings = Settings(
            StepOptions(retries=DEFAULT_MODEL_RETRIES) | check_options(model_options or {}, "models", UserError),
            check_options(tool_options or {}, "tools", UserError),
            approval_timeout,
            frozenset(plain_tools),
            targets,
        )

    async def run(
        self, starting_agent: Agent[Any], input: Input, *, key: str | int | None = None, **options: Any
    ) -> RunResult:
        """Like `Runner.run`. Calls in one task are identified by their order, so pass a `key` if that can vary."""
        if is_in_step() or not is_in_task():
            plain = await Runner.run(original_of(starting_agent), input, **options)
            if plain.interruptions and is_in_step():
                raise usage_error(NESTED_APPROVAL)
            return plain
        result = DurableResult(AgentRun(self._settings, starting_agent.name, key), starting_agent, input, options)
        if self._is_streaming:
            result.start_stream()
            async for _ in result.stream_events():
                pass
        else:
            await result.run_to_end()
        return cast(RunResult, result)

    def run_sync(self, starting_agent: Agent[Any], input: Input, **options: Any) -> RunResult:
        """Like `Runner.run_sync`, but only outside a task."""
        if is_in_task():
            raise usage_error("run_sync is not durable. Use `await runner.run(…)` in an async task.")
        return Runner.run_sync(original_of(starting_agent), input, **options)

    def run_streamed(
        self, starting_agent: Agent[Any], input: Input, *, key: str | int | None = None, **options: Any
    ) -> RunResultStreaming:
        """Like `Runner.run_streamed`. `stream_events` yields the events of a response after it has been saved."""
        if is_in_step() or not is_in_task():
            return Runner.run_streamed(original_of(starting_agent), input, **options)
        result = DurableResult(AgentRun(self._settings, starting_agent.name, key), starting_agent, input, options)
        result.start_stream()
        return cast(RunResultStreaming, result)


class DurableResult:
    """The library returns a new result after each approval. This object has the attributes of the latest one."""

    _latest: Any = None

    def __init__(self, run: AgentRun, agent: Agent[Any], input: object, options: dict[str, Any]) -> None:
        if isinstance(input, RunState):
            raise usage_error("DurableRunner waits for approvals itself. Pass the prompt instead of a RunState.")
        self._run = run
        copies, config = AgentCopies(run), durable_config(run, options.get("run_config"))
        self._agent = copies.copy_of(agent)
        context = options.get("context")
        context = context.context if isinstance(context, RunContextWrapper) else context
        hooks = [one for one in (options.get("hooks"), *copies.hooks()) if one is not None]
        has_unsaved_code = bool(hooks or run.settings.plain_tools)
        self._conversation = Conversation(context, calling_tool.get(), may_have_hooks=has_unsaved_code)
        if has_unsaved_code and Snapshot(context).mutable:
            # That code repeats its changes to the context, so they must keep their order among the saved changes.
            for guardrail in [*self._agent.input_guardrails, *(config.input_guardrails or ())]:
                guardrail.run_in_parallel = False
            if run.settings.plain_tools or any(map(has_tool_hooks, hooks)):
                execution = config.tool_execution or ToolExecutionConfig()
                config.tool_execution = dataclasses.replace(execution, max_function_tool_concurrency=1)
        self._input: Any = input
        self._options: dict[str, Any] = {**options, "run_config": config}
        if options.get("session") is not None:
            self._options["session"] = DurableSession(run, options["session"])
            run.session = options["session"]

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._latest, name)
        return original_of(value) if isinstance(value, Agent) else value

    def __str__(self) -> str:
        return str(self._latest)

    async def run_to_end(self) -> None:
        async with self._conversing():
            self._latest = await Runner.run(self._agent, self._input, **self._options)
            while self._latest.interruptions:
                state = await ask_for_approvals(self._run, self._latest)
                self._latest = await Runner.run(self._agent, state, **self._options)

    def start_stream(self) -> None:
        self._latest = Runner.run_streamed(self._agent, self._input, **self._options)

    async def stream_events(self) -> AsyncIterator[StreamEvent]:
        async with self._conversing():
            while True:
                async for event in self._latest.stream_events():
                    yield event
                if not self._latest.interruptions:
                    return
                self._input = await ask_for_approvals(self._run, self._latest)
                self.start_stream()

    @contextlib.asynccontextmanager
    async def _conversing(self) -> AsyncGenerator[None]:
        async with saving_calls_if_cancelled(self._run):
            with contextlib.closing(self._conversation), self._translating_errors():
                yield

    @contextlib.contextmanager
    def _translating_errors(self) -> Iterator[None]:
        run = self._run
        try:
            yield
            if run.delayed_cancellation:
                raise run.delayed_cancellation
        except UserError:
            if run.invocation.is_ended:
                raise asyncio.CancelledError from None
            if run.error:
                raise run.error  # noqa: B904 (`from` would replace the cause of a StepFailed)
            raise
        except StepFailed as failure:
            if isinstance(failure.details, dict) and (encoded := failure.details.get("openai_error")):
                # Another attempt of the task would only read the same saved failure.
                raise annotate_failure(decode_error(encoded), retryable=False) from failure
            raise
        except ModelBehaviorError as error:  # a retry of the task would parse the same saved response again
            blame_saved_result(error, (model_step_name(run.agent), step_key(run.position())))
            raise


def has_tool_hooks(hooks: object) -> bool:
    return any(
        getattr(type(hooks), name, None) not in (None, getattr(RunHooks, name), getattr(AgentHooks, name))
        for name in ("on_tool_start", "on_tool_end")
    )


def durable_config(run: AgentRun, given: RunConfig | dict[str, Any] | None) -> RunConfig:
    config = copy.copy(given) if isinstance(given, RunConfig) else RunConfig(**(given or {}))
    for name in "sandbox", "input_queue":
        if getattr(config, name, None) is not None:
            raise usage_error(f"The state of RunConfig.{name} cannot be saved. Run this agent inside one task.step.")
    config.model = durable_model(run, config.model)
    config.model_provider = DurableProvider(run, config.model_provider)
    config.input_guardrails = durable_guardrails(run, config.input_guardrails)
    config.output_guardrails = durable_guardrails(run, config.output_guardrails)
    return config
