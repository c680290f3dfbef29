"""`task.receive`, requests with start and the warnings for races. sdk/conformance has the rules for all SDKs."""

import asyncio
import dataclasses
import re
from collections.abc import Iterator
from typing import Any

import pytest
from flowfabric import App, AsyncTask, BadValue, FlowFabricError, RequestUnanswered, Run, Task, TestApp
from helpers import until


@dataclasses.dataclass
class Item:
    cents: int


@pytest.fixture(scope="module")
def app() -> Iterator[TestApp]:
    with TestApp(App("never-opened.db")) as test:
        yield test


def warnings_of(run: Run[Any]) -> list[str]:
    return [warning.code for warning in run.describe().warnings]


def test_values_have_their_types_and_a_signal_has_no_reply(app: TestApp) -> None:
    @app.task
    def typed(task: Task) -> None:
        signal = task.receive("first", signals={"add": Item})
        with pytest.raises(BadValue, match="'add' is a signal"):
            signal.reply()
        task.receive("n" * 128, signals=["add", "clear"], requests=["total"]).reply(signal.value.cents)

    run = typed.options(key="ann").signal_with_start("add", Item(450))
    app.advance()
    assert 'waiting for signal "add", "clear" or request "total"' in str(run.describe().why)
    assert [result.verdict for result in app.check(run=run.id)] == ["ok"]
    assert typed.options(key="ann").request_with_start("total") == 450


@pytest.mark.parametrize("kind", ["signals", "requests"])
def test_check_reports_an_added_name_until_the_next_receive(app: TestApp, kind: str) -> None:
    names = {"signals": ["add", "clear"], "requests": ["total"]}

    @app.task(name=f"cart-{kind}")
    def cart(task: Task) -> None:
        for turn in range(2):
            task.options(key=turn).receive("inbox", signals=names["signals"], requests=names["requests"])

    run = cart.submit()
    app.advance()
    names["signals"].remove("clear")
    assert app.check(run=run.id)[0].verdict == "ok"
    names[kind].append("coupon")
    [result] = app.check(run=run.id)
    assert result.verdict == "changed"
    assert '"coupon"' in result.message
    run.signal("add")
    app.advance()
    assert app.check(run=run.id)[0].verdict == "ok"


def test_names_are_checked(app: TestApp) -> None:
    @app.task
    def poll(task: Task, signals: Any, requests: Any) -> str:
        try:
            return task.receive("inbox", signals=signals, requests=requests, timeout=0).name
        except (FlowFabricError, TimeoutError) as problem:
            return str(problem)

    names = [f"{number:0128}" for number in range(32)]
    assert "timed out" in poll.run(names[1:], names[:1])
    assert "1 to 32 names in total, got 33" in poll.run(names, ["total"])
    assert "1 to 32 names in total, got 0" in poll.run([], [])
    assert "both a signal and a request" in poll.run(["add"], ["add"])
    assert "1 to 128 bytes" in poll.run(["n" * 129], [])
    assert "expected a list" in poll.run("add", [])


def test_a_message_that_a_loser_took_is_not_lost(app: TestApp) -> None:
    @app.task
    async def restart(task: AsyncTask, is_first: bool) -> str:
        wait = asyncio.create_task(task.receive("inbox", signals=["b", "a"]))
        if is_first:
            await task.sleep("nap", "1m")
            task.continue_as_new(False)
        return (await wait).name

    run = restart.submit(True)
    run.signal("a")
    run.signal("b")
    app.advance("1m")
    assert (run.result(), warnings_of(run)) == ("a", [])


def test_a_request_with_start_can_be_resumed_after_a_timeout(app: TestApp) -> None:
    @app.task
    def slow(task: Task, reads: bool = True) -> None:
        if reads:
            task.sleep("nap", "1h")
            task.request("price").reply(Item(7))

    keyed = slow.options(key="bob")
    invalid: list[dict[str, Any]] = [{"timeout": "soon"}, {"request_key": ""}, {"value": "v" * 65_535}]
    for options in invalid:
        with pytest.raises(BadValue):
            keyed.request_with_start("price", **options)
    with pytest.raises(BadValue, match="request_with_start needs a key"):
        slow.request_with_start("price")
    assert not list(app.runs(task="slow"))
    with pytest.raises(TimeoutError) as timeout:
        keyed.request_with_start("price", timeout=0)
    [key] = re.findall(r"request_key='(\w+)'", str(timeout.value))
    app.advance("2h")
    assert keyed.request_with_start("price", request_key=key, kind=Item) == Item(7)
    assert len(list(app.runs(task="slow"))) == 1
    with pytest.raises(RequestUnanswered):
        keyed.request_with_start("price", call=slow.call(False))


@pytest.mark.parametrize(("sent", "warnings"), [("abc", []), ("bac", ["message_overtaken"])])
def test_a_race_warns_only_if_its_winner_is_not_the_oldest(
    app: TestApp, caplog: pytest.LogCaptureFixture, sent: str, warnings: list[str]
) -> None:
    @app.task(name=f"race-{sent}")
    async def race(task: AsyncTask) -> None:
        waits = [asyncio.create_task(task.signal(name)) for name in "abc"]
        for loser in (await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED))[1]:
            loser.cancel()
        await task.sleep("rest", "1d")

    run = race.options(delay="1s").submit()
    for name in sent:
        run.signal(name)
    app.advance("1m")
    assert warnings_of(run) == warnings
    app.advance("1d")
    until(lambda: caplog.text.count("list both names in one `receive`") == len(warnings))  # logged after the finish
