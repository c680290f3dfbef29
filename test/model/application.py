"""The application under test, in two versions. Its tasks interpret small programs and keep a journal."""

import itertools
import json
import threading
import urllib.request
from collections.abc import Callable
from typing import Any

from conversation import ANSWERS
from deployment import TIMEOUT_S, poll
from flowfabric import App, CancelAsked, FailedRun, NonRetryable, StepFailed, Task, current_step, current_task
from model import BATCH_SIZE
from versions import VERSIONS

CHILD_PROGRAMS = (["fail"], ["sleep"], ["receive"])  # by position in the parent


class Application:
    def __init__(self, url_for: Callable[[int], str], prefix: str) -> None:
        self.prefix = prefix  # of every name, so that histories can share a server
        self.journal: list[tuple[Any, ...]] = []  # (event, run ID, *details), for the methods Model.on_EVENT
        self.url, self.completing = url_for(1), threading.Lock()
        self.failed_steps: set[tuple[str, str]] = set()
        self.values = itertools.count()
        self.apps = {number: App(url_for(number), name=prefix + "app") for number in VERSIONS}
        self.tasks = {number: self.define_tasks(number) for number in VERSIONS}

    def define_tasks(self, number: int) -> dict[str, Any]:
        app, version = self.apps[number], VERSIONS[number]
        app.limit(self.prefix + "limit", open=version.max_open)
        queue, retention = self.prefix + version.queue, f"{version.retention_hours}h"
        settings = {"queue": queue, "retention": retention, "retries": 2, "backoff": ["1h"]}
        settings["history"] = version.history

        def subscribe(name: str) -> Any:
            events = [self.prefix + event for event in version.subscriptions[name]]
            return app.task(name=self.prefix + name, on=events, cancel_on=self.prefix + "stop", **settings)

        @subscribe("job")
        def job(task: Task, label: int, program: list[str], start: int = 0) -> dict[str, Any]:
            try:
                return self.run_program(task, job, label, program, start)
            except CancelAsked:
                self.journal.append(("cancel", task.id))
                raise

        @app.task(name=self.prefix + "batch", batch=BATCH_SIZE, batch_wait="1h", **settings)
        def batch(task: Task, items: list[dict[str, Any]]) -> list[dict[str, Any]]:
            self.journal.append(("batch", task.id, [item["label"] for item in items]))
            for item in items:
                if item["program"]:  # a poison item
                    raise (NonRetryable if "fail" in item["program"] else RuntimeError)("poison item")
            return [{"label": item["label"], "steps": {}, "emitted": []} for item in items]

        @batch.after_failure
        def handle(task: Task, failure: FailedRun) -> dict[str, Any]:
            self.journal.append(("handle", task.id))
            return {"label": failure.input["label"], "steps": {}, "emitted": []}

        def old_subscriber(task: Task, label: int, program: list[str]) -> dict[str, Any]:
            return self.run_program(task, job, label, program, 0)

        def new_subscriber(task: Task, label: int, program: list[str], new_field: int = 0) -> dict[str, Any]:
            return self.run_program(task, job, new_field or label, program, 0)

        for name in sorted(version.subscriptions.keys() - {"job"}):
            subscribe(name)(old_subscriber if number == 1 else new_subscriber)
        return {"job": job, "batch": batch}

    def run_step(self, run_id: str, name: str, instruction: str) -> int:
        """Emits and returns a new value. `flaky` and `fail` raise the first time, and only `flaky` is retried."""
        value = next(self.values)
        current_task().emit(value)
        if instruction != "step" and (run_id, name) not in self.failed_steps:
            self.failed_steps.add((run_id, name))
            raise (NonRetryable if instruction == "fail" else RuntimeError)("first attempt")
        self.journal.append(("step", run_id, name, current_step().idempotency_key))
        return value

    def expose(self, task: Task, value: str) -> None:
        task.expose("last", value)
        self.journal.append(("expose", task.id, value))

    def serve_request(self, task: Task, position: int) -> None:
        """Takes an unread request, if there is one."""
        try:
            request = task.options(key=position).request("message", int, timeout=0)
        except TimeoutError:
            request = None
        self.journal.append(("request", task.id, f"request-{position}", request and request.value))
        match request and ANSWERS[request.value % len(ANSWERS)]:
            case "replied":
                request.reply(request.value)
            case "rejected":
                request.reject("no")

    def read_run(self, run_id: str) -> dict[str, Any]:
        with urllib.request.urlopen(f"{self.url}/v1/runs/{run_id}") as response:
            return json.load(response)

    def record_completion(self, run_id: str) -> None:
        """Runs of one key hand over their unread signals in commit order, so the journal must have that order too."""
        with self.completing:
            earlier = [other for event, other, *_ in self.journal if event == "complete"]
            key = earlier and self.read_run(run_id).get("key")
            for other in earlier if key else ():
                for _ in poll(TIMEOUT_S):
                    if (seen := self.read_run(other)).get("key") != key or seen["status"] != "running":
                        break
            self.journal.append(("complete", run_id))

    def run_program(self, task: Task, job: Any, label: int, program: list[str], start: int) -> dict[str, Any]:
        """The result lists what the final invocation emitted, and the values of its steps."""
        self.journal.append(("invoke", task.id, label, start))
        steps, emitted = {}, []
        for position, instruction in list(enumerate(program))[start:]:
            name = f"{instruction}-{position}"
            try:
                match instruction:
                    case "sleep":
                        task.sleep(name, "2h")
                    case "receive":
                        value = task.options(key=position).signal("message", int)
                        self.journal.append(("receive", task.id, name, value))
                    case "listen":
                        self.journal.append(("listen", task.id))
                        value = task.options(key=position).listen(self.prefix + "news")
                        self.journal.append(("hear", task.id, name, value["label"]))
                    case "child":
                        child = task.start(name, job.call(label, CHILD_PROGRAMS[position % 3]))
                        self.journal.append(("child", task.id, name, child.id))
                        child.result()
                    case "continue":
                        self.journal.append(("continue", task.id, position + 1))
                        task.continue_as_new(label, program, position + 1)
                    case _:
                        steps[name] = task.step(name, self.run_step, task.id, name, instruction)
            except StepFailed:
                task.emit(f"{name} failed")
                self.expose(task, f"{name} failed")
                self.journal.append(("fail", task.id, name))
                raise
            emitted.append(f"{name} returned {steps.get(name)}")
            task.emit(emitted[-1])
            self.expose(task, emitted[-1])
            if instruction in ("sleep", "receive"):
                self.serve_request(task, position)
        self.record_completion(task.id)
        return {"label": label, "steps": steps, "emitted": emitted}
