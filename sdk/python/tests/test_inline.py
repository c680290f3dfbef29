"""TestApp(inline=True) runs sync tasks on the test's thread. test_django_transactions.py covers its use with Django."""

import asyncio
import contextvars
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from flowfabric import App, AsyncTask, FailedRun, FlowFabricError, RunFailed, StepFailed, Task, TestApp, current_step
from helpers import until

tenant = contextvars.ContextVar("tenant", default="")


@pytest.fixture
def app() -> Iterator[TestApp]:
    with TestApp(App("unused.db"), inline=True) as test:
        yield test


def fail_twice() -> int:
    if current_step().attempt < 2:
        raise ConnectionError
    return current_step().attempt


def test_tasks_steps_and_children_use_the_thread_and_context_of_the_test(app: TestApp) -> None:
    seen: list[tuple[int, str]] = []

    def note() -> None:
        seen.append((threading.get_ident(), tenant.get()))

    @app.task
    def child(task: Task, index: int) -> None:
        note()
        tenant.set("changed")

    @app.task
    def parent(task: Task) -> None:
        task.options(timeout="1h").step("limited", note)
        task.all("children", [child.call(index) for index in range(20)])
        task.step("plain", note)

    name = threading.current_thread().name
    tenant.set("acme")
    parent.submit()
    assert seen == [(threading.get_ident(), "acme")] * 22
    assert (tenant.get(), threading.current_thread().name) == ("acme", name)


def test_backoffs_are_skipped_but_sleeps_and_delays_are_not(app: TestApp) -> None:
    done: list[int] = []

    @app.task(retries=2)
    def order(task: Task) -> None:
        task.options(cleanup=True).step("first", fail_twice)
        task.sleep("pause", "1h")
        task.signal("go")
        done.append(task.step("second", fail_twice))

    began = app.now
    run, delayed = order.submit(), order.options(delay="1d").submit()
    assert (run.status, delayed.status, app.now) == ("sleeping", "scheduled", began)
    app.advance("1h")
    run.signal("go")
    assert done == [2]


def test_a_call_skips_100_backoffs_of_a_run(app: TestApp) -> None:
    attempts: list[int] = []

    @app.task(retries=101)
    def hopeless(task: Task) -> None:
        attempts.append(task.attempt)
        raise ConnectionError

    hopeless.submit()
    assert len(attempts) == 101
    with pytest.raises(ConnectionError):
        app.advance()


def test_the_original_exception_is_raised_after_hooks_and_the_handler(app: TestApp) -> None:
    declined, seen = ValueError("declined"), set()

    def charge() -> None:
        raise declined

    @app.task(retries=1)
    def order(task: Task) -> None:
        task.step("charge", charge)

    @order.after_failure
    def apologize(task: Task, failed: FailedRun) -> None:
        seen.add(("handler", threading.get_ident()))

    @app.task
    def tolerant(task: Task) -> None:
        with pytest.raises(StepFailed):
            task.all("orders", [order.call()])

    app.on_failure(lambda failure: seen.add((f"final={failure.final}", threading.get_ident())))
    with pytest.raises(ValueError, match="declined") as raised:
        order.options(key="7").submit()
    assert raised.value is declined
    assert seen == {(what, threading.get_ident()) for what in ("handler", "final=False", "final=True")}
    with pytest.raises(RunFailed):
        order.find("7").result()
    assert tolerant.submit().status == "completed"


def test_a_step_still_times_out(app: TestApp) -> None:
    @app.task
    def slow(task: Task) -> None:
        task.options(timeout="10ms").step("hang", until, lambda: current_step()._is_abandoned)

    with pytest.raises(TimeoutError, match="hang"):
        slow.submit()


def test_a_submitted_run_starts_after_the_invocation_or_when_it_is_awaited(app: TestApp) -> None:
    order: list[str] = []

    @app.task(retries=2)
    def inner(task: Task, name: str) -> None:
        task.step("flaky", fail_twice)
        order.append(name)

    @app.task
    def outer(task: Task) -> None:
        task.step("wait", inner.run, "awaited")
        inner.options(key="later").submit("later")
        order.append("outer")

    outer.submit()
    assert order == ["awaited", "outer", "later"]


def test_other_threads_only_queue_work(app: TestApp) -> None:
    threads: list[int] = []

    @app.task
    def job(task: Task) -> None:
        threads.append(threading.get_ident())

    with ThreadPoolExecutor() as pool:
        run = pool.submit(job.submit).result()
        assert threads == []
        assert (run.status, threads) == ("completed", [threading.get_ident()])
        pool.submit(job.submit).result()  # is still queued when the block ends


def test_a_wait_on_another_thread_fails_instead_of_hanging(app: TestApp, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("flowfabric.runtime.dispatch.inline.MAX_STALL_S", 0.05)

    @app.task
    def job(task: Task) -> None:
        pass

    with ThreadPoolExecutor() as pool:
        streaming = pool.submit(lambda: list(job.submit().stream()))
        for waiting in pool.submit(job.run), pool.submit(asyncio.run, job.arun()), streaming:
            with pytest.raises(FlowFabricError, match="without inline=True"):
                waiting.result()
    assert app.count_runs().by_status == {"completed": 3}


def test_streaming_a_queued_run_executes_it(app: TestApp) -> None:
    @app.task
    def speak(task: Task) -> None:
        task.emit("hello")

    @app.task
    def relay(task: Task) -> object:
        return task.step("read", lambda: [event.value for event in speak.submit().stream()])

    async def read() -> object:
        return [event.value async for event in (await speak.asubmit()).astream()]

    assert relay.run() == asyncio.run(read()) == ["hello"]


def test_async_tasks_and_async_tests(app: TestApp) -> None:
    @app.task(retries=1)
    async def broken(task: AsyncTask) -> None:
        raise LookupError(task.attempt)

    @app.task
    def nap(task: Task, seconds: int) -> int:
        task.sleep("nap", seconds)
        return threading.get_ident()

    async def main() -> list[int]:
        run = await nap.asubmit(60)
        await app.aadvance(60)
        return [await run.aresult(), await nap.arun(0)]

    with pytest.raises(LookupError, match="1"):
        broken.submit()
    assert asyncio.run(main()) == [threading.get_ident()] * 2


def test_runs_execute_in_queues_that_no_task_declares(app: TestApp) -> None:
    seen: list[str] = []

    @app.task
    def note(task: Task, text: str) -> None:
        seen.append(text)

    note.options(queue="imports").submit("routed")
    assert seen == ["routed"]

    @app.task
    def parent(task: Task) -> None:
        task.run("child", note.options(queue="children").call("child"))
        task.step("wait", note.options(queue="nested").run, "nested")

    parent.submit()
    note.options(queue="later", delay="1h").submit("delayed")
    app.advance("1h")
    assert seen == ["routed", "child", "nested", "delayed"]
