"""A reference interpreter. It predicts what a program does after each event, without an engine or an SDK."""

from collections import Counter, defaultdict
from collections.abc import Callable, Generator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from program_generator import TICK_MS, Block, Node

# A part of a program. It yields the condition under which it continues.
Coroutine = Generator[Callable[[], bool]]


class Event(NamedTuple):
    """Something that the harness does to a run."""

    kind: str  # finish, fail, signal, tick or cancel
    target: str = ""  # a step or the name of a signal


class Ambiguous(Exception):
    """A correct SDK could continue in more than one way."""


class Failed(Exception):
    """A step or a child failed."""


class CancelRequested(Exception):
    """The run was asked to stop."""


class BranchCancelled(Exception):
    """The program cancelled the branch."""


@dataclass
class Operation:
    """A step, a sleep, a signal wait or a group of children that the program is waiting for."""

    node: Node
    due: int | None = None  # the tick at which the timer or the backoff ends
    children: dict[str, str | None] = field(default_factory=dict)  # the outcome of each child's step, once it has one
    is_asked: bool = False  # it raises the cancellation request when its children have finished
    may_be_cleanup: bool = False  # it was opened while its branch handled an error
    finished: bool = False
    error: Exception | None = None

    @property
    def is_running_step(self) -> bool:
        return self.node["op"] == "step" and self.due is None


@dataclass
class Branch:
    coroutine: Coroutine
    can_continue: Callable[[], bool] = lambda: True
    handlers: int = 0  # blocks that are handling an error, in this branch or around its start
    cancelled: bool = False
    done: bool = False
    error: Exception | None = None


def step_value(step: str, attempt: int) -> str:
    return f"{step}#{attempt}"


class Model:
    def __init__(self, body: Block) -> None:
        self.trace: list[list[Any]] = []
        self.open: dict[str, Operation] = {}
        self.attempts: Counter[str] = Counter()  # started, by step
        self.running_children: dict[str, Operation] = {}  # by the child's step, even if the parent stopped waiting
        self.signals_sent = 0
        self.ticks = 0
        self._cancel_sent = False
        self._cancel_pending = False
        self._mailbox: defaultdict[str, list[int]] = defaultdict(list)
        self._cleanups = 0  # finally blocks that have yet to start
        self._handlers = 0  # blocks that are handling an error, whose steps count as cleanup in Python
        self._branches: list[Branch] = []
        self._running: Branch | None = None
        self._root = self._spawn(body)
        self._settle()

    @property
    def state(self) -> str | None:
        """The final state of the run, once it has one."""
        if not self._root.done:
            return None
        if isinstance(self._root.error, CancelRequested):
            return "cancelled"
        return "failed" if self._root.error else "completed"

    def signal_wait(self, name: str) -> Operation | None:
        return next((wait for wait in self.open.values() if wait.node.get("name") == name), None)

    def cancel_target(self) -> Operation | None:
        """The wait that a cancellation request would interrupt, or the running step that it would follow.

        Returns None if that depends on the task's `cancellation` option. The sagas and behavior tables cover the rest.
        """
        operation, *others = self.open.values()
        return None if self._cancel_sent or others or self._handlers else operation

    def apply(self, event: Event) -> None:
        if event.kind == "signal":
            self.signals_sent += 1
            self._mailbox[event.target].append(self.signals_sent)
        elif event.kind == "tick":
            self._tick()
        elif event.kind == "cancel":
            operation = self.cancel_target()
            assert operation
            self._cancel_sent = True
            if operation.is_running_step:
                self._cancel_pending = True
            elif operation.children:
                operation.is_asked = True
            else:
                self._finish(operation, "cancel requested", CancelRequested())
        elif event.target in self.running_children:
            self._end_child(event)
        else:
            self._end_attempt(event)
        self._settle()

    def _tick(self) -> None:
        self.ticks += 1
        due = [operation for operation in self.open.values() if operation.due == self.ticks]
        if sum(operation.node["op"] != "step" for operation in due) > 1:
            raise Ambiguous("two timers fire together")
        for operation in due:
            if operation.node["op"] == "step":
                operation.due = None
                self.attempts[operation.node["id"]] += 1
            else:
                self._finish(operation, "timeout" if operation.node["op"] == "signal" else None)

    def _end_attempt(self, event: Event) -> None:
        operation, attempt = self.open[event.target], self.attempts[event.target]
        if event.kind == "finish":
            self._finish(operation, step_value(event.target, attempt))
        elif attempt > operation.node["retries"]:
            self._finish(operation, "failed", Failed())
        else:
            operation.due = self.ticks + 1

    def _end_child(self, event: Event) -> None:
        group = self.running_children.pop(event.target)
        group.children[event.target] = step_value(event.target, 1) if event.kind == "finish" else "failed"
        if group.node["id"] not in self.open or None in group.children.values():
            return
        if group.is_asked:
            self._finish(group, "cancel requested", CancelRequested())
        elif "failed" in group.children.values():
            self._finish(group, "failed", Failed())
        else:
            self._finish(group, [[[step, value]] for step, value in group.children.items()])

    def _finish(self, operation: Operation, outcome: Any, error: Exception | None = None) -> None:
        self.trace.append([operation.node["id"], outcome])
        operation.finished, operation.error = True, error

    def _settle(self) -> None:
        """Runs the program until it needs another event or has returned."""
        while True:
            while branch := next((b for b in self._branches if b.cancelled or b.can_continue()), None):
                self._resume(branch)
            if self._root.done:
                if self._cleanups:
                    raise Ambiguous("the function returns while another branch has cleanup to do")
                if self._branches and self._cancel_sent and self._root.error:
                    raise Ambiguous("the branches that were left running may receive the request, or count as cleanup")
                if not self._root.error and any(each.node["op"] in ("step", "children") for each in self.open.values()):
                    raise Ambiguous("the SDK finishes a loser's work, and may or may not continue its branch")
                return
            waits = [wait for wait in self.open.values() if wait.node["op"] == "signal"]
            if len({wait.node["name"] for wait in waits}) < len(waits):
                raise Ambiguous("two waits compete for one signal")
            served = [wait for wait in waits if self._mailbox[wait.node["name"]]]
            if len(served) > 1:
                raise Ambiguous("two waits find their signals together")
            if not served:
                return
            self._finish(served[0], self._mailbox[served[0].node["name"]].pop(0))

    def _resume(self, branch: Branch) -> None:
        cancelled, branch.cancelled, self._running = branch.cancelled, False, branch
        try:
            branch.can_continue = branch.coroutine.throw(BranchCancelled()) if cancelled else next(branch.coroutine)
            return
        except StopIteration:
            pass
        except (Failed, CancelRequested, BranchCancelled) as error:
            branch.error = error
        branch.done = True
        self._branches = [other for other in self._branches if other is not branch]

    def _spawn(self, block: Block) -> Branch:
        if self._cancel_pending:
            raise Ambiguous("any of the new branches could receive the cancellation request")
        self._branches.append(Branch(self._block(block), handlers=self._running.handlers if self._running else 0))
        return self._branches[-1]

    def _block(self, block: Block) -> Coroutine:
        for node in block:
            if node["op"] == "padding":
                self.trace.append([node["id"], node["count"] * node["length"]])
            else:
                yield from {"try": self._try, "all": self._all, "race": self._race}.get(node["op"], self._leaf)(node)

    def _leaf(self, node: Node) -> Coroutine:
        operation = Operation(node, self.ticks + node["ms"] // TICK_MS if "ms" in node else None)
        if self._cancel_pending:
            if self._handlers:
                raise Ambiguous("the operation may count as cleanup")
            self._cancel_pending = False
            self.trace.append([node["id"], "cancel requested"])
            raise CancelRequested
        operation.may_be_cleanup = bool(self._running and self._running.handlers)
        is_cleaning_up = self._cancel_sent and any(other.may_be_cleanup for other in self.open.values())
        if is_cleaning_up and node["op"] in ("step", "children") and not operation.may_be_cleanup:
            raise Ambiguous("new work may have to wait for the cleanup of another branch")
        if node["op"] == "step":
            self.attempts[node["id"]] = 1
        for index in range(node.get("count", 0)):
            step = f"{node['id']}.{index}"
            operation.children[step], self.running_children[step], self.attempts[step] = None, operation, 1
        self.open[node["id"]] = operation
        try:
            yield lambda: operation.finished
        finally:
            del self.open[node["id"]]
        if operation.error:
            raise operation.error

    def _try(self, node: Node) -> Coroutine:
        self._cleanups += "finally" in node
        error = yield from self._error_of(self._block(node["body"]))
        if "catch" in node and isinstance(error, Failed | CancelRequested):
            error = yield from self._handle(node["catch"])
        self._cleanups -= "finally" in node
        if error:
            raise (yield from self._handle(node.get("finally", []))) or error
        yield from self._block(node.get("finally", []))

    def _handle(self, block: Block) -> Generator[Callable[[], bool], None, Exception | None]:
        branch = self._running
        assert branch
        self._handlers += 1
        branch.handlers += 1
        error = yield from self._error_of(self._block(block))
        self._handlers -= 1
        branch.handlers -= 1
        return error

    def _all(self, node: Node) -> Coroutine:
        branches = [self._spawn(block) for block in node["branches"]]
        error = yield from self._error_of(self._wait_for(branches))
        yield from self._cancel(branches)
        if error := error or next((branch.error for branch in branches if branch.error), None):
            raise error

    def _race(self, node: Node) -> Coroutine:
        branches = [self._spawn(block) for block in node["branches"]]
        error = yield from self._error_of(self._decide(node, branches))
        if error or node["losers"] != "leave":
            yield from self._cancel(branches)
        if error:
            raise error

    def _decide(self, node: Node, branches: list[Branch]) -> Coroutine:
        yield lambda: any(branch.done for branch in branches)
        winner = next(index for index, branch in enumerate(branches) if branch.done)
        self.trace.append([node["id"], winner])
        if error := branches[winner].error:
            raise error
        yield from self._block(node.get("after", []))
        if node["losers"] == "await":
            yield from self._wait_for(branches)

    def _cancel(self, branches: list[Branch]) -> Coroutine:
        for branch in branches:
            branch.cancelled = not branch.done
        yield from self._wait_for(branches)

    def _wait_for(self, branches: list[Branch]) -> Coroutine:
        yield lambda: all(branch.done for branch in branches)

    def _error_of(self, coroutine: Coroutine) -> Generator[Callable[[], bool], None, Exception | None]:
        """Replaces `finally`, which can't yield when Python discards an unfinished model."""
        try:
            yield from coroutine
        except (Failed, CancelRequested, BranchCancelled) as error:
            return error
        return None
