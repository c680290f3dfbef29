"""Async tasks that forget work, use asyncio's timeouts or leave the loser of a race open."""

import asyncio
from collections.abc import Iterator
from typing import Any

import pytest
from flowfabric import App, AsyncTask, FailedRun, NonRetryable, RunFailed
from flowfabric.testing import TestApp


@pytest.fixture
def app() -> App:
    return App("unused.db")


@pytest.fixture
def clock(app: App) -> Iterator[TestApp]:
    with TestApp(app) as test:
        yield test


def reject() -> None:
    raise NonRetryable("rejected")


def test_forgotten_branches_finish_and_race_losers_stop(app: App, clock: TestApp) -> None:
    ledger, branches = list[str](), list[Any]()

    @app.task
    async def announce(task: AsyncTask) -> str:
        async def step_after(name: str, delay: str) -> None:
            await task.sleep(f"before {name}", delay)
            await task.step(name, ledger.append, name)

        branches.append(asyncio.create_task(step_after("remind", "2m")))
        await task.sleep("pause", "1m")
        branches.append(asyncio.create_task(step_after("mail", "1h")))
        branches.append(asyncio.create_task(task.signal("stop")))
        return "done"

    run = announce.submit()
    clock.advance("2h")
    assert (run.result(), ledger) == ("done", ["mail"])


@pytest.mark.parametrize("is_observed", [False, True])
def test_an_unobserved_failure_fails_the_run(app: App, clock: TestApp, is_observed: bool) -> None:
    @app.task
    async def announce(task: AsyncTask) -> None:
        branch = asyncio.create_task(task.step("mail", reject))
        if is_observed:
            await asyncio.gather(branch, return_exceptions=True)

    run = announce.submit()
    clock.advance("1m")
    assert run.status == ("completed" if is_observed else "failed")


def test_a_step_without_await_fails_the_run_unless_it_is_closed(app: App, clock: TestApp) -> None:
    @app.task(retries=3)
    async def order(task: AsyncTask, closes: bool) -> None:
        shipping = task.step("ship", str)
        if closes:
            shipping.close()

    order.run(True)
    with pytest.raises(RunFailed, match=r"task.step\('ship'\) was never awaited"):
        order.run(False)


@pytest.mark.parametrize("is_paid", [False, True])
def test_the_timer_of_wait_for_survives_suspensions(app: App, clock: TestApp, is_paid: bool) -> None:
    @app.task
    async def order(task: AsyncTask) -> str:
        async def payment() -> str:
            await task.sleep("pause", "40m")
            return await task.signal("paid", str)

        try:
            outcome = await asyncio.wait_for(payment(), 3600)
        except TimeoutError:
            outcome = "timed out"
        await task.sleep("cool off", "1h")
        return outcome

    run = order.submit()
    clock.advance("59m")
    if is_paid:
        run.signal("paid", "paid")
    clock.advance("62m")
    assert run.status == "completed"
    assert run.result() == ("paid" if is_paid else "timed out")


def test_an_uncaught_asyncio_timeout_is_final_and_a_retry_waits_again(app: App, clock: TestApp) -> None:
    @app.task(retries=3)
    async def order(task: AsyncTask) -> Any:
        return await asyncio.wait_for(task.signal("paid"), 3600)

    run = order.submit()
    clock.advance("1d")
    assert (run.status, run.describe().attempt) == ("failed", 0)
    run.retry()
    clock.advance("1m")
    run.signal("paid", 7)
    assert run.result() == 7


@pytest.mark.parametrize("paid_after", ["90m", "150m"], ids=["between the rounds", "in the second round"])
@pytest.mark.parametrize("reads_loser", [False, True])
def test_a_race_loser_leaves_the_signal_to_the_next_wait(
    app: App, clock: TestApp, paid_after: str, reads_loser: bool
) -> None:
    @app.task
    async def invoice(task: AsyncTask) -> list[int]:
        loser = asyncio.create_task(task.options(key=1).signal("paid", int))
        await asyncio.wait([loser, asyncio.create_task(task.sleep("due", "1h"))], return_when=asyncio.FIRST_COMPLETED)
        await task.sleep("remind", "1h")
        payment = await task.options(key=2).signal("paid", int, timeout="1d")
        await task.sleep("cool off", "1h")
        return [payment, await loser] if reads_loser else [payment]

    run = invoice.submit()
    clock.advance(paid_after)
    run.signal("paid", 1)
    clock.advance("5h")
    if reads_loser:
        run.signal("paid", 2)
    assert run.result() == ([1, 2] if reads_loser else [1])


def test_waits_that_never_raced_keep_their_order(app: App, clock: TestApp) -> None:
    @app.task
    async def collect(task: AsyncTask) -> list[int]:
        waits = [asyncio.create_task(task.options(key=key).signal("vote", int)) for key in range(3)]
        return [await wait for wait in waits]

    run = collect.submit()
    for vote in range(3):
        clock.advance("1m")
        run.signal("vote", vote)
    assert run.result() == [0, 1, 2]


@pytest.mark.parametrize("race", ["wait", "wait with a timeout", "as_completed", "timeout of a signal"])
def test_a_loser_in_its_backoff_starts_nothing_more(app: App, clock: TestApp, race: str) -> None:
    ledger, branches = list[str](), list[Any]()

    def reserve() -> None:
        if not ledger:
            raise ConnectionError

    @app.task(retries=5, backoff=["1h"])
    async def order(task: AsyncTask) -> None:
        async def fulfil() -> None:
            await asyncio.gather(task.step("reserve", reserve))
            await task.step("ship", ledger.append, "ship")

        branches.append(work := asyncio.create_task(fulfil()))
        if race == "wait":
            await asyncio.wait([work, asyncio.create_task(task.sleep("due", "1m"))], return_when="FIRST_COMPLETED")
        elif race == "wait with a timeout":
            await asyncio.wait([work], timeout=60)
        elif race == "as_completed":
            await next(asyncio.as_completed([work, task.sleep("due", "1m")]))
        else:
            with pytest.raises(TimeoutError):
                await task.signal("paid", timeout="1m")
        await task.step("refund", ledger.append, "refund")

    run = order.submit()
    clock.advance("1d")
    assert (run.status, ledger) == ("completed", ["refund"])


def test_the_failure_of_a_loser_is_ignored(app: App, clock: TestApp) -> None:
    @app.task
    async def quote(task: AsyncTask) -> int:
        answered = asyncio.Event()

        async def fail_later() -> int:
            await answered.wait()
            raise NonRetryable("unavailable")

        answer = await next(asyncio.as_completed([task.step("a", int, 1), task.step("b", fail_later)]))
        answered.set()
        return answer

    assert quote.run() == 1


@pytest.mark.parametrize("is_saved", [False, True])
def test_a_heartbeat_does_not_keep_the_run_open(app: App, clock: TestApp, is_saved: bool) -> None:
    beats, branches = list[int](), list[Any]()

    @app.task
    async def job(task: AsyncTask) -> None:
        async def beat() -> None:
            for key in range(9):
                await task.options(key=key).step("beat", beats.append, key)
                await (task.options(key=key).sleep("pause", "1m") if is_saved else asyncio.sleep(0.1))

        branches.append(asyncio.create_task(beat()))

    run = job.submit()
    clock.advance("1h")
    assert (run.status, beats) == ("completed", [0, 1] if is_saved else [0])


def test_a_forgotten_branch_continues_after_a_submission(app: App, clock: TestApp) -> None:
    ledger, branches = list[str](), list[Any]()

    @app.task
    async def mail(task: AsyncTask) -> None: ...

    @app.task
    async def order(task: AsyncTask) -> None:
        async def notify() -> None:
            await task.step("load", str)
            await mail.asubmit()
            await task.step("audit", ledger.append, "audit")

        branches.append(asyncio.create_task(notify()))

    order.run()
    assert ledger == ["audit"]


def test_a_new_step_does_not_restart_a_timeout(app: App, clock: TestApp) -> None:
    steps = ["load"]

    @app.task
    async def order(task: AsyncTask) -> None:
        for name in steps:
            await task.step(name, str)
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(task.signal("paid"), 3600)

    run = order.submit()
    clock.advance("1m")
    steps.append("audit")
    clock.advance("1h")
    assert run.status == "completed"


def test_wait_for_around_a_step_does_not_count_its_backoff(app: App, clock: TestApp) -> None:
    replies = iter(["unavailable", "7"])

    @app.task(retries=1, backoff=["1m"])
    async def order(task: AsyncTask) -> int:
        return await asyncio.wait_for(task.step("call", lambda: int(next(replies))), 30)

    run = order.submit()
    clock.advance("1h")
    assert run.result() == 7


def test_a_timeout_starts_again_after_a_redone_step(app: App, clock: TestApp) -> None:
    @app.task
    async def order(task: AsyncTask) -> Any:
        await task.step("charge", str)
        try:
            return await asyncio.wait_for(task.signal("confirmed"), 3600)
        except TimeoutError:
            raise NonRetryable("no answer") from None

    @order.after_failure
    async def refund(task: AsyncTask, failure: FailedRun) -> None:
        await task.options(undoes=["charge"]).step("refund", str)

    run = order.submit()
    clock.advance("2h")
    run.retry()
    clock.advance("1m")
    run.signal("confirmed", 7)
    assert run.result() == 7
