"""The `suspend` that goes with a run's only wait, driven by hand so that every interleaving is exact."""

import contextlib
from types import SimpleNamespace

import pytest
from flowfabric.runtime.machine import invocation as invocation_module
from flowfabric.runtime.machine.invocation import Invocation
from flowfabric.runtime.machine.operations import Request
from test_invocation import FakeHost, signal, step


class SuspendingHost(FakeHost):
    group_commands = staticmethod(contextlib.nullcontext)
    is_notified = False

    def may_suspend_early(self, invocation):
        return True

    def note_suspended(self, invocation):
        self.is_notified = True


def start_invocation(host, wait):
    invocation = Invocation({"run": "1.a", "lease": "lease"}, host)
    invocation.driver = SimpleNamespace(
        notify=lambda: None, patience_s=lambda branch: 0, has_timeouts=lambda: False, save_timeouts=lambda: False
    )
    invocation.open(wait)
    invocation.advance()
    return invocation


def open_wait():
    host, wait = SuspendingHost(), signal("paid")
    invocation = start_invocation(host, wait)
    assert host.sent() == [("wait", "paid"), ("suspend", "paid")]
    assert host.fields()[1]["children"] > 1, "a child that the task doesn't await must not wake the run"
    return invocation, host, wait


@pytest.mark.parametrize(("sleep_ms", "commands"), [(1, ["wait"]), (60_000, ["wait", "suspend"])])
def test_a_run_with_a_long_history_lingers_only_for_a_short_sleep(sleep_ms, commands, monkeypatch) -> None:
    monkeypatch.setattr(invocation_module, "LINGER_MIN_STEPS", 1)
    monkeypatch.setattr(invocation_module, "LINGER_S_PER_STEP", 0.1)
    host, wait = SuspendingHost(), Request("sleep", "nap", "", "wait", {"duration_ms": sleep_ms})
    host.may_linger, wait.sleep_ms = lambda: True, sleep_ms
    start_invocation(host, wait)
    assert [command for command, _ in host.sent()] == commands


def test_a_run_that_is_claimed_again_before_the_result_arrives_is_not_lost() -> None:
    invocation, host, _ = open_wait()
    invocation.lose()
    host.answer(step=step("paid", "signal"))
    host.answer()
    assert (invocation.is_suspended, invocation.is_lost, host.is_notified, host.sent()) == (True, False, True, [])


def test_a_loss_takes_effect_if_the_run_was_not_suspended() -> None:
    invocation, host, _ = open_wait()
    invocation.lose()
    host.answer(step=step("paid", "signal", 1))
    host.answer(stay=True)
    assert (invocation.is_suspended, invocation.is_lost) == (False, True)


def test_an_unread_signal_is_delivered_without_a_suspension() -> None:
    invocation, host, wait = open_wait()
    host.answer(step=step("paid", "signal", 1))
    host.answer(stay=True)
    invocation.advance()
    assert (wait.is_closed, invocation.is_ended) == (True, False)


def test_an_ordinary_suspension_follows_if_the_server_rejects_the_name() -> None:
    invocation, host, _ = open_wait()
    host.answer(step=step("paid", "signal"))
    host.answer(error={"code": "invalid_input", "field": "name"})
    invocation.advance()
    assert host.sent() == [("suspend", "")]
