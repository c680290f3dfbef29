"""Runs a batch of sagas in rounds, and logs their effects and outcomes without predicting them.

A round gives each saga one event, and ends when every run has finished, is suspended or is blocked in a step. Steps
return only when the harness replies, and timers follow the test clock, so the machine's load can't change a log.
"""

import asyncio
import itertools
import json
import time
from collections import Counter
from typing import NamedTuple

from child_processes import DEADLINE_S
from random_programs import SLOTS
from saga_programs import FINAL_STATUSES
from sagas import TICK_MS, TOP
from stage import Stage

POLICY = {"retry_policy": {"max_retries": 1, "backoff": {"type": "fixed", "delay_ms": TICK_MS}}}
ACTIVE = "queued,running"
SUSPENDED = "sleeping,retrying,awaiting_signal,awaiting_children"
MAX_TICKS = 25
POLL_S = 0.05
MAX_POLL_S = 0.8


class Entry(NamedTuple):
    run: str
    kind: str  # cancel, call, return, outcome or status
    node: str = ""
    value: str = ""

    def __str__(self):
        return " ".join(filter(None, self))


CANCEL = Entry(TOP, "cancel")


def canonical(value):
    """Sorts traces, because concurrent branches append to them in any order."""
    if isinstance(value, list):
        return f"[{', '.join(sorted(map(canonical, value)))}]"
    return value if isinstance(value, str) else json.dumps(value)


class Player:
    """Causes the events of one saga."""

    def __init__(self, stage, saga):
        self.stage = stage
        self.saga = saga
        self.log = []
        self.reported = []  # the entries of the current round
        self.run_ids = {}  # by path
        self.statuses = {}  # by path
        self.blocked = {}  # the number of the unanswered call, by step
        self.calls = Counter()
        self.outcomes = set()
        self.events = self.messages = 0
        self.is_idle = False  # only the clock can change anything
        stage.listeners[str(saga.seed)] = self.receive

    async def submit(self):
        task, program = self.saga.task, {"program": str(self.saga.seed), "body": self.saga.body}
        run = await self.stage.request("runs", {"task": task, "queue": task, "input": program, "policy": POLICY})
        self.run_ids[TOP] = run["id"]

    def receive(self, _driver, message):
        self.messages += 1
        node = message.get("step") or message["entry"][0]
        run = self.saga.places[node].run
        self.run_ids[run] = message["run"]
        if "step" in message:
            self.blocked[node] = message["call"]
            self.calls[node] += 1
            self.reported.append(Entry(run, "call", node))
        elif (entry := Entry(run, "outcome", node, canonical(message["entry"][1]))) not in self.outcomes:
            self.outcomes.add(entry)  # every later invocation reports it again
            self.reported.append(entry)

    def blocked_runs(self):
        awaited = self.blocked.keys() - {entry.node for entry in self.outcomes}
        places = (self.saga.places[step] for step in awaited)
        return {self.run_ids[place.run] for place in places if awaited.issuperset(place.group)}

    async def runs_in_backoff(self, busy, now_ms):
        """A run may stay in its worker while a cleanup step waits for its retry, which needs a tick."""
        declined = [entry for entry in self.log if (entry.kind, entry.value) == ("return", "declined")]
        cleanup = {entry.node: entry.run for entry in declined if self.saga.places[entry.node].is_handler}
        found = set()
        for run_id in busy & {self.run_ids[run] for run in cleanup.values()}:
            steps = (await self.stage.request(f"runs/{run_id}/steps"))["steps"]
            if any(step["name"] in cleanup and step.get("due_at", 0) > now_ms for step in steps):
                found.add(run_id)
        return found

    async def end_round(self, statuses):
        by_run = sorted(self.reported, key=lambda entry: entry.run)
        for _, concurrent in itertools.groupby(by_run, lambda entry: self.saga.places[entry.node].group):
            self.log += sorted(concurrent, key=lambda entry: entry.node)
        self.reported = []
        for run, run_id in sorted(self.run_ids.items()):
            if run_id in statuses:
                self.statuses[run] = statuses[run_id]
            elif self.statuses.get(run) not in FINAL_STATUSES:
                finished = await self.stage.request(f"runs/{run_id}")
                self.statuses[run] = finished["status"]
                assert finished["status"] in FINAL_STATUSES, finished
                result = f" {canonical(finished['result'])}" if finished.get("result") else ""
                self.log.append(Entry(run, "status", value=finished["status"] + result))

    async def cause_event(self):
        if self.events == self.saga.cancel_after and self.statuses[TOP] not in FINAL_STATUSES:
            await self.stage.request(f"runs/{self.run_ids[TOP]}/cancel", {"reason": "not needed", "ask": True})
            self.log.append(CANCEL)
        elif self.is_between_attempts():
            self.is_idle = True
        else:
            for run in sorted(self.run_ids, key=self.priority):
                if self.finish_steps(run) or await self.send_signal(run):
                    break
            else:
                self.is_idle = True
        self.events += 1

    def priority(self, run):
        """A child from `start` is either faster or slower than all the other work of its parent."""
        child = run.removeprefix(f"{TOP}/").partition("/")[0]
        if not child.startswith("start"):
            return 0, 0, run
        latest_first = -int(child.removeprefix("start"))  # the parent waits only for the latest
        return -1 if self.saga.places[child].node["is_fast"] else 1, latest_first, run

    def is_between_attempts(self):
        """Children pause during the backoff, so that its duration doesn't change their effects."""
        throws = {entry.value for entry in self.outcomes if entry.node.startswith("throw")}
        return throws == {"thrown"} and self.statuses[TOP] == "retrying"

    def finish_steps(self, run):
        steps = sorted(step for step in self.blocked if self.saga.places[step].run == run)
        for step in steps:
            fails = self.calls[step] <= self.saga.places[step].node["failures"]
            reply = {"error": "declined"} if fails else {"value": "done"}
            self.stage.drivers[0].send({"call": self.blocked.pop(step), **reply})
            self.log.append(Entry(run, "return", step, *reply.values()))
        return bool(steps)

    async def send_signal(self, run):
        if self.statuses[run] in FINAL_STATUSES:
            return False
        steps = (await self.stage.request(f"runs/{self.run_ids[run]}/steps"))["steps"]
        waits = {step["name"] for step in steps if step["name"].startswith("signal") and step["status"] == "waiting"}
        if waits := waits - {entry.node for entry in self.outcomes}:
            await self.stage.request(f"runs/{self.run_ids[run]}/signals/{min(waits)}", 1)
        return bool(waits)


async def list_runs(stage, statuses):
    page = await stage.request(f"runs?status={statuses}&limit={SLOTS}")
    assert not page.get("next"), "the batch has too many runs for one page"
    return {run["id"]: run["status"] for run in page["runs"]}


async def wait_for_workers(stage, players, now_ms):
    """Returns the runs that are blocked in a step, once no other run is queued or running."""
    delay_s, deadline = POLL_S, time.monotonic() + DEADLINE_S
    while True:
        await asyncio.sleep(delay_s)
        active = await list_runs(stage, ACTIVE)
        busy = set(active).difference(*(player.blocked_runs() for player in players))
        for player in players:
            busy -= await player.runs_in_backoff(busy, now_ms)
        if not busy:
            return active
        if time.monotonic() > deadline:
            seeds = [player.saga.seed for player in players if busy.intersection(player.run_ids.values())]
            raise TimeoutError(f"The sagas {seeds} are still busy after {DEADLINE_S} seconds.")
        stage.check_processes()
        delay_s = min(2 * delay_s, MAX_POLL_S)


async def wait_until_settled(stage, players):
    """Returns the statuses of the unfinished runs, once the server's due work gives the workers nothing more to do."""
    now_ms = (await stage.request("ops/server_time_ms", {}))["now_ms"]
    while True:
        blocked = await wait_for_workers(stage, players, now_ms)
        messages = [player.messages for player in players]
        await stage.request("ops/advance_clock", {"to": now_ms, "has_wait_ms": True, "wait_ms": 0})
        statuses = await list_runs(stage, f"{ACTIVE},{SUSPENDED}")
        active = {run: status for run, status in statuses.items() if status in ACTIVE.split(",")}
        if active == blocked and messages == [player.messages for player in players]:
            return statuses


async def play(folder, driver, sagas):
    """Returns a log for each saga."""
    async with Stage(folder, [driver], SLOTS) as stage:
        players, ticks = [Player(stage, saga) for saga in sagas], 0
        await stage.start_driver(through_proxy=False)
        await asyncio.gather(*(player.submit() for player in players))
        while True:
            statuses = await wait_until_settled(stage, players)
            await asyncio.gather(*(player.end_round(statuses) for player in players))
            if active := [player for player in players if not player.is_idle]:
                await asyncio.gather(*(player.cause_event() for player in active))
            elif statuses and ticks < MAX_TICKS:
                ticks += 1
                await stage.advance(TICK_MS)
                for player in players:
                    player.is_idle = False
            else:
                return [player.log for player in players]
