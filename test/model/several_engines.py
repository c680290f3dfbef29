"""Three engines on one PostgreSQL database, which holds an old snapshot.

Each version of the application has its own engine, and the model's own requests move between all three. The engines
read the time from a shared file, and run the same background threads as in production.
"""

import contextlib
import itertools
import mmap
import pathlib
import random
import time
from typing import Any

from deployment import START, Deployment
from servers import FfServer, Postgres, running, temporary_folder, until

ROLES = "first", "second", "third"
SETTINGS = {"FF_DEV_MODE": "1", "FF_SEARCH": "off", "FF_SHUTDOWN_GRACE_MS": "100", "FF_METRICS": "0"}
# PostgreSQL counts these updates although they are rolled back.
MANY_UPDATES = """DO $$BEGIN
  FOR i IN 1..9 LOOP UPDATE flowfabric.execution SET priority = priority + 1; END LOOP;
  ROLLBACK;
END$$"""


class SeveralEngines(Deployment):
    def start_server(self, store: str, server: str) -> str:
        import psycopg

        work = self.enter_context(temporary_folder())
        postgres = self.enter_context(running(Postgres(work, "-F", "--shared_preload_libraries=pg_stat_statements")))
        postgres.sql("CREATE EXTENSION pg_stat_statements")
        report = self.enter_context(contextlib.closing(psycopg.connect(postgres.url, autocommit=True)))
        report.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        self.shards, self.prefixes = 1, (f"h{number}-" for number in itertools.count())
        self.random = random.Random(0)
        self.create_clock(work / "clock")
        self.engines: list[Deployment] = []
        for role in ROLES:
            postgres.sql(f"CREATE ROLE {role} SUPERUSER LOGIN")
            self.start_engine(role, f"postgres://{role}@127.0.0.1:{postgres.port}/postgres", server, work / "clock")
        self.server, self.url = self.engines[-1].server, self.engines[-1].url
        self.await_noticed_snapshot(postgres)
        return postgres.url

    def create_clock(self, path: pathlib.Path) -> None:
        path.write_bytes(bytes(8))
        with path.open("r+b") as file:
            self.clock = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        self.clock[0] = self.now = START

    def start_engine(self, role: str, store_url: str, server: str, clock: pathlib.Path) -> None:
        log = pathlib.Path(f"engines-{role}.log")
        log.unlink(missing_ok=True)
        daemon = FfServer(store_url, log, SETTINGS | {"MODEL_CLOCK": str(clock)}, program=server)
        self.callback(check_clean_exit, daemon)
        self.enter_context(running(daemon))
        engine = self.enter_context(Deployment())
        engine.server, engine.url = daemon.process, daemon.origin
        until(lambda: engine.connect(daemon.port))
        self.engines.append(engine)

    def await_noticed_snapshot(self, postgres: Postgres) -> None:
        """An engine checks for an old snapshot in its polls, which need the clock to move."""

        def all_have_sent(text: str) -> bool:
            time.sleep(0.5)
            self.clock[0] = self.now = self.now + 1000
            users = f"SELECT count(DISTINCT userid) FROM pg_stat_statements WHERE strpos(query, '{text}') > 0"
            return postgres.sql(users) == str(len(ROLES))

        until(lambda: all_have_sent("pg_replication_slots"))  # updates count from the first check
        self.request("/v1/runs/batch", {"runs": [{"task": "filler"}] * 1000})
        postgres.sql(MANY_UPDATES)
        until(lambda: all_have_sent("f(due_at)"))  # the floor of the submissions
        self.ff("cancel", "--task", "filler", "--yes")

    def url_for(self, version: int) -> str:
        return self.engines[version - 1].url

    def request(self, path: str, body: Any = None) -> Any:
        return self.random.choice(self.engines).request(path, body)

    def set_time(self, now: int) -> None:
        self.clock[0] = self.now = now
        engine = self.random.choice(self.engines)
        while engine.call("run_scanner").get("processed"):
            pass


def check_clean_exit(server: FfServer) -> None:
    assert server.process.returncode == 0, server.output()
    assert " missed the " not in server.output(), server.output()
