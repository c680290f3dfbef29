"""The rules of worker_rules.py for liveness and readiness probes."""

import asyncio
import contextlib
import http.client
import json
import socket
import sys
from collections.abc import AsyncIterator

from proxy import Fault
from rule_case import Case, rule, rule_for, step
from saga_play import expect
from stage import Driver


class Probes:
    def __init__(self, case: Case, port: int) -> None:
        self._case = case
        self._port = port

    def get(self, path: str) -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self._port, timeout=120)) as connection:
            try:
                connection.request("GET", path)
            except ConnectionRefusedError:
                return 0, "closed"
            response = connection.getresponse()
            body = json.load(response)
        return response.status, body.get("reason", body["status"])

    async def reach(self, state: str) -> None:
        readiness = 200 if state == "ready" else 503, state
        wanted = readiness, readiness if state == "frozen" else (200, "ok")
        await self._case.until(
            f"the probes are {wanted}", lambda: (self.get("/readyz"), self.get("/healthz")) == wanted
        )


def fail_requests(case: Case, status: int | None) -> None:
    case.stage.proxy.plan = lambda _operation: Fault(status, after_server=False) if status else None


@contextlib.asynccontextmanager
async def probed_worker(case: Case) -> AsyncIterator[tuple[Driver, Probes]]:
    case.moves_clock = False  # so that no lease expires
    with socket.socket() as reservation:
        reservation.bind(("127.0.0.1", 0))
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        port = reservation.getsockname()[1]
        if sys.platform != "linux":  # only Linux lets the worker listen on a port that is reserved like this
            reservation.close()
        try:
            worker = await case.start_worker(slots=1, LEASE_S="2", FF_WORKER_HEALTH_ADDR=f"127.0.0.1:{port}")
            yield worker, Probes(case, port)
        finally:
            fail_requests(case, None)


@rule
async def probes_report_why_a_live_worker_is_not_ready(case: Case) -> None:
    fail_requests(case, 503)
    async with probed_worker(case) as (worker, probes):
        await probes.reach("starting")
        fail_requests(case, None)
        await case.submit(step("a"))
        call = await case.call("a")
        for status, state in (None, "ready"), (503, "server"), (401, "unauthorized"), (None, "ready"):
            fail_requests(case, status)
            await probes.reach(state)
        worker.terminate()
        await probes.reach("draining")
        call.answer()
        await case.until("the worker exits", lambda: worker.has_exited)
        expect(probes.get("/healthz"), (0, "closed"))


@rule_for("freezing")
async def probes_fail_only_if_a_blocking_step_is_overdue(case: Case) -> None:
    async with probed_worker(case) as (_, probes):
        await case.submit(step("patient", freeze=True), step("overdue", freeze=True, timeout_ms=3000))
        call = await case.call("patient")
        await asyncio.sleep(3)  # longer than the lease
        await probes.reach("ready")
        call.answer()
        call = await case.call("overdue")
        await probes.reach("frozen")
        await case.post("cancel")
        call.answer()
        await probes.reach("ready")
