"""Snoozing together with other features. sdk/conformance/snooze_rules.py has the rules that all SDKs share."""

import asyncio
from collections.abc import Iterator

import pytest
from flowfabric import Activity, App, AsyncTask, BadValue, Snooze, Task
from flowfabric.testing import TestApp


def test_an_invalid_delay_is_rejected() -> None:
    with pytest.raises(BadValue, match="soon"):
        Snooze("soon")


@pytest.mark.parametrize("inline", [False, True])
def test_it_is_no_failure_for_middleware_checks_or_retry_options(inline: bool) -> None:
    app, ready, outcomes = App("unused.db"), set[str](), list[str]()

    @app.use
    def record(activity: Activity) -> Iterator[None]:
        yield
        if activity.kind != "submit":
            outcomes.append(f"{activity.kind} {activity.outcome}")

    def poll(name: str) -> None:
        if name not in ready:
            raise Snooze("1h")

    @app.task(no_retry=[Exception])
    def export(task: Task) -> None:
        task.options(timeout="1h").step("poll", poll, "step")
        poll("task")

    with TestApp(app, inline=inline) as clock:
        run = export.submit()
        for name in ("step", "task"):
            clock.advance("1m")
            assert (run.status, [result.verdict for result in app.check()]) == ("sleeping", ["ok"])
            ready.add(name)
            run.start_now()
        run.result(60)
    expected = ["step suspended", "step completed", *["invocation suspended"] * 2, "invocation completed"]
    assert sorted(outcomes) == sorted(expected)


@pytest.mark.parametrize("is_in_step", [False, True])
def test_the_waits_of_other_branches_survive(is_in_step: bool) -> None:
    app, delays = App("unused.db"), ["1h"]

    async def poll() -> None:
        if delays:
            raise Snooze(delays.pop())

    @app.task
    async def order(task: AsyncTask) -> int:
        async def prepare() -> None:
            await task.step("prepare", int)
            await (task.step("poll", poll) if is_in_step else poll())

        return (await asyncio.gather(task.signal("paid", int), prepare()))[0]

    with TestApp(app) as clock:
        run = order.submit()
        clock.advance("1m")
        run.signal("paid", 7)
        clock.advance("58m")
        assert run.status == "sleeping"
        clock.advance("2m")
        assert run.result(60) == 7


def test_different_items_and_values_after_a_snooze_reach_readers() -> None:
    app, states = App("unused.db"), iter(["pending", "pending", "done"])

    @app.task
    def export(task: Task) -> None:
        task.emit("started")
        task.emit(state := next(states))
        task.expose("state", state)
        if state == "pending":
            raise Snooze("1m")

    with TestApp(app) as clock:
        run = export.submit()
        clock.advance("1h")
        assert [event.value for event in run.stream() if not event.reset] == ["started", "pending", "done"]
        assert run.value("state") == "done"
