"""A plan is a program, the events that the harness causes, and what must have happened after each of them."""

import contextlib
import json
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from model import Ambiguous, Event, Model
from program_generator import PADDING, SIGNAL_NAMES, Block, Generator, Node, smaller_blocks

MAX_TICKS = 8  # the programs of a batch share a clock, so the longest one sets the number of rounds


@dataclass
class Checkpoint:
    """Events that the harness causes without a pause, and the program's state after them."""

    events: list[Event]
    traced: int  # the length of the trace
    attempts: dict[str, int]  # the latest attempt of every step that may have started
    running: list[str]  # the steps that must be running, including those of children that the program waits for
    waits: list[Node]  # open sleeps and signal waits
    retrying: list[str]
    can_suspend: bool


@dataclass
class Plan:
    seed: int
    body: Block
    checkpoints: list[Checkpoint]
    trace: list[list[Any]]
    state: str

    @property
    def task(self) -> str:
        return task_of(self.seed)

    @property
    def events(self) -> list[Event]:
        return [event for checkpoint in self.checkpoints for event in checkpoint.events]

    @property
    def size(self) -> tuple[int, int]:
        return len(json.dumps(self.body)), len(self.events)

    def __str__(self) -> str:
        lines = [f"task:   {self.task}", "body:", *(f"  {json.dumps(node)}" for node in self.body)]
        events = ", ".join(" + ".join(" ".join(e).strip() for e in point.events) for point in self.checkpoints[1:])
        return "\n".join([*lines, f"events: {events}", f"trace:  {json.dumps(self.trace)}", f"state:  {self.state}"])


def task_of(seed: int) -> str:
    return "sequential" if seed % 4 == 0 else "concurrent"


def possible_events(model: Model) -> dict[Event, float]:
    """With their weights. The first one always brings the program closer to its end."""
    events: dict[Event, float] = {}
    for name, operation in model.open.items():
        if operation.is_running_step:
            events |= {Event("finish", name): 4, Event("fail", name): 2 if operation.node["retries"] else 0.5}
        if operation.node["op"] == "signal":
            events[Event("signal", operation.node["name"])] = 4
        if operation.due is not None:
            events[Event("tick")] = 6
    for name in model.running_children:
        events |= {Event("finish", name): 5, Event("fail", name): 0.5}
    for name in SIGNAL_NAMES:
        events.setdefault(Event("signal", name), 0.15)
    if target := model.cancel_target():
        events[Event("cancel")] = 4 if target.children else 0.6
    return events


def checkpoint_of(model: Model, events: list[Event]) -> Checkpoint:
    operations = {} if model.state else model.open
    steps = [name for name, operation in operations.items() if operation.is_running_step]
    children = [name for name, group in model.running_children.items() if group.node["id"] in operations]
    return Checkpoint(
        events,
        len(model.trace),
        dict(model.attempts),
        steps + children,
        [operation.node for operation in operations.values() if operation.node["op"] in ("sleep", "signal")],
        [name for name, operation in operations.items() if operation.node["op"] == "step" and operation.due],
        can_suspend=not steps and not model.state,
    )


def make_plan(seed: int, body: Block, choose: Callable[[dict[Event, float]], Event]) -> Plan:
    model = Model(body)
    checkpoints = [checkpoint_of(model, [])]
    # Signals that can follow the last event at once, because the server itself orders the two outcomes.
    immediate: set[str] = set()
    while not model.state:
        event = choose(possible_events(model))
        events = [event]
        if event.kind == "cancel" and (target := model.cancel_target()):  # the request waits for these steps
            events += [Event("finish", target.node["id"])] * target.is_running_step
            events += [Event("finish", step) for step, outcome in target.children.items() if outcome is None]
        awaited = {wait["name"] for wait in checkpoints[-1].waits if "name" in wait}
        was_open, traced = set(model.open), len(model.trace)
        for each in events:
            model.apply(each)
        if model.ticks > MAX_TICKS:
            raise Ambiguous("the plan is too long")
        if event.kind == "signal" and event.target in immediate:
            events, immediate = checkpoints.pop().events + events, set()
        else:
            used_mailbox = any(name.startswith("signal") and name not in was_open for name, _ in model.trace[traced:])
            is_ordered = event.kind in ("signal", "tick") and not used_mailbox
            immediate = awaited - {event.target} if is_ordered else set()
        checkpoints.append(checkpoint_of(model, events))
    return Plan(seed, body, checkpoints, model.trace, model.state)


def random_plan(seed: int, cancels: bool = True) -> Plan:
    chance = random.Random(seed)

    def choose(events: dict[Event, float]) -> Event:
        if not cancels:
            events.pop(Event("cancel"), None)
        return chance.choices(list(events), list(events.values()))[0]

    while True:
        body = Generator(chance, concurrent=task_of(seed) == "concurrent").block()
        if seed % 25 == 0:
            body.insert(0, PADDING)
        for _ in range(3):
            with contextlib.suppress(Ambiguous):
                return make_plan(seed, body, choose)


def smaller_plans(plan: Plan) -> Iterator[Plan]:
    """Plans with a simpler program or one event less. They keep the order of the events that still apply."""
    events = plan.events
    variants = [(body, events) for body in smaller_blocks(plan.body)]
    variants += [(plan.body, events[:index] + events[index + 1 :]) for index in range(len(events))]
    for body, preferred in variants:
        with contextlib.suppress(Ambiguous):
            smaller = make_plan(plan.seed, body, following(preferred))
            if smaller.size < plan.size:
                yield smaller


def following(preferred: list[Event]) -> Callable[[dict[Event, float]], Event]:
    remaining = iter(preferred)
    return lambda events: next((event for event in remaining if event in events), next(iter(events)))
