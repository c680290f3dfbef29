"""Checks the guarantees against the ledger alone. Each check yields a message for every violation.

A worker that has lost its lease can still execute a step, because steps run at least once. The checks therefore count
*accepted* executions, whose call returned or whose result was reused. That proves that the worker held the lease for
the whole execution, however slow the machine was. The exception is a late result, which a worker saves after it has
lost its lease. The call then doesn't return, and another execution may already have started.
"""

import collections
import json
from pathlib import Path
from types import SimpleNamespace

LIMITS = json.loads((Path(__file__).parent / "shop/limits.json").read_text())
MAX_STATEMENTS_PER_IDLE_CLIENT = 0.5  # a second; polling for each client takes at least 1
STALLING_PHASES = {"freeze", "silence", "failover", "migration"} | {
    f"{place}_{failure}" for place in ("shard", "home") for failure in ("failover", "silent", "no_replica", "emptied")
}


def overlaps_loss(entries, began, ended):
    # Exception: reference/guarantees.md#asynchronous-failover
    return any(began <= loss.at and loss.began <= ended for loss in entries["loss"])


def list_accepted(entries):
    """Returns the accepted executions in order, each with `accepted_at`, `may_be_lost` and `may_be_late`."""
    accepted_at = {}
    for result in entries["result"]:
        accepted_at.setdefault(result.token, result.at)
        accepted_at.setdefault(result.saved, result.at)
    returned = {result.token for result in entries["result"]}
    stalls = [phase for phase in entries["phase"] if phase.name in STALLING_PHASES]

    def may_be_late(one):
        # Exception: reference/guarantees.md#lost-lease
        is_stalled = any(one.asked <= stall.at and stall.began <= accepted_at[one.token] for stall in stalls)
        return is_stalled and one.token not in returned

    return [
        SimpleNamespace(
            **vars(one),
            accepted_at=accepted_at[one.token],
            may_be_lost=overlaps_loss(entries, one.asked, accepted_at[one.token]),
            may_be_late=may_be_late(one),
        )
        for one in sorted(entries["execution"], key=lambda one: one.began)
        if one.token in accepted_at
    ]


def find_peak_usage(entries):
    """Returns the largest set of concurrent executions for each limit."""
    holders, peaks = collections.defaultdict(list), collections.defaultdict(list)
    for one in list_accepted(entries):
        # A failover can lose a step's slot.
        if one.limit and not one.may_be_late and not overlaps_loss(entries, one.asked, one.began):
            holders[one.limit] = [other for other in holders[one.limit] if other.at > one.began] + [one]
            peaks[one.limit] = max(peaks[one.limit], holders[one.limit], key=len)
    return peaks


def check_clients(entries):
    """Every acknowledged run finishes, and no call or process fails"""
    return (problem.message for problem in entries["problem"])


def check_repeats(entries):
    """No saved step repeats"""
    saved, received = {}, {result.token: result.saved for result in entries["result"]}
    for one in list_accepted(entries):
        if first := saved.get((one.key, one.step)):
            if first.may_be_late and one.asked < first.accepted_at and received.get(one.token) == first.token:
                continue  # the late result arrived during the second execution, and the run used it
            yield f"step {one.step} of {one.key} was saved by {first.pod} and ran again on {one.pod}"
        elif not one.may_be_lost:
            saved[one.key, one.step] = one


def check_results(entries):
    """Every result comes from an accepted execution of its own step"""
    accepted = {(one.key, one.step, one.token) for one in list_accepted(entries)}
    seen = {(one.key, one.step, one.saved) for one in entries["result"]}
    seen |= {(one.key, one.step, one.token) for one in entries["outcome"]}
    return (f"step {step} of {key} has the unknown result {token}" for key, step, token in seen - accepted)


def check_limits(entries):
    """No limit is exceeded"""
    for limit, holders in find_peak_usage(entries).items():
        if len(holders) > (slots := LIMITS[limit.partition(":")[0]]):
            yield f"the limit {limit} is {slots}, but {', '.join(one.key for one in holders)} ran concurrently"


def check_streams(entries):
    """No stream is spliced"""
    at_risk = {(one.key, one.token) for one in list_accepted(entries) if one.may_be_lost}
    for stream in entries["stream"]:
        words = [event for event in stream.events if event != "welcome"]
        shown = words[0][0] if words else stream.token
        is_in_order = words == [[shown, number] for number in range(len(words))] and stream.events.count("welcome") < 2
        is_saved, is_whole = shown == stream.token, len(words) == stream.words
        # A failover can lose the end of the saved answer, or an answer that the reader has received in full.
        # Exception: guides/streaming.md#lost-stream-items
        is_expected = (is_saved or is_whole) if (stream.key, shown) in at_risk else (is_saved and is_whole)
        if not (is_in_order and is_expected):
            yield f"{stream.key} saved {stream.words} words of {stream.token}, but its reader has {stream.events}"


def check_rollbacks(entries):
    """No rolled-back submission runs"""
    executed = {one.key for one in entries["execution"]}
    return (f"{one.key} ran after a rollback" for one in entries["rollback"] if one.key in executed)


def check_compensations(entries):
    """A cancelled run compensates for each saved step, after that step has finished"""
    accepted = {(one.key, one.step): one for one in list_accepted(entries)}
    cancelled = {one.key for one in entries["cancellation"]}
    for (key, step), one in accepted.items():
        if key in cancelled and not step.startswith("undo ") and not one.may_be_lost:
            if not (undo := accepted.get((key, f"undo {step}"))):
                yield f"step {step} of {key} has no compensation"
            elif undo.began < one.at:
                yield f"step {step} of {key} ended after its compensation had started"


def check_at_most_once(entries):
    """No at-most-once step repeats, even without its lease"""
    started = set()
    for one in sorted(entries["execution"], key=lambda one: one.began):
        if one.step == "wire" and one.key in started:
            yield f"step {one.step} of {one.key} ran again on {one.pod}"
        if one.step == "wire" and not overlaps_loss(entries, one.asked, one.began):  # a failover can lose the start
            started.add(one.key)


def check_handlers(entries):
    """Every failed run gets its after_failure handler"""
    notified = {one.key for one in list_accepted(entries) if one.step == "notify"}
    return (f"the handler of {one.key} did not run" for one in entries["failure"] if one.key not in notified)


def check_idle_clients(entries):
    """Waiting clients don't poll the database"""
    for idle in entries["idle"]:
        if (cost := (idle.after - idle.before) / idle.clients) > MAX_STATEMENTS_PER_IDLE_CLIENT:
            yield f"each of {idle.clients} idle clients costs {cost:.1f} statements a second"


CHECKS = (
    check_clients,
    check_repeats,
    check_results,
    check_limits,
    check_streams,
    check_rollbacks,
    check_compensations,
    check_at_most_once,
    check_handlers,
    check_idle_clients,
)
