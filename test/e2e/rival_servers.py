#!/usr/bin/env python3
"""Two servers on one store, ten workers on one lane: no claim and no completion is refused.

usage: rival_servers.py STORE     postgres or valkey
"""

from __future__ import annotations

import sys
from concurrent.futures import ThreadPoolExecutor

from stores import Server, two_servers

JOBS = 400
WORKERS = 10


def drain(server: Server, lane: str, done: list[str]) -> None:
    """Works until a claim finds nothing."""
    who = {"worker_id": "w", "worker_instance_id": "w1", "lane_ids": [lane], "lease_ttl_ms": 600000}
    while isinstance(answer := server.call("claim_task", **who), dict) and (task := answer.get("task")):
        server.call("complete", handle=task["handle"])
        done.append(task["execution_id"])


def compete(servers: list[Server], lane: str, **more: object) -> None:
    """Each job is done once."""
    jobs = [servers[0].call("submit", lane_id=lane, **more)["execution_id"] for _ in range(JOBS)]
    done: list[str] = []
    with ThreadPoolExecutor(WORKERS) as pool:
        list(pool.map(lambda n: drain(servers[n % 2], lane, done), range(WORKERS)))
    drain(servers[0], lane, done)  # what was locked when the last ones looked
    assert sorted(done) == sorted(jobs), f"{len(done)} of {len(jobs)}"


def main() -> int:
    """On a store of its own."""
    with two_servers(sys.argv[1]) as servers:
        servers[0].call("set_limit", limit="one", running=100)
        compete(servers, "plain")
        compete(servers, "limited", limits=["one"])
    print(f"rivals on {sys.argv[1]}: ok")
    return 0


if __name__ == "__main__":
    sys.exit(main())
