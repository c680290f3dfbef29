"""A worker with many slots divides a backlog between two senders."""

import threading
import time

import pytest
from flowfabric import App, AsyncTask
from flowfabric.runtime.protocol.sender import Sender


def test_each_run_keeps_its_commands_in_order(monkeypatch: pytest.MonkeyPatch, tmp_path) -> None:
    app, started, senders, send = App(str(tmp_path / "backlog.db")), [], set(), Sender._send

    def note_sender(sender, batch, claim):
        senders.add(threading.current_thread())
        return send(sender, batch, claim)

    @app.task
    async def job(task: AsyncTask, number: int) -> int:
        started.append(number)
        task.emit(number)
        return number

    monkeypatch.setattr(Sender, "_send", note_sender)
    runs = job.submit_many(job.call(number) for number in range(300))
    with app.worker(concurrency=128, lease="1h"):
        assert [[event.value for event in run.stream()] for run in runs] == [[number] for number in range(300)]
    app.client.close()
    assert (sorted(started), len(senders)) == (list(range(300)), 2)


def test_the_short_runs_of_a_large_claim_finish_in_one_commit(monkeypatch: pytest.MonkeyPatch, tmp_path) -> None:
    app, sizes, send = App(str(tmp_path / "backlog.db")), [], Sender._send

    def note_size(sender, batch, claim):
        sizes.append(len(batch))
        return send(sender, batch, claim)

    @app.task
    async def job(task: AsyncTask) -> None:
        time.sleep(0.001)  # releases the GIL, so that the sender could take the previous result

    monkeypatch.setattr(Sender, "_send", note_size)
    monkeypatch.setattr("flowfabric.runtime.protocol.sender.LARGE_CLAIM", 1)
    monkeypatch.setattr("flowfabric.runtime.protocol.sender.MAX_LOOP_WAIT_S", 60)
    runs = job.submit_many(job.call() for _ in range(100))
    with app.worker(concurrency=20, lease="1h"):
        runs[-1].result()
    app.client.close()
    assert sizes.count(20) >= 3  # the first claim doesn't come from the sender
