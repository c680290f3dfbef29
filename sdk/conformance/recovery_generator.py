"""Generates sagas together with the faults that they meet and the retries that follow. See README.md."""

import itertools
import json
import random
from typing import NamedTuple

from saga_generator import Block, Node, walk

UNDOING = "undoing_"  # starts the names of the tasks that have a handler with `undoes`
AFTER_EDIT = "edited"  # the version of a node that no driver runs until an edit removes the version
OUTAGES = ("", "expiry", "crash", "deploy", "")  # one for each round
SIGNAL: Node = {"op": "signal", "id": "confirmed"}
FAULT: Node = {"op": "fault", "id": "fault"}
RETRIES = ("plain", "from", "keep", "fresh", "force")
MAX_DEPTH = 2
DELEGATING_EVERY = 10  # seeds


class Episode(NamedTuple):
    """What happens to a run between its submission or manual retry and the end of its compensation."""

    round: int
    retry: str
    from_step: str
    point: str  # the step or wait at which the harness holds the run
    actions: tuple[str, ...]  # taken at that point: fault, ask, cancel, outage and pause
    undo_point: str
    undo_action: str  # taken at undo_point: cancel (the handler), outage or nothing
    repairs_handler: bool  # whether an unsuccessful handler is retried before the run is
    control: str = ""  # applied to the unsuccessful run before its retry: dismiss, cancel, edit or nothing
    tries_bulk: bool = False  # `retry` then applies only if a bulk retry skips the run


class Program(NamedTuple):
    seed: int
    task: str
    body: Block
    episodes: list[Episode]
    time_limit: str  # timeout, deadline or nothing
    loses_responses: bool  # whether the provider applies the calls that don't return successfully
    delegates: bool = False  # whether the last step is a child that only its own handler undoes
    omits_undoes: bool = False  # whether the handlers' steps don't declare what they undo

    @property
    def has_undoes(self) -> bool:
        return self.task.startswith(UNDOING)

    @property
    def name(self) -> str:
        return f"{self.seed}-{self.task}"

    def __str__(self) -> str:
        options = f"time_limit={self.time_limit!r}, loses_responses={self.loses_responses}"
        return "\n".join([f"task: {self.task}, {options}", f"body: {json.dumps(self.body)}", *map(str, self.episodes)])


class Generator:
    def __init__(self, seed: int, has_undoes: bool) -> None:
        self._seed = seed
        self._chance = random.Random(f"{seed} {has_undoes}")
        self._has_undoes = has_undoes
        self._is_concurrent = self._happens(0.7)
        self._numbers = itertools.count(1)

    def program(self) -> Program:
        chance, top = self._chance, self._saga(0)
        if not self._has_undoes or self._happens(0.25):
            top["body"].insert(chance.randint(1, len(top["body"])), SIGNAL)
        top["body"].insert(0, FAULT)
        first = chance.randrange(len(OUTAGES) - 1)
        rounds = range(first, len(OUTAGES))[: chance.choice([2, 2, 3])]
        episodes = [self._episode(top, number, is_last=number == rounds[-1]) for number in rounds]
        task = self._task()
        time_limit = chance.choice(["timeout", "deadline"]) if self._has_undoes and self._happens(0.2) else ""
        return Program(self._seed, UNDOING * self._has_undoes + task, [top], episodes, time_limit, self._happens(0.5))

    def delegating_program(self) -> Program:
        """The child fails, and often its handler too. Nothing ends the parent after the child has completed."""
        chance = self._chance
        failing: Node = self._effect() | {"failures": 1, "retries": 0, "undo_failures": chance.choice([0, 2, 2])}
        child, top = self._saga_of([self._effect(), failing]), self._saga_of([self._effect()])
        top["body"][0].pop("version", None)
        top["body"].append(self._new_node("children", branches=[[child]]))
        first = chance.randrange(len(OUTAGES) - 2)
        episodes = [
            Episode(number, "plain", "", failing["id"], chance.choice([(), (), ("cancel",)]), "", "", False, "", True)
            for number in range(first, first + 3)
        ]
        return Program(self._seed, UNDOING + self._task(), [top], episodes, "", self._happens(0.5), delegates=True)

    def add_controls(self, program: Program) -> Program:
        """Adds pauses, edits, dismissals, bulk retries and handlers without `undoes`."""
        episodes = [
            episode._replace(
                actions=episode.actions + ("pause",) * self._happens(0.2 if "cancel" in episode.actions else 0.5),
                control=self._chance.choice(["", "", "", "dismiss", "cancel", "edit"]),
                tries_bulk=episode.tries_bulk or self._happens(0.25),
            )
            for episode in program.episodes
        ]
        if any(episode.control == "edit" for episode in episodes[1:]):
            [top], added = program.body, self._saga_of([self._effect() | {"version": AFTER_EDIT}])
            top["body"][1:1] = added["body"]
            top["undos"] += added["undos"]
        omits_undoes = not program.delegates and self._happens(0.15)
        for node, _ in walk(program.body):
            for undo in node.get("undos", []):
                undo["undeclared"] = omits_undoes
        return program._replace(episodes=episodes, omits_undoes=omits_undoes)

    def _task(self) -> str:
        return f"{'concurrent' if self._is_concurrent else 'sequential'}_{self._chance.choice(['once', 'all'])}"

    def _happens(self, probability: float) -> bool:
        return self._chance.random() < probability

    def _new_node(self, op: str, **fields: object) -> Node:
        return {"op": op, "id": f"{op}{next(self._numbers)}", **fields}

    def _saga(self, depth: int) -> Node:
        body = [self._effect(), *(self._node(depth) for _ in range(self._chance.randint(0, 1) + (not depth)))]
        self._chance.shuffle(body)
        return self._saga_of(body)

    def _saga_of(self, body: Block) -> Node:
        undos = [
            {"op": node["op"], "id": node["id"], "undo_failures": node.get("undo_failures", 0)}
            for node, parents in walk(body)
            if node["op"] in ("effect", "children") and all(parent["op"] != "children" for parent in parents)
        ]
        return self._new_node("saga", eager=True, marked=self._happens(0.5), body=body, undos=undos[::-1])

    def _node(self, depth: int) -> Node:
        if not self._has_undoes:
            return self._effect()
        chance, may_nest = self._chance, depth < MAX_DEPTH
        weights = [10, 1, 1, 2, 1.5 * may_nest, 3 * may_nest * self._is_concurrent]
        [op] = chance.choices(["effect", "sleep", "throw", "catch", "children", "parallel"], weights)
        if op == "children":
            return self._new_node(op, branches=[[self._saga(depth + 1)] for _ in range(chance.choice([1, 1, 2]))])
        if op == "parallel":
            join = chance.choice(["fail_fast", "settled", "group"])
            return self._new_node(op, join=join, branches=[[self._node(depth + 1)] for _ in range(2)])
        if op == "catch":  # steps follow a failure, so the server suggests a step to retry from
            return self._new_node(op, body=[self._effect() | {"failures": 1, "retries": 0}])
        if op == "throw":
            return self._new_node(op, attempts=chance.choice([1, 2]))
        return self._effect() if op == "effect" else self._new_node(op, ms=1)

    def _effect(self) -> Node:
        """A hand-written saga compensates only for a request, so its effects succeed and survive every deploy."""
        chance = self._chance
        retries = chance.choice([0, 0, 1])
        node = self._new_node("effect", ms=chance.choice([0, 0, 0, 5]), blocking=self._happens(0.5), retries=retries)
        node["failures"] = int(self._happens(0.15 if self._has_undoes or retries else 0))
        node["at_most_once"] = self._has_undoes and not retries and self._happens(0.3)
        node["undo_failures"] = chance.choice([1, 2]) if self._happens(0.15 if self._has_undoes else 0.5) else 0
        if self._has_undoes and self._happens(0.15):
            node["version"] = chance.choice(["old", "new"])
        return node

    def _episode(self, top: Node, number: int, is_last: bool) -> Episode:
        chance = self._chance
        retry = chance.choice(RETRIES) if self._has_undoes else "plain"
        step = chance.choice([node["id"] for node in top["undos"] if node["op"] == "effect"])
        if is_last:
            return Episode(number, retry, step, "", (), "", "", repairs_handler=True)
        point = chance.choice([node["id"] for node, _ in walk([top]) if node["op"] in ("effect", "signal")])
        requests = [["ask"], ["fault", "ask"]]
        others = [["cancel"], ["cancel"], ["ask", "cancel"], ["fault"], []]
        actions = chance.choice(requests + others * self._has_undoes)
        undo_action = "cancel" if self._has_undoes and self._happens(0.15) else ""
        if OUTAGES[number] and self._happens(0.55):
            actions.insert(chance.randint(0, len(actions)), "outage")
        elif OUTAGES[number] and self._happens(0.5):
            undo_action = "outage"
        undo_point = f"undo {step}" if undo_action else ""
        return Episode(number, retry, step, point, tuple(actions), undo_point, undo_action, self._happens(0.5))


def random_program(seed: int, has_undoes: bool) -> Program:
    generator = Generator(seed, has_undoes)
    if not has_undoes:
        return generator.program()
    return generator.add_controls(generator.program() if seed % DELEGATING_EVERY else generator.delegating_program())
