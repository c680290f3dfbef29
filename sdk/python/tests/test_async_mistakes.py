"""Mistakes in async code that would otherwise go unnoticed."""

import asyncio
import inspect

import pytest
from flowfabric import App, RunFailed, TestApp


@pytest.fixture(scope="module")
def app():
    with TestApp(App("never-opened.db")) as test:
        yield test


async def checks_the_call(task):
    return "refunded" if task.approval("review", "Refund?") else "declined"


async def checks_a_variable(task):
    approved = task.approval("review", "Refund?") if task.id else True
    return "declined" if not approved else "refunded"


async def checks_a_wrapper(task):
    def ask():
        return task.approval("review", "Refund?")

    return "refunded" if ask() else "declined"


@pytest.mark.parametrize("forgets", [checks_the_call, checks_a_variable, checks_a_wrapper])
def test_an_approval_without_await_is_not_a_yes(app, forgets):
    with pytest.raises(RunFailed, match="'review' was used as a condition without await"):
        app.task(retries=3)(forgets).submit().result(120)


def test_approval_is_a_coroutine_function(app):
    @app.task
    async def inspects(task):
        return inspect.iscoroutinefunction(task.approval), task.approval.__name__

    assert list(inspects.submit().result(120)) == [True, "approval"]


def test_an_approval_can_be_tested_before_it_is_awaited(app):
    @app.task
    async def asks_later(task):
        pending = task.approval("review", "Refund?")
        if pending is not None:
            await task.step("notify", int)
            return await pending

    run = asks_later.submit()
    app.advance()
    run.reject("review")
    assert run.result(120) is False


def test_an_approval_is_still_a_coroutine(app):
    @app.task
    async def asks(task):
        a, b, c = (task.approval(name, "Refund?") for name in "abc")
        assert inspect.iscoroutine(a)
        return await asyncio.gather(a, asyncio.create_task(b), asyncio.wait_for(c, None))

    run = asks.submit()
    app.advance()
    run.approve("a"), run.reject("b"), run.approve("c")
    assert run.result(120) == [True, False, True]


@pytest.mark.parametrize(("cancels", "is_nested"), [(False, False), (False, True), (True, True)])
def test_a_listen_that_a_race_has_left_in_a_coroutine_is_reported(app, caplog, cancels, is_nested):
    async def nested(wait):
        return await wait

    @app.task(name=f"reminds-{cancels}-{is_nested}")
    async def reminds(task):
        for day in range(2):
            wait = task.options(key=day).listen("paid")
            paid = asyncio.create_task(nested(wait) if is_nested else wait)
            timer = asyncio.create_task(task.options(key=day).sleep("wait", "1m"))
            await asyncio.wait([paid, timer], return_when=asyncio.FIRST_COMPLETED)
            if cancels:
                paid.cancel()

    run = reminds.submit()
    app.advance("2m")
    assert (run.status, "earlier listen" in caplog.text) == ("completed", is_nested and not cancels)


def test_aadvance_leaves_the_loop_to_the_runs(app, caplog):
    @app.task
    async def naps(task):
        await task.sleep("nap", "1m")

    async def main():
        async with app.lifespan():
            app.advance()
            runs = await naps.asubmit_many([naps.call()] * 20)
            await app.aadvance(minutes=1)
            return {run.status for run in runs}

    assert asyncio.run(main()) == {"completed"}
    assert caplog.text.count("aadvance") == 1
