"""Tools, state, context, structured output, errors and testing."""

import asyncio
import dataclasses
import datetime

import pytest
from flowfabric import App, RunFailed, current_task
from flowfabric.langchain import FlowFabricMiddleware, as_step, durable
from langchain.agents import AgentState, create_agent
from langchain.agents.middleware import (
    ExtendedModelResponse,
    LLMToolSelectorMiddleware,
    ModelFallbackMiddleware,
    ModelRetryMiddleware,
    dynamic_prompt,
    wrap_model_call,
    wrap_tool_call,
)
from langchain.agents.structured_output import ProviderStrategy, ToolStrategy
from langchain.tools import ToolRuntime, tool
from langchain_core.language_models import GenericFakeChatModel
from langchain_core.messages import ToolMessage
from langgraph.store.sqlite import SqliteStore
from langgraph.types import Command
from pydantic import BaseModel
from scripted import REFUND, ScriptedModel, agent_with, calls, converse, prompt, refund, reply, result_and_effects
from three_ways import folder, run_one_way, run_three_ways


def test_parallel_tools_have_the_shared_step_names():
    outcome = converse(durable(agent_with(calls("refund", {"order": 7}, {"order": 8}), name="support")))
    assert result_and_effects(outcome) == ("Hi|refunded 7|refunded 8", ["model", "model", "refund 7", "refund 8"])
    tools = [("support.tool.refund", f"1.1.call_0_{index}") for index in (0, 1)]
    assert outcome.steps == [("support.model", "1.1"), ("support.model", "1.2"), *tools]


@dataclasses.dataclass
class Customer:
    name: str
    order: int | None = None
    tags: tuple[str, ...] = ()


def test_state_context_store_and_a_dynamic_prompt():
    class State(AgentState):
        tier: str

    def find(runtime: ToolRuntime[Customer]) -> Command:
        """Finds the order."""
        runtime.context.order = 7
        runtime.store.put(("notes",), runtime.context.name, {"likes": "tea"})
        return Command(update={"tier": "gold", "messages": [ToolMessage("found", tool_call_id=runtime.tool_call_id)]})

    def describe(runtime: ToolRuntime[Customer]) -> str:
        """Describes the customer."""
        return f"{runtime.context.order} {runtime.store.get(('notes',), 'Ada').value['likes']}"

    @dynamic_prompt
    def instructions(request):
        return f"{request.runtime.context.name} is {request.state.get('tier')}"

    async def ask(task):
        with SqliteStore.from_conn_string(str(folder() / "store.db")) as store:
            options = {"tools": [find, describe], "middleware": [instructions], "state_schema": State, "store": store}
            agent = agent_with(calls("find"), calls("describe"), context_schema=Customer, **options)
            return await reply(durable(agent), context=Customer("Ada"))

    assert result_and_effects(run_three_ways(ask)) == ("Ada is gold|Hi|found|7 tea", ["model"] * 3)


class Delivery(BaseModel):
    name: str
    day: datetime.date = datetime.date(2027, 1, 2)


@pytest.mark.parametrize("schema", [Delivery, Customer])
def test_structured_output_after_an_invalid_response(schema):
    turns = calls(schema.__name__), calls(schema.__name__, {"name": "Ada"})
    agent = durable(agent_with(*turns, response_format=ToolStrategy(schema)))

    async def ask(task):
        return (await agent.ainvoke(prompt(), version="v2")).value["structured_response"] == schema(name="Ada")

    assert result_and_effects(run_three_ways(ask)) == (True, ["model"] * 2)


def test_an_artifact_and_a_direct_return():
    artifact = {"$ref": (b"\xff", {1: {2}})}

    @tool(response_format="content_and_artifact", return_direct=True)
    async def draw():
        """Draws a chart."""
        return "drawn", artifact

    agent = durable(agent_with(calls("draw"), tools=[draw]))

    async def ask(task):
        return (await agent.ainvoke(prompt()))["messages"][-1].artifact == artifact

    assert result_and_effects(run_three_ways(ask)) == (True, ["model"])


def test_middleware_catches_a_tool_error_by_its_class():
    def track() -> str:
        """Tracks the parcel."""
        raise ConnectionError("no carrier")

    @wrap_tool_call
    async def explain(request, handler):
        try:
            return await handler(request)
        except ConnectionError as error:
            return ToolMessage(str(error), tool_call_id=request.tool_call["id"])

    outcome = converse(durable(agent_with(calls("track"), tools=[track], middleware=[explain])))
    assert result_and_effects(outcome) == ("Hi|no carrier", ["model"] * 2)


def test_earlier_and_later_middleware_can_update_the_state():
    @wrap_model_call
    async def sign(request, handler):
        assert isinstance(request.model, ScriptedModel)
        return ExtendedModelResponse(await handler(request), Command(update={"messages": [("ai", "Regards")]}))

    for middleware in [sign, FlowFabricMiddleware()], [FlowFabricMiddleware(), sign]:
        outcome = converse(durable(create_agent(ScriptedModel(), middleware=middleware)))
        assert result_and_effects(outcome) == ("Regards", ["model"])


def test_middleware_with_a_model_of_its_own():
    def converse_with(model):
        return converse(durable(agent_with(middleware=[LLMToolSelectorMiddleware(model=model)])))

    selector = ScriptedModel(turns=[calls("ToolSelectionResponse", {"tools": ["refund"]})])
    assert result_and_effects(converse_with(as_step(selector))) == ("Hi", ["model"] * 2)
    assert "as_step(model)" in converse_with(selector).error


def test_a_retry_asks_the_model_again_after_malformed_output():
    async def ask(task):
        agent = agent_with('{"name": "Ada"}' if task.attempt else "{", response_format=ProviderStrategy(Delivery))
        return (await durable(agent).ainvoke(prompt()))["structured_response"].name

    assert run_one_way("undisturbed", ask, retries=1).result == "Ada"


def test_a_fallback_model_follows_the_retries():
    outcome = converse(durable(agent_with(OSError("down"), middleware=[ModelFallbackMiddleware(ScriptedModel())])))
    assert result_and_effects(outcome) == ("Hi", ["model"] * 5)
    assert outcome.steps == [("agent.model", "1.1"), ("agent.model", "1.1#2")]


def test_middleware_cannot_swallow_an_exceeded_budget():
    middleware = [ModelRetryMiddleware(initial_delay=0), FlowFabricMiddleware()]
    agent = create_agent(ScriptedModel(turns=[REFUND], counts_tokens=True), [refund], middleware=middleware)
    outcome = converse(durable(agent), budget={"tokens": 19})
    assert "BudgetExceeded" in outcome.error
    assert outcome.effects == ["model", "model", "refund 7"]


def test_a_subagent_is_part_of_its_tools_step():
    clerk = agent_with(REFUND, "Done.")

    def delegate() -> str:
        """Asks the clerk."""
        return clerk.invoke(prompt())["messages"][-1].text

    outcome = converse(durable(agent_with(calls("delegate"), tools=[delegate])))
    assert result_and_effects(outcome) == ("Hi|Done.", [*["model"] * 4, "refund 7"])


def test_only_an_inline_tool_can_wait():
    async def pause() -> str:
        """Waits."""
        await current_task().sleep("delay", "1m")
        return "awake"

    assert converse(durable(agent_with(calls("pause"), tools=[pause], inline_tools=["pause"]))).result == "Hi|awake"
    assert "inline_tools" in converse(durable(agent_with(calls("pause"), tools=[pause]))).error


def test_several_calls_in_one_task():
    agent = durable(agent_with())

    async def ask(task):
        labeled = reply(agent, "c", {"metadata": {"flowfabric_key": "c"}})
        return await asyncio.gather(reply(agent, "a"), reply(agent, "b"), labeled)

    outcome = run_three_ways(ask)
    assert (outcome.result, [key for _, key in outcome.steps]) == (["a", "b", "c"], ["1.1", "2.1", "[c].1"])


@pytest.mark.parametrize(
    ("call", "advice"),
    [
        (lambda: agent_with().ainvoke(prompt()), "durable(graph)"),
        (lambda: agent_with().invoke(prompt()), "durable(agent).ainvoke"),
        (lambda: durable(agent_with()).invoke(prompt()), "Use ainvoke"),
        (lambda: durable(agent_with()).get_state({}), "Use aget_state"),
        (lambda: durable(agent_with()).astream_events(prompt()), "stream=True"),
        (lambda: durable(agent_with()).ainvoke(prompt(), stream_mode="custom"), "current_task().emit"),
        (lambda: durable(agent_with()).ainvoke(Command(resume=False)), "on_interrupt"),
        (lambda: durable(agent_with(interrupt_before=["model"])).ainvoke(prompt()), "Use interrupt()"),
        (lambda: durable(create_agent(ScriptedModel())).ainvoke(prompt()), "Add FlowFabricMiddleware()"),
    ],
)
def test_an_unsupported_call_names_the_alternative(call, advice):
    async def ask(task):
        await call()

    outcome = run_one_way("undisturbed", ask)
    assert advice in outcome.error
    assert not outcome.effects


def test_invalid_options():
    with pytest.raises(ValueError, match="Invalid step options for as_step"):
        as_step(refund, retry=1)
    with pytest.raises(ValueError, match="list of tool names"):
        FlowFabricMiddleware(inline_tools="refund")


def test_the_librarys_fake_model_inside_and_outside_a_task(flowfabric_app):
    model = GenericFakeChatModel(messages=iter(["one", "two", "three"]))
    agent = durable(create_agent(model, middleware=[FlowFabricMiddleware()]))

    @App("never-opened.db").task
    async def ask(task):
        first = await reply(agent)
        await task.sleep("pause", "1m")
        return [first, await reply(agent)]

    assert agent.invoke(prompt())["messages"][-1].text == "one"
    run = ask.submit()
    flowfabric_app.advance("1h")
    assert run.result() == ["two", "three"]


@pytest.mark.parametrize(("context", "order"), [(None, [8, 7]), ({"mutable": True}, [7, 8])])
def test_a_retry_repeats_only_the_failed_one_of_two_parallel_tools(flowfabric_app, context, order):
    effects, outages = [], [OSError("down")]

    async def pay(order: int) -> str:
        """Pays for an order."""
        if order == 7 and outages:
            raise outages.pop()
        effects.append(order)
        await asyncio.sleep(1)
        return "paid"

    class Model(ScriptedModel):
        def note_call(self):
            effects.append("model")

    model = Model(turns=[calls("pay", {"order": 7}, {"order": 8})])
    agent = durable(create_agent(model, [pay], middleware=[FlowFabricMiddleware()]))

    @App("never-opened.db").task
    async def ask(task):
        return await reply(agent, context=context)

    run = ask.submit()
    with pytest.raises(RunFailed, match="down"):
        run.result(60)
    run.retry()
    assert (run.result(60), effects) == ("Hi|paid|paid", ["model", *order, "model"])
