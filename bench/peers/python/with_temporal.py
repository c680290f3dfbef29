"""Temporal's development server, with uvloop, eager activities and no sandbox.

A job is an empty workflow. Steps and children are activities. Local activities would be faster, but their results
aren't persisted individually.
"""
# mypy: disable-error-code="import-not-found,import-untyped,untyped-decorator,no-any-return"

import asyncio
import os
import uuid
from collections.abc import Awaitable, Callable, Iterable
from datetime import timedelta

import uvloop
from temporalio import activity, workflow
from temporalio.client import Client, WorkflowHandle
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

from .workload import CONCURRENT_WORKFLOWS, PAYLOAD, STEPS, idle_tasks

CALLERS = 16
QUEUE = "peers"
TIMEOUT = timedelta(minutes=2)
loop = uvloop.new_event_loop()
asyncio.set_event_loop(loop)


@activity.defn
async def echo(number: int) -> int:
    return number


@workflow.defn
class Job:
    @workflow.run
    async def run(self, number: int, payload: str) -> int:
        return number


@workflow.defn
class TenSteps:
    @workflow.run
    async def run(self, start: int) -> int:
        steps = [await workflow.execute_activity(echo, n, start_to_close_timeout=TIMEOUT) for n in range(STEPS)]
        return start + sum(steps)


@workflow.defn
class Parent:
    @workflow.run
    async def run(self, children: int) -> int:
        started = [workflow.start_activity(echo, n, start_to_close_timeout=TIMEOUT) for n in range(children)]
        return sum(await asyncio.gather(*started))


def idle_activity(name: str) -> Callable[[], Awaitable[None]]:
    @activity.defn(name=name)
    async def idle() -> None:
        pass

    return idle


def work(low_latency: bool, ready: Callable[[], None]) -> None:
    async def run() -> None:
        worker = Worker(
            await Client.connect(os.environ["PEER_URL"]),
            task_queue=QUEUE,
            workflows=[Job, TenSteps, Parent],
            activities=[echo, *map(idle_activity, idle_tasks(used=4))],
            workflow_runner=UnsandboxedWorkflowRunner(),
            max_concurrent_workflow_tasks=20,
            max_concurrent_activities=20,
            max_concurrent_workflow_task_polls=20,
            nonsticky_to_sticky_poll_ratio=0.5,
            max_concurrent_activity_task_polls=10,
        )
        ready()
        await worker.run()

    loop.run_until_complete(run())


def each[T, R](function: Callable[[T], Awaitable[R]], items: Iterable[T], at_once: int) -> list[R]:
    slots = asyncio.Semaphore(at_once)

    async def one(item: T) -> R:
        async with slots:
            return await function(item)

    return loop.run_until_complete(asyncio.gather(*map(one, items)))


def new_id() -> str:
    return uuid.uuid4().hex


class Producer:
    def __init__(self) -> None:
        self._client = loop.run_until_complete(Client.connect(os.environ["PEER_URL"]))
        self._handles: list[WorkflowHandle[Job, int]] = []

    def submit(self, number: int) -> None:
        self._handles.append(loop.run_until_complete(self._start(number)))

    def submit_bulk(self, numbers: range) -> None:
        self._handles += each(self._start, numbers, CALLERS)

    def wait_until_drained(self) -> float:
        """Uses the server's timestamps, because its lists lag."""

        async def last_end() -> float:
            while (await self._client.count_workflows("ExecutionStatus='Completed'")).count < len(self._handles):
                await asyncio.sleep(0.25)
            return max([run.close_time.timestamp() async for run in self._client.list_workflows() if run.close_time])

        return loop.run_until_complete(last_end())

    def results(self) -> list[int]:
        return each(lambda handle: handle.result(), self._handles, CALLERS)

    def call(self, number: int) -> int:
        return loop.run_until_complete(loop.run_until_complete(self._start(number)).result())

    def ten_steps(self, start: int) -> int:
        return loop.run_until_complete(self._run_steps(start))

    def many_workflows(self, count: int) -> list[int]:
        return each(self._run_steps, range(count), CONCURRENT_WORKFLOWS)

    def fan_out(self, children: int) -> int:
        execute = self._client.execute_workflow
        return loop.run_until_complete(execute(Parent.run, children, id=new_id(), task_queue=QUEUE))

    async def _run_steps(self, start: int) -> int:
        return await self._client.execute_workflow(TenSteps.run, start, id=new_id(), task_queue=QUEUE)

    async def _start(self, number: int) -> WorkflowHandle[Job, int]:
        return await self._client.start_workflow(Job.run, args=[number, PAYLOAD], id=new_id(), task_queue=QUEUE)
