"""A claimed task and its lease: what the handler's calls and the worker's threads share."""

import contextvars
import json
import logging
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, NoReturn

from .client import Answer, Client
from .errors import CancelAsked, FlowFabricError, TaskEnded
from .renewer import LOST
from .retrying import MAX_DELAY_S, is_infrastructure_error
from .run import plain_id

log = logging.getLogger("flowfabric")

inside_step = contextvars.ContextVar("flowfabric.inside_step", default=False)


class Session:
    def __init__(self, client: Client, claimed: dict[str, Any]) -> None:
        self.client = client
        self.claimed = claimed
        self.run_id = plain_id(claimed["execution_id"])
        self.handle: dict[str, Any] = claimed["handle"]
        self.name = str(claimed.get("lease_id", ""))  # of this pass
        self._asked: str = claimed.get("kept", {}).get("cancel_asked", "")  # why it is to end
        self._is_cleaning_up = False
        self.ended = threading.Event()  # nothing more can be said about this task
        self._idle = threading.Condition()
        self._steps_at_work = 0
        self._is_leaving = False
        self.retries = 0  # of its task
        self.steps_begun = 0
        self.threads: set[int] = set()  # that have begun steps
        self._at_end: Callable[[], object] | None = None

    def call(self, operation: str, /, **arguments: Any) -> Answer:
        """As the owner of the task."""
        return self.ask(operation, handle=self.handle, **arguments)

    def ask(self, operation: str, /, **arguments: Any) -> Answer:
        """Retries infrastructure errors for as long as this worker holds the run, so the task never sees one."""
        reported = ""
        while not self.ended.is_set():
            try:
                answer = self.client.call(operation, **arguments)
            except FlowFabricError as problem:
                if problem.code in LOST:
                    self.end()
                    raise TaskEnded(problem.code) from None
                if not is_infrastructure_error(problem):
                    raise
                if str(problem) != reported:
                    reported = str(problem)
                    log.warning("run %s is waiting for the server and will keep retrying: %s", self.run_id, problem)
                self.ended.wait(MAX_DELAY_S)
            else:
                self._asked = answer.body.get("cancel_asked") or self._asked
                return answer
        raise TaskEnded

    def field(self, name: str) -> str | None:
        """Of the run as the server stores it; empty: it has no value. None: the worker's token may not read."""
        execution_id = self.claimed["execution_id"]
        about = {"execution_id": execution_id, "partition": execution_id.rpartition(":")[0], "names": [name]}
        try:
            return str(self.ask("read_exec_core_fields", **about).body["fields"].get(name, ""))
        except FlowFabricError as problem:
            if problem.code != "http_403":
                raise
            return None

    def lacking_retries(self) -> str | None:
        """Those of its task as a retry policy, for a run that was submitted without a policy, as by curl."""
        lacks = self.retries and self.field("has_policy") == "0"
        return json.dumps({"max_retries": self.retries}) if lacks else None

    def fail(self, reason: str, category: str, failure_class: str) -> Answer:
        policy = None if failure_class == "permanent" else self.lacking_retries()
        if policy is None:
            return self.call("fail", reason=reason, detail=category, failure_class=failure_class)
        about = {"failure_reason": reason, "failure_category": category, "retry_policy_json": policy}
        fence = {name: self.claimed[name] for name in ("lease_id", "lease_epoch", "attempt_id")}
        return self.ask("fail_execution", execution_id=self.run_id, fence=fence, **about)

    def end(self) -> None:
        """The task is no longer this worker's."""
        self.ended.set()
        with self._idle:
            self._idle.notify_all()
        if self._at_end:
            self._at_end()

    def at_end(self, tell: Callable[[], object]) -> None:
        self._at_end = tell
        if self.ended.is_set():
            tell()

    def begin_something(self) -> bool:
        """Before a step or a wait that is new. CancelAsked, once: what comes then cleans up, and is told so."""
        if self._asked and not self._is_cleaning_up:
            self._is_cleaning_up = True
            raise CancelAsked(self._asked)
        return self._is_cleaning_up

    def leave(self) -> NoReturn:
        """The task has been given back."""
        self.end()
        raise TaskEnded

    def give_back(self, until_ms: int = 1, client: Client | None = None) -> None:
        """Another worker may have it then. It costs no retry."""
        try:
            if not self.ended.is_set():
                (client or self.client).call("delay", handle=self.handle, delay_until=until_ms)
        except FlowFabricError as problem:
            if problem.code not in LOST:
                log.warning("cannot release run %s, so it resumes when its lease expires: %s", self.run_id, problem)
        self.end()

    @contextmanager
    def step_at_work(self, name: str) -> Iterator[None]:
        with self.inside_of_step(name):
            with self._idle:
                self._idle.wait_for(lambda: not self._is_leaving or self.ended.is_set())
                if self.ended.is_set():
                    raise TaskEnded
                self._steps_at_work += 1
                self.steps_begun += 1
                self.threads.add(threading.get_ident())
            try:
                yield
            finally:
                with self._idle:
                    self._steps_at_work -= 1
                    self._idle.notify_all()

    @contextmanager
    def alone(self, name: str) -> Iterator[None]:
        """To give the task back: the steps on other threads are saved before, and no other begins."""
        self.refuse_inside(name)
        with self._idle:
            self._idle.wait_for(lambda: not (self._steps_at_work or self._is_leaving) or self.ended.is_set())
            self._is_leaving = True
        try:
            yield
        finally:
            with self._idle:
                self._is_leaving = False
                self._idle.notify_all()

    @contextmanager
    def inside_of_step(self, name: str) -> Iterator[None]:
        self.refuse_inside(name)
        token = inside_step.set(True)
        try:
            yield
        finally:
            inside_step.reset(token)

    def refuse_inside(self, name: str) -> None:
        if inside_step.get():
            raise FlowFabricError(
                f"{name!r} was called inside another step",
                code="config",
                field=name,
                advice="steps and waits cannot be nested, so move the call to the task function",
            )
