"""Kills a worker before, during and after the commits of exactly_once, and counts the rows that it has written.

usage: check.py ADAPTER,ADAPTER… WORKER_COMMAND…

worker.py shows what the worker must do. sdk/python_libraries, typescript/orms and go/integration run this program.
"""

import contextlib
import itertools
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "test"))

from flowfabric import App, Run, RunFailed  # noqa: E402
from servers import Daemon, Postgres, program, run_sql, running, serving, temporary_folder, until  # noqa: E402

CREATE_TABLE, *STATEMENTS, _ = re.sub("--.*", "", (ROOT / "sdk/conformance/exactly_once.sql").read_text()).split(";")
# While the gate is closed, one trigger blocks inside the write, and the other inside COMMIT.
SCHEMA = """
CREATE TABLE effects (id serial, name text);
CREATE TABLE results (id int, name text);
CREATE FUNCTION pass_gate() RETURNS trigger LANGUAGE plpgsql AS
  'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN NULL; END';
CREATE TRIGGER in_write AFTER INSERT ON effects
  FOR EACH ROW WHEN (NEW.name LIKE 'before%') EXECUTE FUNCTION pass_gate();
CREATE CONSTRAINT TRIGGER in_commit AFTER INSERT ON effects INITIALLY DEFERRED
  FOR EACH ROW WHEN (NEW.name LIKE 'during%') EXECUTE FUNCTION pass_gate();
"""
ADVISORY_LOCKS = "pg_locks WHERE locktype = 'advisory'"
MISUSES = {"twice": "called twice", "autocommit": "autocommit", "commits": "ended the transaction"}


class Stage:
    def __init__(self, work: Path, url: str, origin: str) -> None:
        self.adapters = sys.argv[1].split(",")
        self.url = url
        self.app = App(origin)
        self.worker = Daemon(sys.argv[2:], Path(), work / "worker.log", lambda: True)
        self.worker.environment = {"DATABASE_URL": url, "STORE_URL": origin}
        run_sql(url, SCHEMA)

    def submit(self, case: str, adapter: str = "", place: str = "step") -> Run[None]:
        adapter = adapter or self.adapters[0]
        return self.app.remote("write").submit(
            case=case, adapter=adapter, place=place, name=f"{case} {adapter} {place}"
        )

    def count(self, rows: str) -> int:
        return int(run_sql(self.url, f"SELECT count(*) FROM {rows}"))

    def wait_for(self, count: int, rows: str) -> None:
        def is_reached() -> bool:
            assert self.worker.process.poll() is None, "the worker has exited"
            time.sleep(0.5)  # each count starts psql
            return self.count(rows) == count

        until(is_reached, f"{count} rows of {rows}")

    @contextlib.contextmanager
    def closed_gate(self) -> Iterator[None]:
        command = [program("psql"), "-XAtq", self.url]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as psql:
            psql.stdin.write(b"SELECT pg_advisory_lock(1);\n")
            psql.stdout.readline()
            yield


def check_kills(stage: Stage, *, is_read_committed: bool = True) -> None:
    run_sql(stage.url, CREATE_TABLE)
    variants = list(itertools.product(stage.adapters, ("step", "task")))
    each = len(variants)
    with stage.closed_gate():
        stage.worker.environment["HANG_AFTER_COMMIT"] = "1"
        stage.worker.start()
        runs = [stage.submit(case, *variant) for case in ("before", "during", "after") for variant in variants]
        stage.wait_for(2 * each, f"{ADVISORY_LOCKS} AND NOT granted AND mode = 'ShareLock'")
        stage.wait_for(each, "effects")
        stage.worker.kill()
        stage.worker.environment["HANG_AFTER_COMMIT"] = ""
        stage.worker.start()
        stage.wait_for(2 * each, f"{ADVISORY_LOCKS} AND NOT granted AND mode = 'ExclusiveLock'")
    until(lambda: all(run.status in ("completed", "failed") for run in runs), "the runs to finish")
    assert {run.status for run in runs} == {"completed"}
    for rows in "effects", "flowfabric_writes", "results", "effects NATURAL JOIN results":
        assert stage.count(rows) == len(runs), rows
    # A rolled-back write is repeated. So is one whose snapshot hides the commit, until the primary key stops it.
    calls = int(run_sql(stage.url, "SELECT last_value FROM effects_id_seq"))
    assert calls == len(runs) + (1 if is_read_committed else 2) * each, calls


def expect_failure(run: Run[None], message: str) -> None:
    try:
        run.result(120)
    except RunFailed as failure:
        reason = str(failure)
    else:
        reason = "the run completed"
    assert message in reason, reason


def check_misuse(stage: Stage) -> None:
    for (case, message), place in itertools.product(MISUSES.items(), ("step", "task")):
        expect_failure(stage.submit(case, place=place), message)
    assert stage.count("effects WHERE name ~ '^(twice|autocommit)'") == 0
    assert stage.count("effects WHERE name ~ '^commits'") == 2, "a misuse must not be retried"
    expect_failure(stage.app.remote("batch").submit(1), "batch task")
    run_sql(stage.url, "DROP TABLE flowfabric_writes")
    expect_failure(stage.submit("plain"), " ".join(CREATE_TABLE.split()))


def check_retries_and_results(stage: Stage) -> None:
    run = stage.submit("fails")
    for is_fresh, effects in (False, 1), (True, 2):
        expect_failure(run, "after the commit")
        run.retry(fresh=is_fresh)
        expect_failure(run, "after the commit")
        assert stage.count("effects WHERE name ~ '^fails'") == effects
    # Only the first attempt makes two calls, like a loop over pending rows. A retry would skip the second write.
    expect_failure(stage.submit("repeat"), "called twice")
    expect_failure(stage.submit("loop"), "called twice")  # makes two calls in every attempt
    assert stage.count("effects WHERE name ~ '^(repeat|loop)'") == 2
    for case in "empty", "unstorable":
        for run in [stage.submit(case, adapter) for adapter in stage.adapters]:
            run.result(120)
        assert stage.count(f"effects WHERE name ~ '^{case}'") == len(stage.adapters)


@contextlib.contextmanager
def staged(work: Path, postgres: Postgres, database: str, store: str = "") -> Iterator[Stage]:
    postgres.sql(f"CREATE DATABASE {database}")
    url = f"{postgres.url.rpartition('/')[0]}/{database}"
    with serving(store or url, work) as server:
        stage = Stage(work, url, server.origin)
        try:
            yield stage
        except BaseException:
            print(stage.worker.output()[-4000:])
            raise
        finally:
            stage.worker.kill()
    print("passed:", database, flush=True)


def main() -> None:
    with temporary_folder() as work, running(Postgres(work, "-N", "200", "-c", "log_statement=all")) as postgres:
        with staged(work, postgres, "shared_with_store") as stage:
            check_kills(stage)
            check_retries_and_results(stage)
            check_misuse(stage)
        with staged(work, postgres, "separate_and_encrypted", f"sqlite:{work}/store.db") as stage:
            stage.worker.environment["FF_ENCRYPTION_KEYS"] = "k1:" + "ab" * 32
            check_kills(stage)
            assert stage.count("flowfabric_writes WHERE result NOT LIKE '%$jwe%'") == 0
        with staged(work, postgres, "repeatable_read", "memory:") as stage:
            postgres.sql("ALTER DATABASE repeatable_read SET default_transaction_isolation = 'repeatable read'")
            check_kills(stage, is_read_committed=False)
        received = " ".join(postgres.output().split())
        assert [" ".join(statement.split()) in received for statement in STATEMENTS] == [True] * 3


if __name__ == "__main__":
    main()
