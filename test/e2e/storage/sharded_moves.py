"""Moves, backups and exports into and out of sharded stores, with unfinished runs.

usage: sharded_moves.py [CASE...]
"""

from __future__ import annotations

import binascii
import json
import os
import uuid
from typing import TYPE_CHECKING, Any
from unittest import mock

from e2e.runs.published_events import HOUR_MS, apply, claim, get, listen, post, read_pages
from e2e.storage.sharded_reads import MONTHS_AWAY, call_pages, claim_all, submit_keyed
from servers import FfServer, Postgres, Valkey, dev_server, ff, ff_output, members, run_cases, running, serving, until
from servers.daemon import paused

if TYPE_CHECKING:
    import pathlib

RUNS = 6
SUSPEND, FINISH = {"type": "suspend"}, {"type": "finish"}
AWAIT_GO = {"type": "wait", "name": "go", "signal": "go"}


class Work:
    """Runs that start on one store and finish on the next."""

    def __init__(self, stop: int) -> None:
        self.name = f"{type(self).__name__.lower()}{stop}"
        self.ids: list[str] = []

    def start(self, server: FfServer) -> None:
        """Leaves the runs unfinished."""
        raise NotImplementedError

    def resume(self, server: FfServer) -> None:
        """Finishes the runs."""
        apply(server, claim_all(server, self.name, RUNS), FINISH)


class Keyed(Work):
    """Keys of a task and of a queue."""

    def submit(self, server: FfServer) -> list[str]:
        """Returns the same IDs while the keys hold."""
        plain = [server.call("submit", lane_id=self.name, idempotency_key=f"{self.name}-{n}") for n in range(RUNS)]
        return submit_keyed(server, self.name, RUNS) + [run["execution_id"] for run in plain]

    def start(self, server: FfServer) -> None:
        self.ids = self.submit(server)

    def resume(self, server: FfServer) -> None:
        assert self.submit(server) == self.ids
        for n, run in enumerate(self.ids[RUNS:]):
            assert server.call("find_executions", idempotency_key=f"{self.name}-{n}")["execution_ids"] == [run]
        apply(server, claim_all(server, self.name, 2 * RUNS), FINISH)


def create_with_queue_key(server: FfServer, queue: str, key: str) -> str:
    """Creates a run of the task with the queue's name, whose key belongs to the queue."""
    run = f"{{fp:{binascii.crc_hqx(queue.encode(), 0) % 256}}}:{uuid.uuid4()}"
    server.call("create_execution", execution_id=run, lane_id=queue, execution_kind=queue, idempotency_key=key)
    return run


class MixedKeys(Work):
    """A key of a queue is a duplicate of a task's key only if the task is the same."""

    def submit(self, server: FfServer, task: str) -> list[str]:
        """Uses the same keys for every task."""
        run = {"lane_id": self.name, "execution_kind": task}
        return [server.call("submit", **run, idempotency_key=f"{self.name}-{n}")["execution_id"] for n in range(RUNS)]

    def start(self, server: FfServer) -> None:
        self.ids = [create_with_queue_key(server, self.name, f"{self.name}-{n}") for n in range(RUNS)]

    def resume(self, server: FfServer) -> None:
        assert self.submit(server, self.name) == self.ids
        assert set(self.submit(server, "other")).isdisjoint(self.ids)
        apply(server, claim_all(server, self.name, 2 * RUNS), FINISH)


class Policies(Work):
    """Policies of the same definition and size compete for one shared record."""

    def start(self, server: FfServer) -> None:
        for n in range(RUNS):
            policy = {"retry_policy": {"max_retries": n % 2, "backoff": {"type": "fixed", "delay_ms": 1}}}
            post(server, "runs", task=self.name, queue=self.name, key=str(n), definition=self.name, policy=policy)

    def resume(self, server: FfServer) -> None:
        apply(server, claim_all(server, self.name, RUNS), {**FINISH, "error": {"type": "E", "message": "no"}})
        failed = get(server, f"runs?task={self.name}&status=failed")["runs"]
        assert sorted(run["key"] for run in failed) == ["0", "2", "4"]
        apply(server, claim_all(server, self.name, RUNS // 2), FINISH)


class Parents(Work):
    """Runs with a saved step, which wait for a child."""

    def start(self, server: FfServer) -> None:
        submit_keyed(server, self.name, RUNS)
        child = {"type": "start_child", "name": "child", "task": "child", "queue": f"{self.name}-child"}
        saved = {"type": "save_step", "name": "first", "value": 1}
        apply(server, claim_all(server, self.name, RUNS), saved, child, {**SUSPEND, "after": 1})

    def resume(self, server: FfServer) -> None:
        apply(server, claim_all(server, f"{self.name}-child", RUNS), {**FINISH, "value": 2})
        runs = claim_all(server, self.name, RUNS)
        assert [[step["value"] for step in run["history"]["steps"]] for run in runs] == [[1, 2]] * RUNS
        apply(server, runs, FINISH)


class Limited(Work):
    """Two runs hold a limit while they wait for a signal, and the others are throttled."""

    def start(self, server: FfServer) -> None:
        server.call("set_limit", limit=f"{self.name}:*", open=2)
        submit_keyed(server, self.name, RUNS, limits=[f"{self.name}:acme"], share="acme")
        runs = claim_all(server, self.name, 2)
        apply(server, runs, AWAIT_GO, SUSPEND)
        self.ids = [run["run"] for run in runs]

    def resume(self, server: FfServer) -> None:
        assert len(get(server, f"runs?task={self.name}&status=throttled")["runs"]) == RUNS - 2
        assert not claim(server, self.name)
        for run in self.ids:
            post(server, f"runs/{run}/signals/go")
        for _ in range(RUNS // 2):
            runs = claim_all(server, self.name, 2)
            assert not claim(server, self.name)
            apply(server, runs, FINISH)


class Metered(Work):
    """A running run holds a quota, and all runs name a budget."""

    def start(self, server: FfServer) -> None:
        quota = budget = str(uuid.uuid5(uuid.NAMESPACE_OID, self.name))
        server.call("create_quota_policy", quota_policy_id=quota, max_concurrent=1)
        server.call("create_budget", budget_id=budget, limits=[{"dimension": "tokens", "hard_limit": 10}])
        submit_keyed(server, self.name, 3, policy={"quota_policy_id": quota, "budget_ids": [budget]})
        self.ids = [run["run"] for run in claim_all(server, self.name, 1)]

    def resume(self, server: FfServer) -> None:
        assert not claim(server, self.name)
        post(server, f"runs/{self.ids[0]}/cancel")
        for _ in range(2):
            apply(server, claim_all(server, self.name, 1), FINISH)


class Scheduled(Work):
    """Schedules of a paused task, each with a run that the task holds back."""

    def start(self, server: FfServer) -> None:
        post(server, "worker/register", protocol=1, worker=self.name, lease_ms=HOUR_MS, tasks=[{"name": self.name}])
        server.call("set_task_state", name=self.name, state="paused")
        for n in range(RUNS):
            fields = {"lane_id": self.name, "execution_kind": self.name}
            server.call("put_schedule", name=f"{self.name}-{n}", expression=MONTHS_AWAY, **fields)
            server.call("run_schedule", name=f"{self.name}-{n}")
        assert not claim(server, self.name)

    def resume(self, server: FfServer) -> None:
        assert not claim(server, self.name)
        server.call("set_task_state", name=self.name, state="active")
        super().resume(server)
        for n in range(RUNS):
            server.call("run_schedule", name=f"{self.name}-{n}")
        super().resume(server)


class Listening(Work):
    """An undelivered event has listeners and a subscribed task."""

    def start(self, server: FfServer) -> None:
        task = {"name": f"on-{self.name}", "on": [self.name]}
        post(server, "worker/register", protocol=1, worker=self.name, lease_ms=HOUR_MS, tasks=[task])
        submit_keyed(server, self.name, RUNS)
        apply(server, claim_all(server, self.name, RUNS), listen(self.name, 0), listen(self.name, 1), SUSPEND)
        post(server, "publish", name=self.name, key="once", value=7)

    def resume(self, server: FfServer) -> None:
        assert not post(server, "publish", name=self.name, key="once", value=7)["created"]
        server.call("run_scanner", name="published_events")
        runs = claim_all(server, self.name, RUNS)
        assert [[step.get("value") for step in run["history"]["steps"]] for run in runs] == [[7, None]] * RUNS
        apply(server, runs, FINISH)
        (started,) = get(server, f"runs?task=on-{self.name}")["runs"]
        post(server, f"runs/{started['id']}/cancel")


def read_everything(server: FfServer) -> dict[str, Any]:
    """What must not depend on the kind of store."""
    runs = [(run["id"], run.get("task"), run["created_at"]) for run in read_pages(server, "runs?limit=100", "runs")]
    events = server.call("list_events", execution_id=runs[-1][0])["events"]
    return {
        "runs": runs,
        "events": [{**event, "event_id": None} for event in events],
        "schedules": call_pages(server, "list_schedules", "schedules", limit=7),
        "waits": server.call("list_waits"),
        "published": get(server, "published"),
        "stats": server.call("read_stats", period="24h")["tasks"],
    }


def when_idle(*args: str) -> str:
    """Runs ff once the store has noticed that its server has stopped. Returns the error, or an empty string."""
    errors: list[str] = []

    def attempt() -> bool:
        done = ff(*args)
        errors.append(f"status {done.returncode}: {done.stderr}" if done.returncode else "")
        return "stop it first" not in errors[-1]

    until(attempt)
    print(errors[-1], end="")
    return errors[-1]


def tour(work: pathlib.Path) -> None:
    """At each stop the runs of the previous store finish, and new ones start."""
    valkey, postgres = Valkey(work), Postgres(work)
    stops = [
        ("start", f"sqlite:{work}/first.db"),
        ("move", f"{valkey.url}?prefix=a&shards=3"),
        ("move", f"{valkey.url}?prefix=b&shards=4"),
        ("move", postgres.url),
        ("move", f"{valkey.url}?prefix=c&shards=2"),
        ("restore", f"{valkey.url}?prefix=d"),
        ("restore", f"{valkey.url}?prefix=e&shards=3"),
        ("move", f"sqlite:{work}/last.db"),
    ]
    unfinished: list[Work] = []
    source, before = "", {}
    with running(valkey), running(postgres), mock.patch.dict(os.environ, FF_PUBLISHED_EVENTS_INTERVAL_S="0"):
        for stop, (how, url) in enumerate(stops):
            print(how, url, flush=True)
            if how == "move":
                assert not when_idle("move", "-y", source, url)
                assert "moved" in ff("--url", source, "list").stderr
            elif how == "restore":
                assert not when_idle("--url", source, "backup", f"{work}/{stop}.backup")
                ff_output("--url", url, "restore", f"{work}/{stop}.backup")
            source = url.partition("&shards")[0]
            with serving(source, work) as server:
                assert not before or read_everything(server) == before
                for one in unfinished:
                    one.resume(server)
                statuses = {group["status"] for group in server.call("count_runs")["groups"]}
                assert statuses <= {"completed", "failed", "cancelled"}, statuses
                unfinished = [kind(stop) for kind in Work.__subclasses__()]
                for one in unfinished:
                    one.start(server)
                before = read_everything(server)


def key_options(work: pathlib.Path) -> None:
    """Key options reach a moved run whose key is scoped to a queue, in single and batch submissions."""

    def submit(group: str, **options: Any) -> list[str]:
        run = {"lane_id": group, "execution_kind": group, **options}
        items = [{**run, "idempotency_key": f"key{n}"} for n in range(RUNS)]
        results = [server.call("submit", **item) for item in items[:3]]
        results += map(members, server.call("submit_many", items=items[3:])["slots"])
        return [result["execution_id"][-36:] for result in results]

    def find(group: str, status: str) -> set[str]:
        return {run["id"][-36:] for run in get(server, f"runs?task={group}&status={status}")["runs"]}

    source = f"sqlite:{work}/source.db"
    with serving(source, work) as server:
        moved = {
            group: [create_with_queue_key(server, group, f"key{n}")[-36:] for n in range(RUNS)]
            for group in ("replace", "debounce", "unique", "signal")
        }
    with running(Valkey(work)) as valkey:
        ff_output("move", "-y", source, f"{valkey.url}?shards=3")
        with serving(valkey.url, work) as server:
            assert set(submit("replace", on_conflict="replace")) == find("replace", "queued")
            assert find("replace", "cancelled") == set(moved["replace"])

            assert submit("debounce", debounce_ms=HOUR_MS) == moved["debounce"]
            assert not find("debounce", "queued")

            assert submit("unique", unique_until="finished") == moved["unique"]
            apply(server, claim_all(server, "unique", RUNS), FINISH)
            assert set(submit("unique", unique_until="finished")) == find("unique", "queued")

            once = {"signal_name": "go", "request_id": "signal_key:once"}
            runs = claim_all(server, "signal", RUNS)
            assert submit("signal", **once) == moved["signal"]
            apply(server, runs, FINISH)
            successors = find("signal", "queued")
            assert submit("signal", **once) == moved["signal"]
            assert set(submit("signal", signal_name="go")) == successors


def listed_ids(url: str) -> list[str]:
    """The runs that `ff list` finds without a server."""
    return sorted(run["execution_id"][-36:] for run in json.loads(ff_output("--url", url, "-o", "json", "list")))


def interruptions(work: pathlib.Path) -> None:
    """A move rejects unsuitable stores, and resumes after the target has run out of memory."""
    first, second = Valkey(work), Valkey(work)
    source, target = f"{first.url}?shards=2", f"{second.url}?shards=3"
    with running(first), running(second):
        with serving(target, work) as server:
            server.call("run_scanner")
        with serving(source, work) as server:
            ids = submit_keyed(server, "large", 40, input="x" * 150_000)
            assert "stop it first" in ff("move", "-y", source, target).stderr
            ff_output("--url", source, "export", ids[0], f"{work}/run.jsonl")
        assert "shards" in ff("move", "-y", source, f"{second.url}?shards=4").stderr

        occupied = f"{first.url}?prefix=occupied&shards=16"
        ff_output("--url", occupied, "import", f"{work}/run.jsonl")
        assert "not empty" in when_idle("move", "-y", source, occupied)
        with serving(occupied, work) as server:
            apply(server, claim_all(server, "large", 1), FINISH)
            assert get(server, f"runs/{ids[0]}")["status"] == "completed"

        second.ask("CONFIG SET maxmemory 5mb")
        assert "memory" in when_idle("move", "-y", source, target)
        second.ask("CONFIG SET maxmemory 0")
        for url in (source, target):
            assert "move" in ff("--url", url, "list").stderr
        assert "is incomplete" in ff("--url", target, "backup", f"{work}/partial.backup").stderr
        assert not when_idle("move", "-y", source, target)
        assert listed_ids(target) == sorted(run[-36:] for run in ids)


def suspended_server(work: pathlib.Path) -> None:
    """A server that the move couldn't see must not write to the old shards."""
    with running(Valkey(work)) as valkey, serving(f"{valkey.url}?shards=2", work) as server:

        def move() -> bool:
            valkey.disconnect_clients()
            valkey.call("CLIENT", "KILL", "TYPE", "pubsub")
            return ff("move", "-y", valkey.url, f"sqlite:{work}/target.db").returncode == 0

        with paused(server):
            until(move)
        until(lambda: "has moved" in server.output())
        for n in range(RUNS):
            status, response = server.ask("POST", "/v1/runs", json.dumps({"task": "job", "key": f"key{n}"}))
            assert status >= 500, response


def missing_replicas(work: pathlib.Path) -> None:
    """With wait=1 and no replica, a move fails and the doctor warns, but a server waits for the replica."""
    primary = Valkey(work, "--repl-diskless-sync-delay", "0")
    replica = Valkey(work, "--replicaof", "127.0.0.1", str(primary.port))
    source, target = f"sqlite:{work}/source.db", f"{primary.url}?shards=3"
    waiting, cause = f"{target}&wait=1&timeout_ms=600000", "wait=1, but a primary has 0 replicas"
    ff_output("--url", source, "submit", "job")
    with running(primary):
        assert cause in ff("move", "-y", source, waiting).stderr
        ff_output("move", "-y", source, target)
        assert cause in ff("--url", waiting, "doctor").stdout

        server = dev_server(waiting, work / "server.log")
        server.launch()
        try:
            until(lambda: cause in server.log.read_text())
            with running(replica):
                until(server.ready)
                submit_keyed(server, "job", RUNS)
                server.stop()
        finally:
            server.stop()


if __name__ == "__main__":
    run_cases([tour, key_options, interruptions, suspended_server, missing_replicas])
