"""The Python SDK's driver for random programs (README.md)."""

import asyncio
import contextlib
import itertools
import json
import logging
import os
import sys
from collections.abc import Iterator
from concurrent.futures import Future, InvalidStateError
from typing import Any

from flowfabric import App, AsyncTask, CancelAsked, StepFailed, Task

Node = dict[str, Any]
Block = list[Node]
Trace = list[list[Any]]

TASK_OPTIONS: dict[str, Any] = {"cancellation": rule} if (rule := os.environ.get("CANCELLATION")) else {}
GRACE = os.environ.get("GRACE", "1h")

app = App(os.environ["FF_URL"])
calls: dict[int, Future[str]] = {}
call_numbers = itertools.count()


def report(**message: Any) -> None:
    os.write(1, json.dumps(message).encode() + b"\n")  # one write, so that threads don't mix their lines


def read_replies() -> None:
    for line in sys.stdin:
        reply = json.loads(line)
        result = calls.pop(reply["call"])
        with contextlib.suppress(InvalidStateError):  # the step was abandoned
            if "error" in reply:
                result.set_exception(ValueError(reply["error"]))
            else:
                result.set_result(reply["value"])


class Invocation:
    def __init__(self, run: str, program: str) -> None:
        self.run = run
        self.program = program
        self.trace: Trace = []
        self.is_asked = False
        self.children: dict[str, Any] = {}

    def start_step(self, step: str) -> Future[str]:
        call = next(call_numbers)
        result = calls[call] = Future()
        report(program=self.program, run=self.run, step=step, call=call)
        return result

    def record(self, node: Node, outcome: Any) -> None:
        if "id" in node:
            report(program=self.program, run=self.run, index=len(self.trace), entry=[node["id"], outcome])
            self.trace.append([node["id"], outcome])

    def is_cleanup(self, node: Node) -> bool:
        return bool(node.get("cleanup", self.is_asked))

    def throw(self, node: Node, attempt: int) -> None:
        if attempt == 0:
            self.record(node, "thrown")
            raise ConnectionError("unavailable")

    @contextlib.contextmanager
    def recording_errors(self, node: Node) -> Iterator[None]:
        try:
            yield
        except TimeoutError:
            self.record(node, "timeout")
        except (StepFailed, CancelAsked) as error:
            self.record(node, "failed" if isinstance(error, StepFailed) else "cancel requested")
            self.is_asked |= isinstance(error, CancelAsked)
            raise


def child_bodies(node: Node) -> dict[int, Block]:
    if "branches" in node:
        return dict(enumerate(node["branches"]))
    return {index: [{"op": "step", "id": f"{node['id']}.{index}", "retries": 0}] for index in range(node["count"])}


def padding(length: int) -> str:
    return "x" * length


def seconds(node: Node) -> Any:
    return node["ms"] / 1000 if "ms" in node else None


class Sequential(Invocation):
    def __init__(self, task: Task, program: str) -> None:
        super().__init__(task.id, program)
        self.task = task

    def block(self, block: Block) -> None:
        for node in block:
            if node["op"] == "try":
                self.attempt(node)
            else:
                with self.recording_errors(node):
                    self.record(node, self.leaf(node))

    def attempt(self, node: Node) -> None:
        try:
            self.block(node["body"])
        except (StepFailed, CancelAsked):
            if "catch" not in node:
                raise
            self.block(node["catch"])
            if node.get("rethrow"):
                raise
        finally:
            self.block(node.get("finally", []))

    def leaf(self, node: Node) -> Any:
        name, task = node["id"], self.task.options(cleanup=True) if self.is_cleanup(node) else self.task
        if node["op"] == "step":
            return task.options(retries=node["retries"]).step(name, self.step, name)
        if node["op"] == "sleep":
            return task.sleep(name, seconds(node))
        if node["op"] == "signal":
            return task.options(key=name).signal(node["name"], timeout=seconds(node))
        if node["op"] == "padding":
            steps = (task.options(key=index) for index in range(node["count"]))
            return sum(len(keyed.step(name, padding, node["length"])) for keyed in steps)
        if node["op"] == "run":
            return task.run(name, sequential.call(self.program, node["body"]))
        if node["op"] == "start":
            self.children[name] = task.start(name, sequential.call(self.program, node["body"]))
            return None
        if node["op"] == "result":
            return self.children[node["child"]].result()
        if node["op"] == "throw":
            return self.throw(node, task.attempt)
        children = {index: sequential.call(self.program, body) for index, body in child_bodies(node).items()}
        return list(task.all(name, children).values())

    def step(self, name: str) -> str:
        return self.start_step(name).result()


class Concurrent(Invocation):
    def __init__(self, task: AsyncTask, program: str) -> None:
        super().__init__(task.id, program)
        self.task = task

    async def block(self, block: Block) -> None:
        for node in block:
            if compound := {"try": self.attempt, "all": self.all, "race": self.race}.get(node["op"]):
                await compound(node)
            else:
                with self.recording_errors(node):
                    self.record(node, await self.leaf(node))

    async def attempt(self, node: Node) -> None:
        try:
            await self.block(node["body"])
        except (StepFailed, CancelAsked):
            if "catch" not in node:
                raise
            await self.block(node["catch"])
            if node.get("rethrow"):
                raise
        finally:
            await self.block(node.get("finally", []))

    async def all(self, node: Node) -> None:
        branches = self.spawn(node)
        try:
            await asyncio.wait(branches)
        finally:
            await cancel(branches)
        for branch in branches:
            branch.result()

    async def race(self, node: Node) -> None:
        branches = self.spawn(node)
        try:
            await asyncio.wait(branches, return_when=asyncio.FIRST_COMPLETED)
            winner = next(branch for branch in branches if branch.done())
            winner.exception()  # raises CancelledError if the run is being suspended
            self.record(node, branches.index(winner))
            winner.result()
            await self.block(node.get("after", []))
            if node["losers"] == "await":
                await asyncio.wait(branches)
            if node["losers"] == "leave":
                branches = []
        finally:
            await cancel(branches)

    def spawn(self, node: Node) -> list[asyncio.Task[None]]:
        branches = [asyncio.create_task(self.block(block)) for block in node["branches"]]
        for branch in branches:  # a loser's error is ignored, so keep asyncio from logging it
            branch.add_done_callback(lambda done: done.cancelled() or done.exception())
        return branches

    async def leaf(self, node: Node) -> Any:
        name, task = node["id"], self.task.options(cleanup=True) if self.is_cleanup(node) else self.task
        if node["op"] == "step":
            return await task.options(retries=node["retries"]).step(name, self.step, name)
        if node["op"] == "sleep":
            return await task.sleep(name, seconds(node))
        if node["op"] == "signal":
            return await task.options(key=name).signal(node["name"], timeout=seconds(node))
        if node["op"] == "padding":
            steps = (task.options(key=index) for index in range(node["count"]))
            return sum([len(await keyed.step(name, padding, node["length"])) for keyed in steps])
        if node["op"] == "run":
            return await task.run(name, concurrent.call(self.program, node["body"]))
        if node["op"] == "start":
            self.children[name] = await task.start(name, concurrent.call(self.program, node["body"]))
            return None
        if node["op"] == "result":
            return await self.children[node["child"]].result()
        if node["op"] == "throw":
            return self.throw(node, task.attempt)
        children = {index: concurrent.call(self.program, body) for index, body in child_bodies(node).items()}
        return list((await task.all(name, children)).values())

    async def step(self, name: str) -> str:
        return await asyncio.wrap_future(self.start_step(name))


async def cancel(branches: list[asyncio.Task[None]]) -> None:
    if unfinished := [branch for branch in branches if branch.cancel()]:
        await asyncio.wait(unfinished)


def run_sequential(task: Task, program: str, body: Any) -> Any:
    invocation = Sequential(task, program)
    invocation.block(body)
    return invocation.trace


async def run_concurrent(task: AsyncTask, program: str, body: Any) -> Any:
    invocation = Concurrent(task, program)
    await invocation.block(body)
    return invocation.trace


sequential = app.task(name="sequential", retries=0, **TASK_OPTIONS)(run_sequential)
concurrent = app.task(name="concurrent", retries=0, **TASK_OPTIONS)(run_concurrent)

if __name__ == "__main__":
    logging.getLogger("flowfabric").setLevel(logging.CRITICAL)  # many programs fail or ignore a cancellation on purpose
    with app.worker(threads=int(os.environ["SLOTS"]), lease=int(os.environ["LEASE_S"]), grace=GRACE):
        read_replies()
        os._exit(0)  # the harness is gone, so running steps would wait for the whole grace period
