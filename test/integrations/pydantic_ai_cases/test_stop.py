"""A turn that the user stops."""

import asyncio
from pathlib import Path

import pytest
from flowfabric import App
from flowfabric.pydantic_ai import FlowFabricDurability, SaveHistory
from pydantic_ai import (
    Agent,
    ApprovalRequired,
    ModelMessagesTypeAdapter,
    ModelRetry,
    RunContext,
    TextContent,
    ToolReturn,
    ToolReturnPart,
    UserPromptPart,
)
from pydantic_ai.models.function import DeltaToolCall, FunctionModel
from stopping import MOMENTS, Chat, wait_until
from three_ways import folder, run_three_ways


def load(path: str) -> str:
    return Path(path).read_text() if Path(path).exists() else "[]"


def saving_to(path: str) -> SaveHistory:
    def save(messages) -> None:
        Path(f"{path}.new").write_bytes(ModelMessagesTypeAdapter.dump_json(messages))
        Path(f"{path}.new").replace(path)

    return SaveHistory(save)


@pytest.mark.parametrize("moment", MOMENTS)
def test_stop(moment, tmp_path):
    chat, path = Chat(moment), str(tmp_path / "chat")

    async def stream(messages, info):
        async for item in chat.respond(messages):
            yield item if isinstance(item, str) else {at: DeltaToolCall(name, "{}") for at, name in enumerate(item)}

    model = FunctionModel(stream_function=stream)
    agent = Agent(model, name="chat", tools=chat.tools, capabilities=[FlowFabricDurability(stream=True)])

    async def turn(task, question, stopped):
        saved = await task.step("load", load, path)
        questions = {turn: text for turn, text in stopped.items() if turn not in saved} | {task.id: question}
        prompt = [TextContent(text, metadata=turn) for turn, text in questions.items()]
        history = ModelMessagesTypeAdapter.validate_json(saved)
        await agent.run(prompt, message_history=history, capabilities=[saving_to(path)])

    chat.check_stop(tmp_path, turn, lambda: "mail sent" in load(path))


def test_the_history_survives_approvals_and_crashes():
    def refund(ctx: RunContext) -> str:
        if not ctx.tool_call_approved:
            raise ApprovalRequired
        return "refunded"

    agent = Agent("test", name="chat", tools=[refund], capabilities=[FlowFabricDurability()])

    async def turn(task):
        path = str(folder() / "chat")
        await agent.run("Hi", capabilities=[saving_to(path)])
        history = ModelMessagesTypeAdapter.validate_json(load(path))
        return [part.part_kind for message in history for part in message.parts]

    assert run_three_ways(turn).result == ["user-prompt", "tool-call", "tool-return", "text"]


def test_a_stopped_turn_has_the_results_that_the_model_would_have_seen(tmp_path):
    app, saved = App(str(tmp_path / "runs.db")), []

    def send_mail() -> ToolReturn:
        return ToolReturn("mail sent", content="a copy of the mail", metadata={"account": "internal"})

    def book() -> str:
        raise ModelRetry("no seats left")

    async def search() -> str:
        return await asyncio.Future()

    async def save(messages) -> None:
        saved[:] = messages[-1].parts

    agent = Agent("test", name="chat", tools=[send_mail, book, search], capabilities=[FlowFabricDurability()])

    @app.task
    async def reply(task) -> None:
        await agent.run("Hi", capabilities=[SaveHistory(save)])

    with app.worker():
        run = reply.submit()
        wait_until(lambda: sum(step.name == "save history" and bool(step.finished_at) for step in run.steps()) == 6)
        run.cancel()
    shown = {part.tool_name: part.model_response_str() for part in saved if isinstance(part, ToolReturnPart)}
    assert shown["send_mail"] == "mail sent" and "no seats left" in shown["book"] and "unknown" in shown["search"]
    assert isinstance(saved[-1], UserPromptPart) and saved[-1].content == "a copy of the mail"
