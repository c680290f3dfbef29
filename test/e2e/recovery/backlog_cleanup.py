"""ff cancels, retries and deletes selections that are larger than a page and than its memory for IDs (CL-33)."""

import contextlib
import http.server
import json
import os
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from e2e.recovery.compensation import ERROR, Shop, advance, child, get
from e2e.support.http_api import ALL_SCOPES, Server, run_cases, serving
from servers import temporary_folder, until

PAGE = 1000


def flood(server: Server, task: str, pages: int, **fields: object) -> None:
    for _ in range(pages):
        server.ok("POST", "/v1/runs/batch", {"runs": [{"task": task, "queue": task, **fields}] * PAGE})


def list_ids(server: Server, *filters: str) -> list[str]:
    """Returns the oldest run first."""
    result = server.ff("list", "--all", "-o", "jsonl", *filters)
    assert result.returncode == 0, result
    return [json.loads(line)["execution_id"] for line in reversed(result.stdout.splitlines())]


def count_commits(server: Server) -> int:
    return int(server.operation("engine_stats")["stats"]["batches"])


def start_ff(port: int, *arguments: str, **environment: str) -> subprocess.Popen[str]:
    settings = os.environ | {"FF_URL": f"http://127.0.0.1:{port}", "FF_API_TOKEN": ALL_SCOPES} | environment
    command = [os.environ["FF"], *arguments]
    return subprocess.Popen(command, env=settings, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


@contextlib.contextmanager
def intercepting(server: Server, after_call: Callable[[str], None]) -> Iterator[int]:
    """Yields the port of a proxy that reports each operation before it returns the response."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            response = server.request(self.command, self.path, body or None)
            after_call(self.path.rpartition("/")[2])
            self.send_response(response.status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(response.text.encode())))
            self.end_headers()
            self.wfile.write(response.text.encode())

        do_GET = do_POST

        def log_message(self, *_: Any) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield proxy.server_port
        finally:
            proxy.shutdown()


def an_interrupted_cancellation_can_be_repeated(server: Server) -> None:
    flood(server, "import", 9)
    ids, other = list_ids(server, "--task=import"), server.submit("export")
    shown = [one.removeprefix("{fp:").replace("}:", ".") for one in ids]
    cancel = "cancel", "--task=import", "--yes"
    with temporary_folder() as folder, start_ff(server.port, *cancel, TMPDIR=str(folder)) as ff:
        assert ff.stdout and ff.stdout.readline().split() == [shown[0], "cancelled"]  # the full pipe now blocks ff
        assert not list(folder.glob("ff-runs-*")), "the temporary file must not outlive ff"
        ff.send_signal(signal.SIGINT)
        assert ff.wait() != 0
    repeated = server.ff(*cancel)
    rest = [line.split()[0] for line in repeated.stdout.splitlines()]
    assert repeated.returncode == 0 and f"5000 of {len(rest)} processed" in repeated.stderr, repeated.stderr
    assert set(rest) < set(shown) and rest[-PAGE:] == shown[-PAGE:]
    assert list_ids(server, "--task=import", "--status=cancelled") == ids
    assert get(server, other)["status"] == "queued"
    assert "no matching runs" in server.ff(*cancel).stderr


def a_selection_ends_although_runs_keep_arriving(server: Server) -> None:
    pages: list[str] = []

    def submit_more(operation: str) -> None:
        if operation == "query_executions" and len(pages) < 10:
            pages.append(operation)
            advance(server, 1)
            flood(server, "runaway", 1)

    flood(server, "runaway", 2)
    with intercepting(server, submit_more) as port, start_ff(port, "cancel", "--task=runaway") as ff:
        errors = ff.communicate()[1]
    assert "pass --yes to cancel 3000 runs" in errors, errors


def a_search_selects_every_match_once(server: Server) -> None:
    server.submit("mail", queue="mail", key="newsletter")  # matches by its key on every page of the search
    advance(server, 1)
    flood(server, "mail", 2, tags={"kind": "newsletter"})
    cancel = "cancel", "--search=newsletter"

    def is_indexed() -> bool:
        advance(server, 1000)
        return "cancel 2001 runs" in server.ff(*cancel).stderr

    until(is_indexed, "the search to find every run")
    assert "2001 of 2001 cancelled" in server.ff(*cancel, "--yes").stderr


def a_large_retry_handles_each_run_and_family_once(server: Server) -> None:
    parents, children, tags = Shop(server), Shop(server), {"outage": "1"}
    parent = parents.begin(child("pay", children, tags=tags), tags=tags)
    children.resume(ERROR)
    parents.do(ERROR)
    advance(server, 1)
    flood(server, "failing", 3, tags=tags, policy={"timeout_policy": {"execution_deadline_ms": 1000}})
    advance(server, 1000)
    until(lambda: not list_ids(server, "--task=failing", "--status=queued"), "the runs to time out")
    with temporary_folder() as folder:
        for place, option in (folder / "missing", ["--dry-run"]), (folder, []):  # the first keeps its IDs in memory
            with start_ff(server.port, "retry", "--tag=outage=1", "--yes", *option, TMPDIR=str(place)) as ff:
                errors = ff.communicate()[1]
            assert ff.returncode == 0 and "1 skipped: child runs are retried through their parent" in errors, errors
            assert "by status: 1 failed, 3000 timed_out" in errors, errors
    assert "3001 of 3002 retried" in errors, errors
    listed = server.ff("list", "--all", "-o", "jsonl", "--task=failing").stdout.splitlines()
    assert [json.loads(line)["replay_count"] for line in listed] == [1] * 3000
    assert get(server, parent)["status"] == "queued"
    assert "no matching runs" in server.ff("retry", "--task=failing", "--yes").stderr


def a_full_disk_stops_the_command_before_any_change(server: Server) -> None:
    flood(server, "unsaved", 3)
    script = 'trap "" XFSZ; ulimit -f 1; exec "$FF" cancel --task=unsaved --yes'
    settings = os.environ | {"FF_URL": server.origin, "FF_API_TOKEN": ALL_SCOPES, "TMPDIR": str(Path.cwd())}
    result = subprocess.run(["sh", "-c", script], env=settings, capture_output=True, text=True, check=False)
    assert result.returncode == 5 and "cannot store the selected runs in" in result.stderr, result
    assert not list_ids(server, "--task=unsaved", "--status=cancelled")


def one_command_deletes_more_than_a_batch(server: Server) -> None:
    def trim(most: int) -> subprocess.CompletedProcess[str]:
        filters = "lane_id=junk", "tag_key=batch", "tag_value=bad", "retention_ms=1"
        return server.ff("call", "trim_retention", *filters, f"batch_size={most}")

    kept = server.submit("junk", queue="junk", tags={"batch": "good"})
    flood(server, "junk", 7, tags={"batch": "bad"})
    assert server.ff("cancel", "--task=junk", "--yes").returncode == 0
    unfinished = server.submit("junk", queue="junk", tags={"batch": "bad"})
    advance(server, 1)
    assert [json.loads(trim(most).stdout)["count"] for most in (0, 1480)] == [20, 1480]
    commits_before = count_commits(server)
    rest = trim(1_000_000)
    assert count_commits(server) - commits_before >= 5500 / 32, "commits are too large"
    assert json.loads(rest.stdout)["count"] == 5500 and "5000 deleted so far" in rest.stderr, rest
    assert [get(server, run)["status"] for run in (kept, unfinished)] == ["cancelled", "queued"]
    assert len(list_ids(server, "--task=junk")) == 2
    assert server.request("POST", "/v1/ops/trim_retention", {"batch_size": 1001}).problem[2] == "batch_size"


CASES = [
    an_interrupted_cancellation_can_be_repeated,
    a_selection_ends_although_runs_keep_arriving,
    a_search_selects_every_match_once,
    a_large_retry_handles_each_run_and_family_once,
    a_full_disk_stops_the_command_before_any_change,
    one_command_deletes_more_than_a_batch,
]

if __name__ == "__main__":
    with serving("memory:", FF_DEV_MODE="1", FF_TEST_CLOCK="1") as started:
        run_cases(started, CASES)
