"""LangGraph's graph API and functional API."""

import asyncio
import operator
from typing import Annotated, TypedDict

from flowfabric import current_task
from flowfabric.langchain import FlowFabricMiddleware, as_step, durable
from langchain.tools import ToolRuntime
from langchain_core.messages import ToolMessage
from langgraph import func
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition
from langgraph.types import Command, RetryPolicy, Send, interrupt
from pydantic import BaseModel
from scripted import REFUND, ScriptedModel, agent_with, calls, converse, refund, result_and_effects
from three_ways import record, run_three_ways


class Results(TypedDict):
    results: Annotated[list, operator.add]


async def ask_person(name, question):
    return await current_task().approval(name, question)


def invoke(graph, state, **options):
    async def run_graph(task):
        return await durable(graph, on_interrupt=ask_person).ainvoke(state)

    return result_and_effects(run_three_ways(run_graph, **options))


def test_parallel_subgraphs_with_interrupts():
    class Order(Results):
        number: int

    @as_step
    def plan(state):
        return Command(goto=[Send("handle", {"number": number}) for number in (7, 8)])

    @as_step
    def settle(state):
        return {"results": [refund(state["number"]) if interrupt(str(state["number"])) else "declined"]}

    def answer(run, approval):
        (run.approve if approval.question == "8" else run.reject)(approval.name)

    subgraph = StateGraph(Order, output_schema=Results).add_node(settle).add_edge(START, "settle").compile()
    graph = StateGraph(Results).add_node(plan).add_node("handle", subgraph).add_edge(START, "plan").compile()
    assert invoke(graph, {"results": []}, answer=answer) == ({"results": ["declined", "refunded 8"]}, ["refund 8"])


def test_a_handoff_between_agents():
    def transfer(runtime: ToolRuntime) -> Command:
        """Transfers the customer."""
        messages = [*runtime.state["messages"], ToolMessage("transferred", tool_call_id=runtime.tool_call_id)]
        return Command(goto="billing", update={"messages": messages}, graph=Command.PARENT)

    builder = StateGraph(MessagesState).add_node(agent_with(calls("transfer"), tools=[transfer], name="triage"))
    builder.add_node(agent_with("unused", REFUND, name="billing")).add_edge(START, "triage")
    outcome = converse(durable(builder.compile()))
    assert result_and_effects(outcome) == ("Hi|transferred|refunded 7", [*["model"] * 3, "refund 7"])


def test_a_tool_node():
    def converse_with(tools):
        model = ScriptedModel(turns=[REFUND])
        builder = StateGraph(MessagesState).add_node("tools", tools).add_edge("tools", "model")
        builder.add_node("model", as_step(lambda state: {"messages": [model.invoke(state["messages"])]}))
        builder.add_edge(START, "model").add_conditional_edges("model", tools_condition)
        return converse(durable(builder.compile()))

    step_per_call = ToolNode([refund], awrap_tool_call=FlowFabricMiddleware().awrap_tool_call)
    for tools in step_per_call, as_step(ToolNode([refund])):
        assert result_and_effects(converse_with(tools)) == ("Hi|refunded 7", ["model", "model", "refund 7"])
    assert "as_step" in converse_with(ToolNode([refund])).error


def test_a_pydantic_state_and_a_retry_policy():
    class Draft(BaseModel):
        note: str | None = None
        attempt: int = 0

    @as_step
    async def write(state, runtime):
        record(attempt := runtime.execution_info.node_attempt)
        if attempt == 1:
            raise KeyError("busy")
        return Draft(attempt=attempt)

    policy = RetryPolicy(initial_interval=0, jitter=False, retry_on=KeyError)
    graph = StateGraph(Draft).add_node(write, retry_policy=policy).add_edge(START, "write").compile()
    assert invoke(graph, {"note": "gift"}) == ({"note": "gift", "attempt": 2}, [1, 2])


def test_the_functional_api():
    settle = func.task(as_step(refund))

    @func.entrypoint()
    async def workflow(orders):
        return [*await asyncio.gather(*map(settle, orders)), interrupt("More?") and await settle(9)]

    assert invoke(workflow, [7, 8]) == ([f"refunded {n}" for n in (7, 8, 9)], [f"refund {n}" for n in (7, 8, 9)])
