"""The rules for work that a task doesn't await, and for the waits that lose a race."""

from typing import Any

from saga_generator import Node
from saga_play import HOUR_MS, Play, catch, child, effect, expect, row, signal


def forget(*body: Node) -> Node:
    return {"op": "forget", "id": "forget", "body": body}


def race(name: str, **fields: Any) -> Node:
    return {"op": "race", "id": name, "name": "paid", "ms": HOUR_MS, **fields}


async def release_after_return(play: Play, step: str) -> None:
    await play.records("start", step)
    await play.records("commit", "top")
    play.release(step)


@row("concurrent_all")
async def a_forgotten_branch_is_finished(play: Play) -> None:
    await play.submit(forget(effect("charge"), effect("ship")), effect("thank"), holding=["charge"])
    await release_after_return(play, "charge")
    await play.ends("completed", "charge", "ship", "thank")
    expect(set((await play.steps()).values()), {"completed"})


@row("concurrent_all")
async def the_failure_of_a_forgotten_step_fails_the_run(play: Play) -> None:
    await play.submit(forget(effect("charge", failures=1)), effect("thank"), holding=["charge"])
    await release_after_return(play, "charge")
    await play.ends("failed", "charge", "thank")


@row("concurrent_all", moves_clock=True)
async def a_forgotten_step_keeps_its_retries(play: Play) -> None:
    await play.submit(forget(effect("charge", failures=1, retries=1)), effect("thank"))
    await play.elapses_until("completed")
    expect(sorted(play.ids("end")), ["charge", "thank"])


@row("concurrent_all", each=("completed", "failed"))
async def a_forgotten_child_decides_whether_the_run_is(play: Play, status: str) -> None:
    parcel = child("parcel", effect("pack", failures=int(status == "failed")), effect("label"))
    await play.submit(forget(parcel), effect("thank"), holding=["pack"])
    await release_after_return(play, "pack")
    await play.ends(status, "thank", "pack", *["label"] * (status == "completed"))


@row("concurrent_all")
async def a_timer_that_lost_a_race_does_not_delay_the_run(play: Play) -> None:
    await play.submit(race("monday"), effect("thank"))
    await play.lists("timer monday")
    await play.signal("paid")
    await play.ends("completed", "thank")


@row("concurrent_all", moves_clock=True)
async def a_branch_starts_nothing_after_the_timeout_of_a_wait_and_the_return(play: Play) -> None:
    fulfil = forget(effect("reserve"), effect("ship"))
    await play.submit(fulfil, catch(signal("paid", timeout_ms=1000)), effect("refund"), holding=["reserve"])
    await play.records("start", "reserve")
    await play.lists("paid")
    await play.stage.advance(1000)
    await release_after_return(play, "reserve")
    await play.ends("completed", "reserve", "refund")


async def pass_monday(play: Play) -> None:
    await play.lists("timer monday")
    await play.pass_hours(1)
    await play.records("start", "remind")


@row("concurrent_all", moves_clock=True, each=("before", "after"))
async def a_new_wait_gets_the_signal_instead_of_a_loser(play: Play, moment: str) -> None:
    """The signal arrives before or after the new wait starts."""
    monday, tuesday = race("monday"), race("tuesday")
    await play.submit(monday, effect("remind"), tuesday, signal("done"), holding=["remind"])
    await pass_monday(play)
    if moment == "before":
        await play.signal("paid")
    play.release("remind")
    if moment == "after":
        await play.lists("timer tuesday")
        await play.signal("paid")
    await play.resume("done")
    await play.ends("completed", "remind")
    expect((set(play.results(monday)), set(play.results(tuesday))), ({None}, {1}))


@row("concurrent_all", moves_clock=True)
async def a_loser_that_is_read_later_gets_its_signal(play: Play) -> None:
    await play.submit(monday := race("monday", body=[effect("remind")], reads_loser=True), signal("done"))
    await pass_monday(play)
    await play.resume("paid")
    await play.resume("done")
    await play.ends("completed", "remind")
    expect(play.results(monday)[-2:], [None, 1])
