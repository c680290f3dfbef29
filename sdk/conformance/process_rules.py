"""The rules of worker_rules.py for frozen workers and isolated tasks."""

import asyncio
import os
import signal
from pathlib import Path

from rule_case import HOUR_MS, Call, Case, branches, rule_for, step
from saga_play import expect

LEASE_S = 3  # a worker counts as frozen after this long
TIMEOUT_MS = 3000  # leaves a call time to report itself
HANG = step("hang", freeze=True, spawns=True)


def is_alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
        return not Path("/proc").exists() or ") Z " not in Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return False


async def wait_until_killed(case: Case, call: Call) -> None:
    await case.until(f"the processes of {call.name} are dead", lambda: not any(map(is_alive, call.pids)))


# ---- frozen workers ----


async def start_with_short_lease(case: Case) -> None:
    case.moves_clock = False  # so that no lease expires
    await case.start_worker(LEASE_S=str(LEASE_S))


@rule_for("freezing")
async def worker_frozen_past_a_timeout_gives_up_its_runs_until_it_thaws(case: Case) -> None:
    await start_with_short_lease(case)
    await case.submit(step("bystander"))
    await case.call("bystander")
    culprit = await case.submit(step("block", freeze=True, timeout_ms=TIMEOUT_MS))
    await case.reaches("queued")
    await case.post("cancel", run=culprit)
    await case.answer("bystander", error="too late")
    await case.answer("block")
    await case.answer("bystander", 2)
    await case.reaches("completed")


@rule_for("freezing")
async def blocking_step_without_a_timeout_keeps_its_lease(case: Case) -> None:
    """Even if it makes another run overdue, and whatever timeouts finished work had."""
    await start_with_short_lease(case)
    finished = await case.submit(step("finished", timeout_ms=TIMEOUT_MS, catch=True))
    await case.answer("finished")
    await case.reaches("completed", finished)
    await case.submit(step("overdue", timeout_ms=TIMEOUT_MS))
    await case.call("overdue")
    patient = await case.submit(step("block", freeze=True))
    call = await case.call("block")
    await asyncio.sleep(LEASE_S + 1)
    before = case.sent("heartbeat")
    await case.until("the frozen worker sends a heartbeat", lambda: case.sent("heartbeat") > before)
    expect(await case.status(patient), "running")
    call.answer()
    await case.reaches("completed", patient)


# ---- isolated tasks ----


@rule_for("isolation")
async def isolated_step_timeout_kills_its_processes_before_the_retry(case: Case) -> None:
    await case.start_worker(ISOLATED="1")
    await case.submit(step("before"), HANG | {"timeout_ms": TIMEOUT_MS, "retries": 1, "catch": True})
    await case.answer("before")
    first, second = await case.call("hang"), await case.call("hang", 2)
    expect(is_alive(first.pids[0]), False)
    await case.reaches("completed")
    await wait_until_killed(case, first)
    await wait_until_killed(case, second)
    await case.until("both timeouts are reported", lambda: len(case.failures) == 2)
    expect((case.called, case.failures), (["before", "hang", "hang"], [True, False]))


@rule_for("isolation")
async def isolated_processes_die_at_a_run_timeout_a_cancel_and_a_stop(case: Case) -> None:
    worker = await case.start_worker(slots=1, ISOLATED="1")
    await case.submit(HANG, task="timed_rules")
    call = await case.call("hang")
    await case.stage.advance(HOUR_MS)
    await wait_until_killed(case, call)
    await case.reaches("timed_out")

    cancelled = await case.submit(HANG)
    call = await case.call("hang", 2)
    await case.post("cancel", run=cancelled)
    await wait_until_killed(case, call)

    orphaned = await case.submit(HANG)
    call = await case.call("hang", 3)
    await worker.kill()
    await wait_until_killed(case, call)
    await case.post("cancel", run=orphaned)

    worker = await case.start_worker(grace_ms=20, ISOLATED="1")
    stopped = await case.submit(HANG)
    call = await case.call("hang", 4)
    worker.terminate()
    await wait_until_killed(case, call)
    await case.reaches("queued", stopped)


@rule_for("isolation")
async def isolated_crash_uses_no_retry_and_spares_other_runs(case: Case) -> None:
    await case.start_worker(ISOLATED="1")
    await case.submit(step("before"), step("once", at_most_once=True, catch=True))
    other = await case.submit(step("other"))
    await case.call("other")
    await case.answer("before")
    os.kill((await case.call("once")).pids[0], signal.SIGKILL)
    await case.answer("other")
    await case.reaches("completed", other)
    await case.reaches("completed")
    expect(await case.steps(), {"before": "completed", "once": "failed"})
    expect(sorted(case.called), ["before", "once", "other"])


async def time_out_beside_healthy_step(case: Case, grace_ms: int) -> Call:
    await case.start_worker(grace_ms, ISOLATED="1")
    slow = step("slow", timeout_ms=TIMEOUT_MS, catch=True)
    await case.submit(branches([step("healthy", at_most_once=True, catch=True)], [step("first"), slow]))
    healthy = await case.call("healthy")
    await case.answer("first")
    return healthy


@rule_for("isolation")
async def isolated_kill_waits_until_healthy_steps_are_saved(case: Case) -> None:
    healthy = await time_out_beside_healthy_step(case, HOUR_MS)
    await case.call("slow")
    await asyncio.sleep(TIMEOUT_MS / 1000 + 1)
    healthy.answer()
    await case.reaches("completed")
    await wait_until_killed(case, healthy)
    expect(await case.steps(), {"first": "completed", "healthy": "completed", "slow": "failed"})


@rule_for("isolation")
async def isolated_kill_interrupts_steps_that_outlast_grace(case: Case) -> None:
    await wait_until_killed(case, await time_out_beside_healthy_step(case, 100))
    await case.reaches("completed")
    expect(await case.steps(), {"first": "completed", "healthy": "failed", "slow": "failed"})
    expect(case.called.count("healthy"), 1)


@rule_for("isolation")
async def isolated_steps_are_saved_at_a_cancel_and_a_handover(case: Case) -> None:
    worker = await case.start_worker(slots=1, ISOLATED="1")
    await case.submit(step("refund", cleanup=True))
    await case.step_reaches("refund", "running")
    await case.call("refund")
    await case.post("cancel")
    await case.expect_only("refund")
    await case.answer("refund")
    await case.step_reaches("refund", "completed")

    asked = await case.submit({"try": [step("book"), step("never")], "finally": [step("unbook", cleanup=True)]})
    await case.call("book")
    await case.post("cancel", {"ask": True}, asked)
    await case.answer("book")
    await case.answer("unbook")
    await case.reaches("cancelled", asked)
    expect((await case.steps(asked))["book"], "completed")

    handed_over = await case.submit(step("a"), step("b"))
    await case.call("a")
    await case.register_successor()
    await case.stop_worker(worker)
    await case.answer("a")
    await case.reaches("queued", handed_over)
    expect(await case.steps(handed_over), {"a": "completed"})
