"""Output functions and validators, each undisturbed, suspended and with killed workers."""

from dataclasses import make_dataclass
from datetime import date

import pytest
from flowfabric import current_task
from flowfabric.pydantic_ai import FlowFabricDurability
from pydantic import BaseModel
from pydantic_ai import Agent, Choice, Choices, ModelRetry, RunContext, TextOutput
from pydantic_ai.models.test import TestModel
from three_ways import record, run_one_way, run_three_ways


class Ticket(BaseModel):
    due: date
    priority: int = 3


def durable(output_type=str, **options):
    return Agent(TestModel(), name="bot", output_type=output_type, capabilities=[FlowFabricDurability(**options)])


def open_ticket() -> Ticket:
    record("opened")
    return Ticket(due=date(2030, 1, 2))


@pytest.mark.parametrize("output_type", [open_ticket, Choices({"open": Choice(description="Open", value=open_ticket)})])
def test_an_output_function_takes_effect_once(output_type):
    async def converse(task):
        ticket = (await durable(output_type).run("Hi")).output
        await task.sleep("pause", "1h")
        return type(ticket) is Ticket, ticket.due.year, ticket.priority, list(ticket.model_fields_set)

    outcome = run_three_ways(converse)
    assert (outcome.result, outcome.effects) == ([True, 2030, 3, ["due"]], ["opened"])


def test_only_the_final_output_of_a_stream_is_saved():
    def publish(ctx: RunContext, text: str) -> str:
        if not ctx.partial_output:
            record(text)
        return text

    async def converse(task):
        async with durable(TextOutput(publish)).run_stream("Hi") as response:
            texts = [text async for text in response.stream_output(debounce_by=None)]
        await task.sleep("pause", "1h")
        return texts[-1]

    outcome = run_three_ways(converse)
    assert outcome.effects == [outcome.result]
    assert [name for name, _ in outcome.steps].count("bot.output") == 1


@pytest.mark.parametrize("kind", ["tool", "text", "validator"])
def test_feedback_deps_and_usage_match_a_plain_agent(kind):
    async def check(ctx: RunContext[list], text: str) -> str:
        ctx.deps.append(ctx.retry)
        if ctx.prompt == "durable":
            record(ctx.retry)
        if ctx.retry == 0:
            raise ModelRetry("Be more specific.")
        if ctx.retry == 1:
            Ticket(due="soon")
        return (await Agent(TestModel()).run("Hi", usage=ctx.usage)).output

    async def summarize(prompt, *capabilities):
        output_type = {"tool": check, "text": TextOutput(check), "validator": str}[kind]
        agent = Agent(TestModel(), name="bot", output_type=output_type, retries=2, capabilities=capabilities)
        if kind == "validator":
            agent.output_validator(check)
        result = await agent.run(prompt, deps=(deps := []))
        feedback = [repr(message.parts[0].content) for message in result.all_messages()[2::2]]
        return result.output, deps, result.usage.requests, feedback

    async def converse(task):
        capability = FlowFabricDurability(save_output=True if kind == "validator" else None)
        summary = await summarize("durable", capability)
        await task.sleep("pause", "1h")
        return summary, await summarize("plain")

    for way in "undisturbed", "suspended", "killed":  # their keys differ, because a repeated call has a random ID
        outcome = run_one_way(way, converse)
        assert (outcome.error, outcome.effects) == (None, [0, 1, 2])
        assert outcome.result[0] == outcome.result[1]


async def wait() -> None:
    await current_task().sleep("delay", "1h")


async def hand_off() -> str:
    return (await durable(name="billing").run("Hi")).output


async def enqueue(ctx: RunContext) -> None:
    if ctx.run_step == 1:
        ctx.enqueue("One more thing.")


def return_an_object() -> object:
    return object()


def return_an_ambiguous_class() -> object:
    return [make_dataclass("Row", [])() for _ in range(2)]


@pytest.mark.parametrize("function", [wait, hand_off, enqueue, return_an_object, return_an_ambiguous_class])
def test_a_function_that_cannot_be_a_step_names_the_alternative(function):
    async def converse(task, **options):
        await durable(function, **options).run("Hi")

    async def follow_advice(task):
        await converse(task, save_output=False)

    assert "save_output=False" in run_three_ways(converse).error
    assert run_one_way("suspended", follow_advice).error is None
