"""Decides what a finished replay says about the code."""

from ..check_result import CheckResult, Verdict
from ..errors import StepFailed
from ..runtime.failures.failure import members_of
from ..runtime.machine.history import StepId
from .replay import Replay

type Finding = tuple[Verdict, str | None, str]  # with the step and the message


def result_of(replay: Replay) -> CheckResult:
    finding = find_error(replay) or find_change(replay) or find_changed_subject(replay) or find_added_name(replay)
    finding = find_undecodable(replay, has_diverged=bool(finding)) or finding or ("ok", None, "")
    return CheckResult(replay.run_id, replay.claim["task"], *finding)


def find_undecodable(replay: Replay, has_diverged: bool) -> Finding | None:
    for step in replay.steps:
        # A sender can put anything into a signal, and the task may have handled that error all along.
        if step.decode_error and (step.kind in ("step", "child") or has_diverged):
            return "undecodable", step.id[0], str(step.decode_error)
    if replay.ending == "reject":
        message = replay.ending_fields["message"].removeprefix("flowfabric.errors.BadValue: ")
        return "undecodable", replay.ending_fields.get("name"), message
    return None


def find_error(replay: Replay) -> Finding | None:
    error, status = replay.ending_fields.get("error"), replay.claim["status"]
    if not error or replay.conflict:
        return None
    is_known = error["type"] == replay.claim.get("error_type")
    if status in ("cancelled", "timed_out") and replay.error:  # that has closed the run's waits and children
        is_known = is_known or isinstance(members_of(replay.error)[0], TimeoutError | StepFailed)
    return None if is_known and not replay.skipped_steps() else ("raises", None, error["message"])


def find_change(replay: Replay) -> Finding | None:
    if replay.conflict:
        step, kind = replay.conflict
        return "changed", step.id[0], f"the code uses the {step.kind} {label_of(step.id)} as a {kind}"
    skipped = replay.skipped_steps()
    if not skipped:
        return None
    step, new = skipped[0], replay.new_steps()
    message = f"the code does not reach the {'saved' if step.seq else 'open'} step {label_of(step.id)}"
    return "changed", step.id[0], f"{message}, and stops at the new step {label_of(new[0])}" if new else message


def find_changed_subject(replay: Replay) -> Finding | None:
    for step in replay.steps:
        subject = replay.subjects.get(step.id, step.subject)
        if step.state == "waiting" and subject != step.subject:
            stored = f'the open step {label_of(step.id)} still waits for "{step.subject}"'
            return "changed", step.id[0], f'the code listens for the subject "{subject}", but {stored}'
    return None


def find_added_name(replay: Replay) -> Finding | None:
    for step in replay.steps:
        if step.id in replay.receives and (added := replay.receives[step.id].names_missing_from(step.inbox)):
            problem = f"the open step {label_of(step.id)} does not wait for that name"
            return "changed", step.id[0], f'the code receives "{added[0]}", but {problem}'
    return None


def label_of(step_id: StepId) -> str:
    name, key = step_id
    return f'"{name}" (key {key})' if key else f'"{name}"'
