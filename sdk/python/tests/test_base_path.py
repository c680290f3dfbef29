"""A client and a worker against a real server with FF_BASE_PATH, through a relay that records their requests."""

import asyncio
import contextlib
import re
from pathlib import Path

from flowfabric import App, Task
from helpers import until
from servers import FfServer, running
from test_reading_streams import Relay


def test_every_request_has_the_base_path(tmp_path: Path) -> None:
    with contextlib.ExitStack() as opened:
        token = "secret"
        settings = {"FF_API_TOKEN": token, "FF_SHUTDOWN_GRACE_MS": "300", "FF_BASE_PATH": "/ops/ff"}
        relay = Relay(opened.enter_context(running(FfServer("memory:", tmp_path / "log", settings))).port)
        opened.callback(relay.cut, relay.listener)
        app = App(f"http://127.0.0.1:{relay.listener.getsockname()[1]}/ops/ff/", token=token)
        opened.callback(app.client.close)

        @app.task()
        def double(task: Task, number: int) -> int:
            until(lambda: b"/v1/worker/heartbeat " in relay.sent)  # a separate process sends it
            task.emit(number)
            return task.step("double", lambda: 2 * number)

        with app.worker(lease="15s"):
            run = double.submit(21)
            assert run.result() == 42
            assert asyncio.run(run.aresult()) == 42
            assert [event.value for event in run.stream()] == [21]

    # The server also accepts requests without the base path, but a proxy would not forward them.
    paths = re.findall(rb"(?:GET|POST) (/\S*) HTTP/1\.1\r\n", relay.sent)
    assert {path[:8] for path in paths} == {b"/ops/ff/"}
