"""The actions of a history, and how a seed chooses them.

An action stays meaningful when others are removed, which makes histories easy to shrink. For example, it names its
target by a position among the runs that it could apply to, and does nothing if there are none.
"""

import dataclasses
import random
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

CLIENT_ROUTES = ("python", "typescript", "http", "ff")
SQL_ROUTES = ("transaction", "sql")
INSTRUCTIONS = ("step", "flaky", "fail", "sleep", "receive", "child", "continue")  # see application.py
SUBJECTS = (None, "ann", "ann", "bob")
INVALID_OPTIONS = {
    "share": "two words",
    "limits": ["two words"],
    "tags": {"k" * 257: "v"},
    "queue": "q" * 65,
}
Program = tuple[str, ...]


@dataclass(frozen=True)
class Action:
    def options(self) -> Iterator[dataclasses.Field]:
        """The fields that differ from their defaults."""
        return (field for field in dataclasses.fields(self) if getattr(self, field.name) != field.default)

    def __str__(self) -> str:
        options = ", ".join(f"{field.name}={getattr(self, field.name)!r}" for field in self.options())
        return f"{type(self).__name__}({options})"


@dataclass(frozen=True)
class Submit(Action):
    """Submits one run for each program, in one call if the route can. Durations are in hours."""

    programs: tuple[Program, ...] = ((),)
    route: str = "http"
    task: str = "job"
    version: int = 1  # of the code that submits, for the Python routes
    key: int | None = None  # of the first run; the others count up from it
    on_conflict: str | None = None
    unique_until: str | int | None = None
    debounce: int | None = None
    max_wait: int | None = None
    delay: int | None = None
    start_at: bool = False  # the delay is given as a time
    expires: int | None = None
    signal: bool = False
    signal_key: str | None = None
    queue: str | None = None
    limited: bool = False
    subject: str | None = None
    invalid: str | None = None
    rollback: bool = False

    def is_consistent(self) -> bool:
        """Shrinking can remove an option that another one needs."""
        needs_key = self.on_conflict or self.unique_until or self.debounce or self.signal
        return not (needs_key and self.key is None) and not (self.max_wait and not self.debounce)


@dataclass(frozen=True)
class Signal(Action):
    target: int = 0
    route: str = "http"


@dataclass(frozen=True)
class SendRequest(Action):
    target: int = 0


@dataclass(frozen=True)
class Publish(Action):
    name: str = "news"  # which runs listen for; `stop` cancels runs, and the events in versions.py start them
    subject: str | None = None
    key: str | None = None
    route: str = "http"
    program: Program = ()
    new_field: bool = False  # which only version 2 declares


@dataclass(frozen=True)
class Burst(Action):
    """Calls with no pause between them, which race with the delivery of events and with the runs from SQL."""

    actions: tuple[Submit | Publish, ...] = ()

    def __str__(self) -> str:
        return f"Burst({', '.join(map(str, self.actions))})"


@dataclass(frozen=True)
class Cancel(Action):
    target: int = 0
    route: str = "http"


@dataclass(frozen=True)
class Retry(Action):
    target: int = 0
    route: str = "http"
    completed: bool = False  # a rerun
    fresh: bool = False


@dataclass(frozen=True)
class BulkRetry(Action):
    task: str = "job"
    only_failed: bool = False  # leaves out cancelled runs, and includes children


@dataclass(frozen=True)
class Dismiss(Action):
    target: int = 0
    route: str = "http"
    by_cancelling: bool = False


@dataclass(frozen=True)
class Edit(Action):
    target: int = 0
    route: str = "http"
    delay: int | None = None  # without it, the edit replaces the input


@dataclass(frozen=True)
class ToggleRunPause(Action):
    target: int = 0
    route: str = "http"


@dataclass(frozen=True)
class TogglePause(Action):
    name: str = "job"  # of a task or a queue


@dataclass(frozen=True)
class ToggleDrain(Action):
    queue: str = "old"


@dataclass(frozen=True)
class ToggleWorker(Action):
    version: int = 1
    only_default: bool = False  # the worker serves `default` instead of the queues of both versions


@dataclass(frozen=True)
class ToggleSchedule(Action):
    program: Program = ()
    route: str = "ff"


@dataclass(frozen=True)
class Check(Action):
    """Replays the runs on unchanged code."""

    version: int = 1


@dataclass(frozen=True)
class Advance(Action):
    hours: int = 1


class Generator:
    def __init__(self, seed: int, routes: Sequence[str]) -> None:
        self.random = random.Random(seed)
        self.routes = routes
        self.timing_random = random.Random(f"timing {seed}")
        self.extra_random = random.Random(f"extra {seed}")
        self.control_random = random.Random(f"control {seed}")

    def sometimes(self, probability: float, *choices: Any) -> Any:
        return self.random.choice(choices) if self.random.random() < probability else None

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def program(self, task: str = "job") -> Program:
        if task == "batch":
            return self.sometimes(0.4, ("flaky",), ("fail",), ("fail",)) or ()
        program = self.random.choices(INSTRUCTIONS, (2, 1, 2, 2, 3, 1, 2), k=self.random.randrange(4))
        return tuple("listen" if one == "receive" and self.extra_random.random() < 0.25 else one for one in program)

    def publish(self) -> Publish:
        choice = self.extra_random.choice
        name, key = choice(("start", "start", "news", "news", "news", "stop")), choice((None, "key"))
        program = choice(((), ("listen",), ("listen", "continue", "listen"), ("sleep", "listen", "fail")))
        return Publish(name, choice(SUBJECTS), key, choice(CLIENT_ROUTES), program)

    def publish_to_subscribers(self) -> Publish:
        choice = self.random.choice
        return Publish(choice(("order", "refund")), choice(SUBJECTS), new_field=self.chance(0.5))

    def burst(self) -> Burst:
        """The calls are mostly about one subject and key, so that their order matters."""
        choice = self.random.choice

        def submit(routes: Sequence[str]) -> Submit:
            action = self.submit(routes, "job")
            key, subject = action.key or 0, choice(("ann", "ann", "ann", "bob"))
            programs = choice((action.programs[:1], (("listen",),)))
            return dataclasses.replace(action, key=key, subject=subject, programs=programs)

        first = submit([route for route in self.routes if route != "ff"])  # starting a process would be a pause
        events = [dataclasses.replace(self.publish(), subject="ann", route="http") for _ in range(choice((0, 1)))]
        events.append(Publish(choice(("news", "stop")), "ann"))
        last = choice(([], [dataclasses.replace(first, route="http", rollback=False)], [submit(["http"])]))
        return Burst((first, *events, *last))

    def key_options(self) -> dict[str, Any]:
        until = self.sometimes(0.5, "started", "finished", "finished", 2)
        conflict = {"unique_until": until, "on_conflict": self.sometimes(0.7, "replace", "reject")}
        debounce = {"debounce": 2, "max_wait": self.sometimes(0.5, 3)}
        return self.random.choice([{}, conflict, conflict, conflict, debounce, {"signal": True}, {"signal": True}])

    def timing_options(self, options: dict[str, Any]) -> dict[str, Any]:
        choice = self.timing_random.choice
        return {
            "start_at": bool(options.get("delay")) and choice((False, True, True)),
            "expires": choice((None, 1, 1, 5)),
            "signal_key": choice((None, "a", "a", "a", "b")) if "signal" in options else None,
        }

    def submit(self, routes: Sequence[str], task: str) -> Submit:
        route = self.random.choice(routes)
        key = self.sometimes(0.8, 0, 0, 1)
        options = self.key_options() if key is not None and route in CLIENT_ROUTES else {}
        if "signal" in options and (route == "ff" or task == "batch"):
            options = {}
        if not {"debounce", "signal"} & set(options):
            options["delay"] = self.sometimes(0.15, 1, 3)
        is_many = route != "ff" and "signal" not in options and options.get("on_conflict") != "reject"
        count = 3 if is_many and self.chance(0.6 if task == "batch" else 0.15) else 1
        return Submit(
            programs=tuple(self.program(task) for _ in range(count)),
            route=route,
            task=task,
            version=self.random.choice((1, 2)),
            key=key,
            queue=self.sometimes(0.5 if task == "batch" else 0.2, "old", "new"),
            limited=self.chance(0.25),
            subject=None if key is None else self.extra_random.choice(SUBJECTS),
            invalid=self.sometimes(0.07, *INVALID_OPTIONS),
            rollback=route in SQL_ROUTES and self.chance(0.2),
            **options,
            **self.timing_options(options),
        )

    def incident(self) -> list[Action]:
        """A run fails and may be withdrawn before a bulk retry. Independent actions rarely come in this order."""
        choice = self.control_random.choice
        program = choice((("fail",), ("child",), ("child", "receive"), ("continue", "fail")))
        submit, route = Submit((program,), key=9, subject="cy"), choice(CLIENT_ROUTES)
        reactions: list[list[Action]] = [
            [Publish("stop", "cy")],
            [Dismiss(choice((0, 1)), route)],
            [Dismiss(choice((0, 1)), route, by_cancelling=True)],
            [dataclasses.replace(submit, debounce=2)],
            [TogglePause(), Retry(), Cancel(), TogglePause()],
            [Edit(route=route)],
        ]
        return [submit, *choice(reactions), BulkRetry(only_failed=True)]

    def add_controls(self, actions: list[Action]) -> None:
        """Puts each control where it is likely to have a target."""
        choice = self.control_random.choice

        def insert(controls: list[Action], kind: type[Action], offset: int) -> None:
            position = choice([index for index, one in enumerate(actions) if isinstance(one, kind)] or [0]) + offset
            actions[position:position] = controls

        insert([Dismiss(choice((0, 0, 1)), choice(CLIENT_ROUTES))], Retry, 0)
        insert([Edit(choice((0, 0, 1)), choice(CLIENT_ROUTES), choice((None, None, 0, 2)))], Submit, 1)
        for _ in range(2):
            insert([ToggleRunPause(choice((0, 1, 2)), choice(CLIENT_ROUTES))], Submit, 1)
        insert(self.incident(), Action, 0)

    def history(self, length: int) -> list[Action]:
        choice = self.random.choice

        def target() -> tuple[int, str]:
            return self.random.randrange(6), choice(CLIENT_ROUTES)

        kinds: list[tuple[float, Callable[[], Action]]] = [
            (10, lambda: self.submit(self.routes, "job")),
            (2, lambda: self.submit(self.routes, "batch")),
            (2, self.burst),
            (1, self.publish_to_subscribers),
            (3, lambda: Signal(*target())),
            (2, lambda: Cancel(*target())),
            (4, lambda: Retry(*target(), completed=self.chance(0.4), fresh=self.chance(0.4))),
            (1.5, lambda: BulkRetry(choice(("job", "job", "job", "batch")))),
            (1.5, lambda: TogglePause(choice(("job", "batch", "old", "new")))),
            (3, lambda: ToggleWorker(choice((1, 2)), self.chance(0.3))),
            (1, lambda: ToggleSchedule(self.program(), self.extra_random.choice(CLIENT_ROUTES))),
            (4, lambda: Advance(choice((1, 1, 2, 7, 13, 25)))),
        ]
        weights, makers = zip(*kinds, strict=True)
        actions = [make() for make in self.random.choices(makers, weights, k=length)]
        for _ in range(length // 8):  # a request changes no run's status, so it doesn't count towards the length
            actions.insert(self.random.randrange(len(actions)), SendRequest(self.random.randrange(6)))
        for version in (1, 2, 1):  # nor does a check
            actions.insert(self.extra_random.randrange(len(actions)), Check(version))
        for _ in range(length // 16):
            actions.insert(self.extra_random.randrange(len(actions)), self.publish())
        # A drain is short, because it rejects most submissions.
        drain, start = ToggleDrain(choice(("old", "new", "default"))), self.random.randrange(len(actions))
        event = choice((self.publish, self.publish_to_subscribers))()
        actions[start : start + 4] = [drain, event, *actions[start : start + 4], drain]
        self.add_controls(actions)
        return actions
