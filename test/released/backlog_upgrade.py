#!/usr/bin/env python3
"""Upgrades a live store with a large backlog from version 0.3.0, and interrupts the index build.

usage: backlog_upgrade.py [postgres|valkey|shards]...     FF_BACKLOG sets the number of runs (100,000)

A worker finishes runs through every phase. In the end, each run must have been claimed exactly once.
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
import uuid

from servers import Postgres, Valkey, dev_server, ff_output, program, run_cases, running, until

BACKLOG = int(os.environ.get("FF_BACKLOG", "100000"))
TOOL = pathlib.Path(__file__).resolve().parents[2] / "tool/previous-release"
PREVIOUS = pathlib.Path(subprocess.check_output([TOOL, "de5a5557"], text=True).strip(), "build/release")
CURRENT = pathlib.Path(os.environ["FF"]).parent
WORKER = {"worker": "w", "lease_ms": 3_600_000}
TASKS = [{"name": "mail"}, {"name": "report"}, {"name": "sync", "limits": ["api"]}]
NAMES = [task["name"] for task in TASKS]
SUBMISSIONS = [{"task": "mail"}] * 5 + [{"task": "report", "queue": "report"}] * 4 + [{"task": "sync"}]


class Deployment:
    def __init__(self, url, work):
        self.url = url
        self.servers = [dev_server(url, work / f"server-{number}.log", PREVIOUS) for number in range(2)]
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

    def work_slowly(self):
        while not self.stopping.wait(0.05):
            self.submitted.add(self.post("/v1/runs", task="mail", key=uuid.uuid4().hex)["id"])
            self.finish_runs(2)

    def expect_progress(self):
        before = len(self.claims)
        until(lambda: len(self.claims) >= before + 6)

    def is_raised(self):
        status = json.loads(ff_output("--url", self.url, "schema", "status", "-o", "json"))
        return status["config"]["schema_raised"] == "yes"

    @contextlib.contextmanager
    def upgrading(self):
        """Runs `ff schema upgrade`, and kills it at the end of the block."""
        command = [os.environ["FF"], "--url", self.url, "schema", "upgrade"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()


@contextlib.contextmanager
def rolled_out(url, work):
    """Replaces both servers. The block must raise the format."""
    deployment = Deployment(url, work)
    with running(deployment.servers[0]), running(deployment.servers[1]):
        limits = [{"name": "api", "running": 1000}]
        deployment.post("/v1/worker/register", protocol=1, tasks=TASKS, limits=limits, **WORKER)
        for _ in range(BACKLOG // 1000):
            batch = deployment.post("/v1/runs/batch", runs=SUBMISSIONS * 100)
            deployment.submitted |= {run["id"] for run in batch["runs"]}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            worker = pool.submit(deployment.work_slowly)
            try:
                for server in deployment.servers:
                    server.stop()
                    server.use_build(CURRENT)
                    server.start()
                    deployment.expect_progress()
                yield deployment
                assert deployment.is_raised()
                deployment.expect_progress()
            finally:
                deployment.stopping.set()
                worker.result()
        while (claimed := len(deployment.claims)) < len(deployment.submitted):
            until(lambda: deployment.finish_runs(250) or len(deployment.claims) > claimed)
        assert deployment.claims == dict.fromkeys(deployment.submitted, 1)


def postgres(work):
    builds = "FROM pg_stat_progress_create_index WHERE index_relid != 0"
    with running(Postgres(work)) as database, rolled_out(database.url, work) as deployment:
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
            with deployment.upgrading() as upgrade:
                assert any("waiting for an index" in line for line in upgrade.stderr)
                database.sql(f"SELECT pg_terminate_backend(pid) {builds}")
                reader.stdin.close()
                assert upgrade.wait() == 0, upgrade.stderr.read()
        indexes = database.sql("SELECT indexname FROM pg_indexes").split()
        assert "execution_ready" in indexes
        assert "execution_offered" not in indexes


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


run_cases([postgres, valkey, shards])
