"""LangGraph's idioms with the wrappers that users have copied from the guide of release 0.4.0."""

import operator
from typing import Annotated, TypedDict

import pytest
from flowfabric import App, RunFailed, current_task
from langchain_core.language_models import GenericFakeChatModel
from langchain_core.messages import AIMessage
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition
from langgraph.types import Command, RetryPolicy, Send, interrupt
from pydantic import BaseModel
from released_wrappers import as_step, run_graph


@pytest.fixture
def submit(flowfabric_app):
    """Returns the run once it has finished. A sleep makes it replay every saved step."""

    def submit(function):
        @App("never-opened.db").task
        async def assist(task):
            result = await function(task)
            await task.sleep("pause", "1m")
            return result

        run = assist.submit()
        flowfabric_app.advance("1h")
        return run

    return submit


class Order(BaseModel):
    number: int


class State(TypedDict):
    orders: Annotated[list, operator.add]


def test_commands_sends_and_structured_output(submit):
    calls = []

    async def plan(state):
        return Command(update={"orders": [Order(number=0)]}, goto=[Send("find", {"number": n}) for n in (1, 2)])

    def find(state):
        calls.append(state["number"])
        return {"orders": [Order(**state)]}

    builder = StateGraph(State).add_node("plan", as_step(plan)).add_node("find", as_step(find))
    graph = builder.add_edge(START, "plan").compile()

    async def numbers(task):
        return [order.number for order in (await run_graph(graph, {"orders": []}))["orders"]]

    assert (submit(numbers).result(), sorted(calls)) == ([0, 1, 2], [1, 2])


@pytest.mark.parametrize("is_waiting", [False, True])
def test_messages_and_tool_nodes(submit, is_waiting):
    calls = []
    request = AIMessage("", tool_calls=[{"name": "refund", "args": {"order": 7}, "id": "call"}])
    model = GenericFakeChatModel(messages=iter([request, "Done."]))

    async def refund(order: int) -> str:
        """Refunds an order."""
        calls.append(order)
        if is_waiting:
            await current_task().sleep("delay", "1m")
        return "sent"

    builder = StateGraph(MessagesState).add_node("tools", as_step(ToolNode([refund])))
    builder.add_node("model", as_step(lambda state: {"messages": [model.invoke(state["messages"])]}))
    builder.add_edge(START, "model").add_conditional_edges("model", tools_condition).add_edge("tools", "model")

    async def converse(task):
        return [one.content for one in (await run_graph(builder.compile(), {"messages": ["Hi"]}))["messages"]]

    if is_waiting:
        with pytest.raises(RunFailed, match="cannot be nested"):
            submit(converse).result()
    else:
        assert (submit(converse).result(), calls) == (["Hi", "", "sent", "Done."], [7])


@pytest.mark.parametrize("place", ["step", "node", "breakpoint"])
def test_an_interrupt_names_the_alternative(submit, place):
    async def review(state):
        return interrupt("Publish?")

    builder = StateGraph(State).add_node("review", as_step(review) if place == "step" else review)
    graph = builder.add_edge(START, "review").compile(interrupt_before=["review"] if place == "breakpoint" else None)
    with pytest.raises(RunFailed, match=r"current_task\(\)\.approval"):
        submit(lambda task: run_graph(graph, {"orders": []})).result()


class Draft(BaseModel):
    note: str | None = None
    orders: list = []


def test_names_schemas_and_the_runtime(submit):
    def choose(state, runtime):
        return {"number": runtime.context["number"]}

    async def collect(private: Order):
        return Draft(orders=[private.number])

    def annotate(state):
        return {"orders": [*state.orders, state.note]}

    builder = StateGraph(Draft).add_sequence([as_step(node) for node in (choose, collect, annotate)])
    graph = builder.add_edge(START, "choose").compile()
    run = submit(lambda task: run_graph(graph, {"note": "gift"}, context={"number": 7}))
    assert run.result() == {"note": "gift", "orders": [7, "gift"]}


def run_node(submit, node, **options):
    graph = StateGraph(State).add_node("first", as_step(node), **options).add_edge(START, "first").compile()
    submit(lambda task: run_graph(graph, {"orders": []})).result()


def test_a_retry_policy_names_the_alternative(submit):
    with pytest.raises(RunFailed, match="the task's retries"):
        run_node(submit, lambda state: 1 / 0, retry_policy=RetryPolicy(initial_interval=0, jitter=False))


def test_a_wrapped_handoff_names_the_alternative(submit):
    subgraph = StateGraph(State).add_node("leave", lambda state: Command(graph=Command.PARENT))
    with pytest.raises(RunFailed, match="wrap the subgraph's nodes"):
        run_node(submit, subgraph.add_edge(START, "leave").compile())


@pytest.mark.parametrize("wrap", [dict, lambda change: [Command(update=change)]])
def test_a_bare_tuple_is_one_message(submit, wrap):
    reply = as_step(lambda state: wrap({"messages": ("ai", "Hello")}))
    graph = StateGraph(MessagesState).add_node("reply", reply).add_edge(START, "reply").compile()

    async def converse(task):
        state = await run_graph(graph, {"messages": []})
        return [[message.type, message.content] for message in state["messages"]]

    assert submit(converse).result() == [["ai", "Hello"]]
