"""The Python SDK's driver for random sagas (README.md). It also runs on releases that lack the newer options."""

import asyncio
import contextlib
import inspect
import itertools
import json
import logging
import os
import sys
import time
from collections import Counter
from collections.abc import Iterator
from typing import Any

from flowfabric import App, AsyncTask, CancelAsked, StepFailed, Task

Node = dict[str, Any]
Block = list[Node]

HAS_CLEANUP = "cleanup" in inspect.signature(Task.options).parameters

app = App(os.environ["FF_URL"])
ledger = os.open(os.environ["LEDGER"], os.O_WRONLY | os.O_APPEND)
call_numbers = itertools.count()
calls: Counter[tuple[str, str]] = Counter()


class Saga:
    def __init__(self, node: Node) -> None:
        self.node = node
        self.effects: list[Node] = []  # those that need a compensation


class Interpreter:
    def __init__(self, task: Any, name: str, program: str, body: Block) -> None:
        self.task = task
        self.name = name
        self.program = program
        self.top = body[0]["id"]
        self.is_asked = False
        self.note("invoke", self.top)

    def note(self, event: str, name: str, **fields: Any) -> None:
        entry = {"program": self.program, "run": self.task.id, "top": self.top, "event": event, "id": name, **fields}
        os.write(ledger, json.dumps(entry).encode() + b"\n")

    @contextlib.contextmanager
    def recording_call(self, name: str, failures: int) -> Iterator[None]:
        call, began, outcome = f"{os.getpid()}.{next(call_numbers)}", time.monotonic(), "stop"
        self.note("start", name, call=call)
        try:
            yield
            calls[self.program, name] += 1
            outcome = "fail" if calls[self.program, name] <= failures else "end"
            if outcome == "fail":
                raise ConnectionError("declined")
        finally:
            self.note(outcome, name, call=call, ms=(time.monotonic() - began) * 1000)

    def work_in_thread(self, name: str, ms: int, failures: int) -> None:
        with self.recording_call(name, failures):
            time.sleep(ms / 1000)

    @contextlib.contextmanager
    def recording_errors(self, node: Node) -> Iterator[None]:
        try:
            yield
        except CancelAsked:
            self.is_asked = True
            raise
        except (StepFailed, ConnectionError):
            self.note("error", node["id"])
            raise

    def function_of(self, node: Node) -> Any:
        return self.work_in_thread

    def undo(self, node: Node, saga: Saga) -> Any:
        """With "once", a step in an exception handler needs no mark."""
        is_marked = HAS_CLEANUP and (saga.node["marked"] or self.name.endswith("all"))
        name, task = f"undo {node['id']}", self.task.options(cleanup=True) if is_marked else self.task
        return task.step(name, self.function_of(node), name, node.get("undo_ms", 0), 0)

    def leaf(self, node: Node) -> Any:
        name, task = node["id"], self.task
        if node["op"] == "effect":
            work = self.function_of(node)
            return task.options(retries=node["retries"]).step(name, work, name, node["ms"], node["failures"])
        if node["op"] == "signal":
            return task.signal(name)
        if node["op"] == "children":
            return task.all(name, [app.tasks[self.name].call(self.program, body) for body in node["branches"]])
        return task.sleep(name, node["ms"] / 1000)

    def throw(self) -> None:
        if self.task.attempt == 0:
            raise ConnectionError("unavailable")


class Sequential(Interpreter):
    def saga(self, node: Node) -> None:
        saga = Saga(node)
        try:
            for inner in node["body"]:
                self.node(inner, saga)
        except CancelAsked:
            for effect in reversed(saga.effects):
                self.undo(effect, saga)
            raise
        self.note("commit", node["id"])

    def node(self, node: Node, saga: Saga) -> None:
        if node["op"] == "saga":
            self.saga(node)
            return
        is_eager = node["op"] == "children" or (node["op"] == "effect" and saga.node["eager"])
        saga.effects += [node] * is_eager
        with self.recording_errors(node):
            self.throw() if node["op"] == "throw" else self.leaf(node)
        saga.effects += [node] * (node["op"] == "effect" and not is_eager)


class Concurrent(Interpreter):
    async def work(self, name: str, ms: int, failures: int) -> None:
        with self.recording_call(name, failures):
            await asyncio.sleep(ms / 1000)

    def function_of(self, node: Node) -> Any:
        return self.work_in_thread if node.get("blocking") else self.work

    async def saga(self, node: Node) -> None:
        saga = Saga(node)
        try:
            await self.block(node["body"], saga)
        except BaseException:  # a TaskGroup cancels the other branches, and wraps the exception
            for effect in reversed(saga.effects if self.is_asked else []):
                await self.undo(effect, saga)
            raise
        self.note("commit", node["id"])

    async def block(self, block: Block, saga: Saga) -> None:
        for node in block:
            if node["op"] == "saga":
                await self.saga(node)
            elif node["op"] == "parallel":
                await self.parallel(node, saga)
            else:
                with self.recording_errors(node):
                    await self.node(node, saga)

    async def parallel(self, node: Node, saga: Saga) -> None:
        branches = [self.block(block, saga) for block in node["branches"]]
        if sys.version_info >= (3, 11) and node["join"] == "group":
            async with asyncio.TaskGroup() as group:
                for branch in branches:
                    group.create_task(branch)
            return
        for error in await asyncio.gather(*branches, return_exceptions=node["join"] == "settled"):
            if error:
                raise error

    async def node(self, node: Node, saga: Saga) -> None:
        if node["op"] == "throw":
            self.throw()
        elif node["op"] == "effect":
            saga.effects += [node] * saga.node["eager"]
            await (self.effect_with_patience(node) if "patience_ms" in node else self.leaf(node))
            saga.effects += [node] * (not saga.node["eager"])
        else:
            try:
                await self.leaf(node)
            except CancelAsked:
                self.is_asked = True
                if node["op"] == "children":
                    await self.undo(node, saga)
                raise

    async def effect_with_patience(self, node: Node) -> None:
        timer = self.task.sleep(f"patience {node['id']}", node["patience_ms"] / 1000)
        rivals = [asyncio.create_task(self.leaf(node)), asyncio.create_task(timer)]
        try:
            await next(asyncio.as_completed(rivals))
        finally:
            for rival in rivals:
                rival.cancel()


def define(cancellation: str) -> None:
    def sequential(task: Task, program: str, body: Any) -> None:
        Sequential(task, f"sequential_{cancellation}", program, body).saga(body[0])

    async def concurrent(task: AsyncTask, program: str, body: Any) -> None:
        await Concurrent(task, f"concurrent_{cancellation}", program, body).saga(body[0])

    options: dict[str, Any] = {} if cancellation == "once" else {"cancellation": cancellation}
    for function in (sequential, concurrent):
        app.task(name=f"{function.__name__}_{cancellation}", retries=1, backoff=["20ms"], **options)(function)


if __name__ == "__main__":
    logging.getLogger("flowfabric").setLevel(logging.ERROR)  # many programs fail on purpose
    logging.getLogger("asyncio").setLevel(logging.CRITICAL)  # and ignore the errors of their other branches
    for value in ["once", "all"] if HAS_CLEANUP else ["once"]:
        define(value)
    slots, lease_s, grace_ms = (int(os.environ[name]) for name in ("SLOTS", "LEASE_S", "GRACE_MS"))
    with app.worker(threads=slots, lease=lease_s, grace=grace_ms / 1000):
        sys.stdin.read()
