"""A turn that the user stops."""

import pytest
from flowfabric.langchain import FlowFabricMiddleware, durable
from langchain.agents import create_agent
from langchain_core.messages import AIMessageChunk, HumanMessage
from langchain_core.outputs import ChatGenerationChunk
from langgraph.checkpoint.sqlite import SqliteSaver
from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver
from scripted import ScriptedModel
from stopping import MOMENTS, Chat

THREAD = {"configurable": {"thread_id": "chat"}}


@pytest.mark.parametrize("moment", MOMENTS)
def test_stop(moment, tmp_path):
    chat, path = Chat(moment), str(tmp_path / "threads.db")

    class Model(ScriptedModel):
        async def _astream(self, messages, *args, **options):
            async for item in chat.respond(messages):
                text, tools = (item, []) if isinstance(item, str) else ("", item)
                calls = [{"name": name, "args": {}, "id": name} for name in tools]
                yield ChatGenerationChunk(message=AIMessageChunk(text, tool_calls=calls))

    async def turn(task, question, stopped):
        async with AsyncSqliteSaver.from_conn_string(path) as saver:
            agent = create_agent(Model(), chat.tools, middleware=[FlowFabricMiddleware()], checkpointer=saver)
            messages = [HumanMessage(text, id=turn) for turn, text in {**stopped, task.id: question}.items()]
            await durable(agent, stream=True).ainvoke({"messages": messages}, THREAD)

    with SqliteSaver.from_conn_string(path) as reader:
        chat.check_stop(tmp_path, turn, lambda: "mail sent" in str(reader.get(THREAD)))
