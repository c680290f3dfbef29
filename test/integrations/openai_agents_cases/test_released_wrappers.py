"""The wrappers from the guide of release 0.4.0 keep working."""

import asyncio

import pytest
import released_wrappers as guide
from agents import Agent, Runner, ToolOutputText, function_tool
from agents.testing import ScriptedModel, assistant_message, function_call
from flowfabric import App, RunCancelled, RunFailed, current_task
from pydantic import BaseModel


@pytest.fixture
def submit(flowfabric_app):
    """Returns the run once it has finished or awaits an approval. A sleep makes it replay every saved step."""

    def submit(function, **options):
        @App("never-opened.db").task(**options)
        async def assist(task):
            result = await function(task)
            await task.sleep("pause", "1m")
            return result

        run = assist.submit()
        flowfabric_app.advance("1h")
        return run

    return submit


def conversation(replies, tools=(), plain_tools=(), run=None, **options):
    model = ScriptedModel(replies)

    async def converse(task):
        wrapped = [*(guide.durable_tool(task, tool) for tool in tools), *plain_tools]
        agent = Agent("bot", model=guide.DurableModel(task, "bot", model), tools=wrapped, **options)
        return (await (run(agent, "Hi") if run else guide.run_agent(task, agent, "Hi"))).final_output

    return converse


def calling(tool, **arguments):
    return [[function_call(tool, arguments, call_id="call")], [assistant_message("Done.")]]


@pytest.mark.parametrize("answer", ["approve", "reject"])
def test_needs_approval(submit, flowfabric_app, answer):
    sent = []

    @function_tool(needs_approval=True)
    def send(body: str) -> None:
        sent.append(len(body))

    run = submit(conversation(calling("send", body="x" * 5000), [send]))
    [approval] = run.describe().approvals
    assert not sent
    getattr(run, answer)(approval.name)
    flowfabric_app.advance("1h")
    assert (run.result(), sent) == ("Done.", [5000] if answer == "approve" else [])


async def review() -> bool:
    return await current_task().approval("review", "Continue?")


def test_a_wait_in_a_durable_tool_fails_the_run(submit):
    with pytest.raises(RunFailed, match="cannot be nested"):
        submit(conversation(calling("review"), [function_tool(review)])).result()


def test_a_plain_tool_can_wait_and_be_cancelled(submit):
    tool = function_tool(review, failure_error_function=None)
    run = submit(conversation(calling("review"), plain_tools=[tool]))
    assert run.status == "awaiting_approval"
    run.cancel(ask=True)
    with pytest.raises(RunCancelled):
        run.result()


def test_other_errors_of_a_tool_go_to_the_model(submit):
    tool = function_tool(lambda: 1 / 0, name_override="divide")
    assert submit(conversation(calling("divide"), [tool])).result() == "Done."


def test_malformed_output_is_not_saved(submit):
    replies = [[assistant_message(text)] for text in ('{"response":', '{"response": 7}')]
    assert submit(conversation(replies, output_type=int), retries=1).result() == 7


def test_the_plain_runner_names_the_alternative(submit):
    with pytest.raises(RunFailed, match="use run_agent"):
        submit(conversation([], run=Runner.run)).result()


def test_a_handoff_and_an_agent_as_a_tool(submit):
    helper = Agent("helper", model=ScriptedModel([[assistant_message("Found.")]])).as_tool("find", "Finds an order.")
    first = ScriptedModel([[function_call("transfer_to_billing", {}, call_id="handoff")]])
    second = ScriptedModel(calling("find", input="7"))

    async def converse(task):
        tools = [guide.durable_tool(task, helper)]
        billing = Agent("billing", model=guide.DurableModel(task, "billing", second), tools=tools)
        triage = Agent("triage", model=guide.DurableModel(task, "triage", first), handoffs=[billing])
        return (await guide.run_agent(task, triage, "Hi")).final_output

    run = submit(converse)
    assert (run.result(), [step.result for step in run.steps() if step.name == "find"]) == ("Done.", ["Found."])


def test_a_tools_timeout_goes_to_the_model(submit):
    @function_tool(timeout=0.01)
    async def hang() -> None:
        await asyncio.Event().wait()

    assert submit(conversation(calling("hang"), [hang])).result() == "Done."


@pytest.mark.parametrize("is_step", [False, True])
def test_an_approval_inside_an_agent_tool(submit, flowfabric_app, is_step):
    sent = []
    send = function_tool(lambda: sent.append(1), name_override="send", needs_approval=True)
    inner = ScriptedModel([[function_call("send", {}, call_id="inner")], [assistant_message("Sent.")]])
    outer = ScriptedModel(calling("mail", input="7"))

    async def converse(task):
        model = inner if is_step else guide.DurableModel(task, "mailer", inner)
        mailer = Agent("mailer", model=model, tools=[guide.durable_tool(task, send)])
        tool = mailer.as_tool("mail", "Sends mail.", failure_error_function=None)
        tools = [guide.durable_tool(task, tool) if is_step else tool]
        await guide.run_agent(task, Agent("bot", model=guide.DurableModel(task, "bot", outer), tools=tools), "Hi")

    run = submit(converse)
    if is_step:
        assert run.status == "failed"
        with pytest.raises(RunFailed, match="give it a DurableModel"):
            run.result()
    else:
        run.approve("send inner")
        flowfabric_app.advance("1h")
        assert (run.result(), sent) == (None, [1])


class Invoice(BaseModel):
    total: int


@pytest.mark.parametrize("value", [Invoice(total=7), [Invoice(total=7)], {"total": 7}, ToolOutputText(text="7")])
def test_the_model_sees_the_same_result_as_without_the_wrapper(submit, value):
    tool = function_tool(lambda: value, name_override="find")

    async def output_of(tool):
        result = await Runner.run(Agent("bot", model=ScriptedModel(calling("find")), tools=[tool]), "Hi")
        return result.new_items[1].raw_item["output"]

    assert submit(lambda task: output_of(guide.durable_tool(task, tool))).result() == asyncio.run(output_of(tool))
