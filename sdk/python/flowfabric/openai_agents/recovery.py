"""Completes a session from the saved steps of cancelled runs, which may never have reached a worker again."""

import asyncio
import base64
import json
from collections import Counter
from collections.abc import Mapping
from typing import Any

from agents import ItemHelpers, Session, TResponseInputItem
from openai.types.responses import ResponseFunctionToolCall

from .. import Run, StepDescription
from .._agents.names import step_key
from .._agents.steps import UNKNOWN_OUTCOME, async_task
from .._agents.typed_values import decode
from .agent_run import Call, count_calls
from .stopped_turns import add_missing_calls
from .tools import WITHHELD


async def recover_stopped_turns(session: Session, questions: Mapping[str, str]) -> list[TResponseInputItem]:
    """Add the tool calls that stopped turns have left out of the session, and return the questions that it lacks.

    Call this in a step before `runner.run`, and put the result at the start of that call's input.

    Args:
        session: The chat's session.
        questions: The questions of the cancelled runs directly before this one, by run ID and oldest first.
    """
    client = async_task("recover_stopped_turns")._calls.session.services.client
    lost: list[TResponseInputItem] = []
    for run_id, question in reversed([*questions.items()]):
        run = Run[Any](client, run_id, lambda: Any)
        steps = await run.asteps()
        if write := next((step for step in steps if is_completed(step, ".session.add_items")), None):
            # That turn has recovered the earlier ones.
            calls = await asyncio.to_thread(read_last_round, run, steps, write)
            await add_missing_calls(session, calls, await asyncio.to_thread(count_earlier_calls, run, steps, write))
            break
        lost[:0] = ItemHelpers.input_to_new_input_list(question)
    # A run can be cancelled between a write and the saving of its step.
    stored = await session.get_items(len(lost)) if lost else []
    overlap = next(size for size in range(len(stored), -1, -1) if stored[len(stored) - size :] == lost[:size])
    return lost[overlap:]


def is_completed(step: StepDescription, suffix: str) -> bool:
    return step.status == "completed" and step.name.endswith(suffix)


def list_responses(steps: list[StepDescription], write: StepDescription) -> list[StepDescription]:
    """`write` identifies the session's conversation."""
    label = write.key.rpartition(".")[0]
    return [step for step in steps if is_completed(step, ".model") and step.key.rpartition(".")[0] == label]


def count_earlier_calls(run: Run[Any], steps: list[StepDescription], write: StepDescription) -> Counter[Call]:
    """Counts the calls that precede the last round, in the history that the turn has read and in the turn itself."""
    first_position = f"{write.key.rpartition('.')[0]}.0"
    reads = [step for step in steps if is_completed(step, ".session.get_items") and step.key == first_position]
    items = [item for step in reads for item in read_result(run, step)["result"]]
    for response in list_responses(steps, write)[:-1]:
        items += read_result(run, response)["result"]["output"]
    return count_calls(items)


def read_last_round(
    run: Run[Any], steps: list[StepDescription], write: StepDescription
) -> list[tuple[ResponseFunctionToolCall, Any]]:
    """Each earlier round was written before the next model call."""
    responses = list_responses(steps, write)
    saved_at, stopped_at = responses[-1].finished_at if responses else None, run.describe().finished_at
    if not saved_at or (stopped_at and saved_at > stopped_at):  # a late response starts no tools
        return []
    calls = []
    for item in read_result(run, responses[-1])["result"]["output"]:
        if item.get("type") != "function_call":
            continue
        position = f"{responses[-1].key}.{item['call_id']}"
        if any(step.name.endswith(f":{position}") and step.status != "completed" for step in steps):
            continue  # it was waiting for an approval
        output = UNKNOWN_OUTCOME
        for step in steps:
            if step.key == step_key(position) and is_completed(step, f".tool.{item['name']}"):
                saved = read_result(run, step)
                output = WITHHELD if saved.get("has_guardrails") else decode(saved["result"])
        calls.append((ResponseFunctionToolCall.model_construct(**item), output))
    return calls


def read_result(run: Run[Any], step: StepDescription) -> Any:
    """The list of steps omits large results."""
    if step.result is not None:
        return step.result
    stored = run._client.call("read_step", execution_id=run.id, name=step.name, key=step.key).body["step"]
    return run._client.keys.decrypt(json.loads(base64.b64decode(stored["result"])), f"step {step.name}")
