"""A turn that the user stops."""

import asyncio
import os
import subprocess
import sys
import threading
from pathlib import Path

import pytest
from agents import Agent, SQLiteSession, ToolGuardrailFunctionOutput, function_tool, tool_output_guardrail
from agents.testing import ScriptedModel, assistant_message, function_call
from flowfabric import App, BadValue, TestApp
from flowfabric._agents.steps import UNKNOWN_OUTCOME
from flowfabric.openai_agents import DurableRunner, recover_stopped_turns
from openai.types.responses import ResponseTextDeltaEvent
from stopping import MOMENTS, NEXT_QUESTION, QUESTION, TIMEOUT_S, Chat, check_prompt, wait_until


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

    async def turn(task, question, stopped):
        tools = [function_tool(tool, failure_error_function=None) for tool in chat.tools]
        agent, session = Agent("chat", model=Model([]), tools=tools), SQLiteSession("chat", tmp_path / "chats.db")
        unsaved = await task.step("recover", recover_stopped_turns, session, stopped)
        messages = [*unsaved, {"role": "user", "content": question}]
        await DurableRunner(stream=stream).run(agent, messages, session=session)

    chat.check_stop(tmp_path, turn, lambda: "send_mail" in chat.started)


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("has_later_turn", [False, True])
def test_a_retry_stores_a_stopped_call_once(has_later_turn, stream, tmp_path):
    app, session = App(str(tmp_path / "runs.db")), SQLiteSession("chat", tmp_path / "chats.db")
    has_started, has_unwound = threading.Event(), threading.Event()

    @function_tool
    async def refund() -> str:
        has_started.set()
        return "refunded" if has_unwound.is_set() else await asyncio.Future()

    @app.task
    async def reply(task) -> None:
        agent = Agent("chat", model=scripted_response("Done." if has_unwound.is_set() else ["refund"]), tools=[refund])
        try:
            await DurableRunner(stream=stream).run(agent, QUESTION, session=session)
        finally:
            has_unwound.set()

    def stored():
        items = asyncio.run(session.get_items())
        return [item.get("role") or item.get("name") or item["output"] for item in items]

    with app.worker(lease="6s"):
        run = reply.submit()
        assert has_started.wait(TIMEOUT_S)
        run.cancel()
        assert has_unwound.wait(TIMEOUT_S)
        stopped = ["user", "refund", UNKNOWN_OUTCOME]
        assert stored() == stopped
        if has_later_turn:
            reply.submit().result(TIMEOUT_S)
        run.retry(force=True)
        run.result(TIMEOUT_S)
    earlier = [*stopped, "user", "assistant"] if has_later_turn else ["user", "refund", "refunded"]
    assert stored() == [*earlier, "assistant"]


@pytest.mark.parametrize("situation", ["crashed", "isolated"])
def test_stop_when_the_worker_cannot_write(situation, tmp_path):
    def start_worker():
        folder = Path(__file__).parent
        path = os.pathsep.join([str(folder), str(folder.parent), *sys.path])
        environment = os.environ | {"PYTHONPATH": path, "CHAT_ISOLATION": "process" * (situation == "isolated")}
        command = [sys.executable, "-B", "-m", "flowfabric", "work", "stopped_chat:app"]
        return subprocess.Popen(command, cwd=tmp_path, env=environment)

    def has_mail_result():
        return any(step.name == "chat.tool.send_mail" and step.status == "completed" for step in run.steps())

    ask = App(str(tmp_path / "chat.db")).remote("reply").options(tags={"chat": "ada"}).submit
    run, worker = ask(question=QUESTION), start_worker()
    try:
        wait_until(lambda: (tmp_path / "searching").exists() and has_mail_result())
        if situation == "crashed":
            worker.kill()
            worker.wait()
        run.cancel()
        if situation == "crashed":
            worker = start_worker()
        ask(question=NEXT_QUESTION).result(TIMEOUT_S)
    finally:
        worker.terminate()
        worker.wait()
    check_prompt((tmp_path / "prompt").read_text(), [QUESTION, "mail sent", "unknown", NEXT_QUESTION])


def test_recovery_omits_guarded_outputs_and_calls_that_await_approval(tmp_path):
    app, session = App("unused.db"), SQLiteSession("chat", tmp_path / "chats.db")
    allow = tool_output_guardrail(lambda data: ToolGuardrailFunctionOutput.allow())
    tools = [
        function_tool(lambda: "secret", name_override="read", tool_output_guardrails=[allow]),
        function_tool(lambda: "paid", name_override="pay", needs_approval=True),
    ]

    @app.task
    async def reply(task) -> None:
        agent = Agent("chat", model=scripted_response(["read", "pay"]), tools=tools)
        await DurableRunner().run(agent, QUESTION, session=SQLiteSession("other", tmp_path / "chats.db"))

    @app.task
    async def recover(task, stopped: dict[str, str]) -> list:
        assert await task.step("recover", recover_stopped_turns, session, stopped) == []
        return await session.get_items()

    with TestApp(app):
        run = reply.submit()
        wait_until(lambda: run.describe().approvals)
        run.cancel()
        call, output = recover.submit({run.id: QUESTION}).result(TIMEOUT_S)
    assert (call["name"], output["call_id"]) == ("read", "read") and "withheld" in output["output"]


@pytest.mark.parametrize("is_suspended", [False, True])
def test_a_stopped_call_is_stored_although_earlier_calls_look_the_same(is_suspended, tmp_path):
    app, session = App(str(tmp_path / "runs.db")), SQLiteSession("chat", tmp_path / "chats.db")
    mail, is_searching = function_call("send_mail", {}, call_id="send_mail:0"), threading.Event()
    search_call = function_call("search", {}, call_id="search:1")
    model = ScriptedModel([[mail], [assistant_message("Done.")], [mail, search_call], [assistant_message("Bye.")]])
    numbers = iter(range(9))

    @function_tool(needs_approval=is_suspended)
    async def search() -> str:
        is_searching.set()
        return await asyncio.Future()

    tools = [function_tool(lambda: f"mail {next(numbers)}", name_override="send_mail"), search]

    @app.task
    async def reply(task, stopped: dict[str, str]) -> None:
        await task.step("recover", recover_stopped_turns, session, stopped)
        await DurableRunner().run(Agent("chat", model=model, tools=tools), QUESTION, session=session)

    with app.worker():
        reply.submit({}).result(TIMEOUT_S)
        run = reply.submit({})
        wait_until(lambda: any(step.name == "chat.tool.send_mail" and step.finished_at for step in run.steps()))
        wait_until(lambda: is_searching.is_set() or run.describe().approvals)
        run.cancel()
        reply.submit({run.id: QUESTION}).result(TIMEOUT_S)
    outputs = [item["output"] for item in asyncio.run(session.get_items()) if "output" in item]
    assert outputs == ["mail 0", "mail 1", *([] if is_suspended else [UNKNOWN_OUTCOME])]


def test_stopped_turns_cannot_be_dropped():
    DurableRunner(keep_stopped_turns=True)
    with pytest.raises(BadValue, match="keep_stopped_turns"):
        DurableRunner(keep_stopped_turns=False)
