"""What the capability does besides saving steps: approvals, streams, budgets and errors."""

import asyncio
import json
from collections import Counter
from collections.abc import AsyncIterable, AsyncIterator
from typing import Any

import pytest
from flowfabric import (
    App,
    AsyncTask,
    BadValue,
    CancelRequested,
    Run,
    RunCancelled,
    RunFailed,
    StepFailed,
    Task,
    TestApp,
    current_step,
    current_task,
)
from flowfabric.pydantic_ai import FlowFabricDurability
from pydantic import BaseModel
from pydantic_ai import (
    Agent,
    AgentStreamEvent,
    ApprovalRequired,
    CallDeferred,
    DeferredToolRequests,
    FunctionToolset,
    ModelMessage,
    ModelResponse,
    ModelRetry,
    PromptedOutput,
    RunContext,
    TextPart,
    Tool,
    ToolCallPart,
    ToolReturn,
    UserError,
    capture_run_messages,
)
from pydantic_ai.capabilities import HandleDeferredToolCalls, ProcessHistory
from pydantic_ai.exceptions import (
    FallbackExceptionGroup,
    ModelAPIError,
    ModelAuthenticationError,
    ModelHTTPError,
    ModelRateLimitError,
)
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.function import AgentInfo, DeltaToolCall, FunctionModel
from pydantic_ai.usage import RequestUsage

TIMEOUT_S = 120
calls: Counter[str] = Counter()


@pytest.fixture(autouse=True)
def reset(flowfabric_app: TestApp) -> None:
    calls.clear()


def scripted(*tool_calls: tuple[str, dict[str, Any]]) -> FunctionModel:
    """Makes the tool calls in one response, then answers with their results. Each response uses 10 tokens."""

    def respond(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
        calls["model"] += 1
        usage = RequestUsage(input_tokens=7, output_tokens=3)
        if len(messages) == 1 and tool_calls:
            parts = [ToolCallPart(name, arguments, f"call_{i}") for i, (name, arguments) in enumerate(tool_calls)]
            return ModelResponse(parts, usage=usage)
        return ModelResponse([TextPart("|".join(str(part.content) for part in messages[-1].parts))], usage=usage)

    return FunctionModel(respond)


def failing(error: Exception, times: int = 99) -> FunctionModel:
    def respond(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
        calls["failing"] += 1
        if calls["failing"] <= times:
            raise error
        return ModelResponse([TextPart("recovered")])

    return FunctionModel(respond)


def durable(model: Any, *tools: Any, name: str = "bot", **options: Any) -> Agent[None, str]:
    return Agent(model, name=name, tools=tools, capabilities=[FlowFabricDurability(**options)])


def submit(function: Any, **options: Any) -> Run[Any]:
    """The task sleeps after `function`, so it is invoked at least once more after every step has been saved."""

    @App("never-opened.db").task(**options)
    async def assist(task: AsyncTask) -> Any:
        result = await function()
        await task.sleep("pause", "1m")
        return result

    return assist.submit()


def ask(agent: Agent[None, str], **options: Any) -> Run[str]:
    async def output() -> str:
        return (await agent.run("go")).output

    return submit(output, **options)


def finish(run: Run[Any], clock: TestApp) -> Any:
    wait_for(run, clock, "completed", "failed", step="1h")
    return run.result(TIMEOUT_S)


def wait_for(run: Run[Any], clock: TestApp, *statuses: str, step: str = "0s") -> None:
    """`advance` returns once the worker is idle, or after 30 seconds."""
    for _ in range(5):
        clock.advance(step)
        if run.status in statuses:
            return
    pytest.fail(f"the run is not {statuses}: {run.describe()}")


def steps_of(run: Run[Any]) -> list[tuple[str, str]]:
    return [(step.name, step.key) for step in run.steps() if step.name.startswith(("bot.", "helper."))]


def tokens_of(run: Run[Any]) -> list[int]:
    """The run's total after each charge."""
    return [step.result for step in run.steps() if step.name == "charge tokens"]


def refund(order: int) -> str:
    calls[f"refund {order}"] += 1
    return f"refunded {order}"


def test_each_model_call_and_tool_call_is_a_step_and_is_charged_once(flowfabric_app: TestApp) -> None:
    agent = durable(scripted(("refund", {"order": 1})), refund)
    seen = []

    async def converse() -> str:
        result = await agent.run("go")
        seen.append((result.usage.total_tokens, len(result.new_messages())))
        return result.output

    run = submit(converse)
    assert finish(run, flowfabric_app) == "refunded 1"
    assert steps_of(run) == [("bot.model", "1.1"), ("bot.tool.refund", "1.1.call_0"), ("bot.model", "1.2")]
    assert calls == {"model": 2, "refund 1": 1}
    assert tokens_of(run) == [10, 20]
    assert seen == [(20, 4), (20, 4)]


@pytest.mark.parametrize(("budget", "model_calls"), [(9, 1), (19, 2), (20, None)])
def test_the_budget_stops_the_agent(flowfabric_app: TestApp, budget: int, model_calls: int | None) -> None:
    run = ask(durable(scripted(("refund", {"order": 1})), refund), budget={"tokens": budget}, retries=2)
    if model_calls is None:
        assert finish(run, flowfabric_app) == "refunded 1"
        return
    with pytest.raises(RunFailed) as raised:
        finish(run, flowfabric_app)
    assert (raised.value.error_type, calls["model"]) == ("BudgetExceeded", model_calls)


@pytest.mark.parametrize("is_step", [True, False])
def test_agents_in_parallel_tools(flowfabric_app: TestApp, is_step: bool) -> None:
    helper = durable(scripted(), name="helper")

    async def delegate(ctx: RunContext[None], topic: str) -> str:
        return (await helper.run(topic, usage=ctx.usage)).output

    tool = Tool(delegate) if is_step else Tool(delegate, durable=False)
    run = ask(durable(scripted(("delegate", {"topic": "a"}), ("delegate", {"topic": "b"})), tool))
    assert finish(run, flowfabric_app) == "a|b"
    assert (calls["model"], max(tokens_of(run))) == (4, 40)
    expected = ("bot.tool.delegate", "1.1.call_1") if is_step else ("helper.model", "bot:1.1.call_1/1.1")
    assert expected in steps_of(run)


def test_several_runs_of_one_agent(flowfabric_app: TestApp) -> None:
    agent, orders = durable(scripted()), [["x", "y"], ["y", "x"]]

    async def converse() -> list[Any]:
        first = await agent.run("a")
        second = await agent.run("b", message_history=first.all_messages())
        prompts = orders.pop()  # each invocation starts these runs in another order
        results = await asyncio.gather(*(agent.run(text, metadata={"flowfabric_key": text}) for text in prompts))
        return [first.output, second.output, {text: got.output for text, got in zip(prompts, results, strict=True)}]

    run = submit(converse)
    assert finish(run, flowfabric_app) == ["a", "b", {"x": "x", "y": "y"}]
    assert (orders, calls["model"]) == ([], 4)
    assert sorted(key for _, key in steps_of(run)) == ["1.1", "2.1", "[x].1", "[y].1"]


def test_structured_output_and_long_names(flowfabric_app: TestApp) -> None:
    class City(BaseModel):
        name: str

    agent = Agent("test", name="é" * 100, output_type=City, tools=[refund], capabilities=[FlowFabricDurability()])

    async def converse() -> str:
        return (await agent.run("go", metadata={"flowfabric_key": "k" * 300})).output.name

    assert finish(submit(converse), flowfabric_app) == "a"
    assert calls == {"refund 0": 1}


# ---- approvals ----


def test_parallel_approvals_are_answered_one_by_one(flowfabric_app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    model = scripted(("refund", {"order": "1"}), ("refund", {"order": 2}))
    run = ask(durable(model, Tool(refund, requires_approval=True)))
    wait_for(run, flowfabric_app, "awaiting_approval")
    names = {approval.question: approval.name for approval in run.describe().approvals}
    assert names == {
        'Call refund with {"order": 1}?': "bot.refund:1.1.call_0",
        'Call refund with {"order": 2}?': "bot.refund:1.1.call_1",
    }
    run.approve("bot.refund:1.1.call_1")
    wait_for(run, flowfabric_app, "awaiting_approval")
    assert calls == {"model": 1}
    run.reject("bot.refund:1.1.call_0")
    assert finish(run, flowfabric_app) == "The tool call was denied.|refunded 2"
    assert calls == {"model": 2, "refund 2": 1}
    assert tokens_of(run) == [10, 20]
    assert "was suspended while a branch" not in caplog.text


def test_a_tool_can_ask_for_approval_and_for_a_retry_by_the_model(flowfabric_app: TestApp) -> None:
    def pay(ctx: RunContext[None], note: str) -> str:
        calls["pay"] += 1
        if not ctx.tool_call_approved:
            raise ApprovalRequired
        raise ModelRetry("use another card")

    run = ask(durable(scripted(("pay", {"note": "é" * 5000})), pay), retries=3)
    wait_for(run, flowfabric_app, "awaiting_approval")
    [approval] = run.describe().approvals
    assert "truncated" in approval.question
    run.approve(approval.name)
    assert finish(run, flowfabric_app) == "use another card"
    assert calls == {"model": 2, "pay": 2}


@pytest.mark.parametrize("was_required", [True, False])
def test_a_call_keeps_its_decision_if_a_deploy_changes_the_rule(flowfabric_app: TestApp, was_required: bool) -> None:
    is_required = was_required

    async def converse() -> str:
        tool = Tool(refund, requires_approval=is_required)
        result = await durable(scripted(("refund", {"order": 1})), tool, approval_timeout="1m").run("go")
        return str(result.all_messages()[2].parts[0].content)

    run = submit(converse)
    if was_required:
        wait_for(run, flowfabric_app, "awaiting_approval")
        run.reject("bot.refund:1.1.call_0")
    wait_for(run, flowfabric_app, "sleeping")
    is_required = not was_required
    flowfabric_app.advance("1d")
    assert run.result(TIMEOUT_S) == ("The tool call was denied." if was_required else "refunded 1")
    assert calls["refund 1"] == (0 if was_required else 1)


def test_an_approval_that_times_out_denies_the_call(flowfabric_app: TestApp) -> None:
    agent = durable(scripted(("refund", {"order": 1})), Tool(refund, requires_approval=True), approval_timeout="30m")
    assert finish(ask(agent), flowfabric_app) == "The tool call was not approved in time."
    assert calls == {"model": 2}


def test_an_invalid_approval_timeout_is_rejected_before_any_run() -> None:
    with pytest.raises(BadValue, match="approval_timeout: '3 days' is not a valid duration"):
        FlowFabricDurability(approval_timeout="3 days")


def test_approvals_can_be_left_to_the_program(flowfabric_app: TestApp) -> None:
    agent = durable(scripted(("refund", {"order": 1})), Tool(refund, requires_approval=True), approvals=False)

    async def converse() -> str:
        return type((await agent.run("go", output_type=[str, DeferredToolRequests])).output).__name__

    assert finish(submit(converse), flowfabric_app) == "DeferredToolRequests"


# ---- streams ----


async def stream_words(messages: list[ModelMessage], info: AgentInfo) -> AsyncIterator[Any]:
    calls["model"] += 1
    if len(messages) == 1 and info.function_tools:
        yield {i: DeltaToolCall("refund", json.dumps({"order": i}), tool_call_id=f"call_{i}") for i in range(2)}
        return
    for word in "Hello ", "world":
        yield word


@pytest.mark.parametrize("how", ["option", "run_stream", "handler"])
def test_streamed_text_goes_to_the_stream_once(flowfabric_app: TestApp, how: str) -> None:
    async def count_events(ctx: RunContext[None], events: AsyncIterable[AgentStreamEvent]) -> None:
        async for event in events:
            calls[event.event_kind] += 1
            return  # the remaining text must still reach the stream

    options = {"option": {"stream": True}, "handler": {"event_stream_handler": count_events}}.get(how, {})
    agent = durable(FunctionModel(stream_function=stream_words), refund, **options)

    async def stream() -> str:
        async with agent.run_stream("go") as result:
            return await result.get_output()

    run = submit(stream) if how == "run_stream" else ask(agent)
    assert finish(run, flowfabric_app) == "Hello world"
    assert [(event.step, event.value) for event in run.stream()] == [("bot.model", "Hello "), ("bot.model", "world")]
    assert (calls["model"], len(tokens_of(run))) == (2, 2)
    assert calls["function_tool_call"] == calls["function_tool_result"] == (2 if how == "handler" else 0)
    assert how == "handler" or len(steps_of(run)) == 4


def test_a_stream_that_breaks_is_retried_after_a_reset(flowfabric_app: TestApp) -> None:
    async def break_once(messages: list[ModelMessage], info: AgentInfo) -> AsyncIterator[str]:
        yield "Hel"
        if current_step().attempt == 0:
            raise ModelAPIError("fake", "the connection was lost")
        yield "\x01" * 15_000

    run = ask(durable(FunctionModel(stream_function=break_once), stream=True))
    assert finish(run, flowfabric_app) == "Hel" + "\x01" * 15_000
    assert ["reset" if event.reset else len(event.value) for event in run.stream()] == [3, "reset", 3, 10_000, 5000]


# ---- errors ----


class CustomError(ModelAPIError):
    def __init__(self, region: str) -> None:
        super().__init__("fake", f"{region} is down")
        self.region = region


def http_error(category: Any, status: int, **fields: Any) -> ModelHTTPError:
    return ModelHTTPError.for_category(category, status_code=status, model_name="fake", **fields)


@pytest.mark.parametrize(
    ("error", "attempts"),
    [
        (http_error(ModelRateLimitError, 429, body={"code": "slow_down"}, headers={"x-id": "7"}), 4),
        (ModelRateLimitError("fake", "slow down"), 4),
        (CustomError("north"), 4),
        (http_error(ModelAuthenticationError, 401), 1),
        (UserError("no such setting"), 1),
    ],
)
def test_model_errors_are_retried_and_keep_their_class(
    flowfabric_app: TestApp, error: Exception, attempts: int
) -> None:
    agent, caught = durable(failing(error)), []

    def describe(one: Exception) -> object:
        return type(one), str(one), {name: value for name, value in vars(one).items() if not name.startswith("_")}

    async def converse() -> None:
        try:
            await agent.run("go")
        except type(error) as raised:
            caught.append(describe(raised))

    run = submit(converse)
    finish(run, flowfabric_app)
    assert caught == [describe(error)] * 2
    assert calls["failing"] == attempts
    assert run.steps()[0].error.type == type(error).__name__


def test_an_uncaught_model_error_fails_the_run_and_a_retry_resumes_it(flowfabric_app: TestApp) -> None:
    error = http_error(ModelRateLimitError, 429, body="x" * 100_000)
    run = ask(durable(failing(error, times=2), model_options={"retries": 1}), retries=5)
    with pytest.raises(RunFailed) as raised:
        finish(run, flowfabric_app)
    assert (raised.value.category, run.describe().attempt) == ("ModelRateLimitError", 0)
    run.retry()
    assert finish(run, flowfabric_app) == "recovered"


def test_the_providers_retry_after_replaces_the_backoff(flowfabric_app: TestApp) -> None:
    run = ask(durable(failing(http_error(ModelRateLimitError, 429, headers={"retry-after": "600"}), times=1)))
    wait_for(run, flowfabric_app, "retrying")
    assert (run.steps()[0].due_at - flowfabric_app.now).total_seconds() == 600
    assert finish(run, flowfabric_app) == "recovered"


def test_a_fallback_group_keeps_its_members(flowfabric_app: TestApp) -> None:
    model = FallbackModel(failing(CustomError("north")), failing(http_error(ModelRateLimitError, 429)))
    agent = durable(model, model_options={"retries": 0})

    async def converse() -> list[str]:
        with pytest.raises(FallbackExceptionGroup) as raised:
            await agent.run("go")
        return [type(member).__name__ for member in raised.value.exceptions]

    assert finish(submit(converse), flowfabric_app) == ["CustomError", "ModelRateLimitError"]
    assert calls["failing"] == 2


def test_step_options_of_tools(flowfabric_app: TestApp) -> None:
    def broken(label: str) -> None:
        calls[label] += 1
        raise ConnectionError("down")

    inherits = durable(scripted(("broken", {"label": "task"})), broken, name="a")
    shared = durable(scripted(("broken", {"label": "agent"})), broken, name="b", tool_options={"retries": 2})
    tool = Tool(broken, metadata={"flowfabric": {"retries": 3}})
    own = durable(scripted(("broken", {"label": "tool"})), tool, name="c", tool_options={"retries": 2})

    async def converse() -> None:
        for agent in inherits, shared, own:
            with pytest.raises(StepFailed, match="ConnectionError: down"):
                await agent.run("go")

    finish(submit(converse, retries=1), flowfabric_app)
    assert calls == {"model": 3, "task": 2, "agent": 3, "tool": 4}


def test_a_result_that_cannot_be_saved_does_not_repeat_the_tool(flowfabric_app: TestApp) -> None:
    def connect() -> Any:
        calls["connect"] += 1
        return object()

    with pytest.raises(RunFailed, match="cannot be stored as JSON"):
        finish(ask(durable(scripted(("connect", {})), connect), retries=3), flowfabric_app)
    assert calls["connect"] == 1


# ---- other places to run an agent ----


def test_outside_a_task_the_agent_runs_as_usual() -> None:
    agent = durable(scripted(("refund", {"order": 1})), refund, stream=True)
    assert asyncio.run(agent.run("go")).output == "refunded 1"


def test_mistakes_are_explained(flowfabric_app: TestApp) -> None:
    agent = durable(scripted())

    @App("never-opened.db").task(retries=3)
    def not_async(task: Task) -> str:
        return asyncio.run(agent.run("go")).output

    with pytest.raises(RunFailed, match="define the task with `async def`"):
        not_async.submit().result(TIMEOUT_S)
    with pytest.raises(RunFailed, match="FlowFabric"):  # its calls would not be steps
        finish(submit(lambda: agent.run("go", toolsets=[FunctionToolset([refund], id="late")])), flowfabric_app)
    with pytest.raises(UserError, match=r"'retry': 1.*any of these keys: retries, backoff"):
        FlowFabricDurability(model_options={"retry": 1})
    assert not calls


def test_resume_tokens_are_rejected(flowfabric_app: TestApp) -> None:
    handler = HandleDeferredToolCalls(lambda ctx, requests, token: None)
    tools = [Tool(refund, requires_approval=True)]
    model = scripted(("refund", {"order": 1}))
    agent = Agent(model, name="bot", tools=tools, capabilities=[handler, FlowFabricDurability()])
    with pytest.raises(RunFailed, match="UserError: FlowFabric does not support waiting for external events"):
        finish(ask(agent), flowfabric_app)


def test_the_usage_of_concurrent_delegates_is_the_same_in_every_invocation(flowfabric_app: TestApp) -> None:
    helper, seen = Agent(scripted()), []

    async def delegate(ctx: RunContext[None]) -> str:
        ctx.usage.incr(RequestUsage(details={"searches": 1}))
        return (await helper.run("help", usage=ctx.usage)).output

    agent = durable(scripted(("delegate", {}), ("delegate", {})), delegate)

    async def record_usage() -> None:
        usage = (await agent.run("go")).usage
        seen.append((usage.total_tokens, usage.requests, usage.tool_calls, usage.details))

    finish(submit(record_usage), flowfabric_app)
    assert seen == [(40, 4, 2, {"searches": 2})] * 2


def test_a_question_does_not_show_encrypted_arguments() -> None:
    agent = durable(scripted(("refund", {"order": 7})), Tool(refund, requires_approval=True))
    encrypting = App("unused.db", encryption_keys={"k1": "1a" * 32})

    @encrypting.task
    async def support(task: AsyncTask) -> str:
        return (await agent.run("go")).output

    with TestApp(encrypting) as test:
        run = support.submit()
        wait_for(run, test, "awaiting_approval")
        [approval] = run.describe().approvals
        assert approval.question == "Call refund? Its arguments are encrypted in the run's steps."
        run.approve(approval.name)
        assert finish(run, test) == "refunded 7"


def test_a_retry_asks_the_model_again_after_malformed_output(flowfabric_app: TestApp) -> None:
    def respond(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
        calls["model"] += 1
        return ModelResponse([ToolCallPart(info.output_tools[0].name, {"response": 7 if calls["model"] > 2 else "?"})])

    agent = Agent(FunctionModel(respond), name="bot", output_type=int, capabilities=[FlowFabricDurability()])
    run = ask(agent, retries=1)
    flowfabric_app.advance("5m")
    assert (run.result(TIMEOUT_S), calls["model"]) == (7, 3)


def test_middleware_overrides_the_model() -> None:
    app, mock = App("never-opened.db"), failing(ValueError(), times=0)
    agent = durable(scripted(), models={"mock": mock})

    @app.task
    async def answer(task: AsyncTask) -> str:
        return (await agent.run("go")).output

    app.use(lambda activity: agent.override(model=mock))
    assert (answer.run(), calls["model"]) == ("recovered", 0)


@pytest.mark.parametrize("is_step", [True, False])
def test_a_tool_can_wait_only_if_it_is_not_a_step(flowfabric_app: TestApp, is_step: bool) -> None:
    async def remind(ctx: RunContext[None]) -> str:
        await current_task().options(key=ctx.tool_call_id).sleep("delay", "1m")
        return "reminded"

    run = ask(durable(scripted(("remind", {})), Tool(remind) if is_step else Tool(remind, durable=False)))
    if is_step:
        with pytest.raises(RunFailed, match="durable=False"):
            finish(run, flowfabric_app)
    else:
        assert (finish(run, flowfabric_app), calls["model"]) == ("reminded", 2)


def test_a_cancellation_during_an_approval_cancels_the_run(flowfabric_app: TestApp) -> None:
    run = ask(durable(scripted(("refund", {"order": 1})), Tool(refund, requires_approval=True)))
    wait_for(run, flowfabric_app, "awaiting_approval")
    run.cancel(ask=True)
    with pytest.raises(RunCancelled):
        run.result(TIMEOUT_S)


def test_a_tool_return_and_a_deferred_call_survive_a_replay(flowfabric_app: TestApp) -> None:
    def export() -> str:
        raise CallDeferred

    agent = durable(scripted(("find", {}), ("export", {})), Tool(lambda: ToolReturn("found"), name="find"), export)

    async def converse() -> str:
        first = await agent.run("go", output_type=[str, DeferredToolRequests])
        results = first.output.build_results(calls={"call_1": "exported"})
        return (await agent.run(message_history=first.all_messages(), deferred_tool_results=results)).output

    assert (finish(submit(converse), flowfabric_app), calls["model"]) == ("found|exported", 2)


def test_prompted_output_with_a_validator(flowfabric_app: TestApp) -> None:
    replies = iter(['{"response": 0}', '{"response": 7}'])
    model = FunctionModel(lambda messages, info: ModelResponse([TextPart(next(replies))]))
    agent = Agent(model, name="bot", output_type=PromptedOutput(int), capabilities=[FlowFabricDurability()])

    @agent.output_validator
    def require_positive(number: int) -> int:
        if number == 0:
            raise ModelRetry("The number must be positive.")
        return number

    assert finish(ask(agent), flowfabric_app) == 7


def test_an_approval_inside_a_step_names_the_alternative(flowfabric_app: TestApp) -> None:
    specialist = durable(scripted(("book", {})), Tool(lambda: "", name="book", requires_approval=True), name="inner")

    async def delegate() -> str:
        return (await specialist.run("go")).output

    with pytest.raises(RunFailed, match="durable=False"):
        finish(ask(durable(scripted(("delegate", {})), delegate)), flowfabric_app)


@pytest.mark.parametrize("needs_approval", [False, True])
def test_history_can_be_saved_after_a_graceful_cancellation(flowfabric_app: TestApp, needs_approval: bool) -> None:
    history: list[ModelMessage] = []

    def book() -> str:
        if not needs_approval:
            flowfabric_app.find(current_task().id).cancel(ask=True)
        return "booked"

    ship = Tool(lambda: "shipped", name="ship", requires_approval=True)
    model = scripted(("book", {}), ("ship", {})) if needs_approval else scripted(("book", {}))

    def store(messages: list[ModelMessage]) -> None:
        history[:] = messages

    async def save(messages: list[ModelMessage]) -> list[ModelMessage]:
        await current_task().options(key=str(len(messages))).step("save", store, messages)
        return messages

    async def converse() -> None:
        with capture_run_messages() as messages:
            try:
                await durable(model, book, ship).run("go", capabilities=[ProcessHistory(save)])
            except CancelRequested:
                if messages:
                    store(messages)
                raise

    run = submit(converse)
    if needs_approval:
        wait_for(run, flowfabric_app, "awaiting_approval")
        run.cancel(ask=True)
    wait_for(run, flowfabric_app, "cancelled")
    assert "booked" in asyncio.run(Agent(scripted()).run("next", message_history=history)).output


def test_history_can_be_saved_before_each_model_call(flowfabric_app: TestApp) -> None:
    agent = durable(scripted(("book", {})), Tool(lambda: "booked", name="book"))
    saved: list[int] = []

    async def save(messages: list[ModelMessage]) -> list[ModelMessage]:
        await current_task().options(key=str(len(messages))).step("save", saved.append, len(messages))
        return messages

    async def converse() -> str:
        return (await agent.run("go", capabilities=[ProcessHistory(save)])).output

    assert (finish(submit(converse), flowfabric_app), saved) == ("booked", [1, 3])
