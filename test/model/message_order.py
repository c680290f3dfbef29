"""Checks that a run reads its signals and requests once and in order, across names. See doc/internals/how-we-test.md.

Each seeded history acts as the callers and the worker of one run key. The model is a single list of unread messages.
With --upgrade, the histories start on version 0.4.0 and continue after the store has been migrated.
"""

import argparse
import collections
import contextlib
import itertools
import json
import os
import pathlib
import random
import subprocess
from dataclasses import dataclass, field
from typing import Any

from servers import FfServer, Postgres, Valkey, dev_server, isolate_home, running, temporary_folder

SIGNALS, REQUESTS = ("add", "remove", "close"), ("total", "pay")
NAMES = SIGNALS + REQUESTS
ACTIONS = {"send": 14, "open_wait": 10, "consume": 6, "withdraw": 2, "reject": 1}
ACTIONS |= {"crash": 1, "fail_attempt": 1, "fail_and_retry": 1, "continue_as_new": 1, "complete": 1}
ACTIONS_PER_PHASE = 30
HOUR_MS = 3_600_000
POLICY = {"max_reclaim_count": 1000, "auto_reclaim_delay_ms": 0}
exercised: collections.Counter[str] = collections.Counter()


@dataclass(order=True)
class Message:
    number: int  # its position, value and key
    name: str
    run: str  # that accepted it
    starts: bool
    is_from_old_engine: bool

    def must_follow(self, other: Message) -> bool:
        # Version 0.4.0 numbered signals and requests separately.
        is_ordered = not self.is_from_old_engine or (self.name in SIGNALS) == (other.name in SIGNALS)
        return is_ordered and other.number < self.number


@dataclass
class Wait:
    key: str
    names: list[str]
    message: Message | None = None


@dataclass
class Fleet:
    servers: list[FfServer] = field(default_factory=list)
    old: FfServer | None = None  # until the store is migrated


def post(server: FfServer, path: str, body: object) -> Any:
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert status == 200, (path, response)
    return response


class History:
    def __init__(self, seed: int, fleet: Fleet) -> None:
        self.random, self.fleet, self.task = random.Random(seed), fleet, f"cart{seed}"
        self.server = fleet.servers[0]
        self.submission = {"task": self.task, "key": self.task, "unique_until": "finished", "policy": POLICY}
        self.numbers = itertools.count(1)
        self.unread: list[Message] = []
        self.waits: list[Wait] = []  # oldest first
        self.played: list[str] = []
        self.may_restart = True
        definition = {"name": self.task, "retries": 1000, "backoff": {"type": "fixed", "delay_ms": 0}}
        self.call_as_worker("register", protocol=1, lease_ms=HOUR_MS, tasks=[definition])
        post(self.server, "runs", self.submission)
        self.claim()

    def play(self, actions: list[str]) -> None:
        for action in actions:
            self.server = self.random.choice(self.fleet.servers)
            self.played.append(action)
            try:
                getattr(self, action)()
                self.check_waits()
            except AssertionError as problem:
                raise AssertionError(f"{self.task} fails after {self.played}: {self.waits} {self.unread}") from problem

    # ---- the worker protocol ----

    def call_as_worker(self, route: str, **fields: Any) -> Any:
        return post(self.server, f"worker/{route}", {"worker": self.task, **fields})

    def claim(self) -> None:
        wanted = {"queues": [self.task], "tasks": [self.task], "idle": True, "wait_ms": 30_000}
        [run] = self.call_as_worker("claim", lease_ms=HOUR_MS, **wanted)["runs"]
        self.run, self.lease = run["run"], run["lease"]

    def try_command(self, kind: str, **fields: Any) -> Any:
        return self.call_as_worker("commands", commands=[{"type": kind, "lease": self.lease, **fields}])["results"][0]

    def command(self, kind: str, **fields: Any) -> Any:
        result = self.try_command(kind, **fields)
        assert "error" not in result, result
        return result

    def read_wait(self, wait: Wait) -> Any:
        """An existing wait ignores the names in the command."""
        return self.command("wait", name="inbox", key=wait.key, signal="renamed")["step"]

    def send_request(self, message: Message) -> Any:
        path = f"runs/{message.run}/requests/{message.name}?key={message.number}&wait=0s"
        return post(self.server, path, message.number)

    # ---- the model ----

    def deliver(self, message: Message) -> None:
        if wait := next((one for one in self.waits if not one.message and message.name in one.names), None):
            wait.message = message
        else:
            self.unread = sorted([*self.unread, message])

    def take_oldest(self, wait: Wait, step: Any) -> None:
        matching = [message for message in self.unread if message.name in wait.names]
        allowed = {one.number: one for one in matching if not any(map(one.must_follow, matching))}
        assert step.get("value") in (allowed or [None]), step
        if matching:
            wait.message = allowed[step["value"]]
            self.unread.remove(wait.message)
            exercised["choice between names"] += len({message.name for message in matching}) > 1
            exercised["message from before the raise"] += wait.message.is_from_old_engine and len(wait.names) > 1

    def check_waits(self) -> None:
        if not self.waits:
            return
        history = post(self.server, "worker/steps", {"lease": self.lease})["steps"]
        steps = {step["key"]: step for step in history if step["name"] == "inbox"}
        for wait in self.waits:
            step, message = steps[wait.key], wait.message
            expected = ("completed", message.number) if message else ("waiting", None)
            assert (step["state"], step.get("value")) == expected, step
            if message and len(wait.names) > 1:
                assert step["signal" if message.name in SIGNALS else "request"] == message.name, step

    def pop_received(self) -> tuple[Wait, Message] | None:
        for wait in self.waits:
            if message := wait.message:
                wait.message = None
                self.may_restart |= message.starts
                return wait, message
        return None

    # ---- the actions ----

    def send(self) -> None:
        """Sometimes sends the message twice, as a client does after a lost response."""
        number, name = next(self.numbers), self.random.choice(NAMES)
        starts = self.random.random() < 0.6 and (name in SIGNALS or not self.fleet.old)
        message = Message(number, name, self.run, starts, self.server is self.fleet.old)
        start = {"signal" if name in SIGNALS else "request": {"name": name, "value": number, "key": str(number)}}
        for _ in range(self.random.choice((1, 1, 1, 2))):
            if starts:
                assert post(self.server, "runs", self.submission | start)["id"] == self.run
            elif name in SIGNALS:
                post(self.server, f"runs/{self.run}/signals/{name}?key={number}", number)
            else:
                assert self.send_request(message)["status"] == "pending"
        self.deliver(message)

    def open_wait(self, count: int = 0) -> None:
        count = count or (1 if self.fleet.old else self.random.randint(1, len(NAMES)))
        wait = Wait(str(next(self.numbers)), self.random.sample(NAMES, count))
        signals, requests = ([name for name in wait.names if name in kind] for kind in (SIGNALS, REQUESTS))
        if count > 1:
            result = self.command("wait", name="inbox", key=wait.key, signals=signals, requests=requests)
        elif signals:
            result = self.command("wait", name="inbox", key=wait.key, signal=signals[0])
        else:
            result = self.command("take_request", name="inbox", key=wait.key, request=requests[0])
        self.waits.append(wait)
        self.take_oldest(wait, result["step"])

    def consume(self) -> None:
        if not (received := self.pop_received()):
            return
        wait, message = received
        self.waits.remove(wait)
        if message.name in REQUESTS:
            self.command("reply", name="reply", key=wait.key, wait="inbox", value=-message.number)
            assert self.send_request(message).get("value") == -message.number
            exercised["reply from a later run"] += message.run != self.run

    def withdraw(self) -> None:
        if self.waits:
            wait = self.waits.pop(self.random.randrange(len(self.waits)))
            self.command("withdraw", name="inbox", key=wait.key)
            if wait.message:
                self.deliver(wait.message)

    def withdraw_all(self) -> None:
        while self.waits:
            self.withdraw()

    def reject(self) -> None:
        if not (received := self.pop_received()):
            return
        wait, message = received
        assert self.command("reject", name="inbox", key=wait.key, message="invalid")["action"] == "set_aside"
        assert message.name in SIGNALS or self.send_request(message)["status"] == "rejected"
        self.claim()
        self.take_oldest(wait, self.read_wait(wait))

    def resume(self) -> None:
        self.send()
        self.claim()

    def crash(self) -> None:
        self.command("release", crashed=True)
        self.resume()

    def fail_attempt(self) -> None:
        self.command("finish", error={"type": "Busy"})
        self.resume()

    def fail_and_retry(self) -> None:
        if self.fleet.old:  # which gives a retried run's messages to its waits in the order of their keys
            self.withdraw_all()
        self.command("finish", error={"type": "Bug"}, final=True)
        post(self.server, f"runs/{self.run}/retry", {})
        self.resume()

    def continue_as_new(self) -> None:
        self.withdraw_all()
        self.command("continue_as_new")
        self.resume()

    def complete(self) -> None:
        """guides/unique-runs.md: only messages with start move, unless such a message started a run that read none."""
        self.withdraw_all()
        self.command("finish")
        moved = [message for message in self.unread if message.starts and self.may_restart]
        for message in self.unread:
            if message.name in REQUESTS:
                assert self.send_request(message)["status"] == ("pending" if message in moved else "unanswered")
        self.unread, self.may_restart = moved, not moved
        assert post(self.server, "runs", self.submission)["created"] == (not moved)
        self.claim()

    def drain(self) -> None:
        """The last wait must find nothing."""
        self.withdraw_all()
        for _ in range(len(self.unread) + 1):
            self.open_wait(len(NAMES))
            self.consume()


def play_phase(histories: list[History]) -> None:
    for history in histories:
        history.play(history.random.choices(list(ACTIONS), list(ACTIONS.values()), k=ACTIONS_PER_PHASE))


def upgrade(fleet: Fleet, new: FfServer, histories: list[History], started: contextlib.ExitStack) -> None:
    [old] = fleet.servers
    old.stop()
    fleet.servers, fleet.old = [started.enter_context(running(new))], None
    play_phase(histories)


def explore(store: str, seeds: range, previous: pathlib.Path | None) -> None:
    with temporary_folder() as work, contextlib.ExitStack() as started:
        isolate_home(work)
        url = f"sqlite:{work}/model.db"
        if store != "sqlite":
            database = Postgres(work, "-F") if store == "postgres" else Valkey(work, "--appendonly", "no")
            started.enter_context(running(database))
            url = database.url + ("?shards=3" if store == "shards" else "")
        new = dev_server(url, work / "new.log")
        old = dev_server(url, work / "old.log", previous) if previous else None
        fleet = Fleet([started.enter_context(running(old or new))], old)
        histories = [History(seed, fleet) for seed in seeds]
        play_phase(histories)
        if old:
            upgrade(fleet, new, histories, started)
        new.kill()
        new.start()
        play_phase(histories)
        for history in histories:
            history.play(["drain"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--upgrade", action="store_true", help="start on version 0.4.0")
    parser.add_argument("--count", type=int, default=40 if os.environ.get("FF_SOAK") else 4, help="for each store")
    parser.add_argument("--seed", type=int, default=int(os.environ.get("FF_SEED", "0")), help="the first seed")
    options, previous = parser.parse_args(), None
    if options.upgrade:
        tool = pathlib.Path(__file__).resolve().parents[2] / "tool/previous-release"
        previous = pathlib.Path(subprocess.check_output([tool, "7a71456e"], text=True).strip(), "build/release")
    for index, store in enumerate(("sqlite", "postgres", "valkey", "shards")):
        first = options.seed + index * options.count
        explore(store, range(first, first + options.count), previous)
        print(f"{store}: {options.count} histories passed", flush=True)
    print(dict(exercised))
    assert len(+exercised) == 2 + options.upgrade, "the histories miss a case; raise --count"


if __name__ == "__main__":
    main()
