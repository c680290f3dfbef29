"""Stops a worker by Celery's rules. A warm shutdown waits for running tasks, and a cold shutdown interrupts them."""

import logging
import math
import os
import queue
import signal
import threading
import time
from typing import Any

from celery import signals

from .consumer import Consumer

log = logging.getLogger("flowfabric")

CHECK_S = 0.1


class Shutdown:
    """Works in a thread, because the solo pool occupies the main thread."""

    def __init__(self, node_name: str, cold_grace_s: float) -> None:
        self.is_requested = False
        self.is_complete = False
        self.wants_restart = False
        self._node_name = node_name
        self._cold_grace_s = cold_grace_s
        self._deadline = math.inf
        self._requests: queue.SimpleQueue[tuple[str, str]] = queue.SimpleQueue()  # safe in a signal handler

    def catch_signals(self, *, restarts_on_hangup: bool) -> None:
        if threading.current_thread() is threading.main_thread():
            for name in ["SIGTERM", "SIGINT", "SIGQUIT", *(["SIGHUP"] if restarts_on_hangup else [])]:
                if hasattr(signal, name):
                    signal.signal(getattr(signal, name), self._handle_signal)

    def request(self, signal_name: str = "SIGTERM", *, is_cold: bool = False) -> None:
        self.is_requested = True
        if is_cold:
            self._deadline = min(self._deadline, time.monotonic() + self._cold_grace_s)
        self._requests.put((signal_name, "Cold" if is_cold else "Warm"))

    def watch(self, consumer: Consumer) -> None:
        threading.Thread(target=self._stop_on_request, args=[consumer], name="flowfabric-shutdown", daemon=True).start()

    def _handle_signal(self, number: int, _frame: Any) -> None:
        name = signal.Signals(number).name
        meaning = os.environ.get("REMAP_SIGTERM", name) if name == "SIGTERM" else name
        self.wants_restart = name == "SIGHUP"
        self.request(name, is_cold=meaning == "SIGQUIT" or (name == "SIGINT" and self.is_requested))

    def _stop_on_request(self, consumer: Consumer) -> None:
        signal_name, how = self._requests.get()
        try:
            consumer.stop_claiming()
            log.warning("%s shutdown of %s", how, self._node_name)
            signals.worker_shutting_down.send(sender=self._node_name, sig=signal_name, how=how, exitcode=0)
            while time.monotonic() < self._deadline and not consumer.is_idle_within(CHECK_S):
                pass
            consumer.stop(grace=0)
        finally:
            self.is_complete = True
