#!/usr/bin/env python3
"""A rolling upgrade between consecutive versions on one store, while clients and workers keep running.

usage: rolling.py STORE NEXT     STORE: postgres or valkey; NEXT: a build with -DFF_TEST_NEXT=ON, which has a format of
                                 its own: fields, a table and an operation more (src/record/records.def)

It upgrades from the previous release (tool/previous-release) to FF and FFSERVER, and from those to NEXT. Each upgrade
is rolled back once before the format is raised. FF_SOAK repeats that ten times. Then the planned upgrade of what
the first release has stored. Ends with 77 where a server is missing.
"""

from __future__ import annotations

import contextlib
import http.client
import itertools
import json
import os
import pathlib
import re
import subprocess
import sys
import threading
import time
from typing import TYPE_CHECKING, Any

import check
from servers import CallFailed, FfServer, dev_server, isolate_home, members, program, temporary_folder, until

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

ROUNDS = 10 if os.environ.get("FF_SOAK") else 1
FIRST = check.HERE / "cd0cba5"
BUSY = "busy"


class Load:
    """Clients that submit and workers that complete, through whichever server answers."""

    def __init__(self, servers: list[FfServer]) -> None:
        self.servers = servers
        self.submitted: list[str] = []
        self.ended: list[str] = []
        self.retried = 0
        self.problems: list[str] = []
        self.submitting = self.working = True
        self.threads = [
            threading.Thread(target=self.guard, args=(run, n)) for run in (self.submit, self.work) for n in (0, 1)
        ]
        for thread in self.threads:
            thread.start()

    def guard(self, run: Callable[[int], None], number: int) -> None:
        """Records any exception of the thread."""
        try:
            run(number)
        except Exception as problem:
            self.problems.append(f"{run.__name__}: {problem!r}")

    def call(self, number: int, operation: str, **args: object) -> Any:
        """Tries the other server, for a minute at most, while one is down or too slow for its rival."""
        body = json.dumps(args)
        deadline = time.monotonic() + 60
        for server in itertools.cycle(self.servers[number:] + self.servers[:number]):
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, answer = server.ask("POST", f"/v1/ops/{operation}", body)
                if status == 200:
                    return members(answer)
                passes = status == 503 or answer.get("code") == "retry_exhausted"
                if not passes or time.monotonic() > deadline:
                    message = f"{operation}: {status} {answer}"
                    raise CallFailed(message)
            self.retried += 1
            time.sleep(0.02)
        raise AssertionError

    def submit(self, number: int) -> None:
        """Submits each run with a key, so that retries are idempotent."""
        for n in itertools.count():
            if not self.submitting:
                return
            made = self.call(number, "submit", lane_id=BUSY, execution_kind="k", idempotency_key=f"{number}-{n}")
            self.submitted.append(made["execution_id"])
            time.sleep(0.05)

    def work(self, number: int) -> None:
        """Works until no runs are left."""
        who = {"worker_id": "w", "worker_instance_id": f"w{number}", "lane_ids": [BUSY]}
        for n in itertools.count():
            found = self.call(
                number, "claim_task", lease_ttl_ms=60000, max_wait_ms=200, request_id=f"{number}-{n}", **who
            )
            if found != "None":
                done = self.call(number, "complete", handle=found["task"]["handle"])
                self.ended.append(done["execution_id"])
            elif not self.working:
                return

    def finish(self) -> None:
        """Waits until all submitted runs have been processed."""
        self.submitting = False
        for thread in self.threads[:2]:
            thread.join()
        self.working = False
        for thread in self.threads[2:]:
            thread.join()


def expect(what: str, got: object, wanted: object) -> None:
    """Records a problem if the values differ."""
    if got != wanted:
        check.problems.append(f"{what}: {got!r}, expected {wanted!r}")


def check_each(server: FfServer, load: Load) -> None:
    """Checks that no run was lost or finished twice."""
    expect("problems", load.problems, [])
    expect("ended", sorted(load.ended), sorted(set(load.submitted)))
    for execution in load.submitted:
        events = server.call("list_events", execution_id=execution)["events"]
        ends = [e["completion"] for e in events if e.get("completion", "none") != "none"]
        expect(f"ends of {execution}", ends, ["success"])


class Rollout:
    """Two servers that move between the builds in the folders `old` and `new`."""

    def __init__(self, url: str, work: pathlib.Path, old: pathlib.Path, new: pathlib.Path) -> None:
        self.url, self.old, self.new = url, old, new
        self.first, self.second = self.servers = [dev_server(url, work / log) for log in ("first.log", "second.log")]

    def deploy(self, server: FfServer, build: pathlib.Path) -> None:
        """Replaces one server and waits until it is ready, as a rolling deploy does."""
        server.stop()
        server.use_build(build)
        server.start()

    def ff(self, build: pathlib.Path, *args: str) -> tuple[int, str]:
        """The exit code and all the output of a command."""
        env = dict(os.environ, FF_DEV_MODE="1", FF_MODULE_DIR=str(build))
        command = [str(build / "ff"), "--url", self.url, *args]
        done = subprocess.run(command, capture_output=True, text=True, env=env, timeout=120, check=False)
        return done.returncode, done.stdout + done.stderr

    def expect_output(self, command: str, text: str) -> int:
        """Runs a command of the new build, and returns its exit code."""
        code, output = self.ff(self.new, *command.split())
        assert text in output, f"ff {command}: {output}"
        return code

    def definitions(self) -> list[str]:
        """The schema and the functions that the database has."""
        server, _, name = re.split("[?=]", self.url)
        if server.startswith("postgres"):
            commands = [[program("pg_dump"), "--schema-only", "--schema", name, server]]
        else:
            cli = [program("valkey-cli"), "-h", "127.0.0.1", "-p", server.rpartition(":")[2]]
            commands = [[*cli, "GET", f"{{{name}}}/schema"], [*cli, "FUNCTION", "LIST", "WITHCODE"]]
        lines = "".join(subprocess.check_output(command, text=True) for command in commands).splitlines()
        return sorted(line for line in lines if not line.startswith("\\"))  # pg_dump adds a random \restrict key

    def roll_back_and_forward(self) -> None:
        """An old server that restarts changes nothing, and prevents the raise."""
        before = self.definitions()
        expect("during the rollout", self.expect_output("schema upgrade", "the format was not raised"), 5)
        self.deploy(self.first, self.old)
        expect("the old schema upgrade", self.ff(self.old, "schema", "upgrade")[0], 0)
        self.expect_output("doctor", "older engines are still connected")
        self.expect_output("schema status", "must stop first")
        until(lambda: "keeps running" not in self.ff(self.new, "schema", "status")[1])
        expect("before the rollout", self.expect_output("schema upgrade", "the format was not raised"), 0)
        expect("changed definitions", set(self.definitions()) ^ set(before), set())
        for server in self.servers:
            self.deploy(server, self.new)

    def raise_format(self) -> None:
        """The running servers notice the raise, and the old build is locked out."""

        def is_raised(server: FfServer) -> bool:
            return server.call("read_config")["schema_raised"] == "yes"

        until(lambda: "it is safe to run" in self.ff(self.new, "schema", "status")[1])
        self.expect_output("doctor", "it is safe to run `ff schema upgrade`")
        expect("raised early", any(map(is_raised, self.servers)), wanted=False)
        expect("schema upgrade", self.expect_output("schema upgrade -o json", '"schema_raised":"yes"'), 0)
        until(lambda: all(map(is_raised, self.servers)))
        expect("the old build is locked out", "a newer version" in self.ff(self.old, "submit", "k")[1], wanted=True)


@contextlib.contextmanager
def half_upgraded(rollout: Rollout) -> Iterator[Load]:
    """The first server is new and the second is old. Both are under load until the block calls Load.finish."""
    with contextlib.ExitStack() as stack:
        for server in rollout.servers:
            stack.callback(server.stop)
            rollout.deploy(server, rollout.old)
        load = Load(rollout.servers)
        stack.callback(load.finish)
        until(lambda: len(load.ended) >= 10)
        rollout.deploy(rollout.first, rollout.new)
        yield load
        check_each(rollout.second, load)
        print(f"{len(load.submitted)} submitted, {len(load.ended)} ended, {load.retried} calls repeated")


def from_previous(rollout: Rollout) -> None:
    """One run's stream is written through both versions."""
    with half_upgraded(rollout) as load:
        new, old = rollout.servers
        run = old.call("submit", lane_id="streamed", execution_kind="k")["execution_id"]
        worker = {"worker_id": "w", "worker_instance_id": "s", "lane_ids": ["streamed"], "lease_ttl_ms": 600_000}
        handle = new.call("claim_task", **worker)["task"]["handle"]
        for position, server in enumerate([new, old, new]):
            server.call("emit_events", handle=handle, position=position, values=[str(position)])
        old.call("complete", handle=handle)
        for server in rollout.servers:
            events = server.call("read_run_stream", execution_id=run)["events"]
            expect("the stream", [event["value"] for event in events], ["0", "1", "2"])
        rollout.roll_back_and_forward()
        rollout.raise_format()
        load.finish()


def offered_features(server: FfServer) -> set[str]:
    """Registers a worker, and returns those of a released and a future feature that it may use."""
    worker = {"worker": "f", "protocol": 1, "lease_ms": 3_600_000, "tasks": [{"name": "f"}]}
    return set(server.ask("POST", "/v1/worker/register", json.dumps(worker))[1]["features"]) & {"events", "next"}


def must_register(server: FfServer) -> bool:
    """Whether a heartbeat asks that worker to register again."""
    return bool(server.ask("POST", "/v1/worker/heartbeat", '{"worker": "f", "leases": []}')[1].get("register"))


def claimed_option(server: FfServer) -> str | None:
    """Registers a task with an option of the next format, and returns the option as a claim reports it."""
    worker = {"worker": "o", "lease_ms": 3_600_000}
    tasks = [{"name": "o", "next_option": "north"}]
    server.ask("POST", "/v1/worker/register", json.dumps({**worker, "protocol": 1, "tasks": tasks}))
    server.call("submit", lane_id="o", execution_kind="o")
    claim = {**worker, "queues": ["o"], "wait_ms": 30_000}
    [run] = server.ask("POST", "/v1/worker/claim", json.dumps(claim))[1]["runs"]
    return run.get("next_option")


def to_next(rollout: Rollout) -> None:
    """The old server preserves the new fields. The new index is complete when its feature becomes available."""
    with half_upgraded(rollout) as load:
        first, second = rollout.servers
        kept = first.call("submit", lane_id="kept", execution_kind="k")["execution_id"]
        for n in range(1, 4):
            counted = {"column": n, "row": n, "note": f"counted {n}"}
            expect("count_next", first.call("count_next", execution_id=kept), counted)
            second.call("change_priority", execution_id=kept, new_priority=n)
        expect("cancel", rollout.ff(rollout.old, "cancel", kept)[0], 0)  # makes its entry in the new index stale
        rollout.roll_back_and_forward()
        status, error = first.ask("POST", "/v1/ops/count_indexed", json.dumps({"lane_id": BUSY}))
        expect("the gate", (status, error.get("code")), (409, "schema_upgrade_required"))
        expect("its advice", "ff schema upgrade" in str(error), wanted=True)
        expect("before the raise", (offered_features(first), must_register(first)), ({"events"}, False))
        rollout.raise_format()
        until(lambda: must_register(first))
        expect("after the raise", (offered_features(first), must_register(first)), ({"events", "next"}, False))
        expect("a new option of a task", claimed_option(first), "north")
        load.finish()
        expect("the index exists", any("execution_next" in line for line in rollout.definitions()), wanted=True)
        for lane, count in (("kept", 1), (BUSY, len(load.submitted))):
            expect(f"indexed in {lane}", first.call("count_indexed", lane_id=lane), {"count": count})
        expect("count_next", second.call("count_next", execution_id=kept), {"column": 4, "row": 4, "note": "counted 4"})


def forced(rollout: Rollout) -> None:
    """With --force, an old server that is still running rejects every call."""
    try:
        rollout.deploy(rollout.first, rollout.old)
        for command in ("schema upgrade --force -o json", "schema upgrade -o json"):
            expect(command, rollout.expect_output(command, '"schema_raised":"yes"'), 0)
        _, error = rollout.first.ask("POST", "/v1/ops/submit", json.dumps({"lane_id": BUSY}))
        expect("the old server", error.get("code"), "schema_too_new")
    finally:
        rollout.first.stop()


def planned(url: str, was: pathlib.Path, env: dict[str, str], work: pathlib.Path, new: pathlib.Path) -> None:
    """The first release's store is upgraded only on request, and then has all of its data."""
    server = dev_server(url, work / "planned.log", new)
    os.environ.update({name: env[name] for name in ("LD_PRELOAD", "CLOCK_OFFSET", "ASAN_OPTIONS")})
    server.launch()
    try:
        until(lambda: server.ask("GET", "/healthz")[0] == 200)
        expect("readyz", server.ask("GET", "/readyz"), (503, {"status": "not_ready", "reason": "schema_upgrade"}))
        expect("submit", server.ask("POST", "/v1/ops/submit", "{}")[0], 503)
        expect("the log", bool(re.search("ff schema upgrade", server.log.read_text())), wanted=True)
        command = [new / "ff", "--url", url, "schema", "upgrade"]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, env=dict(env, FF_MODULE_DIR=str(new)))
        until(server.ready)
        check.compare(was, url, env)
    finally:
        server.stop()


@contextlib.contextmanager
def stores(kind: str, work: pathlib.Path) -> Iterator[tuple[str, str, pathlib.Path, dict[str, str]]]:
    """Starts a server with the first release's store. Yields its URL, and the query that selects another store."""
    if kind == "postgres":
        with check.postgres_server(FIRST, work) as (url, was, env):
            yield url, "?schema=", was, env
    else:
        with check.valkey_server(FIRST, work) as (url, was, env):
            yield url, "?prefix=", was, env


def main() -> int:
    """Runs all checks on one kind of store."""
    kind, new = sys.argv[1], pathlib.Path(sys.argv[2])
    current = pathlib.Path(check.FF).parent
    source = subprocess.check_output([check.HERE.parent.parent / "tool/previous-release"], text=True).strip()
    previous = pathlib.Path(source, "build/release")
    with temporary_folder() as work:
        isolate_home(work)
        with stores(kind, work) as (url, another, was, env):
            for n in range(ROUNDS):
                from_previous(Rollout(f"{url}{another}p{n}", work, previous, current))
            for n in range(ROUNDS):
                to_next(Rollout(f"{url}{another}n{n}", work, current, new))
            forced(Rollout(f"{url}{another}forced", work, current, new))
            planned(url, was, env, work, current)
        if check.problems:
            for log in sorted(work.glob("*.log")):
                print(f"--- {log.name}", log.read_text()[-3000:], sep="\n")
    print("\n".join(check.problems[:20]))
    print(f"{len(check.problems)} differences")
    return bool(check.problems)


if __name__ == "__main__":
    sys.exit(main())
