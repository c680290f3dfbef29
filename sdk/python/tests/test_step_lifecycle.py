"""Steps that are in flight when their task fails, returns or loses its lease, and what is saved of their outcomes."""

import asyncio
import dataclasses
import http
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, AsyncTask, BadValue, NonRetryable, Run, RunFailed, StepFailed, Task, TestApp, current_task
from flowfabric.runtime.machine.ending import end_after_steps
from helpers import until


@pytest.fixture(scope="module")
def test_app() -> Iterator[TestApp]:
    with TestApp(App("never-opened.db")) as test:
        yield test


@pytest.fixture
def app(tmp_path: Path) -> App:
    return App(tmp_path / "runs.db")


def statuses(run: Run[Any]) -> dict[str, str]:
    return {step.name: step.status for step in run.steps()}


class Charge:
    """A step function that returns when the test lets it."""

    def __init__(self) -> None:
        self.calls = 0
        self.may_return = threading.Event()

    def __call__(self) -> str:
        self.calls += 1
        assert self.may_return.wait(120)
        return "receipt"

    async def wait_until_called(self) -> None:
        await asyncio.to_thread(until, lambda: self.calls)


@pytest.mark.parametrize("join", ["gather", "group"])
def test_a_step_beside_a_failure_is_saved_and_nothing_new_starts(app: App, join: str) -> None:
    charge = Charge()
    shipped: list[int] = []

    @app.task(retries=1, backoff=["1ms"])
    async def order(task: AsyncTask) -> None:
        async def pay() -> None:
            await task.step("charge", charge)
            await task.step("ship", shipped.append, task.attempt)

        async def reserve() -> None:
            await task.step("look up", charge.wait_until_called)
            if task.attempt == 0:
                raise ConnectionError

        try:
            if join == "gather":
                await asyncio.gather(pay(), reserve())
            else:
                async with asyncio.TaskGroup() as group:
                    group.create_task(pay())
                    group.create_task(reserve())
        finally:
            charge.may_return.set()

    with app.worker(grace="1h"):
        order.submit().result(timeout=120)
    assert (charge.calls, shipped) == (1, [1])


def test_other_branches_continue_if_the_error_is_caught(test_app: TestApp) -> None:
    @test_app.task
    async def tolerant(task: AsyncTask) -> str:
        answer = asyncio.ensure_future(task.signal("answer", str))
        try:
            await asyncio.gather(answer, task.step("fail", lambda: 1 / 0))
        except StepFailed:
            return await answer
        return "no error"

    run = tolerant.submit()
    test_app.advance()
    run.signal("answer", "late")
    assert run.result(timeout=120) == "late"


async def hang(started: asyncio.Event) -> None:
    started.set()
    await asyncio.Event().wait()


def test_a_step_that_is_never_awaited_finishes_unless_it_is_cancelled(test_app: TestApp) -> None:
    @test_app.task
    async def forgetful(task: AsyncTask) -> None:
        started, has_returned = asyncio.Event(), asyncio.Event()
        branches = [asyncio.ensure_future(task.step("forgotten", has_returned.wait))]
        branches.append(asyncio.ensure_future(task.step("cancelled", hang, started)))
        await task.step("wait", started.wait)
        branches[1].cancel()
        branches.append(asyncio.ensure_future(task.step("last minute", print)))
        has_returned.set()

    run = forgetful.submit()
    run.result(timeout=120)
    outcomes = [statuses(run)[name] for name in ("forgotten", "last minute", "cancelled")]
    assert outcomes == ["completed", "completed", "interrupted"]


@pytest.mark.parametrize("culprit", ["branch", "block"])
def test_the_next_attempt_reopens_what_a_group_interrupted(test_app: TestApp, culprit: str) -> None:
    calls: list[int] = []

    @test_app.task(name=f"audited_{culprit}", retries=1)
    async def audited(task: AsyncTask) -> None:
        started = asyncio.Event()

        async def fetch() -> None:
            calls.append(task.attempt)
            started.set()
            if task.attempt == 0:
                await asyncio.Event().wait()

        async def check() -> None:
            await task.step("look up", started.wait)
            if task.attempt == 0:
                raise ConnectionError

        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(task.sleep("cool off", "3h"))
                group.create_task(task.step("fetch", fetch))
                await (check() if culprit == "block" else group.create_task(check()))
        finally:
            await task.options(key=task.attempt).sleep("pause", "1m")
            await task.options(key=task.attempt, undoes=[]).step("audit", lambda: None)

    run = audited.submit()
    test_app.advance("4h")
    run.result(timeout=120)
    assert calls == [0, 1]


def test_the_waits_of_a_failed_group_close_when_the_task_continues(test_app: TestApp) -> None:
    @test_app.task
    async def recover(task: AsyncTask) -> str:
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(task.approval("first", "Go?"))
                group.create_task(task.signal("chat"))
                await task.sleep("pause", "1m")
                raise ConnectionError
        except Exception:
            message = await task.options(key=2).signal("chat", str)
        await task.approval("second", "Go?")
        return message

    run = recover.submit()
    test_app.advance("1m")
    run.signal("chat", "hello")
    test_app.advance()
    assert [approval.name for approval in run.describe().approvals] == ["second"]
    run.approve("second")
    assert run.result(timeout=120) == "hello"


def test_a_group_lets_cleanup_finish_and_then_cancels_the_branch(test_app: TestApp) -> None:
    effects: list[str] = []

    @test_app.task
    async def careful(task: AsyncTask) -> None:
        async def undo() -> None:
            await task.options(cleanup=True).sleep("bank", "1h")
            await task.options(cleanup=True).step("refund", effects.append, "refund")
            await task.step("rebook", effects.append, "rebook")

        async with asyncio.TaskGroup() as group:
            group.create_task(undo())
            group.create_task(task.step("fail", lambda: 1 / 0))

    run = careful.submit()
    test_app.advance("1h")
    assert (run.status, effects) == ("failed", ["refund"])


@pytest.mark.parametrize("is_async", [False, True])
def test_an_interrupted_step_is_previewed_until_its_late_result_arrives(app: App, is_async: bool) -> None:
    charge = Charge()

    def order(task: Task) -> str:
        return task.step("charge", charge)

    async def async_order(task: AsyncTask) -> str:
        return await task.step("charge", charge)

    handler = app.task(async_order) if is_async else app.task(order)
    with app.worker():
        run = handler.submit()
        until(lambda: statuses(run) == {"charge": "running"})
        run.cancel()
        preview = run.preview_retry()
        assert [(step.name, step.status) for step in preview.repeated_steps] == [("charge", "interrupted")]
        assert (preview.repeated, preview.uncertain) == (1, True)
        charge.may_return.set()
        until(lambda: statuses(run) == {"charge": "completed"})
        assert (run.preview_retry().kept, run.preview_retry().repeated) == (1, 0)
        run.retry(force=True)
        assert (run.result(timeout=120), charge.calls) == ("receipt", 1)


def test_a_late_result_includes_the_events_of_its_step(app: App) -> None:
    count = 10_000  # the most that a late result holds
    charge, has_returned = Charge(), threading.Event()

    @app.task
    def order(task: Task) -> None:
        def write() -> None:
            task.emit(0)
            charge()
            for number in range(1, count):
                task.emit(number)

        try:
            task.step("write", write)
        finally:
            has_returned.set()

    with app.worker():
        run = order.submit()
        until(lambda: charge.calls)
        run.cancel()
        charge.may_return.set()
        until(lambda: has_returned.is_set() and statuses(run) == {"write": "completed"})
        run.retry(force=True)
        run.result(timeout=120)
    shown: list[int] = []
    for event in run.stream():
        if event.reset:
            shown.clear()
        else:
            shown.append(event.value)
    assert (shown, charge.calls) == (list(range(count)), 1)


def test_an_at_most_once_step_is_repeated_only_by_a_manual_retry(test_app: TestApp) -> None:
    calls: list[str] = []

    def send() -> None:
        calls.append("send")
        if len(calls) == 1:
            raise ConnectionError

    @test_app.task(retries=5)
    def text_message(task: Task) -> None:
        task.options(at_most_once=True).step("send", send)

    run = text_message.submit()
    test_app.advance("1h")
    assert (run.status, calls) == ("failed", ["send"])
    run.retry()
    run.result(timeout=120)
    assert calls == ["send", "send"]


def test_an_interrupted_at_most_once_step_fails(app: App) -> None:
    calls: list[str] = []

    async def send() -> None:
        calls.append("send")
        await asyncio.Event().wait()

    @app.task(retries=5)
    async def wire(task: AsyncTask) -> str:
        try:
            await task.options(at_most_once=True).step("send", send)
        except StepFailed as failure:
            return failure.error_type
        return "sent"

    with app.worker(grace=0):
        run = wire.submit()
        until(lambda: calls)
    with app.worker():
        assert (run.result(timeout=120), calls) == ("StepInterrupted", ["send"])


def test_an_invalid_signal_lets_the_coroutines_of_a_group_finish(app: App) -> None:
    charge, is_invalid = Charge(), threading.Event()

    async def pay() -> None:
        await asyncio.to_thread(charge)

    @app.task
    async def order(task: AsyncTask) -> None:
        async def wait() -> None:
            try:
                await task.signal("amount", int)
            finally:
                asyncio.get_running_loop().call_later(0.05, is_invalid.set)

        async with asyncio.TaskGroup() as group:
            group.create_task(task.step("charge", pay))
            group.create_task(wait())

    with app.worker(grace="1h"):
        run = order.submit()
        until(lambda: charge.calls)
        run.signal("amount", "seven")
        until(is_invalid.is_set)
        charge.may_return.set()
        run.signal("amount", 7)
        run.result(timeout=120)
    assert charge.calls == 1


def test_a_coroutine_keeps_running_until_the_timeout_of_its_failed_run(
    app: App, monkeypatch: pytest.MonkeyPatch
) -> None:
    charge = Charge()
    # Reports the error at once, as in the last second, without a real timeout that a slow machine could miss.
    monkeypatch.setattr(
        "flowfabric.runtime.execution.attempt.end_after_steps", lambda run, end, _: end_after_steps(run, end, 0)
    )

    async def pay() -> None:
        await asyncio.to_thread(charge)

    async def reserve() -> None:
        await charge.wait_until_called()
        raise ValueError

    @app.task(timeout="1h")
    async def order(task: AsyncTask) -> None:
        await asyncio.gather(task.step("charge", pay), task.step("reserve", reserve))

    with app.worker(grace="1h"):
        run = order.submit()
        until(lambda: run.status == "failed")
        charge.may_return.set()
        until(lambda: statuses(run)["charge"] == "completed")


class Declined(Exception):
    def __init__(self, code: str, response: object) -> None:
        super().__init__(f"declined: {code}", 402)
        self.code, self.response = code, response


class Bank:
    class Closed(Exception): ...


@dataclasses.dataclass(frozen=True, slots=True)
class Frozen(ValueError, OSError):
    status: http.HTTPStatus


ERRORS = [Declined("expired", object()), Bank.Closed(), NonRetryable("no", details={"id": 7})]
ERRORS += [Frozen(http.HTTPStatus.GONE)]


@pytest.mark.parametrize("error", [*ERRORS, KeyError("card"), OSError(5, "I/O"), ValueError("x")])
def test_the_cause_of_a_failure_is_the_same_after_resuming(
    test_app: TestApp, error: Exception, caplog: pytest.LogCaptureFixture
) -> None:
    seen: list[Any] = []

    def charge() -> None:
        raise error

    @test_app.task(name=f"cause_{type(error).__name__}")
    def order(task: Task) -> None:
        try:
            task.step("charge", charge)
        except StepFailed as failure:
            assert "lacks these attributes" not in caplog.text
            cause: Any = failure.__cause__
            fields = [repr(getattr(cause, name, None)) for name in ("code", "status", "errno", "details")]
            seen.append((type(cause), cause.args, str(cause), fields, failure.message))
        task.sleep("resume", "1m")

    run = order.submit()
    test_app.advance("1m")
    run.result(timeout=120)
    assert seen == [seen[0]] * 2
    assert seen[0][:2] == (type(error), error.args)
    assert ("lacks these attributes" in caplog.text) == isinstance(error, Declined)


def test_a_falsy_exception_fails_its_step(test_app: TestApp) -> None:
    class ProblemsError(Exception):
        def __len__(self) -> int:
            return 0

    def send() -> None:
        raise ProblemsError

    @test_app.task
    async def falsy(task: AsyncTask) -> None:
        await task.step("send", send)

    with pytest.raises(RunFailed, match="ProblemsError"):
        falsy.run()


def test_only_using_an_unsaved_part_of_a_result_fails(test_app: TestApp) -> None:
    calls: list[str] = []

    def post() -> threading.Event:
        calls.append("post")
        return threading.Event()

    @test_app.task
    async def notify(task: AsyncTask, reads: bool) -> int:
        [response] = await asyncio.gather(task.step("post", post))
        mixed: Any = await task.step("mixed", lambda: {"id": 7, "rows": [float("nan")]})
        await task.sleep("resume", "1m")
        with pytest.raises(BadValue, match=r"step mixed\['rows'\]\[0\]: this value was not saved, because nan"):
            bool(mixed["rows"][0])
        return response.is_set() if reads else mixed["id"]

    ignores, reads = notify.submit(False), notify.submit(True)
    test_app.advance("1m")
    assert ignores.result(timeout=120) == 7
    with pytest.raises(RunFailed, match="step post: this value was not saved, because Event is not JSON"):
        reads.result(timeout=120)
    assert (calls, statuses(reads)["post"]) == (["post"] * 2, "completed")


def test_a_result_whose_conversion_raises_is_omitted(test_app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    class ClosedCursor(set[int]):
        def __iter__(self) -> Any:
            raise OSError("closed")

    @test_app.task
    def insert(task: Task) -> Any:
        return task.step("insert", lambda: {"id": 7, "cursor": ClosedCursor()})["id"]

    assert insert.run() == 7
    assert "the result of step insert['cursor'] was not saved" in caplog.text


def test_a_cause_can_be_printed_without_its_omitted_attributes(test_app: TestApp) -> None:
    def convert() -> None:
        raise subprocess.CalledProcessError(1, ["convert"])

    @test_app.task
    def thumbnail(task: Task) -> str:
        with pytest.raises(StepFailed) as failure:
            task.step("convert", convert)
        task.sleep("resume", "1m")
        cause: Any = failure.value.__cause__
        with pytest.raises(BadValue, match="cmd: this value was not saved"):
            isinstance(cause.cmd, list)
        return str(cause)

    run = thumbnail.submit()
    test_app.advance("1m")
    assert run.result(timeout=120) == "Command <not saved> returned non-zero exit status 1."


def test_a_step_in_a_thread_pool_finds_its_task(test_app: TestApp) -> None:
    @test_app.task
    def pooled(task: Task) -> bool:
        with ThreadPoolExecutor() as pool:
            return pool.submit(task.step, "find", lambda: current_task() is task).result()

    assert pooled.run()


def test_an_unawaited_coroutine_fails_its_step_in_any_container(test_app: TestApp) -> None:
    coroutine = asyncio.sleep(0)

    @test_app.task
    def fan_out(task: Task) -> None:
        task.step("send", lambda: {7: {coroutine}})

    with pytest.raises(RunFailed, match="not awaited"):
        fan_out.run()
    coroutine.close()


def test_an_async_generator_is_not_a_result(test_app: TestApp) -> None:
    async def send() -> Any:
        yield 1

    @test_app.task
    def lazy(task: Task) -> None:
        task.step("send", send)

    with pytest.raises(RunFailed, match="async_generator is not JSON serializable"):
        lazy.run()
