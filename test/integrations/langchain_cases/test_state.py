"""Changes that a step makes in the worker's memory."""

from flowfabric.langchain import as_step, durable
from langchain.tools import ToolRuntime
from langchain_core.messages import AIMessage
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.store.memory import InMemoryStore
from scripted import agent_with, calls, prompt, reply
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
