"""A worker with many slots divides a backlog between two senders."""

import threading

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
