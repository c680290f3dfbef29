#!/usr/bin/env python3
"""Runs seeded random sagas with one or several drivers (README.md). Needs only Python and ff-server."""

import argparse
import asyncio
import contextlib
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from child_processes import DEADLINE_S
from ledger import Audit, Ledger, Observation, Violation
from saga_generator import CANCEL, HASTY, Event, Saga, random_saga, smaller_blocks
from seeded_options import ABANDONS_HELP, FAILURES_SHOWN, PATIENCE_S, parse_options
from stage import RequestFailed, Stage

CONCURRENCY = 100  # programs
BATCH = 1000  # programs that share a server and its drivers
SLOTS = 1000
POLL_S = 0.01
MAX_POLL_S = 0.5
QUIET_S = 0.3  # after this long without a new entry, a program is probably waiting for the next event
MAX_RETRIES = 5
SHRINK_PATIENCE_S = 10.0
SHRINK_COPIES = 6  # of each variant, because a failure can depend on timing
FINAL_STATUSES = ("completed", "failed", "cancelled", "timed_out")


class Result(NamedTuple):
    saga: Saga
    seen: Observation
    violations: list[Violation]


class Stuck(Exception):
    pass


def submission(task: str, program: str, body: object) -> dict[str, object]:
    queue = f"{HASTY}sagas" if task.startswith(HASTY) else "sagas"
    return {"task": task, "queue": queue, "input": {"program": program, "body": body}}


async def wait_for_driver(stage: Stage, task: str) -> None:
    """Returns once a run has completed, so that a slow start doesn't use up the programs' patience."""
    body = [{"op": "saga", "id": "empty", "body": []}]
    run = await stage.request("runs", submission(task, "warm-up", body))
    deadline = time.monotonic() + DEADLINE_S
    while (await stage.request(f"runs/{run['id']}"))["status"] != "completed":
        stage.check_processes()
        if time.monotonic() > deadline:
            raise RuntimeError(f"The driver did not complete a run within {DEADLINE_S} seconds.")
        await asyncio.sleep(10 * POLL_S)


async def is_mail_idle(stage: Stage) -> bool:
    return not (await stage.request("runs?task=mail&status=queued,running&limit=1"))["runs"]


class Performance:
    """Submits one saga, sends its events, retries it if it fails, and collects what the oracle needs."""

    def __init__(self, stage: Stage, ledger: Ledger, saga: Saga, patience_s: float) -> None:
        self.seen = Observation(ledger.entries[str(saga.seed)])
        self._stage = stage
        self._ledger = ledger
        self._saga = saga
        self._patience_s = patience_s
        self._run = ""
        self._cancelled_at: float | None = None

    async def perform(self) -> None:
        saga, seen = self._saga, self.seen
        self._run = (await self._stage.request("runs", submission(saga.task, str(saga.seed), saga.body)))["id"]
        unsent = list(saga.events)
        for _ in range(MAX_RETRIES):
            while unsent and await self._cause(unsent[0]):
                del unsent[0]
            await self._wait_until_finished()
            entries = len(seen.entries)
            if seen.status != "failed" or self._cancelled_at or not await self._post("retry", {}):
                break
            seen.retried_at = entries
        else:
            await self._post("cancel", {})
        self._ledger.read()
        for run_id in {entry["run"] for entry in seen.entries} - {self._run}:  # an asked child may outlive its parent
            await self._wait_for_status(run_id)
        if self._cancelled_at:
            seen.cancel_took_s = time.monotonic() - self._cancelled_at
        await self._wait_for(lambda: all(call.outcome for calls in seen.calls().values() for call in calls))
        await self._wait_for(lambda: set(seen.sent_rows()) <= set(seen.deliveries()))
        while seen.sent_rows() and not await is_mail_idle(self._stage):
            await asyncio.sleep(POLL_S)
        self._ledger.read()
        for run_id in {entry["run"] for entry in seen.entries if entry["event"] == "start"}:
            steps = (await self._stage.request(f"runs/{run_id}/steps"))["steps"]
            seen.steps |= {step["name"]: step["status"] for step in steps}

    async def _cause(self, event: Event) -> bool:
        """Returns False if the run has finished."""
        entries = self.seen.entries
        if event.entries:
            await self._wait_for(lambda: bool(entries))
        wanted = len(entries) + event.entries - 1
        while len(entries) < wanted and await self._next_entry(QUIET_S):
            pass
        await asyncio.sleep(event.delay_ms / 1000)
        if event.name != CANCEL:
            return await self._post(f"signals/{event.name}", 1)
        self._cancelled_at = time.monotonic()
        return await self._post("cancel", {"reason": "not needed", "ask": True})

    async def _post(self, action: str, body: object) -> bool:
        with contextlib.suppress(RequestFailed):  # the run has finished, or a retry would have to repeat steps
            await self._stage.request(f"runs/{self._run}/{action}", body)
            return True
        return False

    async def _wait_until_finished(self) -> None:
        self.seen.status = await self._wait_for_status(self._run)

    async def _wait_for_status(self, run_id: str) -> str:
        delays_s = self._delays_s()
        while (status := (await self._stage.request(f"runs/{run_id}"))["status"]) not in FINAL_STATUSES:
            if run_id == self._run:
                self.seen.status = status
            await asyncio.sleep(next(delays_s))
        self._ledger.read()
        return str(status)

    async def _wait_for(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + self._patience_s
        while not condition():
            if time.monotonic() > deadline:
                raise Stuck
            await self._next_entry(MAX_POLL_S)

    async def _next_entry(self, timeout_s: float) -> bool:
        known, changed = len(self.seen.entries), self._ledger.changed[str(self._saga.seed)]
        changed.clear()
        timer = asyncio.get_running_loop().call_later(timeout_s, changed.set)
        await changed.wait()
        timer.cancel()
        return len(self.seen.entries) > known

    def _delays_s(self) -> Iterator[float]:
        deadline, delay_s = time.monotonic() + self._patience_s, 20 * POLL_S
        while time.monotonic() < deadline:
            yield delay_s
            delay_s = min(2 * delay_s, MAX_POLL_S)
        raise Stuck


class Suite:
    def __init__(self, commands: Sequence[list[str]], patience_s: float = PATIENCE_S, abandons: bool = False) -> None:
        self.counts: Counter[str] = Counter()
        self._commands = commands
        self._abandons_branches = abandons
        self._patience_s = patience_s

    def run(self, sagas: Sequence[Saga]) -> list[Result]:
        """Returns the programs that failed."""
        with tempfile.TemporaryDirectory() as folder:
            return asyncio.run(self._run(Path(folder), sagas))

    def shrink(self, failed: Result) -> Result:
        """Returns the smallest variant found that fails in the same way."""
        kind, self._patience_s = failed.violations[0].kind, SHRINK_PATIENCE_S
        while kind != "stuck" and (bodies := list(smaller_blocks(failed.saga.body))):
            variants = [failed.saga._replace(seed=i, body=body) for i, body in enumerate(bodies * SHRINK_COPIES)]
            similar = [each for each in self.run(variants) if each.violations[0].kind == kind]
            if not similar:
                break
            failed = min(similar, key=lambda each: len(str(each.saga.body)))
        return failed

    async def _run(self, folder: Path, sagas: Sequence[Saga]) -> list[Result]:
        ledger, remaining = Ledger(folder / "ledger"), iter(sagas)
        failed: list[Result] = []

        async def perform_remaining() -> None:
            for saga in remaining:
                result = await self._perform(stage, ledger, saga)
                if result.violations:
                    failed.append(result)

        async with Stage(folder, self._commands, SLOTS, has_test_clock=False) as stage:
            for _ in self._commands:
                await stage.start_driver(False, {"LEDGER": str(folder / "ledger")})
            await wait_for_driver(stage, sagas[0].task)
            performing = asyncio.gather(*(perform_remaining() for _ in range(CONCURRENCY)))
            while not performing.done():
                await asyncio.sleep(POLL_S)
                stage.check_processes()
                ledger.read()
            performing.result()
        return failed

    async def _perform(self, stage: Stage, ledger: Ledger, saga: Saga) -> Result:
        performance = Performance(stage, ledger, saga, self._patience_s)
        seen = performance.seen
        try:
            await performance.perform()
        except Stuck:
            return Result(saga, seen, [Violation("stuck", "the run", f"is {seen.status or 'not started'}")])
        audit = Audit(saga, seen, self._abandons_branches)
        violations = list(audit.violations())
        self.counts.update({**audit.counts, seen.status: 1, "retried": seen.retried_at > 0})
        return Result(saga, seen, violations)


def describe(result: Result) -> str:
    return f"seed {result.saga.seed}: {'; '.join(map(str, result.violations))}"


def explain(result: Result) -> str:
    entries = ", ".join(f"{entry['event']} {entry['id']}" for entry in result.seen.entries)
    ending = f"steps:  {result.seen.steps}\nstatus: {result.seen.status}\nbroken: {result.violations[0]}"
    return f"{result.saga}\nledger: {entries}\n{ending}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cancellation", choices=("once", "all"), help="use only this value of the task option")
    parser.add_argument("--abandons-branches", action="store_true", help=ABANDONS_HELP)
    options = parse_options(parser)
    cancellations = [options.cancellation] if options.cancellation else ["once", "all"]
    suite = Suite(options.commands, options.patience, options.abandons_branches)
    for start in range(0, options.count, BATCH):
        batch = [random_saga(seed, cancellations) for seed in options.seeds[start : start + BATCH]]
        if failed := sorted(suite.run(batch), key=lambda result: len(result.seen.entries)):
            print(f"cases: {start + len(batch)} tried, {len(failed)} failed")
            print(*map(describe, failed[:FAILURES_SHOWN]), sep="\n", flush=True)
            smallest = failed[0] if options.no_shrink else suite.shrink(failed[0])
            print(f"\nSmallest failing program, from seed {failed[0].saga.seed}\n{explain(smallest)}")
            return 1
        summary = ", ".join(f"{count} {name}" for name, count in sorted(suite.counts.items()))
        print(f"ok     {start + len(batch)} programs: {summary}", flush=True)
    print(f"cases: {options.count} tried, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
