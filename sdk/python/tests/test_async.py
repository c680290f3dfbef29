"""Async tasks: branches run concurrently, and nothing is lost when the run is suspended."""

import asyncio
import time

import pytest
from flowfabric import App, AsyncTask, CancelAsked, FlowFabricError, RunCancelled, RunFailed, StepFailed, Task, TestApp

app = App("never-opened.db")
done: list[str] = []


@pytest.fixture(autouse=True)
def forget() -> None:
    done.clear()


async def note(what: str) -> str:
    await asyncio.sleep(0.01)
    done.append(what)
    return what


def plain(what: str) -> str:
    done.append(what)
    return what


@app.task()
async def order(task: AsyncTask, name: str) -> str:
    first = await task.step("first", note, f"charge {name}")
    await task.sleep("cool-off", "3d")
    return first + await task.step("second", plain, ", mail")


def test_steps_and_a_sleep(flowfabric_app: TestApp) -> None:
    run = order.submit("Ann")
    flowfabric_app.advance(days=2)
    assert done == ["charge Ann"]
    flowfabric_app.advance(days=1)
    assert run.result() == "charge Ann, mail"
    assert done == ["charge Ann", ", mail"]


@app.task()
async def together(task: AsyncTask) -> list[str]:
    async def slow(i: int) -> str:
        for part in range(3):  # a branch that goes from step to step while others wait
            await task.options(key=f"{i}.{part}").step("work", note, f"{i}.{part}")
        return f"{i}"

    async def waits(hours: int) -> str:
        await task.options(key=hours).sleep("nap", f"{hours}h")
        return f"{hours}h"

    return list(await asyncio.gather(slow(1), waits(2), slow(2), waits(3), waits(1)))


def test_branches_wait_at_the_same_time(flowfabric_app: TestApp) -> None:
    run = together.submit()
    began = flowfabric_app.now
    flowfabric_app.advance("3h")
    assert run.result() == ["1", "2h", "2", "3h", "1h"]
    assert sorted(done) == ["1.0", "1.1", "1.2", "2.0", "2.1", "2.2"]
    assert (flowfabric_app.now - began).total_seconds() == 3 * 3600


@app.task()
async def agree(task: AsyncTask, people: list[str]) -> dict[str, bool]:
    answers = await asyncio.gather(*(task.approval(name, "Ship it?", timeout="2d") for name in people))
    return dict(zip(people, answers, strict=True))


def test_people_are_asked_at_the_same_time(flowfabric_app: TestApp) -> None:
    run = agree.submit(["ann", "bob", "eve"])
    flowfabric_app.advance("1h")
    waits = flowfabric_app.client.call("list_waits", questions=True).body["waits"]
    assert sorted(wait["step"]["name"] for wait in waits) == ["ann", "bob", "eve"]
    run.approve("eve")
    run.reject("ann")
    flowfabric_app.advance("1h")
    run.approve("bob")
    assert run.result() == {"ann": False, "bob": True, "eve": True}


@app.task()
def resize(task: Task, photo: int) -> int:
    if photo > 3:
        task.sleep("later", "1h")
    return photo * 2


@app.task()
async def album(task: AsyncTask) -> str:
    small, large, answer = await asyncio.gather(
        task.all("small", {i: resize.call(i) for i in range(4)}),
        task.all("large", {i: resize.call(i) for i in range(4, 6)}),
        task.signal("title", str),
    )
    return f"{answer}: {sum(small.values())} {sum(large.values())}"


def test_children_beside_a_signal(flowfabric_app: TestApp) -> None:
    run = album.submit()
    flowfabric_app.advance("2h")
    run.signal("title", "Summer")
    assert run.result() == "Summer: 12 18"


@app.task(retries=1)
async def fails(task: AsyncTask) -> str:
    async def refuses() -> None:
        done.append("try")
        raise ValueError("no")

    try:
        await asyncio.gather(task.step("refuses", refuses), task.step("works", note, "worked"))
    except StepFailed as failed:
        return failed.category
    return ""


def test_a_failed_step_loses_nothing_beside_it(flowfabric_app: TestApp) -> None:
    run = fails.submit()
    flowfabric_app.advance("1h")
    assert run.result() == "ValueError"
    assert sorted(done) == ["try", "try", "worked"]


@app.task()
async def hangs(task: AsyncTask) -> None:
    async def hang() -> None:
        done.append("begun")
        await asyncio.sleep(1000)

    try:
        await task.step("hang", hang)
    except asyncio.CancelledError:
        done.append("cancelled")
        raise


def test_a_cancelled_run_is_heard_of_at_once(flowfabric_app: TestApp) -> None:
    run = hangs.submit()
    while not done:  # the run is active before its function starts
        time.sleep(0.01)
    run.cancel()
    over = time.monotonic() + 10
    while "cancelled" not in done and time.monotonic() < over:
        time.sleep(0.01)
    assert done == ["begun", "cancelled"]


@app.task()
async def cleans_up(task: AsyncTask) -> None:
    try:
        await asyncio.gather(task.sleep("rest", "9d"), task.signal("shipped"), task.step("charge", note, "charge"))
    except CancelAsked as asked:
        await task.options(cleanup=True).sleep("think", "1h")
        await task.options(cleanup=True).step("refund", note, f"refund: {asked.reason}")
        raise


def test_who_is_asked_to_end_cleans_up(flowfabric_app: TestApp) -> None:
    run = cleans_up.submit()
    flowfabric_app.advance("1h")
    run.cancel("unwanted", ask=True)
    flowfabric_app.advance("2h")
    with pytest.raises(RunCancelled, match="unwanted"):
        run.result()
    assert done == ["charge", "refund: unwanted"]


@app.task()
async def swallows(task: AsyncTask) -> str:
    try:
        await task.sleep("pause", "1h")
    except asyncio.CancelledError:
        return "too early"
    return "in time"


def test_swallowed_cancellation_does_no_harm(flowfabric_app: TestApp) -> None:
    run = swallows.submit()
    flowfabric_app.advance("2h")
    assert run.result() == "in time"


@app.task()
async def blocks(task: AsyncTask) -> int:
    return resize.run(1)


@app.task()
async def waits_for_a_run(task: AsyncTask) -> int:
    return await resize.submit(2)


def test_runs_are_awaited(flowfabric_app: TestApp) -> None:
    with pytest.raises(RunFailed, match=r"use `await resize\.submit"):
        blocks.run()
    assert waits_for_a_run.run() == 4

    async def from_outside() -> list[int]:
        return list(await asyncio.gather(*(resize.submit(i) for i in range(3))))

    assert asyncio.run(from_outside()) == [0, 2, 4]


@app.task()
def forgets(task: Task) -> str:
    return task.step("note", note, "x")  # type: ignore[return-value]


def test_an_async_step_needs_an_async_task(flowfabric_app: TestApp) -> None:
    with pytest.raises(RunFailed, match="define the task with `async def`"):
        forgets.run()
    with pytest.raises(FlowFabricError):
        resize.run("x")  # type: ignore[arg-type]


@app.task()
async def race(task: AsyncTask) -> str:
    waits = {asyncio.create_task(task.signal(name)): name for name in "ab"}
    ended, others = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
    for other in others:
        other.cancel()
    winner = "".join(sorted(waits[wait] for wait in ended))
    await task.step(f"do {winner}", plain, winner)
    for hour in range(5):
        await task.options(key=hour).sleep("rest", "1h")
    return winner


@pytest.mark.parametrize(("first", "second"), ["ab", "ba"])
def test_a_race_keeps_its_winner(flowfabric_app: TestApp, first: str, second: str) -> None:
    run = race.submit()
    for name in (first, second):
        flowfabric_app.advance("1m")
        run.signal(name)
    flowfabric_app.advance("1d")
    assert (run.result(), done) == (first, [first])


def test_a_close_race_has_one_winner(flowfabric_app: TestApp) -> None:
    run = race.options(delay="1m").submit()
    run.signal("b")
    run.signal("a")
    flowfabric_app.advance("1d")
    assert done == [run.result()]
    assert done in (["a"], ["b"])


def declines() -> None:
    done.append("try")
    raise ValueError("card declined")


@app.task(retries=2)
async def grouped(task: AsyncTask, fails: bool) -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(task.options(retries=0).step("pay", declines) if fails else task.signal("never"))


def test_a_task_group_hides_nothing(flowfabric_app: TestApp) -> None:
    failing, asked = grouped.submit(True), grouped.submit(False)
    flowfabric_app.advance(0.1)
    assert failing.state == "failed"  # and not retried
    with pytest.raises(RunFailed, match=r"^\S*StepFailed: pay: ValueError: card declined") as caught:
        failing.result()
    assert caught.value.category == "StepFailed"
    asked.cancel("unwanted", ask=True)
    flowfabric_app.advance("1h")
    assert asked.state == "cancelled"
