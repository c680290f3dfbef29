#!/usr/bin/env python3
"""Statistics cover every server on a store, are stored without being asked for, and survive a restart.

usage: stats.py STORE     sqlite, postgres or valkey
"""

import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile

from e2e.support.stores import empty_store
from servers import dev_server, until

WORKER = {"worker_id": "w", "worker_instance_id": "w1", "lane_ids": ["mail"], "lease_ttl_ms": 60000}
HOSTILE_TASK = "a\x1b[2Jb"


def run(server, task, *, fails=False):
    server.call("submit", lane_id="mail", execution_kind=task)
    handle = server.call("claim_task", **WORKER)["task"]["handle"]
    if fails:
        server.call("fail", handle=handle, reason="bounced")
    else:
        server.call("complete", handle=handle)


def counts(server, query=""):
    status, stats = server.ask("GET", f"/v1/stats{query}")
    assert status == 200, stats
    assert sum(point["completed"] for point in stats["series"]) == stats["total"]["completed"]
    return {task["task"]: (task["completed"], task["failed"]) for task in stats["tasks"]}


def ff(server, *words):
    command = [os.environ["FF"], "--url", f"http://127.0.0.1:{server.port}", *words]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)


def check_restart(server):
    for fails in (False, False, False, True):
        run(server, "send", fails=fails)
    run(server, "digest")
    server.stop()
    server.start()
    assert counts(server) == {"digest": (1, 0), "send": (3, 1)}
    assert counts(server, "?task=send&period=30d") == {"send": (3, 1)}


def check_two_servers(first, second):
    run(first, "send")
    run(second, "send")
    until(lambda: counts(second)["send"] == (5, 1))
    first.process.kill()
    first.stop()
    assert counts(second)["send"] == (5, 1)


def check_command_line(server):
    run(server, HOSTILE_TASK)
    table = ff(server, "stats").stdout
    assert "\x1b" not in table
    rows = {line.split()[0]: line.split()[1:] for line in table.splitlines() if line}
    assert rows["send"][:4] == ["3", "1", "25.0%", "0"], table
    assert rows["total"][:2] == ["5", "1"], table
    assert json.loads(ff(server, "stats", "send", "-o", "json").stdout)["total"]["started"] == 4
    assert "No runs started or finished" in ff(server, "stats", "unknown").stdout
    rejected = ff(server, "stats", "--period", "31d")
    assert rejected.returncode != 0
    assert 'from 1m to 30d, such as 15m, 1h30m or 7d, got "31d"' in rejected.stderr, rejected.stderr


def main(kind):
    with contextlib.ExitStack() as stack:
        if kind == "sqlite":
            work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            url = f"sqlite:{work}/stats.db"
        else:
            url, work = stack.enter_context(empty_store(kind))
        first, second = dev_server(url, work / "first.log"), dev_server(url, work / "second.log")
        stack.callback(first.stop)
        stack.callback(second.stop)
        first.start()
        check_restart(first)
        if kind == "sqlite":
            check_command_line(first)
        else:
            second.start()
            check_two_servers(first, second)


if __name__ == "__main__":
    main(sys.argv[1])
