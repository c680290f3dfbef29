"""GET /v1/runs/{run}/stream, POST /v1/runs/{run}/token and `ff stream`, against a real server."""

from __future__ import annotations

import base64
import json
import os
import resource
from typing import Any

from e2e.support.http_api import EventReader, Server, run_cases, serving
from servers import until

ORIGIN = "https://app.example"
MAX_EVENTS, MAX_BYTES, MAX_EVENT_BYTES, MAX_BATCH = 1_000_000, 64 << 20, 65_536, 10_000


class Run:
    """A run that the test has claimed."""

    def __init__(self, server: Server, key: str | None = None) -> None:
        self.server, self.position = server, 0
        self.id = server.submit("chat", queue="chat", input={"secret": "input"}, key=key)
        self.path = f"/v1/runs/{self.id}"
        self.claim()

    def claim(self) -> None:
        worker = {"worker_id": "w", "worker_instance_id": "w-1", "lease_ttl_ms": 3_600_000}
        self.handle = self.server.operation("claim", lane_id="chat", **worker)["Claimed"]["handle"]

    def try_emit(self, *values: str) -> tuple[int, str | None, str | None]:
        body = {"handle": self.handle, "values": values, "position": self.position}
        response = self.server.request("POST", "/v1/ops/emit_events", body)
        self.position += len(values) if response.status == 200 else 0
        return response.problem

    def emit(self, *values: str) -> None:
        assert self.try_emit(*values) == (200, None, None)

    def complete(self) -> None:
        self.server.operation("complete", handle=self.handle)

    def token(self, **body: Any) -> str:
        return str(self.server.ok("POST", f"{self.path}/token", body)["token"])


def values(events: list[tuple[str, Any]]) -> list[Any]:
    return [data["value"] for name, data in events if name == "message"]


def live_events(server: Server) -> None:
    run = Run(server)
    reader = EventReader(server, f"{run.path}/stream")
    run.emit('{"a":\r\n 1}', "null")
    assert reader.next() == ("message", {"id": 1, "value": {"a": 1}})
    assert reader.next() == ("message", {"id": 2, "value": None})
    for attempt in (0, 1):
        server.operation("emit_events", handle=run.handle, values=['"é"'], name="say\n", key="k", attempt=attempt)
    run.complete()
    assert reader.rest() == [
        ("message", {"id": 3, "step": "say\n", "key": "k", "value": "é"}),
        ("message", {"id": 4, "step": "say\n", "key": "k", "reset": True, "discard_from": 3}),
        ("message", {"id": 5, "step": "say\n", "key": "k", "value": "é"}),
        ("end", {"status": "completed"}),
    ]


def resuming(server: Server) -> None:
    run = Run(server, key="chat/7")
    run.emit(*map(str, range(1, 2501)))
    server.ok("POST", f"{run.path}/cancel")
    path = "/v1/runs/chat%2F7/stream"
    assert values(EventReader(server, path).rest()) == list(range(1, 2501))
    assert values(EventReader(server, f"{path}?after=2498&task=chat").rest()) == [2499, 2500]
    assert values(EventReader(server, f"{path}?after=1", Last_Event_ID="2499").rest()) == [2500]
    assert EventReader(server, f"{path}?after=2500").rest() == [("end", {"status": "cancelled"})]
    assert server.request("HEAD", path).status == 200
    cursor = server.request("GET", f"{path}?verify=true&after=2498").text.split()[1]
    assert cursor.startswith("2499-")
    assert values(EventReader(server, path, Last_Event_ID=cursor).rest()) == [2500]
    for lost in ("2499-00000000", "2501"):
        [(name, error)] = EventReader(server, path, Last_Event_ID=lost).rest()
        assert (name, error["code"]) == ("failure", "stream_diverged")


def invalid_requests(server: Server) -> None:
    run = Run(server)
    stream, token = f"{run.path}/stream", f"{run.path}/token"
    for cursor in ("x", "1-", "-00000000", "1-0000000g", "1-000000000"):
        assert server.request("GET", f"{stream}?after={cursor}").problem == (400, "invalid_input", "after")
    assert server.request("GET", f"{stream}?verify=1").problem == (400, "invalid_input", "verify")
    assert server.request("GET", f"{stream}?after={2**63}").problem == (400, "invalid_input", "after")
    assert server.request("GET", stream, Last_Event_ID="x").problem == (400, "invalid_input", "Last-Event-ID")
    assert server.request("GET", f"{stream}?afetr=1").problem == (400, "invalid_input", "query")
    assert server.request("GET", "/v1/runs/unknown/stream").problem == (404, "execution_not_found", "run")
    assert server.request("POST", "/v1/runs/unknown/token").problem == (404, "execution_not_found", "run")
    assert server.request("POST", stream).status == server.request("GET", token).status == 405
    for body in ({"ttl": "soon"}, {"ttl": "0s"}, {"ttl": 60}):
        assert server.request("POST", token, body).problem == (422, "invalid_input", "ttl")
    assert server.request("POST", token, {"ttl": "30d"}).status == 200
    assert server.request("POST", token, {"ttl": "30d1ms"}).problem == (400, "invalid_input", "ttl")
    for scope in ("submit", "work", "admin"):
        assert server.request("GET", stream, token=scope).status == 403
        assert server.request("POST", token, token=scope).status == 403
    assert server.request("GET", stream, token=None).status == 401


def tokens(server: Server) -> None:
    run, other = Run(server, key="mine"), Run(server, key="theirs")
    token = run.token()
    run.emit("1")
    reader = EventReader(server, f"{run.path}/stream?token={token}", None, Origin=ORIGIN)
    assert reader.response.headers["Access-Control-Allow-Origin"] == ORIGIN
    assert reader.next() == ("message", {"id": 1, "value": 1})
    for path in (run.path, "/v1/runs/mine"):
        assert server.request("GET", f"{path}?token={token}", token=None).json == {"id": run.id, "status": "running"}
    elsewhere = server.request("GET", f"{run.path}?token={token}", token=None, Origin="https://other.example")
    assert "Access-Control-Allow-Origin" not in elsewhere.headers

    for path in (other.path, f"{other.path}/stream", "/v1/runs/theirs/stream", "/v1/runs/unknown/stream"):
        assert server.request("GET", f"{path}?token={token}", token=None).problem == (401, "invalid_token", "token")
    prefix, key, expiry, digest = token.split(".")
    for altered in ("", token[:-1], f"{prefix}.{key}.{int(expiry) + 1}.{digest}"):
        response = server.request("GET", f"{run.path}/stream?token={altered}", token=None)
        assert response.problem == (401, "invalid_token", "token")
    for method, path in (("GET", "/steps"), ("POST", "/cancel"), ("POST", "/token"), ("POST", "/signals/s")):
        assert server.request(method, f"{run.path}{path}?token={token}", token=None).status == 401
    assert server.request("GET", f"/v1/runs?token={token}", token=None).status == 401
    assert server.request("GET", run.path, token=token).status == 401

    brief = f"{run.path}?token={run.token(ttl='1ms')}"
    until(lambda: server.request("GET", brief, token=None).problem == (401, "token_expired", "token"))

    server.operation("rotate_waitpoint_hmac_secret_all", new_kid="k2", new_secret_hex="12" * 32, grace_ms=3_600_000)
    run.emit("2")
    assert reader.next() == ("message", {"id": 2, "value": 2})
    reader.response.close()
    second = run.token()
    reader = EventReader(server, f"{run.path}/stream?after=2&token={second}", None)
    server.operation("rotate_waitpoint_hmac_secret_all", new_kid="k3", new_secret_hex="34" * 32, grace_ms=0)
    until(lambda: server.request("GET", f"{run.path}?token={second}", token=None).status == 401)
    run.emit("3")
    [(name, error)] = reader.rest()
    assert name == "failure"
    assert error["code"] in ("token_expired", "invalid_token")

    server.request("DELETE", f"{run.path}/stream?token={token}")
    recorded = server.log.read_text() + server.request("GET", "/metrics").text
    assert recorded.count("/v1/runs/{run}/stream") > 10
    assert digest not in recorded
    assert second.rsplit(".", 1)[1] not in recorded


def limits(server: Server) -> None:
    run = Run(server)
    largest = '"' + "x" * (MAX_EVENT_BYTES - 2) + '"'
    assert run.try_emit(largest + " ") == (400, "payload_too_large", "values")
    assert run.try_emit(*["1"] * (MAX_BATCH + 1)) == (400, "invalid_input", "values")
    while run.position < MAX_BYTES // MAX_EVENT_BYTES - 8:
        run.emit(*[largest] * 8)
    run.emit(*[largest] * 7, '"' + largest[2:])
    assert run.try_emit("10") == (400, "retention_limit_exceeded", "values")
    run.emit("1")
    assert run.try_emit("1") == (400, "retention_limit_exceeded", "values")
    run.complete()
    assert values(EventReader(server, f"{run.path}/stream?after={run.position - 1}").rest()) == [1]
    ending = EventReader(server, f"{run.path}/stream?after={run.position}").rest()
    assert ending == [("end", {"status": "completed", "truncated": True})]
    assert "events are missing" in server.ff("stream", run.id, "--after", str(run.position)).stderr

    run = Run(server)
    while run.position < MAX_EVENTS - MAX_BATCH:
        run.emit(*["1"] * MAX_BATCH)
    run.emit(*["1"] * (MAX_BATCH - 1))
    assert run.try_emit("2", "3") == (400, "retention_limit_exceeded", "values")
    run.emit("2")
    assert run.try_emit("3") == (400, "retention_limit_exceeded", "values")
    run.complete()
    assert values(EventReader(server, f"{run.path}/stream?after={MAX_EVENTS - 2}").rest()) == [1, 2]


def reruns_with_a_full_log(server: Server) -> None:
    """The run's other bounded record, its earlier results, loses the oldest entry instead of the newest."""
    run = Run(server)
    for edition in (b"a" * (16 << 20), b"b" * (16 << 20), b"c"):
        server.operation("complete", handle=run.handle, result_payload=base64.b64encode(edition).decode())
        server.operation("replay_execution", execution_id=run.id)
        run.claim()
    attempts = server.operation("list_step_attempts", execution_id=run.id)["attempts"]
    assert [base64.b64decode(attempt["result"])[:1] for attempt in attempts] == [b"b", b"c"]


def many_readers(server: Server) -> None:
    count = 1000 if os.environ.get("FF_SOAK") else 100
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(most_files, 4096), most_files))
    runs = [Run(server) for _ in range(count)]
    threads, memory = server.process_status("Threads"), server.process_status("VmRSS")
    readers = [EventReader(server, f"{run.path}/stream") for run in runs]
    print(f"{(server.process_status('VmRSS') - memory) / count:.1f} KiB for each of {count} connections")
    assert server.process_status("Threads") < threads + 10
    for number, run in enumerate(runs):
        run.emit(str(number))
        run.complete()
    assert [values(reader.rest()) for reader in readers] == [[number] for number in range(count)]


def command_line(server: Server) -> None:
    run = Run(server, key="cli")
    run.emit("[1,\n2]", '"b"')
    first, second = {"id": 1, "value": [1, 2]}, {"id": 2, "value": "b"}
    assert [json.loads(line) for line in server.ff("stream", "cli").stdout.splitlines()] == [first, second]
    assert json.loads(server.ff("stream", run.id, "--after", "1", "-o", "json").stdout) == [second]
    assert "has not finished" in server.ff("stream", "cli", "--follow", "--timeout", "100ms").stderr
    server.ok("POST", f"{run.path}/cancel")
    followed = server.ff("stream", "cli", "--follow", "--after", "1")
    assert (followed.returncode, json.loads(followed.stdout)) == (6, second)


def server_killed(server: Server) -> None:
    run = Run(server)
    token = run.token()
    reader = EventReader(server, f"{run.path}/stream?token={token}", None)
    run.emit("1")
    assert reader.next() == ("message", {"id": 1, "value": 1})
    server.kill()
    reader.response.close()
    server.start()
    run.position = 0
    run.emit("1", "2")
    reader = EventReader(server, f"{run.path}/stream?token={token}", None, Last_Event_ID="1")
    assert reader.next() == ("message", {"id": 2, "value": 2})
    server.stop()  # An open stream doesn't hold up a shutdown, and doesn't look finished.
    assert reader.rest() == []
    server.start()


if __name__ == "__main__":
    with serving(FF_CORS_ORIGINS=ORIGIN, FF_LOG="debug") as started:
        cases = [many_readers, live_events, resuming, invalid_requests, command_line, server_killed, tokens, limits]
        run_cases(started, [*cases, reruns_with_a_full_log])
