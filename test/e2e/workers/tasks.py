"""Task definitions as operators see them, and the server's watch over worker processes on its machine."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
from typing import Any

from e2e.support.http_api import Server, run_cases, serving
from servers import until

DAY_MS = 86_400_000


def register(server: Server, worker: str, tasks: list[dict[str, Any]], **fields: Any) -> Any:
    return server.operation("register_tasks", worker_instance_id=worker, liveness_ttl_ms=DAY_MS, tasks=tasks, **fields)


def claim(server: Server, worker: str, queues: list[str], **fields: Any) -> list[Any]:
    """Claims with a lease that outlasts the test."""
    identity = {"worker_id": worker, "worker_instance_id": worker, "lease_ttl_ms": DAY_MS}
    response = server.operation("apply_commands", lane_ids=queues, max=10, **identity, **fields)
    return list(response.get("Claimed", response).get("runs", [])) if isinstance(response, dict) else []


def status(server: Server, run: str) -> str:
    return str(server.ok("GET", f"/v1/runs/{run}")["status"])


def process_state(pid: int) -> list[str]:
    """The fields of /proc/PID/stat, from the third on."""
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()


def identity_of(pid: int) -> dict[str, Any]:
    boot = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    machine = f"{boot}/{pathlib.Path('/proc/self/ns/pid').stat().st_ino}"
    return {"pid": pid, "machine": machine, "process_start": process_state(pid)[19]}


def routes(server: Server) -> None:
    name = "mail/send é"
    path = "/v1/tasks/mail%2Fsend%20%C3%A9"
    backoff, schema = {"type": "list", "delays_ms": [5, 9]}, {"type": "object"}
    task = {"name": name, "definition": "v1", "lane_id": "out", "retries": 2, "backoff": json.dumps(backoff)}
    server.ok("POST", "/v1/ops/set_limit", {"limit": "smtp", "running": 1})
    register(server, "mailer", [task | {"input_schema": json.dumps(schema), "limits": ["smtp"]}, {"name": "a"}])

    first = server.ok("GET", "/v1/tasks?limit=1")
    assert [t["name"] for t in first["tasks"]] == ["a"]
    (listed,) = server.ok("GET", f"/v1/tasks?limit=1000&after={first['next']}")["tasks"]
    assert (listed["queue"], listed["retries"], listed["backoff"], listed["limits"]) == ("out", 2, backoff, ["smtp"])
    assert listed["deployments"] == [{"definition": "v1", "workers": 1}]
    assert server.ok("GET", path) == listed | {"input_schema": schema}

    run = server.submit(name)
    assert server.ok("GET", f"/v1/runs/{run}")["queue"] == "out"
    assert server.request("POST", f"{path}/pause", token="work+submit").status == 403
    assert server.request("GET", path, token="work").status == 403
    assert server.ok("POST", f"{path}/pause") == {"paused": True, "changed": True}
    assert server.ok("POST", f"{path}/pause") == {"paused": True, "changed": False}
    assert not claim(server, "mailer", ["out"])
    assert status(server, run) == "paused"
    assert [r["id"] for r in server.ok("GET", "/v1/runs?status=paused")["runs"]] == [run]
    assert server.ok("POST", f"{path}/resume") == {"paused": False, "changed": True}
    assert len(claim(server, "mailer", ["out"], max_wait_ms=30_000)) == 1

    assert server.request("GET", "/v1/tasks/nothing").problem == (404, "task_not_found", "task")
    assert server.request("POST", "/v1/tasks/nothing/pause").problem == (404, "task_not_found", "task")
    for query, field in [("limit=0", "limit"), ("limit=1001", "limit"), ("after=%ff", "after"), ("x=1", "query")]:
        assert server.request("GET", f"/v1/tasks?{query}").problem == (400, "invalid_input", field)
    assert server.request("GET", f"{path}/pause").status == 405


def command_line(server: Server) -> None:
    nightly = {"name": "nightly", "retries": 4, "schedules": [{"cron": "@yearly"}]}
    register(server, "web", [nightly], host="web-\x1b[2J1", pid=4711, sdk="test/1.0", slots=12)
    (row,) = [line for line in server.ff("workers").stdout.splitlines() if line.startswith("web-")]
    assert ":4711 " in row and row.split()[2:4] == ["12", "nightly"] and row.endswith("test/1.0"), row
    assert "\x1b" not in row
    (worker,) = [w for w in json.loads(server.ff("workers", "-o", "json").stdout) if w["worker_instance_id"] == "web"]
    assert (worker["pid"], worker["slots"], worker["tasks"], worker["lanes"]) == (4711, 12, ["nightly"], ["nightly"])

    assert server.ff("tasks", "pause", "nightly").stdout == "nightly  paused\n"
    rows = [line.split() for line in server.ff("tasks").stdout.splitlines()]
    assert ["nightly", "nightly", "paused", "4", "1", "1", "schedule"] in rows
    assert "@yearly (UTC)" in server.ff("tasks", "show", "nightly").stdout
    assert server.ff("tasks", "resume", "nightly").stdout == "nightly  active\n"
    for subcommand in ("show", "pause"):
        missing = server.ff("tasks", subcommand, "nothing")
        assert (missing.returncode, "no worker has registered" in missing.stderr) == (3, True), missing
    assert server.ff("tasks", "pause").returncode == 2

    register(server, "web", [nightly], lanes=["other"])
    (row,) = [line for line in server.ff("tasks").stdout.splitlines() if line.startswith("nightly ")]
    assert row.split(maxsplit=5)[4:] == ["0", "no worker polls its queue"], row

    register(server, "web", [])
    assert "no running worker defines: 1, for example nightly" in server.ff("doctor").stdout


def exited_processes(server: Server) -> None:
    """A zombie is noticed, also by a server that was restarted. A live process and another machine's are left alone."""
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as doomed:
        workers = {
            "zombie": identity_of(doomed.pid),
            "alive": identity_of(os.getpid()),
            "remote": identity_of(doomed.pid) | {"machine": "another"},
        }
        runs = {}
        for worker, identity in workers.items():
            register(server, worker, [{"name": worker}], **identity)
            runs[worker] = server.submit(worker)
            assert len(claim(server, worker, [worker])) == 1
        server.stop()
        server.start()
        for worker in workers:
            server.operation("renew_worker", worker_instance_id=worker)
        doomed.kill()
        until(lambda: status(server, runs["zombie"]) == "queued")
        assert process_state(doomed.pid)[0] == "Z"
    assert (status(server, runs["alive"]), status(server, runs["remote"])) == ("running", "running")
    until(lambda: "zombie" not in server.ff("workers").stdout)

    register(server, "reused-pid", [{"name": "zombie"}], **identity_of(os.getpid()) | {"process_start": "1"})
    until(lambda: not server.ok("GET", "/v1/tasks/zombie")["deployments"])


def copies(server: Server) -> None:
    """A backup has the definitions and the pause. An exported run leaves its task's pause behind."""
    register(server, "copier", [{"name": "held", "retries": 7}])
    server.ok("POST", "/v1/tasks/held/pause")
    run = server.submit("held")
    assert not claim(server, "copier", ["held"])
    server.stop()

    def ff(store: str, *arguments: str) -> str:
        command = [os.environ["FF"], "--url", f"sqlite:{store}", *arguments]
        return subprocess.run(command, cwd=server.folder, stdout=subprocess.PIPE, text=True, check=True).stdout

    ff("test.db", "backup", "all.ffdump")
    ff("restored.db", "restore", "all.ffdump")
    rows = [line.split()[:5] for line in ff("restored.db", "tasks").splitlines()]
    assert ["held", "held", "paused", "7", "1"] in rows
    ff("test.db", "export", run, "run.ffdump")
    ff("other.db", "import", "run.ffdump")
    server.start()
    other = Server(server.folder, "sqlite:other.db")
    try:
        assert len(claim(other, "elsewhere", ["default"], max_wait_ms=30_000)) == 1
    finally:
        other.stop()


def continued_runs(server: Server) -> None:
    """After it has continued eight times, a run waits in its own node, which an import restores."""
    register(server, "looper", [{"name": "loop"}])
    run_id = server.submit("loop")
    request = {"worker": "looper", "queues": ["loop"], "tasks": ["loop"], "max": 1, "lease_ms": DAY_MS}
    for generation in range(8):
        (run,) = server.ok("POST", "/v1/worker/claim", request | {"request_id": str(generation)})["runs"]
        command = {"type": "continue_as_new", "lease": run["lease"]}
        server.ok("POST", "/v1/worker/commands", {"worker": "looper", "commands": [command]})
    for store, *words in ("test.db", "export", run_id), ("loop.db", "import"):
        arguments = [os.environ["FF"], "--url", f"sqlite:{store}", *words, "loop.ffdump"]
        subprocess.run(arguments, cwd=server.folder, check=True)
    other = Server(server.folder, "sqlite:loop.db")
    try:
        assert len(claim(other, "elsewhere", ["default"])) == 1
    finally:
        other.stop()


def many_queues(server: Server) -> None:
    names = [f"t{n}" for n in range(1100)]
    register(server, "wide", [{"name": name} for name in names])
    server.submit(names[0])
    server.submit(names[-1], queue=names[-1])
    assert len(claim(server, "wide", names, kinds=names)) == 2
    too_many = {"worker_instance_id": "wide", "liveness_ttl_ms": 1, "tasks": [{"name": "t"}] * 10_001}
    response = server.request("POST", "/v1/ops/register_tasks", too_many)
    assert response.problem == (400, "invalid_input", "tasks")
    assert "at most 10000 items, got 10001" in response.text


if __name__ == "__main__":
    with serving() as started:
        run_cases(started, [routes, command_line, exited_processes, copies, continued_runs, many_queues])
