"""Executes the commands of peers/in_use.py on PgQueuer, with its producer and its worker in this process.

The steady load uses PgQueuer's default settings. It deletes a job when the job finishes, and never deletes its log.
"""
# mypy: disable-error-code="import-not-found,import-untyped,untyped-decorator,no-any-return"

import asyncio
import json
import os
import sys
import time

from pgqueuer import Job, Queries, QueueManager

from .with_pgqueuer import connect, loop, packed
from .workload import BULK, idle_tasks

INTERVAL_S = json.loads(os.environ["PEER_PLAN"])["interval_ms"] / 1000
started: asyncio.Queue[tuple[int, float]] = asyncio.Queue()


async def new_manager() -> QueueManager:
    manager = QueueManager(await connect())

    async def handle(job: Job) -> None:
        started.put_nowait((json.loads(job.payload or b"")[0], time.perf_counter()))

    for name in "job", *idle_tasks(used=1):
        manager.entrypoint(name)(handle)
    return manager


async def pass_backlog(queries: Queries, numbers: range) -> None:
    for first in range(0, len(numbers), BULK):
        part = numbers[first : first + BULK]
        await queries.enqueue(["job"] * len(part), [packed(number) for number in part], [0] * len(part))
    manager = await new_manager()
    worker = asyncio.create_task(manager.run(batch_size=BULK))
    if sorted([(await started.get())[0] for _ in numbers]) != list(numbers):
        raise RuntimeError("the worker did not handle each job once")
    manager.shutdown.set()
    await worker


async def submit_steadily(queries: Queries, numbers: range) -> dict[str, float]:
    times, due = [], time.perf_counter()
    for number in numbers:
        due += INTERVAL_S
        await asyncio.sleep(due - time.perf_counter())
        began = time.perf_counter()
        await queries.enqueue("job", packed(number))
        handled, at = await started.get()
        if handled != number:
            raise RuntimeError(f"the worker handled job {handled} instead of {number}")
        times.append((at - began) * 1000)
    return {"latency_p50": sorted(times)[len(times) // 2], "latency_p95": sorted(times)[len(times) * 95 // 100]}


async def main() -> None:
    queries, numbers = await connect(), range(0)
    await queries.install()
    print("{}", flush=True)
    async with asyncio.TaskGroup() as workers:
        while line := await asyncio.to_thread(sys.stdin.readline):
            command, count = line.split()
            numbers = range(numbers.stop, numbers.stop + int(count))
            if command == "backlog":
                await pass_backlog(queries, numbers)
            elif command == "listen":
                workers.create_task((await new_manager()).run())
            print(json.dumps(await submit_steadily(queries, numbers) if command == "steady" else {}), flush=True)
        os._exit(0)  # the worker is still running


if __name__ == "__main__":
    loop.run_until_complete(main())
