#!/usr/bin/env python3
"""Two servers on one store, ten workers on one lane: no claim and no completion is refused, and no work is stranded.

usage: rival_servers.py STORE     postgres or valkey
"""

from __future__ import annotations

import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from e2e.support.stores import two_servers
from servers import FfServer, program

JOBS = 400
WORKERS = 10


def drain(server: FfServer, lane: str, done: list[str]) -> None:
    """Works until a claim finds nothing."""
    who = {"worker_id": "w", "worker_instance_id": "w1", "lane_ids": [lane], "lease_ttl_ms": 600000}
    while isinstance(answer := server.call("claim_task", **who), dict) and (task := answer.get("task")):
        server.call("complete", handle=task["handle"])
        done.append(task["execution_id"])


def compete(servers: list[FfServer], lane: str, **more: object) -> None:
    """Each job is done once."""
    jobs = [servers[0].call("submit", lane_id=lane, **more)["execution_id"] for _ in range(JOBS)]
    done: list[str] = []
    with ThreadPoolExecutor(WORKERS) as pool:
        list(pool.map(lambda n: drain(servers[n % 2], lane, done), range(WORKERS)))
    drain(servers[0], lane, done)  # what was locked when the last ones looked
    assert sorted(done) == sorted(jobs), f"{len(done)} of {len(jobs)}"


def needs(capability: str, **more: object) -> dict[str, object]:
    """A policy."""
    return {"routing_requirements": {"required_capabilities": [capability]}, **more}


def claim_widely(server: FfServer) -> None:
    """A claim over many lanes and requirements with queues in each finds its work in the loads that it has (S-56)."""
    budget = "11111111-1111-4111-8111-111111111111"
    server.call("create_budget", budget_id=budget, limits=[{"dimension": "t", "hard_limit": 1}])
    server.call("report_usage_admin", budget_id=budget, deltas=[{"dimension": "t", "amount": 1}])
    server.call("delete_limit", limit="unbounded")
    names = [f"n{n}" for n in range(30)]
    cases: list[tuple[list[str], dict[str, object]]] = [
        (["held"], {"budget_ids": [budget]}),
        (names, {"budget_ids": [budget]}),
        (["free"], {"limits": ["unbounded"]}),
    ]
    for lanes, policy in cases:
        items = [
            {"lane_id": lanes[n % len(lanes)], "policy": needs(name, share=f"s{share}", **policy)}
            for n, name in enumerate(names)
            for share in range(7)
        ]
        assert json.dumps(server.call("create_executions", items=items)).count('"created"') == len(items)
        who = {"worker_id": "w", "worker_instance_id": "w1", "lane_ids": lanes, "capabilities": names}
        for _ in range(5):
            server.call("submit", lane_id=lanes[-1], share="last")
            assert server.call("claim_task", lease_ttl_ms=600000, **who)["task"]


def sweep_beside_claim(server: FfServer) -> None:
    """PostgreSQL: work whose row a rival has locked still needs its requirement set (S-57)."""
    server.call("submit", lane_id="swept", policy=needs("gpu"))
    command = [program("psql"), "-qXAt", "-v", "ON_ERROR_STOP=1", server.store_url.partition("?")[0]]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdin
        assert psql.stdout
        print("UPDATE own.requirement_set SET kept_until=1 WHERE lane_id='swept'; BEGIN;", file=psql.stdin)
        print("SELECT lane_id FROM own.execution WHERE lane_id='swept' FOR UPDATE;", file=psql.stdin, flush=True)
        assert psql.stdout.readline() == "swept\n"
        server.call("run_scanner", name="dedup_sweep")
    who = {"worker_id": "w", "worker_instance_id": "w1", "lane_ids": ["swept"], "capabilities": ["gpu"]}
    assert server.call("claim_task", lease_ttl_ms=600000, max_wait_ms=20000, **who)["task"]


def main() -> int:
    """On a store of its own."""
    with two_servers(sys.argv[1]) as servers:
        servers[0].call("set_limit", limit="one", running=100)
        compete(servers, "plain")
        compete(servers, "limited", limits=["one"])
        claim_widely(servers[0])
        if sys.argv[1] == "postgres":
            sweep_beside_claim(servers[0])
    print(f"rivals on {sys.argv[1]}: ok")
    return 0


if __name__ == "__main__":
    sys.exit(main())
