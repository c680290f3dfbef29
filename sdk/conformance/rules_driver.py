"""The Python SDK's driver for worker_rules.py (README.md)."""

import asyncio
import ctypes
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from flowfabric import App, AsyncTask, FailedAttempt, Snooze, StepFailed, Task, current_step

Entry = dict[str, Any]

app = App(os.environ["FF_URL"])
app.limit("single", running=1)


def report(**fields: object) -> None:
    os.write(1, json.dumps(fields).encode() + b"\n")


def wait_for_reply(reply: Path, holds_gil: bool) -> None:
    libc, interval_s = (ctypes.PyDLL if holds_gil else ctypes.CDLL)(None), sys.getswitchinterval()
    if holds_gil:
        sys.setswitchinterval(3600)
    while libc.access(bytes(reply), os.F_OK) != 0 and libc.access(bytes(reply.parent), os.F_OK) == 0:
        libc.usleep(20_000)
    if holds_gil:
        sys.setswitchinterval(interval_s)


def execute(task: Task | AsyncTask, entry: Entry) -> Any:
    for _ in range(entry.get("emits", 0)):
        task.emit("x" * 1000)
    pids = [os.getpid()]
    for is_detached in (False, True) if entry.get("spawns") else ():
        pids.append(subprocess.Popen(["sleep", "600"], stdout=subprocess.DEVNULL, start_new_session=is_detached).pid)
    reply = Path(os.environ["REPLIES"], os.urandom(16).hex())
    key = current_step().idempotency_key if "step" in entry else ""
    report(run=task.id, name=entry.get("step") or entry["call"], call=str(reply), pids=pids, idempotency_key=key)
    wait_for_reply(reply, entry.get("freeze", False))
    answer = json.loads(reply.read_text())
    if "snooze_ms" in answer:
        raise Snooze(answer["snooze_ms"] / 1000)
    if "error" in answer:
        raise ValueError(answer["error"])
    return object() if entry.get("unstorable") else answer.get("value")


def options_of(entry: Entry) -> Entry:
    options = {name: entry.get(name) for name in ("at_most_once", "cleanup", "retries", "limits")}
    return {**options, "timeout": entry["timeout_ms"] / 1000 if "timeout_ms" in entry else None}


def play(task: Task, script: list[Entry]) -> None:
    for entry in script:
        try:
            if "step" in entry:
                task.options(**options_of(entry)).step(entry["step"], execute, task, entry)
            elif "signal" in entry:
                task.signal(entry["signal"], int)
            elif "children" in entry:
                calls = [rules.options(queue=queue).call(entry["script"])] * entry["children"]
                task.all("children", calls, concurrency=1)
            elif "try" in entry:
                try:
                    play(task, entry["try"])
                finally:
                    play(task, entry["finally"])
            else:
                execute(task, entry)
        except StepFailed:
            if not entry.get("catch"):
                raise


async def play_concurrently(task: AsyncTask, script: list[Entry]) -> None:
    for entry in script:
        try:
            if "step" in entry:
                await task.options(**options_of(entry)).step(entry["step"], execute, task, entry)
            elif "signal" in entry:
                await task.signal(entry["signal"], int)
            else:
                await asyncio.gather(*(play_concurrently(task, branch) for branch in entry["all"]))
        except StepFailed:
            if not entry.get("catch"):
                raise


@app.on_failure
def report_failure(failure: FailedAttempt) -> None:
    report(run=failure.run_id, failure=str(failure.exception), will_retry=failure.will_retry)


queue = os.environ["QUEUE"]
shared: Entry = {"queue": queue, "isolation": "process" if "ISOLATED" in os.environ else None}
rules = app.task(name="rules", **shared)(play)
app.task(name="timed_rules", timeout="1h", **shared)(play)
app.task(name="concurrent_rules", **shared)(play_concurrently)

if __name__ == "__main__":
    slots, lease_s, grace_ms = (int(os.environ[name]) for name in ("SLOTS", "LEASE_S", "GRACE_MS"))
    stopping: dict[str, Any] = {"grace": grace_ms / 1000, "use_full_grace": "FULL_GRACE" in os.environ}
    with app.worker(threads=slots, lease=lease_s, module="rules_driver:app", **stopping) as worker:
        worker.wait()
