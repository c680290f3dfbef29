"""Divides a large backlog between two senders, so that the worker executes one half while the other half commits."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterable, Iterator

from .commands import Command, Emit
from .link import Link
from .sender import MAX_COMMANDS, Owner, Sender

MIN_SHARE = 64  # fewer runs are not worth a commit of their own


class Senders:
    """All commands of one lease go through the same sender, which keeps them in order."""

    def __init__(self, link: Link, worker_id: str, owner: Owner) -> None:
        self._first, self._second = Sender(link, worker_id, owner), Sender(link, worker_id, owner)
        self._second_leases: set[str] = set()

    def start(self) -> None:
        self._first.start()
        self._second.start()

    def stop(self, timeout_s: float) -> bool:
        """Returns whether all commands were sent in time. The second sender can still pass runs to the first."""
        deadline = time.monotonic() + timeout_s
        is_sent = self._second.stop(timeout_s)
        return self._first.stop(deadline - time.monotonic()) and is_sent

    def assign(self, leases: list[str], slots: int) -> None:
        """The sender that has claimed the runs keeps as many as fill half of the slots."""
        half = min(slots, MAX_COMMANDS) // 2
        if min(half, len(leases)) >= MIN_SHARE:
            self._second_leases.update(leases[:half] if self._second.is_current_thread() else leases[half:])

    def set_delay(self, seconds: float) -> None:
        self._first.delay_s = self._second.delay_s = seconds

    def forget(self, leases: Iterable[str]) -> None:
        self._second_leases.difference_update(leases)

    def send(self, command: Command) -> None:
        (self._second if command.lease in self._second_leases else self._first).send(command)

    def send_promptly(self, command: Command) -> threading.Event | None:
        return (self._second if command.lease in self._second_leases else self._first).send_promptly(command)

    def send_event(self, lease: str, source: object, value: str, new_command: Callable[[], Emit]) -> None:
        (self._second if lease in self._second_leases else self._first).send_event(lease, source, value, new_command)

    @contextlib.contextmanager
    def group(self) -> Iterator[None]:
        with self._first.group(), self._second.group() if self._second_leases else contextlib.nullcontext():
            yield
