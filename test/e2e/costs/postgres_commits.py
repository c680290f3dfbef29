"""Commits without BEGIN and COMMIT: their statements, and their failures with and without PgBouncer."""

import concurrent.futures
import contextlib
import re
import uuid

from distance.client import RequestFailed, Worker
from distance.proxy import Proxy
from e2e.storage.store_connections import open_transaction, pooling, url_at
from flowfabric import App
from servers import Postgres, run_cases, running, serving, until
from servers.counting import LOG_STATEMENTS, StatementLog, serving_without_scanners

NOTIFICATIONS_PER_JOB = 2


def a_job_takes_15_statements_and_a_step_2(work):
    """Heartbeats and cold caches add statements, so each measurement repeats until it is undisturbed."""
    postgres = Postgres(work, *LOG_STATEMENTS)
    log = StatementLog(postgres)
    with running(postgres), serving_without_scanners(postgres.url, work) as server:
        app = App(server.origin)
        jobs = [app.task(name=f"job-{number}")(lambda task: "done") for number in range(99)]

        @app.task
        def count_step(task):
            task.step("first", int)
            log.read_new()
            task.step("second", int)
            return len(log.read_new())

        def job_is_cheap():
            assert jobs[-1].submit().result() == "done"
            statements = log.read_new()
            reads = sum(sql.startswith("SELECT k.ord") for sql in statements)
            print(f"{len(statements)} statements, {reads} reads")
            return len(statements) + NOTIFICATIONS_PER_JOB <= 15 and reads == 1

        with app.worker():
            until(job_is_cheap)
            until(lambda: count_step.run() == 2)


def a_large_step_costs_the_same_in_a_later_generation(work):
    """A run with an SQL key starts in such a generation. A result of this size is stored in a row of its own."""
    postgres = Postgres(work, *LOG_STATEMENTS)
    log = StatementLog(postgres)
    with running(postgres), serving_without_scanners(postgres.url, work) as server:
        app = App(server.origin)

        @app.task
        def count_statements(task, restarts):
            if restarts:
                task.continue_as_new(restarts - 1)
            counts = []
            for number in range(12):
                log.read_new()
                task.step(f"step-{number}", lambda: "x" * 2000)
                counts.append(len(log.read_new()))
            return min(counts[4:])

        with app.worker():
            first, later = count_statements.run(0), count_statements.run(1)
        assert 0 < later <= first, (first, later)


def start_run(server):
    worker = Worker(server.port, task=uuid.uuid4().hex)
    return worker, worker.submit(), worker.claim(wait_ms=30_000)


def error_of(worker, command, leases, **fields):
    try:
        worker.send(command, leases, **fields)
    except RequestFailed as error:
        return str(error)
    return ""


def lock_run(postgres, run_id):
    return open_transaction(
        postgres, f"DO $$BEGIN PERFORM FROM flowfabric.execution WHERE id = '{run_id[-36:]}' FOR UPDATE; END$$"
    )


def check_failed_commits(postgres, server):
    """A finish updates the run and then inserts an event. A deferred trigger fails after every statement succeeded."""
    for timing, action in (
        ("IMMEDIATE", "RAISE 'rejected'"),
        ("DEFERRED", "RAISE 'rejected'"),
        ("DEFERRED", "PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60)"),
    ):
        postgres.sql(f"""
            CREATE FUNCTION public.fail() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN {action}; END$$;
            CREATE CONSTRAINT TRIGGER fail AFTER INSERT ON flowfabric.event INITIALLY {timing}
            FOR EACH ROW WHEN (NEW.completion > 0) EXECUTE FUNCTION public.fail()""")
        worker, run_id, leases = start_run(server)
        assert error_of(worker, "finish", leases), (timing, action)
        assert worker.request(f"/v1/runs/{run_id}")["status"] == "running"
        postgres.sql("DROP FUNCTION public.fail CASCADE")
        worker.send("finish", leases)


def lease_expires_while_a_step_waits(postgres, server, pool):
    """Returns False if the step didn't get as far as the lock in time."""
    worker = Worker(server.port, task=(task := uuid.uuid4().hex))
    run_id = worker.submit()
    claim = {"worker": task, "request_id": task, "queues": [task], "tasks": [task], "max": 1, "lease_ms": 2000}
    (run,) = worker.request("/v1/worker/claim", claim)["runs"]
    expired = f"""SELECT coalesce(lease_expires_at, 0) < extract(epoch FROM now()) * 1000
        FROM flowfabric.execution WHERE id = '{run_id[-36:]}'"""
    logged = len(postgres.output())
    with lock_run(postgres, run_id):
        step = pool.submit(error_of, worker, "save_step", [run["lease"]], name="late", value=1)
        until(lambda: postgres.sql(f"SELECT pg_sleep(0.5); {expired}") == "t")
    step.result()
    return re.search(r"ERROR: +a lease or deadline expired.*\n.*\n.*UPDATE", postgres.output()[logged:])


def check_pooler_loses_its_server(postgres, server, proxy, pool):
    """The backend has the whole pipeline, so it commits after the pooler has reported an error."""
    gate = "SELECT pid FROM pg_locks WHERE relation = 'public.gate'::regclass AND NOT granted"
    postgres.sql("""
        CREATE TABLE public.gate ();
        CREATE FUNCTION public.pause() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN LOCK public.gate; RETURN NULL; END';
        CREATE CONSTRAINT TRIGGER pause AFTER INSERT ON flowfabric.event INITIALLY DEFERRED
        FOR EACH ROW WHEN (NEW.completion > 0) EXECUTE FUNCTION public.pause()""")
    worker, run_id, leases = start_run(server)
    with open_transaction(postgres, "LOCK public.gate"):
        finish = pool.submit(error_of, worker, "finish", leases)
        until(lambda: postgres.sql(gate))
        proxy.redirect(postgres.port)
    assert '"code":"transport"' in finish.result(), finish.result()
    until(lambda: server.ask("GET", f"/v1/runs/{run_id}")[1].get("status") == "completed")


def failures_are_atomic_and_reported(work):
    postgres = Postgres(work)
    with running(postgres), concurrent.futures.ThreadPoolExecutor(1) as pool:
        with serving(postgres.url, work) as server:
            check_failed_commits(postgres, server)
            until(lambda: lease_expires_while_a_step_waits(postgres, server, pool))
        with (
            contextlib.closing(Proxy(postgres.port)) as proxy,
            pooling(work, proxy) as port,
            serving(url_at(port), work) as server,
        ):
            check_failed_commits(postgres, server)
            until(lambda: lease_expires_while_a_step_waits(postgres, server, pool))
            check_pooler_loses_its_server(postgres, server, proxy, pool)


if __name__ == "__main__":
    costs = [a_job_takes_15_statements_and_a_step_2, a_large_step_costs_the_same_in_a_later_generation]
    run_cases([*costs, failures_are_atomic_and_reported])
