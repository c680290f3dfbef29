"""Runs the cases in cases.json through HTTP, ff and MCP, on every kind of store (RN-34, RN-35, RN-36, RN-37).

A case starts from `given` and has three kinds of steps:

    do         an action of the interface under test, which succeeds unless the step has an `error` code
    meanwhile  something that a worker or another operator does
    state      fields that the run, the schedule or the limit must have

`$name` in a string is a value from before the first step. An interface skips the cases whose actions it lacks.
"""

import json
import pathlib
import re
import sys
from typing import Any

from e2e.support.action_interfaces import CommandLine, Http, Mcp
from e2e.support.action_world import World
from e2e.support.stores import empty_store
from servers import FfServer, serving

CASES = json.loads(pathlib.Path(__file__).with_name("cases.json").read_text())
LEAST_CASES = {Http: len(CASES), CommandLine: 39, Mcp: 27}  # so that a renamed method can't skip its cases


def substitute(value: Any, seen: dict[str, Any]) -> Any:
    if not isinstance(value, str):
        return value
    if value.startswith("$") and value[1:] in seen:
        return seen[value[1:]]
    return re.sub(r"\$(\w+)", lambda match: seen[match[1]], value)


def check_step(world: World, interface: object, step: dict[str, Any]) -> None:
    if "meanwhile" in step:
        getattr(world, step["meanwhile"])()
    elif "state" in step:
        state = world.state()
        assert {name: state.get(name) for name in step["state"]} == step["state"], state
    else:
        arguments = {name: substitute(value, world.seen) for name, value in step.get("with", {}).items()}
        outcome = getattr(interface, step["do"])(**arguments)
        assert outcome.error == step.get("error"), outcome
        assert substitute(step.get("message", ""), world.seen) in outcome.message, outcome
        assert outcome.count == step.get("count", outcome.count), outcome


def find_failures(server: FfServer, store: str) -> list[str]:
    failures = []
    for kind, least in LEAST_CASES.items():
        cases = [case for case in CASES if all(hasattr(kind, step["do"]) for step in case["steps"] if "do" in step)]
        print(f"{store}: {len(cases)} cases through {kind.__name__}", flush=True)
        assert len(cases) >= least
        for case in cases:
            world = World(server, case["given"])
            for step in case["steps"]:
                try:
                    check_step(world, kind(world), step)
                except AssertionError as problem:
                    failures.append(f"{store}, {kind.__name__}: {case['name']}: {step}\n    {problem}")
                    break
    return failures


def main() -> None:
    failures = []
    for store in sys.argv[1:] or ["sqlite", "postgres", "valkey", "shards"]:
        with empty_store("postgres" if store == "postgres" else "valkey") as (url, work):
            urls = {"sqlite": f"sqlite:{work}/test.db", "shards": f"{url}&shards=3"}
            with serving(urls.get(store, url), work) as server:
                failures += find_failures(server, store)
    if failures:
        sys.exit("\n".join(failures))


if __name__ == "__main__":
    main()
