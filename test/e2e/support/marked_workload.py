"""A Python application that puts a marker in every kind of data that an SDK writes.

A test runs it, and then searches the store for the markers. `VALUES` are payloads, which encryption hides. `LABELS`
stay readable under encryption. Erasure removes both. Each marker is one lowercase word, as the search index stores it.
"""

from __future__ import annotations

import contextlib
import dataclasses
from typing import Any

import flowfabric
from flowfabric import App, FailedRun, Run, Task
from servers import until

VALUES = [
    *("input", "largeinput", "result", "largeresult", "stepinput", "step", "largestep", "steperror", "log"),
    *("stream", "stepstream", "signal", "unreadsignal", "startsignal", "continued", "childinput", "childresult"),
    *("detachedinput", "error", "retriederror"),
]
LABELS = [
    *("key", "tag", "stepkey", "signalkey", "progress", "question", "approver", "comment", "cancelreason", "limitkey"),
    "share",
]
# These need store format 8.
NEWER_VALUES = ["exposed", "request", "reply", "rejection", "event", "handlerresult", "scheduleinput"]
NEWER_LABELS = ["subject", "eventkey", "requestkey", "derivedlimit"]
SCHEDULE = "reminder"  # not a marker, because audit records keep the names of schedules
TIMEOUT = "120s"


@dataclasses.dataclass
class Workload:
    """The tasks on `app`. Markers start with `prefix`. Clear `has_format_8` for a server of release fbc84f8a."""

    app: App
    prefix: str = "private"
    has_format_8: bool = True

    def mark(self, kind: str) -> str:
        """Return the marker for one kind of data."""
        assert kind in VALUES + LABELS + NEWER_VALUES + NEWER_LABELS, kind
        return f"{self.prefix}{kind}x"

    def large(self, kind: str) -> str:
        """Return a value that needs a record of its own, and overflow pages in SQLite."""
        return f"{self.mark(kind)} " * 600

    @property
    def value_markers(self) -> list[str]:
        """The markers in payloads."""
        return [self.mark(kind) for kind in VALUES + NEWER_VALUES * self.has_format_8]

    @property
    def label_markers(self) -> list[str]:
        """The markers in keys, tags and other labels."""
        return [self.mark(kind) for kind in LABELS + NEWER_LABELS * self.has_format_8]

    @property
    def tags(self) -> dict[str, str]:
        """The tags of every submitted run."""
        return {"customer": self.mark("tag")}

    def run(self) -> list[Run[Any]]:
        """Run everything to its end with a worker, and return the top-level runs. A schedule is left behind."""
        scenarios = [self._order(), self._failure(), self._loop()]
        if self.has_format_8:
            scenarios.append(self._messages())
        with self.app.worker():
            runs = [run for scenario in scenarios for run in scenario()]
            for run in runs:
                for started in (run, *self.app.runs(parent=run)):
                    until(lambda started=started: started.status in {"completed", "failed", "cancelled"})
        return runs

    def _order(self) -> Any:
        mark, failures = self.mark, [ValueError(self.mark("steperror"))]
        self.app.limit("tenant", running=5, per={"1h": 1000}, each=True)

        @self.app.task
        def ship(_task: Task, _address: str) -> str:
            return mark("childresult")

        @self.app.task(record_inputs=True)
        def order(task: Task, _address: str) -> str:
            def look_up(_name: str) -> str:
                if failures:
                    raise failures.pop()
                task.emit(mark("stepstream"))
                return mark("step")

            task.options(key=mark("stepkey"), retries=1, backoff=["1ms"]).step("look up", look_up, mark("stepinput"))
            task.step("render", self.large, "largestep")
            task.log(mark("log"))
            task.emit(mark("stream"))
            task.progress(50, mark("progress"))
            assert task.run("ship", ship.call(mark("childinput"))) == mark("childresult")
            task.start("notify", ship.call(mark("detachedinput")), detached=True)
            assert task.signal("paid") == mark("signal")
            task.approval("release", mark("question"))
            return self.large("largeresult")

        def scenario() -> list[Run[Any]]:
            limited = order.options(tags=self.tags, limits=[f"tenant:{mark('limitkey')}"], share=mark("share"))
            run = limited.options(key=mark("key")).submit(self.large("largeinput"))
            run.signal("ignored", mark("unreadsignal"))
            run.signal("paid", mark("signal"), key=mark("signalkey"))
            until(lambda: any(step.name == "release" for step in run.steps()))
            run.approve("release", by=mark("approver"), comment=mark("comment"))
            assert run.result(TIMEOUT) == self.large("largeresult")
            unclaimed = limited.options(queue="unserved").submit(mark("input"))
            unclaimed.cancel(mark("cancelreason"))
            return [run, unclaimed]

        return scenario

    def _failure(self) -> Any:
        errors = [self.mark("error"), self.mark("retriederror")]

        @self.app.task(retries=1, backoff=["1ms"])
        def refund(_task: Task, _account: str) -> None:
            raise ValueError(errors.pop() if len(errors) > 1 else errors[0])

        def apologize(_task: Task, _failed: FailedRun) -> str:
            return self.mark("handlerresult")

        if self.has_format_8:
            refund.after_failure(apologize)
        return lambda: [refund.options(tags=self.tags).submit(self.mark("input"))]

    def _loop(self) -> Any:
        mark = self.mark

        @self.app.task
        def echo(_task: Task, _text: str) -> None:
            pass

        @self.app.task
        def session(task: Task, state: str) -> str:
            if state == mark("input"):
                task.run("greet", echo.call(mark("childinput")))  # only an earlier generation has this child
                task.continue_as_new(mark("continued"))
            assert task.signal("message") == mark("startsignal")
            return mark("result")

        def scenario() -> list[Run[Any]]:
            keyed = session.options(key=mark("key"), tags=self.tags)
            run = keyed.signal_with_start("message", mark("startsignal"), call=session.call(mark("input")))
            assert run.result(TIMEOUT) == mark("result")
            return [run]

        return scenario

    def _messages(self) -> Any:
        mark = self.mark

        @self.app.task(limit_by={"tenant": "/owner"})
        def cart(task: Task, owner: str) -> str:
            task.expose("items", mark("exposed"))
            task.request("add").reply(mark("reply"))
            task.request("remove").reject(mark("rejection"))
            assert task.listen("checked_out") == mark("event")
            return owner

        def scenario() -> list[Run[Any]]:
            run = cart.options(tags=self.tags, subject=mark("subject")).submit(mark("derivedlimit"))
            assert run.request("add", mark("request"), key=mark("requestkey"), timeout=TIMEOUT) == mark("reply")
            with contextlib.suppress(flowfabric.RequestRejected):
                run.request("remove", mark("request"), timeout=TIMEOUT)
            assert run.value("items") == mark("exposed")
            self.app.publish("checked_out", mark("event"), subject=mark("subject"), key=mark("eventkey"))
            run.result(TIMEOUT)
            reminder = self.app.remote("remind").options(tags=self.tags).call(text=mark("scheduleinput"))
            self.app.schedule(SCHEDULE, "0 0 29 2 *", reminder)
            return [run]

        return scenario
