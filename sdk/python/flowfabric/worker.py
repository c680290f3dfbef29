"""A worker's life: registering its tasks, starting, and stopping. The work itself happens in `runtime`."""

from __future__ import annotations

import contextlib
import json
import logging
import math
import os
import queue
import signal
import sys
import threading
import time
import types
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Any

from ._definition.isolation import ProcessOptions, importing
from ._definition.names import choose_queues
from ._definition.registry import Tasks
from ._transport.client import Client, HungUp
from ._transport.responses import is_outage
from .duration import Duration, milliseconds
from .errors import FlowFabricError
from .runtime.dispatch.claims import Slots
from .runtime.dispatch.dispatcher import Dispatcher
from .runtime.dispatch.handover import Handover
from .runtime.dispatch.idle_exit import IdleExit
from .runtime.liveness.leases import Leases
from .runtime.liveness.probes import ProbeServer, ProbeState, health_address, listen
from .runtime.protocol.link import Link, path_of
from .runtime.protocol.registration import check_store_format, new_worker_id, register
from .runtime.supervision import sigterm

if TYPE_CHECKING:
    import asyncio

log = logging.getLogger("flowfabric")

DEFAULT_THREADS = 8
DEFAULT_CONCURRENCY = 100
SIGNAL_CHECK_S = 0.5
QUIET_STOP_S = 1.0  # a stopping worker waits this long before it reports what it is waiting for
RELEASE_S = 5.0  # how long a stopping worker keeps trying to reach the server


class Worker:
    """Runs an app's tasks in background threads. Create it with `App.worker` and use it in a `with` statement.

    Leaving the block calls `stop`. If the worker was started on the main thread and the program has no SIGTERM handler,
    SIGTERM also leaves the block: it makes `wait` return, or raises `SystemExit` if `wait` was never called.

    If the server or its database is unavailable, the worker logs a warning and keeps retrying. The error is never
    raised in a task or recorded as its failure.
    """

    def __init__(
        self,
        client: Client,
        tasks: Tasks,
        *,
        queues: Collection[str] = (),
        threads: int | None = None,
        concurrency: int | None = None,
        lease_ms: int = 15_000,
        grace_ms: int = 30_000,
        use_full_grace: bool = False,
        exit_when_idle_ms: int = 0,
        health_addr: str | None = "none",
        loop: asyncio.AbstractEventLoop | None = None,
        lanes: Collection[str] = (),
        process_options: ProcessOptions | None = ProcessOptions(),  # noqa: B008 (it is immutable)
        _name: str = "",
    ) -> None:
        self._health_address = health_address(health_addr)
        sync_slots = Slots(threads or DEFAULT_THREADS)
        async_slots = sync_slots if threads and not concurrency else Slots(concurrency or DEFAULT_CONCURRENCY)
        self._slots = {False: sync_slots, True: async_slots}
        self._tasks = tasks
        self._queues = choose_queues(queues, lanes)  # if empty, those of the tasks
        self._added_queues: set[str] = set()  # by an inline test
        self._grace_s = grace_ms / 1000
        self._uses_full_grace = use_full_grace
        self._link = Link(client.place)
        self._asks_once = Client(client.place, patience_s=0, timeout_s=RELEASE_S)
        self._leases = Leases(client.place, new_worker_id(_name), lease_ms, self._register_again)
        self._dispatcher = Dispatcher(client, tasks, self._leases, self._slots, self._grace_s, loop, process_options)
        self._dispatcher.idle_exit = IdleExit(exit_when_idle_ms, self._note_idle) if exit_when_idle_ms else None
        self._is_idle = False
        self._process_options = process_options
        self._reason_to_replace = ""
        self._registration = threading.Lock()
        self._registered_version: int | None = None  # of `tasks`
        self._is_server_supported = False
        self._has_registered = False
        self._claimed_version: int | None = None
        self._is_update_queued = False
        self._process = os.getpid()
        self._stopping = threading.Event()
        self._is_terminated = False
        self._wakeups: queue.SimpleQueue[None] = queue.SimpleQueue()  # unlike an Event, safe in a signal handler
        self._waits = False

    def __enter__(self) -> Worker:
        if not self._tasks:
            raise FlowFabricError(
                "cannot start a worker because the app has no tasks",
                code="config",
                field="tasks",
                advice="define one with @app.task()",
            )
        if log.disabled:
            advice = 'Set "disable_existing_loggers" to False in your logging configuration.'
            print(f"flowfabric: this logger is disabled, so failed runs are not logged. {advice}", file=sys.stderr)
        if self._health_address:
            state = self._leases.probe_state = ProbeState()
            self._leases.probe_server = ProbeServer(listen(self._health_address), state.read)
        try:
            self._check_isolation()
            self._register_unless_unavailable()
        except BaseException:
            self._dispatcher.stop_processes(0)
            self._leases.close_probes()
            raise
        self._dispatcher.start()
        self._leases.start()
        sigterm.catch(self._terminate)
        self._tasks.listeners.add(self._update_soon)
        if self._registered_version is None:
            self._update_soon()
        else:
            self._update()
        return self

    def __exit__(self, *_: object) -> None:
        try:
            self.stop()
        finally:
            sigterm.release(self._terminate)

    def wait(self, timeout: Duration | None = None) -> bool:
        """Block until the process receives SIGTERM. Use it in a program that only runs a worker.

        Args:
            timeout: How long to block. Defaults to no limit.

        Returns:
            `True` after SIGTERM or once `exit_when_idle` has passed, or `False` if the timeout passed first.
        """
        self._waits = True
        deadline = math.inf if timeout is None else time.monotonic() + milliseconds(timeout, "timeout") / 1000
        while not (self._is_terminated or self._reason_to_replace) and (remaining_s := deadline - time.monotonic()) > 0:
            # A signal that reaches another thread does not wake this one, and Python runs handlers only here.
            with contextlib.suppress(queue.Empty):
                self._wakeups.get(timeout=min(remaining_s, SIGNAL_CHECK_S))
        return self._is_terminated

    def stop(self, grace: Duration | None = None) -> None:
        """Stop taking new runs, wait for active runs to finish, and release the rest to other workers.

        A run is released between two steps if another worker can take it, or if its next step is unlikely to finish
        in time. Releasing a run does not use a retry. A step that outlasts `grace` runs again on the next worker.

        Args:
            grace: How long to wait for active runs. Defaults to the worker's `grace`.
        """
        if self._process != os.getpid() or self._stopping.is_set():
            return  # a fork has none of the threads, and the tasks are its parent's
        grace_s = self._grace_s if grace is None else milliseconds(grace, "grace") / 1000
        self._stopping.set()
        if state := self._leases.probe_state:
            state.set("draining", True)
        self._tasks.listeners.discard(self._update_soon)
        self._link.close()
        try:
            self._dispatcher.stop_claiming(RELEASE_S)
            place, leases = self._asks_once.place, self._leases
            for_steps_s = math.inf if self._uses_full_grace else grace_s
            with Handover(place, leases.worker_id, leases.lease_ms, for_steps_s, self._dispatcher.active_runs):
                self._wait_for_runs(grace_s)
        finally:  # also after Ctrl-C
            is_released = self._dispatcher.stop(RELEASE_S)
            self._leases.stop()
            if is_released:
                with contextlib.suppress(FlowFabricError):  # then its registration expires
                    self._request_once("leave", {"worker": self._leases.worker_id})
            else:
                log.warning("cannot reach the server, so this worker's runs resume when their leases expire")
            self._asks_once.close()

    def _wait_for_runs(self, grace_s: float) -> None:
        active = self._dispatcher.wait_until_idle(min(grace_s, QUIET_STOP_S))
        if active and grace_s > QUIET_STOP_S:
            message = "waiting up to %g s for %s to finish. Press Ctrl-C to release the runs now."
            log.warning(message, grace_s - QUIET_STOP_S, ", ".join(dict.fromkeys(active)))
            active = self._dispatcher.wait_until_idle(grace_s - QUIET_STOP_S)
        if active and grace_s:
            log.warning(
                "the grace period of %g s ended while %s was running, so the unfinished work will run again; "
                "set grace above the longest job or step",
                grace_s,
                ", ".join(dict.fromkeys(active)),
            )

    def _terminate(self, _number: int, _frame: types.FrameType | None) -> None:
        self._is_terminated = True
        self._wakeups.put(None)
        if not self._waits:
            raise SystemExit(128 + signal.SIGTERM)

    def _note_idle(self) -> None:
        self._is_idle = self._is_terminated = True
        self._wakeups.put(None)

    def _check_isolation(self) -> None:
        if importing.is_set():
            problem = "the module starts a worker when an isolated process imports it"
            advice = 'start the worker under `if __name__ == "__main__":`'
            raise FlowFabricError(problem, code="config", field="module", advice=advice)
        definitions = [task.definition for task in list(self._tasks.values()) if task.definition.is_isolated]
        names = [one.name for one in definitions if not self._queues or one.queue in self._queues]
        if not names or not self._process_options:
            return
        if not self._process_options.module:
            problem = f"the task {names[0]!r} is isolated, so its processes need a module to import"
            advice = 'name the app, as in app.worker(module="shop:app"), or use `python -m flowfabric work`'
            raise FlowFabricError(problem, code="config", field="module", advice=advice)
        self._dispatcher.processes().start_first(names)

    # ---- being replaced, under `python -m flowfabric work` ----

    def _make_replaceable(self, *, can_be_killed: bool, restart_pipes: list[int]) -> None:
        """Call it before the worker starts. `wait` then also returns once the process has reached a maximum."""

        def note_spent(reason: str) -> None:
            self._reason_to_replace = reason
            self._wakeups.put(None)

        self._leases.is_supervised = can_be_killed
        self._leases.restart_pipes = restart_pipes
        self._dispatcher.stragglers.max_overdue = 0
        if (options := self._process_options) and (options.max_runs or options.max_memory_bytes):
            self._dispatcher.recycle(options, note_spent)

    def _share_probe_state(self, state: ProbeState | None) -> None:
        """The supervisor serves the probes in place of this process."""
        self._health_address, self._leases.probe_state = None, state

    def _is_stuck(self) -> bool:
        return self._dispatcher.health.is_stuck

    def _drain(self, on_slow: Callable[[], object], is_replaced: Callable[[], bool]) -> None:
        """Waits for the active runs however long they take, so that no step repeats. Calls `on_slow` after `grace`.

        If no replacement starts then, and the runs only wait for other runs, this process has to claim those itself.
        """
        dispatcher, slow_at = self._dispatcher, time.monotonic() + self._grace_s
        resume_at = math.inf
        while not (self._is_terminated or self._is_stuck()):
            if time.monotonic() >= resume_at and dispatcher.is_waiting_for_other_runs() and not is_replaced():
                dispatcher.resume_claiming()
                dispatcher.wait_until_idle(SIGNAL_CHECK_S)
                continue
            dispatcher.stop_claiming(RELEASE_S)
            if not dispatcher.wait_until_idle(SIGNAL_CHECK_S):
                return
            if time.monotonic() >= slow_at:
                slow_at, resume_at = math.inf, time.monotonic() + SIGNAL_CHECK_S
                on_slow()

    # ---- registering ----

    def _register_unless_unavailable(self) -> None:
        try:
            self._register(self._request_once)
        except FlowFabricError as problem:
            if not is_outage(problem):  # during an outage the worker starts anyway, and registers when it can
                raise

    def _request_once(self, name: str, fields: dict[str, Any]) -> Any:
        return self._asks_once.request("POST", path_of(name), json.dumps(fields).encode())

    def _register(self, request: Callable[[str, dict[str, Any]], Any]) -> None:
        if not self._is_server_supported:
            check_store_format(request("capabilities", {}))
            self._is_server_supported = True
        version = self._tasks.version
        kinds = {self._slots[task.definition.uses_async_slot()] for task in list(self._tasks.values())}
        slots = sum(kind.capacity for kind in kinds)
        leases = self._leases
        place, queues, has_renewer = self._asks_once.place, self._all_queues(), leases.has_renewer
        register(request, leases.worker_id, leases.lease_ms, slots, self._tasks, queues, place, has_renewer=has_renewer)
        if unserved := self._dispatcher.client.unserved_queues:
            unserved.note_worker(list(self._tasks), self._declared_queues())
        if state := leases.probe_state:
            state.note_contact(leases.lease_ms)
            state.set("starting", False)
        self._has_registered = True
        self._registered_version = version

    def _register_again(self) -> None:
        if not self._registration.locked():
            self._registered_version = None
            self._update_soon()

    def _declared_queues(self) -> list[str]:
        return self._queues or [task.definition.queue for task in list(self._tasks.values())]

    def _all_queues(self) -> list[str]:
        return sorted(self._added_queues.union(self._declared_queues())) if self._added_queues else self._queues

    def _add_queue(self, name: str) -> bool:
        """Returns False if the worker already serves the queue."""
        with self._registration:
            if name in self._added_queues or name in self._declared_queues():
                return False
            self._added_queues.add(name)
            self._registered_version = self._claimed_version = None
        self._update()
        return True

    def _update_soon(self) -> None:
        if self._process == os.getpid() and not self._is_update_queued:
            self._is_update_queued = True
            self._dispatcher.pool.run(self._update)

    def _update(self) -> None:
        """Returns once the server knows the app's current tasks, and the worker claims their runs."""
        with self._registration, contextlib.suppress(HungUp):
            self._is_update_queued = False
            version = self._tasks.version
            if self._registered_version != version:
                try:
                    self._register(self._link.request)
                except FlowFabricError as problem:
                    if not self._is_server_supported or problem.code == "old_server":  # each heartbeat checks again
                        log.error("the worker cannot start, so it takes no runs: %s", problem)
                        return
                    self._registered_version = version
                    log.error("cannot register the app's tasks, so their current definitions do not apply: %s", problem)
            if self._claimed_version != version:
                self._claimed_version = version
                self._dispatcher.claim_from(self._all_queues())
