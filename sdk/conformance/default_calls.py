"""The rules for calls outside steps: a replay doesn't repeat a submission, an event, a signal or a progress report."""

import os

from saga_generator import Node
from saga_play import HOUR_MS, Play, effect, expect, parallel, row, send, signal, sleep, throw

ROUTES = ("submit", "submit_many", "publish", "signal", "signal_with_start")
MAX_STEPS = 10_000
ABSENT = {"version": "absent"}  # makes a driver skip a node


async def start(play: Play, mail: Node, *rest: Node) -> None:
    """Returns when the run has sent the mail and is suspended."""
    if mail["via"] == "signal":
        await play.stage.request("runs", {"task": "mailbox", "key": play.program, "input": {"program": play.program}})
    await play.submit(mail, signal("first"), signal("second"), *rest)
    await play.reaches("awaiting_signal")


async def replay_twice(play: Play) -> None:
    await play.resume("first")
    await play.resume("second")
    await play.reaches("completed")


def expect_same_results(play: Play, node: Node) -> None:
    first, *replayed = play.results(node)
    expect(replayed, [first] * max(len(replayed), 1))


@row("_all", each=ROUTES)
async def a_replayed_call_is_not_sent_and_returns_its_first_result(play: Play, via: str) -> None:
    await start(play, mail := send("a", "b", via=via))
    await replay_twice(play)
    await play.delivers("a", "b", via=via)
    expect_same_results(play, mail)
    expect(sorted(await play.steps()), ["first", "second"])


@row("_all", each=ROUTES)
async def equal_calls_are_each_sent_once(play: Play, via: str) -> None:
    await start(play, mail := send("a", "a", via=via), send("a", via=via, id="again"), signal("third"))
    await play.resume("first")
    await play.resume("second")
    await play.resume("third")
    await play.reaches("completed")
    await play.delivers("a", "a", "a", via=via)
    expect_same_results(play, mail)


@row("_all", each=ROUTES)
async def a_timestamp_does_not_make_a_call_new(play: Play, via: str) -> None:
    await start(play, mail := send("a", "b", via=via, stamped=True))
    await replay_twice(play)
    await play.delivers("a", "b", via=via)
    expect_same_results(play, mail)


@row("_all")
async def a_call_after_the_last_step_is_sent_once(play: Play) -> None:
    await play.submit(signal("first"), signal("second"), send("a"))
    await replay_twice(play)
    await play.delivers("a")


@row("concurrent_all")
async def calls_in_concurrent_branches_are_each_sent_once(play: Play) -> None:
    branches = [[send(f"{name} before"), effect(name), send(f"{name} after")] for name in "abc"]
    await play.submit(parallel(*branches), signal("first"), signal("second"))
    await replay_twice(play)
    await play.delivers(*(f"{name} {moment}" for name in "abc" for moment in ("before", "after")))


@row("_all", each=("plain", "stamped", "keyed"))
async def a_loop_over_changed_rows_sends_only_the_new_rows(play: Play, form: str) -> None:
    await start(play, mail := send("a", "b", "c", varies=True) | {form: True})
    play.change(mail, rows=["d", "c", "a"])
    await replay_twice(play)
    await play.delivers("a", "b", "c", "d")
    before, *_, after = play.results(mail)
    expect(after[1:], [before[2], before[0]])


@row("_all")
async def a_call_with_another_key_is_new(play: Play) -> None:
    await start(play, mail := send("a", varies=True, keyed=True))
    play.change(mail, rows=["b"])
    await replay_twice(play)
    await play.delivers("a", "b")


@row("_all", each=("uncaught", "caught"))
async def a_single_call_that_has_changed_fails_the_run(play: Play, handling: str) -> None:
    await start(play, mail := send("a", varies=True, ignores_errors=handling == "caught"))
    play.change(mail, rows=["b"])
    await play.signal("second")
    await play.signal("first")
    await play.reaches("failed")
    await play.delivers("a")


@row("_all")
async def one_of_several_calls_that_has_changed_fails_the_run(play: Play) -> None:
    await start(play, mail := send("a", "b", varies=True))
    play.change(mail, stamped=True)
    await play.signal("second")
    await play.signal("first")
    await play.reaches("failed")
    await play.delivers("a", "b")


@row("_all")
async def a_date_of_any_age_does_not_make_a_call_new(play: Play) -> None:
    rows = ["a 2020-01-01T00:00:00Z", "b 2020-01-01T00:00:00Z"]
    await start(play, mail := send(*rows, id="mail", varies=True))
    play.change(mail, rows=[text.replace("2020", "2021") for text in rows])
    await replay_twice(play)
    await play.delivers(*rows)


@row("_all", moves_clock=True)
async def a_job_without_steps_sends_its_calls_in_each_attempt(play: Play) -> None:
    await play.submit(send("a"), throw())
    await play.elapses_until("completed")
    await play.delivers("a", "a")
    expect(await play.steps(), {})


@row("_all", moves_clock=True)
async def an_automatic_retry_repeats_no_call(play: Play) -> None:
    await play.submit(send("before"), effect("charge"), send("after"), throw())
    await play.elapses_until("completed")
    await play.delivers("before", "after")


@row("concurrent_all", moves_clock=True)
async def a_call_that_is_in_flight_when_a_sibling_fails_is_sent_once(play: Play) -> None:
    await play.submit(effect("charge"), parallel([send("a")], [throw()]))
    await play.elapses_until("completed")
    await play.delivers("a")


@row("_all", each=("plain", "from_step", "fresh"))
async def a_manual_retry_repeats_only_the_calls_after_a_cleared_step(play: Play, kind: str) -> None:
    await play.submit(effect("reserve"), send("a"), effect("charge"), send("b"), effect("ship", failures=1))
    await play.reaches("failed")
    await play.post("retry", {"plain": {}, "from_step": {"from_step": "charge"}, "fresh": {"fresh": True}}[kind])
    await play.reaches("completed")
    await play.delivers("a", "b", *{"plain": "", "from_step": "b", "fresh": "ab"}[kind])


@row("_all")
async def a_replay_does_not_move_the_progress_backwards(play: Play) -> None:
    early = {"op": "progress", "id": "early", "percent": 10}
    late = {"op": "progress", "id": "late", "percent": 60, "varies": True}
    final = {"op": "progress", "id": "final", "percent": 90}
    await play.submit(early, effect("a"), late, signal("first"), signal("second"), final, signal("third"))
    await play.reaches("awaiting_signal")
    play.change(late, **ABSENT)  # like a report from a step that is saved
    await play.resume("first")
    await play.lists("second")
    await play.reaches("awaiting_signal")
    expect((await play.describe()).get("progress", {}).get("percent"), 60)
    await play.signal("second")
    await play.lists("third")
    await play.reaches("awaiting_signal")
    expect((await play.describe()).get("progress", {}).get("percent"), 90)


@row("_all", moves_clock=True)
async def a_call_is_not_repeated_after_its_key_has_expired(play: Play) -> None:
    await play.submit(mail := send("a", keyed=True), sleep("nap", 50 * HOUR_MS))
    await play.records("deliver", "a")
    await play.reaches("sleeping")
    await play.reaches("completed", play.results(mail)[0][0])
    await play.pass_hours(50)
    await play.reaches("completed")
    await play.delivers("a")


if os.environ.get("FF_SOAK"):

    @row("sequential_all")
    async def records_do_not_count_toward_the_step_limit(play: Play) -> None:
        steps = [effect(str(number)) for number in range(MAX_STEPS - 2)]
        await play.submit(send("a"), *steps, send("b"), signal("first"), send("c"), signal("second"))
        await play.signal("first")
        for step in steps[::500]:  # the patience applies to each stretch
            await play.records("end", step["id"])
        await play.records("result", "send c")
        await play.reaches("awaiting_signal")
        await play.signal("second")
        await play.reaches("completed")
        await play.delivers("a", "b", "c")

    @row("sequential_all")
    async def thousands_of_calls_are_each_sent_once(play: Play) -> None:
        rows = [str(number) for number in range(5000)]
        await start(play, send(*rows, via="submit_many"))
        await replay_twice(play)
        await play.delivers(*rows)
