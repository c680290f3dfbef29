"""The run's stream, and tasks that forward `astream`. The scripted model also kills its worker in mid-response."""

import pytest
from flowfabric import current_task
from flowfabric.langchain import as_step, durable
from langchain.agents.middleware import HumanInTheLoopMiddleware
from langgraph.graph import START, MessagesState, StateGraph
from scripted import ScriptedModel, agent_with, calls, converse, prompt, reply
from three_ways import run_three_ways

TURNS = calls("refund", {"order": 7}, text="I will ask."), "It is done."
AGENT = agent_with(*TURNS, middleware=[HumanInTheLoopMiddleware({"refund": True})])


def forward(graph, describe, **options):
    async def emit_parts(task):
        async for part in graph.astream(prompt(), **options):
            task.emit(describe(part))

    outcome = run_three_ways(emit_parts)
    return outcome.error or outcome.stream


def test_tokens_before_and_after_an_approval():
    assert converse(durable(AGENT, stream=True)).stream == ["I ", "will ", "ask.", "It ", "is ", "done."]


def test_forwarded_messages_and_updates():
    def describe(part):
        if part["type"] == "updates":
            return next(iter(part["data"])).rpartition(".")[2]
        message, metadata = part["data"]
        return [metadata["langgraph_node"], message.text, len(getattr(message, "tool_call_chunks", []))]

    assert forward(durable(AGENT), describe, stream_mode=["messages", "updates"], version="v2") == [
        *(["model", "I will ask.", 1], "model", "after_model"),
        *(["tools", "refunded 7", 0], "tools"),
        *(["model", "It is done.", 0], "model", "after_model"),
    ]


@pytest.mark.parametrize("inline_tools", [[], ["delegate"]])
def test_forwarded_messages_of_a_subagent(inline_tools):
    clerk = agent_with("From the clerk.")

    async def delegate() -> str:
        """Asks the clerk."""
        return (await reply(clerk)).upper()

    agent = durable(agent_with(calls("delegate"), "Done.", tools=[delegate], inline_tools=inline_tools))
    texts = forward(agent, lambda part: part[1][0].text, stream_mode="messages", subgraphs=True)
    assert texts == ["", "From the clerk.", "FROM THE CLERK.", "Done."]


def test_the_nodes_of_a_graph():
    model = ScriptedModel(turns=["One moment.", "Not possible."])

    @as_step
    def speak(state):
        model.with_config(tags=["nostream"]).invoke("private")
        return {"messages": [model.invoke(state["messages"])]}

    async def review(state):
        await current_task().approval("refund", "Refund the order?")

    builder = StateGraph(MessagesState).add_sequence([("ask", speak), review, ("answer", speak)])
    graph = builder.add_edge(START, "ask").compile()
    assert forward(durable(graph), lambda part: part[0].text, stream_mode="messages") == model.turns
    assert converse(durable(graph, stream=True)).stream == ["One ", "moment.", "Not ", "possible."]
