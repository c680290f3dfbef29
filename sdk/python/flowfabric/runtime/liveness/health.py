"""A thread that shows the renewer that the worker is responsive, and notices when abandoned calls occupy its slots."""

import logging
import math
import threading
import time
from collections.abc import Callable, Collection
from typing import Protocol

from ..dispatch.claims import Slots
from ..execution.stragglers import Stragglers
from .running_steps import RunningSteps

log = logging.getLogger("flowfabric")

CHECK_S = 0.2
WARN_EVERY_S = 60.0  # unless more slots are lost


class Worker(Protocol):
    grace_s: float
    stragglers: Stragglers

    def call_on_loop(self, callback: Callable[[], object]) -> None: ...
    def fill_slots(self) -> None: ...


class Health:
    is_stuck = False  # one kind of slots has been unusable for the grace period

    def __init__(self, worker: Worker, slots: Collection[Slots], running_steps: RunningSteps) -> None:
        self._worker = worker
        self._slots = slots
        self._running_steps = running_steps
        self._is_loop_responsive = True
        self._warned: dict[Slots, tuple[int, float]] = dict.fromkeys(slots, (0, -math.inf))  # how many slots, and when
        self._usable_at = time.monotonic()
        self._stopped = threading.Event()

    def start(self) -> None:
        self._usable_at = time.monotonic()
        threading.Thread(target=self._check_all, name="flowfabric-health", daemon=True).start()

    def stop(self) -> None:
        self._stopped.set()

    def _check_all(self) -> None:
        while not self._stopped.wait(CHECK_S):
            if self._is_loop_responsive:  # a blocked event loop freezes all async runs, and their timeouts too
                self._is_loop_responsive = False
                self._worker.call_on_loop(self._beat)
            self._check_slots()

    def _beat(self) -> None:
        self._running_steps.beat()
        self._is_loop_responsive = True

    def _check_slots(self) -> None:
        self._worker.stragglers.count()
        now = time.monotonic()
        for slots in self._slots:
            blocked = min(slots.blocked(), slots.capacity)
            count, warned_at = self._warned[slots]
            if blocked > count or (slots.abandoned > slots.capacity and now >= warned_at + WARN_EVERY_S):
                self._warned[slots] = blocked, now
                log.warning(
                    "%d timed-out or cancelled calls are still running, and occupy %d of this worker's %d slots. "
                    'Give blocking calls a timeout of their own, or use isolation="process".',
                    slots.abandoned,
                    blocked,
                    slots.capacity,
                )
        if all(slots.is_usable() for slots in self._slots):
            self._usable_at = now
        self.is_stuck = now - self._usable_at > self._worker.grace_s
        self._worker.fill_slots()  # abandoned calls may have returned, or a freeze may be over
