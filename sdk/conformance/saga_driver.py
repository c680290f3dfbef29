"""The Python SDK's driver for sagas (README.md)."""

import asyncio
import contextlib
import itertools
import json
import logging
import os
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from flowfabric import App, AsyncTask, CancelAsked, StepFailed, Task, current_step
from saga_mail import Mail

Node = dict[str, Any]
Block = list[Node]

VERSION = os.environ.get("CODE_VERSION", "")
POLL_S = 0.01
MAX_POLL_S = 0.3

app = App(os.environ["FF_URL"], **json.loads(os.environ.get("APP_OPTIONS", "{}")))
app.limit("single", each=True, running=1)
tasks: dict[str, Any] = {}
ledger = os.open(os.environ["LEDGER"], os.O_WRONLY | os.O_APPEND)
call_numbers = itertools.count()
calls: Counter[tuple[str, str]] = Counter()


def append_entry(**entry: Any) -> None:
    os.write(ledger, json.dumps(entry).encode() + b"\n")


mail = Mail(app, append_entry, has_batches=not VERSION)


def ignoring_errors(node: Node) -> contextlib.suppress:
    return contextlib.suppress(*[Exception] * node.get("ignores_errors", False))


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
        self.forgotten: list[asyncio.Task[None]] = []
        self.has_handler = name.startswith("undoing_")
        self.note("invoke", self.top)

    def note(self, event: str, name: str, **fields: Any) -> None:
        append_entry(program=self.program, run=self.task.id, top=self.top, event=event, id=name, **fields)

    def note_result(self, node: Node, value: Any) -> None:
        if node["op"] in ("children", "send", "race"):
            self.note("result", node["id"], value=value)

    def deployed(self, block: Block) -> Iterator[Node]:
        for node in block:
            changes = json.loads(Path(self.file_of(f"{node['id']}.json")).read_text()) if node.get("varies") else {}
            if (node | changes).get("version", VERSION) == VERSION:
                yield node | changes

    @contextlib.contextmanager
    def recording_call(self, name: str, failures: int, fields: Node) -> Iterator[str]:
        """Yields the idempotency key, which the step returns as its receipt."""
        call, outcome = f"{os.getpid()}.{next(call_numbers)}", "stop"
        key = current_step().idempotency_key
        self.note("start", name, call=call, key=key, **fields)
        try:
            yield key
            calls[self.program, name] += 1
            outcome = "fail" if calls[self.program, name] <= failures else "end"
            if outcome == "fail":
                raise ConnectionError("declined")
        finally:
            self.note(outcome, name, call=call)

    def work_in_thread(self, name: str, ms: int, failures: int, **fields: Any) -> str:
        with self.recording_call(name, failures, fields) as receipt:
            for delay_s in self.delays_s(name, ms):
                time.sleep(delay_s)
            return receipt

    def delays_s(self, name: str, ms: int) -> Iterator[float]:
        """The step's duration, followed by more delays for as long as the harness holds the step."""
        yield ms / 1000
        delay_s = POLL_S
        while os.path.exists(self.file_of(name)):
            yield delay_s
            delay_s = min(2 * delay_s, MAX_POLL_S)

    def file_of(self, name: str) -> str:
        return f"{os.environ['LEDGER']}.{self.program}.{name}"

    def declared_undos(self, failure: Any) -> Iterator[Any]:
        """Runs the steps of the failure handler. An async handler awaits each item."""
        for node in failure.input["body"][0]["undos"]:
            undone, name = node["id"], f"undo {node['id']}"
            for key in failure.step_keys(undone) if node["op"] == "children" else [""]:
                fields = {"failed_run": failure.run_id, "step_key": key, "receipt": failure.step_result(undone)}
                undoes = None if node.get("undeclared") else node.get("undoes", [undone])
                task = self.task.options(undoes=undoes, key=key, retries=None if node.get("default_retries") else 1)
                yield task.step(name, self.function_of(node), name, 0, node["undo_failures"], **fields)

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

    def undo(self, node: Node, is_marked: bool) -> Any:
        """With "once", a step in an exception handler needs no mark."""
        options: dict[str, Any] = {"retries": 1}
        if is_marked or not (self.name.endswith("once") or node.get("unmarked")):
            options["cleanup"] = True
        name, task = f"undo {node['id']}", self.task.options(**options)
        return task.step(name, self.function_of(node), name, node.get("undo_ms", 0), node.get("undo_failures", 0))

    def leaf(self, node: Node) -> Any:
        name, task = node["id"], self.task
        if node["op"] == "effect":
            options: dict[str, Any] = {option: node[option] for option in ("retries", "limits") if option in node}
            if node["at_most_once"]:
                options = {"at_most_once": True}
            return task.options(**options).step(name, self.function_of(node), name, node["ms"], node["failures"])
        if node["op"] == "start":
            return task.start(name, tasks[self.name].call(self.program, node["body"]))
        if node["op"] == "children":
            children = [tasks[self.name].call(self.program, body) for body in node["branches"]]
            return task.all(name, children, concurrency=node.get("concurrency"))
        return task.progress(node["percent"]) if node["op"] == "progress" else self.wait(node)

    def wait(self, node: Node) -> Any:
        name, task = node["id"], self.task.options(cleanup=True) if node.get("cleanup") else self.task
        timeout = node["timeout_ms"] / 1000 if "timeout_ms" in node else None
        if node["op"] in ("signal", "race"):
            return task.options(key=name).signal(node.get("name", name), timeout=timeout)
        if node["op"] == "approval":
            return task.approval(name, "Proceed?", timeout=timeout)
        if node["op"] == "listen":
            return task.listen(name, subject=self.program, timeout=timeout)
        if node["op"] == "request":
            return task.request(name, timeout=timeout)
        if node["op"] == "receive":
            return task.receive(name, signals=[name], timeout=timeout)
        return task.sleep(name, node["ms"] / 1000)

    def throw(self, node: Node) -> None:
        if node["op"] == "fault":
            with contextlib.suppress(FileNotFoundError):
                os.remove(self.file_of(node["id"]))
                raise ConnectionError("unavailable")
        elif self.task.attempt < node.get("attempts", 1):
            raise ConnectionError("unavailable")


class Sequential(Interpreter):
    def saga(self, node: Node) -> None:
        saga = Saga(node)
        try:
            for inner in self.deployed(node["body"]):
                self.node(inner, saga)
        except CancelAsked:
            for effect in reversed([] if self.has_handler else saga.effects):
                self.undo(effect, saga.node["marked"])
            raise
        self.note("commit", node["id"], version=VERSION)

    def node(self, node: Node, saga: Saga) -> None:
        if node["op"] == "saga":
            self.saga(node)
            return
        if node["op"] == "catch":
            with contextlib.suppress(StepFailed, CancelAsked, TimeoutError):
                for inner in self.deployed(node["body"]):
                    self.node(inner, saga)
            return
        if node.get("release"):
            with self.recording_errors(node):
                self.effect_with_release(node, saga)
            return
        is_eager = node["op"] == "children" or (node["op"] == "effect" and saga.node["eager"])
        saga.effects += [node] * is_eager
        with self.recording_errors(node):
            self.perform(node)
        saga.effects += [node] * (node["op"] == "effect" and not is_eager)

    def perform(self, node: Node) -> None:
        if node["op"] in ("throw", "fault"):
            self.throw(node)
        elif node["op"] == "send":
            with ignoring_errors(node):
                self.note_result(node, mail.send(self.program, node))
        elif node["op"] == "request":
            self.leaf(node).reply("done")
        else:
            self.note_result(node, self.leaf(node))

    def effect_with_release(self, node: Node, saga: Saga) -> None:
        try:
            self.leaf(node)
        except (StepFailed, CancelAsked):
            self.undo(node, saga.node["marked"])
            raise
        self.undo(node, is_marked=True)


class Concurrent(Interpreter):
    async def work(self, name: str, ms: int, failures: int, **fields: Any) -> str:
        with self.recording_call(name, failures, fields) as receipt:
            for delay_s in self.delays_s(name, ms):
                await asyncio.sleep(delay_s)
            return receipt

    def function_of(self, node: Node) -> Any:
        return self.work_in_thread if node.get("blocking") else self.work

    async def saga(self, node: Node) -> None:
        saga = Saga(node)
        try:
            await self.block(node["body"], saga)
        except BaseException:  # a TaskGroup cancels the other branches, and wraps the exception
            for effect in reversed(saga.effects if self.is_asked and not self.has_handler else []):
                await self.undo(effect, saga.node["marked"])
            raise
        self.note("commit", node["id"], version=VERSION)

    async def block(self, block: Block, saga: Saga) -> None:
        for node in self.deployed(block):
            if node["op"] == "saga":
                await self.saga(node)
            elif node["op"] == "parallel":
                await self.parallel(node, saga)
            elif node["op"] == "forget":
                self.forgotten.append(asyncio.create_task(self.block(node["body"], saga)))
            elif node["op"] == "catch":
                with contextlib.suppress(StepFailed, CancelAsked, TimeoutError):
                    await self.block(node["body"], saga)
            else:
                with self.recording_errors(node):
                    await self.node(node, saga)

    async def parallel(self, node: Node, saga: Saga) -> None:
        branches = [self.block(block, saga) for block in node["branches"]]
        if node["join"] == "group":
            async with asyncio.TaskGroup() as group:
                for branch in branches:
                    group.create_task(branch)
            return
        if node["join"] == "first":
            await next(asyncio.as_completed(branches))
            return
        for error in await asyncio.gather(*branches, return_exceptions=node["join"] == "settled"):
            if error:
                raise error

    async def node(self, node: Node, saga: Saga) -> None:
        if node["op"] in ("throw", "fault"):
            self.throw(node)
        elif node["op"] == "send":
            with ignoring_errors(node):
                self.note_result(node, await mail.asend(self.program, node))
        elif node["op"] == "request":
            await (await self.leaf(node)).reply("done")
        elif node["op"] == "race":
            await self.race(node, saga)
        elif node.get("release"):
            await self.effect_with_release(node, saga)
        elif node["op"] == "effect":
            saga.effects += [node] * saga.node["eager"]
            await (self.effect_with_patience(node) if "patience_ms" in node else self.leaf(node))
            saga.effects += [node] * (not saga.node["eager"])
        else:
            try:
                self.note_result(node, await self.leaf(node))
            except CancelAsked:
                self.is_asked = True
                if node["op"] == "children" and not self.has_handler:
                    await self.undo(node, saga.node["marked"])
                raise

    async def race(self, node: Node, saga: Saga) -> None:
        signal = asyncio.create_task(self.wait(node))
        timer = asyncio.create_task(self.task.sleep(f"timer {node['id']}", node["ms"] / 1000))
        finished, _ = await asyncio.wait([signal, timer], return_when=asyncio.FIRST_COMPLETED)
        self.note_result(node, signal.result() if signal in finished else timer.result())
        await self.block(node.get("body", []), saga)
        if node.get("reads_loser"):
            self.note_result(node, await signal)

    async def effect_with_release(self, node: Node, saga: Saga) -> None:
        try:
            await self.leaf(node)
        except BaseException as error:
            if self.is_asked or isinstance(error, StepFailed | CancelAsked):
                await self.undo(node, saga.node["marked"])
            raise
        await self.undo(node, is_marked=True)

    async def effect_with_patience(self, node: Node) -> None:
        timer = self.task.sleep(f"patience {node['id']}", node["patience_ms"] / 1000)
        rivals = [asyncio.create_task(self.leaf(node)), asyncio.create_task(timer)]
        try:
            await next(asyncio.as_completed(rivals))
        finally:
            for rival in rivals:
                rival.cancel()


def undo_sequential(task: Task, failure: Any) -> None:
    list(Sequential(task, "", **failure.input).declared_undos(failure))


async def undo_concurrent(task: AsyncTask, failure: Any) -> None:
    for step in Concurrent(task, "", **failure.input).declared_undos(failure):
        await step


def define(prefix: str, rule: str, interpreter: type[Sequential]) -> None:
    def sequential(task: Task, program: str, body: Any) -> str:
        interpreter(task, f"{prefix}sequential_{rule}", program, body).saga(body[0])
        return str(body[0]["id"])

    async def concurrent(task: AsyncTask, program: str, body: Any) -> str:
        await Concurrent(task, f"{prefix}concurrent_{rule}", program, body).saga(body[0])
        return str(body[0]["id"])

    options: dict[str, Any] = {"cancellation": "once"} if rule == "once" else {}
    queue = "hasty_sagas" if prefix == "hasty_" else "sagas"
    for function, handler in ((sequential, undo_sequential), (concurrent, undo_concurrent)):
        name = f"{prefix}{function.__name__}_{rule}"
        tasks[name] = app.task(name=name, queue=queue, retries=1, backoff=["20ms"], **options)(function)
        if prefix == "undoing_":
            tasks[name].after_failure(handler)


def main(interpreter: type[Sequential] = Sequential) -> None:
    logging.disable(logging.CRITICAL)  # many programs fail on purpose, and ignore the errors of their other branches
    for prefix, rule in itertools.product(["", "hasty_", "undoing_"], ["once", "all"]):
        define(prefix, rule, interpreter)
    settings: dict[str, Any] = {"threads": int(os.environ["SLOTS"]), "lease": int(os.environ["LEASE_S"])}
    with app.worker(queues=["sagas"], grace="1h", **settings) as worker, contextlib.ExitStack() as stack:
        if not VERSION:
            stack.enter_context(app.worker(queues=["hasty_sagas"], grace="20ms", **settings))
        if sys.stdin.readline():
            threading.Thread(target=worker.stop).start()
        sys.stdin.read()
        os._exit(0)  # the harness is gone, so running steps would wait for the whole grace period


if __name__ == "__main__":
    main()
