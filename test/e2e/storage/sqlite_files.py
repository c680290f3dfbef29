"""Operators restore, copy and delete the files of a SQLite store, and its disk fills up or fails.

usage: sqlite_files.py [CASE...]
"""

import contextlib
import json
import os
import re
import resource
import shutil
import sqlite3
import subprocess
import time
from pathlib import Path
from typing import Any

from e2e.workers.lease_outages import can_renew, claim
from servers import FfServer, ff, ff_output, program, run_cases, running, serving, until

LEASE_S = 8
FAILING_SYNC = b"""
#include <errno.h>
#include <unistd.h>
int fsync(int fd) { return access("broken", F_OK) ? 0 : (errno = EIO, -1); }
int fdatasync(int fd) { return fsync(fd); }
"""


def sql(file: Path, statement: str) -> list[Any]:
    with contextlib.closing(sqlite3.connect(file, timeout=120, isolation_level=None)) as connection:
        return connection.execute(statement).fetchall()


def ff_on(file: Path, *arguments: str | Path) -> str:
    return ff_output("--url", f"sqlite:{file}", *map(str, arguments))


def error_of(file: Path, *arguments: str | Path) -> str:
    done = ff("--url", f"sqlite:{file}", *map(str, arguments))
    assert done.returncode != 0, done.stdout
    return done.stderr


def count_runs(file: Path) -> int:
    return len(ff_on(file, "list", "--all", "--limit", "10000", "-o", "jsonl").splitlines())


def delete_files(file: Path, *suffixes: str) -> None:
    for suffix in suffixes:
        Path(f"{file}{suffix}").unlink(missing_ok=True)


def submit_until_checkpoint(server: FfServer, file: Path) -> None:
    def submit_and_check() -> bool:
        server.call("submit", lane_id="jobs")
        return sql(file, "SELECT value FROM meta WHERE name = 'log_beside'") == [(-1,)]

    until(submit_and_check)


def backup_next_to_redo_log(work: Path) -> None:
    file, backup = work / "app.db", work / "backup.db"

    def write_kill_and_restore(server: FfServer) -> None:
        server.call("submit", lane_id="jobs")
        server.kill()
        delete_files(file, "", "-wal", "-shm")
        shutil.copy(backup, file)

    with serving(f"sqlite:{file}", work) as server:
        server.call("submit", lane_id="jobs")
        ff_on(file, "backup", backup)
        write_kill_and_restore(server)
        server.start()
        assert count_runs(file) == 1
        write_kill_and_restore(server)
    assert "delete its -redo0 and -redo1 files" in error_of(file, "submit", "mail")
    delete_files(file, "-redo0", "-redo1")
    assert count_runs(file) == 1


def restore_with_app_tables(work: Path) -> None:
    source, with_rows, without_rows, conflicting = (work / f"{name}.db" for name in "abcd")
    ff_on(source, "submit", "mail")
    ff_on(source, "backup", work / "plain")
    for file in source, with_rows, without_rows, conflicting:
        ff_on(file, "call", "prepare")
        sql(file, "CREATE TABLE orders(name)")
        if file != without_rows:
            sql(file, f"INSERT INTO orders VALUES ('{file.stem}')")
    ff_on(source, "backup", work / "with-orders")

    ff_on(with_rows, "restore", work / "plain")
    ff_on(without_rows, "restore", work / "with-orders")
    assert 'without deleting the table "orders"' in error_of(conflicting, "restore", work / "with-orders")
    found = [(count_runs(file), sql(file, "SELECT * FROM orders")) for file in (with_rows, without_rows, conflicting)]
    assert found == [(1, [("b",)]), (1, [("a",)]), (0, [("d",)])]

    sql(conflicting, "UPDATE orders SET name = 'a'")  # as when both files have run the same migrations
    ff_on(conflicting, "restore", work / "with-orders")
    assert (count_runs(conflicting), sql(conflicting, "SELECT * FROM orders")) == (1, [("a",)])


def copies_from_other_tools(work: Path) -> None:
    file, copy, original = work / "app.db", work / "copy.db", work / "original.db"
    with serving(f"sqlite:{file}", work) as server:
        submit_until_checkpoint(server, file)
        with contextlib.closing(sqlite3.connect(file)) as source, contextlib.closing(sqlite3.connect(copy)) as target:
            source.backup(target)
        for _ in range(50):
            server.call("submit", lane_id="jobs")
        count = count_runs(file)
        until(lambda: sql(file, "SELECT count(*) FROM execution") == [(count,)])
        until(lambda: sql(file, "PRAGMA wal_checkpoint(TRUNCATE)")[0][0] == 0)
        server.call("submit", lane_id="jobs")
        until(lambda: sql(file, "SELECT count(*) FROM execution") == [(count + 1,)])
        server.kill()
    file.rename(original)
    shutil.copy(copy, file)
    assert "is not the database that" in error_of(file, "submit", "mail")
    assert file.read_bytes() == copy.read_bytes()
    shutil.copy(original, file)
    assert count_runs(file) == count + 1
    for alone in copy, original:
        assert "while in use, without" in ff("--url", f"sqlite:{alone}", "list").stderr


def torn_checkpoint(work: Path) -> None:
    """A power loss leaves a page's cell pointers without one of its cells, which the write-ahead log still has."""
    file = work / "app.db"
    with serving(f"sqlite:{file}", work) as server:
        submit_until_checkpoint(server, file)
        count = count_runs(file)
        server.kill()
    torn, cells = re.subn(rb"(?s).{4}log_beside", bytes(14), file.read_bytes())
    assert cells
    file.write_bytes(torn)
    assert count_runs(file) == count


def checkpoint_before_any_write(work: Path) -> None:
    """A power loss leaves the checkpoint's marker, but not the redo files, which were still empty."""
    file, image = work / "app.db", work / "image.db"
    ff_on(file, "submit", "mail")
    with contextlib.closing(sqlite3.connect(file, isolation_level=None)) as connection:
        connection.execute("INSERT INTO meta SELECT 'log_beside', value FROM meta WHERE name = 'redo_mark'")
        for suffix in "", "-wal":
            shutil.copy(f"{file}{suffix}", f"{image}{suffix}")
    assert count_runs(image) == 1


def deleted_lock_file(work: Path) -> None:
    for name, query in ("wal.db", ""), ("journal.db", "?wal=0"):
        file = work / name
        with serving(f"sqlite:{file}{query}", work) as server:
            server.call("submit", lane_id="jobs")
            delete_files(file, ".lock")
            ff_on(file, "submit", "mail")  # through the owner
            delete_files(file, ".lock", ".sock")
            command = [os.environ["FFSERVER"], "--listen", "127.0.0.1:0", "--store-url", server.store_url]
            second = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
            assert second.returncode == 1
            assert "its lock file was deleted" in second.stderr
            ff_on(file, "backup", f"{file}.backup")
            server.call("submit", lane_id="jobs")
            server.kill()
        assert count_runs(file) == 3


def rebuilt_from_dump(work: Path) -> None:
    file, rebuilt = work / "app.db", work / "rebuilt.db"
    ff_on(file, "submit", "mail")
    with contextlib.closing(sqlite3.connect(file)) as source, contextlib.closing(sqlite3.connect(rebuilt)) as target:
        target.executescript("\n".join(source.iterdump()))
    sql(rebuilt, error_of(rebuilt, "list").split("`")[1])
    assert count_runs(rebuilt) == 1


def failed_sync(work: Path) -> None:
    library = work / "failing_sync.so"
    subprocess.run([program("cc"), "-shared", "-fPIC", "-o", library, "-xc", "-"], input=FAILING_SYNC, check=True)
    settings = {
        "LD_PRELOAD": f"{library} {os.environ.get('LD_PRELOAD', '')}",
        "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0",
    }
    with running(FfServer(f"sqlite:{work}/app.db", work / "log", settings, folder=work)) as server:
        run = server.call("submit", lane_id="jobs")["execution_id"]
        (work / "broken").touch()
        with contextlib.suppress(OSError):  # a background write may have stopped the server already
            assert server.ask("POST", "/v1/ops/submit", "{}")[0] != 200
        assert server.process.wait(300) == 1
        assert "exiting because a write to the store failed" in server.output()
        (work / "broken").unlink()
        server.start()
        assert server.ask("GET", f"/v1/runs/{run}")[1]["status"] == "queued"


def full_disk(work: Path) -> None:
    """A worker whose renewals are rejected keeps its lease, and a dead worker still loses its lease."""
    with serving(f"sqlite:{work}/app.db", work) as server:
        dead, live = claim(server, LEASE_S * 1000), claim(server, LEASE_S * 1000)
        limits = resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE)
        resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (0, limits[1]))
        renewal = json.dumps({"handle": live["handle"]})
        full_until = time.monotonic() + LEASE_S + 1
        while time.monotonic() < full_until:
            time.sleep(0.2)
            assert server.ask("POST", "/v1/ops/renew", renewal)[1]["code"] == "store_full"
        resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, limits)
        until(lambda: server.ask("POST", "/v1/ops/submit", "{}")[0] == 200)
        assert can_renew(server, live)
        until(lambda: server.ask("GET", f"/v1/runs/{dead['execution_id']}")[1]["status"] != "running")


if __name__ == "__main__":
    run_cases(
        [
            backup_next_to_redo_log,
            restore_with_app_tables,
            copies_from_other_tools,
            torn_checkpoint,
            checkpoint_before_any_write,
            deleted_lock_file,
            rebuilt_from_dump,
            failed_sync,
            full_disk,
        ]
    )
