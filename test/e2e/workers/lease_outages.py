"""A live worker keeps its leases when the only server restarts, and when a server doesn't respond.

usage: lease_outages.py [CASE...]
"""

import contextlib
import fcntl
import http.server
import json
import os
import subprocess
import threading
from pathlib import Path
from typing import Any

from servers import CallFailed, FfServer, ff_output, program, run_cases, running, serving, until

LONGEST_PROTECTED_MS = 360_000
COPIES = 3


def claim(server: FfServer, lease_ms: int) -> Any:
    server.call("submit", lane_id="jobs")
    worker = {"worker_id": "w", "worker_instance_id": "w"}
    return server.call("claim_task", lane_ids=["jobs"], lease_ttl_ms=lease_ms, **worker)["task"]


def can_renew(server: FfServer, task: Any) -> bool:
    try:
        server.call("renew", handle=task["handle"])
    except CallFailed as error:
        if "lease" not in str(error) and "not_active" not in str(error):
            raise
        return False
    return True


def restart_after_hours(server: FfServer, hours: int, *options: str) -> None:
    server.stop()
    offset_s = int(os.environ.get("SUITE_CLOCK_OFFSET", "0")) + hours * 3600
    server.environment |= {"SUITE_CLOCK_OFFSET": str(offset_s), "LD_PRELOAD": str(server.log.with_name("clock.so"))}
    server.environment["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    server.command += options
    server.start()


def server_restart(work: Path) -> None:
    source = Path(__file__).parents[2] / "released/clock.c"
    subprocess.run([program("cc"), "-shared", "-fPIC", "-o", work / "clock.so", source, "-ldl"], check=True)
    with running(FfServer(f"sqlite:{work}/runs.db", work / "log")) as server, (work / "users").open("w") as users:
        live, too_long, dead = (claim(server, ms) for ms in (LONGEST_PROTECTED_MS, LONGEST_PROTECTED_MS + 6, 3000))
        restart_after_hours(server, 1)
        until(lambda: server.ask("GET", f"/v1/runs/{dead['execution_id']}")[1]["status"] != "running")
        assert [can_renew(server, task) for task in (live, too_long, dead)] == [True, False, False]

        fcntl.flock(users, fcntl.LOCK_SH)
        restart_after_hours(server, 2, "--users", users.name)
        assert can_renew(server, live), "an embedded server has not waited for a worker"


def renew_through_balancer(server: FfServer, answered: int) -> None:
    """The balancer collects several copies of the renewal, and then responds to only one."""
    copies: list[object] = []
    has_all, is_over = threading.Event(), threading.Event()

    class Balancer(http.server.BaseHTTPRequestHandler):
        def forward(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"])).decode()
            if self.path.endswith("/renew_many"):
                copies.append(self)
                if len(copies) >= COPIES:
                    has_all.set()
                if copies.index(self) != answered:
                    is_over.wait()
                    return
                has_all.wait()
            status, response = server.ask(self.command, self.path, body)
            self.send_response_only(status)
            self.end_headers()
            self.wfile.write(json.dumps(response).encode())

        do_GET = do_POST = forward

    items = json.dumps([{"handle": claim(server, 3_600_000)["handle"]}])
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Balancer) as balancer, contextlib.ExitStack() as cleanup:
        threading.Thread(target=balancer.serve_forever, daemon=True).start()
        cleanup.callback(balancer.shutdown)
        cleanup.callback(is_over.set)
        url = f"http://127.0.0.1:{balancer.server_port}?timeout_ms=3600000"
        assert "renewed" in ff_output("--url", url, "call", "renew_many", f"items={items}").lower()


def unanswered_renewal(work: Path) -> None:
    """The C worker and `ff work` renew with this call."""
    with serving("memory:", work) as server:
        renew_through_balancer(server, answered=COPIES - 1)
        renew_through_balancer(server, answered=0)


if __name__ == "__main__":
    run_cases([server_restart, unanswered_renewal])
