"""Changes that a step makes in the worker's memory."""

import asyncio
from unittest import mock

import pytest
from flowfabric._agents import context_changes
from flowfabric.langchain import FlowFabricMiddleware, as_step, durable
from langchain.agents import create_agent
from langchain.agents.middleware import wrap_model_call, wrap_tool_call
from langchain.tools import ToolRuntime
from langchain_core.callbacks import get_usage_metadata_callback
from langchain_core.messages import AIMessage
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.store.memory import InMemoryStore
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


def ask_with_blocks(graph):
    async def ask(task):
        return (await durable(graph).ainvoke(prompt([{"type": "text", "text": "Hi"}])))["messages"][0].content

    return ask


@pytest.mark.parametrize("edit", ["block", "metadata", "before an error"])
def test_a_change_inside_a_message_names_the_alternative(edit):
    def redact(runtime: ToolRuntime) -> None:
        """Redacts the question."""
        message = runtime.state["messages"][0]
        (message.additional_kwargs if edit == "metadata" else message.content[0])["text"] = "redacted"
        if edit == "before an error":
            raise OSError

    ask = ask_with_blocks(agent_with(calls("redact"), tools=[redact]))
    assert "return it as an update" in run_one_way("undisturbed", ask).error


def test_a_providers_change_to_a_content_block_stays_out_of_the_state():
    class Provider(ScriptedModel):
        def respond(self, messages):
            messages[0].content[0]["cache"] = True
            return super().respond(messages)

    node = as_step(lambda state: {"messages": [Provider().invoke(state["messages"])]})
    graph = StateGraph(MessagesState).add_node("model", node).add_edge(START, "model").compile()
    for calling in graph, create_agent(Provider(), middleware=[FlowFabricMiddleware()]):
        assert run_three_ways(ask_with_blocks(calling)).result == [{"type": "text", "text": "Hi"}]


def note(text: str, runtime: ToolRuntime[dict]) -> str:
    """Takes a note."""
    runtime.context["notes"] += text
    return text


def test_earlier_middleware_and_parallel_tools_change_the_context():
    @wrap_tool_call
    async def audit(request, handler):
        request.runtime.context["notes"] += "("
        result = await handler(request)
        await asyncio.sleep(0.01)
        request.runtime.context["notes"] += ")"
        return result

    agent = durable(agent_with(calls("note", *({"text": text} for text in "abc")), tools=[note], middleware=[audit]))

    async def ask(task):
        await reply(agent, context=(context := {"notes": ""}))
        return context["notes"]

    assert run_three_ways(ask).result == "(a)(b)(c)"


def test_only_sequential_nodes_can_change_the_context():
    def count(state, runtime):
        runtime.context["calls"] += 1

    def starting_second_after(source):
        builder = StateGraph(MessagesState).add_node("first", as_step(count)).add_node("second", count)
        graph = durable(builder.add_edge(START, "first").add_edge(source, "second").compile())

        async def ask(task):
            await graph.ainvoke(prompt(), context=(context := {"calls": 0}))
            return context["calls"]

        return run_three_ways(ask)

    assert starting_second_after("first").result == 2
    assert "return a state update" in starting_second_after(START).error


def test_concurrent_conversations_cannot_change_a_shared_context():
    agent = durable(agent_with(calls("note", {"text": "a"}), tools=[note]))

    async def ask(task):
        context = {"notes": ""}
        await asyncio.gather(reply(agent, context=context), reply(agent, context=context))

    assert "its own context" in run_one_way("undisturbed", ask).error


def test_the_check_of_a_long_conversation_inspects_each_class_once():
    state = {"messages": [AIMessage(str(number)) for number in range(200)]}
    with mock.patch.object(context_changes, "is_record", wraps=context_changes.is_record) as is_record:
        snapshot = context_changes.Snapshot(state)
        state["messages"][150].additional_kwargs["seen"] = True
        assert snapshot.changed() == [{"seen": True}]
    assert is_record.call_count < 20
