"""A small process that sends a worker's heartbeats, whatever its tasks do, and reports its death or freeze at once.

It reads one line of JSON that describes the worker, its list of leases (lease_file.py) and its table of running steps
(running_steps.py). It prints a line whenever the worker must register again.
"""

import contextlib
import json
import os
import select
import signal
import socket
import struct
import sys
import threading
import time
import types
from collections.abc import Callable
from pathlib import Path
from typing import Any

if __name__ == "__main__":  # skips everything that the package imports
    package = types.ModuleType("flowfabric")
    package.__path__ = [str(Path(__file__).parents[1])]
    sys.modules["flowfabric"] = package

from flowfabric._transport.responses import is_denied, is_outage
from flowfabric.errors import FlowFabricError
from flowfabric.runtime.liveness.lease_file import read_leases
from flowfabric.runtime.liveness.probes import ProbeServer, ProbeState
from flowfabric.runtime.liveness.running_steps import FROZEN, PULSE, Start, map_table, read_starts
from flowfabric.runtime.liveness.unconfirmed import read_unconfirmed

RETRY_S = 0.1  # after a failed heartbeat. It doubles while the token is rejected, up to the usual interval.
CHECK_S = 0.25  # for running steps, and for the death of a worker whose forks keep the pipe open
LONG_STEP_S = 1.0  # a shorter step is not worth a write
EARLY_HEARTBEAT_S = 1.0  # the least time between two heartbeats that report steps early
KILL_AFTER_S = 1.0  # past a timeout, if the worker is too busy to kill the isolated process itself
# Ends a frozen worker without a core dump, and tells its supervisor why. On Windows, this is the exit status.
FROZEN_SIGNAL: int = getattr(signal, "SIGVTALRM", 75)
BUSY_STEP_LEASES = 20  # how many lease durations a step may block the worker while only other runs are overdue
MIN_TIMEOUT_S = 2.0
MAX_TIMEOUT_S = 30.0  # limits the number of unanswered heartbeats
MAX_LEASES = 10_000  # in one heartbeat
MAX_COMMANDS = 1000  # in one request


class Renewer:
    _probes: ProbeState | None = None
    _probe_server: ProbeServer | None = None

    def __init__(self, terms: dict[str, Any], register_again: Callable[[], None], probes: ProbeState | None) -> None:
        from flowfabric._embedded.location import place_from
        from flowfabric._transport.client import Client

        self._terms = terms
        self._interval_s = terms["lease_ms"] / 3000
        # A request that hangs must not use up the lease.
        timeout_s = min(max(self._interval_s, MIN_TIMEOUT_S), MAX_TIMEOUT_S)
        self._client = Client(place_from(terms["place"]), patience_s=0, timeout_s=timeout_s)
        self._register_again = register_again
        self._table = map_table(terms["steps"])
        self._reported: set[Start] = set()
        self._probes = probes
        if probes and "listener" in terms:
            self._probe_server = ProbeServer(socket.socket(fileno=terms["listener"]), probes.read)

    def close(self) -> None:
        self._client.close()

    def renew(self, sleep_while_needed: Callable[[float], bool]) -> None:
        due = 0.0  # starting this process may already have used up part of a lease
        earliest = 0.0
        backoff_s = RETRY_S
        while sleep_while_needed(min(max(0, due - time.monotonic()), CHECK_S)):
            now = time.monotonic()
            if self._table[FROZEN]:
                due = now + CHECK_S
                continue
            steps = self._running_steps()
            self._reported.intersection_update(steps)
            unreported = [step for step in steps if now - step.began >= LONG_STEP_S and step not in self._reported]
            if now >= due or (unreported and now >= earliest):
                earliest = now + EARLY_HEARTBEAT_S
                try:
                    self._send_heartbeat(unreported)
                    self._reported.update(unreported)
                    due, backoff_s = now + self._interval_s, RETRY_S
                    if self._probes:
                        self._probes.note_contact(self._terms["lease_ms"])
                except FlowFabricError as problem:
                    if self._probes:
                        self._probes.set("unauthorized", is_denied(problem))
                    backoff_s = min(2 * backoff_s, self._interval_s) if is_denied(problem) else RETRY_S
                    due = time.monotonic() + backoff_s
                    earliest = max(earliest, due)

    def watch(self, sleep_while_worker_lives: Callable[[float], bool]) -> None:
        """Reports the worker's freeze or death. This has its own thread, because a heartbeat can hang."""
        pulse, unresponsive_s = self._table[PULSE], 0.0
        killed: set[Start] = set()
        while sleep_while_worker_lives(CHECK_S):
            if self._probes:
                self._probes.set("frozen", self._is_frozen(unresponsive_s))
            if pulse != self._table[PULSE]:
                pulse, unresponsive_s = self._table[PULSE], 0.0
                if self._table[FROZEN]:
                    self._table[FROZEN] = 0
                    self._register_again()
                continue
            unresponsive_s += CHECK_S  # unlike a clock, this stops while the whole container is paused
            now = time.monotonic()
            starts = read_starts(self._table)
            overdue = [start for start in starts if now > start.deadline]
            for start in overdue:
                if start.pid and now > start.deadline + KILL_AFTER_S and start not in killed:
                    killed.add(start)
                    kill_processes([start])
            leases = {start.lease for start in overdue}
            if leases and unresponsive_s >= self._freeze_limit_s(starts, leases) and not self._table[FROZEN]:
                self._give_up(leases)
        kill_processes(read_starts(self._table))
        if not self._table[FROZEN]:
            self._send_unconfirmed()
            with contextlib.suppress(FlowFabricError):  # then the leases expire
                self._request("leave", self._running_steps(), crashed=True)

    def _is_frozen(self, unresponsive_s: float) -> bool:
        """A run may block the worker until it is overdue. Any other code may do so for one lease."""
        if unresponsive_s * 1000 < self._terms["lease_ms"]:
            return False
        with contextlib.suppress(OSError):  # Windows deletes the file when the worker exits
            return bool(self._table[FROZEN]) or not (read_starts(self._table) or read_leases(self._terms["file"]))
        return False

    def _freeze_limit_s(self, starts: list[Start], overdue: set[str]) -> float:
        """The call that started last is probably the one that blocks. If its run is not overdue, it may be slow."""
        latest = max(starts, key=lambda start: (not start.pid, start.began))
        is_busy = not latest.pid and latest.lease not in overdue
        return float(self._terms["lease_ms"]) / 1000 * (BUSY_STEP_LEASES if is_busy else 1)

    def _give_up(self, overdue: set[str]) -> None:
        self._table[FROZEN] = 1
        pid = self._terms["pid"]
        with contextlib.suppress(OSError):
            advice = 'Use isolation="process" for tasks that can hold the GIL or block the event loop.'
            line = f"flowfabric: worker {pid} is frozen past a timeout, and gives up its runs. {advice}\n"
            os.write(2, line.encode())
        steps = self._running_steps()
        kill_processes(read_starts(self._table))
        self._send_unconfirmed()
        with contextlib.suppress(FlowFabricError):  # then the leases expire
            self._request("leave", steps, frozen=True, overdue=[*overdue])
        pipes = self._terms.get("restart_pipes")
        if pipes and not has_stop_signal(pipes[1]):
            if self._probe_server:
                self._probe_server.close()  # the restarted worker needs the port
            with contextlib.suppress(OSError):
                os.write(pipes[0], b"r")
        elif pipes or self._terms.get("is_supervised"):
            with contextlib.suppress(OSError):
                os.kill(pid, FROZEN_SIGNAL)
                if sys.platform != "win32":
                    os.kill(pid, signal.SIGCONT)

    def _send_unconfirmed(self) -> None:
        """The lines before a crash are the ones that people need. The server stores a repeated line once."""
        with contextlib.suppress(FlowFabricError, ValueError, struct.error):  # a frozen worker may resume and write
            commands = [json.loads(text) for text in read_unconfirmed(self._table)]
            for first in range(0, len(commands), MAX_COMMANDS):
                batch = commands[first : first + MAX_COMMANDS]
                self._request("commands", [], protocol=self._terms["protocol"], commands=batch)

    def _running_steps(self) -> list[Start]:
        return [start for start in read_starts(self._table) if start.name]

    def _send_heartbeat(self, steps: list[Start]) -> None:
        try:
            leases = read_leases(self._terms["file"])
        except OSError:  # Windows deletes the file when the worker exits
            return
        for first in range(0, max(1, len(leases)), MAX_LEASES):
            fields = {"lease_ms": self._terms["lease_ms"], "leases": leases[first : first + MAX_LEASES]}
            if self._request("heartbeat", [] if first else steps, **fields).get("register"):
                self._register_again()

    def _request(self, name: str, steps: list[Start], **fields: Any) -> Any:
        fields["worker"] = self._terms["worker"]
        running = {"running": [step.fields() for step in steps]} if steps else {}
        try:
            return self._post(name, fields | running)
        except FlowFabricError as problem:
            if not running or is_outage(problem):
                raise
        return self._post(name, fields)  # a proxy may limit the size, and the leases matter more

    def _post(self, name: str, fields: dict[str, Any]) -> Any:
        from flowfabric._embedded.location import Url
        from flowfabric._transport.resend import post_until_response

        path, body = f"/v1/worker/{name}", json.dumps(fields).encode()
        if name == "heartbeat" and isinstance(self._client.place, Url):
            return post_until_response(self._client, path, body)
        return self._client.request("POST", path, body)


def has_stop_signal(pipe: int) -> bool:
    """Whether the worker has caught a signal that asks it to exit. See restarter.py."""
    try:
        return not {signal.SIGTERM, signal.SIGINT}.isdisjoint(os.read(pipe, 1 << 16))
    except BlockingIOError:
        return False


def kill_processes(starts: list[Start]) -> None:
    for pid in {start.pid for start in starts if start.pid}:
        from flowfabric.runtime.isolation.process_tree import kill_tree  # most workers have no isolated processes

        kill_tree(pid)


def watch_input() -> Callable[[float], bool]:
    """Windows cannot select on a pipe. It has no forks either, so the pipe always closes with the worker."""
    closed = threading.Event()

    def read() -> None:
        os.read(0, 1)
        closed.set()

    threading.Thread(target=read, daemon=True).start()
    return lambda seconds: not closed.wait(seconds)


def exit_on_error(arguments: threading.ExceptHookArgs) -> None:
    """The worker then starts a new renewer."""
    threading.__excepthook__(arguments)
    os._exit(1)


def main() -> None:
    line = sys.stdin.readline()
    if not line:  # the worker has just exited
        return
    terms = json.loads(line)

    def sleep_while_worker_lives(seconds: float) -> bool:
        return os.getppid() == terms["pid"] and not select.select([sys.stdin], [], [], seconds)[0]

    def register_again() -> None:
        with contextlib.suppress(BrokenPipeError):
            os.write(1, b"register\n")

    renewer = Renewer(terms, register_again, ProbeState(terms["probe_state"]) if "probe_state" in terms else None)
    sleep = watch_input() if sys.platform == "win32" else sleep_while_worker_lives
    threading.excepthook = exit_on_error
    threading.Thread(target=renewer.renew, args=(sleep,), daemon=True).start()
    renewer.watch(sleep)  # a worker that stops normally kills this process first


if __name__ == "__main__":
    main()
