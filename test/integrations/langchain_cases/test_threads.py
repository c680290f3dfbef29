"""Conversations that a checkpointer stores."""

from typing import Annotated, TypedDict

import pytest
from flowfabric import CancelRequested
from flowfabric._agents.steps import UNKNOWN_OUTCOME
from flowfabric.langchain import as_step, durable
from langchain.agents.middleware import HumanInTheLoopMiddleware, SummarizationMiddleware, before_model
from langchain_core.messages import RemoveMessage
from langgraph.channels import DeltaChannel
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver
from langgraph.graph import START, StateGraph
from langgraph.types import interrupt
from scripted import REFUND, ScriptedModel, agent_with, calls, converse, refund, reply, result_and_effects
from three_ways import crash_once, folder, record, request_cancellation, run_one_way, run_three_ways

THREAD = {"configurable": {"thread_id": "chat"}}


class CrashingSaver(AsyncSqliteSaver):
    async def aput(self, config, checkpoint, metadata, new_versions):
        if metadata["step"] == 1:
            crash_once()
        return await super().aput(config, checkpoint, metadata, new_versions)


def open_saver():
    return CrashingSaver.from_conn_string(str(folder() / "threads.db"))


def test_a_thread_has_each_message_once():
    async def chat(task):
        async with open_saver() as saver:
            review = HumanInTheLoopMiddleware({"refund": True})
            plain = agent_with(REFUND, "Done.", "Bye.", middleware=[review], checkpointer=saver)
            agent = durable(plain)
            await reply(agent, "Hi", THREAD)
            count = len((await agent.aget_state(THREAD)).values["messages"])
            await agent.aupdate_state(THREAD, {"messages": [("user", f"Note {count}")]})
            await reply(agent, "Thanks", THREAD)
            return [message.content for message in (await plain.aget_state(THREAD)).values["messages"]]

    stored = ["Hi", "", "refunded 7", "Done.", "Note 4", "Thanks", "Bye."]
    assert result_and_effects(run_three_ways(chat)) == (stored, [*["model"] * 3, "refund 7"])


@pytest.mark.parametrize("last_turn", [ConnectionError("down"), calls("ship")], ids=["model", "tool"])
def test_a_failed_turn_keeps_its_finished_tool_calls(last_turn):
    def ship() -> str:
        """Ships a replacement."""
        raise ConnectionError("down")

    async def chat(task):
        async with open_saver() as saver:
            agent = durable(agent_with(REFUND, last_turn, tools=[refund, ship], checkpointer=saver))
            with pytest.raises(ConnectionError):
                await reply(agent, "Hi", THREAD)
            return [message.content for message in (await agent.aget_state(THREAD)).values["messages"]]

    failed_call = [] if isinstance(last_turn, Exception) else ["", UNKNOWN_OUTCOME]
    for way in "undisturbed", "killed":
        assert run_one_way(way, chat).result == ["Hi", "", "refunded 7", *failed_call]


def test_the_thread_has_the_question_and_the_call_while_a_tool_runs():
    async def chat(task):
        async with open_saver() as saver:
            seen = []

            async def look() -> str:
                """Reads the thread."""
                seen.extend((await saver.aget_tuple(THREAD)).checkpoint["channel_values"]["messages"])
                return "seen"

            await reply(durable(agent_with(calls("look"), "Done.", tools=[look], checkpointer=saver)), "Hi", THREAD)
            return [message.content for message in seen]

    assert run_one_way("undisturbed", chat).result == ["Hi", "", UNKNOWN_OUTCOME]


@pytest.mark.parametrize("earlier", [[], ["Hi", "Hello."]], ids=["first turn", "later turn"])
def test_an_app_can_ask_again_after_a_failed_model_call(earlier):
    async def chat(task):
        async with open_saver() as saver:
            if earlier:
                await reply(durable(agent_with("Hello.", checkpointer=saver)), "Hi", THREAD)
            failing = durable(agent_with(*[ConnectionError("down")] * 2, checkpointer=saver))
            with pytest.raises(ConnectionError):
                await reply(failing, "Help", THREAD)
            fallback = durable(agent_with("Sure.", "Sure.", checkpointer=saver))
            await reply(fallback, "Help", THREAD)
            return [message.content for message in (await fallback.aget_state(THREAD)).values["messages"]]

    assert run_three_ways(chat).result == [*earlier, "Help", "Sure."]


def test_a_graceful_cancellation_keeps_the_running_tool_call():
    def ship() -> str:
        """Ships a replacement."""
        request_cancellation()
        return "shipped"

    async def chat(task):
        async with open_saver() as saver:
            agent = agent_with(calls("ship"), "Done.", tools=[ship], checkpointer=saver)
            with pytest.raises(CancelRequested):
                await reply(durable(agent), "Hi", THREAD)
            return [message.content for message in (await agent.aget_state(THREAD)).values.get("messages", [])]

    assert run_one_way("undisturbed", chat).result == ["Hi", "", "shipped"]


def test_a_concurrent_turn_is_rejected_but_a_fork_is_not():
    async def chat(task):
        async def add_other_turn(name, value):
            await graph.aupdate_state(THREAD, {"text": "other"}, "ask")
            return "answer"

        builder = StateGraph(dict).add_node("ask", lambda state: {"text": interrupt("?")}).add_edge(START, "ask")
        graph = durable(builder.compile(InMemorySaver()), on_interrupt=add_other_turn)
        start = await graph.aupdate_state(THREAD, {"text": "first"}, "ask")
        for config in start, THREAD:
            record(await graph.ainvoke({"text": "Hi"}, config))

    outcome = run_one_way("undisturbed", chat)
    assert "Run one turn at a time" in outcome.error
    assert outcome.effects == [{"text": "answer"}]


def test_a_delta_channel_keeps_its_history():
    class State(TypedDict):
        log: Annotated[list, DeltaChannel(lambda log, writes: log + [item for write in writes for item in write])]

    async def echo(name, value):
        return value

    builder = StateGraph(State).add_node("count", lambda state: {"log": [interrupt(len(state["log"]))]})
    builder.add_edge(START, "count")

    async def chat(task):
        async with open_saver() as saver:
            graph = durable(builder.compile(saver), on_interrupt=echo)
            await graph.ainvoke({"log": ["a"]}, THREAD)
            return (await graph.ainvoke({"log": ["b"]}, THREAD))["log"]

    assert result_and_effects(run_three_ways(chat)) == (["a", 1, "b", 3], [])


def test_a_subagent_with_its_own_memory():
    async def chat(task):
        async def delegate(state):
            return {"text": await reply(clerk, state["text"])}

        async with open_saver() as saver:
            graph = durable(StateGraph(dict).add_node(delegate).add_edge(START, "delegate").compile(saver))
            return [(await graph.ainvoke({"text": text}, THREAD))["text"] for text in "ab"]

    clerk = agent_with("Noted.", checkpointer=True)
    assert result_and_effects(run_three_ways(chat)) == (["Noted.", "a|Noted.|b"], ["model"] * 2)


def test_a_lost_in_memory_thread_names_the_alternative():
    agent = durable(agent_with("Hello.", checkpointer=InMemorySaver()))

    async def chat(task):
        await reply(agent, "Hi", THREAD)
        return await reply(agent, "Again", THREAD)

    for way in "undisturbed", "suspended":
        assert run_one_way(way, chat).result == "Hi|Hello.|Again"
    assert "Use a persistent checkpointer" in run_one_way("killed", chat).error


@pytest.mark.parametrize("is_step", [False, True])
def test_removing_a_message_that_had_no_id(is_step):
    @before_model
    def trim(state, runtime):
        return {"messages": [RemoveMessage(state["messages"][0].id)]} if len(state["messages"]) > 2 else None

    outcome = converse(durable(agent_with(REFUND, middleware=[as_step(trim) if is_step else trim])))
    assert result_and_effects(outcome) == ("refunded 7", ["model", "model", "refund 7"])


def test_summarization():
    summarize = SummarizationMiddleware(ScriptedModel(turns=["Gist."]), trigger=("messages", 3), keep=("messages", 2))
    outcome = converse(durable(agent_with(REFUND, middleware=[as_step(summarize)])))
    assert outcome.result.endswith("Gist.|refunded 7")
    assert outcome.effects == [*["model"] * 3, "refund 7"]
    assert "as_step" in converse(durable(agent_with(REFUND, middleware=[summarize]))).error
