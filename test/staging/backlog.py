"""Removes a runaway backlog with the commands of the runbook, exactly as the operations guide prints them."""

import contextlib
import os
import re
import subprocess
import uuid
from collections.abc import Callable
from urllib.parse import quote

from distance.client import Worker
from peers.servers import ROOT

from .machine import clean_environment
from .workload import Workload

TASK, QUEUE, IMPORT_TAGS = "sync_crm", "crm", {"import": "2291"}
BATCH, BATCHES, WANTED_RUNS = 1000, 6, 5


def read_runbook() -> list[str]:
    guide = (ROOT / "doc/guides/operations.md").read_text()
    section = guide.partition("<!-- runbook: backlog -->")[2].partition("<!-- end runbook -->")[0]
    blocks = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
    return [line.strip() for block in blocks for line in block.strip().splitlines()]


class CrmWorker(Worker):
    """Claims only when the scenario asks, so that the backlog doesn't depend on the machine's speed."""

    def __init__(self, port: int) -> None:
        super().__init__(port, TASK)

    def submit_runs(self, count: int, tags: dict[str, str]) -> list[str]:
        batch = {"runs": [{"task": TASK, "queue": QUEUE, "tags": tags}] * count}
        return [run["id"] for run in self.request("/v1/runs/batch", batch)["runs"]]

    def complete_runs(self, most: int) -> list[str]:
        wanted = {"queues": [QUEUE], "tasks": [TASK], "max": most, "wait_ms": 1000, "lease_ms": 600_000}
        runs = self._call("claim", request_id=str(uuid.uuid4()), **wanted).get("runs", [])
        if runs:
            self.send("finish", [run["lease"] for run in runs])
        return [run["run"] for run in runs]

    def list_runs(self, query: str = "") -> list[str]:
        ids, after = [], ""
        while True:
            page = self.request(f"/v1/runs?task={TASK}&limit={BATCH}{query}{after}")
            ids += [run["id"] for run in page["runs"]]
            if not page.get("next"):
                return ids
            after = f"&after={quote(page['next'])}"


class Operator:
    """Runs shell commands, with an ff that reaches the servers through nginx."""

    def __init__(self, workload: Workload) -> None:
        deployment, self.machine = workload.deployment, workload.machine
        self._environment = clean_environment() | deployment.release.environment
        self._environment["FF_URL"] = f"http://127.0.0.1:{deployment.port}"
        self._environment["PATH"] = f"{deployment.release.programs}{os.pathsep}{os.environ['PATH']}"

    def start(self, command: str) -> subprocess.Popen[str]:
        print(f"staging: $ {command}", flush=True)
        shell, folder, pipe = ["sh", "-c", f"exec {command}"], self.machine.folder, subprocess.PIPE
        return subprocess.Popen(shell, cwd=folder, env=self._environment, stdout=pipe, stderr=pipe, text=True)

    def run(self, command: str) -> tuple[str, str]:
        with self.start(command) as process:
            try:
                output, errors = process.communicate(timeout=self.machine.patience_s)
            finally:
                process.kill()
        assert process.returncode == 0, f"`{command}` failed: {errors}"
        return output, errors


def remove_backlog(workload: Workload, check_other_tasks: Callable[[], None]) -> None:
    pause, show, discard, cancel, resume = read_runbook()
    operator, total = Operator(workload), BATCH * BATCHES
    with contextlib.closing(CrmWorker(workload.deployment.port)) as worker:

        def execute(command: str) -> tuple[str, str]:
            printed = operator.run(command)
            check_other_tasks()
            assert command == resume or not worker.complete_runs(1), f"a run started after `{command}`"
            return printed

        for _ in range(BATCHES):
            worker.submit_runs(BATCH, IMPORT_TAGS)
        wanted = worker.submit_runs(WANTED_RUNS, {})
        early = worker.complete_runs(1)
        assert early and early[0] not in wanted, "the import should be ahead of the other runs"
        execute(pause)
        assert QUEUE in execute(show)[0], "ff queues doesn't list the flooded queue"

        output, progress = execute(discard)
        assert output == f"discarded {total - 1} runs\n" and "processed" in progress, f"{output} {progress}"
        execute(cancel)
        assert sorted(worker.list_runs()) == sorted(wanted + early), "only the other runs and the finished one remain"

        execute(resume)
        completed: list[str] = []

        def has_completed_all() -> bool:
            completed.extend(worker.complete_runs(BATCH))
            return len(completed) >= WANTED_RUNS

        workload.machine.wait_until(has_completed_all, "the queue's other runs to start")
        assert sorted(completed) == sorted(wanted), f"other runs started after the resume: {completed}"
