"""FlowFabric for waits_driver.py, with async tasks and a worker in the caller's process."""

import asyncio
import contextlib
import os
from collections.abc import Iterator

from flowfabric import App, AsyncTask, Run

from .workload import CONCURRENT_WORKFLOWS, idle_tasks

app = App(os.environ["PEER_URL"])


@app.task()
async def child(task: AsyncTask, number: int, value: int) -> int:
    return number + value


@app.task()
async def workflow(task: AsyncTask, number: int) -> int:
    value = await task.signal("value", int)
    return await task.run("child", child.call(number, value))


async def idle(task: AsyncTask) -> None:
    pass


for name in idle_tasks(used=2):
    app.task(name=name)(idle)


@contextlib.contextmanager
def running() -> Iterator[None]:
    with app.worker(concurrency=1000):
        yield


def start(number: int) -> Run[int]:
    return workflow.submit(number)


def finish(run: Run[int], value: int) -> int:
    run.signal("value", value)
    return run.result()


def run_many(numbers: range, value: int) -> list[int]:
    slots = asyncio.Semaphore(CONCURRENT_WORKFLOWS)

    async def start_one(number: int) -> Run[int]:
        async with slots:
            return await workflow.asubmit(number)

    async def finish_one(run: Run[int]) -> int:
        async with slots:
            await run.asignal("value", value)
            return await run.aresult()

    async def run_all() -> list[int]:
        runs = await asyncio.gather(*map(start_one, numbers))
        return await asyncio.gather(*map(finish_one, runs))

    return asyncio.run(run_all())
