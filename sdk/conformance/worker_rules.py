#!/usr/bin/env python3
"""Checks the rules for shutdown, timeouts, hung calls and unstorable values (README.md) with each driver."""

import argparse
import asyncio
import re
import sys
import tempfile
from pathlib import Path
from typing import Any

import crash_rules  # noqa: F401 (registers its rules)
import probe_rules  # noqa: F401
import process_rules  # noqa: F401
import protocol_rules  # noqa: F401
import snooze_rules  # noqa: F401
from rule_case import (
    FEATURES,
    HOUR_MS,
    RULES,
    STEP_TIMEOUT_MS,
    Case,
    Rule,
    branches,
    rule,
    rule_for,
    step,
)
from run import split_commands
from saga_play import Mismatch, expect
from seeded_options import PATIENCE_S
from stage import RequestFailed, Stage

BACKOFF_MS = HOUR_MS // 2  # the retry starts only when the rule moves the clock


async def time_out(case: Case) -> None:
    """Ends the current attempt of `timed_rules`, and returns once the worker knows."""
    before = len(case.failures)
    await case.stage.advance(HOUR_MS)
    await case.until("the timeout is reported", lambda: len(case.failures) > before)


# ---- shutdown ----


@rule
async def stopping_worker_hands_runs_over_between_steps(case: Case) -> None:
    worker = await case.start_worker()
    await case.submit(step("a"), step("b", at_most_once=True))
    concurrent = await case.submit(branches([step("fast"), step("next")], [step("slow")]))
    last = await case.submit(step("last"))
    cleaning = await case.submit(step("refund", cleanup=True), step("notify"))
    calls = [await case.call(name) for name in ("a", "fast", "last", "refund", "slow")]
    await case.register_successor()
    await case.stop_worker(worker)
    for call in calls[:-1]:
        call.answer()
    await case.answer("notify")
    await case.reaches("queued")
    expect(await case.steps(), {"a": "completed"})
    await case.reaches("completed", last)
    await case.reaches("completed", cleaning)
    await case.expect_only("a", "fast", "last", "refund", "slow", "notify")
    expect(await case.status(concurrent), "running")
    calls[-1].answer()
    await case.reaches("queued", concurrent)
    expect(await case.steps(concurrent), {"fast": "completed", "slow": "completed"})
    await case.until("the worker exits", lambda: worker.has_exited)


@rule
async def lone_stopping_worker_finishes_its_runs_and_claims_none(case: Case) -> None:
    worker = await case.start_worker()
    await case.submit(step("a"), step("b"))
    await case.call("a")
    await case.stop_worker(worker)
    later = await case.submit(step("later"))
    await case.answer("a")
    await case.answer("b")
    await case.reaches("completed")
    await case.until("the worker exits", lambda: worker.has_exited)
    expect((case.called, await case.status(later)), (["a", "b"], "queued"))


@rule
async def stopping_worker_starts_no_step_that_grace_would_cut_off(case: Case) -> None:
    worker = await case.start_worker(grace_ms=3000)
    await case.submit(step("a"), step("b"))
    call, before = await case.call("a"), case.sent("stopping")
    await asyncio.sleep(3)
    worker.terminate()
    await case.until("the worker is stopping", lambda: case.sent("stopping") > before or worker.has_exited)
    call.answer()
    await case.reaches("queued")
    expect(case.called, ["a"])


@rule
async def stopping_worker_can_use_its_full_grace(case: Case) -> None:
    worker = await case.start_worker(grace_ms=6000, FULL_GRACE="1")
    await case.submit(step("a"), step("b"))
    call, before = await case.call("a"), case.sent("stopping")
    await asyncio.sleep(5)
    worker.terminate()
    await case.until("the worker is stopping", lambda: case.sent("stopping") > before)
    call.answer()
    await case.call("b")


@rule
async def stopping_worker_hands_over_a_step_that_was_held_back(case: Case) -> None:
    worker = await case.start_worker()
    hung = step("hung", timeout_ms=STEP_TIMEOUT_MS, limits=["single"], catch=True)
    await case.submit(branches([hung, step("once", at_most_once=True, limits=["single"])]))
    await case.step_reaches("hung", "failed")
    await case.expect_only("hung")
    await case.register_successor()
    await case.stop_worker(worker)
    await case.answer("hung")
    await case.until("the worker exits", lambda: worker.has_exited)
    await case.start_worker()
    await case.answer("once")
    await case.reaches("completed")


@rule
async def step_that_outlasts_grace_repeats_unless_at_most_once(case: Case) -> None:
    worker = await case.start_worker(grace_ms=100)
    await case.submit(step("a"))
    once = await case.submit(step("once", at_most_once=True), retries=3)
    await case.call("a")
    await case.call("once")
    worker.terminate()
    await case.reaches("queued")
    await case.reaches("queued", once)
    expect(await case.steps(), {"a": "interrupted"})
    await case.start_worker()
    await case.answer("a", 2)
    await case.reaches("completed")
    await case.reaches("failed", once)
    expect(case.called.count("once"), 1)


# ---- timeouts ----


@rule
async def timed_out_job_is_reported_and_holds_back_its_retry(case: Case) -> None:
    await case.submit({"call": "job"}, task="timed_rules", retries=1, backoff_ms=BACKOFF_MS)
    first = await case.call("job")
    await time_out(case)
    await case.stage.advance(BACKOFF_MS)
    await case.expect_only("job")
    first.answer()
    await case.call("job", 2)
    await time_out(case)
    await case.reaches("timed_out")
    expect(case.failures, [True, False])


@rule
async def timed_out_job_holds_back_the_next_holder_of_its_limit(case: Case) -> None:
    await case.submit({"call": "job"}, task="timed_rules", limits=["single"])
    first = await case.call("job")
    await time_out(case)
    following = await case.submit({"call": "next"}, limits=["single"])
    await case.expect_only("job")
    first.answer()
    await case.answer("next")
    await case.reaches("completed", following)


@rule
async def held_back_retry_does_not_use_up_its_timeout(case: Case) -> None:
    await case.submit(step("a"), task="timed_rules", retries=1, backoff_ms=BACKOFF_MS)
    first, before = await case.call("a"), case.sent("release")
    await time_out(case)
    await case.stage.advance(BACKOFF_MS)
    await case.until("the retry is released", lambda: case.sent("release") > before)
    expect(case.called, ["a"])
    first.answer(error="too late")
    await case.answer("a", 2)
    await case.reaches("completed")


@rule
async def timed_out_step_holds_back_its_retry_and_its_result_is_dropped(case: Case) -> None:
    await case.submit(step("a", timeout_ms=STEP_TIMEOUT_MS, retries=1), retries=1)
    first = await case.call("a")
    await case.until("the timeout is reported", lambda: case.failures)
    await case.expect_only("a")
    first.answer()
    await case.answer("a", 2, error="declined")
    await case.reaches("failed")


@rule
async def held_back_at_most_once_step_is_still_called(case: Case) -> None:
    hung = step("hung", timeout_ms=STEP_TIMEOUT_MS, limits=["single"], catch=True)
    await case.submit(hung, step("once", at_most_once=True, limits=["single"]), task="timed_rules")
    await case.step_reaches("hung", "failed")
    await case.expect_only("hung")
    await case.answer("hung")
    await case.answer("once")
    await case.reaches("completed")


# ---- hung calls ----


@rule
async def hung_calls_block_nothing_after_grace(case: Case) -> None:
    await case.start_worker(grace_ms=20, slots=1)
    await case.submit(step("a", timeout_ms=STEP_TIMEOUT_MS, retries=2, limits=["single"]), retries=2)
    await case.reaches("failed")
    healthy = await case.submit(step("healthy", limits=["single"]))
    await case.answer("healthy")
    await case.reaches("completed", healthy)
    await case.submit({"call": "job"}, task="timed_rules")
    await case.call("job")
    await time_out(case)
    await case.reaches("completed", await case.submit())


@rule_for("hung_slots")
async def hung_calls_beyond_the_number_of_slots_occupy_slots(case: Case) -> None:
    await case.start_worker(slots=1)
    for name in "ab":
        await case.reaches("completed", await case.submit(step(name, timeout_ms=STEP_TIMEOUT_MS, catch=True)))
    healthy = await case.submit(step("healthy"))
    await case.expect_only("a", "b")
    await case.answer("a")
    await case.answer("healthy")
    await case.reaches("completed", healthy)


# ---- steps that are running when an invocation ends ----


@rule
async def error_saves_running_steps_and_starts_none(case: Case) -> None:
    await case.submit(branches([step("charge"), step("ship")], [step("check")]))
    charge = await case.call("charge")
    await case.answer("check", error="declined")
    await case.step_reaches("check", "failed")
    await case.expect_only("charge", "check")
    expect(await case.status(), "running")
    charge.answer()
    await case.reaches("failed")
    expect(await case.steps(), {"charge": "completed", "check": "failed"})
    await case.post("retry")
    await case.answer("check", 2)
    await case.answer("ship")
    await case.reaches("completed")
    expect(case.called.count("charge"), 1)


async def fail_beside_hung_step(case: Case, **fields: Any) -> None:
    await case.submit(branches([step("hung")], [step("check")]), **fields)
    await case.call("hung")
    await case.answer("check", error="declined")
    await case.reaches("failed")
    expect(await case.steps(), {"hung": "interrupted", "check": "failed"})


@rule
async def error_waits_for_running_steps_only_until_grace_is_over(case: Case) -> None:
    await case.start_worker(grace_ms=20)
    await fail_beside_hung_step(case)


@rule
async def error_is_reported_before_the_timeout_despite_running_steps(case: Case) -> None:
    case.moves_clock = False  # so that a slow machine can't time out
    await fail_beside_hung_step(case, policy={"timeout_policy": {"attempt_timeout_ms": 2000}})


@rule
async def invalid_signal_waits_for_running_steps(case: Case) -> None:
    await case.submit(branches([step("charge", at_most_once=True)], [{"signal": "amount"}]))
    charge, before = await case.call("charge"), case.sent("reject")
    await case.post("signals/amount", {"not": "a number"})
    await case.step_reaches("amount", "completed")
    await case.expect_only("charge")
    expect(case.sent("reject"), before)
    charge.answer()
    await case.post("signals/amount", 7)
    await case.reaches("completed")
    expect(case.called, ["charge"])


async def save_late(case: Case, emits: int) -> str:
    """Returns the stream of a run whose step returned after a timeout, and was reused by a manual retry."""
    await case.submit(step("a", emits=emits), task="timed_rules")
    call = await case.call("a")
    await time_out(case)
    call.answer()
    await case.step_reaches("a", "completed")
    await case.post("retry")
    await case.reaches("completed")
    expect(case.called, ["a"])
    return await case.stream()


@rule
async def late_result_is_saved_with_its_stream(case: Case) -> None:
    items = (await save_late(case, emits=3)).rpartition('"reset"')[2]
    expect((items.count('"value"'), "truncated" in items), (3, False))


@rule
async def late_result_with_a_long_stream_is_saved_as_truncated(case: Case) -> None:
    expect('"truncated":true' in await save_late(case, emits=1100), True)


# ---- unstorable values ----


@rule
async def step_with_an_unstorable_result_is_completed(case: Case) -> None:
    await case.submit(step("post", unstorable=True), retries=1)
    await case.answer("post")
    await case.step_reaches("post", "completed")
    await case.expect_only("post")


async def check_rules(command: list[str], rules: list[Rule], patience_s: float) -> int:
    """Returns the number of failures. Each rule has its own server, so no other rule's worker takes its runs."""
    failed = 0
    for check in rules:
        with tempfile.TemporaryDirectory() as folder:
            async with Stage(Path(folder), [command], slots=10) as stage:
                case = Case(stage, patience_s)
                try:
                    await check(case)
                    print(f"ok     {check.__name__}", flush=True)
                except (Mismatch, RequestFailed) as problem:
                    print(f"failed {check.__name__}: {problem}", flush=True)
                    failed += 1
                await case.close()
    return failed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--name", default="", help="run only the rules whose names match this regular expression")
    parser.add_argument("--patience", type=float, default=PATIENCE_S, help="how many seconds one wait may take")
    parser.add_argument("--without", action="append", default=[], choices=FEATURES, help="a feature that the SDK lacks")
    parser.add_argument("driver", nargs=argparse.REMAINDER, help="the commands of the drivers, separated by --")
    options = parser.parse_args()
    supported = [check for check, feature in RULES.items() if feature not in options.without]
    rules = [check for check in supported if re.search(options.name, check.__name__)]
    if not options.driver or not rules:
        parser.error(f"no rule's name matches {options.name!r}" if options.driver else "pass a driver's command")
    commands = split_commands(options.driver)
    return bool(sum(asyncio.run(check_rules(command, rules, options.patience)) for command in commands))


if __name__ == "__main__":
    sys.exit(main())
