import asyncio

import pytest
from agents import Agent, Runner, function_tool, set_tracing_disabled
from agents.testing import ScriptedModel, assistant_message, function_call

set_tracing_disabled(True)


@pytest.fixture(scope="session", autouse=True)
def warm_library():
    """The library builds its schemas on first use, which every forked worker would repeat."""

    async def converse():
        model = ScriptedModel([[function_call("nothing", {}, call_id="call")], [assistant_message("Done.")]] * 2)
        agent = Agent("bot", model=model, tools=[function_tool(lambda: None, name_override="nothing")])
        await Runner.run(agent, "Hi")
        async for event in Runner.run_streamed(agent, "Hi").stream_events():
            if event.type == "raw_response_event":
                type(event.data).model_construct(**event.data.model_dump())

    asyncio.run(converse())
