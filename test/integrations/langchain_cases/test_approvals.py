"""HumanInTheLoopMiddleware and `interrupt`."""

import inspect

import pytest
from flowfabric import current_task
from flowfabric.langchain import durable
from langchain.agents.middleware import HumanInTheLoopMiddleware
from langgraph.types import interrupt
from scripted import REFUND, agent_with, calls, converse, refund, reply, result_and_effects

REVIEWS = [HumanInTheLoopMiddleware({"refund": True})]
if "interrupt_mode" in inspect.signature(HumanInTheLoopMiddleware.__init__).parameters:
    REVIEWS.append(HumanInTheLoopMiddleware({"refund": True}, interrupt_mode="per_call"))


def approve_order_7(run, approval):
    assert approval.name.startswith("agent.refund:1.1.")
    (run.approve if "7" in approval.question else run.reject)(approval.name)


@pytest.mark.parametrize("review", REVIEWS)
def test_each_call_has_its_own_approval(review):
    agent = agent_with(calls("refund", {"order": 7}, {"order": 8}), "Done.", middleware=[review])
    outcome = converse(durable(agent), answer=approve_order_7)
    assert result_and_effects(outcome) == ("Done.", ["model", "model", "refund 7"])
    assert outcome.questions == ['Call refund with {"order": 7}?', 'Call refund with {"order": 8}?']


def test_a_timeout_rejects_the_call():
    outcome = converse(durable(agent_with(REFUND, middleware=REVIEWS[:1]), approval_timeout="2h"), answer=None)
    assert "not approved in time" in outcome.result
    assert outcome.effects == ["model", "model"]


def test_a_reviewer_edits_the_call():
    async def review(name, request):
        await current_task().approval(name, request["action_requests"][0]["description"])
        return {"decisions": [await current_task().signal("decision")]}

    def edit(run, approval):
        run.signal("decision", {"type": "edit", "edited_action": {"name": "refund", "args": {"order": 9}}})
        run.approve(approval.name)

    outcome = converse(durable(agent_with(REFUND, "Done.", middleware=REVIEWS[:1]), on_interrupt=review), answer=edit)
    assert result_and_effects(outcome) == ("Done.", ["model", "model", "refund 9"])


def test_a_tool_interrupts_twice():
    def confirm() -> str:
        """Asks twice."""
        return f"{interrupt('Sure?')} {interrupt('Really?')} {refund(7)}"

    async def ask(name, question):
        return await current_task().approval(name, question) and question.upper()

    agent = agent_with(calls("confirm"), tools=[confirm])
    outcome = converse(durable(agent, on_interrupt=ask))
    assert result_and_effects(outcome) == ("Hi|SURE? REALLY? refunded 7", ["model", "model", "refund 7"])
    assert "on_interrupt" in converse(durable(agent)).error


def test_a_subagent_asks_for_approval():
    clerk = agent_with(REFUND, "Done.", middleware=REVIEWS[:1], name="clerk")

    async def delegate() -> str:
        """Asks the clerk."""
        return await reply(clerk)

    outcome = converse(durable(agent_with(calls("delegate"), tools=[delegate], inline_tools=["delegate"])))
    assert result_and_effects(outcome) == ("Hi|Done.", [*["model"] * 4, "refund 7"])
    assert ("clerk.model", "1.2.tools.0/1.2") in outcome.steps
    assert "inline_tools" in converse(durable(agent_with(calls("delegate"), tools=[delegate]))).error
