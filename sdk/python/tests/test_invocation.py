"""The invocation's state machine, driven by hand without a server, so that every interleaving is exact."""

import json
from collections.abc import Callable
from typing import Any

from flowfabric import CancelAsked
from flowfabric._encryption.keyring import NO_KEYS
from flowfabric.runtime.machine.history import History, HistoryCache, Step
from flowfabric.runtime.machine.invocation import Invocation
from flowfabric.runtime.machine.operations import Children, ChildStart, FunctionStep, Operation, Request
from flowfabric.runtime.protocol.commands import Command, Emit


class FakeHost:
    keys = NO_KEYS
    grace_s = 30.0

    def __init__(self) -> None:
        self.commands: list[Command] = []
        self.refreshes = 0

    def send(self, command: Command) -> None:
        self.commands.append(command)

    def send_event(self, lease: str, source: object, value: str, new_command: Callable[[], Emit]) -> None: ...
    def watch(self, invocation: Invocation) -> None: ...
    def forget(self, invocation: Invocation) -> None: ...
    def delay_undos(self, invocation: Invocation) -> None: ...

    def refresh(self, invocation: Invocation) -> None:
        self.refreshes += 1

    def may_linger(self) -> bool:
        return False

    def sent(self) -> list[tuple[str, str]]:
        return [(fields["type"], fields.get("name", "")) for fields in self.fields()]

    def fields(self) -> list[dict[str, Any]]:
        return [json.loads(command.text()) for command in self.commands]

    def answer(self, **result: Any) -> None:
        self.commands.pop(0).on_result(result)


def step(name: str, kind: str, seq: int = 0, **more: Any) -> dict[str, Any]:
    return {"name": name, "kind": kind, "state": "completed" if seq else "waiting", "seq": seq, **more}


def resume(*steps: dict[str, Any], **claim: Any) -> tuple[Invocation, FakeHost]:
    host = FakeHost()
    invocation = Invocation({"run": "1.a", "lease": "lease", **claim}, host)
    for fields in steps:
        invocation.history.record(Step(fields))
    return invocation, host


def signal(name: str) -> Request:
    return Request("signal", name, "", "wait", {"signal": name})


def open_all(invocation: Invocation, *operations: Operation) -> None:
    for operation in operations:
        invocation.open(operation)


def test_outcomes_are_delivered_one_at_a_time_in_the_order_of_seq() -> None:
    invocation, _ = resume(step("a", "signal", 2), step("b", "signal", 1))
    a, b = signal("a"), signal("b")
    open_all(invocation, a, b)
    assert (invocation.advance(), a.is_closed, b.is_closed) == (0, False, True)
    assert (invocation.advance(), a.is_closed) == (0, True)


def test_the_loser_of_a_saved_race_is_withdrawn_and_never_started() -> None:
    invocation, host = resume(step("timer", "signal", 1))
    slow, following = FunctionStep("slow", "", ()), FunctionStep("following", "", ())
    open_all(invocation, slow, signal("timer"))
    invocation.advance()
    invocation.abandon(slow)
    invocation.open(following)
    invocation.advance()
    assert (slow.must_execute, following.must_execute, host.sent()) == (False, False, [("withdraw", "slow")])
    host.answer(step=step("slow", "step", 2, state="withdrawn"))
    invocation.advance()
    assert following.must_execute


def test_an_outcome_waits_for_the_gap_before_it() -> None:
    invocation, host = resume(step("timer", "signal"))
    timer, work = signal("timer"), FunctionStep("work", "", ())
    open_all(invocation, timer, work)
    invocation.advance()
    assert invocation.end_execution(work)
    work.save(invocation, "7", 0)
    host.answer(saved=True, step=step("work", "step", 2))
    assert (invocation.advance(), invocation.advance(), work.is_closed, host.refreshes) == (None, None, False, 1)
    invocation.receive_steps([Step(step("timer", "signal", 1))], is_refresh=True)
    invocation.advance()
    assert (timer.is_closed, work.is_closed) == (True, False)


def test_a_late_response_does_not_reopen_a_finished_wait() -> None:
    invocation, host = resume()
    wait = signal("go")
    invocation.open(wait)
    invocation.advance()
    invocation.receive_steps([Step(step("go", "signal", 1, value=5))])
    host.answer(step=step("go", "signal"))
    invocation.advance()
    assert wait.step.value(int, "go") == 5


def test_a_run_is_suspended_only_after_its_steps_are_saved() -> None:
    invocation, host = resume(step("go", "signal"))
    work = FunctionStep("work", "", ())
    open_all(invocation, signal("go"), work)
    invocation.advance()
    invocation.advance()
    invocation.end_execution(work)
    work.save(invocation, "7", 0)
    invocation.advance()
    assert host.sent() == [("save_step", "work")]
    host.answer(saved=True, step=step("work", "step", 1))
    invocation.advance()
    invocation.advance()
    assert (host.sent(), host.fields()[0]["after"]) == ([("suspend", "")], 1)


def test_a_cancellation_request_is_raised_at_the_same_place_after_that_wait_has_finished() -> None:
    def pack() -> Children:
        return Children("pack", {"": ({}, "{}")})

    invocation, host = resume(step("pack", "child"), cancel_requested="unwanted")
    first = pack()
    invocation.open(first)
    invocation.advance()
    assert (host.sent(), first.is_closed) == ([("deliver_cancel", "")], False)
    saved = step("cancel requested", "step", 1, key="pack//0", state="failed")
    host.answer(steps=[saved])
    invocation.advance()
    later, _ = resume(saved, step("pack", "child", 2), cancel_requested="unwanted")
    second = pack()
    later.open(second)
    later.advance()
    assert [(one.is_closed, type(one.error)) for one in (first, second)] == [(True, CancelAsked)] * 2


def test_starting_a_child_returns_before_any_other_outcome() -> None:
    invocation, host = resume(step("go", "signal", 1))
    go, start = signal("go"), ChildStart("child", "", {}, "{}")
    open_all(invocation, go, start)
    assert (invocation.advance(), go.is_closed) == (None, False)
    host.answer(step=step("child", "child", child="1.b"))
    invocation.advance()
    assert (start.is_closed, go.is_closed) == (True, False)


def test_a_cached_history_is_dropped_when_its_id_changes_and_cannot_be_modified() -> None:
    cache, history = HistoryCache(), History()
    history.id = "one"
    history.record(Step(step("big", "step", 1, value=["x" * 40_000])))
    history.record(Step(step("go", "signal")))
    history.steps["big", ""].value(Any, "big").clear()
    cache.put("1.a", history)
    assert cache.take("1.a", "one") is history
    assert [len(one.value(Any, "big")) for one in history.steps.values()] == [1]
    cache.put("1.a", history)
    assert cache.take("1.a", "two") is None
