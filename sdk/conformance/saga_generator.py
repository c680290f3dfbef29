"""Generates random sagas: programs whose steps take time and have compensations. README.md defines the language."""

import itertools
import json
import random
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

Node = dict[str, Any]
Block = list[Node]

HASTY = "hasty_"  # starts the names of the tasks whose worker has a grace period of 20 ms instead of an hour
MAX_DEPTH = 3
LEAVES = {"effect": 12, "sleep": 2, "signal": 3, "send": 2.5, "throw": 1}
SEQUENTIAL = {"saga": 2, "children": 1.5}
CONCURRENT = SEQUENTIAL | {"parallel": 7, "forget": 1.5, "race": 0.5}
CANCEL = "cancel"


class Event(NamedTuple):
    """The harness causes it once the program has added `entries` more to the ledger, or has gone quiet."""

    name: str  # CANCEL, or the name of a signal
    entries: int
    delay_ms: int


class Saga(NamedTuple):
    seed: int
    task: str
    body: Block
    events: list[Event]

    @property
    def is_hasty(self) -> bool:
        return self.task.startswith(HASTY)

    def __str__(self) -> str:
        events = ", ".join(event.name for event in self.events)
        return f"task:   {self.task}\nbody:   {json.dumps(self.body)}\nevents: {events}"


class Generator:
    def __init__(self, chance: random.Random, is_concurrent: bool, has_failures: bool) -> None:
        self._chance = chance
        self._is_concurrent = is_concurrent
        self._has_failures = has_failures
        self._numbers = itertools.count(1)
        self._budget = chance.randint(3, 9)  # nodes; after that, open blocks are completed with one leaf each

    def saga(self, depth: int) -> Node:
        options = {name: self._chance.random() < 0.5 for name in ("eager", "marked")}
        return {"op": "saga", "id": f"saga{next(self._numbers)}", **options, "body": self._block(depth)}

    def _block(self, depth: int) -> Block:
        nodes = [self._node(depth)]
        while self._budget > 0 and self._chance.random() < (0.5 if depth else 0.9):
            nodes.append(self._node(depth))
        return nodes

    def _node(self, depth: int) -> Node:
        chance = self._chance
        self._budget -= 1
        weights: dict[str, float] = {**LEAVES, "throw": LEAVES["throw"] * self._has_failures}
        if self._budget > 0 and depth < MAX_DEPTH:
            compounds = CONCURRENT if self._is_concurrent else SEQUENTIAL
            weights |= {op: weight * (1 if depth else 2) for op, weight in compounds.items()}
        [op] = chance.choices(list(weights), list(weights.values()))
        if op == "saga":
            return self.saga(depth + 1)
        node = self._leaf(op)
        if op in ("sleep", "race"):  # the signal of a race never arrives, so its wait loses and stays open
            node |= {"ms": chance.randint(1, 60), "name": node["id"]}
        if op == "send":
            node |= {"via": chance.choice(["submit", "submit_many", "publish"]), "rows": [node["id"]]}
            node |= {option: chance.random() < 0.3 for option in ("keyed", "stamped")}
        if op == "forget":
            node["body"] = self._plain_effects()
        if op == "children":
            node["branches"] = [[self.saga(depth + 1)] for _ in range(chance.choice([1, 1, 2]))]
        if op == "parallel":
            node["join"] = chance.choice(["fail_fast", "fail_fast", "settled", "group"])
            node["branches"] = [self._branch(depth + 1) for _ in range(chance.choice([2, 2, 3]))]
            if chance.random() < 0.15:  # a race whose losers keep running
                node |= {"join": "first", "branches": [self._plain_effects() for _ in range(2)]}
            elif self._has_failures and chance.random() < 0.5:  # a branch that fails while the others are in a step
                node["branches"].append([self._leaf("effect"), self._leaf("throw")])
        return node

    def _leaf(self, op: str) -> Node:
        return {"op": op, "id": f"{op}{next(self._numbers)}", **(self._effect() if op == "effect" else {})}

    def _plain_effects(self) -> Block:
        """Returns steps that the program doesn't cancel or release."""
        nodes = [self._leaf("effect") | {"release": False} for _ in range(self._chance.randint(1, 2))]
        return [{field: value for field, value in node.items() if field != "patience_ms"} for node in nodes]

    def _branch(self, depth: int) -> Block:
        return [self.saga(depth)] if self._chance.random() < 0.4 else self._block(depth)

    def _effect(self) -> Node:
        chance = self._chance
        node: Node = {"ms": self._duration_ms(), "undo_ms": self._duration_ms(), "blocking": chance.random() < 0.5}
        node["retries"] = chance.choice([0, 0, 1])
        node["failures"] = int(chance.random() < 0.25) if self._has_failures or node["retries"] else 0
        node["at_most_once"] = not node["retries"] and chance.random() < 0.2
        if self._is_concurrent and chance.random() < 0.05:
            node["patience_ms"] = chance.randint(1, 40)
        else:
            node["release"] = chance.random() < 0.2
        return node

    def _duration_ms(self) -> int:
        return self._chance.choice([0, 0, 5, 20, 80, 500])


def walk(block: Block, parents: tuple[Node, ...] = ()) -> Iterator[tuple[Node, tuple[Node, ...]]]:
    """Yields each node together with the nodes around it, outermost first."""
    for node in block:
        yield node, parents
        for inner in node.get("branches") or [node.get("body", [])]:
            yield from walk(inner, (*parents, node))


def random_saga(seed: int, cancellations: Sequence[str]) -> Saga:
    chance = random.Random(seed)
    is_concurrent, is_cancelled = chance.random() < 0.85, chance.random() < 0.7
    body = [Generator(chance, is_concurrent, has_failures=not is_cancelled or chance.random() < 0.3).saga(0)]
    for node, parents in walk(body):  # the harness signals only the top run
        if node["op"] == "signal" and any(parent["op"] == "children" for parent in parents):
            node |= {"op": "sleep", "ms": 100}
    names = [node["id"] for node, _ in walk(body) if node["op"] == "signal"]
    chance.shuffle(names)
    if is_cancelled:
        names[chance.randint(0, len(names)) :] = [CANCEL]
    effects = sum(node["op"] == "effect" for node, _ in walk(body))
    events = [Event(name, chance.randint(0, 2 + 2 * effects // len(names)), chance.randint(0, 10)) for name in names]
    task = f"{'concurrent' if is_concurrent else 'sequential'}_{cancellations[seed % len(cancellations)]}"
    return Saga(seed, HASTY * (chance.random() < 0.1) + task, body, events)


def smaller_blocks(block: Block) -> Iterator[Block]:
    """Every variant that lacks one node, or has a branch in place of a `parallel`. No block becomes empty."""
    for index, node in enumerate(block):
        replacements: list[Block] = [[], *(node["branches"] if node["op"] == "parallel" else [])]
        replacements += [[node | {"body": body}] for body in smaller_blocks(node.get("body", []))]
        branches = node.get("branches", [])
        for position, branch in enumerate(branches):
            for middle in [[], *([smaller] for smaller in smaller_blocks(branch))]:
                if others := [*branches[:position], *middle, *branches[position + 1 :]]:
                    replacements.append([node | {"branches": others}])
        for replacement in replacements:
            if variant := [*block[:index], *replacement, *block[index + 1 :]]:
                yield variant
