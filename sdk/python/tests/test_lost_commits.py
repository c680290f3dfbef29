"""A failover to an asynchronous replica loses an acknowledged command, and the lease survives."""

import asyncio
import threading
from pathlib import Path

import pytest
from flowfabric import App, AsyncTask, Task, TestApp
from flowfabric.runtime.protocol.link import Link
from flowfabric.runtime.protocol.sender import Sender
from helpers import until


def lose_command(monkeypatch: pytest.MonkeyPatch, text: str, result: dict) -> threading.Event:
    """Acknowledges the first command that contains `text` without sending it."""
    lost, send = threading.Event(), Sender._send

    def send_others(sender, batch, claim):
        command = next((one for one in batch if text in one.text()), None)
        if command and not lost.is_set():
            batch.remove(command)
            command.on_result(result)
            lost.set()
        return send(sender, batch, claim) if batch else []

    monkeypatch.setattr(Sender, "_send", send_others)
    return lost


def test_a_lost_wait_is_opened_again(monkeypatch: pytest.MonkeyPatch) -> None:
    lost = lose_command(monkeypatch, '"name":"paid"', {"step": {"name": "paid", "kind": "signal", "state": "waiting"}})
    with TestApp() as app:

        @app.task
        async def order(task: AsyncTask) -> str:
            waits = [asyncio.ensure_future(task.signal(name, str)) for name in ("paid", "withdrawn")]
            done, _ = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
            return done.pop().result()

        run = order.submit()
        run.signal("paid", "card")
        assert run.result(timeout=60) == "card"
        assert lost.is_set()


def test_a_signal_is_not_taken_twice_if_its_wait_is_lost(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    taken = {"name": "paid", "key": "0", "kind": "signal", "state": "done", "seq": 1, "value": "card"}
    lost = lose_command(monkeypatch, '"name":"paid"', {"step": taken})
    app = App(tmp_path / "shop.db")

    @app.task
    def order(task: Task) -> list[str]:
        return [task.options(key=number).signal("paid", str) for number in range(2)]

    run = order.submit()
    run.signal("paid", "card")
    run.signal("paid", "voucher")
    with app.worker(lease="3s"):
        assert run.result(timeout=60) == ["card", "voucher"]
    assert lost.is_set()


def test_a_request_is_answered_if_its_wait_is_lost(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    taken = {"name": "request add", "kind": "signal", "state": "done", "seq": 1, "value": 20}
    lost = lose_command(monkeypatch, '"type":"take_request"', {"step": taken})
    app = App(tmp_path / "shop.db")

    @app.task
    def cart(task: Task) -> None:
        request = task.request("add", int)
        request.reply(request.value + 1)

    with app.worker(lease="3s"):
        assert cart.submit().request("add", 20, timeout=60) == 21
    assert lost.is_set()


def test_lost_events_are_sent_again(monkeypatch: pytest.MonkeyPatch) -> None:
    lost, received = lose_command(monkeypatch, '"type":"emit"', {}), threading.Event()
    with TestApp() as app:

        @app.task
        def answer(task: Task) -> None:
            def write() -> None:
                task.emit("one")
                lost.wait(60)
                task.emit("two")
                received.wait(60)
                task.emit("three")

            task.step("write", write)

        events = []
        for event in answer.submit().stream():
            events.append(event.value)
            received.set()
        assert events == ["one", "two", "three"]
        assert lost.is_set()


def test_queued_commands_do_not_overtake_one_that_was_told_its_lease_is_lost(monkeypatch: pytest.MonkeyPatch) -> None:
    """A server says so while the run's shard is unreachable, although another process may be renewing the lease."""
    is_sending, request = threading.Event(), Link.request

    def reject_first_emit(link, name, body, *args, **options):
        if name != "commands" or '"type":"emit"' not in body or is_sending.is_set():
            return request(link, name, body, *args, **options)
        is_sending.set()
        until(lambda: any('"save_step"' in one.text() for one in list(senders[0]._queue)))
        return {"results": [{"error": {"code": "lease_lost"}}]}

    senders, start = [], Sender.start
    monkeypatch.setattr(Sender, "start", lambda sender: (senders.append(sender), start(sender)))
    monkeypatch.setattr(Link, "request", reject_first_emit)
    with TestApp() as app:

        @app.task
        def answer(task: Task) -> None:
            task.step("write", lambda: (task.emit("one"), is_sending.wait(120), task.emit("two"))[1])

        run = answer.submit()
        until(lambda: [step.status for step in run.steps()] == ["completed"])
        run.cancel()
        assert [event.value for event in run.stream()] == ["one", "two"]
