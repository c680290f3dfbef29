"""The Python app. session.py lists its commands."""

import asyncio
import contextlib
import itertools
import sys
from typing import Any

from flowfabric import App, AsyncTask, Run

TEXT = "x" * 80
CLAIM_DELAY_S = 0.02  # lets the worker's next claim arrive first, so that a child and its parent are handed over
app = App(sys.argv[1])
progress = asyncio.Semaphore(0)
step_counts: asyncio.Queue[int] = asyncio.Queue()
emits = asyncio.Semaphore(0)
open_runs: list[Run[Any]] = []
readers: list[asyncio.Task[None]] = []


async def one() -> int:
    return 1


@app.task()
async def job(task: AsyncTask, text: str) -> int:
    progress.release()
    return 1


@app.task()
async def held(task: AsyncTask, text: str) -> int:
    numbers = itertools.count()
    progress.release()
    while count := await step_counts.get():
        for _ in range(count):
            await task.step(f"step-{next(numbers)}", one)
        progress.release()
    progress.release()
    return 1


@app.task()
async def child(task: AsyncTask) -> int:
    await asyncio.sleep(CLAIM_DELAY_S)
    return 1


@app.task()
async def waiter(task: AsyncTask, command: str, count: int) -> None:
    for number in range(count):
        keyed = task.options(key=number)
        if command == "listen":
            await keyed.signal("next")
        elif command == "serve":
            await (await keyed.request("next")).reply(1)
        elif command == "children":
            await asyncio.sleep(CLAIM_DELAY_S)
            await keyed.run("child", child.call())
        elif command == "sleeps":
            await keyed.sleep("nap", "200ms")
        else:
            await emits.acquire()
            task.emit(1)


async def read_stream(run: Run[Any]) -> None:
    async for _ in run.astream():
        progress.release()


async def execute_wait(command: str, count: int) -> None:
    if command == "signal":
        await open_runs[-1].asignal("next", 1)
    elif command == "request":
        await open_runs[-1].arequest("next", 1)
    elif command == "emit":
        emits.release()
        await progress.acquire()
    else:
        open_runs.append(await waiter.asubmit(command, count))
    if command == "open":
        readers.append(asyncio.create_task(read_stream(open_runs[-1])))
    elif command in ("children", "sleeps"):
        await open_runs[-1].aresult()


async def idle(task: AsyncTask) -> None:
    pass


async def execute(command: str, count: int) -> None:
    if command == "start":
        await held.asubmit(TEXT)
    elif command in ("steps", "finish"):
        step_counts.put_nowait(count)
    else:
        await job.asubmit_many([job.call(TEXT) for _ in range(count)])
    for _ in range({"enqueue": 0, "bulk": count}.get(command, 1)):
        await progress.acquire()


async def main() -> None:
    for number in range(96):
        app.task(name=f"idle_{number}")(idle)
    workers = contextlib.ExitStack()
    while line := await asyncio.to_thread(sys.stdin.readline):
        command, count = line.split()
        if command == "work":
            workers.enter_context(app.worker(concurrency=int(count), lease="1h", loop=asyncio.get_running_loop()))
        elif command == "stop":
            workers.close()
        elif command in ("start", "steps", "finish", "enqueue", "bulk"):
            await execute(command, int(count))
        else:
            await execute_wait(command, int(count))
        print("done", flush=True)


asyncio.run(main())
