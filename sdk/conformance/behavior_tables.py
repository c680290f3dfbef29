#!/usr/bin/env python3
"""Checks each row of the behavior tables with each saga driver (README.md). Needs only Python and ff-server."""

import asyncio
import sys

from saga_generator import HASTY, Node
from saga_play import BACKOFF_MS, Play, catch, check_drivers, child, effect, expect, parallel, row, saga, signal, throw
from saga_programs import FINAL_STATUSES

NOTICE_S = 2.5  # a worker hears of a request within two seconds; on a busy machine the check is only weaker


# ---- other branches, when the task function ends ----


@row("concurrent")
async def raising_saves_running_steps_and_starts_no_more(play: Play) -> None:
    await play.submit(parallel([effect("charge"), effect("ship")], [signal("go"), throw()]), holding=("charge",))
    await play.records("start", "charge")
    await play.signal("go")
    await play.records("error", "throw")
    await asyncio.sleep(NOTICE_S)
    expect(await play.status(), "running")
    play.release("charge")
    await play.ends("retrying", "charge")
    expect((await play.steps()).get("charge"), "completed")


@row("concurrent", prefix=HASTY)
async def raising_interrupts_a_step_after_the_grace_period_and_its_late_result_counts(play: Play) -> None:
    await play.submit(parallel([effect("charge", blocking=True)], [signal("go"), throw()]), holding=("charge",))
    await play.records("start", "charge")
    await play.signal("go")
    await play.reaches("retrying")
    expect((await play.steps()).get("charge"), "interrupted")
    play.release("charge")
    await play.lists("charge", "completed")


async def cancel_trip(play: Play, oldest_wait: str, slow_step: str) -> None:
    """With the rule "once", the branch with the oldest wait cleans up first, so this fixes the order of the waits."""
    flight, hotel = saga("a", effect("flight"), signal("x")), saga("b", effect("room"), effect("spa"), signal("y"))
    await play.submit(parallel([flight], [hotel]), holding=(slow_step, "undo spa"))
    await play.lists(oldest_wait)
    play.release(slow_step)
    await play.reaches("awaiting_signal")
    await play.cancel()


@row("concurrent")
async def raising_the_cancellation_lets_other_cleanup_finish(play: Play) -> None:
    await cancel_trip(play, oldest_wait="x", slow_step="spa")
    await play.records("end", "undo flight")
    await asyncio.sleep(NOTICE_S)
    play.release("undo spa")
    await play.ends("cancelled", "flight", "room", "spa", "undo flight", "undo room", "undo spa")


@row("concurrent")
async def a_slow_cleanup_of_the_oldest_wait_skips_no_other_cleanup(play: Play) -> None:
    await cancel_trip(play, oldest_wait="y", slow_step="flight")
    await play.records("start", "undo spa")
    await asyncio.sleep(NOTICE_S)
    play.release("undo spa")
    await play.ends("cancelled", "flight", "room", "spa", "undo flight", "undo room", "undo spa")


@row("concurrent")
async def catching_the_error_lets_other_branches_continue(play: Play) -> None:
    branches = parallel([effect("charge"), effect("ship")], [effect("reserve", failures=1)])
    await play.submit(catch(branches), signal("done"), holding=("charge",))
    await play.lists("done")
    play.release("charge")
    await play.lists("ship", "completed")
    await play.signal("done")
    await play.ends("completed", "charge", "reserve", "ship")


@row("concurrent")
async def returning_saves_running_steps_and_withdraws_waits(play: Play) -> None:
    await play.submit(parallel([effect("charge")], [signal("paid")], [signal("go")], join="first"), holding=("charge",))
    await play.records("start", "charge")
    await play.signal("go")
    await play.records("commit", "top")
    if not play.abandons_branches:
        play.release("charge")
    await play.ends("completed", "charge")
    expect((await play.steps()).get("charge"), "interrupted" if play.abandons_branches else "completed")


@row("concurrent", moves_clock=True)
async def a_failing_group_saves_threads_and_the_next_attempt_reopens_waits(play: Play) -> None:
    branches = [effect("charge", blocking=True)], [signal("paid")], [signal("go"), throw()]
    await play.submit(parallel(*branches, join="group"), holding=("charge",))
    await play.records("start", "charge")
    await play.signal("go")
    await play.records("error", "throw")
    play.release("charge")
    await play.reaches("retrying")
    await play.stage.advance(BACKOFF_MS)
    await play.signal("paid")
    await play.ends("completed", "charge")


# ---- a cancellation request, by the state of the run ----


@row()
async def a_run_that_never_started_is_cancelled_at_once(play: Play) -> None:
    await play.submit(effect("charge"), queue="unserved")
    await play.cancel()
    expect((await play.status(), play.ids("invoke")), ("cancelled", []))


async def check_wait(play: Play, wait: Node, status: str) -> None:
    await play.submit(effect("charge"), wait, effect("ship"))
    await play.reaches(status)
    await play.cancel()
    await play.ends("cancelled", "charge", "undo charge")


@row()
async def a_sleep_raises(play: Play) -> None:
    await check_wait(play, {"op": "sleep", "id": "nap", "ms": 86_400_000}, "sleeping")


@row()
async def a_signal_wait_raises(play: Play) -> None:
    await check_wait(play, signal("paid"), "awaiting_signal")


@row()
async def an_approval_raises(play: Play) -> None:
    await check_wait(play, {"op": "approval", "id": "review"}, "awaiting_approval")


@row()
async def the_signal_of_a_cancelled_wait_stays_available(play: Play) -> None:
    again = signal("paid", cleanup=True, id="paid again")
    await play.submit(effect("charge"), catch(signal("paid")), again, holding=("charge",))
    await play.records("start", "charge")
    await play.signal("paid")
    await play.cancel()
    play.release("charge")
    await play.ends("completed", "charge")
    await play.lists("cancel requested")


@row()
async def a_retrying_step_raises_without_another_attempt(play: Play) -> None:
    await play.submit(effect("charge"), effect("ship", retries=1, failures=1))
    await play.reaches("retrying")
    await play.cancel()
    await play.ends("cancelled", "charge", "ship", "undo charge")


@row("concurrent")
async def a_throttled_step_raises_without_an_attempt(play: Play) -> None:
    limits = [f"single:{play.program}"]
    await play.submit(effect("occupy", limits=limits), holding=("occupy",))
    await play.records("start", "occupy")
    await play.submit(effect("charge"), effect("ship", limits=limits))
    await play.reaches("throttled")
    await play.cancel()
    await play.ends("cancelled", "occupy", "charge", "undo charge")


@row("concurrent", prefix=HASTY)  # the step of a synchronous task occupies the thread that would raise
async def a_step_that_outlasts_the_grace_period_is_interrupted_and_raises(play: Play) -> None:
    await play.submit(effect("charge"), effect("ship"), holding=("ship",))
    await play.records("start", "ship")
    await play.cancel()
    await play.ends("cancelled", "charge", "ship", "undo charge")
    expect((await play.steps()).get("ship"), "interrupted")


@row()
async def a_running_step_is_saved_and_the_next_one_raises(play: Play) -> None:
    await play.submit(effect("charge"), effect("ship"), holding=("charge",))
    await play.records("start", "charge")
    await play.cancel()
    play.release("charge")
    await play.ends("cancelled", "charge", "undo charge")


@row("concurrent")
async def a_running_step_is_saved_before_the_wait_beside_it_raises(play: Play) -> None:
    await play.submit(parallel([effect("charge")], [signal("paid")]), holding=("charge",), eager=True)
    await play.records("start", "charge")
    await play.cancel()
    await asyncio.sleep(NOTICE_S)
    expect(play.ids("start"), ["charge"])
    play.release("charge")
    await play.ends("cancelled", "charge", "undo charge")
    expect((await play.steps()).get("charge"), "completed")


@row()
async def a_run_completes_if_its_last_step_was_running(play: Play) -> None:
    await play.submit(effect("charge"), holding=("charge",))
    await play.records("start", "charge")
    await play.cancel()
    play.release("charge")
    await play.ends("completed", "charge")


@row()
async def a_run_between_attempts_is_invoked_at_once(play: Play) -> None:
    await play.submit(effect("charge"), throw(), effect("ship"))
    await play.reaches("retrying")
    await play.cancel()
    await play.ends("cancelled", "charge", "undo charge")


@row()
async def a_run_that_fails_again_is_cancelled(play: Play) -> None:
    await play.submit(throw(attempts=9), policy={"retry_policy": {"max_retries": 5}})
    await play.reaches("retrying")
    await play.cancel()
    await play.ends("cancelled")
    expect(play.ids("error"), ["throw", "throw"])


@row(moves_clock=True)
async def a_run_with_steps_is_retried_until_it_receives_the_request(play: Play) -> None:
    await play.submit(effect("charge"), throw(attempts=2), effect("ship"), policy={"retry_policy": {"max_retries": 5}})
    await play.reaches("retrying")
    await play.cancel()
    await play.reaches("retrying")
    await play.stage.advance(BACKOFF_MS)
    await play.ends("cancelled", "charge", "undo charge")


@row()
async def children_are_asked_recursively_and_clean_up_first(play: Play) -> None:
    grandchild = child("courier", effect("label"), signal("collected"))
    await play.submit(effect("charge"), child("parcel", effect("pack"), grandchild))
    await play.records("end", "label")
    await play.cancel()
    await play.reaches("cancelled")
    undone = [name for name in play.ids("end") if name in ("undo label", "undo pack", "undo charge")]
    expect(undone, ["undo label", "undo pack", "undo charge"])


@row(moves_clock=True)
async def a_parent_waits_30_seconds_and_its_child_finishes_a_running_cleanup(play: Play) -> None:
    await play.submit(child("parcel", effect("pack"), signal("collected")), holding=("undo pack",))
    await play.records("end", "pack")
    await play.cancel()
    await play.records("start", "undo pack")
    await play.lists("undo pack", "running", play.run_of("parcel saga"))
    await play.stage.advance(29_000)
    await asyncio.sleep(0.2)
    expect((await play.status() in FINAL_STATUSES, "undo parcel" in play.ids("start")), (False, False))
    await play.stage.advance(1000)
    await play.reaches("cancelled")
    await play.stage.advance(400_000)
    expect(await play.status(play.run_of("parcel saga")), "running")
    play.release("undo pack")
    await play.reaches("cancelled", play.run_of("parcel saga"))


@row()
async def other_children_are_asked_when_the_parent_ends(play: Play) -> None:
    start = {"op": "start", "id": "parcel", "body": [saga("parcel saga", effect("pack"), signal("collected"))]}
    await play.submit(effect("charge"), start, signal("paid"))
    await play.records("end", "pack")
    await play.cancel()
    await play.reaches("cancelled", play.run_of("parcel saga"))
    await play.reaches("cancelled")
    expect(play.ids("end"), ["charge", "pack", "undo charge", "undo pack"])


@row(moves_clock=True)
async def a_cleanup_step_never_receives_it_and_keeps_its_retries(play: Play) -> None:
    await play.submit(effect("lock", release=True, undo_failures=1), effect("ship"), holding=("lock",))
    await play.records("start", "lock")
    await play.cancel()
    play.release("lock")
    await play.lists("undo lock", "retrying")  # a worker may keep the run during the backoff
    await play.stage.advance(BACKOFF_MS)
    await play.ends("cancelled", "lock", "undo lock", "undo lock")


@row()
async def a_later_step_runs_only_with_the_rule_once(play: Play) -> None:
    await play.submit(catch(signal("paid")), effect("remind"))
    await play.reaches("awaiting_signal")
    await play.cancel()
    await (play.ends("completed", "remind") if play.task.endswith("once") else play.ends("cancelled"))


if __name__ == "__main__":
    sys.exit(check_drivers(__doc__))
