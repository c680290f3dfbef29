"""The rules of worker_rules.py for a task that postpones itself, from its function or from a step."""

from rule_case import HOUR_MS, Case, Entry, branches, rule_for, step
from saga_play import expect

rule = rule_for("snooze")
DAY_MS = 24 * HOUR_MS
JOB: Entry = {"call": "job"}


async def snooze(case: Case, name: str, count: int = 1, delay_ms: int = DAY_MS) -> None:
    await case.answer(name, count, snooze_ms=delay_ms)
    await case.reaches("sleeping", case.runs[-1])


async def start_now(case: Case) -> None:
    await case.post("retry-now", {"end_delay": True}, case.runs[-1])


async def explain(case: Case) -> str:
    return str((await case.stage.request("ops/why", {"execution_id": case.runs[-1]}))["sentence"])


@rule
async def snooze_needs_no_retry_and_keeps_steps_and_keys(case: Case) -> None:
    await case.submit(step("saved"), step("poll", catch=True), JOB)
    await case.answer("saved")
    for name in ("poll", "job"):
        await snooze(case, name, delay_ms=HOUR_MS)
        expect((await explain(case)).split()[0], "snoozed")
        await case.stage.advance(HOUR_MS)
        await case.answer(name, 2, snooze_ms=-1)
        keys = {(await case.call(name, count)).idempotency_key for count in (1, 2, 3)}
        expect((len(keys), name == "poll" and "" in keys), (1, False))
        await case.answer(name, 3)
    await case.reaches("completed")
    expect((case.called.count("saved"), case.failures), (1, []))


@rule
async def snooze_keeps_used_retries_and_the_backoff(case: Case) -> None:
    retry_policy = {"max_retries": 2, "backoff": {"type": "list", "delays_ms": [0, DAY_MS]}}
    for name, entry in (("job", JOB), ("poll", step("poll"))):
        run = await case.submit(entry, policy={"retry_policy": retry_policy})
        await case.answer(name, error="first")
        await snooze(case, name, 2)
        await start_now(case)
        await case.answer(name, 3, error="second")
        await case.reaches("retrying", run)
        await start_now(case)
        await case.answer(name, 4, snooze_ms=0)
        await case.answer(name, 5, error="third")
        await case.reaches("failed", run)


@rule
async def snooze_restarts_the_timeout(case: Case) -> None:
    await case.submit(JOB, task="timed_rules")
    for count in (1, 2, 3):
        call = await case.call("job", count)
        await case.stage.advance(HOUR_MS * 2 // 3)
        expect(await case.status(), "running")
        if count < 3:
            call.answer(snooze_ms=0)
    await case.stage.advance(HOUR_MS // 2)
    await case.reaches("timed_out")


@rule
async def snooze_keeps_the_deadline(case: Case) -> None:
    await case.submit(JOB, policy={"timeout_policy": {"execution_deadline_ms": HOUR_MS}})
    for count in (1, 2):
        await snooze(case, "job", count, HOUR_MS * 2 // 3)
        expect("deadline" in await explain(case), count == 2)
        await case.stage.advance(HOUR_MS * 2 // 3)
    await case.reaches("timed_out")
    expect(case.called, ["job", "job"])


@rule
async def snooze_never_repeats_a_step_that_runs_at_most_once(case: Case) -> None:
    await case.submit(step("mail", at_most_once=True), JOB, step("pay", at_most_once=True), retries=3)
    await case.answer("mail")
    await case.answer("job", snooze_ms=0)
    await case.answer("job", 2)
    await case.answer("pay", snooze_ms=0)
    await case.reaches("failed")
    expect((case.called, await case.steps()), (["mail", "job", "job", "pay"], {"mail": "completed", "pay": "failed"}))


@rule
async def snooze_waits_for_other_steps_and_takes_the_longest_delay(case: Case) -> None:
    await case.submit(branches([step("short")], [step("long")], [step("slow"), step("next")], [{"signal": "go"}]))
    short, long, slow = [await case.call(name) for name in ("short", "long", "slow")]
    short.answer(snooze_ms=0)
    await case.expect_only("short", "long", "slow")
    expect(await case.status(), "running")
    long.answer(snooze_ms=DAY_MS)
    slow.answer()

    async def is_snoozed() -> bool:
        if "next" in case.called:  # on a busy machine, `slow` can return first
            await case.answer("next")
        return await case.status() == "sleeping"

    await case.until("the run is snoozed", is_snoozed)
    await case.post("signals/go", 1)
    expect((await case.status(), (await case.steps())["slow"]), ("sleeping", "completed"))
    await start_now(case)
    for name, count in (("short", 2), ("long", 2), ("next", 1)):
        await case.answer(name, count)
    await case.reaches("completed")
    expect(case.called.count("slow"), 1)


@rule
async def snooze_releases_limits(case: Case) -> None:
    await case.submit(step("first", limits=["single"]))
    await snooze(case, "first")
    other = await case.submit(step("second", limits=["single"]))
    await case.answer("second")
    await case.reaches("completed", other)
    await case.post("cancel")


@rule
async def snooze_does_not_outlast_a_cancellation_request(case: Case) -> None:
    run = await case.submit(JOB)
    await snooze(case, "job")
    await case.post("cancel", {"ask": True}, run)
    await case.answer("job", 2, snooze_ms=DAY_MS)
    await case.reaches("cancelled", run)

    run = await case.submit(step("poll"))
    call = await case.call("poll")
    await case.post("cancel", {"ask": True}, run)
    call.answer(snooze_ms=DAY_MS)
    await case.reaches("cancelled", run)
    expect(case.called.count("poll"), 1)


@rule
async def cleanup_step_can_snooze_after_a_cancellation_request(case: Case) -> None:
    await case.submit(step("refund", cleanup=True), step("next"))
    await snooze(case, "refund")
    await case.post("cancel", {"ask": True})
    await snooze(case, "refund", 2)
    await start_now(case)
    await case.answer("refund", 3)
    await case.reaches("cancelled")
    expect((await case.steps())["refund"], "completed")


@rule_for("isolation")
async def isolated_task_can_snooze(case: Case) -> None:
    await case.start_worker(ISOLATED="1")
    await case.submit({"try": [step("poll")], "finally": [step("unlock")]}, JOB)
    await snooze(case, "poll")
    await start_now(case)
    await case.answer("poll", 2)
    await case.answer("unlock")
    await case.answer("job", snooze_ms=0)
    await case.answer("job", 2)
    await case.reaches("completed")
    expect((case.called, case.failures), (["poll", "poll", "unlock", "job", "job"], []))
