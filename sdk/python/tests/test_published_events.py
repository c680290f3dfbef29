"""Published events start, wake and cancel runs. The test clock stands still, so most calls share one instant."""

import asyncio
import dataclasses
from collections.abc import Callable
from typing import Any

import pytest
from flowfabric import App, AsyncTask, BadValue, CancelRequested, Task, TestApp, current_step


@dataclasses.dataclass
class Order:
    cents: int


@pytest.fixture
def app() -> App:
    return App("never-opened.db")


def get(app: App, path: str) -> Any:
    return app.connect().request("GET", f"/v1/{path}")


def receivers(app: App, event: str) -> list[tuple[str, str]]:
    return sorted((one["effect"], one["task"]) for one in get(app, f"published/{event}")["receivers"])


def test_one_event_starts_each_subscribed_task_once(app: App) -> None:
    @app.task(on=["user.created", "user.imported"])
    def welcome(task: Task, email: str) -> list[str]:
        return [email, task.subject, task.tags["event"]]

    @app.task(on="user.created")
    def misfit(task: Task, phone: str) -> None: ...

    @app.task(on="user.created", batch=10, batch_wait="1s")
    def count(task: Task, users: list[dict[str, str]]) -> None: ...

    with TestApp(app) as test:
        event = app.publish("user.created", {"email": "a@b"}, subject="user-7", key="k")
        assert asyncio.run(app.apublish("user.created", {"email": "repeat"}, subject="user-7", key="k")) == event
        assert app.publish("unheard", subject="user-7", key="k") != event
        test.advance("2s")
        assert [run.result() for run in app.runs(task=welcome)] == [["a@b", "user-7", "user.created"]]
        assert [run.status for task in (misfit, count) for run in app.runs(task=task)] == ["failed", "completed"]
        assert receivers(app, event) == [("started", "count"), ("started", "misfit"), ("started", "welcome")]


def test_another_app_in_the_test_receives_the_event(app: App) -> None:
    @app.task(on="ping")
    def pong(task: Task) -> None: ...

    with TestApp() as test:
        App("web.db").publish("ping")
        test.advance()
        assert [run.status for run in app.runs()] == ["completed"]


@pytest.mark.parametrize(("own", "wanted"), [("a", None), ("a", "b"), ("a", ""), (None, None), (None, "b")])
def test_listen_returns_the_matches_since_the_run_was_created(app: App, own: str | None, wanted: str | None) -> None:
    @app.task
    def collect(task: Task) -> list[int]:
        task.signal("go")
        return [task.options(key=i).listen("tick", int, subject=wanted) for i in range(3)]

    subject = own if wanted is None else wanted
    with TestApp(app) as test:
        app.publish("tick", 0, subject=subject)
        runs = [collect.options(subject=own).submit() for _ in range(2)]
        app.publish("tick", -1, subject="other")
        app.publish("tock", -1, subject=subject)
        app.publish("tick", 1, subject=subject)
        app.publish("tick", 2, subject=subject)
        for run in runs:
            run.signal("go")
        test.advance()
        assert runs[0].status == "awaiting_signal"
        explained = f' with subject "{subject}"' if subject else ""
        assert f'waiting for event "tick"{explained} (step' in get(app, f"runs/{runs[0].id}")["why"]
        app.publish("tick", 3, subject=subject)
        assert [run.result(120) for run in runs] == [[1, 2, 3]] * 2


@pytest.mark.parametrize("value", ["é" * 129, "a\nb"], ids=["long", "line break"])
def test_a_tag_that_cannot_be_a_subject_is_a_plain_tag(app: App, value: str) -> None:
    @app.task
    def mail(task: Task) -> list[Any]:
        return [task.tags["ff.subject"], task.subject, task.listen("tick")]

    with TestApp(app):
        run = mail.options(tags={"ff.subject": value}).submit()
        app.publish("tick", 1)
        assert run.result() == [value, "", 1]
        assert "subject" not in get(app, f"runs/{run.id}")


@pytest.mark.parametrize("subject", ["a", ""])
def test_a_run_does_not_hear_the_event_that_started_it(app: App, subject: str) -> None:
    @app.task(on="edit")
    def follow(task: Task, n: int) -> list[int]:
        try:
            return [n, task.listen("edit", timeout="1h")["n"]]
        except TimeoutError:
            return [n]

    with TestApp(app) as test:
        for n in range(3):
            app.publish("edit", {"n": n}, subject=subject)
        test.advance("1h")
        assert sorted(run.result() for run in app.runs()) == [[0, 1], [1, 2], [2]]


def test_cancel_on_asks_only_earlier_runs_of_the_task_with_the_subject(app: App) -> None:
    undone: list[str] = []

    @app.task(cancel_on="user.deleted")
    def drip(task: Task) -> None:
        try:
            task.listen("order.placed")
        except CancelRequested:
            task.options(cleanup=True).step("undo", undone.append, task.subject)
            raise

    @app.task
    def parent(task: Task) -> None:
        task.start("drip", drip.options(subject=task.subject).options(tags={"a": "b"}).call())
        task.sleep("rest", "1h")

    with TestApp(app) as test:
        asked = drip.options(subject="a").submit()
        spared = [drip.options(subject="b").submit(), drip.submit(), parent.options(subject="a").submit()]
        test.advance()
        unstarted = drip.options(subject="a", delay="1h").submit()
        event = app.publish("user.deleted", subject="a")
        app.publish("user.deleted")
        spared.append(drip.options(subject="a").submit())
        test.advance()
        assert (asked.status, unstarted.status, undone) == ("cancelled", "cancelled", ["a", "a"])
        assert get(app, f"runs/{asked.id}")["reason"] == "user.deleted"
        assert [run.status for run in spared] == ["awaiting_signal", "awaiting_signal", "sleeping", "awaiting_signal"]
        assert receivers(app, event) == [("cancelled", "drip")] * 3


def test_an_event_can_replace_the_run_that_the_last_one_started(app: App) -> None:
    @app.task(on="saved", cancel_on="saved")
    def index(task: Task, n: int) -> int:
        task.sleep("settle", "1m")
        return n

    with TestApp(app) as test:
        for n in range(5):
            app.publish("saved", {"n": n}, subject="doc")
        test.advance("1m")
        assert [run.result() for run in app.runs(status="completed")] == [4]
        assert len(list(app.runs(status="cancelled"))) == 4


def test_a_value_that_does_not_fit_is_skipped(app: App) -> None:
    @app.task
    def total(task: Task) -> int:
        return task.listen("x" * 128, Order).cents

    with TestApp(app):
        run = total.submit()
        app.publish("x" * 128, "no order")
        app.publish("x" * 128, Order(5))
        assert run.result(120) == 5


def test_the_position_survives_continue_as_new_and_a_retry(app: App) -> None:
    @app.task
    def add(task: Task, seen: list[int]) -> list[int]:
        seen = [*seen, task.listen("n", int)]
        return seen if len(seen) == 3 else task.continue_as_new(seen)

    with TestApp(app) as test:
        run = add.submit([])
        app.publish("n", 1)
        app.publish("n", 2)
        test.advance()
        run.cancel()
        app.publish("n", 3)
        test.advance()
        run.retry(force=True)
        assert run.result(120) == [1, 2, 3]


def test_a_wait_that_lost_a_race_takes_no_event(app: App) -> None:
    @app.task
    async def race(task: AsyncTask) -> list[int]:
        await task.signal("go")
        waits = [asyncio.ensure_future(task.listen(name, int)) for name in "ab"]
        (winner,), (loser,) = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        loser.cancel()
        await asyncio.wait([loser])
        return [winner.result(), *await asyncio.gather(*(task.options(key=i).listen("b", int) for i in range(2)))]

    with TestApp(app) as test:
        run = race.submit()
        for name, value in (("a", 1), ("b", 2), ("b", 3)):
            app.publish(name, value)
        test.advance()
        run.signal("go")
        assert run.result(120) == [1, 2, 3]


@pytest.mark.parametrize("queue", ["loops", "other", None])
def test_a_loop_is_recorded_and_other_runs_overtake_its_backlog(app: App, queue: str | None) -> None:
    backlog = 120
    order: list[str] = []

    def announce(name: str, times: int, turn: int) -> None:
        for n in range(times):
            app.publish(name, {"turn": turn}, key=f"{current_step().idempotency_key}/{n}")

    @app.task(on="ping", queue="loops")
    def ping(task: Task, turn: int) -> None:
        order.append("loop")
        if turn == 0:
            app.connect().call("set_task_state", name="ping", state="paused")
            task.step("publish", announce, "pong", 1, 0)

    @app.task(on="pong", queue="loops")
    def pong(task: Task, turn: int) -> None:
        task.run("child", multiply.call())

    @app.task
    def multiply(task: Task) -> None:
        task.step("publish", announce, "ping", backlog, 1)

    @app.task(queue=queue)
    def other(task: Task) -> None:
        order.append("other")

    with TestApp(app) as test:
        first = app.publish("ping", {"turn": 0})
        test.advance("1s")
        (newest,) = get(app, "published?limit=1")["events"]
        assert (newest["loop"], newest["depth"], newest["cause"]["task"]) == (True, 2, "multiply")
        chain = get(app, f"published/{newest['id']}")["chain"]
        assert [(event["name"], "loop" in event) for event in chain] == [("pong", False), ("ping", False)]
        assert chain[1]["id"] == first

        submitter = other if queue else app.remote("other")

        @app.use
        def submit_during_the_backlog(activity: Any) -> Any:
            if activity.task == "ping":
                submitter.options(key="once").submit()
            yield

        app.connect().call("set_task_state", name="ping", state="active")
        test.advance()
        assert len(order) == backlog + 2
        assert order.index("other") < backlog - 16


@pytest.mark.parametrize(
    ("field", "call"),
    [
        ("name", lambda app: app.publish("")),
        ("name", lambda app: app.publish("é" * 65)),
        ("subject", lambda app: app.publish("a", subject=7)),
        ("subject", lambda app: app.publish("a", subject="a\nb")),
        ("key", lambda app: app.publish("a", key="")),
        ("value", lambda app: app.publish("a", "x" * 65_535)),
        ("value", lambda app: app.publish("a", object())),
        ("on", lambda app: app.task(on=[str(n) for n in range(17)])),
        ("cancel_on", lambda app: app.task(cancel_on=7)),
        ("subject", lambda app: app.remote("a").options(subject="x" * 257)),
    ],
)
def test_invalid_arguments_are_rejected(app: App, field: str, call: Callable[[App], object]) -> None:
    with pytest.raises(BadValue) as raised:
        call(app)
    assert raised.value.field == field


@pytest.mark.parametrize("calls", ["m1 m2 m3 e1 e2 e3", "m1 e1 e0 m2 e2 e0 m3 e3"])
def test_a_run_for_unread_signals_gets_the_untaken_events_since_its_signal(app: App, calls: str) -> None:
    pairs: list[tuple[int, int]] = []

    @app.task
    def checkout(task: Task) -> None:
        task.sleep("busy", "1s")
        task.step("pair", pairs.append, (task.signal("order", int), task.listen("paid", int)))

    with TestApp(app) as test:
        for call in calls.split():
            if call[0] == "m":
                checkout.options(key="ann", subject="ann").signal_with_start("order", int(call[1]))
            else:
                app.publish("paid", int(call[1]), subject="ann")
        test.advance("1m")
    assert pairs == [(1, 1), (2, 2), (3, 3)]
