"""The rules of strict mode that apply while a task runs. A violation fails the run even if the task catches it."""

from collections.abc import Iterable

from ...errors import BadValue
from ..machine.history import History


def unkeyed_submission_error(task: str) -> BadValue:
    problem = (
        f"strict mode forbids submitting {task} outside a step without a key in a run with steps, waits or children, "
        "because each replay would repeat it"
    )
    advice = "pass options(key=…), or move the submission and all other side effects into steps"
    return BadValue("key", problem, advice)


def step_in_transaction_error(step: str) -> BadValue:
    problem = "strict mode forbids a step inside transaction.atomic(), because a rollback would lose its writes"
    return BadValue(f"step {step}", problem, "open the transaction inside the step")


def find_changed_inputs(history: History, name: str, keys: Iterable[str], digest: str) -> BadValue | None:
    """Digests are comparable if they have the same prefix, which names the encryption key."""
    steps = (history.steps.get((name, key)) for key in keys)
    saved = next((step.inputs_digest for step in steps if step and step.inputs_digest), digest)
    if saved == digest or saved.rpartition(":")[0] != digest.rpartition(":")[0]:
        return None
    problem = "strict mode forbids changing the inputs of children that have started (child_inputs_changed)"
    return BadValue(name, problem, "sort the inputs, compute them in a step, or pass a dict")
