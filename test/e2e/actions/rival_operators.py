"""Operators who act at the same moment, through two servers on one store (RN-35, RN-37, RN-39)."""

import concurrent.futures
import json
import uuid
from typing import Any

from e2e.support.action_world import World
from e2e.support.stores import empty_store
from servers import FfServer, dev_server, running

ROUNDS = 20


def race(servers: list[FfServer], path: str, *bodies: dict[str, Any]) -> list[tuple[int, Any]]:
    with concurrent.futures.ThreadPoolExecutor(len(bodies)) as pool:
        return list(pool.map(lambda server, body: server.ask("POST", path, json.dumps(body)), servers, bodies))


def one_answer_wins(servers: list[FfServer]) -> None:
    for _ in range(ROUNDS):
        world = World(servers[0], "question")
        world.ask_next()
        seen = {"name": "pay", "key": "0", "asked_at": world.seen["asked_at"]}
        approval, rejection = race(servers, f"/v1/runs/{world.name}/approve", seen, seen | {"reject": True})
        assert sorted([approval[0], rejection[0]]) == [200, 409], (approval, rejection)
        assert world.state()["answers"] == {"pay/0": "yes" if approval[0] == 200 else "no"}


def both_schedule_edits_apply(servers: list[FfServer]) -> None:
    world = World(servers[0], "schedule")
    for n in range(ROUNDS):
        expression, zone = f"{n} 3 * * *", ["Asia/Tokyo", "Europe/Berlin"][n % 2]
        edits = {"name": world.name, "expression": expression}, {"name": world.name, "zone": zone}
        assert [status for status, _ in race(servers, "/v1/ops/edit_schedule", *edits)] == [200, 200]
        state = world.state()
        assert (state["expression"], state["zone"]) == (expression, zone), state
    entries = world.request("GET", "/v1/audit?limit=1000")["entries"]
    assert sum(entry["action"] == "edit_schedule" for entry in entries) == 2 * ROUNDS, entries


def both_limit_edits_apply(servers: list[FfServer]) -> None:
    world = World(servers[0], "limit")
    for n in range(10, 10 + ROUNDS):
        race(servers, "/v1/ops/edit_limit", {"limit": world.name, "running": n}, {"limit": world.name, "open": n})
        state = world.state()
        assert (state["max_running"], state["max_open"]) == (n, n), state


def one_click_starts_one_run(servers: list[FfServer]) -> None:
    world = World(servers[0], "schedule")
    for _ in range(ROUNDS):
        click = {"name": world.name, "request_id": str(uuid.uuid7())}
        assert [status for status, _ in race(servers, "/v1/ops/run_schedule", click, click)] == [200, 200]
    assert world.state()["run_count"] == ROUNDS


for kind, options in ("postgres", ""), ("valkey", ""), ("valkey", "&shards=3"):
    with (
        empty_store(kind) as (url, work),
        running(dev_server(url + options, work / "first.log")) as first,
        running(dev_server(url + options, work / "second.log")) as second,
    ):
        for case in one_answer_wins, both_schedule_edits_apply, both_limit_edits_apply, one_click_starts_one_run:
            case([first, second])
            print(f"ok {kind}{options} {case.__name__}", flush=True)
