"""What a check can do with a saga driver: build a saga, submit it, disturb it and wait for its effects."""

import argparse
import asyncio
import itertools
import json
import re
import tempfile
import time
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ledger import Ledger
from run import split_commands
from saga_generator import Block, Node, walk
from saga_programs import FINAL_STATUSES, SLOTS, is_mail_idle, submission, wait_for_driver
from seeded_options import ABANDONS_HELP, PATIENCE_S
from stage import RequestFailed, Stage

HOUR_MS = 3_600_000
BACKOFF_MS = 60_000  # more than any first retry delay
BULK_RETRY: dict[str, object] = {"skip_replaced": True}  # as from `ff retry` with a filter
# The status of a run at each wait that `Play.answer` ends.
WAITS = dict.fromkeys(["signal", "listen", "request", "receive"], "awaiting_signal") | {"approval": "awaiting_approval"}
ENTRIES_SHOWN = 60
LAST_ROW = "last"  # the harness's own letter


def effect(name: str, **fields: Any) -> Node:
    return {"op": "effect", "id": name, "ms": 0, "retries": 0, "failures": 0, "at_most_once": False, **fields}


def saga(name: str, *body: Node, eager: bool = False) -> Node:
    return {"op": "saga", "id": name, "eager": eager, "marked": False, "body": body}


def signal(name: str, **fields: Any) -> Node:
    return {"op": "signal", "id": name, "name": name, **fields}


def parallel(*branches: Block, join: str = "fail_fast") -> Node:
    return {"op": "parallel", "id": "parallel", "join": join, "branches": branches}


def child(name: str, *body: Node) -> Node:
    return {"op": "children", "id": name, "branches": [[saga(f"{name} saga", *body)]]}


def catch(*body: Node) -> Node:
    return {"op": "catch", "id": "catch", "body": body}


def throw(attempts: int = 1) -> Node:
    return {"op": "throw", "id": "throw", "attempts": attempts}


def send(*rows: str, via: str = "submit", **fields: Any) -> Node:
    return {"op": "send", "id": f"send {rows[0]}", "via": via, "rows": rows, **fields}


def sleep(name: str, ms: int = HOUR_MS) -> Node:
    return {"op": "sleep", "id": name, "ms": ms}


def branches_of(*names: str, inner: Callable[[str], Block] = lambda name: [effect(name)]) -> list[Block]:
    """The inputs of children, each of which returns its name."""
    return [[saga(name, *inner(name))] for name in names]


def group(branches: list[Block], **fields: Any) -> Node:
    return {"op": "children", "id": "children", "branches": branches, "varies": True, **fields}


def undo(name: str, **fields: Any) -> Node:
    return {"op": "effect", "id": name, "undo_failures": 0, **fields}


class Mismatch(Exception):
    pass


def expect(actual: object, expected: object) -> None:
    if actual != expected:
        raise Mismatch(f"expected {expected!r}, got {actual!r}")


def summarize(run: dict[str, Any]) -> str:
    return f"{run['status']} {run.get('reason') or run.get('error', '')}".rstrip()


class Play:
    """One run of one row. The server's clock stands still unless the row moves it."""

    def __init__(self, stage: Stage, ledger: Ledger, program: str, task: str, patience_s: float) -> None:
        self.stage, self.program, self.task = stage, program, task
        self.entries = ledger.entries[program]
        self.run = ""
        self.abandons_branches = False
        self._ledger = ledger
        self._patience_s = patience_s

    async def submit(
        self, *body: Node, holding: Sequence[str] = (), eager: bool = False, undos: Sequence[Node] = (), **fields: Any
    ) -> None:
        """The steps in `holding` don't return until they are released."""
        for step in holding:
            self.hold(step)
        for node, _ in walk(list(body)):
            if node.get("varies"):
                self.change(node)
        run = submission(self.task, self.program, [saga("top", *body, eager=eager) | {"undos": undos}]) | fields
        self.run = (await self.stage.request("runs", run))["id"]

    def change(self, node: Node, **fields: Any) -> None:
        """Later invocations see these fields in a node that has `varies`."""
        draft = self._gate("draft")
        draft.write_text(json.dumps(fields))
        draft.replace(self._gate(f"{node['id']}.json"))

    def hold(self, step: str) -> None:
        self._gate(step).touch()

    def release(self, step: str) -> None:
        self._gate(step).unlink()

    def _gate(self, step: str) -> Path:
        return Path(f"{self._ledger.path}.{self.program}.{step}")

    async def cancel(self) -> None:
        await self.stage.request(f"runs/{self.run}/cancel", {"reason": "not needed", "ask": True})

    async def signal(self, name: str) -> None:
        await self.post(f"signals/{name}", 1)

    async def resume(self, name: str) -> None:
        """Sends the signal once the run is suspended at its wait, so that the function is replayed."""
        await self.lists(name)
        await self.reaches("awaiting_signal")
        await self.signal(name)

    async def answer(self, op: str, name: str) -> None:
        if op == "approval":
            await self.post("approve", {"name": name})
        elif op == "listen":
            await self.stage.request("publish", {"name": name, "subject": self.program, "value": 1})
        elif op == "request":
            expect((await self.post(f"requests/{name}?wait={int(self._patience_s)}s", 1)).get("value"), "done")
        else:
            await self.signal(name)

    async def post(self, action: str, body: object) -> Any:
        return await self.stage.request(f"runs/{self.run}/{action}", body)

    async def expect_rejected_retry(self, **options: object) -> None:
        try:
            await self.post("retry", options)
        except RequestFailed:
            return
        raise Mismatch(f"the server accepted a retry with {options}")

    async def describe(self, run: str = "") -> dict[str, Any]:
        return dict(await self.stage.request(f"runs/{run or self.run}"))

    def results(self, node: Node) -> list[Any]:
        """What the node returned in each invocation."""
        self._ledger.read()
        return [entry["value"] for entry in self.entries if (entry["event"], entry["id"]) == ("result", node["id"])]

    def ids(self, event: str) -> list[str]:
        self._ledger.read()
        return [entry["id"] for entry in self.entries if entry["event"] == event]

    def format_ledger(self) -> str:
        self._ledger.read()
        return ", ".join(f"{entry['event']} {entry['id']}" for entry in self.entries[-ENTRIES_SHOWN:])

    def run_of(self, top: str) -> str:
        return str(next(entry["run"] for entry in self.entries if entry["top"] == top))

    async def status(self, run: str = "") -> str:
        return str((await self.stage.request(f"runs/{run or self.run}"))["status"])

    async def steps(self, run: str = "") -> dict[str, str]:
        page = await self.stage.request(f"runs/{run or self.run}/steps")
        return {step["name"]: step["status"] for step in page["steps"]}

    async def until(self, description: str, condition: Callable[[], Awaitable[bool]]) -> None:
        deadline, delay_s = time.monotonic() + self._patience_s, 0.01
        while not await condition():
            if time.monotonic() > deadline:
                raise Mismatch(f"still waiting for {description}; the run is {summarize(await self.describe())}")
            await asyncio.sleep(delay_s)
            delay_s = min(2 * delay_s, 0.3)

    async def records(self, event: str, *ids: str) -> None:
        async def has_entries() -> bool:
            return set(ids) <= set(self.ids(event))

        await self.until(f"{event} of {ids}", has_entries)

    async def lists(self, step: str, status: str | None = None, run: str = "") -> None:
        async def is_listed() -> bool:
            steps = await self.steps(run)
            return step in steps and status in (None, steps[step])

        await self.until(f"the step {step} to be {status or 'listed'}", is_listed)

    async def reaches(self, status: str, run: str = "") -> None:
        async def has_settled() -> bool:
            return await self.status(run) in (status, *FINAL_STATUSES)

        await self.until(f"the status {status}", has_settled)
        await self._expect_status(status, run)

    async def _expect_status(self, status: str, run: str) -> None:
        description = await self.describe(run)
        if description["status"] != status:
            raise Mismatch(f"expected {status!r}, but the run is {summarize(description)}")

    async def pass_hours(self, hours: int) -> None:
        """Keeps the workers registered, because their own heartbeats follow the real clock and are hours away."""
        for _ in range(hours):
            for worker in (await self.stage.request("ops/list_workers", {}))["workers"]:
                await self.stage.request("worker/heartbeat", {"worker": worker["worker_instance_id"], "leases": []})
            await self.stage.advance(HOUR_MS)

    async def elapses_until(self, status: str, run: str = "", step_ms: int = BACKOFF_MS) -> None:
        """Moves the clock while the run waits for a backoff."""

        async def has_settled() -> bool:
            if (current := await self.status(run)) not in (status, *FINAL_STATUSES):
                await self.stage.advance(step_ms)
            return current in (status, *FINAL_STATUSES)

        await self.until(f"the status {status}", has_settled)
        await self._expect_status(status, run)

    async def handler(self) -> str:
        """Returns the ID of the run's newest failure handler."""
        handlers: list[str] = []

        async def has_handler() -> bool:
            runs = (await self.stage.request(f"runs?parent={self.run}"))["runs"]
            handlers.extend(run["id"] for run in runs if run["task"].endswith(".after_failure"))
            return bool(handlers)

        await self.until("the failure handler", has_handler)
        return handlers[0]

    async def delivers(self, *rows: str, via: str = "submit") -> None:
        """Checks all of the program's mail, after a letter of the harness has taken the same route behind it."""
        letter = {"program": self.program, "row": LAST_ROW}
        if via.startswith("signal"):
            await self.stage.request(f"runs/{self.program}/signals/mail", letter)
        elif via == "publish":
            await self.stage.request("publish", {"name": "mail.requested", "value": letter})
        else:
            await self.stage.request("runs", {"task": "mail", "input": letter})
        await self.records("deliver", LAST_ROW)

        async def is_delivered() -> bool:
            return await is_mail_idle(self.stage) and len(self.ids("deliver")) > len(rows)

        await self.until(f"the mail {rows}", is_delivered)
        expect(sorted(self.ids("deliver")), sorted([*rows, LAST_ROW]))

    async def ends(self, status: str, *calls: str) -> None:
        """`calls` are all the calls of step functions, in any order."""
        await self.reaches(status)
        expect(sorted(self.ids("start")), sorted(calls))


Check = Callable[..., Awaitable[None]]


class Row(NamedTuple):
    name: str
    check: Callable[[Play], Awaitable[None]]
    task: str
    moves_clock: bool


ROWS: list[Row] = []


def row(
    only: str = "", prefix: str = "", moves_clock: bool = False, each: Sequence[str] = ()
) -> Callable[[Check], None]:
    """Runs the check with each task whose name contains `only`. Rows that move the clock run one at a time.

    With `each`, the check runs once for each of its items, and receives the item.
    """
    tasks = [f"{prefix}{style}_{rule}" for style in ("sequential", "concurrent") for rule in ("once", "all")]

    def register(check: Check) -> None:
        for arguments in [[item] for item in each] or [[]]:
            name, bound = " ".join([check.__name__, *arguments]), bind(check, arguments)
            ROWS.extend(Row(name, bound, task, moves_clock) for task in tasks if only in task)

    return register


def bind(check: Check, arguments: list[str]) -> Callable[[Play], Awaitable[None]]:
    return lambda play: check(play, *arguments)


async def passes(row: Row, play: Play) -> bool:
    try:
        await row.check(play)
    except (Mismatch, RequestFailed) as error:
        play.stage.check_processes()
        print(f"failed {row.name} ({row.task}): {error}\n       ledger: {play.format_ledger()}", flush=True)
        return False
    return True


async def check_rows(folder: Path, command: list[str], options: argparse.Namespace) -> bool:
    ledger, programs = Ledger(folder / "ledger"), itertools.count()
    rows = [each for each in ROWS if re.search(options.name, each.name)]

    async def check(row: Row) -> bool:
        play = Play(stage, ledger, f"p{next(programs)}", row.task, options.patience)
        play.abandons_branches = options.abandons_branches
        return await passes(row, play)

    async with Stage(folder, [command], SLOTS) as stage:
        await stage.start_driver(False, {"LEDGER": str(ledger.path)})
        await wait_for_driver(stage, "concurrent_once")
        results = await asyncio.gather(*(check(each) for each in rows if not each.moves_clock))
        results += [await check(each) for each in rows if each.moves_clock]
    print(f"{sum(results)} of {len(results)} checks pass with {' '.join(command)}")
    return bool(results) and all(results)


def check_drivers(description: str | None) -> int:
    """Runs the registered rows with each driver of the command line."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--name", default="", help="run only the rows whose names match this regular expression")
    parser.add_argument("--patience", type=float, default=PATIENCE_S, help="seconds to wait for each expected event")
    parser.add_argument("--abandons-branches", action="store_true", help=ABANDONS_HELP)
    parser.add_argument("drivers", nargs=argparse.REMAINDER, metavar="DRIVER … [-- DRIVER …]")
    options = parser.parse_args()
    if not options.drivers:
        parser.error("pass the command that starts a driver")
    for command in split_commands(options.drivers):
        with tempfile.TemporaryDirectory() as folder:
            if not asyncio.run(check_rows(Path(folder), command, options)):
                return 1
    return 0
