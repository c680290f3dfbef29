"""Schema changes on PostgreSQL don't block writers, whether `ff` connects directly or through a transaction pooler."""

from __future__ import annotations

import contextlib
import os
import subprocess
from typing import TYPE_CHECKING

from servers import PgBouncer, Postgres, ff, ff_output, program, run_cases, running, until

if TYPE_CHECKING:
    import pathlib
    from collections.abc import Iterator

IS_VALID = "SELECT indisvalid FROM pg_index WHERE indexrelid = to_regclass('flowfabric.execution_due')"
MAKE_OLDER = "UPDATE flowfabric.meta SET generation = 7, oldest = 7, fingerprint = 0;"
DROP_COLUMN = "ALTER TABLE flowfabric.stream DROP truncated CASCADE;"
DROP_INDEX = "DROP INDEX flowfabric.execution_due;"


@contextlib.contextmanager
def writing_to(postgres: Postgres, tables: str) -> Iterator[None]:
    """Holds the locks of a writer's open transaction."""
    command = [program("psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", postgres.url]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdout
        lock = f"SET search_path = flowfabric; BEGIN; LOCK {tables} IN ROW EXCLUSIVE MODE;\n\\echo locked"
        print(lock, file=psql.stdin, flush=True)
        assert psql.stdout.readline() == "locked\n"
        yield


def add_columns(postgres: Postgres, url: str) -> None:
    """Writers pass a migration that waits for its table, and the other tables are never locked."""
    with writing_to(postgres, "meta, setting, event"):
        with writing_to(postgres, "stream"):
            migration = subprocess.Popen([os.environ["FF"], "--url", f"{url}?statement_timeout_ms=600000", "schema"])
            until(lambda: postgres.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
            postgres.sql("DELETE FROM flowfabric.stream")
        assert migration.wait(120) == 0
    assert postgres.sql("SELECT generation > oldest, oldest FROM flowfabric.meta") == "t|11"


def build_index(postgres: Postgres, url: str) -> None:
    """Runs are submitted during a build. An interrupted build raises nothing, and the next one replaces its index."""
    postgres.sql(DROP_INDEX)
    with writing_to(postgres, "execution"):
        upgrade = subprocess.Popen([os.environ["FF"], "--url", url, "schema", "upgrade"])
        until(lambda: postgres.sql(IS_VALID) == "f")
        ff_output("--url", url, "submit", "mail")
        with subprocess.Popen(upgrade.args, stderr=subprocess.PIPE, text=True) as second:
            assert second.stderr
            assert any("another session is building" in line for line in second.stderr)
            second.kill()
        postgres.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_progress_create_index")
        assert upgrade.wait(120) != 0
    assert postgres.sql("SELECT oldest FROM flowfabric.meta") == "11"
    assert '"schema_raised":"yes"' in ff_output("--url", url, "schema", "upgrade", "-o", "json")
    assert postgres.sql(IS_VALID) == "t"


def direct_and_pooled(work: pathlib.Path) -> None:
    """A new store starts raised. A role that doesn't own an older store gets the command to run."""
    postgres = Postgres(work)
    pooler = PgBouncer(work, postgres.port, "pool_mode = transaction")
    with running(postgres), running(pooler):
        assert '"schema_raised":"yes"' in ff_output("--url", postgres.url, "schema", "-o", "json")
        postgres.sql("CREATE ROLE engine LOGIN IN ROLE pg_read_all_data, pg_write_all_data")
        for url in (postgres.url, f"postgres://app@127.0.0.1:{pooler.port}/postgres"):
            postgres.sql(MAKE_OLDER + DROP_COLUMN)
            assert "`ff schema` as the owner" in ff("--url", postgres.url.replace("app@", "engine@"), "schema").stderr
            add_columns(postgres, url)
            build_index(postgres, url)


def build_outlasts_timeouts(work: pathlib.Path) -> None:
    """The role's timeouts don't end an index build. PostgreSQL has transaction_timeout from version 17."""
    with running(Postgres(work)) as postgres:
        ff_output("--url", postgres.url, "schema")
        postgres.sql(f"{MAKE_OLDER} CREATE ROLE hasty SUPERUSER LOGIN")
        ff_output("--url", postgres.url, "schema")
        postgres.sql(DROP_INDEX)
        for name in postgres.sql("SELECT name FROM pg_settings WHERE name ~ '^(lock|transaction)_timeout'").split():
            postgres.sql(f"ALTER ROLE hasty SET {name} = '3s'")
        command = [os.environ["FF"], "--url", postgres.url.replace("app@", "hasty@"), "schema", "upgrade"]
        with writing_to(postgres, "execution"):
            upgrade = subprocess.Popen(command)
            until(lambda: postgres.sql(IS_VALID) == "f")
            postgres.sql("SELECT pg_sleep(3.5)")
        assert upgrade.wait(120) == 0


if __name__ == "__main__":
    run_cases([direct_and_pooled, build_outlasts_timeouts])
