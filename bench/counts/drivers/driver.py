"""The Python app. session.py lists its commands."""

import asyncio
import contextlib
import itertools
import sys

from flowfabric import App, AsyncTask

TEXT = "x" * 80
app = App(sys.argv[1])
progress = asyncio.Semaphore(0)
step_counts: asyncio.Queue[int] = asyncio.Queue()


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
    for number in range(98):
        app.task(name=f"idle_{number}")(idle)
    workers = contextlib.ExitStack()
    while line := await asyncio.to_thread(sys.stdin.readline):
        command, count = line.split()
        if command == "work":
            workers.enter_context(app.worker(concurrency=int(count), lease="1h", loop=asyncio.get_running_loop()))
        elif command == "stop":
            workers.close()
        else:
            await execute(command, int(count))
        print("done", flush=True)


asyncio.run(main())
