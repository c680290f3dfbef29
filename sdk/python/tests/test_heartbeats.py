"""Heartbeats list only the leases that the worker holds, because a failover can make a dropped lease valid again."""

import contextlib
import json
import re
import threading
from pathlib import Path

from flowfabric import App, Task
from helpers import until
from servers import FfServer, running
from test_reading_streams import Relay


def test_finished_suspended_and_cancelled_runs_leave_the_heartbeat(tmp_path: Path) -> None:
    with contextlib.ExitStack() as opened:
        token = "secret"
        settings = {"FF_API_TOKEN": token, "FF_SHUTDOWN_GRACE_MS": "300"}
        relay = Relay(opened.enter_context(running(FfServer("memory:", tmp_path / "log", settings))).port)
        opened.callback(relay.cut, relay.listener)
        app = App(f"http://127.0.0.1:{relay.listener.getsockname()[1]}", token=token)
        opened.callback(app.client.close)
        gates = {ending: threading.Event() for ending in ("finish", "suspend", "cancel", "stay")}

        @app.task()
        def hold(task: Task, ending: str) -> None:
            gates[ending].wait()
            if ending == "suspend":
                task.signal("never")

        def lease_counts() -> list[int]:
            return [len(json.loads(leases)) for leases in re.findall(rb'"leases": ?(\[.*?\])', relay.sent)]

        def expect_heartbeat_with(count: int) -> None:
            relay.sent = b""
            until(lambda: count in lease_counts() or len(lease_counts()) > 20)
            assert count in lease_counts()

        runs = {ending: hold.submit(ending) for ending in gates}
        opened.enter_context(app.worker(lease="6s", threads=4))
        for gate in gates.values():
            opened.callback(gate.set)
        expect_heartbeat_with(4)
        gates["finish"].set()
        gates["suspend"].set()
        runs["cancel"].cancel()
        expect_heartbeat_with(1)
