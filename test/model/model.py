"""What the documentation promises. This file does no I/O, and shares no code with the engine or the SDKs.

The model predicts the response to each action. It doesn't predict which worker takes which run. Instead, it follows the
journal of the tasks, and then requires a documented reason for the status of every run.

Accepted work must take effect, in the order of the calls. A comment that starts with "Exception:" marks each exemption
from these rules, and links to the text in doc/ that allows it. test/docs/links.py checks those links.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from conversation import Conversation
from history import SQL_ROUTES, Program, Publish, Submit
from versions import HANDLER, VERSIONS, Fleet

HOUR = 3_600_000
KEY_WINDOW = 24 * HOUR
EVENT_WINDOW = 7 * 24 * HOUR
OWN_SUBJECT_WINDOW = 90 * 24 * HOUR
SIGNAL_KEY_WINDOW = 7 * 24 * HOUR
NO_HISTORY_RETENTION = HOUR // 12
WAITING_INSTRUCTIONS = ("sleep", "receive", "listen", "flaky")  # a flaky step waits for its backoff
SCHEDULE_PERIOD = 12 * HOUR
BATCH_SIZE = 3
FAILED = ("failed", "timed_out")
UNSUCCESSFUL = (*FAILED, "cancelled")
FINISHED = (*UNSUCCESSFUL, "completed")
Listing = dict[str, dict[str, Any]]  # the runs of GET /v1/runs by ID, without the prefix of their names

PROMISES = {
    "validation": "Every route accepts and rejects the same submissions (reference/limits.md).",
    "key": "A submission creates a run unless another run holds its key (guides/unique-runs.md).",
    "one-holder": "A key never has two live holders (guides/unique-runs.md).",
    "not-lost": "An accepted run is stored until its retention ends (reference/guarantees.md).",
    "call-order": "Calls take effect in order, even with no pause between them (reference/guarantees.md).",
    "drain": "A draining queue rejects new submissions and loses no accepted work (guides/workers.md).",
    "handler": "Each unsuccessful ending runs the failure handler once, before any retry (guides/workers.md).",
    "no-phantom": "Every run has a submission, a parent or a schedule (guides/transactions.md).",
    "progress": "A run waits only for a documented reason (reference/glossary.md).",
    "outcome": "A run finishes as its own code or an operator decides (reference/guarantees.md).",
    "stays-finished": "A finished run stays finished unless it is retried (reference/guarantees.md).",
    "last-input": "A run has the last input and the last value of each option (guides/unique-runs.md).",
    "held": "A delayed, paused or throttled run doesn't start (guides/workers.md).",
    "order": "Runs that are submitted together start in order within a shard (rules/claim.md).",
    "saved-step": "A saved step or child is not repeated (reference/guarantees.md).",
    "step-key": "Two runs never share a step's idempotency key, even after retention (guides/errors-and-retries.md).",
    "no-history": "Only a plain run that completes at once loses its result (guides/batches.md).",
    "signals": "Acknowledged signals are read once and in order (guides/waiting.md).",
    "signal-key": "A repeated signal key returns the first receiver and changes nothing (guides/unique-runs.md).",
    "events": "An event starts, wakes or cancels each of its receivers once (guides/published-events.md).",
    "stream": "A reader ends with what the final attempt emitted (guides/streaming.md).",
    "values": "An exposed value is the newest one, whatever was replayed (guides/waiting.md).",
    "requests": "Requests are taken once and in order, and the first answer is final (guides/waiting.md).",
    "definition": "Settings follow the current definition (guides/workers.md).",
    "check": "A check replays the started, unfinished runs and changes nothing (guides/changing-code.md).",
    "operator": "A valid signal, cancellation, pause, edit, dismissal or retry succeeds (reference/http.md).",
    "rejected": "A call that the run's state doesn't allow is rejected (guides/errors-and-retries.md).",
    "dismissed": "A run is dismissed exactly if its work was withdrawn (guides/errors-and-retries.md).",
    "withdrawn": "A bulk retry never revives withdrawn work (guides/errors-and-retries.md).",
}


class Violation(Exception):
    def __init__(self, promise: str, detail: str) -> None:
        super().__init__(f"{PROMISES[promise]}\n  {detail}")
        self.promise = promise


def require(condition: object, promise: str, detail: str) -> None:
    if not condition:
        raise Violation(promise, detail)


class Request(NamedTuple):
    """One run of a Submit. The label is unique, and is sent as the input, a tag and the value of the signal."""

    action: Submit
    label: int
    program: Program
    key: str | None = None
    queue: str | None = None
    inherits_queue: bool = False  # from the definition that the submitter has

    @property
    def is_plain(self) -> bool:
        """Such a run is submitted without the tag, so that history=False can apply to it."""
        if self.action.subject or self.action.route == "event":  # both are stored as tags
            return False
        return self.action.route != "http" and not self.key and not self.program  # children and schedules are "http"


class Response(NamedTuple):
    run_id: str | None = None
    error: str | None = None


class Message(NamedTuple):
    value: int
    start: Request | None = None  # of a signal with start
    events_before: int = 0


class Event(NamedTuple):
    id: str
    action: Publish
    label: int
    at: int


@dataclass(eq=False)
class Run:
    request: Request
    created_at: int
    due_at: int
    definitions: set[int]  # the versions whose settings it may have
    id: str = ""
    until: str | int | None = None  # the unique_until of its first submission
    max_wait: int | None = None
    has_left_active_queue: bool = False  # since the last observation, so it may have started there
    has_default_queue: bool = False  # a debounced submission copied it from its task
    expires_at: int | None = None  # until the run starts or is retried
    parent: Run | None = None
    outcome: str | None = None
    finished_at: int = 0
    start: int = 0  # the position in the program from which it last continued as new
    saved: dict[str, Any] = field(default_factory=dict)
    values_after_step: list[str] = field(default_factory=list)  # a retry exposes these again
    unread: list[Message] = field(default_factory=list)
    conversation: Conversation = field(default_factory=Conversation)
    news: list[Event] = field(default_factory=list)  # of any subject, published since its creation and not taken
    is_listening: bool = False
    unheard: Event | None = None  # taken by its wait, but not yet by its code
    is_asked: bool = False  # to cancel, by an event
    unread_when_asked: tuple[Message, ...] = ()
    has_started: bool = False
    hands_over: bool = True  # its unread signals with start; false while the one that started it is unread
    next_start: Request | None = None  # the latest signal with start that found it, or else one that was handed over
    shares_key: bool = True  # false for the run that SQL creates for the same key in a second queue
    handler: Run | None = None  # of its latest unsuccessful ending
    is_parked: bool = False  # an event created it during a drain
    is_open: bool = False  # invoked since it was created or retried
    invocations: int = 0
    has_waited: bool = False  # in its first step, which only a fresh retry clears
    is_discarded: bool = False
    dismissal: str | None = None  # counts only after an unsuccessful ending
    may_be_superseded: bool = False  # Exception: rules/run.md#holding-a-key
    is_replaced: bool = False  # the next submission of its key had on_conflict="replace"
    is_paused: bool = False
    has_left_line: bool = False  # a pause or an edit may have changed its turn
    edited_label: int | None = None
    has_edited_start: bool = False
    is_retried: bool = False
    resumes_with_parent: bool = False
    is_deleted: bool = False
    is_verified: bool = False  # its result and stream were checked since it last finished

    @property
    def task(self) -> str:
        return self.request.action.task

    @property
    def label(self) -> int:
        """The label in the input. An edit doesn't change the tag."""
        return self.edited_label or self.request.label

    def is_dismissed(self) -> bool:
        is_abandoned = self.parent and self.parent.dismisses_children()
        return self.outcome in UNSUCCESSFUL and bool(self.dismissal or is_abandoned)

    def dismisses_children(self) -> bool:
        if not self.outcome:  # a replacement doesn't cancel a run that has released its key
            return self.is_replaced and self.dismissal == "superseded"
        return self.outcome == "cancelled" or self.is_dismissed()

    def awaits_retry_as_job(self) -> bool:
        """Whether the run has no steps, and its next attempt would overwrite the result of a newer run."""
        is_waiting = not self.outcome and (self.task == "batch" or not self.is_open)
        kept = [one for one in self.saved.values() if not (isinstance(one, Run) and one.resumes_with_parent)]
        return bool(self.invocations) and not kept and not self.has_waited and is_waiting

    def dismiss(self, reason: str) -> None:
        self.dismissal = self.dismissal or reason

    def set_expiry(self, due_at: int) -> None:
        hours = self.request.action.expires
        self.expires_at = due_at + hours * HOUR if hours else None

    def debounce(self, request: Request) -> None:
        """The run keeps the options that the submission omits. Every submission has tags, which include its subject."""
        action, earlier = request.action, self.request
        self.edited_label, self.has_edited_start = None, False
        self.request = request._replace(action=replace(action, limited=action.limited or earlier.action.limited))
        if earlier.queue and not action.queue and not (request.queue and self.has_default_queue):
            self.request = self.request._replace(queue=earlier.queue, inherits_queue=earlier.queue == request.queue)
        else:
            self.has_default_queue = not action.queue

    def needs_key(self) -> bool:
        """Whether the run would hold its key if it were unfinished."""
        until = unique_until(self.request.action)
        has_key = bool(self.request.key) and self.shares_key
        return has_key and (until in (None, "finished", "resolved") or (until == "started" and not self.has_started))

    def awaits_handler(self) -> bool:
        return bool(self.handler and not self.handler.outcome)

    def __str__(self) -> str:
        return f"the {'child' if self.parent else 'run'} of {self.task} with label {self.request.label}"


@dataclass
class Key:
    run: Run  # that had the key last
    until: str | int | None
    window_end: int  # of the duration in `until`, or else of the default window
    remembered_until: int
    may_be_forgotten: bool = False  # Exception: rules/run.md#holding-a-key

    def is_held(self, now: int, own_until: str | int | None = None) -> bool:
        match own_until or self.until:
            case "started":
                return not self.run.has_started and not self.run.outcome
            case "finished":
                return not self.run.outcome
            case "resolved":
                awaits_retry = self.run.outcome in FAILED and not self.run.dismissal and not self.run.is_deleted
                return not self.run.outcome or awaits_retry
            case int(hours):
                return now < self.run.created_at + hours * HOUR
            case _:
                return not self.run.outcome or now < max(self.window_end, self.default_end())

    def default_end(self) -> int:
        """Without `until`, the key lasts for a day after its run has finished."""
        return 0 if self.until or self.run.is_deleted else self.run.finished_at + KEY_WINDOW

    def may_be_extended(self, now: int) -> bool:
        """Exception: reference/policies.md#retention. Deleting the run may or may not end that day early."""
        return self.run.is_deleted and not self.until and self.window_end <= now < self.run.finished_at + KEY_WINDOW

    def observe_extension(self, now: int, response: Response) -> None:
        if self.may_be_extended(now):
            is_held = self.run.id == response.run_id or self.run.id in (response.error or "")
            self.window_end = now + 1 if is_held else self.window_end

    def return_to(self, run: Run, now: int) -> None:
        """A retry neither restarts nor shortens a window."""
        if not self.is_held(now):
            self.until = run.until if isinstance(run.until, str) else "finished"
        elif isinstance(self.until, int):
            self.until, self.remembered_until = None, self.window_end
        self.run, self.may_be_forgotten = run, False


class Model:
    def __init__(self, now: int, shards: int) -> None:
        self.now, self.shards = now, shards
        self.runs: list[Run] = []
        self.keys: dict[tuple[str, str | None], Key] = {}  # by task and key
        self.from_sql: dict[tuple[str, str | None], list[tuple[Run, str | None]]] = {}  # with their first queues
        self.deliveries: dict[tuple[str | None, str | None], tuple[Run, int]] = {}  # by run key and signal key
        self.step_keys: dict[str, Run] = {}  # by idempotency key, including those of deleted runs
        self.fleet = Fleet()
        self.draining: set[str] = set()
        self.paused: set[str] = set()
        self.schedule: Request | None = None
        self.events: list[Event] = []
        self.schedule_at = 0
        self.listing: Listing = {}
        self.inputs: dict[str, Any] = {}  # of the runs that the server has created itself
        self.features: set[str] = set()  # that have taken effect

    def find(self, run_id: str | None) -> Run | None:
        return next((run for run in self.stored() if run.id == run_id), None)

    def stored(self) -> list[Run]:
        return [run for run in self.runs if not run.is_deleted]

    def unfinished(self) -> list[Run]:
        return [run for run in self.runs if not run.outcome]

    def queue_of(self, run: Run) -> str:
        return run.request.queue or self.fleet.queue_of(run.task)

    def is_served(self, run: Run) -> bool:
        return self.fleet.serves(run.task, bool(run.request.queue))

    def is_paused(self, run: Run) -> bool:
        return run.is_paused or run.is_parked or bool(self.paused & {run.task, self.queue_of(run)})

    def is_draining(self, request: Request) -> bool:
        queues = {request.queue} if request.queue else {"default", self.fleet.queue_of(request.action.task)}
        return bool(queues & self.draining)

    # ---- submissions ----

    def key_of(self, request: Request) -> Key | None:
        return self.keys.get((request.action.task, request.key))

    def holder(self, request: Request) -> Run | None:
        key, until = self.key_of(request), unique_until(request.action)
        if key and key.is_held(self.now, until):
            return key.run
        if not key or key.is_held(self.now):
            return None
        # Exception: guides/transactions.md#one-key-in-two-queues
        for run, queue in self.from_sql.get((request.action.task, request.key), []):
            if not run.shares_key and not run.is_deleted and queue == request.queue:
                return run if not until or replace(key, run=run).is_held(self.now, until) else None
        return None

    def can_predict_sql(self, request: Request) -> bool:
        """SQL derives the ID from the key, so it returns a deleted run's ID whether or not it creates a new run."""
        key, earlier = self.key_of(request), self.from_sql.get((request.action.task, request.key), [])
        return not (key and key.may_be_extended(self.now) and any(run is key.run for run, _ in earlier))

    def submit_from_sql(self, request: Request, run_id: str) -> None:
        """SQL also recognizes its own keys for as long as their runs are stored (reference/stores.md)."""
        key, run, returned = self.key_of(request), self.holder(request), self.find(run_id)
        earlier = self.from_sql.setdefault((request.action.task, request.key), []) if request.key else []
        queues = {twin: {queue, twin.request.queue} for twin, queue in earlier if not twin.is_deleted}
        if not run and key and key.run in queues:
            run = key.run
        if not self.holder(request) and key and key.may_be_forgotten:
            sharing = [twin for twin in queues if twin.shares_key]
            run = returned if returned in sharing else run
            # Only a second run can be outside the key's partition, so SQL has found its own earlier run.
            if sharing and not run and run_id.split(".")[0] != sharing[-1].id.split(".")[0]:
                run = sharing[-1]
        # Exception: guides/transactions.md#one-key-in-two-queues
        if returned in queues and not returned.shares_key and request.queue in queues[returned]:
            return
        is_second = run in queues and queues[run] != {request.queue} and returned is not run
        if run and not is_second:
            self.features.add("duplicate")
            require(run_id == run.id, "one-holder", f"{run} has the key, but SQL returned another run")
            return
        require(not returned, "key", f"expected a new run, got {returned}")
        earlier.append((self.create(request, run_id, shares_key=not is_second), request.queue))

    def create(self, request: Request, run_id: str = "", *, shares_key: bool = True) -> Run:
        action = request.action
        due_at = self.now + (action.delay or action.debounce or 0) * HOUR
        run = Run(request, self.now, due_at, {self.fleet.version_of(action.task)}, run_id, shares_key=shares_key)
        run.until, run.max_wait, run.hands_over = unique_until(action), action.max_wait, not action.signal
        run.has_default_queue = bool(action.debounce) and not action.queue
        run.set_expiry(run.due_at)
        self.runs.append(run)
        if request.key and shares_key:
            window = run.until * HOUR if isinstance(run.until, int) else KEY_WINDOW
            self.keys[action.task, request.key] = Key(run, run.until, self.now + window, self.now + KEY_WINDOW)
        return run

    def submit(self, request: Request, response: Response) -> None:
        if key := self.key_of(request):
            key.observe_extension(self.now, response)
        action, run = request.action, self.holder(request)
        if action.invalid:
            self.features.add("invalid")
            require(response.error, "validation", f"{action.route} accepted an invalid `{action.invalid}`")
            return
        if run and action.on_conflict == "reject":
            self.features.add("reject")
            require(response.error and run.id in response.error, "one-holder", f"{run} has the key, got {response}")
            return
        if self.is_rejected_correction(request, response):
            return
        if self.is_repeated_delivery(request, response) or self.is_rejected_by_drain(request, response):
            return
        require(not response.error, "validation", f"{action.route} rejected a valid submission: {response.error}")
        if action.rollback and action.route in SQL_ROUTES:
            self.features.add("rollback")
            return
        if action.route in SQL_ROUTES:
            self.submit_from_sql(request, response.run_id)
        elif run and action.on_conflict != "replace":
            self.features.add("duplicate")
            require(response.run_id == run.id, "one-holder", f"{run} has the key, but got another run")
            run.next_start = request if action.signal else run.next_start
            if action.debounce:
                run.max_wait = action.max_wait or run.max_wait
                latest = run.created_at + run.max_wait * HOUR if run.max_wait else float("inf")
                run.debounce(request)
                run.due_at = min(self.now + action.debounce * HOUR, latest)
                run.definitions.add(self.fleet.version)
                run.set_expiry(max(run.due_at, self.now))
        else:
            require(not self.find(response.run_id), "key", f"expected a new run, got {self.find(response.run_id)}")
            if (action.on_conflict == "replace" or action.debounce) and (key := self.key_of(request)):
                if run or not key.may_be_forgotten:
                    previous = run or key.run
                    previous.dismiss("superseded")
                    if action.debounce and previous.awaits_retry_as_job():
                        self.finish(previous, "cancelled")
                else:
                    previous = self.find(key.run.id) or key.run
                    previous.may_be_superseded = True
                previous.is_replaced |= action.on_conflict == "replace"
            if run and not run.outcome:
                self.features.add("replace")
                self.finish(run, "cancelled")
            run = self.create(request, response.run_id)
        if action.signal:
            run.unread.append(Message(request.label, request, len(self.events)))
            self.deliveries[request.key, action.signal_key] = run, self.now + SIGNAL_KEY_WINDOW
        used = {"unique_until": action.unique_until, "debounce": action.debounce, "delay": action.delay}
        used |= {"signal_with_start": action.signal, "submit_many": len(action.programs) > 1, action.route: True}
        used |= {"start_at": action.start_at, "signal_key": action.signal_key}
        self.features.update(name for name, value in used.items() if value)

    def cancelled_holder(self, request: Request) -> Run | None:
        """The run that would make this submission fail, because every submission has another input."""
        action, run = request.action, self.holder(request)
        if action.route in SQL_ROUTES or action.on_conflict == "replace" or action.signal or action.debounce:
            return None
        is_cancelled = run and (run.outcome == "cancelled" or run.dismissal == "cancelled")
        return run if is_cancelled and not run.is_deleted and run.outcome != "completed" else None

    def is_rejected_correction(self, request: Request, response: Response) -> bool:
        run = self.cancelled_holder(request)
        if not run or "draining" in (response.error or ""):
            return False
        require(run.id in (response.error or ""), "one-holder", f"{run} is cancelled and has the key, got {response}")
        return True

    def is_rejected_by_drain(self, request: Request, response: Response) -> bool:
        """A duplicate still returns its run. A debounced one may be rejected, because it can move the run."""
        is_rejected = "draining" in (response.error or "")
        if not self.is_draining(request):
            return False
        if self.holder(request) and request.action.on_conflict != "replace":
            return is_rejected and bool(request.action.debounce)
        self.features.add("drain")
        require(is_rejected, "drain", f"a submission to a draining queue returned {response}")
        return True

    def is_repeated_delivery(self, request: Request, response: Response) -> bool:
        action = request.action
        receiver, until = self.deliveries.get((request.key, action.signal_key), (None, 0))
        if not (action.signal and action.signal_key and self.now < until):
            return False
        require(response.run_id == receiver.id, "signal-key", f"{receiver} has received the signal, got {response}")
        return True

    # ---- published events ----

    def stopped_by(self, action: Publish, outcomes: tuple[str | None, ...] = (None,)) -> list[Run]:
        runs = [run for run in self.runs if run.outcome in outcomes and run.request.action.subject == action.subject]
        return [run for run in runs if run.task != "batch"] if action.name == "stop" and action.subject else []

    def twins_of(self, action: Publish) -> list[Event]:
        identity = action.name, action.subject, action.key
        return [one for one in self.events if (one.action.name, one.action.subject, one.action.key) == identity]

    def can_predict(self, action: Publish) -> bool:
        """A graceful cancellation is modeled only where it takes effect at once."""
        if action.key and any(self.now >= twin.at + EVENT_WINDOW for twin in self.twins_of(action)):
            return False  # the response has the same ID whether or not the expired event has been deleted
        at_rest = ("awaiting_signal", "sleeping", "retrying")
        started = [run for run in self.stopped_by(action) if run.has_started]
        is_worked = all(self.is_served(run) and not self.is_paused(run) for run in started)
        return all(is_worked and self.listing[run.id]["status"] in at_rest for run in started)

    def publish(self, event_id: str, action: Publish, label: int) -> None:
        event = Event(event_id, action, label, self.now)
        if action.key and (twins := self.twins_of(action)):
            require(event.id == twins[-1].id, "events", f"a repeat of {action} created another event")
            return
        require(all(event.id != one.id for one in self.events), "events", f"{action} returned an earlier event")
        self.events.append(event)
        for run in self.stopped_by(action, FAILED):
            run.dismiss("cancelled")
        for run in self.stopped_by(action):
            self.features.add("event")
            run.dismiss("cancelled")
            run.is_asked, run.unread_when_asked = True, tuple(run.unread)
            if not run.has_started:
                self.finish(run, "cancelled")
        for task in self.fleet.subscribers(action.name, self.now):
            self.features.add("event" if task == "job" else "subscriber")
            submit = Submit(route="event", task=task, subject=action.subject)
            run = self.create(Request(submit, label, action.program if task == "job" else ()))
            run.is_parked = self.queue_of(run) in self.draining
            self.features.update(["drain"] if self.draining else [])
        for run in self.runs if action.name == "news" else ():
            run.news.append(event)
            if run.is_listening and action.subject == run.request.action.subject:
                run.unheard = run.unheard or event

    def news_for(self, run: Run, taken: int | None = None) -> list[Event]:
        """An event that has outlived its window counts only if the run has `taken` it."""
        events = [event for event in run.news if event.action.subject == run.request.action.subject]
        # Exception: reference/guarantees.md#expired-event
        is_continuous = run.request.action.subject and not run.is_retried and not run.request.action.debounce
        window = OWN_SUBJECT_WINDOW if is_continuous else EVENT_WINDOW
        return [event for event in events if self.now < event.at + window or event.label == taken]

    def on_listen(self, run: Run) -> None:
        run.is_listening = True

    def on_hear(self, run: Run, name: str, label: int) -> None:
        run.is_listening = False
        if name not in run.saved:
            self.features.add("event")
            events = self.news_for(run, label)
            require(events, "events", f"{run} got the event {label}, but has none to take")
            run.saved[name] = events[0].label
            run.news.remove(events[0])
            run.unheard = None
        require(label == run.saved[name], "events", f"{run} got the event {label} instead of {run.saved[name]}")

    def on_cancel(self, run: Run) -> None:
        require(run.is_asked, "events", f"{run} was asked to cancel")
        self.finish(run, "cancelled")

    # ---- operators, deploys and time ----

    def finish(self, run: Run, outcome: str) -> None:
        if run.is_asked and outcome in FAILED:
            run.dismiss("cancelled")
        run.is_asked = run.is_listening = run.is_paused = False
        run.outcome, run.finished_at, run.is_open, run.is_verified = outcome, self.now, False, False
        for child in self.unfinished():
            if child.parent is run:
                self.finish(child, "cancelled")
        if run.task == "batch" and outcome != "completed":
            run.handler = self.create(Request(Submit(task=HANDLER), run.request.label, ()))

    def can_edit(self, run: Run, delay: int | None) -> bool:
        is_waiting = not run.has_started and not run.outcome
        if delay is None:
            return not run.parent and (is_waiting or run.outcome in UNSUCCESSFUL)
        return is_waiting

    def edit(self, run: Run, label: int, delay: int | None) -> None:
        self.features.add("edit")
        if delay is None:
            run.edited_label = label
        else:
            run.due_at, run.has_edited_start, run.has_left_line = self.now + delay * HOUR, True, True
            if run.expires_at and run.due_at >= run.expires_at:
                run.set_expiry(run.due_at)

    def last_holder(self, run: Run) -> Run | None:
        """The unfinished run that last had the key that a retry of the run would need. The retry may be rejected."""
        holder = self.key_of(run.request).run if run.needs_key() else run
        return None if holder.outcome else holder

    def rival(self, run: Run) -> Run | None:
        """The last holder, unless either run's rule has released the key. The retry must be rejected."""
        holder = self.last_holder(run)
        if holder and self.key_of(run.request).may_be_forgotten:
            return None
        if not holder or not holder.has_started:
            return holder
        return None if "started" in (unique_until(run.request.action), unique_until(holder.request.action)) else holder

    def retry(self, run: Run, fresh: bool = False) -> None:
        require(not self.rival(run), "one-holder", f"{run} was retried while {self.rival(run)} has its key")
        require(not run.awaits_handler(), "handler", f"{run} was retried before its handler finished")
        if run.needs_key():
            self.key_of(run.request).return_to(run, self.now)
        run.due_at = self.now if run.has_started else max(run.due_at, self.now)
        run.outcome, run.is_retried, run.dismissal = None, True, None
        run.expires_at = None
        run.is_discarded = run.may_be_superseded = run.is_replaced = run.is_parked = False
        run.saved = {name: result for name, result in run.saved.items() if name not in run.values_after_step}
        if fresh:
            run.saved, run.unread, run.hands_over, run.has_waited = {}, [], True, False
            run.news, run.unheard = [event for event in run.news if event is not run.unheard], None
            run.conversation.restart(is_fresh_retry=True)
        run.resumes_with_parent = False
        for child in self.runs:
            if child.parent is run:
                child.resumes_with_parent = child in run.saved.values() and child.outcome != "completed"

    def resume_child(self, child: Run) -> None:
        """A child with its own dismissal is blocked, and fails its parent again."""
        if not child.resumes_with_parent:
            return
        if not child.dismissal:
            self.retry(child)
            child.edited_label = child.parent.label

    def has_child_to_retry_alone(self) -> bool:
        """The model doesn't follow the retry of a child without its parent."""
        children = [run for run in self.stored() if run.parent and run.outcome in FAILED]
        return any(
            run.parent.is_deleted or not (run.is_dismissed() or run.parent.outcome in FAILED) for run in children
        )

    def retry_all(self, task: str, outcomes: tuple[str, ...], listing: Listing) -> None:
        """If several selected runs need the same key, any of them may get it."""
        runs = [run for run in self.stored() if run.task == task and run.outcome in outcomes]
        unwanted = [run for run in runs if run.is_dismissed() or run.outcome == "timed_out"]  # only by an expiry
        for run in unwanted:
            self.features.add("withdrawn")
            require(listing[run.id]["status"] == run.outcome, "withdrawn", f"{run} was retried")
        runs = [run for run in runs if not run.parent and run not in unwanted]
        # The server may retry these runs in any order, so assume the order that blocks the fewest: first the runs that
        # hold their key until they finish, then those that hold it until they start, then those that don't need it.
        for run in sorted(runs, key=lambda run: (not run.needs_key(), unique_until(run.request.action) == "started")):
            if listing[run.id]["status"] not in FINISHED:
                self.features.add("bulk_retry")
                self.retry(run)
        for run in runs:
            has_reason = run.awaits_handler() or self.last_holder(run)
            require(not run.outcome or has_reason, "operator", f"a bulk retry skipped {run}")

    def toggle_worker(self, version: int, only_default: bool) -> None:
        self.fleet.toggle(version, only_default, self.now)
        if len(self.fleet.workers) > 1:
            self.features.add("deploy")

    def check_limit(self, max_open: int) -> None:
        expected = VERSIONS[self.fleet.version].max_open
        require(max_open == expected, "definition", f"the limit is {max_open}, but the current version has {expected}")

    def check_replays(self, verdicts: dict[str, str], journal: list[tuple[Any, ...]], listing: Listing) -> None:
        """Unchanged code raises only in a run that has yet to receive the failure of its child."""
        started = {run.id for run in self.unfinished() if run.has_started}
        require(verdicts.keys() == started, "check", f"checked {verdicts} instead of {started}")
        for run in map(self.find, verdicts):
            self.features.add("check")
            outcomes = {child.outcome for child in run.saved.values() if isinstance(child, Run)}
            allowed = ("ok", "raises") if outcomes & {"failed", "cancelled"} else ("ok",)
            require(verdicts[run.id] in allowed, "check", f"{run} has the verdict {verdicts[run.id]}")
        require(not any(entry[0] in ("step", "batch") for entry in journal), "check", f"it had effects: {journal}")
        require(listing == self.listing, "check", f"the runs changed from {self.listing} to {listing}")

    def next_due_time(self, until: int) -> int:
        times = [until, self.schedule_at if self.schedule else until]
        times += [seen.get("resumes_at", until) for seen in self.listing.values()]
        times += [run.expires_at for run in self.unfinished() if run.expires_at]
        return min(time for time in times if time > self.now)

    def set_time(self, now: int) -> None:
        self.now = now
        for run in self.unfinished():
            if run.expires_at and now >= run.expires_at:
                self.features.add("expiry")
                self.finish(run, "timed_out")
        if self.schedule and now == self.schedule_at:
            self.features.add("schedule")
            self.schedule_at += SCHEDULE_PERIOD
            if not self.is_draining(self.schedule):
                self.create(self.schedule)

    # ---- the journal of the tasks ----

    def follow(self, journal: list[tuple[Any, ...]]) -> None:
        for event, run_id, *details in journal:
            getattr(self, f"on_{event}")(self.identify(run_id), *details)

    def identify(self, run_id: str) -> Run:
        """Also matches the runs that the server creates itself with those that the model expects."""
        if run := self.find(run_id):
            return run
        seen = self.listing.get(run_id, {})
        given = self.inputs.get(run_id, {})
        if seen.get("task") == HANDLER:
            failed = self.find(given["run_id"])
            run = failed and failed.handler
            require(run and not run.id, "handler", f"{failed} has an unexpected handler: {seen}")
        elif parent := self.find(seen.get("parent")):
            run = self.create(Request(Submit(), parent.label, (), queue=seen["queue"]))
            run.parent = parent
        else:
            expected = [run for run in self.runs if not run.id and run.task == seen.get("task")]
            run = next((run for run in expected if run.request.label == given.get("label")), None)
        require(run, "no-phantom", f"unexpected run {seen}")
        run.id = run_id
        if seen and run.request.queue:
            self.observe_queue(run, seen)
        return run

    def on_invoke(self, run: Run, label: int, start: int) -> None:
        self.resume_child(run)  # another worker can invoke a resumed child before its parent has reported it
        require(not run.outcome, "stays-finished", f"{run} was invoked although it is {run.outcome}")
        require((label, start) == (run.label, run.start), "last-input", f"{run} got {label=}, {start=}")
        require(self.now >= run.due_at, "held", f"{run} started {run.due_at - self.now} ms early")
        require(run.has_left_active_queue or not self.is_paused(run), "held", f"{run} started while paused")
        require(self.is_served(run), "held", f"{run} started although no worker serves its queue")
        if any(self.fleet.workers.values()):
            self.features.add("default_worker")
        if run.request.action.limited and run.task == "job" and not run.is_open:
            self.features.add("limit")
            require(not self.is_limit_full("job"), "held", f"{run} started although its limit is full")
        if len(self.fleet.workers) == 1 and run.task == "job" and self.is_in_line(run):
            for earlier in filter(self.is_in_line, self.runs[: self.runs.index(run)]):
                if self.shard_of(earlier) == self.shard_of(run):
                    require(earlier.request.action is not run.request.action, "order", f"{run} overtook {earlier}")
        run.has_started = run.is_open = True
        run.expires_at = None
        run.invocations += 1
        program = () if run.task == "batch" else run.request.program[start:]  # a batch function has no steps
        run.has_waited = bool(program) and program[0] in WAITING_INSTRUCTIONS

    def shard_of(self, run: Run) -> int:
        return int(run.id.partition(".")[0] or 0) % self.shards

    def is_in_line(self, run: Run) -> bool:
        action = run.request.action
        is_held = action.delay or action.debounce or action.limited or action.route in SQL_ROUTES or run.has_left_line
        return len(action.programs) > 1 and not (is_held or run.has_started or run.outcome or run.is_retried)

    def is_limit_full(self, *tasks: str) -> bool:
        holders = [run for run in self.runs if run.is_open and run.request.action.limited and run.task in tasks]
        return len(holders) >= VERSIONS[self.fleet.version].max_open

    def on_batch(self, _first: Run, labels: list[int]) -> None:
        self.features.add("batch")
        runs = [run for run in self.runs if run.task == "batch" and run.request.label in labels]
        require(len(runs) == len(labels) <= BATCH_SIZE, "last-input", f"a batch has the items {labels}")
        for run in runs:
            self.on_invoke(run, run.request.label, 0)
            if not any(other.request.program for other in runs):
                self.finish(run, "completed")

    def on_handle(self, run: Run) -> None:
        self.features.add("handler")
        self.on_invoke(run, run.request.label, 0)
        self.finish(run, "completed")

    def on_step(self, run: Run, name: str, idempotency_key: str) -> None:
        owner = self.step_keys.setdefault(idempotency_key, run)
        require(owner is run, "step-key", f"{name} of {run} has the idempotency key that it had in {owner}")
        require(name not in run.saved, "saved-step", f"{run} repeated {name}")
        run.saved[name] = True

    def on_receive(self, run: Run, name: str, value: int) -> None:
        if name not in run.saved:
            self.features.add("signal")
            require(run.unread, "signals", f"{run} read the signal {value}, but has no unread signals")
            message = run.unread.pop(0)
            run.saved[name] = message.value
            run.hands_over |= bool(message.start)
        require(value == run.saved[name], "signals", f"{run} read the signal {value} instead of {run.saved[name]}")

    def on_expose(self, run: Run, value: str) -> None:
        if value not in run.saved:
            self.features.add("value")
            run.saved[value] = run.conversation.value = value
            run.values_after_step = [*run.values_after_step, value] if value.endswith("failed") else [value]

    def on_request(self, run: Run, name: str, request: int | None) -> None:
        if name not in run.saved:
            run.saved[name], run.values_after_step = run.conversation.take(), []
        require(request == run.saved[name], "requests", f"{run} took {request} instead of {run.saved[name]}")

    def on_child(self, run: Run, name: str, child_id: str) -> None:
        self.features.add("child")
        child = self.identify(child_id)
        require(run.saved.setdefault(name, child) is child, "saved-step", f"{run} started {name} twice")
        self.resume_child(child)

    def on_continue(self, run: Run, start: int) -> None:
        self.features.add("continue_as_new")
        run.start, run.saved, run.definitions = start, {}, {self.fleet.version}
        run.conversation.restart(is_fresh_retry=False)
        if run.request.inherits_queue and run.request.action.version not in self.fleet.registered:
            run.request = run.request._replace(inherits_queue=False)  # the server can't tell what was overridden
        if run.request.inherits_queue:
            run.request = run.request._replace(queue=VERSIONS[self.fleet.version].queue)

    def on_fail(self, run: Run, name: str) -> None:
        child = run.saved.get(name)
        is_expected = child.outcome in ("failed", "cancelled") if child else name.startswith("fail")
        require(is_expected, "outcome", f"{name} of {run} failed")
        self.finish(run, "failed")  # Exception: reference/guarantees.md#unread-signals

    def on_complete(self, run: Run) -> None:
        stopped = run.unread_when_asked if run.is_asked else ()
        self.finish(run, "completed")
        messages = [message for message in run.unread if message.start]
        if messages and run.hands_over:
            latest = run.next_start or messages[-1].start
            run.unread = [message for message in run.unread if not message.start]
            holder = self.holder(latest)
            successor = holder or self.create(latest)
            if holder:
                holder.unread += [message._replace(events_before=len(self.events)) for message in messages]
            else:
                successor.unread += messages
                successor.news = [event for event in run.news if event in self.events[messages[0].events_before :]]
            successor.next_start = successor.next_start or latest
            if not holder and messages[-1] in stopped and latest.action.subject == run.request.action.subject:
                self.finish(successor, "cancelled")
                successor.dismiss("cancelled")

    # ---- the state in which the workers have nothing to do ----

    def observe_queue(self, run: Run, seen: dict[str, Any]) -> None:
        """A run follows its task once the old queue has lost its worker (guides/workers.md#task-definitions)."""
        request, current = run.request, self.fleet.queue_of(run.task)
        run.has_left_active_queue = False
        if request.queue == current or self.fleet.has_worker_of(request.queue):
            return
        is_registered = request.action.version in self.fleet.registered
        if seen["queue"] == current:
            is_override = request.action.route in ("python", "transaction") and not request.inherits_queue
            may_move = not (is_override and is_registered) or run.has_default_queue or request.action.debounce
            # Exception: reference/worker-behavior.md#existing-runs
            may_move = may_move or run.edited_label or run.start
            require(may_move, "definition", f"{run} has left the queue that its submitter chose")
            run.has_left_active_queue = not self.is_paused(run)
            run.request = request._replace(queue=current, inherits_queue=True)

    def awaits_move(self, run: Run, seen: dict[str, Any]) -> bool:
        request, fleet = run.request, self.fleet
        if not request.inherits_queue or request.action.version not in fleet.registered or "finished_at" in seen:
            return False
        is_left = seen["queue"] == request.queue and not fleet.has_worker_of(request.queue)
        return is_left and fleet.has_worker_of(fleet.queue_of(run.task))

    def observe(self, listing: Listing, journal: list[tuple[Any, ...]]) -> None:
        self.listing = listing
        for run in self.runs:
            if run.id in listing and run.request.queue:
                self.observe_queue(run, listing[run.id])
                require(not self.awaits_move(run, listing[run.id]), "definition", f"{run} is stranded in its queue")
            run.is_parked &= self.queue_of(run) in self.draining | self.paused
        self.follow([entry for entry in journal if entry[0] != "handle"])
        for run in self.unfinished():
            seen = listing.get(run.id, {})
            if run.task == "batch" and run.request.program and run.is_open and seen.get("status") == "failed":
                self.finish(run, "failed")  # how many attempts a poison item gets depends on its batches
            if run.may_be_superseded and run.awaits_retry_as_job() and seen.get("status") == "cancelled":
                run.dismiss("superseded")
                self.finish(run, "cancelled")
            if "started_at" in seen:  # a claim counts, even if a stopping worker released the run without calling it
                run.has_started, run.expires_at = True, None
        self.follow([entry for entry in journal if entry[0] == "handle"])
        for run_id in listing:
            self.identify(run_id)
        for key in self.keys.values():
            key.may_be_forgotten |= bool(key.run.outcome) and self.now >= key.remembered_until
        for run in self.stored():
            if run.id in listing:
                self.check_status(run, listing[run.id])
                self.check_options(run, listing[run.id])
                self.check_dismissal(run, listing[run.id])
            else:
                self.check_deletion(run)

    def check_deletion(self, run: Run) -> None:
        require(run.id or not run.unread, "signals", f"no run received the signals {[one.value for one in run.unread]}")
        retention = min(VERSIONS[version].retention_hours for version in run.definitions) * HOUR
        retention = NO_HISTORY_RETENTION if run.is_discarded else retention
        require(run.outcome and self.now >= run.finished_at + retention, "not-lost", f"{run} does not exist")
        # A later SQL submission with the same key gets the ID of a deleted parent.
        has_parent = run.parent and not run.parent.is_deleted and run.parent.id in self.listing
        is_needed = has_parent and run in run.parent.saved.values()
        require(not is_needed, "not-lost", f"{run} was deleted before its parent")
        require(not run.handler or run.handler.id not in self.listing, "handler", f"{run} was deleted too early")
        run.is_deleted = True
        self.features.add("retention")

    def check_status(self, run: Run, seen: dict[str, Any]) -> None:
        status = seen["status"]
        if run.outcome or status in FINISHED:
            promise = "outcome" if status in FINISHED else "stays-finished"
            require(status == run.outcome, promise, f"{run} should be {run.outcome or 'unfinished'}: {seen}")
            return
        require(not run.is_asked, "events", f"{run} was not cancelled: {seen}")
        require(status == "paused" or not run.is_paused, "held", f"{run} should be paused: {seen}")
        has_timer = self.now < seen.get("resumes_at", 0) <= self.now + 2 * HOUR
        reasons = {
            "scheduled": seen.get("resumes_at") == max(run.due_at, self.now + 1),
            "queued": not self.is_served(run) or (run.task == "batch" and has_timer),
            "paused": self.is_paused(run),
            "throttled": run.request.action.limited and self.is_limit_full("job", "batch"),
            "sleeping": has_timer,
            "retrying": has_timer,
            "awaiting_signal": not (self.news_for(run) if run.is_listening else run.unread),
            "awaiting_children": any(child.parent is run for child in self.unfinished()),
        }
        promise = ("events" if run.is_listening else "signals") if status == "awaiting_signal" else "progress"
        require(reasons.get(status), promise, f"{run} has no reason to be {status} at {self.now}: {seen}")
        if status == "scheduled" and run.expires_at and not run.has_edited_start:
            run.set_expiry(seen["resumes_at"])  # moving a debounced run to another queue delays it by 1 ms
        if status == "paused" and not run.is_paused:
            self.features.add("pause")

    def check_dismissal(self, run: Run, seen: dict[str, Any]) -> None:
        if run.may_be_superseded and seen.get("dismissed") == "superseded":
            run.dismiss("superseded")
        if run.parent and run not in run.parent.saved.values():
            return  # a fresh retry of the parent supersedes this child only by starting the same work again
        if run.parent and run.parent.may_be_superseded and seen.get("dismissed") == "superseded":
            run.parent.dismiss("superseded")  # an unfinished parent doesn't show its own dismissal
        require(("dismissed" in seen) == run.is_dismissed(), "dismissed", f"{run} has {run.dismissal=}: {seen}")

    def check_options(self, run: Run, seen: dict[str, Any]) -> None:
        request = run.request
        tags = seen.get("tags", {})
        require(tags.get("ff.subject") == request.action.subject, "last-input", f"{run} has another subject: {seen}")
        if request.action.route == "event":
            name = next(event.action.name for event in self.events if event.label == request.label)
            require(tags.get("event", "").endswith(name), "events", f"{run} is {seen}")
        elif not run.parent and not request.is_plain and run.task != HANDLER:
            require(seen.get("tags", {}).get("app.label") == str(request.label), "last-input", f"{run} is {seen}")
        if queue := request.queue:
            require(seen["queue"] == queue, "last-input", f"{run} is in the queue {seen['queue']} instead of {queue}")

    def check_completed(self, run: Run, seen: dict[str, Any], events: list[Any]) -> None:
        has_option = not all(VERSIONS[version].history for version in run.definitions)
        may_discard = has_option and run.request.is_plain and run.invocations == 1 and not run.is_retried
        may_discard &= not run.unread and not run.conversation.statuses
        if "result_discarded" in seen:
            is_brief = seen["retained_until"] - seen["finished_at"] == NO_HISTORY_RETENTION
            require(may_discard and is_brief and "result" not in seen, "no-history", f"{run} is {seen}")
            run.is_discarded = run.is_verified = True
            return
        require(not may_discard, "no-history", f"{run} has a result: {seen}")
        result = seen["result"]
        require(result["label"] == run.label, "outcome", f"{run} has the result {result}")
        hours = (seen["retained_until"] - seen["finished_at"]) / HOUR
        allowed = [VERSIONS[version].retention_hours for version in run.definitions]
        require(hours in allowed, "definition", f"{run} is retained for {hours} hours instead of {allowed}")
        require([event.id for event in events] == list(range(1, len(events) + 1)), "stream", f"{run} has {events}")
        shown = apply_resets(events)
        for name, value in result["steps"].items():
            self.features.add("stream")
            values = [event.value for event in shown if event.step == name]
            require(values == [value], "stream", f"{name} of {run} emitted {value}, but a reader has {values}")
        values = [event.value for event in shown if not event.step]
        earlier = sum(instruction != "continue" for instruction in run.request.program[: run.start])
        is_exact = len(values) >= earlier and values[earlier:] == result["emitted"]
        require(is_exact, "stream", f"{run} last emitted {result['emitted']}, but a reader has {values}")
        run.is_verified = True


def unique_until(action: Submit) -> str | int | None:
    return "started" if action.debounce else "resolved" if action.signal else action.unique_until


def apply_resets(events: list[Any]) -> list[Any]:
    shown = []
    for event in events:
        if event.reset:
            shown = [old for old in shown if old.step != event.step or old.id < event.discard_from]
        else:
            shown.append(event)
    return shown
