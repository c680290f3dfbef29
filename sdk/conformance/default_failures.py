"""The rules for runs that fail or are cancelled: withdrawn work stays withdrawn, and a retry skips no undone step."""

import asyncio

from saga_play import BULK_RETRY, HOUR_MS, WAITS, Play, catch, child, effect, expect, row, signal, throw, undo

UNDOING = "undoing_"
MAX_UNDO_BACKOFF_MS = 900_000
ABORT_WAIT_S = 2.5  # longer than a worker waits for the result of its first settle command
FAILING_ORDER = (effect("charge"), effect("ship", failures=1))


async def finish_handler(play: Play, status: str) -> None:
    await play.reaches(status)
    await play.reaches("completed", await play.handler())


@row("_all")
async def a_caught_request_still_cancels_the_run(play: Play) -> None:
    await play.submit(effect("charge"), catch(signal("paid")), catch(effect("ship")), effect("thank"))
    await play.reaches("awaiting_signal")
    await play.cancel()
    await play.ends("cancelled", "charge", "undo charge")


@row("_all", each=("waiting", "failed"))
async def a_cancelled_run_is_retried_only_with_force(play: Play, state: str) -> None:
    await play.submit(effect("charge"), signal("paid") if state == "waiting" else effect("ship", failures=1))
    await play.reaches("awaiting_signal" if state == "waiting" else "failed")
    await play.post("cancel", {})
    await play.expect_rejected_retry(**BULK_RETRY)
    await play.expect_rejected_retry()
    await play.post("retry", {"force": True})
    await play.reaches("awaiting_signal" if state == "waiting" else "completed")


@row("_all", prefix=UNDOING)
async def a_run_that_never_started_is_not_undone(play: Play) -> None:
    await play.submit(effect("charge"), undos=[undo("charge"), undo("alert", undoes=[])], delay="1h")
    await play.post("cancel", {})
    await finish_handler(play, "cancelled")
    expect(play.ids("start"), ["undo alert"])


@row("_all", prefix=UNDOING, each=("run", "child"))
async def an_undo_follows_the_whole_call_of_a_cancelled(play: Play, caller: str) -> None:
    """An aborted call could reach its provider after the undo."""
    first = effect("charge") if caller == "run" else child("payment", effect("charge"))
    refund = undo(first["id"], op=first["op"])
    await play.submit(first, effect("ship"), holding=("charge",), undos=[refund])
    await play.records("start", "charge")
    await play.post("cancel", {})
    await asyncio.sleep(ABORT_WAIT_S)
    expect(play.ids("stop"), [])
    play.release("charge")
    await play.records("end", "charge")
    if caller == "run":  # the undo of a child is attempted again only when the clock moves
        await finish_handler(play, "cancelled")
    expect(play.ids("end")[0], "charge")


@row("_all", prefix=UNDOING, moves_clock=True)
async def an_undo_has_more_retries_than_its_task(play: Play) -> None:
    await play.submit(*FAILING_ORDER, undos=[undo("charge", undo_failures=4, default_retries=True)])
    await play.reaches("failed")
    await play.elapses_until("completed", await play.handler(), MAX_UNDO_BACKOFF_MS)
    expect(play.ids("start").count("undo charge"), 5)


@row("_all", prefix=UNDOING, moves_clock=True)
async def an_undo_keeps_its_own_retries(play: Play) -> None:
    await play.submit(*FAILING_ORDER, undos=[undo("charge", undo_failures=4)])
    await play.reaches("failed")
    await play.elapses_until("failed", await play.handler(), MAX_UNDO_BACKOFF_MS)
    expect(play.ids("start").count("undo charge"), 2)


@row("_all", prefix=UNDOING, each=("missing", "misspelled"))
async def a_retry_needs_force_if_undoes_is(play: Play, mistake: str) -> None:
    refund = undo("charge", undeclared=True) if mistake == "missing" else undo("charge", undoes=["chrage"])
    await play.submit(*FAILING_ORDER, undos=[refund])
    await finish_handler(play, "failed")
    await play.expect_rejected_retry(**BULK_RETRY)
    await play.expect_rejected_retry()
    await play.post("retry", {"force": True})
    await play.reaches("completed")


@row("_all", prefix=UNDOING)
async def a_retry_after_an_alert_needs_no_force(play: Play) -> None:
    await play.submit(*FAILING_ORDER, undos=[undo("alert", undoes=[])])
    await finish_handler(play, "failed")
    await play.post("retry", BULK_RETRY)
    await play.ends("completed", "charge", "ship", "undo alert", "ship")


@row("_all")
async def no_automatic_retry_follows_a_compensation(play: Play) -> None:
    await play.submit(effect("charge", release=True), throw())
    await play.ends("failed", "charge", "undo charge")
    await play.expect_rejected_retry()


@row("_all", moves_clock=True, each=list(WAITS))
async def an_uncaught_timeout_is_final_and_a_retry_waits_again(play: Play, op: str) -> None:
    await play.submit(effect("charge"), {"op": op, "id": "answer", "timeout_ms": HOUR_MS}, effect("ship"))
    await play.reaches(WAITS[op])
    await play.pass_hours(1)
    await play.reaches("failed")
    expect((await play.describe())["attempt"], 0)
    await play.post("retry", {})
    await play.reaches(WAITS[op])
    await play.answer(op, "answer")
    await play.ends("completed", "charge", "ship")


@row("_all", moves_clock=True)
async def the_error_that_a_task_raises_after_a_timeout_is_retried(play: Play) -> None:
    await play.submit(catch(signal("paid", timeout_ms=HOUR_MS)), throw(), effect("ship"))
    await play.reaches("awaiting_signal")
    await play.pass_hours(1)
    await play.elapses_until("completed")


@row("_all", prefix=UNDOING, moves_clock=True)
async def a_retry_that_redoes_a_step_asks_again_for_a_later_approval(play: Play) -> None:
    approval = catch({"op": "approval", "id": "review", "timeout_ms": HOUR_MS})
    await play.submit(effect("charge"), approval, effect("ship", failures=1), undos=[undo("charge")])
    await play.reaches("awaiting_approval")
    await play.pass_hours(1)
    await finish_handler(play, "failed")
    await play.post("retry", {})
    await play.ends("awaiting_approval", "charge", "ship", "undo charge", "charge")


@row("concurrent_all", moves_clock=True)
async def a_bad_item_fails_only_itself_in_a_batch(play: Play) -> None:
    rows = {"a": "completed", "bad": "failed", "b": "completed", "c": "completed"}
    items = [{"task": "bulk_mail", "queue": "sagas", "input": {"program": play.program, "row": name}} for name in rows]
    runs = (await play.stage.request("runs/batch", {"runs": items}))["runs"]
    for run, status in zip(runs, rows.values(), strict=True):
        play.run = run["id"]
        await play.elapses_until(status)
    expect(sorted(play.ids("deliver")), ["a", "b", "c"])
