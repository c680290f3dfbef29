"""A client and a worker against a real server with FF_BASE_PATH, through a relay that records their requests."""

import asyncio
import contextlib
import re

from flowfabric import App, Task
from flowfabric.testing import start_memory_server
from helpers import until
from test_reading_streams import Relay


def test_every_request_has_the_base_path() -> None:
    with contextlib.ExitStack() as opened:
        url, token = start_memory_server(opened, {"FF_BASE_PATH": "/ops/ff", "FF_DEV_MODE": "1"}).terms().values()
        relay = Relay(int(url.rpartition(":")[2]))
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
