"""What the adapter adds to Celery: steps, and runs that an operator can read, cancel and retry."""

from collections.abc import Callable

import pytest
from celery import VERSION, chord, exceptions, group
from deployment import PATIENCE_S, Deployment, eventually, get, is_running
from flowfabric.celery import batching


@pytest.fixture(scope="module", params=["adapter", "adapter+redis"])
def system(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def test_a_message_is_a_readable_run(shop: Deployment) -> None:
    result = shop.s("add", 2, b=3).apply_async(countdown=3600)
    run = shop.store.find(result.id)
    described = run.describe()
    assert (described.task, described.queue, described.tags) == ("shop.add", shop.queue, {"celery.id": result.id})
    assert (run.input()["args"], run.input()["kwargs"], result.state) == ([2], {"b": 3}, "PENDING")
    run.start_now()
    assert get(result) == 5


def test_a_run_from_outside_celery(shop: Deployment) -> None:
    shop.store.remote("shop.flaky").options(queue=shop.queue).submit(args=["outside", 1])
    assert shop.await_entries("outside", 2) == [0, 1]


def test_steps_survive_a_retry_and_a_wait(shop: Deployment) -> None:
    result = (shop.s("order", "order") | shop.s("note", "shipped")).delay()
    assert (get(result), shop.ledger.read("order.charges"), shop.ledger.read("shipped")) == (1, [None], [1])
    assert not shop.await_status(result.parent.id, "completed").describe().warnings


def test_a_step_has_only_its_own_retries(shop: Deployment, system: str) -> None:
    result = shop.send("order", "declined", True)
    shop.await_status(result.id, "failed")
    assert "declined" in str(get(result, propagate=False))
    assert len(shop.ledger.read("declined.charges")) == 1
    shop.retry_failed_run(result.id)
    retried = shop.app.AsyncResult(result.id)
    # Celery 5.6.0's Redis backend buffers the failure that `get` read above, and returns it to the next `get`.
    buffers_results = system == "adapter+redis" and VERSION < (5, 7)
    assert (retried.result if buffers_results else get(retried)) == 2


def test_code_that_would_repeat_is_rejected(shop: Deployment) -> None:
    assert "set acks_late=True" in str(get(shop.send("step_without_late_ack", "early"), propagate=False))
    assert "outside a step" in str(get(shop.send("send_and_sleep", "with ID", "id-7"), propagate=False))
    assert (shop.ledger.read("early"), shop.await_entries("with ID")) == ([], [1])


def test_a_replay_does_not_repeat_delay(shop: Deployment) -> None:
    sent_id = get(shop.send("send_and_sleep", "replayed", None))
    get(shop.app.AsyncResult(sent_id))
    get(shop.send("note", 2, "replayed"))
    assert sorted(shop.ledger.read("replayed")) == [1, 2]


def test_a_retry_inside_a_step_creates_no_run_that_repeats_saved_steps(shop: Deployment) -> None:
    result = shop.send("retry_in_step", "retried in a step")
    error = get(result, propagate=False)
    assert len(shop.ledger.read("retried in a step")) == 1
    assert "self.retry inside a step" in str(error)
    shop.await_status(result.id, "failed")
    assert len(list(shop.store.runs(task="shop.retry_in_step", queue=shop.queue))) == 1


def test_a_snooze_needs_acks_late_and_is_no_failure(shop: Deployment) -> None:
    get(shop.send("snooze_late", "snoozed", link_error=shop.s("note_error", "snoozed")))
    shop.await_status(shop.send("snooze", "not snoozed").id, "failed")
    assert (shop.ledger.read("snoozed"), shop.ledger.read("not snoozed")) == ([0, 0], [0])


def test_sentry_reports_a_snooze_only_if_it_fails_the_task(deploy: Callable[..., Deployment]) -> None:
    shop = deploy()
    shop.start_worker(app="shop_sentry")
    get(shop.send("snooze_late", "snoozed"))
    shop.await_status(shop.send("snooze", "not snoozed").id, "failed")
    assert shop.ledger.read("sentry") == [["Snooze", "shop.snooze"]]


def test_the_adapters_records_do_not_make_a_job_record_its_calls(shop: Deployment) -> None:
    result = shop.send("submit_runs", shop.queue, False)
    assert get(result) == "submitted"
    assert {step.name for step in shop.store.find(result.id).steps()} == {"celery.started", "celery.retry"}
    assert (len(list(shop.store.runs(task=shop.queue))), sorted(shop.await_entries(shop.queue, 2))) == (2, [0, 1])
    name = f"{shop.queue}-with-a-step"  # the deployments share a store
    assert get(shop.send("submit_runs_late", name, True)) == "submitted"
    assert (len(list(shop.store.runs(task=name))), sorted(shop.await_entries(name, 2))) == (1, [0, 1])


@pytest.mark.parametrize(("task", "failures", "calls"), [("flaky", 4, [0, 1, 2, 0, 1]), ("crash", 1, [None, None])])
def test_a_manual_retry_continues_a_chain(shop: Deployment, task: str, failures: int, calls: list[object]) -> None:
    result = (shop.s(task, task, failures) | shop.s("note", f"after {task}")).delay()
    assert isinstance(get(result, propagate=False), Exception)
    assert not shop.retry_failed_run(result.parent.id).describe().warnings
    eventually(lambda: shop.app.AsyncResult(result.id).successful())
    assert (shop.ledger.read(task), len(shop.ledger.read(f"after {task}"))) == (calls, 1)


def test_a_cancellation_in_the_console_reaches_the_backend_and_the_chord(shop: Deployment) -> None:
    result = chord([shop.s("echo", 1).set(countdown=3600), shop.s("echo", 2)])(shop.s("echo"))
    member = result.parent[0]
    shop.store.find(member.id).cancel("not needed")
    assert isinstance(get(result, propagate=False), exceptions.ChordError)
    assert (member.state, shop.await_entries(member.id)) == ("REVOKED", ["revoked"])


def test_revoking_during_a_backoff(shop: Deployment) -> None:
    result = shop.send("count_down", "backoff", 1, {"countdown": 3600})
    shop.await_status(result.id, "retrying")
    assert result.state == "RETRY"
    result.revoke()
    assert isinstance(get(result, propagate=False), exceptions.TaskRevokedError)
    assert len(shop.ledger.read("backoff")) == 1


def test_revoking_between_steps_calls_no_errback(shop: Deployment) -> None:
    result = shop.send("two_steps", "between", link_error=shop.s("note_error", "between.error"))
    shop.await_entries("between")
    result.revoke()
    shop.ledger.add("between.released")
    assert shop.await_entries(result.id, 4) == ["received", "prerun", "postrun", "revoked"]
    assert (result.state, shop.ledger.read("between.second"), shop.ledger.read("between.error")) == ("REVOKED", [], [])


def test_the_sixth_crash_reaches_the_backend(shop: Deployment) -> None:
    result = shop.send("crash_late", "poison", 100, link_error=shop.s("note_error", "poison.error"))
    assert isinstance(get(result, propagate=False), exceptions.WorkerLostError)
    assert (len(shop.ledger.read("poison")), shop.await_entries("poison.error")) == (6, ["WorkerLostError"])


def test_endings_that_differ_between_celerys_releases(shop: Deployment) -> None:
    assert isinstance(get(shop.send("reject_once", "rejected", False), propagate=False), exceptions.Reject)
    assert isinstance(get(shop.send("exit_process"), propagate=False), exceptions.WorkerLostError)
    assert get(shop.send("crash_retried", "retried", 1)) == "survived"


def test_a_success_stays_one_if_its_process_dies_in_a_hook(shop: Deployment) -> None:
    result = shop.send("succeed_and_die", 7, link=shop.s("note", "ship"), link_error=shop.s("note_error", "refund"))
    shop.await_status(result.id, "completed")
    assert (get(result), shop.await_entries("ship"), shop.ledger.read("refund")) == (7, [7], [])


@pytest.mark.parametrize("how", ["console", "SIGKILL", "time limit"])
def test_a_kill_includes_subprocesses(shop: Deployment, how: str) -> None:
    result = shop.send("start_subprocess", how, time_limit=2 if how == "time limit" else None)
    [pid] = shop.await_entries(how)
    if how == "console":
        shop.store.find(result.id).cancel()
    elif how == "SIGKILL":
        result.revoke(terminate=True, signal=how)
    eventually(lambda: not is_running(pid))
    assert isinstance(get(result, propagate=False), exceptions.TaskRevokedError | exceptions.TimeLimitExceeded)


def test_a_termination_is_reported_once_and_can_be_retried(shop: Deployment) -> None:
    result = shop.send("block", "again")
    shop.await_entries("again")
    result.revoke(terminate=True)
    run = shop.await_status(result.id, "cancelled")
    for report in shop.store.runs(task="shop.block.after_failure", queue=shop.queue):
        report.result(PATIENCE_S)
    assert [entry for entry in shop.ledger.read(result.id) if "revoked" in entry] == ["revoked terminated"]
    shop.ledger.add("again.released")
    run.retry(force=True)
    eventually(lambda: shop.app.AsyncResult(result.id).successful())


def test_a_steps_timeout_kills_its_process(shop: Deployment) -> None:
    frozen, waiting = shop.send("step_with_timeout", "frozen step", True), shop.send("step_with_timeout", "slow", False)
    assert (get(frozen), shop.ledger.read("frozen step.first")) == ("thawed", [None])
    assert "exceeded its timeout" in str(get(waiting, propagate=False))
    assert not is_running(*shop.ledger.read("slow"))


def test_a_crash_shows_the_interrupted_step(shop: Deployment) -> None:
    run = shop.await_status(shop.send("crash_in_step", "crash in step").id, "failed")
    assert [(step.name, step.status) for step in run.steps()] == [("crash", "interrupted")]


def test_a_group_is_sent_in_batches_unless_its_members_come_slowly(
    deploy: Callable[..., Deployment], monkeypatch: pytest.MonkeyPatch
) -> None:
    shop = deploy()
    shop.start_worker()
    store, sizes = shop.app.backend.store, []
    submit = store.submit_calls
    monkeypatch.setattr(store, "submit_calls", lambda calls: sizes.append(len(calls)) or submit(calls))
    monkeypatch.setattr(batching, "BURST_S", 60)
    result = group([shop.s("echo", number) for number in range(249)] + [shop.s("fail", "last")], app=shop.app)()
    assert sum(sizes) == 250 and max(sizes) == 100
    assert repr(get(result, propagate=False)) == repr([*range(249), KeyError("last")])

    def members():
        for number in range(6):
            yield shop.s("note", number, "slow")
            shop.await_entries("slow", number - 2)  # Celery reads ahead

    monkeypatch.setattr(batching, "BURST_S", 0)
    assert get(group(members(), app=shop.app)()) == [*range(6)]
