"""Compensation in an after_failure handler, and cleanup steps whose run has finished or is waiting for them."""

import asyncio
import contextlib
import dataclasses
import json
import pickle
import threading

import pytest
from flowfabric import App, FlowFabricError, RunFailed, StepFailed, TestApp, current_step
from flowfabric.runtime.liveness.running_steps import RunningSteps, read_starts
from helpers import until


@dataclasses.dataclass
class Receipt:
    id: str


@pytest.fixture(scope="module")
def app():
    with TestApp(App("never-opened.db")) as test:
        yield test


def test_a_retry_redoes_the_undone_steps_with_new_keys(app):
    charges, refunds, stock, seen = [], [], [], []

    def charge() -> Receipt:
        charges.append(current_step().idempotency_key)
        return Receipt(charges[-1])

    @app.task
    def order(task):
        task.step("quote", seen.append, "quote")
        for item in range(2):
            task.options(key=item).step("charge", charge)
        task.step("ship", stock.pop)

    @order.after_failure
    async def undo(task, failure):
        assert failure.step_result("ship") is None
        assert vars(pickle.loads(pickle.dumps(failure))) == json.loads(json.dumps(vars(failure)))
        for key in failure.step_keys("charge"):
            receipt = failure.step_result("charge", Receipt, key=key)
            await task.options(key=key, undoes=["charge"]).step("refund", refunds.append, receipt.id)
        await task.sleep("pause", "1m")

    run = order.submit()
    app.advance()
    assert [result.verdict for result in app.check(task="order.after_failure")] == ["ok"]
    app.advance("1m")
    assert (refunds, run.preview_retry().warnings) == (charges, [])
    assert {(step.name, step.undo) for step in run.steps()} >= {("quote", None), ("charge", "completed")}
    stock.append("book")
    run.retry()
    run.result(120)
    assert (len(set(charges)), seen, run.describe().warnings) == (4, ["quote"], [])

    [handler] = app.runs(task="order.after_failure")
    handler.retry(fresh=True, rerun=True)
    with pytest.raises(RunFailed, match="retried"):
        handler.result(120)
    assert refunds == charges[:2]


@pytest.mark.parametrize(("options", "writes"), [({"undoes_all": ["write"]}, 4), ({"undoes": []}, 2)])
def test_a_handler_undoes_every_key_or_nothing(app, options, writes):
    keys, stock = [], []

    @app.task(name=f"load-{writes}")
    def load(task):
        for row in range(2):
            task.options(key=row).step("write", lambda: keys.append(current_step().idempotency_key))
        task.step("publish", stock.pop)

    load.after_failure(lambda task, _failure: task.options(**options).step("clean up", stock.append, 1))
    run = load.submit()
    app.advance()
    run.retry()
    run.result(120)
    assert (len(keys), len(set(keys)), run.describe().warnings) == (writes, writes, [])


def test_an_immediate_handler_can_stop_a_hung_step(tmp_path):
    app, polling, stopped = App(tmp_path / "runs.db"), threading.Event(), threading.Event()

    @app.task
    def render(task):
        task.step("poll", lambda: polling.set() or stopped.wait(130))

    @render.after_failure(immediate=True)
    def stop(task, failure):
        task.options(undoes=[]).step("stop", stopped.set)

    with app.worker(grace="1h"):
        run = render.submit()
        until(polling.is_set)
        run.cancel()
        assert stopped.wait(120)


@pytest.mark.parametrize(
    ("undoes", "message"),
    [("charge", "a list"), (["a"] * 33, "32"), ([7], "got 7"), (["charge"], "after_failure"), (["a"], "not a step")],
)
def test_invalid_uses_are_rejected(app, undoes, message):
    @app.task(name=f"invalid-{len(app.tasks)}")
    def invalid(task):
        if undoes == ["a"]:
            task.options(undoes=undoes).sleep("nap", 0)
        task.options(undoes=undoes).step("refund", pytest.fail)

    with pytest.raises(RunFailed, match=f"undoes: .*{message}"):
        invalid.run()


def test_force_overrides_the_limit_of_retries(app):
    run = app.task(name="repeated")(lambda task: None).submit()
    for _ in range(10):
        run.result(120)
        run.retry(rerun=True)
    run.result(120)
    with pytest.raises(FlowFabricError, match="10 of 10"):
        run.retry(rerun=True)
    run.preview_retry(force=True, rerun=True)
    run.retry(force=True, rerun=True)


def test_a_cleanup_step_is_retried_in_the_same_invocation(app):
    errors, outcomes = [ValueError("no seats")], [1, 0]

    @app.task
    def book(task):
        try:
            if errors:
                raise errors.pop()
        except ValueError:
            task.options(cleanup=True, retries=1).step("refund", lambda: 1 / outcomes.pop())
            raise

    run = book.submit()
    app.advance("1m")
    assert (run.status, outcomes) == ("failed", [])


def test_a_stopping_worker_saves_the_step_that_a_handler_waits_for(tmp_path):
    app = App(tmp_path / "runs.db")
    has_started, is_lost, may_return = threading.Event(), threading.Event(), threading.Event()

    @app.task
    async def order(task):
        try:
            await task.step("charge", lambda: has_started.set() or may_return.wait(120))
        finally:
            is_lost.set()

    @order.after_failure
    def undo(task, failure):
        pass

    with app.worker(lease="1h", grace="1h"):
        run = order.submit()
        assert has_started.wait(120)
        run.cancel()
        assert is_lost.wait(120)
        threading.Timer(0.5, may_return.set).start()
    assert [step.status for step in run.steps()] == ["completed"]


def test_a_stopping_worker_warns_about_a_step_that_it_abandons(tmp_path, caplog):
    app = App(tmp_path / "runs.db")
    has_started, is_lost, may_return = threading.Event(), threading.Event(), threading.Event()

    @app.task
    async def order(task):
        try:
            await task.step("charge", lambda: has_started.set() or may_return.wait(120))
        finally:
            is_lost.set()

    with app.worker(lease="1h", grace="1h"):
        run = order.submit()
        assert has_started.wait(120)
        run.cancel()
        assert is_lost.wait(120)
    may_return.set()
    assert f"without the result of a step of run {run.id}" in caplog.text


@pytest.mark.parametrize("kind", ["thread", "cleanup coroutine", "coroutine"])
def test_a_handler_waits_for_the_running_step(tmp_path, kind):
    app, seen = App(tmp_path / "runs.db"), []
    has_started, is_lost = threading.Event(), threading.Event()

    def charge():
        has_started.set()
        is_lost.wait(120)
        return "receipt"

    async def acharge():
        return await asyncio.to_thread(charge)

    @app.task
    async def order(task):
        try:
            await task.options(cleanup="cleanup" in kind).step("charge", charge if kind == "thread" else acharge)
        finally:
            asyncio.get_running_loop().call_later(0.2, is_lost.set)

    @order.after_failure
    def undo(task, failure):
        seen.append((is_lost.is_set(), failure.step_result("charge"), failure.interrupted))

    with app.worker(lease="1h", grace="1h"):
        run = order.submit()
        until(has_started.is_set)
        run.cancel()
        until(lambda: seen)
    assert seen == [(True, "receipt", [])]


@pytest.mark.parametrize("continues", [False, True])
def test_an_undo_waits_for_a_call_that_timed_out(tmp_path, continues):
    app, invocations, effects = App(tmp_path / "runs.db"), [], []

    def charge():
        until(lambda: effects or len(invocations) > 1)
        effects.append("charge")

    @app.task
    def order(task):
        with contextlib.suppress(StepFailed):
            task.options(timeout=0.1).step("charge", charge)
        if continues:
            task.signal("reviewed")
        raise ValueError("not paid")

    @order.after_failure
    def undo(task, failure):
        invocations.append(failure)
        task.options(undoes=["charge"]).step("refund", effects.append, "refund")

    with app.worker(lease="1h", grace="1h"):
        run = order.submit()
        if continues:
            until(lambda: run.status not in ("queued", "running"))
            run.signal("reviewed")
        until(lambda: len(effects) == 2)
    assert effects == ["charge", "refund"]


def test_a_handler_waits_for_a_worker_with_the_key_of_a_result(tmp_path):
    def define(keys):
        app = App(tmp_path / "runs.db", encryption_keys=keys)
        order = app.task(name="order")(lambda task: (task.step("charge", lambda: "receipt"), task.signal("paid")))
        order.after_failure(lambda task, failure: failure.step_result("charge"))
        return app, order

    (old, order), (new, _) = define(None), define({"k1": "11" * 32})
    run = order.submit()
    with new.worker():
        until(lambda: run.status not in ("queued", "running"))
    run.cancel()
    [handler] = new.runs(task="order.after_failure")
    with old.worker():
        until(lambda: handler.status == "failed" or "k1" in str(handler.describe().why))
    with new.worker():
        assert handler.result(120) == "receipt"


def test_a_cleanup_backoff_extends_the_timeout_of_the_freeze_detector(tmp_path, monkeypatch):
    app, tables, add = App(tmp_path / "runs.db"), [], RunningSteps.add
    monkeypatch.setattr(RunningSteps, "add", lambda self, *args: tables.append(self._table) or add(self, *args))
    may_return = threading.Event()

    @app.task(timeout="1h", retries=1, backoff=["20s"])
    async def order(task):
        unlock = task.options(cleanup=True).step("unlock", lambda: 1 / 0)
        await asyncio.gather(task.step("hold", may_return.wait), unlock, return_exceptions=True)

    with app.worker(lease="1h", grace=0.1):
        order.submit()
        try:
            until(lambda: tables)
            until(lambda: pytest.approx(3620) in [one.deadline - one.began for one in read_starts(tables[0])])
        finally:
            may_return.set()
