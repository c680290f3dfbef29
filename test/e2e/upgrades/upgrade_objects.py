"""Upgrades the stores that 6aa13a2f recorded, after adding what operators add: views, indexes, roles and grants."""

from __future__ import annotations

import contextlib
import os
import sqlite3
import subprocess
from typing import TYPE_CHECKING

from released import check
from servers import ff, ff_output, program, run_cases, serving, until

if TYPE_CHECKING:
    import pathlib

RELEASE = check.HERE / "6aa13a2f"

ADDITIONS = """
CREATE ROLE engine LOGIN; CREATE ROLE reports LOGIN; CREATE ROLE shop LOGIN; CREATE ROLE admin LOGIN SUPERUSER;
GRANT USAGE ON SCHEMA flowfabric TO engine, reports, shop;
GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA flowfabric TO engine;
GRANT USAGE ON ALL SEQUENCES IN SCHEMA flowfabric TO engine;
GRANT SELECT ON flowfabric.v_execution, flowfabric.execution TO reports;
GRANT EXECUTE ON FUNCTION flowfabric.submit TO shop;
ALTER DEFAULT PRIVILEGES FOR ROLE admin REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
CREATE VIEW public.all_runs AS SELECT * FROM flowfabric.v_execution;
CREATE INDEX runs_by_priority ON flowfabric.execution (priority);
CREATE FUNCTION public.send_mail() RETURNS text BEGIN ATOMIC SELECT flowfabric.submit('mail'); END;
"""
IN_SCHEMA = "FROM pg_class WHERE relnamespace = 'flowfabric'::regnamespace"


def sqlite_file(work: pathlib.Path) -> None:
    """The user's view and index are still there."""
    was, _env = check.unpack(RELEASE / "store.tar.gz", work)
    with contextlib.closing(sqlite3.connect(was / "store.db")) as db:
        db.executescript(
            'CREATE VIEW "all runs" AS SELECT id FROM v_execution; CREATE VIEW v_mine AS SELECT 1;'
            "CREATE INDEX runs_by_priority ON execution (priority)"
        )
    ff_output("--url", f"sqlite:{was}/store.db", "schema", "upgrade")
    with contextlib.closing(sqlite3.connect(was / "store.db")) as db:
        names = {name for (name,) in db.execute("SELECT name FROM sqlite_schema")}
        assert {"registered_task", "v_mine", "runs_by_priority"} <= names
        assert db.execute('SELECT count(*) FROM "all runs"').fetchone()[0] > 0


def postgres_schema(work: pathlib.Path) -> None:
    """A superuser upgrades while an application's transaction is submitting. Every role works as before."""
    os.environ["FF_DEV_MODE"] = "1"
    with check.postgres_server(RELEASE, work) as (url, _was, _env):

        def url_of(role: str) -> str:
            return url.replace("//app@", f"//{role}@")

        def psql(role: str) -> list[str]:
            return [program("psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", url_of(role)]

        def sql(text: str, role: str = "app") -> str:
            return subprocess.run(psql(role), input=text, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()

        sql(ADDITIONS)
        runs = sql("SELECT * FROM all_runs ORDER BY id")
        rejected = ff("--url", url_of("engine"), "submit", "mail")
        assert rejected.returncode == 5, rejected
        assert "`ff schema` as the owner" in rejected.stderr, rejected

        with subprocess.Popen(psql("shop"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as shop:
            assert shop.stdin
            assert shop.stdout
            print("BEGIN; SELECT send_mail();", file=shop.stdin, flush=True)
            first = shop.stdout.readline().strip()
            with subprocess.Popen([os.environ["FF"], "--url", url_of("admin"), "schema", "upgrade"]) as upgrade:
                until(lambda: sql("SELECT count(*) FROM pg_locks WHERE NOT granted") != "0")
                # The application can use every table that it needs, so the two cannot deadlock.
                held = "SELECT relation::regclass FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND granted"
                assert sql(held) == "flowfabric.meta"
                second = shop.communicate("SELECT flowfabric.submit('mail', key => 'k'); COMMIT;", 120)[0].strip()
        assert (shop.returncode, upgrade.returncode) == (0, 0)

        assert runs
        assert set(runs.splitlines()) <= set(sql("SELECT * FROM all_runs").splitlines())
        assert sql("SELECT count(wait_status) > 0 FROM flowfabric.v_execution", "reports") == "t"
        readable = f"SELECT relname {IN_SCHEMA} AND has_table_privilege('reports', oid, 'SELECT') ORDER BY 1"
        assert sql(readable).split() == ["execution", "v_execution"]
        assert sql(f"SELECT DISTINCT relowner::regrole {IN_SCHEMA}") == "app"
        functions = "FROM pg_proc WHERE pronamespace = 'flowfabric'::regnamespace"
        assert sql(f"SELECT DISTINCT proowner::regrole {functions}") == "app"
        assert sql(f"SELECT proname {functions} AND NOT has_function_privilege('engine', oid, 'EXECUTE')") == "submit"
        assert sql(f"SELECT relname {IN_SCHEMA} AND relname ~ 'runs_by_priority| '") == "runs_by_priority"
        with serving(url_of("engine"), work) as server:
            server.call("list_tasks")
            until(lambda: sql(f"SELECT count(*) FROM all_runs WHERE id IN ('{first}', '{second}')") == "2")


if __name__ == "__main__":
    run_cases([sqlite_file, postgres_schema])
