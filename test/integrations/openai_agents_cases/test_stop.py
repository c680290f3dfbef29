"""A turn that the user stops."""

import pytest
from agents import Agent, SQLiteSession, function_tool
from agents.testing import ScriptedModel, assistant_message, function_call
from flowfabric.openai_agents import DurableRunner
from openai.types.responses import ResponseTextDeltaEvent
from stopping import MOMENTS, Chat


def scripted_response(item):
    if isinstance(item, str):
        return ScriptedModel([[assistant_message(item)]])
    return ScriptedModel([[function_call(name, {}, call_id=name) for name in item]])


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("moment", MOMENTS)
def test_stop(moment, stream, tmp_path):
    chat = Chat(moment)

    class Model(ScriptedModel):
        async def get_response(self, system_instructions, input, *args, **options):
            items = [item async for item in chat.respond(input)]
            return await scripted_response(items[-1]).get_response(system_instructions, input, *args, **options)

        async def stream_response(self, system_instructions, input, *args, **options):
            async for item in chat.respond(input):
                if isinstance(item, str):
                    yield ResponseTextDeltaEvent.model_construct(type="response.output_text.delta", delta=item)
            async for event in scripted_response(item).stream_response(system_instructions, input, *args, **options):
                yield event

    async def turn(task, question):
        agent = Agent("chat", model=Model([]), tools=[function_tool(tool) for tool in chat.tools])
        await DurableRunner(stream=stream).run(agent, question, session=SQLiteSession("chat", tmp_path / "chats.db"))

    chat.check_stop(turn, lambda: "send_mail" in chat.started)
