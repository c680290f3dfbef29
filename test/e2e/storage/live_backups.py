"""Runs the manual's backup scripts on stores that are in use, and finishes the restored runs.

usage: live_backups.py [CASE...]
"""

import contextlib
import os
import re
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from e2e.runs.published_events import apply, claim, post, read_pages
from e2e.storage.sharded_moves import FINISH, MixedKeys, Work
from e2e.workers import lease_outages
from servers import (
    ClusterNode,
    Postgres,
    dev_server,
    ff,
    ff_output,
    form_cluster,
    is_healthy,
    program,
    run_cases,
    running,
    serving,
    store_finding,
    until,
)

REPOSITORY = Path(__file__).parents[3]
MANUAL = (REPOSITORY / "doc/guides/backups.md").read_text()
NODE_SETTINGS = "--repl-diskless-sync-delay", "0", "--cluster-node-timeout", "600000", "--appendfsync", "no"


def run_script(work, name, *arguments, **variables):
    """Returns the exit status of a script that the guide shows or links to."""
    shown = re.search(rf"```bash\n(# {name} .*?)```", MANUAL, re.DOTALL)
    script = shown[1] if shown else (REPOSITORY / "packaging/backup" / name).read_text()
    folders = [str(Path(program(tool)).parent) for tool in ("pg_dump", "valkey-cli")]
    environment = {**os.environ, **variables, "PATH": os.pathsep.join([*folders, os.environ["PATH"]])}
    command = ["bash", "-c", script, name, *map(str, arguments)]
    return subprocess.run(command, cwd=work, env=environment, stdout=subprocess.DEVNULL, check=False).returncode


class Workload:
    """Unfinished runs of every kind, and a numbered series of runs that continues during the backup."""

    def __init__(self):
        # MixedKeys chooses its IDs, so its keys reach the shards of later submissions only through a move.
        self.unfinished = [kind(0) for kind in Work.__subclasses__() if kind is not MixedKeys]
        self.submitted = self.before_backup = 0

    @contextlib.contextmanager
    def running_on(self, server):
        def submit_series():
            while not stopping.wait(0.002 + self.submitted / 10_000):  # slows down if the backup is slow
                post(server, "runs", task="series", queue="series", key=str(self.submitted))
                self.submitted += 1

        for work in self.unfinished:
            work.start(server)
        stopping = threading.Event()
        with ThreadPoolExecutor() as pool:
            series = pool.submit(submit_series)
            try:
                until(lambda: self.submitted > 5)
                self.before_backup = self.submitted
                yield
                after_backup = self.submitted
                until(lambda: self.submitted > after_backup + 1)
            finally:
                stopping.set()
                series.result()

    def finish_on(self, server):
        """The series alternates between shards, so it has gaps unless the backup is of one instant."""

        def finish_series():
            apply(server, claim(server, "series"), FINISH)
            statuses = {group["status"] for group in server.call("count_runs")["groups"]}
            return statuses <= {"completed", "failed", "cancelled"}

        numbers = sorted(int(run["key"]) for run in read_pages(server, "runs?task=series&limit=100", "runs"))
        assert numbers == list(range(len(numbers))), numbers
        assert self.before_backup <= len(numbers) < self.submitted
        for work in self.unfinished:
            work.resume(server)
        until(finish_series)


def live_postgres(work):
    workload = Workload()
    with running(Postgres(work)) as postgres:
        with serving(postgres.url, work) as server, workload.running_on(server):
            assert run_script(work, "backup-postgres.sh", postgres.url, "dump") == 0
        assert run_script(work, "restore-postgres.sh", "dump", postgres.url) != 0
        postgres.sql("CREATE DATABASE restored")
        target = postgres.url.removesuffix("postgres") + "restored"
        assert run_script(work, "restore-postgres.sh", "dump", target) == 0
        with serving(target, work) as server:
            workload.finish_on(server)


@contextlib.contextmanager
def running_nodes(nodes):
    """Yields their addresses."""
    with contextlib.ExitStack() as stack:
        yield [f"127.0.0.1:{stack.enter_context(running(node)).port}" for node in nodes]


def live_cluster(work):
    workload = Workload()
    nodes = [ClusterNode(work, *NODE_SETTINGS) for _ in range(3)]
    with running_nodes(nodes) as addresses:
        form_cluster(nodes)
        with serving(f"{nodes[0].url}?shards=3&timeout_ms=600000", work) as server, workload.running_on(server):
            assert run_script(work, "backup-cluster.sh", addresses[0], "backup", MAX_PAUSE_S="300") == 0
        assert run_script(work, "backup-cluster.sh", addresses[0], "late", MAX_PAUSE_S="0") != 0
        assert not (work / "late").exists()

    nodes = [ClusterNode(work, *NODE_SETTINGS, "--appendonly", "no") for _ in range(3)]
    for number, node in enumerate(nodes, 1):
        shutil.copy(work / f"backup/{number}.rdb", node.folder / "dump.rdb")
    with running_nodes(nodes) as addresses:
        for wrong in addresses[:2], addresses[::-1]:
            assert run_script(work, "restore-cluster.sh", "backup", *wrong) != 0
        assert run_script(work, "restore-cluster.sh", "backup", *addresses) == 0
        until(lambda: is_healthy(nodes) and all(node.read_info()["aof_rewrite_in_progress"] == "0" for node in nodes))
        with serving(nodes[0].url, work) as server:
            workload.finish_on(server)


def unfinished_restore(work):
    """Running and starting servers wait for the primary keys, and the doctor reports what is missing."""

    def submit():
        return server.ask("POST", "/v1/runs", '{"task": "mail"}')

    def restore(section):
        subprocess.run([program("pg_restore"), "--section", section, "-d", postgres.url, work / "dump"], check=True)

    with running(Postgres(work)) as postgres, serving(postgres.url, work) as server:
        post(server, "runs", task="mail")
        assert run_script(work, "backup-postgres.sh", postgres.url, "dump") == 0
        postgres.sql("ALTER SCHEMA flowfabric RENAME TO replaced")  # a DROP could deadlock with the server
        for section in "pre-data", "data":
            restore(section)
            responses = [submit() for _ in range(3)]
            assert {body.get("code") for _, body in responses} == {"transport"}, responses
            assert "lacks its primary key" in ff("--url", postgres.url, "submit", "mail").stderr
        starting = dev_server(postgres.url, work / "starting.log")
        starting.launch()
        try:
            until(lambda: "lacks its primary key" in starting.output())
            restore("post-data")
            until(starting.ready)
        finally:
            starting.stop()
        assert postgres.sql("SELECT count(*) FROM flowfabric.execution") == "1"
        until(lambda: submit()[0] == 200)
        check_missing_index(postgres, server)
        check_missing_key(work, postgres, server)


def check_missing_index(postgres, server):
    postgres.sql("DROP INDEX flowfabric.execution_due")
    assert re.match("warn: .*execution_due.*ff schema upgrade", store_finding(server))
    restoring = f"{postgres.url}?application_name=pg_restore"
    for url in restoring, f"{restoring}&schema=absent":
        assert "pg_restore is connected" in ff("--url", url, "submit", "mail").stderr
    until(lambda: not postgres.sql("SELECT 1 FROM pg_stat_activity WHERE application_name = 'pg_restore'"))
    ff_output("--url", postgres.url, "schema", "upgrade")
    assert "index" not in store_finding(server)


def check_missing_key(work, postgres, server):
    postgres.sql("ALTER TABLE flowfabric.lane DROP CONSTRAINT lane_key")
    postgres.sql("INSERT INTO flowfabric.lane TABLE flowfabric.lane")
    problem = "flowfabric.lane lacks its primary key (lane_id)"
    assert re.match(f"fail: .*{re.escape(problem)}.*backups.md", store_finding(server))
    server.stop()
    doctor = ff("--url", postgres.url, "doctor")
    assert doctor.returncode != 0
    assert problem in doctor.stdout + doctor.stderr
    ff_output("--url", postgres.url, "submit", "mail")  # as in earlier releases
    restoring = f"{postgres.url}?application_name=pg_restore"
    assert "pg_restore is connected" in ff("--url", restoring, "submit", "mail").stderr
    assert run_script(work, "repair-key.sh", postgres.url, "lane", "lane_id") == 0
    ff_output("--url", postgres.url, "submit", "mail")


def copy_without_sequences(work: Path) -> None:
    """Logical replication copies the rows, and leaves each sequence at its start."""

    def finish_runs() -> None:
        with serving(postgres.url, work) as server:
            for _ in range(20):
                server.call("complete", handle=lease_outages.claim(server, 600_000)["handle"])
        assert postgres.sql("SELECT count(*) = count(DISTINCT event_id) FROM flowfabric.v_event") == "t"

    with running(Postgres(work)) as postgres:
        finish_runs()
        postgres.sql("ALTER SEQUENCE flowfabric.event_id RESTART; ALTER SEQUENCE flowfabric.queue_version RESTART")
        finish_runs()
        postgres.sql("UPDATE flowfabric.event_mark SET trimmed = 5000000")
        remedy = re.search(r"SELECT setval\(.*,5000000\)", ff("--url", postgres.url, "submit", "mail").stderr)
        assert remedy
        postgres.sql(remedy[0])
        finish_runs()


if __name__ == "__main__":
    run_cases([live_postgres, live_cluster, unfinished_restore, copy_without_sequences])
