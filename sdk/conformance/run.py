#!/usr/bin/env python3
"""Runs the scenarios with one or several drivers (README.md). Needs Python alone, and an ff-server.

usage: run.py [--limited] [--file SCENARIOS] [--name PATTERN] DRIVER … [-- DRIVER …]
"""

import itertools
import json
import re
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from typing import Any

from message_checks import MessageChecks
from proxy import FAULTS, Fault, Plan, seeded_plan
from world import World

HERE = Path(__file__).parent
LONGEST_S = 180
MAX_KILLS = 4  # a kill can cause another side effect, and a run fails after six crashes
ENDED = ("completed", "failed", "cancelled", "expired")


def expected(value: Any) -> Any:
    if isinstance(value, dict) and value.keys() == {"times", "of"}:
        return [expected(value["of"])] * value["times"]
    return [expected(item) for item in value] if isinstance(value, list) else value


def disturb(world: World, scenario: dict[str, Any], run: str, seen: int, kills: int) -> int:
    """Kills what the scenario says after each new effect. Returns how many effects were seen."""
    effects = world.effects()
    if len(effects) > seen:
        if scenario.get("kill") == "worker" and kills < MAX_KILLS:
            world.next_driver()
        if scenario.get("kill") == "server" and kills < MAX_KILLS:
            world.restart_server()
        if scenario.get("kill") == "database" and not seen:
            world.restart_database(effects[-1])
        if scenario.get("cancel") in effects[seen:]:
            world.call("cancel_execution", execution_id=run, reason="not needed")
    return len(effects)


def repeated_after_saving(script: list[dict[str, Any]], effects: list[str]) -> str | None:
    """A driver may run two neighboring entries at once. A step is saved before any entry beyond those starts."""
    positions = {entry["step"]: i for i, entry in enumerate(script) if "value" in entry}
    furthest = 0
    for step in filter(positions.__contains__, effects):
        if positions[step] < furthest - 1:
            return step
        furthest = max(furthest, positions[step])
    return None


def judge(world: World, scenario: dict[str, Any], run: str, state: str, kills: int) -> list[str]:
    problems = []
    if state != scenario.get("state", "completed"):
        problems.append(f"it is {state}: {world.call('describe_execution', execution_id=run)}")
    elif "result" in scenario and world.result(run) != expected(scenario["result"]):
        problems.append(f"its result is {world.result(run)!r}")
    done = Counter(world.effects())
    once = [entry["step"] for entry in scenario.get("script", []) if "value" in entry]
    if state == "completed" and any(not done[step] for step in once):
        problems.append("a step never ran")
    if any(done[step] - 1 > kills for step in once):
        problems.append(f"a step ran again more often than the {kills} kills explain: {dict(done)}")
    if step := repeated_after_saving(scenario.get("script", []), world.effects()):
        problems.append(f"step {step} ran again after it was saved: {world.effects()}")
    if "effects" in scenario and done.total() != scenario["effects"]:
        problems.append(f"expected {scenario['effects']} effects, got {dict(done)}")
    if "faults" in scenario and (unused := set(FAULTS) - set(world.proxy.injected)):
        problems.append(f"the scenario is too short to inject every kind of fault: {unused}")
    return problems


def plan_of(scenario: dict[str, Any]) -> Plan:
    if "faults" in scenario:
        return seeded_plan(**scenario["faults"])
    lost = Fault(None, after_server=True) if scenario.get("kill") == "answers" else None
    sequence = itertools.cycle([None] * 6 + [lost])
    return lambda _operation: next(sequence)


def play(world: World, scenario: dict[str, Any]) -> list[str]:
    world.proxy.plan = plan_of(scenario)
    text = scenario.get("text") or json.dumps({"script": scenario["script"]})
    run = world.submit(text, scenario.get("policy"), scenario.get("lane", "play"), scenario.get("subject"))
    for name, value in scenario.get("signals", []):
        world.signal(run, name, value)
    messages = MessageChecks(world, scenario, run)
    messages.send_messages()
    over = time.monotonic() + LONGEST_S
    seen, kills, state = 0, 0, ""
    polls = itertools.count()
    while state not in ENDED:
        if time.monotonic() > over:
            return [f"it has not ended: {world.call('why', execution_id=run)}"]
        time.sleep(0.01)
        before, seen = seen, disturb(world, scenario, run, seen, kills)
        kills += seen > before and kills < MAX_KILLS and scenario.get("kill") in ("worker", "server")
        if next(polls) % 5 == 0:  # a request costs far more than a look at the effects
            state = world.state(run)
            messages.sample_values()
    return judge(world, scenario, run, state, kills) + messages.problems()


def split_commands(words: list[str]) -> list[list[str]]:
    return [part.split("\0") for part in "\0".join(words).split("\0--\0")]


def main(words: list[str]) -> int:
    wanted, file = "", "scenarios.json"
    if is_limited := words[:1] == ["--limited"]:
        words = words[1:]
    if words[:1] == ["--file"]:
        file, words = words[1], words[2:]
    if words[:1] == ["--name"]:
        wanted, words = words[1], words[2:]
    drivers = split_commands(words)
    if not words:
        sys.exit(__doc__)
    failed = played = 0
    for scenario in json.loads((HERE / file).read_text(encoding="utf-8")):
        if re.search(wanted, scenario["name"]):
            store = scenario.get("store", "sqlite")
            with tempfile.TemporaryDirectory() as folder, World(Path(folder), drivers, store, is_limited) as world:
                problems = play(world, scenario)
            print(f"{'failed' if problems else 'ok':7}{scenario['name']}", *problems, sep="\n       ", flush=True)
            failed += bool(problems)
            played += 1
    if not played:
        sys.exit(f"No scenario's name matches {wanted!r}.")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
