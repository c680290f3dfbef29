"""The documented idioms of Pydantic AI, each undisturbed, suspended and with killed workers."""

from dataclasses import dataclass

import pytest
from flowfabric import current_step
from flowfabric.pydantic_ai import FlowFabricDurability
from pydantic_ai import (
    Agent,
    ApprovalRequired,
    CallDeferred,
    DeferredToolRequests,
    DeferredToolResults,
    ModelMessagesTypeAdapter,
    ModelRetry,
    RunContext,
    Tool,
    capture_run_messages,
)
from pydantic_ai.capabilities import AbstractCapability
from pydantic_ai.models.test import TestModel
from three_ways import approve, record, reject, run_one_way, run_three_ways


@dataclass
class Customer:
    order: int | None = None


def durable(*tools, **options):
    return Agent(TestModel(), name="bot", tools=tools, capabilities=[FlowFabricDurability(**options)])


def find(ctx: RunContext[Customer]) -> str:
    record("find")
    ctx.deps.order = 7
    return "found"


def refund(ctx: RunContext[Customer]) -> str:
    if not ctx.tool_call_approved:
        raise ApprovalRequired
    record(f"refund {ctx.deps.order}")
    return "refunded"


@pytest.mark.parametrize(("answer", "effects"), [(approve, ["find", "refund 7"]), (reject, ["find"])])
def test_saved_deps_survive_an_approval(answer, effects):
    agent = durable(find, refund)

    async def converse(task):
        return (await agent.run("Hi", deps=Customer())).output

    outcome = run_three_ways(converse, answer=answer)
    assert (outcome.error, outcome.effects) == (None, effects)


def test_a_handoff_from_an_output_function_shares_deps():
    async def hand_off(ctx: RunContext[Customer]) -> str:
        return (await durable(find, refund, name="billing").run("Hi", deps=ctx.deps)).output

    async def converse(task):
        agent = durable(save_output=False)
        return (await agent.run("Hi", deps=Customer(), output_type=hand_off)).output

    outcome = run_three_ways(converse)
    assert (outcome.error, outcome.effects) == (None, ["find", "refund 7"])


def test_save_deps_false_ignores_a_change():
    async def converse(task):
        await durable(find, save_deps=False).run("Hi", deps=(customer := Customer()))
        await task.sleep("pause", "1h")
        return customer.order

    outcome = run_one_way("suspended", converse)
    assert (outcome.error, outcome.result, outcome.effects) == (None, None, ["find"])


def test_a_failed_attempt_leaves_deps_unchanged():
    def remember(ctx: RunContext[Customer]) -> None:
        if not current_step().attempt:
            ctx.deps.order = 7
            raise OSError

    async def converse(task):
        await durable(remember).run("Hi", deps=(customer := Customer()))
        return [customer.order]

    assert run_one_way("undisturbed", converse, retries=1).result == [None]


def test_an_event_handler_and_a_validator_change_deps():
    async def note(ctx, events):
        ctx.deps.extend([event.event_kind async for event in events])

    async def converse(task):
        await durable(event_stream_handler=note).run("Hi", deps=(kinds := []))
        checked = Tool(lambda: None, name="send", args_validator=lambda ctx: ctx.deps.append("validated"))
        await durable(checked).run("Hi", deps=kinds)
        return kinds

    assert {"part_start", "validated"} <= set(run_three_ways(converse).result)


def test_hooks_and_parallel_tools_change_the_same_list():
    class Audit(AbstractCapability):
        async def after_tool_execute(self, ctx, *, call, result, **details):
            ctx.deps.append(call.tool_name.upper())
            return result

    async def note(ctx: RunContext[list]) -> None:
        ctx.deps.append(ctx.tool_name)

    tools = [Tool(note, name=name) for name in "abc"]
    agent = Agent(TestModel(), name="bot", tools=tools, capabilities=[Audit(), FlowFabricDurability()])

    async def converse(task):
        await agent.run("Hi", deps=(notes := []))
        return "".join(notes)

    assert run_three_ways(converse).result == "aAbBcC"


def test_a_models_retry_a_hidden_tool_and_structured_output():
    def search(ctx: RunContext) -> str:
        record(ctx.retry)
        if not ctx.retry:
            raise ModelRetry("Be more specific.")
        return "found"

    async def hide(ctx, definition):
        return None

    agent = durable(search, Tool(find, prepare=hide))

    async def converse(task):
        return isinstance((await agent.run("Hi", output_type=Customer)).output, Customer)

    for way in "undisturbed", "suspended", "killed":  # their keys differ, because the second call has a random ID
        outcome = run_one_way(way, converse)
        assert (outcome.result, outcome.effects) == (True, [0, 1])


def test_an_external_tool_and_a_stored_history():
    def export() -> str:
        record("export")
        raise CallDeferred

    agent = durable(export)

    async def converse(task):
        first = await agent.run("Hi", output_type=[str, DeferredToolRequests])
        history = ModelMessagesTypeAdapter.validate_json(await task.step("store", first.all_messages_json().decode))
        results = DeferredToolResults(calls={first.output.calls[0].tool_call_id: "done"})
        second = await agent.run(message_history=history, deferred_tool_results=results)
        return second.output, len(second.all_messages())

    outcome = run_three_ways(converse)
    assert (outcome.result, outcome.effects) == (['{"export":"done"}', 4], ["export"])


async def with_run(agent):
    return (await agent.run("Hi")).output


async def with_run_stream(agent):
    async with agent.run_stream("Hi") as response:
        return "".join([text async for text in response.stream_text(delta=True)])


async def with_run_stream_events(agent):
    async with agent.run_stream_events("Hi") as events:
        return [event async for event in events][-1].result.output


async def with_iter(agent):
    async with agent.iter("Hi") as run:
        async for node in run:
            if Agent.is_model_request_node(node):
                async with node.stream(run.ctx) as events:
                    assert [event async for event in events]
    return run.result.output


@pytest.mark.parametrize("read", [with_run, with_run_stream, with_run_stream_events, with_iter])
def test_streaming_after_an_approval(read):
    agent = durable(Tool(lambda: record("sent"), name="send", requires_approval=True), stream=read is with_run)

    async def converse(task):
        return await read(agent)

    outcome = run_three_ways(converse)
    assert (outcome.error, outcome.effects) == (None, ["sent"])
    assert outcome.result == "".join(outcome.stream) == '{"send":null}'


def test_an_overridden_model_and_captured_messages():
    mock = TestModel(custom_output_text="mocked")
    agent = durable(models={"mock": mock})

    async def converse(task):
        with agent.override(model=mock), capture_run_messages() as messages:
            return (await agent.run("Hi")).output, len(messages)

    assert run_three_ways(converse).result == ["mocked", 2]
