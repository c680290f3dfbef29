"""Generates sagas for the program drivers of sdk/conformance: programs that handle, decline or swallow a cancellation.

No saga has a race that the harness doesn't decide. Only the top run has timers, and concurrent branches are all steps
or all signal waits.
"""

import itertools
import json
import random
from typing import NamedTuple

TOP = "top"
TICK_MS = 1000  # the duration of every sleep and backoff
MAX_DEPTH = 2


class Place(NamedTuple):
    node: dict
    run: str  # a path, such as top/run3/children5.0
    is_handler: bool  # in a `catch` or `finally` block
    group: tuple  # the steps or waits that start together


class Saga:
    def __init__(self, seed, has_marks):
        """With `has_marks`, handlers use the option `cleanup`."""
        chance = random.Random(seed)
        self.seed = seed
        self.task = chance.choice(["sequential", "concurrent"])
        self.body = Generator(chance, self.task == "concurrent", has_marks).block(0, is_top=True)
        self.places = {place.node["id"]: place for place in locate(self.body, TOP)}
        # The number of events before the cancellation request.
        self.cancel_after = chance.choice([0, 0, 1, 1, 1, 2, 2, 3, 4, 6, None])

    def __str__(self):
        return "\n".join([f"task: {self.task}", *map(json.dumps, self.body)])


def locate(block, run, is_handler=False, group=()):
    for node in block:
        if node["op"] == "try":
            yield from locate(node["body"], run, is_handler)
            yield from locate(node.get("catch", []) + node.get("finally", []), run, True)
        elif node["op"] == "all":
            leaves = [leaf for [leaf] in node["branches"]]
            yield from locate(leaves, run, is_handler, tuple(leaf["id"] for leaf in leaves))
        else:
            yield Place(node, run, is_handler, group or (node["id"],))
            yield from locate(node.get("body", []), f"{run}/{node['id']}")
            for index, body in enumerate(node.get("branches", [])):
                yield from locate(body, f"{run}/{node['id']}.{index}")


class Generator:
    """Each idiom is a method that returns a block."""

    def __init__(self, chance, is_concurrent, has_marks):
        self.chance = chance
        self.is_concurrent = is_concurrent
        self.has_marks = has_marks
        self.numbers = itertools.count(1)

    def block(self, depth, is_top):
        idioms = {self.effect: 4, self.wait: 2, self.skip_failed_items: 1 if is_top else 4}
        idioms |= {self.parallel: self.is_concurrent, self.transient_error: is_top / 2}
        if depth < MAX_DEPTH:
            idioms |= {self.compensate: 4, self.release: 2, self.decline: 3, self.await_children: 4}
            idioms[self.start_child] = 4 * is_top
        chosen = self.chance.choices(list(idioms), list(idioms.values()), k=self.chance.randint(1, 2))
        return [node for idiom in chosen for node in idiom(depth + 1, is_top)]

    def leaf(self, op, is_cleanup=False, **fields):
        return {"op": op, "id": f"{op}{next(self.numbers)}", "cleanup": is_cleanup and self.has_marks, **fields}

    def step(self, is_cleanup=False, retries=0, failures=0):
        return self.leaf("step", is_cleanup, retries=retries, failures=failures)

    def signal(self):
        node = self.leaf("signal")
        return node | {"name": node["id"]}

    def undo(self, is_top):
        is_flaky = int(is_top and self.chance.random() < 0.15)
        return [self.step(is_cleanup=True, retries=is_flaky, failures=is_flaky)]

    def child(self, depth):
        return [self.step(), *self.block(depth, is_top=False)]  # the first step identifies the run to the harness

    def effect(self, depth, is_top):
        return [self.step(retries=self.chance.randint(0, is_top), failures=int(self.chance.random() < 0.25))]

    def wait(self, depth, is_top):
        return [self.leaf("sleep", ms=TICK_MS) if is_top and self.chance.random() < 0.4 else self.signal()]

    def parallel(self, depth, is_top):
        """The wait receives a pending request, which could otherwise go to either branch."""
        branch = self.chance.choice([self.step, self.signal])
        return [self.signal(), {"op": "all", "branches": [[branch()], [branch()]]}]

    def transient_error(self, depth, is_top):
        return [self.step(), self.leaf("throw")]

    def skip_failed_items(self, depth, is_top):
        return [{"op": "try", "body": self.effect(depth, is_top), "catch": []} for _ in range(3)]

    def compensate(self, depth, is_top):
        return [{"op": "try", "body": self.block(depth, is_top), "catch": self.undo(is_top), "rethrow": True}]

    def release(self, depth, is_top):
        return [{"op": "try", "body": self.block(depth, is_top), "finally": self.undo(is_top)}]

    def decline(self, depth, is_top):
        """Catches the request and continues. Under the rule "all", only marked steps can do that."""
        is_marked = self.chance.random() < 0.5
        block = [{"op": "try", "body": self.block(depth, is_top), "catch": []}, self.step(is_marked)]
        if is_top and self.chance.random() < 0.6:
            block += [self.leaf("throw"), self.step(is_marked)]
        return block

    def await_children(self, depth, is_top):
        if self.chance.random() < 0.6:
            return [self.leaf("run") | {"body": self.child(depth)}]
        return [self.leaf("children", count=2) | {"branches": [self.child(depth), self.child(MAX_DEPTH)]}]

    def start_child(self, depth, is_top):
        """The node after `start` keeps the parent from finishing before the child has been claimed."""
        start = self.leaf("start", is_fast=self.chance.random() < 0.2) | {"body": self.child(depth)}
        # A worker may or may not hear of a child that finishes during a step, and then `result` races with the request.
        body = [self.signal() if start["is_fast"] else self.step(), self.leaf("result", child=start["id"])]
        wait_again = self.leaf("result", is_cleanup=True, child=start["id"])
        too_late_to_cancel = [{"op": "try", "body": body, "catch": [wait_again]}]
        return [start, *self.chance.choice([body[:1], body, too_late_to_cancel, too_late_to_cancel])]
