"""The worker of test_kills.py. It logs each call, and hangs at the point that its argument names."""

import asyncio
import json
import sys
from collections.abc import AsyncIterator
from typing import Any

from flowfabric import App, AsyncTask
from flowfabric.pydantic_ai import FlowFabricDurability
from pydantic_ai import Agent, ModelMessage
from pydantic_ai.models.function import AgentInfo, DeltaToolCall, FunctionModel

app = App("agents.db")
CITIES = ["Lima", "Oslo", "Rome"]


async def reach(point: str) -> None:
    with open("calls", "a") as log:
        log.write(point + "\n")
    if point in sys.argv[1:]:
        await asyncio.Event().wait()


async def respond(messages: list[ModelMessage], info: AgentInfo) -> AsyncIterator[Any]:
    if len(messages) == 1:
        await reach("plan")
        yield {i: DeltaToolCall("weather", json.dumps({"city": city})) for i, city in enumerate(CITIES)}
        return
    first, *others = [f"{part.content} " for part in messages[-1].parts]
    yield first
    await reach("answer")
    for text in others:
        yield text


async def weather(city: str) -> str:
    await reach(city)
    return city.upper()


model = FunctionModel(stream_function=respond)
agent = Agent(model, name="bot", tools=[weather], capabilities=[FlowFabricDurability(stream=True)])


@app.task
async def forecast(task: AsyncTask) -> tuple[str, int]:
    result = await agent.run("What is the weather like?")
    return result.output, result.usage.total_tokens


with app.worker() as worker:
    worker.wait()
