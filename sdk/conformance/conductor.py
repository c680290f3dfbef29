"""Causes the events of one plan, and compares what the driver reports with what the plan predicts.

Nothing in a program finishes unprompted. Steps block until the conductor replies, and timers use the test clock. The
conductor causes the next event only after it has seen the effects of the last one, so timing never decides a race.
"""

import asyncio
import json
import time
from collections.abc import Awaitable, Callable
from typing import Any

from model import Event, step_value
from plans import Checkpoint, Plan
from program_generator import TICK_MS, Block
from stage import Driver, RequestFailed, Stage

FINAL_STATES = ("completed", "failed", "cancelled", "expired")
HOLD = "hold"  # the step that keeps a run from being suspended
POLICY = {"retry_policy": {"max_retries": 0, "backoff": {"type": "fixed", "delay_ms": TICK_MS}}}

Attempt = tuple[str, int]  # a step, and the number of its attempt from 1


class Failure(Exception):
    def __init__(self, kind: str, detail: str, subject: str = "") -> None:
        super().__init__(f"{kind}: {detail}")
        self.kind = kind
        self.subject = subject  # the id of a node


class Conductor:
    def __init__(self, stage: Stage, plan: Plan, mode: str) -> None:
        self.plan = plan
        self.failure: Failure | None = None
        self.reached = 0  # the index of the current checkpoint
        self.suspensions = 0
        self.drivers: set[Driver] = set()  # those that invoked the run
        self._stage = stage
        self._mode = mode
        self._name = str(len(stage.listeners))
        stage.listeners[self._name] = self._on_message
        self._run = ""
        self._traced = 0
        self._signals_sent = 0
        self._calls: dict[Attempt, tuple[Driver, int]] = {}  # the latest call of each step function
        self._replies: dict[Attempt, dict[str, str]] = {}
        self._closed: set[Attempt] = set()  # saved or abandoned, so that not even a kill excuses another call
        self._child_runs: dict[str, str] = {}  # by the child's step
        self._stored: set[str] = set()  # the waits that the server is known to have
        self._awaited: tuple[str, str] | None = None  # a description and the id of a node
        self._changed = asyncio.Event()

    async def perform(self) -> None:
        try:
            await self._submit()
            await self._reach(self.plan.checkpoints[0])
            for checkpoint in self.plan.checkpoints[1:]:
                if checkpoint.events[0].kind == "cancel" and self._checkpoint.running:
                    # After a kill, a step that was running starts again, and could receive the request instead.
                    async with self._stage.without_kills():
                        await self._wait_for_steps(self._checkpoint)
                        await self._proceed(checkpoint)
                else:
                    await self._proceed(checkpoint)
            await self._check_result()
        except Failure as failure:
            self.failure = failure
        except RequestFailed as error:
            self._fail(Failure("request failed", str(error)))

    def give_up(self) -> bool:
        """Fails the program and returns True if it is waiting for the driver or the server."""
        if self._awaited:
            self._fail(Failure("stuck", f"still waiting for {self._awaited[0]}", self._awaited[1]))
        return bool(self._awaited)

    @property
    def _checkpoint(self) -> Checkpoint:
        return self.plan.checkpoints[self.reached]

    async def _submit(self) -> None:
        task, body = self.plan.task, self.plan.body
        if self._mode == "uninterrupted":
            task, body = "concurrent", beside_running_step(body)
        run = {"kind": task, "lane": task, "input": {"program": self._name, "body": body}, "policy": POLICY}
        self._run = (await self._stage.request("runs", run))["id"]

    async def _proceed(self, checkpoint: Checkpoint) -> None:
        before, events = self._checkpoint, checkpoint.events
        # A request to cancel a run that has not started ends it at once, without cleanup.
        cancels_early = events[0].kind == "cancel" and not before.traced
        if events[0].kind == "tick" or len(events) > 1 or cancels_early:
            await self._wait_until_stored(before)
        self.reached += 1
        for event in events:
            await self._cause(event, before)
        await self._reach(checkpoint)

    async def _cause(self, event: Event, before: Checkpoint) -> None:
        if event.kind == "tick":
            await self._stage.wait_for_tick()
        elif event.kind == "signal":
            self._signals_sent += 1
            try:
                await self._stage.request(f"runs/{self._run}/signals/{event.target}", self._signals_sent)
            except RequestFailed:
                if not await self._has_finished(self._run):
                    raise
        elif event.kind == "cancel":
            await self._stage.request(f"runs/{self._run}/cancel", {"reason": "not needed", "ask": True})
            if any("." in step for step in before.running):  # children that finish first are not interrupted
                await self._poll("the children to be asked", "", self._has_received_request)
        else:
            attempt = (event.target, before.attempts[event.target])
            self._reply(attempt, {"value": step_value(*attempt)} if event.kind == "finish" else {"error": "declined"})

    async def _reach(self, checkpoint: Checkpoint) -> None:
        while self._traced < checkpoint.traced:
            entry = self.plan.trace[self._traced]
            await self._wait_for_message(f"the trace entry {json.dumps(entry)}", entry[0])
        await self._wait_for_steps(checkpoint)
        for event in checkpoint.events:
            await self._wait_until_saved(event, checkpoint)
        for step, number in checkpoint.attempts.items():
            if "." not in step and step not in checkpoint.running and (step, number) not in self._closed:
                self._closed.add((step, number))
                if (step, number) not in self._replies:
                    self._reply((step, number), {"value": "abandoned"})
        if self._mode == "suspended" and checkpoint.can_suspend:
            await self._poll("the run to be suspended", "", self._is_suspended)
            self.suspensions += 1

    async def _wait_for_steps(self, checkpoint: Checkpoint) -> None:
        for step in checkpoint.running:
            while not (call := self._calls.get((step, checkpoint.attempts[step]))) or not call[0].alive:
                await self._wait_for_message(f"{step} to start", step)

    async def _wait_until_saved(self, event: Event, checkpoint: Checkpoint) -> None:
        """For the outcomes that add nothing to the trace."""
        step = event.target

        async def has_failed() -> bool:
            return any(s["name"] == step and s.get("tries") == checkpoint.attempts[step] for s in await self._steps())

        if step in checkpoint.retrying:
            await self._poll(f"the failure of {step} to be saved", step, has_failed)
        elif step in self._child_runs:
            await self._poll(f"the child {step} to finish", step, lambda: self._has_finished(self._child_runs[step]))
            self._closed.add((step, 1))

    async def _wait_until_stored(self, checkpoint: Checkpoint) -> None:
        """A timer starts, and a wait takes its place in a race, only when it reaches the server."""

        async def are_stored() -> bool:
            self._stored |= {step.get("key") or step["name"] for step in await self._steps()}
            return waits <= self._stored

        waits = {wait["id"] for wait in checkpoint.waits}
        if missing := sorted(waits - self._stored):
            await self._poll(f"{', '.join(missing)} to be opened", missing[0], are_stored)

    async def _check_result(self) -> None:
        run: dict[str, Any] = {}

        async def has_finished() -> bool:
            run.update(await self._stage.request(f"runs/{self._run}"))
            return run["state"] in FINAL_STATES

        await self._poll("the run to finish", "", has_finished)
        if run["state"] != self.plan.state or (run["state"] == "completed" and run.get("result") != self.plan.trace):
            raise Failure("wrong result", json.dumps({name: run.get(name) for name in ("state", "result", "reason")}))

    # ---- messages from the driver ----

    def _on_message(self, driver: Driver, message: dict[str, Any]) -> None:
        if "entry" in message:
            if "." not in message["entry"][0]:  # a child's trace is checked as its result
                self.drivers.add(driver)
                self._on_trace_entry(message["index"], message["entry"])
        elif message["step"] != HOLD:
            self._on_step(driver, message)
        self._changed.set()

    def _on_trace_entry(self, index: int, entry: list[Any]) -> None:
        expected = self.plan.trace[index] if index < self._checkpoint.traced else None
        if entry != expected:
            detail = f"entry {index} is {json.dumps(entry)}, expected {json.dumps(expected) if expected else 'none'}"
            self._fail(Failure("wrong trace", detail, (expected or entry)[0]))
        elif index < self._traced and self._mode == "uninterrupted":
            self._fail(Failure("interrupted", "the function was invoked again although a step was running"))
        elif index == self._traced:
            self._traced += 1
            if entry[0] in self._checkpoint.attempts:
                self._closed.add((entry[0], self._checkpoint.attempts[entry[0]]))

    def _on_step(self, driver: Driver, message: dict[str, Any]) -> None:
        step = message["step"]
        attempt = (step, self._checkpoint.attempts.get(step, 0))
        if not attempt[1]:
            self._fail(Failure("unexpected step", f"{step} ran, but the program has not reached it", step))
        elif attempt in self._calls and (self._calls[attempt][0].alive or attempt in self._closed):
            self._fail(Failure("repeated step", f"attempt {attempt[1]} of {step} ran again", step))
        elif "." in step and self._child_runs.setdefault(step, message["run"]) != message["run"]:
            self._fail(Failure("repeated child", f"{step} ran in two child runs", step))
        self._calls[attempt] = (driver, message["call"])
        if attempt in self._replies:
            self._reply(attempt, self._replies[attempt])

    def _reply(self, attempt: Attempt, reply: dict[str, str]) -> None:
        """The reply also applies to a call that starts later, such as after a kill."""
        self._replies[attempt] = reply
        if attempt in self._calls:
            driver, call = self._calls[attempt]
            driver.send({"call": call, **reply})

    def _fail(self, failure: Failure) -> None:
        self.failure = self.failure or failure
        self._changed.set()

    # ---- waiting ----

    async def _wait_for_message(self, description: str, subject: str) -> None:
        self._awaited = (description, subject)
        if not self.failure:
            self._changed.clear()
            await self._changed.wait()
        self._stop_waiting()

    async def _poll(self, description: str, subject: str, condition: Callable[[], Awaitable[bool]]) -> None:
        self._awaited = (description, subject)
        delay_s = 0.01
        while not self.failure:
            await asyncio.sleep(delay_s)
            if await condition():
                break
            delay_s = min(2 * delay_s, 0.3)
        self._stop_waiting()

    def _stop_waiting(self) -> None:
        self._awaited = None
        if self.failure:
            raise self.failure
        self._stage.progressed_at = time.monotonic()

    async def _steps(self) -> list[dict[str, Any]]:
        return list((await self._stage.request(f"runs/{self._run}/steps"))["steps"])

    async def _has_received_request(self) -> bool:
        return any(step["name"] == "cancel requested" for step in await self._steps())

    async def _is_suspended(self) -> bool:
        return (await self._stage.request(f"runs/{self._run}"))["state"] not in ("active", "waiting")

    async def _has_finished(self, run: str) -> bool:
        return (await self._stage.request(f"runs/{run}"))["state"] in FINAL_STATES


def beside_running_step(body: Block) -> Block:
    """No SDK suspends a run while one of its steps is running, and this step never returns."""
    return [{"op": "race", "branches": [[{"op": "step", "id": HOLD, "retries": 0}], body], "losers": "cancel"}]
