"""What a rule of worker_rules.py can do: start workers, submit scripts, answer calls and wait for their effects."""

import asyncio
import inspect
import json
import time
import urllib.request
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from proxy import unchanged
from saga_play import Mismatch, expect
from stage import Driver, Stage

HOUR_MS = 3_600_000
QUIET_S = 0.5  # how long something must not happen; on a busy machine the check is only weaker
STEP_TIMEOUT_MS = 1000  # in real time, so no rule requires such a step to succeed
FEATURES = ("isolation", "freezing", "hung_slots", "snooze")  # that an SDK may lack

Entry = dict[str, Any]
Rule = Callable[["Case"], Awaitable[None]]
RULES: dict[Rule, str] = {}  # with the feature that each needs, if any


def rule_for(feature: str) -> Callable[[Rule], Rule]:
    def register(check: Rule) -> Rule:
        RULES[check] = feature
        return check

    return register


rule = rule_for("")


def step(name: str, **options: Any) -> Entry:
    return {"step": name, **options}


def branches(*scripts: list[Entry]) -> Entry:
    return {"all": scripts}


@dataclass
class Call:
    run: str
    name: str
    reply: Path
    pids: list[int]  # of the calling process and its subprocesses
    idempotency_key: str = ""
    is_open: bool = True

    def answer(self, **outcome: Any) -> None:
        if self.is_open:
            self.is_open = False
            draft = self.reply.with_suffix(".draft")
            draft.write_text(json.dumps(outcome or {"value": 1}))
            draft.rename(self.reply)


class Case:
    """One check of one rule. If it starts no worker, its first submission does."""

    def __init__(self, stage: Stage, patience_s: float) -> None:
        self.stage = stage
        self.queue = "rules"
        self.runs: list[str] = []
        self.moves_clock = True
        self._patience_s = patience_s
        self._calls: list[Call] = []
        self._failures: list[dict[str, Any]] = []
        stage.listeners[""] = self._receive

    def _receive(self, _driver: Driver, message: dict[str, Any]) -> None:
        if "call" in message:
            pids, key = message.get("pids", []), message.get("idempotency_key", "")
            self._calls.append(Call(message["run"], message["name"], Path(message["call"]), pids, key))
        else:
            self._failures.append(message)

    @property
    def called(self) -> list[str]:
        return [call.name for call in self._calls if call.run in self.runs]

    @property
    def failures(self) -> list[bool]:
        """For each call of the failure hook, whether it announced a retry."""
        return [failure["will_retry"] for failure in self._failures if failure["run"] in self.runs]

    async def close(self) -> None:
        self.stage.proxy.edit_request = self.stage.proxy.edit_response = unchanged
        for driver in self.stage.drivers:
            await driver.kill()
        for call in self._calls:
            call.answer()

    # ---- workers ----

    async def start_worker(self, grace_ms: int = HOUR_MS, slots: int = 10, **variables: str) -> Driver:
        variables |= {"QUEUE": self.queue, "GRACE_MS": str(grace_ms), "SLOTS": str(slots)}
        await self.stage.start_driver(True, {**variables, "REPLIES": str(self.stage.folder)})
        return self.stage.drivers[-1]

    async def register_successor(self) -> None:
        """Registers a worker that never claims, so a run that is handed over stays queued."""
        tasks = [{"name": name, "queue": self.queue} for name in ("rules", "concurrent_rules")]
        fields = {"protocol": 1, "worker": self.queue, "lease_ms": HOUR_MS, "tasks": tasks}
        await self.stage.request("worker/register", fields)

    async def stop_worker(self, driver: Driver) -> None:
        """Returns once the worker knows which runs it can hand over, because it has asked again."""
        wanted = self.stage.proxy.commands["stopping"] + 3
        driver.terminate()
        await self.until("the worker is stopping", lambda: self.sent("stopping") >= wanted or driver.has_exited)

    def sent(self, command: str) -> int:
        return self.stage.proxy.commands[command]

    # ---- runs; the other methods refer to the first run by default ----

    async def submit(
        self, *script: Entry, task: str = "rules", retries: int = 0, backoff_ms: int = 1, **fields: Any
    ) -> str:
        if not self.stage.drivers:
            await self.start_worker()
        policy = {"retry_policy": {"max_retries": retries, "backoff": {"type": "fixed", "delay_ms": backoff_ms}}}
        policy |= fields.pop("policy", {})
        if any("all" in entry for entry in script):
            task = "concurrent_rules"
        body = {"task": task, "queue": self.queue, "input": {"script": script}, "policy": policy, **fields}
        self.runs.append((await self.stage.request("runs", body))["id"])
        return self.runs[-1]

    def adopt_callers(self, name: str) -> int:
        """Adds the children that have called the name to `runs`, and returns their number."""
        callers = [call.run for call in self._calls if call.name == name]
        self.runs += [run for run in callers if run not in self.runs]
        return len(callers)

    async def post(self, action: str, body: Any = None, run: str = "") -> None:
        await self.stage.request(f"runs/{run or self.runs[0]}/{action}", {} if body is None else body)

    async def status(self, run: str = "") -> str:
        return str((await self.stage.request(f"runs/{run or self.runs[0]}"))["status"])

    async def steps(self, run: str = "") -> dict[str, str]:
        page = await self.stage.request(f"runs/{run or self.runs[0]}/steps")
        return {step["name"]: step["status"] for step in page["steps"]}

    async def stream(self) -> str:
        """The server-sent events of a finished run."""
        token = (await self.stage.request(f"runs/{self.runs[0]}/token", {}))["token"]
        url = f"http://127.0.0.1:{self.stage.proxy.server}/v1/runs/{self.runs[0]}/stream?token={token}"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(url, timeout=self._patience_s) as response:
            return str(response.read().decode())

    # ---- waiting ----

    async def until(self, what: str, condition: Callable[[], Any]) -> None:
        """By default, the server's clock moves along, so that short delays pass."""
        deadline = time.monotonic() + self._patience_s
        while not (await result if inspect.isawaitable(result := condition()) else result):
            self.stage.check_processes()
            if time.monotonic() > deadline:
                raise Mismatch(f"waited in vain until {what}; the calls were {self.called}")
            await asyncio.sleep(0.05)
            if self.moves_clock:
                await self.stage.advance(50)

    async def call(self, name: str, count: int = 1) -> Call:
        """Waits until the name has been called `count` times, and returns that call."""
        await self.until(f"call {count} of {name} begins", lambda: self.called.count(name) >= count)
        return [call for call in self._calls if call.name == name and call.run in self.runs][count - 1]

    async def answer(self, name: str, count: int = 1, **outcome: Any) -> None:
        (await self.call(name, count)).answer(**outcome)

    async def reaches(self, status: str, run: str = "") -> None:
        async def has_status() -> bool:
            return await self.status(run) == status

        await self.until(f"the run is {status}", has_status)

    async def step_reaches(self, name: str, status: str) -> None:
        async def has_status() -> bool:
            return (await self.steps()).get(name) == status

        await self.until(f"step {name} is {status}", has_status)

    async def expect_only(self, *names: str) -> None:
        """Gives the worker time for further calls, and checks that it has made exactly these, in any order."""
        end = time.monotonic() + QUIET_S
        await self.until("the quiet period is over", lambda: time.monotonic() > end)
        expect(sorted(self.called), sorted(names))
