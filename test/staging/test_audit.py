"""Each check of audit.py reports its violation, and accepts what the guarantees allow."""

import pytest

from . import audit, embedded_outage
from .ledger import Ledger


def execution(token, began, key="a", limit=None, step="pay"):
    times = {"asked": began, "began": began, "at": began + 2}
    return [("execution", {"key": key, "step": step, "token": token, "limit": limit, "pod": "pod", **times})]


def accepted(token, began, key="a", limit=None, saved=None, step="pay"):
    result = {"key": key, "step": step, "token": token, "saved": saved or token, "at": began + 3}
    return [*execution(token, began, key, limit, step), ("result", result)]


def stream(saved, *tokens):
    events = ["welcome", *([token, number] for number, token in enumerate(tokens))]
    return [("stream", {"key": "a", "token": saved, "words": 2, "events": events})]


LOSS = [("loss", {"began": 10, "at": 20})]
LOST_AND_REPEATED = accepted("x", 11) + LOSS + accepted("y", 30)
CANCELLED_AFTER_PAYING = [("cancellation", {"key": "a"}), *accepted("x", 0)]
FAILURE = [("failure", {"key": "a"})]
SECOND_WIRE = execution("y", 30, step="wire")
FREEZE = [("phase", {"name": "freeze", "began": 1, "at": 6})]
REPEATED = accepted("y", 5, saved="x")
CASES = {
    "a stuck run": ([("problem", {"message": "stuck"})], audit.check_clients),
    "a step saved twice": (accepted("x", 0) + accepted("y", 5), audit.check_repeats),
    "a saved step that ran again": (accepted("x", 0) + accepted("y", 5, saved="x"), audit.check_repeats),
    "a replicated step that ran again": (accepted("x", 0) + LOSS + accepted("y", 15), audit.check_repeats),
    "a late result": (execution("x", 0) + FREEZE + REPEATED, None),
    "an overlooked result without a stall": (execution("x", 0) + REPEATED, audit.check_repeats),
    "an acknowledged step that ran again in a stall": (accepted("x", 0) + FREEZE + REPEATED, audit.check_repeats),
    "a late result that ran again": (execution("x", 0) + FREEZE + REPEATED + accepted("z", 9), audit.check_repeats),
    "a lost step that ran again": (LOST_AND_REPEATED, None),
    "a worker without its lease": (accepted("x", 0, limit="tenant:1") + execution("y", 1, limit="tenant:1"), None),
    "another run's result": (accepted("x", 0) + accepted("y", 0, "b", saved="x"), audit.check_results),
    "a shared slot": (accepted("x", 0, "a", "tenant:1") + accepted("y", 1, "b", "tenant:1"), audit.check_limits),
    "a reused slot": (accepted("x", 0, "a", "tenant:1") + accepted("y", 2, "b", "tenant:1"), None),
    "a whole stream": (accepted("x", 0) + stream("x", "x", "x"), None),
    "a truncated stream": (accepted("x", 0) + stream("x", "x"), audit.check_streams),
    "a stream truncated by a failover": (accepted("x", 11) + LOSS + stream("x", "x"), None),
    "a spliced stream": (LOST_AND_REPEATED + stream("y", "x", "y"), audit.check_streams),
    "the start of a lost answer": (LOST_AND_REPEATED + stream("y", "x"), audit.check_streams),
    "a run after a rollback": ([("rollback", {"key": "a"}), *execution("x", 0)], audit.check_rollbacks),
    "a compensation": (CANCELLED_AFTER_PAYING + accepted("y", 5, step="undo pay"), None),
    "a missing compensation": (CANCELLED_AFTER_PAYING, audit.check_compensations),
    "an early compensation": (CANCELLED_AFTER_PAYING + accepted("y", 1, step="undo pay"), audit.check_compensations),
    "a repeated wire": (execution("x", 0, step="wire") + SECOND_WIRE, audit.check_at_most_once),
    "a wire whose start was lost": (execution("x", 11, step="wire") + LOSS + SECOND_WIRE, None),
    "a handler": (FAILURE + accepted("x", 0, step="notify"), None),
    "a missing handler": (FAILURE, audit.check_handlers),
    "polling": ([("idle", {"clients": 200, "before": 20, "after": 220})], audit.check_idle_clients),
}


@pytest.mark.parametrize("name", CASES)
def test_only_the_expected_check_fails(name, tmp_path):
    entries, expected = CASES[name]
    ledger = Ledger(tmp_path)
    for kind, fields in entries:
        ledger.record(kind, **fields)
    assert [check for check in audit.CHECKS if list(check(ledger.read()))] == ([expected] if expected else [])


@pytest.mark.parametrize(
    ("killed_pod", "killed_at", "violations"), [("first", 1, 0), ("other", 1, 1), ("first", -1, 1), ("first", 3, 1)]
)
def test_only_a_kill_of_its_own_pod_excuses_a_repeated_effect(killed_pod, killed_at, violations, tmp_path):
    ledger = Ledger(tmp_path)
    ledger.record("effect", key="a", pod="first", at=0)
    ledger.record("kill", pod=killed_pod, part="engine", at=killed_at)
    ledger.record("effect", key="a", pod="second", at=2)
    assert len(list(embedded_outage.check_effects(ledger.read()))) == violations
