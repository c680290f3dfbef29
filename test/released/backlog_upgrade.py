#!/usr/bin/env python3
"""Migrates a store of 0.3.0 or 0.4.0 with a large backlog while 0.6.0 serves it, and interrupts the index build.

usage: backlog_upgrade.py [CASE]...     FF_BACKLOG sets the number of runs (100,000)

A worker finishes runs through every phase. In the end, each run must have been claimed exactly once. From 0.4.0,
views, cursors and erasure must also give the results that they gave before.
"""

import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import subprocess
import threading
import urllib.parse
import uuid

from released.stored_format import SHARED_FORMAT, oldest_format
from servers import Postgres, Valkey, dev_server, ff_output, program, run_cases, running, until

BACKLOG = int(os.environ.get("FF_BACKLOG", "100000"))
TOOL = pathlib.Path(__file__).resolve().parents[2] / "tool/previous-release"
VERSION_0_3, VERSION_0_4, VERSION_0_6 = "de5a5557", "7a71456e", "24dc9d22"
CURRENT = pathlib.Path(os.environ["FF"]).parent
WORKER = {"worker": "w", "lease_ms": 3_600_000}
TASKS = [{"name": "mail"}, {"name": "report"}, {"name": "sync", "limits": ["api"]}]
NAMES = [task["name"] for task in TASKS]
SUBMISSIONS = [{"task": "mail"}] * 5 + [{"task": "report", "queue": "report"}] * 4 + [{"task": "sync"}]


def build_of(release: str) -> pathlib.Path:
    return pathlib.Path(subprocess.check_output([TOOL, release], text=True).strip(), "build/release")


class Deployment:
    def __init__(self, url, work, release):
        self.url = url
        self.servers = [dev_server(url, work / f"server-{number}.log", build_of(release)) for number in range(2)]
        self.rotation = itertools.cycle(self.servers)
        self.submitted = set()
        self.claims = collections.Counter()
        self.stopping = threading.Event()

    def post(self, path, **body):
        def attempt():
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, response = next(self.rotation).ask("POST", path, json.dumps(body))
                if status < 300:
                    return [response]
                assert status == 503 or response["code"] == "retry_exhausted", response
            return None

        return until(attempt)[0]

    def finish_runs(self, most):
        claim = {"request_id": uuid.uuid4().hex, "max": most, "queues": NAMES, "tasks": NAMES}
        runs = self.post("/v1/worker/claim", **WORKER, **claim).get("runs", [])
        if runs:
            commands = [{"type": "finish", "lease": run["lease"]} for run in runs]
            results = self.post("/v1/worker/commands", worker="w", commands=commands)["results"]
            assert [result.get("state") for result in results] == ["completed"] * len(runs), results
        self.claims.update(run["run"] for run in runs)
        return [execution_id(run["run"]) for run in runs]

    def work_slowly(self):
        while not self.stopping.wait(0.05):
            self.submitted.add(self.post("/v1/runs", task="mail", key=uuid.uuid4().hex)["id"])
            self.finish_runs(2)

    def expect_progress(self):
        before = len(self.claims)
        until(lambda: len(self.claims) >= before + 6)

    def roll_out(self, build: pathlib.Path) -> None:
        for server in self.servers:
            server.stop()
            server.use_build(build)
            server.start()
            self.expect_progress()

    def is_raised(self):
        return oldest_format(self.url) == SHARED_FORMAT

    @contextlib.contextmanager
    def upgrading(self):
        """Runs `ff schema`, and kills it at the end of the block."""
        command = [os.environ["FF"], "--url", self.url, "schema"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()


def execution_id(run):
    return "{{fp:{}}}:{}".format(*run.split("."))


class History:
    """Records what the old release reports about finished runs, and compares later results with that."""

    def __init__(self, database=None):
        self.database = database

    def record(self, deployment):
        self.deployment, self.server = deployment, deployment.servers[0]
        self.start = self.server.call("subscribe_completion")["next_cursor"]
        self.erased, *self.runs = deployment.finish_runs(50)
        self.shape = self.shape_of(self.erased)
        assert len(self.shape) >= (4 if self.database else 2), (self.erased, self.shape)
        self.erasure = self.erase(self.erased)
        self.list_cursor = self.server.call("query_executions", limit=100)["next_cursor"]
        until(lambda: len(self.completions(self.start)) == len(self.runs))
        self.delivered = self.completions(self.start)
        self.before = self.read()

    def rows(self, view, column, runs):
        if not self.database:
            return []
        query = f"SELECT to_json(v) FROM flowfabric.{view} v WHERE {column} = ANY(ARRAY{runs!r}) ORDER BY v::text"
        return [json.loads(line) for line in self.database.sql(query).splitlines()]

    def events(self, run):
        return self.server.call("list_events", execution_id=run)["events"]

    def read(self):
        page = self.server.call("query_executions", limit=100, cursor=self.list_cursor)["executions"]
        return [
            *({"id": run["execution_id"]} for run in page),
            *(event for run in self.runs for event in self.events(run)),
            *self.rows("v_event", "execution_id", self.runs),
            *self.rows("v_execution", "id", self.runs),
        ]

    def shape_of(self, run):
        """The fields that each of the run's events has."""
        events = self.events(run) + self.rows("v_event", "execution_id", [run])
        return sorted(sorted(name for name, value in event.items() if value is not None) for event in events)

    def erase(self, run):
        result = self.server.call("erase_run", execution_id=run)
        status = self.server.ask("GET", f"/v1/runs/{urllib.parse.quote(run)}")[0]
        return result, status, [row["reason"] for row in self.rows("v_event", "execution_id", [run])]

    def completions(self, cursor):
        events = []
        while True:
            page = self.server.call("subscribe_completion", cursor=cursor, limit=1000)
            events += page["events"]
            if page["next_cursor"] == cursor:
                return events
            cursor = page["next_cursor"]

    def check_unchanged(self):
        for before, now in zip(self.before, self.read(), strict=True):
            assert before.items() <= now.items(), (before, now)  # a release may add fields

    def check_after_drain(self, batch):
        """The runs of `batch` were claimed and finished together after the raise."""
        self.check_unchanged()
        assert self.shape_of(batch[1]) == self.shape
        for run in self.runs[0], batch[1]:
            assert (erasure := self.erase(run)) == self.erasure, (erasure, self.erasure)
        assert self.shape_of(batch[2]) == self.shape
        remaining = set(map(execution_id, self.deployment.submitted)) - {self.erased, self.runs[0], batch[1]}
        until(lambda: len(self.completions(self.start)) >= len(remaining))
        for seen in 0, 20:
            cursor = self.delivered[seen - 1]["cursor"] if seen else self.start
            expected = remaining - {event["execution_id"] for event in self.delivered[:seen]}
            assert sorted(event["execution_id"] for event in self.completions(cursor)) == sorted(expected)


@contextlib.contextmanager
def rolled_out(url, work, history=None):
    """The servers start on 0.4.0 if there is a history to compare. The block must migrate the store beside 0.6.0."""
    deployment = Deployment(url, work, VERSION_0_4 if history else VERSION_0_3)
    with running(deployment.servers[0]), running(deployment.servers[1]):
        limits = [{"name": "api", "running": 1000}]
        deployment.post("/v1/worker/register", protocol=1, tasks=TASKS, limits=limits, **WORKER)
        for _ in range(BACKLOG // 1000):
            batch = deployment.post("/v1/runs/batch", runs=SUBMISSIONS * 100)
            deployment.submitted |= {run["id"] for run in batch["runs"]}
        if history:
            history.record(deployment)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            worker = pool.submit(deployment.work_slowly)
            try:
                deployment.roll_out(build_of(VERSION_0_6))
                if history:
                    history.check_unchanged()
                yield deployment
                assert deployment.is_raised()
                deployment.expect_progress()
                deployment.roll_out(CURRENT)
            finally:
                deployment.stopping.set()
                worker.result()
        batch = until(lambda: deployment.finish_runs(100))
        while (claimed := len(deployment.claims)) < len(deployment.submitted):
            until(lambda: deployment.finish_runs(250) or len(deployment.claims) > claimed)
        assert deployment.claims == dict.fromkeys(deployment.submitted, 1)
        if history:
            history.check_after_drain(batch)


def upgrade_postgres(work, database, history):
    builds = "FROM pg_stat_progress_create_index WHERE index_relid != 0"
    with rolled_out(database.url, work, history) as deployment:
        # An open snapshot keeps the build from finishing.
        psql = [program("psql"), "-qAt", database.url]
        with subprocess.Popen(psql, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as reader:
            reader.stdin.write(b"BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1;\n")
            reader.stdin.flush()
            reader.stdout.readline()
            with deployment.upgrading():
                until(lambda: database.sql(f"SELECT pid {builds}").strip())
            deployment.expect_progress()
            assert not deployment.is_raised()
            old_index = "execution_ready" if history else "execution_offered"
            assert old_index in database.sql("SELECT indexname FROM pg_indexes").split()
            assert count_packs(database) == 0
            with deployment.upgrading() as upgrade:
                assert any("waiting for an index" in line for line in upgrade.stderr)
                database.sql(f"SELECT pg_terminate_backend(pid) {builds}")
                reader.stdin.close()
                assert upgrade.wait() == 0, upgrade.stderr.read()
        indexes = database.sql("SELECT indexname FROM pg_indexes").split()
        assert "execution_line" in indexes
        assert not {"execution_offered", "execution_ready"} & set(indexes)
    assert count_packs(database) > 0


def count_packs(database):
    return int(database.sql("SELECT count(*) FROM flowfabric.event_pack"))


def postgres(work):
    with running(Postgres(work)) as database:
        upgrade_postgres(work, database, None)


def postgres_0_4(work):
    with running(Postgres(work)) as database:
        upgrade_postgres(work, database, History(database))


def upgrade_valkey(work, parameters):
    with running(Valkey(work)) as database, rolled_out(database.url + parameters, work) as deployment:
        indexes = database.call("KEYS", "*/index/execution_ready")
        with deployment.upgrading() as upgrade:
            index = None
            while not index:
                assert upgrade.poll() is None, "the build finished before it could be interrupted"
                progress = {key: database.call("GET", key + b"/progress") or b"" for key in indexes}
                index = next((key for key in indexes if b"(" in progress[key]), None)  # it has finished a page
        deployment.expect_progress()
        assert not deployment.is_raised()
        # Starting again would empty the index, which would also remove this expiry time.
        database.call("EXPIRE", index, 86400)
        with deployment.upgrading() as first, deployment.upgrading() as second:
            assert (first.wait(), second.wait()) == (0, 0), first.stderr.read() + second.stderr.read()
        assert database.call("PERSIST", index) == 1
        assert database.call("KEYS", "*/progress") + database.call("KEYS", "*/execution_offered") == []


def valkey(work):
    upgrade_valkey(work, "")


def shards(work):
    upgrade_valkey(work, "?shards=3")


def shards_0_4(work):
    with running(Valkey(work)) as database, rolled_out(f"{database.url}?shards=3", work, History()) as deployment:
        ff_output("--url", deployment.url, "schema")


run_cases([postgres, valkey, shards, postgres_0_4, shards_0_4])
