"""Erased data is in no table, key or file (ES-7), and other data stays.

usage: erasure.py [CASE...]
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import json
import logging
import os
import pathlib
import random
import re
import sqlite3
import subprocess
import sys
from typing import TYPE_CHECKING, Any
from unittest import mock

from e2e.support.http_api import ALL_SCOPES, Server
from e2e.support.marked_workload import SCHEDULE, TIMEOUT, Workload
from e2e.support.store_dumps import Dump, dump_files, dump_postgres, dump_valkey, find_markers
from flowfabric import App, Task
from servers import Postgres, Valkey, ff_output, run_cases, running, until

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

SQLITE = "sqlite:app.db"


@contextlib.contextmanager
def serving(work: pathlib.Path, url: str = SQLITE, resume_interval_s: int = 0, **settings: str) -> Iterator[Server]:
    """By default, no background pass helps an erasure along."""
    settings = {"FF_SEARCH": "payloads", "FF_RETENTION_TRIMMER_INTERVAL_S": str(resume_interval_s), **settings}
    server = Server(work, url, **settings)
    try:
        until(lambda: server.request("GET", "/readyz").status == 200)
        yield server
        server.stop()
    finally:
        server.kill()


def source_of(release: str) -> str:
    tool = pathlib.Path(os.environ["SOURCE_DIR"], "tool/previous-release")
    return subprocess.check_output([tool, release], text=True).strip()


def previous_release() -> Any:
    """Makes `serving` start release fbc84f8a."""
    programs = f"{source_of('fbc84f8a')}/build/release"
    return mock.patch.dict(os.environ, FFSERVER=f"{programs}/ff-server", FF_MODULE_DIR=programs)


def run_workload_on_previous_release(server: Server) -> None:
    """Uses the SDK of 0.6.0, whose worker accepts that server."""
    program = (
        "import sys; from flowfabric import App; from e2e.support.marked_workload import Workload;"
        "Workload(App(sys.argv[1], token=sys.argv[2]), has_format_8=False).run()"
    )
    path = f"{source_of('24dc9d22')}/sdk/python:{os.environ['SOURCE_DIR']}/test"
    command = [sys.executable, "-B", "-c", program, f"http://127.0.0.1:{server.port}", ALL_SCOPES]
    subprocess.run(command, env=os.environ | {"PYTHONPATH": path}, check=True)


def app_of(server: Server) -> App:
    return App(f"http://127.0.0.1:{server.port}", token=ALL_SCOPES)


def erase(server: Server, *arguments: str) -> Any:
    done = server.ff("erase", "-o", "json", *arguments)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def cancelled_run(server: Server, **fields: Any) -> str:
    run = server.submit("unserved", **fields)
    server.ok("POST", f"/v1/runs/{run}/cancel", {})
    return run


def search(server: Server, word: str) -> list[Any]:
    return list(server.ok("GET", f"/v1/search?q={word}")["items"])


def restart_after_crash(server: Server) -> None:
    server.kill()
    server.start()
    until(lambda: server.request("GET", "/readyz").status == 200)


def check_erasure(workload: Workload, servers: list[Server], dump: Callable[[], Dump]) -> None:
    """Erases a workload that has run. The first server erases, and every server is queried."""
    server, markers = servers[0], workload.value_markers + workload.label_markers
    missing = set(markers) - set(find_markers(dump(), markers))
    assert not missing, f"never stored: {missing}"
    for each in servers:
        until(lambda each=each: search(each, workload.mark("result")))

    app_of(server).unschedule(SCHEDULE)
    assert erase(server, "--subject", workload.mark("subject")) == {"erased": int(workload.has_format_8)}
    erase(server, "--tag", f"customer={workload.mark('tag')}", "--yes")
    left = find_markers(dump(), [*markers, workload.prefix])
    assert not left, left

    for each in servers:
        assert not search(each, workload.mark("result"))
        for path in ("runs", "counts", "approvals?state=answered", "published", "stats", "overview"):
            until(lambda e=each, p=path: workload.prefix not in json.dumps(e.ok("GET", f"/v1/{p}")))


def check_shared_store(
    work: pathlib.Path, url: str, dump: Callable[[], Dump], is_settled: Callable[[], bool] = lambda: True
) -> None:
    with serving(work, url) as first, serving(work, url) as second:
        bystander = cancelled_run(first, input="bystander", tags={"customer": "other"})
        workload = Workload(app_of(first))
        runs = workload.run()
        keyed = {"lane_id": "unserved", "idempotency_key": workload.mark("key"), "tags": workload.tags}
        first.operation("submit", **keyed)  # the key belongs to the queue
        assert first.ff("cancel", "--queue", "unserved", "--yes").returncode == 0
        with workload.app.worker():
            until(is_settled)
        check_erasure(workload, [second, first], dump)
        assert [run["id"] for run in first.ok("GET", "/v1/runs")["runs"]] == [bystander]
        assert len(first.operation("subscribe_completion", from_start=True, limit=100)["events"]) == 1
        again = Workload(app_of(first)).run()  # the same keys, on the engine that has cached them
        assert not {run.id for run in again} & {run.id for run in runs}


def sqlite(work: pathlib.Path) -> None:
    with serving(work) as server:
        cancelled_run(server, input="bystander")
        workload = Workload(app_of(server))
        workload.run()
        check_erasure(workload, [server], lambda: dump_files(work))
        until(lambda: search(server, "bystander"))
        later = server.submit("unserved")
        restart_after_crash(server)
        server.ok("GET", f"/v1/runs/{later}")


def sqlite_of_previous_release(work: pathlib.Path) -> None:
    with previous_release(), serving(work) as server:
        workload = Workload(app_of(server), has_format_8=False)
        cancelled_run(server, input=workload.large("input") * 100)
        until(lambda: search(server, workload.mark("input")))
        server.stop()
        server.start()
        until(lambda: server.request("POST", "/v1/ops/trim_retention", {"retention_ms": 1}).json.get("count"))
        until(lambda: not search(server, workload.mark("input")))
        run_workload_on_previous_release(server)
    with serving(work) as server:
        check_erasure(workload, [server], lambda: dump_files(work))


def postgres(work: pathlib.Path) -> None:
    database = Postgres(work)
    with running(database):
        check_shared_store(work, database.url, lambda: dump_postgres(database))


def valkey(work: pathlib.Path) -> None:
    database = Valkey(work)
    with running(database):
        check_shared_store(work, database.url, lambda: dump_valkey(database))
        with serving(work, database.url) as server:
            server.operation("erase_run", execution_id=cancelled_run(server), defer=True)
            assert database.ask("SET {ff}/clash copyofarow") == "+OK\r\n"  # as after a duplicate insert
            server.operation("finish_erasures")
            assert not find_markers(dump_valkey(database), ["copyofarow"])


def shards(work: pathlib.Path) -> None:
    database = Valkey(work)

    def shards_hold_permits() -> bool:
        """A limit key that is on loan to a shard counts as in use."""
        return database.ask("KEYS {ff/*named_limit*private*").split()[0] != "*0"

    with running(database):
        url = f"{database.url}?shards=3"
        check_shared_store(work, url, lambda: dump_valkey(database), is_settled=lambda: not shards_hold_permits())


def valkey_of_previous_release(work: pathlib.Path) -> None:
    database = Valkey(work)
    with running(database):
        with previous_release(), serving(work, database.url) as server:
            run = cancelled_run(server, input="private")
        with serving(work, database.url) as server:
            assert server.request("DELETE", f"/v1/runs/{run}").status == 200
            assert not find_markers(dump_valkey(database), ["private"])


def rebalanced_pages(work: pathlib.Path) -> None:
    """Rows that SQLite has moved between pages leave copies that secure_delete misses."""
    choose = random.Random(1)
    with serving(work) as server:
        cancelled_run(server)
    ff_output("--url", f"sqlite:{work}/app.db", "compact")  # adds pointer maps, which resemble b-tree pages
    with serving(work) as server:
        for batch in range(20):
            owners = [choose.choice(["private", "other", "other"]) for _ in range(50)]
            runs = [
                {"task": "t", "key": f"{batch}-{i}{f' {owner}' * choose.randrange(1, 28)}", "tags": {"of": owner}}
                for i, owner in enumerate(owners)
            ]
            server.ok("POST", "/v1/runs/batch", {"runs": runs})
        assert server.ff("cancel", "--tag", "of=private", "--yes").returncode == 0
        with concurrent.futures.ThreadPoolExecutor() as pool:
            erasure, added = pool.submit(erase, server, "--tag", "of=private", "--yes"), 0
            while not concurrent.futures.wait([erasure], 0.02).done:
                added += bool(server.submit("t"))
        assert not find_markers(dump_files(work), ["private"])
        restart_after_crash(server)
    with contextlib.closing(sqlite3.connect(work / "app.db")) as db:
        assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        assert db.execute("SELECT count(*) FROM execution").fetchone()[0] == 1001 + added - erasure.result()["erased"]


def blocked_by_a_reader_and_killed(work: pathlib.Path) -> None:
    with serving(work, resume_interval_s=1) as server:
        run = cancelled_run(server, input="private")
        with contextlib.closing(sqlite3.connect(f"file:{work}/app.db?mode=ro", uri=True)) as reader:
            until(lambda: reader.execute("SELECT 1 FROM execution").fetchall())
            reader.execute("BEGIN").execute("SELECT 1 FROM execution").fetchall()
            assert server.request("DELETE", f"/v1/runs/{run}").problem[1] == "store_busy"
            assert server.request("GET", f"/v1/runs/{run}").status == 404
            server.kill()
        assert find_markers(dump_files(work), ["private"])
        restart_after_crash(server)
        until(lambda: not find_markers(dump_files(work), ["private"]))


def change_file(work: pathlib.Path, statement: str) -> None:
    with contextlib.closing(sqlite3.connect(work / "app.db")) as db, db:
        assert db.execute(statement).rowcount == 1


def corrupt_row_blocks_only_its_run(work: pathlib.Path) -> None:
    with serving(work) as server:
        corrupt = cancelled_run(server, input="corruptinput" * 100)
        runs = [cancelled_run(server, input=f"private{number}", tags={"of": str(number)}) for number in range(4)]
        server.operation("publish_event", name="left", subject="private4")
    change_file(work, "UPDATE payload SET version = -1")
    with serving(work) as server:
        failure = server.request("DELETE", f"/v1/runs/{corrupt}")
        assert failure.problem[1] == "corruption", failure.text
        assert server.ok("DELETE", f"/v1/runs/{runs[0]}") == erase(server, runs[1]) == {"erased": 1}
        assert erase(server, "--subject", "private4") == {"erased": 1}
        assert f"cannot finish erasing {corrupt}" in server.ff("erase", "--tag", "of=2", "--yes").stderr
        markers = [f"private{number}" for number in range(5)]
        assert list(find_markers(dump_files(work), markers)) == ["private3"]
        assert server.request("DELETE", f"/v1/runs/{corrupt}").problem[1] == "corruption"
    change_file(work, "UPDATE erasure SET version = -1")
    with serving(work) as server:
        assert "an unknown run" in server.request("DELETE", f"/v1/runs/{runs[3]}").text
        assert not find_markers(dump_files(work), markers)
    change_file(work, "UPDATE erasure SET version = 1")
    change_file(work, "DELETE FROM payload")
    with serving(work) as server:
        server.ok("DELETE", f"/v1/runs/{corrupt}")
        assert not find_markers(dump_files(work), ["corruptinput"])


def audited_submission(work: pathlib.Path) -> None:
    """Its audit entry and its log line outlive the run."""
    with serving(work, FF_AUDIT="all") as server:
        run = cancelled_run(server, key="private", input="private", share="private", tags={"of": "private"})
        erase(server, run)
        actions = {entry["action"] for entry in server.ok("GET", f"/v1/audit?run={run}")["entries"]}
        assert actions == {"submit", "cancel_execution", "erase_run"}
        assert not find_markers(dump_files(work), ["private"])


def erasing_a_tag_reads_the_file_once(work: pathlib.Path) -> None:
    def bytes_read() -> int:
        return int(pathlib.Path(f"/proc/{server.process.pid}/io").read_text().split()[1])

    with serving(work, FF_SEARCH="off") as server:
        for _ in range(16):
            server.submit("unserved", input="x" * 500_000)
        for _ in range(20):
            cancelled_run(server, tags={"of": "ann"})
    with serving(work, FF_SEARCH="off") as server:
        before, size = bytes_read(), (work / "app.db").stat().st_size
        assert erase(server, "--tag", "of=ann", "--yes") == {"erased": 20}
        assert size // 2 < bytes_read() - before < 4 * size


def route_and_command(work: pathlib.Path) -> None:
    with serving(work) as server:
        finished = cancelled_run(server, key="first", tags={"of": "ann"})
        unfinished = server.submit("unserved", tags={"of": "ann"})
        assert server.request("DELETE", f"/v1/runs/{unfinished}").problem[:2] == (409, "execution_not_terminal")
        assert server.request("DELETE", f"/v1/runs/{finished}", token="operator").status == 403
        assert server.request("DELETE", f"/v1/runs/{finished[:-1]}").status == 404
        assert server.request("PUT", f"/v1/runs/{finished}").headers["Allow"] == "GET, HEAD, DELETE"
        blocked = server.ff("erase", "--tag", "of=ann", "--yes")
        assert blocked.returncode == 1
        assert re.search(f"{unfinished} has not finished", blocked.stderr), blocked.stderr
        preview = server.ff("erase", "--tag", "of=ann", "--dry-run")
        assert (preview.returncode, set(preview.stdout.split())) == (1, {finished, unfinished})
        assert preview.stderr.count(unfinished[-36:]) == 1, preview.stderr
        assert re.search(r"1 of 2 selected runs is unfinished.*`ff cancel --tag of=ann`.*\n$", preview.stderr)
        server.ok("POST", f"/v1/runs/{unfinished}/cancel", {})
        for arguments in ([], ["--tag", "of=ann"], ["--tag", "of=", "--yes"], ["--subject", ""], ["a", "--tag", "a=b"]):
            assert server.ff("erase", *arguments).returncode == 2, arguments
        assert server.ff("erase", finished[:-1]).returncode == 3
        assert set(server.ff("erase", "--tag", "of=ann", "--dry-run").stdout.split()) == {finished, unfinished}
        server.operation("publish_event", name="left", subject="ann")
        assert len(erase(server, "--subject", "ann", "--dry-run")["selected"]) == 1

        assert server.request("DELETE", "/v1/runs/first", token="admin").json == {"erased": 1}
        assert server.ok("DELETE", f"/v1/runs/{finished}") == {"erased": 0}
        assert cancelled_run(server, key="first") != finished
        assert erase(server, "first") == erase(server, unfinished) == erase(server, "--subject", "ann") == {"erased": 1}


def large_run(work: pathlib.Path) -> None:
    """Its stream, its children and its log events each take several pages."""
    with serving(work) as server:
        app = app_of(server)

        @app.task
        def part(_task: Task, text: str) -> str:
            return text

        @app.task
        def report(task: Task) -> None:
            task.all("parts", [part.call("private") for _ in range(40)])
            task.step("write", lambda: [task.emit("private") for _ in range(2100)])

        with app.worker():
            run = report.submit()
            run.result(TIMEOUT)
        for number in range(140):
            server.operation("set_execution_tags", execution_id=run.id, tags={"app.note": f"private{number}"})
        assert find_markers(dump_files(work), ["private"])
        run.erase()
        run.erase()
        assert not find_markers(dump_files(work), ["private"])


if __name__ == "__main__":
    logging.getLogger("flowfabric").setLevel(logging.CRITICAL)  # the workload fails on purpose
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # `ff` must not find a terminal to ask at
    STORES = [sqlite, sqlite_of_previous_release, postgres, valkey, shards, valkey_of_previous_release]
    FAULTS = [blocked_by_a_reader_and_killed, corrupt_row_blocks_only_its_run]
    SIZES = [rebalanced_pages, erasing_a_tag_reads_the_file_once, large_run]
    run_cases([*STORES, *FAULTS, *SIZES, route_and_command, audited_submission])
