"""Retention deletes expired runs together, and its rest delays no other work. Large inputs use LZ4 on PostgreSQL."""

import contextlib
import time
import uuid

from distance.client import LEASE_MS, Client
from distance.proxy import Proxy
from servers import Postgres, dev_server, ff_output, run_cases, running, serving, until
from servers.counting import LOG_STATEMENTS, StatementLog, serving_without_scanners

REST_S = 5
JOBS = 40


class App(Client):
    def __init__(self, server):
        super().__init__(server.port)
        self.server = server
        tasks = [{"name": "job", "retention_ms": 200}, {"name": "parent"}, {"name": "child"}]
        self.call("register", protocol=1, lease_ms=LEASE_MS, tasks=tasks)

    def call(self, route, **fields):
        return self.request(f"/v1/worker/{route}", {"worker": "w", **fields})

    def start(self, task):
        self.request("/v1/runs", {"task": task})
        return self.claim(task)

    def claim(self, task):
        fields = {"request_id": uuid.uuid4().hex, "max": 1, "lease_ms": LEASE_MS}
        (run,) = self.call("claim", queues=[task], tasks=[task], **fields)["runs"]
        return run

    def command(self, run, command, **fields):
        return self.call("commands", commands=[{"type": command, "lease": run["lease"], **fields}])["results"][0]

    def complete_job(self):
        run = self.start("job")
        self.command(run, "finish")
        return run["run"]

    def status(self, run_id):
        return self.server.ask("GET", f"/v1/runs/{run_id}")[1].get("status")

    def begin_rest(self):
        """Returns a run that has expired, but that retention deletes only after its rest."""
        first = self.complete_job()
        until(lambda: not self.status(first))
        second = self.complete_job()
        time.sleep(0.3)
        return second


def expired_runs_share_commits(work):
    database = Postgres(work, *LOG_STATEMENTS)
    with running(database), serving(database.url, work) as server:
        app, started = App(server), time.monotonic()
        for _ in range(JOBS):
            last = app.complete_job()
            time.sleep(0.05)
        until(lambda: not app.status(last))
        deletions = sum('DELETE FROM "flowfabric"."execution" ' in sql for sql in StatementLog(database).read_new())
        # A batch that meets a conflict, or a run that is younger than its ID's generation, adds a statement.
        assert 0 < deletions <= 2 * (2 + (time.monotonic() - started) / REST_S), deletions


def happens_during_a_rest(app, action):
    """A slow machine can miss a rest, so this tries again. If the action waited for the rest, no try would succeed."""

    def precedes_deletion():
        expired = app.begin_rest()
        action(expired)
        return app.status(expired)

    until(precedes_deletion, timeout_s=300)


def children_are_cancelled_during_a_rest(work):
    """The parent ends on an engine without scanners, so the other engine has to find it by polling."""

    def end_parent(_):
        parent = other.start("parent")
        other.command(parent, "start_child", name="child", task="child")
        (child,) = (run["id"] for run in other.request("/v1/runs?task=child&status=queued")["runs"])
        other.request(f"/v1/runs/{parent['run']}/cancel", {})
        until(lambda: app.status(child) == "cancelled")

    with (
        running(Postgres(work)) as database,
        running(dev_server(database.url, work / "scanning.log")) as scanning,
        serving_without_scanners(database.url, work) as server,
    ):
        app, other = App(scanning), App(server)
        happens_during_a_rest(app, end_parent)


def timers_and_requested_scans_ignore_a_rest(work):
    def await_timer(_):
        delayed = app.request("/v1/runs", {"task": "child", "delay": "500ms"})["id"]
        until(lambda: app.status(delayed) == "queued")

    with serving(f"sqlite:{work}/store.db", work) as server:
        app = App(server)
        happens_during_a_rest(app, await_timer)
        expired = app.begin_rest()
        ff_output("--url", server.origin, "scanners", "run", "retention_trimmer")
        assert not app.status(expired)


def deletion_does_not_load_large_values(work):
    text = "x" * 2_000_000
    with (
        running(Postgres(work)) as database,
        contextlib.closing(Proxy(database.port)) as proxy,
        serving_without_scanners(f"postgres://app@127.0.0.1:{proxy.port}/postgres", work) as server,
    ):
        app = App(server)
        app.request("/v1/runs", {"task": "job", "input": text})
        app.command(app.claim("job"), "finish", value=text)
        rows = "SELECT (SELECT count(*) FROM flowfabric.payload), (SELECT count(*) FROM flowfabric.result)"
        assert database.sql(rows) == "1|1"
        before = proxy.count_response_bytes()
        until(lambda: server.call("run_scanner", name="retention_trimmer") and database.sql(rows) == "0|0")
        assert proxy.count_response_bytes() - before < len(text) / 2


def large_inputs_use_lz4_unless_configured(work):
    def compression_of_new_input():
        with serving(database.url, work) as server:
            run = App(server).request("/v1/runs", {"task": "job", "input": "text " * 40_000})["id"]
        return database.sql(
            f"SELECT pg_column_compression(data) FROM flowfabric.payload WHERE execution_id = '{run[-36:]}'"
        )

    with running(Postgres(work)) as database:
        assert compression_of_new_input() == "lz4"
        database.sql("ALTER ROLE app SET default_toast_compression = pglz")
        assert compression_of_new_input() == "pglz"


if __name__ == "__main__":
    run_cases(
        [
            expired_runs_share_commits,
            children_are_cancelled_during_a_rest,
            timers_and_requested_scans_ignore_a_rest,
            deletion_does_not_load_large_values,
            large_inputs_use_lz4_unless_configured,
        ]
    )
