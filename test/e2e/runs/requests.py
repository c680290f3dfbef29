"""The routes and commands for exposed values and requests, against real servers and without an SDK."""

import contextlib
import json
import os
import subprocess

from e2e.support.http_api import ALL_SCOPES, Server, receive, run_cases, serving
from e2e.support.stores import empty_store
from e2e.workers.worker_protocol import KIB, Worker, problem
from servers import until

TAKE = {"type": "take_request", "name": "request add", "request": "add"}
REPLY = {"type": "reply", "name": "reply add", "wait": "request add"}
EXPOSE = {"type": "expose", "name": "total", "started_after": 0}
MAX_OPEN = 10_000


def begin(server):
    worker = Worker(server)
    run = server.submit(worker.name)
    return worker, worker.claim()["lease"], run


def waiting_callers(server, front=None):
    """The callers use `front`, and the worker uses `server`."""
    worker, lease, run = begin(server)
    front, path = front or server, f"/v1/runs/{run}"
    total, unset = (front.send("GET", f"{path}/values/{name}?wait=1h") for name in ("total", "unset"))
    added, ignored = (front.send("POST", f"{path}/requests/{name}?wait=1h", 4) for name in ("add", "other"))
    until(lambda: worker.apply(lease, TAKE)[0]["step"].get("value") == 4)
    worker.apply(lease, {**EXPOSE, "value": None, "started_after": 1})
    assert receive(total).json["value"] is None
    worker.apply(lease, {**REPLY, "value": 10**30})
    reply = receive(added).json
    assert (reply["status"], reply["value"]) == ("replied", 10**30)
    worker.apply(lease, {"type": "release"})
    assert worker.claim()["exposed_after"] == 1
    server.ok("POST", f"{path}/cancel")
    assert receive(unset).json == {"name": "unset", "finished": True}
    assert receive(ignored).json["status"] == "unanswered"
    assert front.ok("POST", f"{path}/requests/add?key={reply['key']}") == reply
    assert [value["name"] for value in front.ok("GET", f"{path}/values")["values"]] == ["total"]


def scopes_and_bad_input(server):
    worker, lease, run = begin(server)
    path, largest = f"/v1/runs/{run}", "v" * (64 * KIB - 2)
    add, token = f"{path}/requests/add?wait=0s", server.ok("POST", f"{path}/token")["token"]
    for values in (f"{path}/values", f"{path}/values/total"):
        statuses = [server.request("GET", values, token=one).status for one in ("read", "submit", token)]
        assert statuses == [200, 403, 401]
        assert server.request("GET", f"{values}?token={token}", token=None).status == 401
    assert [server.request("POST", add, token=scope).status for scope in ("read", "submit")] == [403, 403]
    for target, body, field in [
        (add, json.dumps(largest + "v"), "value"),
        (f"{add}&key=", None, "key"),
        (f"{add}&key={'k' * 257}", None, "key"),
        (f"{path}/requests/{'n' * 129}", None, "name"),
        (f"{path}/requests/%ff", None, "name"),
        (f"{path}/requests/add?wait=61m", None, "wait"),
    ]:
        assert server.request("POST", target, body).problem == (400, "invalid_input", field), target
    for name in ("n" * 129, "%ff"):
        assert server.request("GET", f"{path}/values/{name}").problem == (400, "invalid_input", "name")
    assert server.request("POST", "/v1/runs/unknown/requests/add").status == 404
    assert worker.apply(lease, TAKE)[0]["step"]["state"] == "waiting"

    assert server.ok("POST", add, json.dumps(largest))["status"] == "pending"
    for command in (EXPOSE, REPLY):
        results = worker.apply(lease, {**command, "value": largest + "v"}, {**command, "value": largest})
        assert list(map(problem, results)) == [("invalid_input", "value"), None]


def request_with_start(server, front=None):
    worker, front = Worker(server), front or server
    request = {"name": "add", "value": 4, "key": "k" * 256}
    for fields, field in [
        ({"request": {"name": "add"}}, "request.key"),
        ({"request": {**request, "key": "k" * 257}}, "request.key"),
        ({"request": {**request, "value": "v" * (64 * KIB - 1)}}, "request.value"),
        ({"request": request, "signal": {"name": "add"}}, "request"),
        ({"request": request, "key": None}, "request"),
    ]:
        response = front.request("POST", "/v1/runs", {"task": worker.name, "key": "ann", **fields})
        assert response.problem[1:] == ("invalid_input", field), response
    unreadable = {"task": worker.name, "key": "bob", "request": request}
    assert front.request("POST", "/v1/runs", unreadable, token="submit").status == 403
    batch = {"runs": [{"key": 1}, unreadable, {"task": "unrelated"}]}
    _, rejected, accepted = front.request("POST", "/v1/runs/batch", batch, token="submit").json["runs"]
    assert (rejected["error"]["code"], accepted["created"]) == ("forbidden", True)
    assert not front.ok("GET", f"/v1/runs?task={worker.name}")["runs"]
    lease = worker.start(key="ann")
    run = front.submit(worker.name, key="ann", request=request)
    waiting = front.send("POST", f"/v1/runs/{run}/requests/add?wait=1h&key={request['key']}")
    worker.apply(lease, {"type": "finish"})
    assert worker.apply(worker.claim()["lease"], TAKE, {**REPLY, "value": 8})[0]["step"]["value"] == 4
    assert receive(waiting).json["value"] == 8
    command = [os.environ["FF"], "--url", front.origin, "request", run, "add", "--key", request["key"]]
    assert subprocess.check_output(command, env=os.environ | {"FF_API_TOKEN": ALL_SCOPES}, text=True) == "8\n"


def receive_among_many_names(server):
    """A run stores the positions of at most 64 names."""
    for count in 64, 65:
        worker = Worker(server)
        runs = [{"task": worker.name, "key": "ann", "signal": {"name": f'"{at}\n'}} for at in range(count)]
        server.ok("POST", "/v1/runs/batch", {"runs": runs})
        names = [run["signal"]["name"] for run in runs[-32:]]
        waits = [{"type": "wait", "name": str(turn), "signals": names[::-1]} for turn in range(32)]
        assert [result["step"]["signal"] for result in worker.apply(worker.claim()["lease"], *waits)] == names


def command_line(server):
    worker, lease, run = begin(server)

    def ff(*words):
        done = server.ff(*words)
        return done.returncode, done.stdout

    assert ff("value", run, "total") == (3, "")
    assert ff("value", run, "total", "--wait", "--timeout", "300ms") == (5, "")
    server.ok("POST", f"/v1/runs/{run}/requests/add?key=no&wait=0s")
    worker.apply(lease, {**EXPOSE, "value": [1]}, TAKE, {**REPLY, "error": {"message": "sold out"}})
    assert ff("value", run, "total", "--wait") == (0, "[1]\n")
    assert ff("value", run)[1].split()[-1] == "[1]"
    assert json.loads(ff("value", run, "-o", "json")[1])[0]["value"] == [1]
    rejected = server.ff("request", run, "add", "--key", "no")
    assert (rejected.returncode, "sold out" in rejected.stderr) == (1, True)

    def is_taken_after_timeout():
        assert ff("request", run, "add", "[2]", "--key", "yes", "--timeout", "300ms") == (5, "")
        return worker.apply(lease, {**TAKE, "key": "2"})[0]["step"].get("value") == [2]

    until(is_taken_after_timeout)
    worker.apply(lease, {**REPLY, "key": "2", "value": 3}, {"type": "finish"})
    assert ff("request", run, "add", "--key", "yes") == (0, "3\n")
    assert ff("request", run, "add") == (6, "")
    return run


def export_and_move(server):
    run = command_line(server)

    def ff(*words):
        environment = os.environ | server.environment
        return subprocess.check_output([os.environ["FF"], *words], cwd=server.folder, env=environment, text=True)

    ff("--url", server.store_url, "export", run, "run.jsonl")
    ff("--url", "sqlite:imported.db", "import", "run.jsonl")
    ff("move", "sqlite:imported.db", "sqlite:moved.db", "--yes")
    assert ff("--url", "sqlite:moved.db", "value", run, "total") == "[1]\n"
    assert ff("--url", "sqlite:moved.db", "request", run, "add", "--key", "yes") == "3\n"


def full_mailbox(server):
    """A run with this many requests is deleted in several commits."""
    worker = Worker(server, retention_ms=1)
    run = server.submit(worker.name)
    lease, add = worker.claim()["lease"], f"/v1/runs/{run}/requests/add?wait=0s"
    is_full = bool(os.environ.get("FF_SOAK"))
    for _ in range((MAX_OPEN if is_full else 1100) // 50):
        assert {receive(sent).status for sent in [server.send("POST", add) for _ in range(50)]} == {200}
    if is_full:
        assert server.request("POST", add).json["code"] == "signal_limit_exceeded"
        worker.apply(lease, TAKE, REPLY)
        server.ok("POST", add)
    worker.apply(lease, {"type": "finish"})
    until(lambda: server.request("GET", f"/v1/runs/{run}").status == 404)


def across_servers(kind):
    with empty_store(kind) as (url, folder), contextlib.ExitStack() as started:
        servers = []
        for _ in range(2):
            servers.append(Server(folder, url, FF_DEV_MODE="1"))
            started.callback(servers[-1].stop)
            until(lambda: servers[-1].request("GET", "/readyz").status == 200)
        waiting_callers(*servers)
        request_with_start(*servers)
        export_and_move(servers[0])


if __name__ == "__main__":
    for store in ("postgres", "valkey"):
        across_servers(store)
    with serving() as single:
        cases = [waiting_callers, scopes_and_bad_input, request_with_start, receive_among_many_names, full_mailbox]
        run_cases(single, cases)
