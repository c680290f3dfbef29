"""The documented idioms of the OpenAI Agents SDK, each undisturbed, suspended and with killed workers."""

import asyncio
import json
import uuid
from dataclasses import dataclass, field
from typing import Annotated, Literal

import agents
import httpx2
import pytest
from agents import Agent, GuardrailFunctionOutput, RunConfig, RunContextWrapper, Runner, SQLiteSession, function_tool
from agents.mcp import MCPServer
from agents.testing import ModelStep, ScriptedModel, assistant_message, function_call
from flowfabric import CancelRequested, NonRetryable, current_step, current_task
from flowfabric.openai_agents import DurableRunner
from flowfabric.openai_agents.tool_arguments import are_converted
from mcp import types as mcp_types
from openai import APIStatusError, AsyncOpenAI
from openai.types.responses import ResponseTextDeltaEvent
from pydantic import AfterValidator, BaseModel, Field
from three_ways import (
    approve,
    crash_once,
    current,
    folder,
    record,
    reject,
    request_cancellation,
    run_one_way,
    run_three_ways,
)

runner = DurableRunner()
streamed_or_not = pytest.mark.parametrize("stream", [False, True])


def scripted(*turns, answer=None):
    """Each turn is a list of tool calls. After the last one, the model repeats the tools' outputs."""

    def respond(request):
        record("model")
        outputs = {item["call_id"]: item["output"] for item in request.input if "output" in item}
        usage = agents.Usage(requests=1, input_tokens=7, output_tokens=3, total_tokens=10)
        for turn in turns:
            calls = [function_call(name, values, call_id=f"{name}{i}") for i, (name, values) in enumerate(turn)]
            if calls[0].call_id not in outputs:
                return ModelStep(output=calls, usage=usage)
        return ModelStep(output=[assistant_message(answer or "|".join(map(str, outputs.values())))], usage=usage)

    return ScriptedModel([ModelStep.respond(respond)] * 20)


def calling(tool, agent="bot", **arguments):
    return Agent(agent, model=scripted([(tool.name, arguments)]), tools=[tool])


def asking(agent, runner=runner, **options):
    async def converse(task):
        return (await runner.run(agent, "Hi", **options)).final_output

    return converse


class Order(BaseModel):
    number: int


@dataclass
class Customer:
    order: Order | None = None
    notes: list[str] = field(default_factory=list)
    visits: int = 0
    client: object = field(default_factory=object)


@function_tool
def find(context: RunContextWrapper[Customer], number: int) -> Order:
    record(f"find {number}")
    if context.context:
        context.context.order = Order(number=number)
    return Order(number=number)


@function_tool(needs_approval=True)
async def refund(context: RunContextWrapper[Customer]) -> str:
    record(f"refund {context.context.order.number}" if context.context else "refund")
    return "refunded"


def test_parallel_tools_and_the_names_of_steps():
    agent = Agent("bot", model=scripted([("find", {"number": 1}), ("find", {"number": 2})]), tools=[find])
    outcome = run_three_ways(asking(agent))
    assert (outcome.result, outcome.effects) == ("number=1|number=2", ["find 1", "find 2", "model", "model"])
    assert outcome.steps == [
        *[("bot.model", "1.1"), ("bot.model", "1.2"), ("bot.tool.find", "1.1.find0"), ("bot.tool.find", "1.1.find1")],
        *[("charge tokens", "bot.model:1.1"), ("charge tokens", "bot.model:1.2")],
    ]


@streamed_or_not
def test_the_context_and_the_session_survive_an_approval(stream):
    agent = Agent("bot", model=scripted([("find", {"number": 7})], [("refund", {})]), tools=[find, refund])

    class Session(SQLiteSession):
        async def add_items(self, items):
            await super().add_items(items)
            crash_once()

    async def converse(task):
        session = Session("chat", folder() / "chats.db")
        for prompt in "Refund it.", "Thanks.":
            await DurableRunner(stream=stream).run(agent, prompt, context=Customer(), session=session)
        return [item.get("role") or item["type"] for item in await session.get_items()]

    outcome = run_three_ways(converse)
    assert outcome.result == ["user", *["function_call", "function_call_output"] * 2, "assistant", "user", "assistant"]
    assert (outcome.effects, outcome.questions) == (["find 7", *["model"] * 4, "refund 7"], ["Call refund with {}?"])
    assert "".join(outcome.stream) == ("number=7|refunded" * 2 if stream else "")


def test_concurrent_and_retried_changes_to_the_context_count_once():
    @function_tool(failure_error_function=None)
    async def note(context: RunContextWrapper[Customer], text: str) -> None:
        context.context.visits += 1
        await asyncio.sleep(0.01)
        context.context.notes.append(text)
        if text == "b" and current_step().attempt == 0:
            crash_once()
            raise ConnectionError

    async def converse(task):
        model, customer = scripted([("note", {"text": text}) for text in "abc"]), Customer()
        await runner.run(Agent("bot", model=model, tools=[note]), "Hi", context=customer)
        return customer.visits, sorted(customer.notes)

    for way in "undisturbed", "killed":  # the backoff suspends both runs
        assert run_one_way(way, converse, retries=1, backoff=["1h"]).result == [3, ["a", "b", "c"]]


def test_hooks_and_parallel_tools_change_the_same_list():
    class Hooks(agents.RunHooks):
        async def on_tool_end(self, context, agent, tool, result):
            context.context.notes.append(result.upper())

    @function_tool
    async def note(context: RunContextWrapper[Customer], text: str) -> str:
        context.context.notes.append(text)
        return text

    async def converse(task):
        model, customer = scripted([("note", {"text": text}) for text in "abc"]), Customer()
        await runner.run(Agent("bot", model=model, tools=[note]), "Hi", context=customer, hooks=Hooks())
        return "".join(customer.notes)

    assert run_three_ways(converse).result == "aAbBcC"


class CountingHooks(agents.RunHooks):
    async def on_llm_end(self, context, agent, response):
        context.context.visits += 10


@function_tool
def visit(context: RunContextWrapper[Customer]) -> None:
    context.context.visits += 1


def test_concurrent_conversations_share_a_changing_context_only_without_hooks():
    def sharing(hooks, *, is_shared=True):
        async def converse(task):
            customers = [Customer()] * 2 if is_shared else [Customer(), Customer()]
            await asyncio.gather(*(runner.run(calling(visit), "Hi", context=one, hooks=hooks) for one in customers))
            return customers[0].visits

        return converse

    assert run_three_ways(sharing(None)).result == 2
    assert run_three_ways(sharing(CountingHooks(), is_shared=False)).result == 21
    for way in "undisturbed", "suspended", "killed":
        assert "its own context" in run_one_way(way, sharing(CountingHooks())).error


def test_hooks_a_guardrail_and_a_nested_conversation_change_the_context():
    @agents.input_guardrail
    async def double(context, agent, prompt):
        await asyncio.sleep(0.2)
        context.context.visits *= 2
        return GuardrailFunctionOutput(None, False)

    @function_tool
    async def delegate(context: RunContextWrapper[Customer]) -> None:
        await runner.run(calling(visit, "clerk"), "Hi", context=context.context)

    async def converse(task):
        agent, customer = calling(delegate).clone(input_guardrails=[double]), Customer(visits=1)
        await DurableRunner(plain_tools=["delegate"]).run(agent, "Hi", context=customer, hooks=CountingHooks())
        return customer.visits

    assert run_three_ways(converse).result == 23


def test_a_saved_change_does_not_overwrite_another_value():
    async def converse(task):
        await runner.run(calling(visit), "Hi", context=Customer(visits=uuid.uuid4().int % 10**15))

    assert "changed context.visits, but started from other values" in run_one_way("suspended", converse).error


def test_a_tools_error_goes_to_the_formatter_unless_it_is_for_flowfabric():
    def raising(error):
        @function_tool
        def pay() -> None:
            raise error

        return asking(calling(pay), run_config={"tool_error_formatter": lambda failure: str(failure.error)})

    assert run_three_ways(raising(OSError("declined"))).result == "declined"
    assert "declined" in run_one_way("undisturbed", raising(NonRetryable("declined"))).error


@streamed_or_not
def test_a_suspension_is_not_an_error_of_the_tool(stream):
    tool = function_tool(lambda: "sent", name_override="send", failure_error_function=lambda *_: record("error") or "")

    async def converse(task):
        asyncio.get_running_loop().set_exception_handler(lambda loop, details: record(details["message"]))
        try:
            await DurableRunner(stream=stream).run(calling(tool), "Hi")
        except Exception as error:
            record(repr(error))

    assert run_one_way("suspended", converse).effects == ["model"] * 2


if hasattr(agents.Model, "with_turn_decision"):  # the oldest release lacks it

    def test_a_streams_turn_decision():
        def deciding(**decision):
            def respond(request):
                text, options = ("Done.", {}) if request.input[1:] else ("Working.", decision)
                return ModelStep(output=[assistant_message(text)], **options)

            model = ScriptedModel([ModelStep.respond(respond)] * 2)
            return asking(Agent("bot", model=model), DurableRunner(stream=True))

        assert run_three_ways(deciding(end_turn=False)).result == "Done."
        assert "inside one task.step" in run_one_way("undisturbed", deciding(checkpoint_reason="paused")).error


@pytest.mark.parametrize(
    ("annotation", "values"),
    [
        (float, [1.5, 1, "x"]),
        (list[int] | None, [None, [1], ["1"]]),
        (Literal["a"], ["a", "b"]),
        (Annotated[int, Field(gt=0)], [1, 0, True]),
        (Annotated[int, AfterValidator(lambda number: number)], [1]),
        (Order, [{"number": 1}]),
    ],
)
def test_converted_arguments_need_approval_as_with_the_plain_runner(annotation, values, tmp_path):
    @function_tool(needs_approval=lambda *_: False)
    def pay(value: annotation = None) -> None:
        pass

    current["folder"] = tmp_path
    for arguments in [{}, *({"value": value} for value in values)]:
        plain = asyncio.run(Runner.run(calling(pay, **arguments), "Hi"))
        assert are_converted(pay, arguments) == bool(plain.interruptions), arguments


def test_tools_without_the_context_stay_parallel():
    both = asyncio.Barrier(2)

    @function_tool
    async def meet(name: str) -> str:
        await both.wait()
        return name

    agent = Agent("bot", model=scripted([("meet", {"name": name}) for name in "ab"]), tools=[meet])
    assert run_one_way("undisturbed", asking(agent, context=Customer())).result == "a|b"


@pytest.mark.parametrize(("answer", "message"), [(reject, "not approved."), (None, "not approved in time.")])
def test_a_denied_call(answer, message):
    outcome = run_three_ways(asking(calling(refund), DurableRunner(approval_timeout="1d")), answer=answer)
    assert outcome.result.endswith(message)
    assert outcome.effects == ["model"] * 2


def test_an_approval_rule():
    async def is_large(context, arguments, call_id):
        record("rule")
        return arguments["amount"] == 500

    @function_tool(needs_approval=is_large)
    def pay(amount: int) -> None:
        record(amount)

    model = scripted([("pay", {"amount": amount}) for amount in (5, 500, "500")])
    outcome = run_three_ways(asking(Agent("bot", model=model, tools=[pay])), answer=reject)
    assert (len(outcome.questions), outcome.effects) == (2, ["model", "model", "rule", "rule", 5])


@pytest.mark.parametrize("was_needed", [False, True])
def test_a_call_keeps_its_decision_if_a_deploy_changes_the_rule(was_needed):
    tool = function_tool(lambda: record("sent"), name_override="send", needs_approval=was_needed)

    async def converse(task):
        await runner.run(calling(tool), "Hi")
        tool.needs_approval = not was_needed
        await task.sleep("deploy", "1h")

    outcome = run_one_way("undisturbed", converse, answer=reject)
    assert (outcome.error, bool(outcome.questions), "sent" in outcome.effects) == (None, was_needed, not was_needed)


@streamed_or_not
def test_handoffs_and_structured_output(stream):
    def open_case(context, order):
        record("handoff")
        context.context.order = order
        context.context.notes.append(str(uuid.uuid4()))

    model = scripted([("refund", {})], answer='{"number": 7}')
    billing = Agent("billing", model=model, tools=[refund], output_type=Order)
    to_billing = agents.handoff(billing, on_handoff=open_case, input_type=Order)
    sales = Agent("sales", model=scripted([("transfer_to_billing", {"number": 7})]), handoffs=[to_billing])
    triage = Agent("triage", model=scripted([("transfer_to_sales", {})]), handoffs=[sales])
    billing.handoffs.append(triage)

    async def converse(task):
        customer, runner = Customer(), DurableRunner(stream=stream, handoff_targets=[billing])
        result = await runner.run(triage, "Hi", context=customer)
        assert result.last_agent is billing
        assert customer.notes == await task.step("notes", lambda: customer.notes)
        result = await runner.run(result.last_agent, [*result.to_input_list(), {"role": "user", "content": "Which?"}])
        return result.final_output_as(Order).number

    outcome = run_three_ways(converse)
    assert (outcome.result, outcome.effects) == (7, ["handoff", *["model"] * 5, "refund 7"])
    assert ("billing.refund:1.3.refund0", "") in outcome.steps


def test_an_agent_as_a_tool():
    agent = calling(calling(find, "clerk", number=7).as_tool("ask", "Finds an order."), input="Which?")

    async def converse(task):
        result = await runner.run(agent, "Hi", context=Customer())
        wrapper = result.context_wrapper
        return wrapper.context.order.number, wrapper.usage.total_tokens, await task.charge("tokens", 0)

    assert run_three_ways(converse).result == [7, 40, 40]


def test_a_plain_tool_can_wait_and_run_an_agent_that_needs_approval():
    runner = DurableRunner(plain_tools=["delegate"])

    @function_tool
    async def delegate() -> str:
        await current_task().sleep("cool off", "1d")
        return (await runner.run(calling(refund, "clerk"), "Hi")).final_output

    outcome = run_three_ways(asking(calling(delegate), runner))
    assert (outcome.result, outcome.effects) == ("refunded", [*["model"] * 4, "refund"])


def test_concurrent_agent_runs():
    async def converse(task):
        numbers = sorted([1, 2], key=lambda _: uuid.uuid4())
        results = await asyncio.gather(*(runner.run(calling(find, number=one), "Hi", key=one) for one in numbers))
        return {number: result.final_output for number, result in zip(numbers, results, strict=True)}

    assert run_three_ways(converse).result == {"1": "number=1", "2": "number=2"}


def test_the_model_sees_what_it_sees_with_the_plain_runner(tmp_path):
    async def hang():
        await asyncio.Event().wait()

    async def echo(context, arguments):
        return arguments

    def returning(value):
        return lambda: value

    values = [[Order(number=1)], {2: (1.0, None), "$type": b"x"}, range(3), agents.ToolOutputImage(file_id="photo")]
    tools = [function_tool(returning(value), name_override=f"value_{i}") for i, value in enumerate(values)]
    tools += [
        function_tool(lambda: 1 / 0, name_override="divide"),
        function_tool(lambda: 1 / 0, name_override="explain", failure_error_function=lambda _, error: repr(error)),
        function_tool(hang, timeout=0.01),
        agents.FunctionTool("echo", "", {}, echo),
    ]
    unused = [agents.WebSearchTool(), function_tool(hang, name_override="hidden", is_enabled=lambda *_: False)]
    agent = Agent("bot", model=scripted([(tool.name, {}) for tool in tools]), tools=tools + unused)
    current["folder"] = tmp_path
    expected = asyncio.run(asking(agent)(None))  # outside a task
    assert run_three_ways(asking(agent)).result == expected


def test_a_tools_object_as_the_final_output():
    async def converse(task):
        agent = calling(find, number=7).clone(tool_use_behavior="stop_on_first_tool", output_type=Order)
        return (await runner.run(agent, "Hi")).final_output.number

    assert run_three_ways(converse).result == 7


def test_an_mcp_tool_that_needs_approval():
    class Server(MCPServer):
        name = "files"
        connect = cleanup = list_prompts = get_prompt = None

        async def list_tools(self, *_, **__):
            return [mcp_types.Tool(name="delete", inputSchema={"type": "object"})]

        async def call_tool(self, name, *_, **__):
            record(name)
            return mcp_types.CallToolResult(content=[mcp_types.TextContent(type="text", text="deleted")])

    agent = Agent("bot", model=scripted([("delete", {})]), mcp_servers=[Server(require_approval="always")])
    outcome = run_three_ways(asking(agent))
    assert "deleted" in outcome.result
    assert (outcome.effects, len(outcome.questions)) == (["delete", "model", "model"], 1)


def test_guardrails():
    @agents.input_guardrail
    async def on_topic(context, agent, prompt):
        return GuardrailFunctionOutput(await Runner.run(Agent("judge", model=scripted(answer="ok")), prompt), False)

    @agents.tool_input_guardrail
    def no_mail(data):
        record("tool guardrail")
        return agents.ToolGuardrailFunctionOutput.reject_content("7")

    @agents.output_guardrail
    def no_numbers(context, agent, output):
        record("output guardrail")
        return GuardrailFunctionOutput(Order(number=output), True)

    async def converse(task):
        tool = function_tool(lambda: record("sent"), name_override="send", tool_input_guardrails=[no_mail])
        agent = calling(tool).clone(input_guardrails=[on_topic])
        try:
            await runner.run(agent, "Hi", run_config={"output_guardrails": [no_numbers]})
        except agents.OutputGuardrailTripwireTriggered as error:
            return error.guardrail_result.output.output_info.number

    outcome = run_three_ways(converse)
    assert (outcome.result, outcome.effects) == (7, [*["model"] * 3, "output guardrail", "tool guardrail"])


def test_stream_events_continue_after_an_approval():
    async def converse(task):
        result = runner.run_streamed(calling(refund), "Hi")
        return [event.name async for event in result.stream_events() if event.type == "run_item_stream_event"]

    assert run_three_ways(converse).result == ["tool_called", "tool_output", "message_output_created"]


@streamed_or_not
def test_a_deploy_can_switch_streaming(stream):
    def answer(run, approval):
        (folder() / "deployed").touch()
        approve(run, approval)

    async def converse(task):
        runner = DurableRunner(stream=stream != (folder() / "deployed").exists())
        return (await runner.run(calling(refund), "Hi")).context_wrapper.usage.total_tokens

    assert run_one_way("undisturbed", converse, answer=answer).result == 20


def provider_config(handle, **options):
    """The library's own OpenAI models, on a transport that opens no connection."""
    http = httpx2.AsyncClient(transport=httpx2.MockTransport(handle), trust_env=False)
    client = AsyncOpenAI(api_key="fake", base_url="http://127.0.0.1/v1", http_client=http, max_retries=0)
    assert client.responses and client.chat.completions  # imported before the workers are forked
    return RunConfig(model_provider=agents.OpenAIProvider(openai_client=client, **options))


@pytest.mark.parametrize("use_responses", [False, True])
def test_a_providers_stream_that_is_cut_off(use_responses):
    words = ["We ", "can ", "not."]
    if use_responses:
        response = {"id": "r", "status": "completed", "output": [assistant_message("".join(words)).model_dump()]}
        events = [{"type": "response.output_text.delta", "delta": word} for word in words]
        events.append({"type": "response.completed", "response": response})
    else:
        events = [{"id": "r", "choices": [{"index": 0, "delta": {"content": word}}]} for word in words]
        events[-1]["choices"][0]["finish_reason"] = "stop"

    async def body():
        for event in events:
            yield f"data: {json.dumps(event)}\n\n".encode()
            if current_step().attempt == 0:
                raise httpx2.ReadError("cut off")
            crash_once()

    config = provider_config(lambda request: httpx2.Response(200, content=body()), use_responses=use_responses)

    async def converse(task):
        result = runner.run_streamed(Agent("bot", model="gpt-5"), "Hi", run_config=config)
        raw = [event.data async for event in result.stream_events() if event.type == "raw_response_event"]
        return [event.delta for event in raw if isinstance(event, ResponseTextDeltaEvent)], result.final_output

    outcome = run_three_ways(converse)
    assert (outcome.result, outcome.stream) == ([words, "We can not."], words)


def test_the_provider_gets_the_requests_of_the_plain_runner():
    def handle(request):
        record(sent := json.loads(request.content))
        item = assistant_message("Done.") if sent["input"][1:] else function_call("find", {"number": 7}, call_id="c")
        reasoning = {"type": "reasoning", "id": f"r{len(sent['input'])}", "summary": [], "encrypted_content": "x"}
        return httpx2.Response(200, json={"id": "r", "output": [reasoning, item.model_dump(exclude_unset=True)]})

    agent, config = Agent("bot", tools=[find]), provider_config(handle)
    expected = run_one_way("undisturbed", asking(agent, Runner, run_config=config))
    outcome = run_three_ways(asking(agent, run_config=config))
    assert (outcome.result, outcome.effects) == ("Done.", expected.effects)


@pytest.mark.parametrize(("status", "attempts"), [(401, 1), (429, 4)])
def test_a_providers_errors(status, attempts):
    config = provider_config(lambda request: record(status) or httpx2.Response(status, headers={"retry-after": "600"}))

    async def converse(task):
        start = await task.now("start")
        with pytest.raises(APIStatusError) as raised:
            await runner.run(Agent("bot"), "Hi", run_config=config)
        assert raised.value.status_code == status
        return (await task.now("end") - start).seconds // 600

    outcome = run_one_way("undisturbed", converse)
    assert (outcome.result, outcome.effects) == (attempts - 1, [status] * attempts)


@streamed_or_not
def test_a_retry_asks_the_model_again_after_malformed_output(stream):
    async def converse(task):
        config = RunConfig(model=scripted(answer='{"response": 7}' if task.attempt else "{"))
        return await asking(Agent("bot", output_type=int), DurableRunner(stream=stream), run_config=config)(task)

    assert run_one_way("undisturbed", converse, retries=1).result == 7


@streamed_or_not
@pytest.mark.parametrize("catches", [False, True])
def test_a_cancellation_request_does_not_go_to_the_model(stream, catches):
    tool = catching_review if catches else review

    async def converse(task):
        with pytest.raises(CancelRequested):
            await DurableRunner(stream=stream, plain_tools=["review"]).run(calling(tool), "Hi")

    outcome = run_one_way("undisturbed", converse, answer=lambda run, _: run.cancel(ask=True))
    assert (outcome.error, outcome.effects) == (None, ["model"])


@streamed_or_not
@pytest.mark.parametrize("needs_approval", [False, True])
def test_a_graceful_cancellation_keeps_the_running_tool_call(stream, needs_approval):
    @function_tool(needs_approval=needs_approval)
    def ship() -> str:
        request_cancellation()
        return "shipped"

    async def converse(task):
        session = SQLiteSession("chat", folder() / "chats.db")
        with pytest.raises(CancelRequested):
            await DurableRunner(stream=stream).run(calling(ship), "Hi", session=session)
        return [item.get("role") or item["type"] for item in await session.get_items()]

    assert run_one_way("undisturbed", converse).result == ["user", "function_call", "function_call_output"]


def test_the_budget_stops_the_agent():
    outcome = run_one_way("undisturbed", asking(calling(find, number=7)), budget={"tokens": 9})
    assert (outcome.error.partition(":")[0], outcome.effects) == ("BudgetExceeded", ["model"])


@function_tool
async def review() -> bool:
    return await current_task().approval("review", "Continue?")


catching_review = function_tool(review.__wrapped__, failure_error_function=lambda *_: "failed")


@function_tool
def connect(context: RunContextWrapper[Customer]) -> None:
    context.context.client = object()


class Cart:
    total = 0


@function_tool
def buy(context: RunContextWrapper[dict]) -> None:
    context.context["cart"].total += 1


IDLE = Agent("bot", model=scripted())
ALTERNATIVES = {
    "List it in DurableRunner(plain_tools=": asking(calling(review)),
    "in an async function tool": asking(calling(calling(refund, "clerk").as_tool("ask", ""), input="Hi")),
    "cannot contain a step": asking(calling(catching_review)),
    "cannot be in plain_tools": asking(calling(IDLE.as_tool("ask", "")), DurableRunner(plain_tools=["ask"])),
    "use JSON values": asking(calling(connect), context=Customer()),
    "make Cart a dataclass": asking(calling(buy), context={"cart": Cart()}),
    "run_sync is not durable": lambda task: runner.run_sync(IDLE, "Hi"),
    "Give it a file": asking(IDLE, session=SQLiteSession("chat")),
    "conversation_id": asking(IDLE, session=agents.OpenAIConversationsSession(openai_client=object())),
    "handoff_targets=": asking(IDLE.clone(handoffs=[agents.handoff(IDLE)])),
    "Use a function_tool": asking(IDLE.clone(tools=[agents.ShellTool(executor=record)])),
    "model_options=": asking(IDLE.clone(model_settings=agents.ModelSettings(timeout=60))),
    "async def": lambda task: asyncio.run(runner.run(IDLE, "Hi")),
}


@pytest.mark.parametrize("alternative", ALTERNATIVES)
def test_an_unsupported_idiom_names_the_alternative(alternative):
    assert alternative in run_one_way("undisturbed", ALTERNATIVES[alternative]).error


@pytest.mark.parametrize("options", [{"plain_tools": "x"}, {"handoff_targets": [IDLE] * 2}, {"tool_options": {"x": 1}}])
def test_invalid_options(options):
    with pytest.raises(agents.UserError, match="Invalid"):
        DurableRunner(**options)
