"""A turn that the user stops, with the guide's code for saving the history."""

from pathlib import Path

import pytest
from flowfabric.pydantic_ai import FlowFabricDurability
from pydantic_ai import Agent, ApprovalRequired, ModelMessagesTypeAdapter, RunContext, TextContent
from pydantic_ai.models.function import DeltaToolCall, FunctionModel
from stopping import MOMENTS, Chat
from three_ways import folder, run_three_ways

GUIDE = (Path(__file__).parents[3] / "doc/guides/agents.md").read_text()
example = {"__name__": __name__}
exec(GUIDE[GUIDE.index("# chat.py") : GUIDE.index("async def send_mail")], example)


@pytest.mark.parametrize("moment", MOMENTS)
def test_stop(moment, tmp_path):
    chat, path = Chat(moment), str(tmp_path / "chat")

    async def stream(messages, info):
        async for item in chat.respond(messages):
            yield item if isinstance(item, str) else {at: DeltaToolCall(name, "{}") for at, name in enumerate(item)}

    model = FunctionModel(stream_function=stream)
    agent = Agent(model, name="chat", tools=chat.tools, capabilities=[FlowFabricDurability(stream=True)])

    async def turn(task, question, stopped):
        saved = await task.step("load", example["load"], path)
        questions = {turn: text for turn, text in stopped.items() if turn not in saved} | {task.id: question}
        prompt = [TextContent(text, metadata=turn) for turn, text in questions.items()]
        history = ModelMessagesTypeAdapter.validate_json(saved)
        await agent.run(prompt, message_history=history, capabilities=[example["SaveHistory"](task, path)])

    chat.check_stop(tmp_path, turn, lambda: "mail sent" in example["load"](path))


def test_the_history_survives_approvals_and_crashes():
    def refund(ctx: RunContext) -> str:
        if not ctx.tool_call_approved:
            raise ApprovalRequired
        return "refunded"

    agent = Agent("test", name="chat", tools=[refund], capabilities=[FlowFabricDurability()])

    async def turn(task):
        path = str(folder() / "chat")
        await agent.run("Hi", capabilities=[example["SaveHistory"](task, path)])
        history = ModelMessagesTypeAdapter.validate_json(example["load"](path))
        return [part.part_kind for message in history for part in message.parts]

    assert run_three_ways(turn).result == ["user-prompt", "tool-call", "tool-return", "text"]
