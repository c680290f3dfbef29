"""The guide's chat as a program, whose worker a test can kill. Its files are in the current directory."""

import asyncio
import os
from pathlib import Path

from agents import Agent, SQLiteSession, function_tool, set_tracing_disabled
from agents.testing import ScriptedModel, assistant_message, function_call
from flowfabric import App
from flowfabric.openai_agents import DurableRunner, recover_stopped_turns, stopped_questions
from stopping import NEXT_QUESTION

set_tracing_disabled(True)
app = App("chat.db")


@function_tool
async def send_mail() -> str:
    return "mail sent" + "." * 100_000  # too large for the list of steps


@function_tool
async def search() -> str:
    Path("searching").touch()
    return await asyncio.Future()


class Model(ScriptedModel):
    async def get_response(self, system_instructions, input, *args, **options):
        Path("prompt").write_text(str(input))
        calls = [function_call(name, {}, call_id=name) for name in ("send_mail", "search")]
        model = ScriptedModel([[assistant_message("Done.")] if NEXT_QUESTION in str(input) else calls])
        return await model.get_response(system_instructions, input, *args, **options)


@app.task(isolation=os.environ.get("CHAT_ISOLATION") or None)
async def reply(task, question: str) -> None:
    session = SQLiteSession("chat", "history.db")
    stopped = await stopped_questions(tag="chat", argument="question")
    unsaved = await task.step("recover", recover_stopped_turns, session, stopped)
    agent = Agent("chat", model=Model([]), tools=[send_mail, search])
    runner = DurableRunner()
    await runner.run(agent, [*unsaved, {"role": "user", "content": question}], session=session)
