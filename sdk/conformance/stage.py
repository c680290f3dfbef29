"""The processes that a batch of random programs shares: a server, a proxy and the drivers."""

import asyncio
import contextlib
import itertools
import json
import secrets
import sys
import time
from collections.abc import AsyncIterator, Callable, Sequence
from pathlib import Path
from typing import Any

from child_processes import DEADLINE_S, driver_launch, wait_for_exit
from program_generator import TICK_MS
from proxy import CONTENT_LENGTH, Proxy
from world import memory_store_url, start_server

TASKS = ["sequential", "concurrent"]
CONNECTIONS = 4
LEASE_S = 86_400  # longer than all ticks together, so that no lease expires
LEAKED_AFTER_S = 10  # Wine 8 sometimes leaves a socket of a killed process open
RECOVERY_MS = 300_000  # covers the delay after repeated crashes; all recoveries together stay below one tick


class Driver:
    def __init__(self, process: asyncio.subprocess.Process, on_message: Callable[[Driver, Any], None]) -> None:
        self.alive = True
        self._is_stopping = False
        self._process = process
        self._reader = asyncio.create_task(self._read(on_message))

    def send(self, message: dict[str, Any]) -> None:
        assert self._process.stdin
        if self.alive and not self.has_exited:
            self._process.stdin.write(json.dumps(message).encode() + b"\n")

    @property
    def has_exited(self) -> bool:
        return self._process.returncode is not None

    def terminate(self) -> None:
        self._is_stopping = True
        self._process.terminate()

    async def kill(self) -> None:
        """Returns after the last message that the driver wrote has been handled."""
        self.alive = False
        with contextlib.suppress(ProcessLookupError):
            self._process.kill()
        try:
            await asyncio.wait_for(asyncio.gather(self._process.wait(), self._reader), DEADLINE_S)
        except TimeoutError:
            raise RuntimeError("The killed driver's output is still open. Is one of its subprocesses alive?") from None

    def check(self) -> None:
        if self.alive and not self._is_stopping and self._reader.done():
            self._reader.result()
            raise RuntimeError("The driver exited unexpectedly.")

    async def _read(self, on_message: Callable[[Driver, Any], None]) -> None:
        assert self._process.stdout
        async for line in self._process.stdout:
            if line.startswith(b"{"):
                on_message(self, json.loads(line))
            else:
                sys.stderr.buffer.write(line)


class Stage:
    def __init__(
        self, folder: Path, commands: Sequence[list[str]], slots: int, has_test_clock: bool = True, store_url: str = ""
    ) -> None:
        self.listeners: dict[str, Callable[[Driver, Any], None]] = {}  # by program
        self.drivers: list[Driver] = []
        self.proxy = Proxy()
        self.progressed_at = time.monotonic()
        self.is_starting = True  # no driver has written a message since the last one was started
        self._commands = itertools.cycle(commands)
        self._slots = slots
        self._token = secrets.token_hex(16)
        settings = {"FF_API_TOKEN": self._token, "FF_DEV_MODE": "1"}
        if has_test_clock:
            settings["FF_TEST_CLOCK"] = "1"
        self.folder = folder
        self._log = folder / "log"
        server = start_server(store_url or memory_store_url(), self._log, settings)
        self._server, self.proxy.server = server.process, server.port
        self._connections: asyncio.Queue[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = asyncio.Queue()
        self._clock = asyncio.Lock()
        self._waiting_for_tick = 0
        self._ticked = asyncio.Event()
        self._protected = 0
        self._not_killing = asyncio.Event()
        self._not_killing.set()

    async def __aenter__(self) -> Stage:
        for _ in range(CONNECTIONS):
            self._connections.put_nowait(await asyncio.open_connection("127.0.0.1", self.proxy.server))
        return self

    async def __aexit__(self, *_: object) -> None:
        self.proxy.plan = lambda _operation: None
        try:
            await asyncio.gather(*(driver.kill() for driver in self.drivers))
        finally:
            while not self._connections.empty():
                self._connections.get_nowait()[1].close()
            self.proxy.close()
            is_killed = sys.platform == "win32" and self._server.poll() is None  # Windows has no SIGTERM
            self._server.terminate()
            status = wait_for_exit(self._server)
        if status and not is_killed:
            raise RuntimeError(f"The server exited with status {status}:\n{self._log.read_text()}")

    async def start_driver(self, through_proxy: bool, variables: dict[str, str] | None = None) -> None:
        url = f"http://127.0.0.1:{self.proxy.port if through_proxy else self.proxy.server}"
        settings = {"FF_URL": url, "FF_API_TOKEN": self._token, "LEASE_S": str(LEASE_S), "SLOTS": str(self._slots)}
        pipe = asyncio.subprocess.PIPE
        command, environment = driver_launch(next(self._commands), settings | (variables or {}))
        process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, env=environment)
        self.is_starting = True
        self.drivers.append(Driver(process, self._dispatch))

    def _dispatch(self, driver: Driver, message: Any) -> None:
        if self.is_starting:
            self.is_starting, self.progressed_at = False, time.monotonic()
        self.listeners[message.get("program", "")](driver, message)

    def check_processes(self) -> None:
        for driver in self.drivers:
            driver.check()

    async def request(self, path: str, body: Any = None) -> Any:
        """A POST, or a GET if there is no body. It bypasses the proxy."""
        content = b"" if body is None else json.dumps(body).encode()
        method = "POST" if content else "GET"
        head = (
            f"{method} /v1/{path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(content)}\r\n"
            f"Authorization: Bearer {self._token}\r\nContent-Type: application/json\r\n\r\n"
        )
        reader, writer = await self._connections.get()
        try:
            if reader.at_eof():  # the server closes idle connections
                writer.close()
                reader, writer = await asyncio.open_connection("127.0.0.1", self.proxy.server)
            writer.write(head.encode() + content)
            headers, response = await read_response(reader)
        finally:
            self._connections.put_nowait((reader, writer))
        if not headers.startswith(b"HTTP/1.1 2"):
            raise RequestFailed(f"{path}: {response}")
        return response

    # ---- the clock ----

    async def wait_for_tick(self) -> None:
        self._waiting_for_tick += 1
        await self._ticked.wait()

    async def tick_if_all_wait(self, programs: int) -> None:
        """The clock moves only when every unfinished program is ready for it, so load can't reorder events."""
        if programs and self._waiting_for_tick == programs:
            await self.advance(TICK_MS)
            self._waiting_for_tick = 0
            self._ticked.set()
            self._ticked = asyncio.Event()

    async def advance(self, duration_ms: int) -> None:
        async with self._clock:
            await self.request("ops/advance_clock", {"by_ms": duration_ms, "has_wait_ms": True, "wait_ms": 0})
        self.progressed_at = time.monotonic()

    # ---- kills ----

    @contextlib.asynccontextmanager
    async def without_kills(self) -> AsyncIterator[None]:
        await self._not_killing.wait()
        self._protected += 1
        try:
            yield
        finally:
            self._protected -= 1

    async def replace_driver(self) -> None:
        """Kills the driver, makes its runs claimable and starts the next driver."""
        self._not_killing.clear()
        while self._protected:
            await asyncio.sleep(0.005)
        await self.drivers[-1].kill()
        leaked_at = time.monotonic() + LEAKED_AFTER_S
        while self.proxy.connections:  # the server may still be handling the driver's last requests
            if sys.platform == "win32" and time.monotonic() > leaked_at:
                self.proxy.close_clients()
            await asyncio.sleep(0.005)
        for worker in self.proxy.workers:
            await self.request("worker/leave", {"worker": worker, "crashed": True})
        await self.advance(RECOVERY_MS)
        await self._end_isolation()
        await self.start_driver(through_proxy=True)
        self._not_killing.set()

    async def _end_isolation(self) -> None:
        """After a crash, runs resume one at a time, so one that waits for a tick would block the rest forever.

        Claiming a run and releasing it again ends its isolation.
        """
        worker = {"worker": f"harness/{len(self.drivers)}"}
        terms = {"lease_ms": LEASE_S * 1000, "max": 1000, "idle": True, "queues": TASKS, "tasks": TASKS}
        leases: list[str] = []
        for claim in itertools.count():
            runs = (await self.request("worker/claim", worker | terms | {"request_id": str(claim)})).get("runs")
            if not runs:
                break
            leases += [run["lease"] for run in runs]
            self.progressed_at = time.monotonic()
        while leases:
            commands, leases = [{"type": "release", "lease": lease} for lease in leases[:1000]], leases[1000:]
            await self.request("worker/commands", worker | {"commands": commands})


async def read_response(reader: asyncio.StreamReader) -> tuple[bytes, Any]:
    async with asyncio.timeout(DEADLINE_S):
        headers = await reader.readuntil(b"\r\n\r\n")
        length = CONTENT_LENGTH.search(headers)
        assert length, headers
        return headers, json.loads(await reader.readexactly(int(length[1])))


class RequestFailed(Exception):
    pass
