"""The worker's slots, and the claims that fill them. The dispatcher's lock guards everything here."""

import itertools
from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from ..._definition.definition import Definition
from ..machine.history import Fields
from ..protocol.commands import ENCODER, encode_fields
from .queue_order import QueueOrder

MAX_RUNS = 1000  # in one claim

REQUEST_NUMBERS = itertools.count()


class Slots:
    """Async tasks have their own slots, unless they are isolated or the worker was given only `threads`."""

    # For an executor that queues runs itself. It gets every claimed run at once, and in order, so only one claim is in
    # flight.
    is_ordered = False

    def __init__(self, capacity: int) -> None:
        self.capacity = capacity
        self.used = 0
        self.returning: set[str] = set()  # leases of runs that a claim would skip until their release is saved
        self.abandoned = 0  # calls that are still running after their timeout or cancellation; `Stragglers` sets it
        self.overdue = 0  # those of them that no longer count, because their grace period has passed

    def blocked(self) -> int:
        return max(0, self.abandoned - self.overdue - self.capacity)

    def free(self) -> int:
        return self.capacity - self.used - self.blocked()

    def is_usable(self) -> bool:
        return self.blocked() < self.capacity


class Source:
    """The queues and tasks from which one kind of slots is filled."""

    def __init__(self, slots: Slots, queues: QueueOrder, tasks: list[str]) -> None:
        self.slots = slots
        self.reserved = 0  # slots that claims in flight may fill, and claimed runs that wait for a slot
        self.has_backlog = False  # the last claim got all that it asked for
        self.queues = queues
        self.is_retired = False
        self.is_claiming = self.is_starting = False  # the two phases of a claim for ordered slots
        self.may_skip_runs = False  # that claim was sent before some runs returned to their queues
        self.tasks = tasks
        self.tasks_text = ENCODER.encode(tasks)  # an app can have hundreds, and every claim lists them

    def free(self) -> int:
        is_blocked = self.is_claiming or self.is_starting or self.slots.returning
        return 0 if is_blocked else self.slots.free() - self.reserved

    def claim(self, lease_ms: int, is_idle: bool) -> Claim:
        count = min(self.free(), MAX_RUNS)
        self.reserved += count
        self.is_claiming = self.slots.is_ordered
        fields = {
            "request_id": str(next(REQUEST_NUMBERS)),
            "max": count,
            "lease_ms": lease_ms,
            "queues": self.queues.for_next_claim(),
            "idle": is_idle,
        }
        return Claim(self, count, fields)


class Claim(NamedTuple):
    source: Source
    size: int
    fields: Fields  # all but `tasks`

    def text(self) -> str:
        return f'{{"tasks":{self.source.tasks_text},{encode_fields(self.fields)[1:]}'


def plan_sources(
    definitions: Collection[Definition], queues: Collection[str], slots: Mapping[bool, Slots], keeps_order: bool
) -> Iterator[Source]:
    """`slots` is keyed by `uses_async_slot`. A queue with both kinds of tasks is read when sync slots are free."""
    is_async: dict[str, bool] = {}
    for definition in definitions:
        is_async[definition.queue] = is_async.get(definition.queue, True) and definition.uses_async_slot()
    ordered = queues if keeps_order else sorted(queues or is_async)
    slots_of = {queue: slots[is_async.get(queue, all(is_async.values()))] for queue in ordered}
    for kind in dict.fromkeys(slots_of.values()):
        its_queues = [queue for queue in slots_of if slots_of[queue] is kind]
        its_tasks = [definition.name for definition in definitions if slots_of.get(definition.queue) is kind]
        yield Source(kind, QueueOrder(its_queues, keeps_order), its_tasks)
