"""The runbook for a runaway backlog empties a full Valkey, and other runs keep finishing (ES-8)."""

import contextlib
import itertools
import json
import os
import re
import shlex
import subprocess
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from servers import FfServer, Valkey, ff, ff_output, run_cases, running, serving, until

BATCH, HOUR_MS, MIB = 1000, 3_600_000, 1 << 20
IMPORT = {"task": "sync_crm", "queue": "crm", "input": {"contact": 7}, "tags": {"import": "2291"}}


def read_runbook() -> list[list[str]]:
    guide = Path(os.environ["SOURCE_DIR"], "doc/guides/operations.md").read_text()
    section = guide.partition("<!-- runbook: backlog -->")[2].partition("<!-- end runbook -->")[0]
    return [shlex.split(command) for command in re.findall(r"(?m)^ff (.*)", section)]


class Shop:
    """A store with queued mails, and a task `sync_crm` that has a failure handler."""

    def __init__(self, valkey: Valkey, server: FfServer) -> None:
        self.valkey, self.server = valkey, server
        tasks = [
            {"name": "mail", "queue": "mail"},
            {"name": "sync_crm", "queue": "crm", "after_failure": True},
            {"name": "sync_crm.after_failure", "queue": "crm"},
        ]
        self.post("worker/register", protocol=1, worker="w", lease_ms=HOUR_MS, tasks=tasks)
        self.post("runs/batch", runs=[{"task": "mail", "queue": "mail"}] * 50)

    def post(self, path: str, **body: object) -> Any:
        status, response = self.server.ask("POST", f"/v1/{path}", json.dumps(body))
        assert status < 300, response
        return response

    def list_runs(self, query: str) -> list[Any]:
        return self.server.ask("GET", f"/v1/runs?{query}")[1]["runs"]

    def used_bytes(self) -> int:
        """Excludes the buffers of clients and of the append-only file."""
        info = self.valkey.read_info()
        return int(info["used_memory"]) - int(info["mem_clients_normal"]) - int(info["mem_not_counted_for_evict"])

    def fill(self, limit_bytes: int, *, with_keys: bool = False) -> None:
        self.valkey.call("CONFIG", "SET", "maxmemory", limit_bytes)
        for batch in itertools.count():
            runs = [IMPORT | ({"key": f"contact-{batch}-{n}"} if with_keys else {}) for n in range(BATCH)]
            if "store_full" in str(self.server.ask("POST", "/v1/runs/batch", json.dumps({"runs": runs}))):
                return
            assert batch < 100, "the store never became full"

    def claim(self, task: str, queue: str) -> str:
        wanted = {"queues": [queue], "tasks": [task], "max": 1, "lease_ms": HOUR_MS}
        (run,) = self.post("worker/claim", worker="w", request_id=str(uuid.uuid4()), **wanted)["runs"]
        return run["lease"]

    def send_mail(self) -> None:
        lease = self.claim("mail", "mail")
        commands = [{"type": "save_step", "lease": lease, "name": "send"}, {"type": "finish", "lease": lease}]
        results = self.post("worker/commands", worker="w", commands=commands)["results"]
        assert not any("error" in result for result in results), results

    def follow_runbook(self) -> None:
        for command in read_runbook():
            with subprocess.Popen([os.environ["FF"], "--url", self.server.origin, *command]) as process:
                self.send_mail()
            assert process.returncode == 0, command
            self.send_mail()


@contextlib.contextmanager
def opening(work: Path, url_options: str = "") -> Iterator[Shop]:
    with running(Valkey(work, "--save", "")) as valkey, serving(valkey.url + url_options, work) as server:
        yield Shop(valkey, server)


def the_runbook_frees_the_memory(work: Path) -> None:
    with opening(work) as shop:
        before = shop.used_bytes()
        shop.fill(before + 16 * MIB, with_keys=True)
        shop.claim("sync_crm", "crm")
        backlog = shop.used_bytes() - before
        shop.follow_runbook()
        until(lambda: shop.used_bytes() - before < backlog / 10, "Valkey to shrink its tables")
        print(f"{shop.used_bytes() - before} of {backlog} bytes remain")
        assert [run["status"] for run in shop.list_runs("task=sync_crm")] == ["cancelled"]
        assert len(shop.list_runs("task=sync_crm.after_failure")) == 1
        assert shop.post("runs", **IMPORT, key="contact-1-0")["created"]


def cancelling_leaves_memory_for_other_runs(work: Path) -> None:
    with opening(work) as shop:
        shop.fill(shop.used_bytes() + 8 * MIB)
        cancelled = ff("--url", shop.server.origin, "cancel", "--task=sync_crm", "--yes")
        assert cancelled.returncode and "ff discard" in cancelled.stderr, cancelled.stderr
        assert shop.list_runs("task=sync_crm.after_failure")
        shop.send_mail()
        shop.follow_runbook()
        assert not shop.list_runs("task=sync_crm") + shop.list_runs("task=sync_crm.after_failure")
        shop.post("runs", task="mail")


def discarding_works_beyond_the_reserve(work: Path) -> None:
    with opening(work, "?shards=2") as shop:
        url = "--url", shop.server.origin
        shop.post("runs/batch", runs=[IMPORT | {"key": f"contact-{n}"} for n in range(BATCH)])
        shop.valkey.call("SETRANGE", "ballast", 20 * MIB, "x")
        shop.valkey.call("CONFIG", "SET", "maxmemory", 1000)
        assert "expects a filter" in ff(*url, "discard", "--yes").stderr
        assert f"pass --yes to permanently delete {BATCH} runs" in ff(*url, "discard", "--task=sync_crm").stderr
        assert ff_output(*url, "discard", "--task=sync_crm", "--dry-run") == f"selected {BATCH} runs"
        assert ff_output(*url, "discard", "--task=sync_crm", "--yes") == f"discarded {BATCH} runs"
        assert not shop.list_runs("task=sync_crm") and shop.list_runs("task=mail")
        too_many = json.dumps({"execution_ids": ["id"] * (BATCH + 1)})
        assert "at most 1000" in str(shop.server.ask("POST", "/v1/ops/discard_runs", too_many))


def a_dry_run_counts_what_discard_deletes(work: Path) -> None:
    with opening(work) as shop:
        runs = [shop.post("runs", **IMPORT)["id"] for _ in range(3)]
        shop.post(f"runs/{runs[0]}/cancel")
        shop.claim("sync_crm", "crm")
        assert shop.list_runs("task=sync_crm.after_failure")
        for option, summary in ("--dry-run", "selected 2 runs\n"), ("--yes", "discarded 2 runs\n"):
            done = ff("--url", shop.server.origin, "discard", "--queue=crm", option)
            assert done.stdout == summary, done
            assert "1 skipped because they have started or" in done.stderr, done
            assert "1 not counted because they belong to another run" in done.stderr, done


def pausing_works_beyond_the_reserve(work: Path) -> None:
    with opening(work) as shop:
        shop.valkey.call("SETRANGE", "ballast", 20 * MIB, "x")
        shop.valkey.call("CONFIG", "SET", "maxmemory", 1000)
        for action in "pause", "resume":
            ff_output("--url", shop.server.origin, "tasks", action, "sync_crm")
            ff_output("--url", shop.server.origin, "queues", action, "mail")


if __name__ == "__main__":
    run_cases(
        [
            the_runbook_frees_the_memory,
            cancelling_leaves_memory_for_other_runs,
            discarding_works_beyond_the_reserve,
            a_dry_run_counts_what_discard_deletes,
            pausing_works_beyond_the_reserve,
        ]
    )
