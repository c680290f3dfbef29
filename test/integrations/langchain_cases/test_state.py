"""Changes that a step makes in the worker's memory."""

import pytest
from flowfabric import App, RunFailed
from flowfabric.langchain import FlowFabricMiddleware, as_step, durable
from langchain.agents import create_agent
from langchain.agents.middleware import ExtendedModelResponse, wrap_model_call
from langchain.tools import ToolRuntime
from langchain_core.callbacks import get_usage_metadata_callback
from langchain_core.language_models import FakeListChatModel
from langchain_core.messages import AIMessage
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.store.memory import InMemoryStore
from langgraph.types import Command
from scripted import ScriptedModel, agent_with, calls, converse, prompt, reply
from three_ways import run_one_way, run_three_ways


def test_a_node_changes_its_state_and_returns_it():
    @as_step
    def greet(state):
        state["messages"].append(AIMessage("Hello"))
        return state

    graph = durable(StateGraph(MessagesState).add_node(greet).add_edge(START, "greet").compile())

    async def ask(task):
        return [message.text for message in (await graph.ainvoke(prompt()))["messages"]]

    assert run_three_ways(ask).result == ["Hi", "Hello"]


def test_a_lost_in_memory_store_names_the_alternative():
    def visit(runtime: ToolRuntime) -> str:
        """Notes a visit."""
        earlier = runtime.store.get(("visits",), "Ada")
        runtime.store.put(("visits",), "Ada", {"seen": True})
        return "known" if earlier else "new"

    agent = durable(agent_with(calls("visit"), calls("visit"), tools=[visit], store=InMemoryStore()))

    async def ask(task):
        return await reply(agent)

    assert run_one_way("suspended", ask).result == "Hi|new|known"
    assert "Use a persistent store" in run_one_way("killed", ask).error


def test_a_change_in_place_names_the_alternative():
    def greet(state):
        state["messages"].append(AIMessage("Hello"))

    def redact(runtime: ToolRuntime) -> None:
        """Redacts the question."""
        runtime.state["messages"][0].content = "redacted"

    graph = StateGraph(MessagesState).add_node(as_step(greet)).add_edge(START, "greet").compile()
    for changing in graph, agent_with(calls("redact"), tools=[redact]):
        assert "return it as an update" in converse(durable(changing)).error


def test_the_usage_callback_and_the_context_include_saved_model_calls():
    @wrap_model_call
    async def count(request, handler):
        request.runtime.context["calls"] += 1
        return await handler(request)

    model = ScriptedModel(turns=[AIMessage("Hello", response_metadata={"model_name": "fake"})], counts_tokens=True)
    agent = durable(create_agent(model, middleware=[FlowFabricMiddleware(), count]))

    async def ask(task):
        with get_usage_metadata_callback() as callback:
            await reply(agent, context=(context := {"calls": 0}))
        return [usage["total_tokens"] for usage in callback.usage_metadata.values()], context

    assert run_three_ways(ask).result == [[10], {"calls": 1}]


def test_a_retry_does_not_skip_the_update_of_later_middleware(flowfabric_app):
    @wrap_model_call
    async def sign(request, handler):
        return ExtendedModelResponse(await handler(request), Command(update={"messages": [("ai", "Regards")]}))

    agent = durable(create_agent(FakeListChatModel(responses=["Hello"]), middleware=[FlowFabricMiddleware(), sign]))

    @App("never-opened.db", strict=1).task
    async def ask(task):
        return await reply(agent)

    run = ask.submit()
    with pytest.raises(RunFailed, match="List that middleware before"):
        run.result(60)
    run.retry()
    with pytest.raises(RunFailed, match="List that middleware before"):
        run.result(60)
