"""The runs of upgrade.py. Each case drives the last release until it calls `play.upgrade()`, and then this one."""

import asyncio
from collections.abc import Callable

from ledger import Ledger
from saga_generator import Node
from saga_play import (
    BULK_RETRY,
    HOUR_MS,
    WAITS,
    Check,
    Play,
    Row,
    bind,
    branches_of,
    catch,
    effect,
    expect,
    group,
    send,
    signal,
    sleep,
    undo,
)
from seeded_options import PATIENCE_S
from stage import Stage

LONG_BACKOFF = {"retry_policy": {"max_retries": 1, "backoff": {"type": "fixed", "delay_ms": HOUR_MS}}}
STATUSES = WAITS | {"sleep": "sleeping", "children": "awaiting_children", "backoff": "retrying"}
C_WAITS = ("sleep", "signal", "approval", "children", "backoff")
ALL = ("sequential_all", "concurrent_all")  # these tasks don't set `cancellation`
ONCE = ("sequential_once", "concurrent_once")
UNDOING = tuple(f"undoing_{task}" for task in ALL)


class Upgrading(Play):
    def __init__(self, stage: Stage, ledger: Ledger, program: str, task: str, upgraded: asyncio.Event) -> None:
        super().__init__(stage, ledger, program, task, PATIENCE_S)
        self.is_ready = False
        self._upgraded = upgraded
        self._while_stopped: Callable[[], None] = lambda: None

    async def upgrade(self, while_stopped: Callable[[], None] = lambda: None) -> None:
        self.is_ready, self._while_stopped = True, while_stopped
        await self._upgraded.wait()

    def switch_to(self, stage: Stage) -> None:
        self.stage = stage
        self._while_stopped()

    async def finish(self, *calls: str) -> None:
        """Sends the signals of ENDING, so that a new worker saves a step and then replays the run."""
        await self.resume("first")
        await self.resume("second")
        await self.ends("completed", "ship", *calls)


ENDING = (signal("first"), effect("ship"), signal("second"))


async def a_waiting_run_continues(play: Upgrading, wait: str) -> None:
    nodes: list[Node] = {
        "sleep": [sleep("nap")],
        "children": [group(branches_of("a", "b", inner=lambda name: [effect(name), sleep("nap")]))],
        "backoff": [effect("pack", retries=1, failures=1, version="old"), effect("pack", retries=1, version="new")],
    }.get(wait, [{"op": wait, "id": "answer"}])
    await play.submit(effect("charge"), *nodes, *ENDING, policy=LONG_BACKOFF)
    await play.reaches(STATUSES[wait])
    for name in "ab" * (wait == "children"):
        await play.records("end", name)
        await play.reaches("sleeping", play.run_of(name))
    await play.upgrade()
    if wait in WAITS:
        await play.answer(wait, "answer")
    await play.finish("charge", *{"children": ["a", "b"], "backoff": ["pack", "pack"]}.get(wait, []))


async def a_throttled_step_and_the_step_that_holds_its_slot_run(play: Upgrading) -> None:
    limits = [f"single:{play.program}"]
    await play.submit(effect("occupy", limits=limits), holding=["occupy"])
    await play.records("start", "occupy")
    holder = play.run
    await play.submit(effect("charge"), effect("pack", limits=limits), *ENDING)
    await play.reaches("throttled")
    await play.upgrade(lambda: play.release("occupy"))
    await play.reaches("completed", holder)
    await play.finish("occupy", "occupy", "charge", "pack")


async def change_children(play: Upgrading, names: str) -> Node:
    children = group(branches_of("a", "b", inner=lambda name: [effect(name), sleep("nap")]))
    [task] = (await play.stage.request("ops/list_tasks", {"name": play.task}))["tasks"]
    definition = task["current"]["definition"]  # an SDK's submission has it, and it shows whether the run is strict
    await play.submit(effect("charge"), children, *ENDING, undos=[undo("charge")], definition=definition)
    await play.reaches("awaiting_children")
    for name in "ab":
        await play.records("end", name)
        await play.reaches("sleeping", play.run_of(name))
    play.change(children, branches=branches_of(*names, inner=lambda name: [effect(name), sleep("nap")]))
    await play.upgrade()
    return children


async def reordered_children_return_their_own_results(play: Upgrading) -> None:
    children = await change_children(play, "ba")
    await play.finish("charge", "a", "b")
    expect(play.results(children)[-1], ["b", "a"])


async def a_changed_child_input_does_not_refund_the_order(play: Upgrading) -> None:
    children = await change_children(play, "ac")
    await play.finish("charge", "a", "b")
    expect(play.results(children)[-1], ["a", "b"])


async def a_changed_child_input_still_fails_a_strict_run(play: Upgrading) -> None:
    await change_children(play, "ac")
    await play.reaches("failed")
    await play.reaches("completed", await play.handler())
    await play.ends("failed", "charge", "a", "b", "undo charge")


async def steps_inside_atomic_do_not_refund_the_order(play: Upgrading) -> None:
    charge, pack, thank = (effect(name, atomic=True) for name in ("charge", "pack", "thank"))
    await play.submit(charge, sleep("nap"), pack, *ENDING, thank, undos=[undo("charge")])
    await play.reaches("sleeping")
    await play.upgrade()
    await play.finish("charge", "pack", "thank")
    await play.submit(charge)  # shows that the driver's transaction is real
    await play.reaches("failed")


async def a_cleanup_that_is_half_done_is_finished(play: Upgrading, marks: str) -> None:
    names = ["flight", "hotel", "car"]
    effects = [effect(name, unmarked=marks == "unmarked") for name in names]
    await play.submit(*effects, signal("paid"), holding=["undo hotel"])
    await play.reaches("awaiting_signal")
    await play.cancel()
    await play.lists("undo car", "completed")
    await play.records("start", "undo hotel")
    await play.upgrade(lambda: play.release("undo hotel"))
    await play.ends("cancelled", *names, "undo car", "undo hotel", "undo hotel", "undo flight")


async def a_declined_request_stays_declined(play: Upgrading) -> None:
    await play.submit(effect("charge"), catch(signal("paid")), sleep("nap"), effect("pack"), *ENDING)
    await play.reaches("awaiting_signal")
    await play.cancel()
    await play.reaches("sleeping")
    await play.upgrade()
    await play.finish("charge", "pack")


async def a_waiting_run_can_be_cancelled(play: Upgrading) -> None:
    await play.submit(effect("charge"), signal("paid"), effect("ship"))
    await play.reaches("awaiting_signal")
    await play.upgrade()
    await play.cancel()
    await play.ends("cancelled", "charge", "undo charge")


async def a_bulk_retry_skips_a_cancelled_run(play: Upgrading) -> None:
    await play.submit(effect("charge"), *ENDING)
    await play.reaches("awaiting_signal")
    await play.post("cancel", {})
    await play.upgrade()
    await play.expect_rejected_retry(**BULK_RETRY)
    await play.post("retry", {"force": True})
    await play.finish("charge")


async def a_bulk_retry_redoes_what_was_undone(play: Upgrading) -> None:
    pack = effect("pack", failures=1, version="old"), effect("pack", version="new")
    await play.submit(effect("charge"), *pack, *ENDING, undos=[undo("charge")])
    await play.reaches("failed")
    await play.reaches("completed", await play.handler())
    await play.upgrade()
    await play.post("retry", BULK_RETRY)
    await play.finish("charge", "pack", "undo charge", "charge", "pack")


async def a_call_without_a_record_is_sent_once_more(play: Upgrading, via: str) -> None:
    await play.submit(effect("charge"), send("a", via=via), signal("paid"), *ENDING)
    await play.reaches("awaiting_signal")
    await play.records("deliver", "a")
    sent = len(play.ids("result"))  # once in each invocation
    await play.upgrade()
    await play.signal("paid")
    await play.finish("charge")
    await play.delivers(*["a"] * (sent + 1), via=via)


async def a_waiting_c_run_continues(play: Upgrading, wait: str) -> None:
    await play.submit(task="order", queue="order", input=f"{play.program} {wait}")
    await play.reaches(STATUSES[wait])
    if wait == "children":
        await play.records("start", "child")
        await play.reaches("sleeping", (await play.stage.request(f"runs?parent={play.run}"))["runs"][0]["id"])
    await play.upgrade()
    if wait in WAITS:
        await play.answer(wait, "answer")
    await play.finish("charge", *{"children": ["child"], "backoff": ["pack", "pack"]}.get(wait, []))


def rows_for(language: str, is_strict: bool) -> list[Row]:
    def rows(check: Check, tasks: tuple[str, ...], *items: str) -> list[Row]:
        names = [task for task in tasks if "sequential" in task or language != "django"]
        variants = [[item] for item in items] or [[]]
        return [Row(" ".join([check.__name__, *v]), bind(check, v), task, False) for v in variants for task in names]

    if language == "c":  # C tasks have never had a strict mode
        return [] if is_strict else rows(a_waiting_c_run_continues, ("order",), *C_WAITS)
    if language == "django":  # a strict task fails at such a step, so no run of it is left unfinished
        return [] if is_strict else rows(steps_inside_atomic_do_not_refund_the_order, UNDOING)
    is_python = language == "python"
    lenient_tasks = ONCE + ALL * (is_python and not is_strict)  # the last release let these decline a request
    changed_input = a_changed_child_input_does_not_refund_the_order
    if is_strict and language != "go":  # Go's strict definitions have the same hash as those that replace them
        changed_input = a_changed_child_input_still_fails_a_strict_run
    return [
        *rows(a_waiting_run_continues, ALL, *STATUSES),
        *rows(a_throttled_step_and_the_step_that_holds_its_slot_run, ALL),
        *rows(reordered_children_return_their_own_results, UNDOING),
        *rows(changed_input, UNDOING),
        *rows(a_cleanup_that_is_half_done_is_finished, ALL, "marked"),
        *rows(a_cleanup_that_is_half_done_is_finished, lenient_tasks * is_python, "unmarked"),
        *rows(a_declined_request_stays_declined, lenient_tasks),
        *rows(a_waiting_run_can_be_cancelled, ALL),
        *rows(a_bulk_retry_skips_a_cancelled_run, ALL),
        *rows(a_bulk_retry_redoes_what_was_undone, UNDOING),
        *rows(a_call_without_a_record_is_sent_once_more, ALL, "publish", *["submit"] * (not is_strict)),
    ]
