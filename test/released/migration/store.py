"""A PostgreSQL, Valkey or sharded store, and the programs of any release on it, all on one shifted clock."""

import contextlib
import functools
import json
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from released import check
from released.stored_format import oldest_format
from servers import FfServer, Postgres, Valkey, dev_server, isolate_home, program, running, temporary_folder, until
from servers.polling import TIMEOUT_S

CURRENT = Path(check.FF).parent
VERSION_0_5, VERSION_0_6 = "a407178e", "24dc9d22"
DAY_S = 86_400


@functools.cache
def build_of(release: str) -> Path:
    source = subprocess.check_output([check.HERE.parents[1] / "tool/previous-release", release], text=True)
    return Path(source.strip(), "build/release")


def post(server: FfServer, path: str, **body: Any) -> Any:
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert status < 300, response
    return response


class Store:
    """`kind` is postgres, valkey or sharded. `recording` is an archive in test/released, or empty for no data."""

    def __init__(self, kind: str, work: Path, recording: str) -> None:
        self.kind, self.work = kind, work
        if recording:
            self.recorded, self.environment = check.unpack(check.HERE / f"{recording}.tar.gz", work)
        else:
            self.recorded, self.environment = work, check.shifted_clock(work, 0)
        self.environment["CLOCK"] = str(work / "clock")
        self.set_day(0)
        self.database: Postgres | Valkey
        if kind == "postgres":
            self.database = Postgres(work, "--fsync=off")
            self.database.stop_signal = signal.SIGQUIT
            self.url = f"postgres://app@127.0.0.1:{self.database.port}/app"
        else:
            files = "--dir", str(self.recorded), "--dbfilename", "store.rdb"
            self.database = Valkey(work, "--appendonly", "no", "--save", "", "--enable-debug-command", "local", *files)
            self.url = self.database.url + (check.SHARDS if kind == "sharded" else "")
        self.database.environment = self.environment

    def set_day(self, day: float) -> None:
        """Moves every clock. Stop all engines first, because a running engine doesn't count a jump as elapsed time."""
        written = self.work / "clock.new"  # the database may read the file at any time
        written.write_text(str(int(self.environment["CLOCK_OFFSET"]) + int(day * DAY_S)))
        written.replace(self.work / "clock")

    def environment_of(self, build: Path) -> dict[str, str]:
        return self.environment | {"FF_MODULE_DIR": str(build)}

    def ff(self, *args: str, build: Path = CURRENT, url: str = "") -> subprocess.CompletedProcess[str]:
        command = [str(build / "ff"), "--url", url or self.url, *args]
        environment = self.environment_of(build)
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

    def ff_output(self, *args: str, build: Path = CURRENT) -> str:
        done = self.ff(*args, build=build)
        assert done.returncode == 0, done
        return done.stdout

    def server(self, build: Path = CURRENT, url: str = "") -> FfServer:
        server = dev_server(url or self.url, self.work / f"server-{time.monotonic_ns()}.log", build)
        server.environment = self.environment | server.environment
        return server

    def url_without_ownership(self) -> str:
        """Creates a PostgreSQL role that may read and write every table, but not change the schema."""
        check.psql(self.url, "-c", "CREATE ROLE engine LOGIN IN ROLE pg_read_all_data, pg_write_all_data")
        return self.url.replace("app@", "engine@")

    def oldest_format(self) -> int:
        return oldest_format(self.url)

    def wait_until_unused(self) -> None:
        """The database notices a closed connection after the program has exited."""
        database = self.database
        if isinstance(database, Postgres):
            until(lambda: not database.sql("SELECT 1 FROM pg_stat_activity WHERE datname = 'app' AND usename <> ''"))
        else:
            until(lambda: database.call("CLIENT", "LIST").count(b"\n") == 1)

    def dump(self, *pg_dump_options: str) -> list[Any]:
        """Returns everything that the database stores."""
        if isinstance(self.database, Valkey):
            keys = sorted(self.database.call("KEYS", "*"))
            digests = self.database.call("DEBUG", "DIGEST-VALUE", *keys)  # reading a hash can reorder its DUMP
            return [*zip(keys, digests, strict=True), self.database.call("FUNCTION", "DUMP")]
        lines = subprocess.check_output([program("pg_dump"), *pg_dump_options, self.url], text=True).splitlines()
        return [line for line in lines if not line.startswith("\\")]  # pg_dump adds a random \restrict key

    def expect_dump(self, expected: list[Any]) -> None:
        found = self.dump()
        assert found == expected, sorted(line[:200] for line in set(map(str, found)) ^ set(map(str, expected)))

    def save(self) -> None:
        """Saves the state to which `reset` returns."""
        self.wait_until_unused()
        if isinstance(self.database, Postgres):
            self.database.sql("CREATE DATABASE saved TEMPLATE app")
        else:
            self.database.call("SAVE")

    def reset(self) -> None:
        if isinstance(self.database, Postgres):
            self.database.sql("DROP DATABASE app (FORCE); CREATE DATABASE app TEMPLATE saved")
        else:
            self.database.kill()
            self.database.start()


@contextlib.contextmanager
def started_store(kind: str, recording: str = "") -> Iterator[Store]:
    with temporary_folder() as work:
        isolate_home(work)
        store = Store(kind, work, recording)
        with running(store.database):
            if isinstance(store.database, Postgres):
                store.database.sql("CREATE DATABASE app")
                if recording:
                    check.psql(store.url, "-f", str(store.recorded / "store.sql"))
            yield store


def unraised_recording(kind: str, store_format: int) -> str:
    return f"{VERSION_0_6}/unraised_{store_format}_{kind}"


def run_store_cases(cases: Sequence[Callable[[str], None]]) -> None:
    """Runs the cases that follow the store's kind on the command line, or all of them."""
    kind, *names = sys.argv[1:]
    chosen = [case for case in cases if case.__name__ in names or not names]
    assert chosen
    for case in chosen:
        case(kind)
        print(f"ok {case.__name__}", flush=True)
