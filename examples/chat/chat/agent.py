"""The agent. Start a worker with `python -m flowfabric work chat.agent:app`."""

import os
from dataclasses import dataclass

from flowfabric import App, StepFailed, Task, current_step, current_task

from . import model
from .model import Message

SERVER_URL = os.environ.get("FF_URL", "http://127.0.0.1:9090")
TURNS_BEFORE_CONTINUING = 3  # low so that you can see it happen; a real agent would take hundreds
REMEMBERED_MESSAGES = 40

app = App(SERVER_URL, name="chat")


@dataclass
class UserMessage:
    id: str  # chosen by the page, which shows the message as queued until the agent has read it
    text: str


@app.task(retries=3, retention="7d")
def conversation(task: Task, history: list[Message], first_turn: int = 0) -> None:
    """Answer messages until the user has been silent for a day."""
    for number in range(first_turn, first_turn + TURNS_BEFORE_CONTINUING):
        turn = task.options(key=number)
        try:
            first = turn.signal("message", UserMessage, timeout="1d")
        except TimeoutError:
            return
        # Messages that were sent while the agent was working get one answer together.
        messages = [first, *turn.signals("message", UserMessage)]
        for message in messages:
            task.emit({"type": "user", "id": message.id, "text": message.text})
            history.append(Message("user", message.text))

        try:
            answer = turn.options(timeout="2m").step("answer", generate_answer, history)
        except StepFailed:
            task.emit({"type": "notice", "text": "The model is unavailable. Try again later."})
            continue
        history.append(Message("assistant", answer))

        if any(model.is_refund_request(message.text) for message in messages):
            offer_refund(turn, approval=f"refund-{number}")

    # This deletes the saved steps. The run keeps its ID, its stream and its unread messages.
    task.continue_as_new(history[-REMEMBERED_MESSAGES:], first_turn + TURNS_BEFORE_CONTINUING)


def offer_refund(turn: Task, approval: str) -> None:
    """Each approval has its own name, so a late click can't answer a later question."""
    question = "Refund your last order?"
    turn.emit({"type": "approval", "name": approval, "text": question})
    try:
        is_approved = turn.approval(approval, question, timeout="10m")
    except TimeoutError:
        is_approved = False
    outcome = turn.step("refund", refund_last_order) if is_approved else "Nothing was refunded."
    turn.emit({"type": "notice", "text": outcome})


def generate_answer(history: list[Message]) -> str:
    """If this step runs again after a crash, the page gets a reset event and discards the earlier tokens."""
    tokens: list[str] = []
    for token in model.stream_reply(history):
        current_task().emit({"type": "token", "text": token})
        tokens.append(token)
    return "".join(tokens)


def refund_last_order() -> str:
    reference = current_step().idempotency_key  # pass this to your payment API, because a step can run twice
    return f"Refunded. Your reference is {reference[:8]}."
