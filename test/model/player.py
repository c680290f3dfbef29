"""Plays one history: performs each action, waits for the workers, and has the model check the result."""

import contextlib
import dataclasses
import functools
import itertools
import re
from collections.abc import Iterator

import history
from application import Application
from deployment import Deployment, Rejected, poll
from model import (
    FAILED,
    FINISHED,
    HOUR,
    SCHEDULE_PERIOD,
    UNSUCCESSFUL,
    Listing,
    Message,
    Model,
    Request,
    Response,
    Run,
    Violation,
)
from routes import ROUTES, input_of, plain_ids
from versions import HANDLER, VERSIONS

HEARTBEAT = 12 * HOUR


def choose(runs: list[Run], position: int) -> Run | None:
    """Counts from the newest submission. The order in which workers happened to start children has no influence."""
    return sorted(runs, key=lambda run: -run.request.label)[position % len(runs)] if runs else None


@contextlib.contextmanager
def must_succeed(run: Run) -> Iterator[None]:
    try:
        yield
    except Rejected as error:
        raise Violation("operator", f"{run}: {error}") from error


@contextlib.contextmanager
def must_fail(run: Run, pattern: str) -> Iterator[None]:
    try:
        yield
    except Rejected as error:
        if not re.search(pattern, str(error)):
            raise Violation("rejected", f"{run}: expected {pattern!r}, got {error}") from error
    else:
        raise Violation("rejected", f"the call succeeded for {run}")


class Player:
    def __init__(self, deployment: Deployment, timeout_s: float) -> None:
        deployment.set_time(deployment.now - deployment.now % (24 * HOUR) + 24 * HOUR)
        self.deployment, self.timeout_s = deployment, timeout_s
        self.prefix = next(deployment.prefixes)
        self.started_at = self.heartbeat_at = deployment.now
        self.application = Application(deployment.url_for, self.prefix)
        self.routes = {name: route(deployment, self.application) for name, route in ROUTES.items()}
        self.model = Model(deployment.now, deployment.shards)
        self.labels = itertools.count(1)
        self.request_values = itertools.count()
        self.workers = {}
        self.undelivered: list[str] = []
        self.has_sql_rows = False
        self.played: list[history.Action] = []

    def play(self, actions: list[history.Action]) -> None:
        try:
            self.perform(history.ToggleWorker(1))
            for action in actions:
                self.played.append(action)
                self.step(action)
            for action in self.ending():
                self.step(action)
        finally:
            self.clean_up()

    def step(self, action: history.Action) -> None:
        self.separate_sql_from_events(action)
        try:
            self.perform(action)
            self.await_background_work()
            self.settle()
        except Violation as violation:
            if isinstance(action, history.Burst) and len(action.actions) > 1:
                raise Violation("call-order", str(violation)) from violation
            raise

    def separate_sql_from_events(self, action: history.Action) -> None:
        # Exception: guides/published-events.md#event-in-same-millisecond
        # Exception: guides/published-events.md#sql-after-event
        calls = action.actions if isinstance(action, history.Burst) else [action]
        uses_sql = any(isinstance(call, history.Submit) and call.route in history.SQL_ROUTES for call in calls)
        if uses_sql and any(event.at == self.model.now for event in self.model.events):
            self.advance(1)

    def ending(self) -> Iterator[history.Action]:
        """Removes every obstacle, after which all runs must finish."""
        model, features = self.model, set(self.model.features)
        yield from [history.ToggleSchedule()] if model.schedule else []
        yield from [history.ToggleWorker(one) for one, only_default in model.fleet.workers.items() if only_default]
        yield from map(history.ToggleDrain, sorted(model.draining))
        for run in model.unfinished():
            yield from [] if model.is_served(run) else [history.ToggleWorker(model.fleet.version_of(run.task))]
        yield from map(history.TogglePause, sorted(model.paused))
        yield from [history.ToggleRunPause() for run in model.unfinished() if run.is_paused]
        for _ in range(200):
            if not model.unfinished():
                model.features = features
                return
            waiting = [run for run in model.unfinished() if model.listing[run.id]["status"] == "awaiting_signal"]
            subjects = dict.fromkeys(run.request.action.subject for run in waiting if run.is_listening)
            for run in waiting:
                if not run.is_listening:
                    self.send_signal(run, "http")
            self.settle()
            yield from (history.Publish(subject=subject) for subject in subjects)
            yield from [] if waiting else [history.Advance(3)]
        raise Violation("progress", f"{model.unfinished()[0]} never finishes")

    def clean_up(self) -> None:
        for worker in self.workers.values():
            worker.__exit__()
        if self.model.schedule:
            self.perform(history.ToggleSchedule())
        if "default" in self.model.draining:  # all histories share this queue
            self.perform(history.ToggleDrain("default"))
        for run_id, seen in self.list_runs().items():
            if seen["status"] not in FINISHED and "parent" not in seen:
                self.routes["http"].control(run_id, "cancel")
        for app in self.application.apps.values():
            app.client.close()

    # ---- observing ----

    def list_runs(self) -> Listing:
        page = self.deployment.request(f"/v1/runs?created_from={self.started_at}&order=oldest&limit=1000")
        assert "next" not in page
        for run in page["runs"]:
            run.update({name: run[name].removeprefix(self.prefix) for name in ("queue", "task")})
        return {run["id"]: run for run in page["runs"]}

    def read_limit(self) -> dict:
        [limit] = self.deployment.call("list_limits", cursor=self.prefix, limit=1)["limits"]
        return limit

    def awaits_permit(self, listing: Listing) -> bool:
        """A free permit takes a moment to reach the shard of a throttled run."""
        if self.deployment.shards == 1 or all(run["status"] != "throttled" for run in listing.values()):
            return False
        limit = self.read_limit()
        return limit.get("open", 0) < limit["max_open"]

    def await_background_work(self) -> None:
        query = "SELECT 1 FROM flowfabric.submission WHERE due_at IS NOT NULL"
        if self.has_sql_rows and all(self.deployment.database.execute(query).fetchone() for _ in poll(self.timeout_s)):
            raise Violation("not-lost", "an SQL submission created no run")
        for event_id in self.undelivered:
            if not any(self.deployment.request(f"/v1/published/{event_id}")["delivered"] for _ in poll(self.timeout_s)):
                raise Violation("events", f"the event {event_id} was not delivered")
        self.undelivered, self.has_sql_rows = [], False

    def is_busy(self, listing: Listing) -> bool:
        fleet, due = self.model.fleet, [run for run in listing.values() if run.get("resumes_at", 0) <= self.model.now]
        queued = [run for run in due if run["status"] == "queued" and fleet.serves(run["task"], names_queue=False)]
        if any(run["status"] == "running" for run in due) or any(fleet.serves(run["task"], True) for run in queued):
            return True
        stored = (self.deployment.call("read_execution_info", execution_id=run["id"]) for run in queued)
        return any(run["lane_id"] == "default" for run in stored)  # the listing shows the task's queue instead

    def settle(self) -> None:
        """Waits until no run is running or ready for a worker. After a timeout, the model reports the run."""
        journal, model = self.application.journal, self.model
        previous = model.listing, 0
        for _ in poll(self.timeout_s):
            # Read the limit first, or it could count a run that started after the listing showed it as throttled.
            awaits_permit = self.awaits_permit(previous[0])
            listing = self.list_runs()
            if self.is_busy(listing):
                continue
            is_stable = previous == (previous := (listing, len(journal)))  # a list need not be a snapshot
            awaits_move = any(model.awaits_move(run, listing[run.id]) for run in model.stored() if run.id in listing)
            if is_stable and not awaits_permit and not awaits_move:
                break
            self.deployment.set_time(model.now)
        for run_id in listing.keys() - {run.id for run in model.stored()}:
            if "parent" not in listing[run_id] or listing[run_id]["task"] == HANDLER:
                model.inputs[run_id] = self.deployment.request(f"/v1/runs/{run_id}")["input"]
        model.observe(listing, journal)
        invoked = {run_id for event, run_id, *_ in journal if event == "expose"}
        journal.clear()
        for run in model.stored():
            self.check_conversation(run, run.id in invoked)
            if run.outcome == "completed" and not run.is_verified:
                has_events = run.request.program or run.parent
                events = list(self.application.apps[1].find(run.id).stream()) if has_events else []
                model.check_completed(run, self.deployment.request(f"/v1/runs/{run.id}"), events)

    def check_conversation(self, run: Run, has_exposed: bool) -> None:
        value, statuses = expected = run.conversation.expected(bool(run.outcome))
        if expected == run.conversation.checked and not has_exposed:
            return
        run.conversation.checked = expected
        if (seen := self.deployment.request(f"/v1/runs/{run.id}/values/last")).get("value") != value:
            raise Violation("values", f"{run} should expose {value!r}: {seen}")
        for request, status in statuses.items():
            reply = self.send_request(run, request)
            if (reply["status"], reply.get("value")) != (status, request if status == "replied" else None):
                raise Violation("requests", f"the request {request} to {run} should be {status}: {reply}")

    def send_request(self, run: Run, request: int) -> dict:
        with must_succeed(run):
            return self.deployment.request(f"/v1/runs/{run.id}/requests/message?key={request}&wait=0s", request)

    def advance(self, duration: int) -> None:
        """Stops at each due time, so that the clock never moves while a task is running."""
        until = self.model.now + duration
        while self.model.now < until:
            self.deployment.set_time(self.model.next_due_time(min(until, self.heartbeat_at + HEARTBEAT)))
            self.model.set_time(self.deployment.now)
            self.settle()
            if self.model.now == self.heartbeat_at + HEARTBEAT:  # the workers' own heartbeats follow real time
                self.heartbeat_at = self.model.now
                workers = self.deployment.call("list_workers", limit=10)["workers"] if self.workers else []
                assert len(workers) == len(self.workers), workers
                for worker in workers:
                    self.deployment.call("heartbeat_worker", worker_instance_id=worker["worker_instance_id"])

    # ---- actions ----

    @functools.singledispatchmethod
    def perform(self, action: history.Action) -> None:
        raise NotImplementedError(action)

    @perform.register
    def _(self, action: history.Submit) -> None:
        own_queue = VERSIONS[action.version].queue if action.route in ("python", "transaction") else None
        queue = action.queue or own_queue
        inherits = queue == own_queue and bool(queue)
        keys = (None if action.key is None else f"key-{action.key + index}" for index in itertools.count())
        requests = [Request(action, next(self.labels), one, next(keys), queue, inherits) for one in action.programs]
        if not action.is_consistent():
            return
        if action.route in history.SQL_ROUTES and not all(map(self.model.can_predict_sql, requests)):
            return
        if self.model.is_draining(requests[0]):
            if action.route in history.SQL_ROUTES:
                return  # the row would become a run at a time that the model can't predict
            del requests[1:]  # the routes report only one error for the whole call
        if any(map(self.model.cancelled_holder, requests)):
            del requests[1:]
        self.has_sql_rows |= action.route in history.SQL_ROUTES
        try:
            run_ids = self.routes[action.route].submit(self.prefix + action.task, requests)
            responses = [Response(plain_ids(run_id)) for run_id in run_ids]
        except Rejected as error:
            responses = [Response(error=plain_ids(str(error)))] * len(requests)
        for request, response in zip(requests, responses, strict=True):
            self.detect_forgotten_key(request, response)
            self.model.submit(request, response)

    def detect_forgotten_key(self, request: Request, response: Response) -> None:
        # Exception: rules/run.md#holding-a-key
        key, run = self.model.key_of(request), self.model.holder(request)
        is_sql = request.action.route in history.SQL_ROUTES  # a new ID then means a second queue
        is_uncertain = key and run is key.run and key.may_be_forgotten and not is_sql
        if not is_uncertain or not response.run_id or self.model.find(response.run_id):
            return
        if run.is_deleted or self.deployment.request(f"/v1/runs/{run.id}")["status"] != "cancelled":
            key.run = dataclasses.replace(run, outcome="completed")

    def send_signal(self, run: Run, route: str) -> None:
        run.unread.append(Message(next(self.labels)))
        with must_succeed(run):
            self.routes[route].signal(run.id, run.unread[-1].value)

    @perform.register
    def _(self, action: history.Signal) -> None:
        if run := choose([run for run in self.model.unfinished() if run.task == "job"], action.target):
            self.send_signal(run, action.route)

    @perform.register
    def _(self, action: history.SendRequest) -> None:
        if run := choose([run for run in self.model.unfinished() if run.task == "job"], action.target):
            run.conversation.send(request := next(self.request_values))
            self.send_request(run, request)
            self.model.features.add("request")

    @perform.register
    def _(self, action: history.Publish) -> None:
        if not self.model.can_predict(action):
            return
        request = Request(history.Submit(), next(self.labels), action.program)
        options = {name: value for name in ("subject", "key") if (value := getattr(action, name))}
        has_new_field = action.new_field and not self.model.fleet.workers.get(2)  # see ToggleWorker below
        value = input_of(request) | ({"new_field": request.label} if has_new_field else {})
        event_id = plain_ids(self.routes[action.route].publish(self.prefix + action.name, value, options))
        self.model.publish(event_id, action, request.label)
        self.undelivered.append(event_id)

    @perform.register
    def _(self, action: history.Burst) -> None:
        """Pauses the task meanwhile if the correct result would depend on how far the workers get."""
        calls = action.actions
        messages = [message for run in self.model.unfinished() for message in run.unread]
        may_hand_over = any(one.start for one in messages) or any(getattr(call, "signal", False) for call in calls)
        is_racy = may_hand_over or any(isinstance(call, history.Submit) for call in calls[1:])
        is_racy |= any(isinstance(call, history.Publish) and call.name == "stop" for call in calls)
        with self.pausing("job") if is_racy else contextlib.nullcontext():
            for call in calls:
                self.perform(call)
            self.await_background_work()
        self.model.features.add("burst")

    @contextlib.contextmanager
    def pausing(self, task: str) -> Iterator[None]:
        self.deployment.request(f"/v1/tasks/{self.prefix}{task}/pause", {})
        yield
        if task not in self.model.paused:
            self.deployment.request(f"/v1/tasks/{self.prefix}{task}/resume", {})

    @perform.register
    def _(self, action: history.Cancel) -> None:
        if run := choose(self.model.unfinished(), action.target):
            with must_succeed(run):
                self.routes[action.route].control(run.id, "cancel")
            self.model.finish(run, "cancelled")
            run.dismiss("cancelled")
            self.model.features.add("cancel")

    @perform.register
    def _(self, action: history.Dismiss) -> None:
        outcomes = FAILED if action.by_cancelling else UNSUCCESSFUL
        if not (run := choose([run for run in self.model.stored() if run.outcome in outcomes], action.target)):
            return
        if action.by_cancelling:
            with must_succeed(run):
                self.routes[action.route].control(run.id, "cancel")
            run.dismiss("cancelled")
        else:
            with must_succeed(run):
                self.routes[action.route].control(run.id, "dismiss")
            run.dismissal = "manual"
            self.model.features.add("dismiss")

    @perform.register
    def _(self, action: history.ToggleRunPause) -> None:
        runs = self.model.unfinished()
        if run := choose([run for run in runs if run.is_paused] or runs, action.target):
            with must_succeed(run):
                self.routes[action.route].control(run.id, "unpause" if run.is_paused else "pause")
            run.is_paused, run.has_left_line = not run.is_paused, True
            self.model.features.add("pause_run")

    @perform.register
    def _(self, action: history.Edit) -> None:
        runs = [run for run in self.model.stored() if run.task == "job"]
        valid = [run for run in runs if self.model.can_edit(run, action.delay)]
        if not (run := choose(valid or runs, action.target)):
            return
        label = next(self.labels)
        new_input = input_of(run.request) | {"label": label, "start": run.start}
        changes = {"input": new_input} if action.delay is None else {"delay": f"{action.delay}h"}
        with must_succeed(run) if valid else must_fail(run, "cannot change|from its parent|must start before"):
            self.routes[action.route].edit(run.id, changes)
        if valid:
            self.model.edit(run, label, action.delay)

    @perform.register
    def _(self, action: history.Retry) -> None:
        outcomes = ("completed",) if action.completed else UNSUCCESSFUL
        runs = [run for run in self.model.stored() if run.task in ("job", "batch") and not run.parent]
        if run := choose([run for run in runs if run.outcome in outcomes], action.target):
            is_blocked = self.model.last_holder(run) or run.awaits_handler()
            if force := run.is_dismissed():
                self.model.features.add("force")
                with must_fail(run, "" if is_blocked else "needs force"):
                    self.routes[action.route].retry(run.id, action.fresh, force=False, rerun=False)
            if action.completed:
                with must_fail(run, "" if is_blocked else "has completed"):
                    self.routes[action.route].retry(run.id, action.fresh, force=True, rerun=False)
            with contextlib.suppress(Rejected) if is_blocked else must_succeed(run):
                self.routes[action.route].retry(run.id, action.fresh, force, action.completed)
                self.model.retry(run, action.fresh)
                self.model.features.add("fresh" if action.fresh else "rerun" if action.completed else "retry")

    @perform.register
    def _(self, action: history.BulkRetry) -> None:
        """Pauses the task meanwhile, because the command would otherwise race with the runs that it restarts."""
        filters = ["--status", ",".join(FAILED)] if action.only_failed else []
        if not action.only_failed or self.model.has_child_to_retry_alone():
            filters += ["--parent", "none"]
        with self.pausing(action.task):
            with contextlib.suppress(Rejected):  # the model checks which runs were retried
                self.deployment.ff("retry", "--task", self.prefix + action.task, *filters, "--yes")
            self.model.retry_all(action.task, FAILED if action.only_failed else UNSUCCESSFUL, self.list_runs())

    @perform.register
    def _(self, action: history.TogglePause) -> None:
        self.model.paused ^= {action.name}
        name, is_paused = self.prefix + action.name, action.name in self.model.paused
        if action.name in ("job", "batch"):
            self.deployment.request(f"/v1/tasks/{name}/{'pause' if is_paused else 'resume'}", {})
        else:
            self.model.draining.discard(action.name)
            self.set_queue_state(action.name, "paused" if is_paused else "active")

    @perform.register
    def _(self, action: history.ToggleDrain) -> None:
        self.model.draining ^= {action.queue}
        self.model.paused.discard(action.queue)
        self.set_queue_state(action.queue, "draining" if action.queue in self.model.draining else "active")

    def set_queue_state(self, queue: str, state: str) -> None:
        name = queue if queue == "default" else self.prefix + queue
        self.deployment.call("register_lane", lane_id=name)
        self.deployment.call("set_lane_state", lane_id=name, state=state)

    @perform.register
    def _(self, action: history.ToggleWorker) -> None:
        # The model doesn't predict a run that version 1 leaves to a worker which doesn't poll the run's queue.
        may_get_new_field = action.version == 2 and any(run.task == "mail" for run in self.model.unfinished())
        only_default = action.only_default and not may_get_new_field
        if worker := self.workers.pop(action.version, None):
            worker.__exit__()
        else:
            queues = ["default"] if only_default else [self.prefix + one.queue for one in VERSIONS.values()]
            worker = self.application.apps[action.version].worker(queues=queues, threads=1, lease="24h")
            self.workers[action.version] = worker.__enter__()
        self.model.toggle_worker(action.version, only_default)
        self.model.check_limit(self.read_limit()["max_open"])

    @perform.register
    def _(self, action: history.ToggleSchedule) -> None:
        name, model = self.prefix + "schedule", self.model
        if model.schedule:
            self.routes[action.route].unschedule(name)
            model.schedule = None
            return
        model.schedule = Request(history.Submit(), next(self.labels), action.program)
        model.schedule_at = model.now - model.now % SCHEDULE_PERIOD + SCHEDULE_PERIOD
        cron = f"0 */{SCHEDULE_PERIOD // HOUR} * * *"
        self.routes[action.route].schedule(name, cron, self.prefix + "job", model.schedule)

    @perform.register
    def _(self, action: history.Check) -> None:
        app, journal = self.application.apps[action.version], self.application.journal
        verdicts = {result.run_id: result.verdict for result in app.check()}
        self.model.check_replays(verdicts, journal, self.list_runs())
        journal.clear()

    @perform.register
    def _(self, action: history.Advance) -> None:
        self.advance(action.hours * HOUR)
