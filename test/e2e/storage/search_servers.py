#!/usr/bin/env python3
"""Two servers on one store: each finds what the other has written, and nothing that was purged.

usage: search_servers.py STORE     postgres or valkey
"""

from __future__ import annotations

import sys
import urllib.parse

from e2e.support.stores import two_servers
from servers import FfServer, until


def found(server: FfServer, words: str) -> list[str]:
    """The ids behind these words, the newest first."""
    status, answer = server.ask("GET", f"/v1/search?q={urllib.parse.quote(words)}")
    assert status == 200, answer
    return [item["execution_id"] for item in answer["items"]]


def expect(server: FfServer, words: str, wanted: list[str]) -> None:
    """Within a minute: an index follows its store."""
    until(lambda: found(server, words) == wanted)


def share(first: FfServer, second: FfServer) -> None:
    """What one of them does, the other one tells."""
    work = {"lane_id": "ships", "execution_kind": "load"}
    one = first.call("submit", **work, tags={"port": "Harwich"})["execution_id"]
    expect(second, "harwich", [one])
    two = second.call("submit", **work, tags={"port": "Hook"})["execution_id"]
    for server in (first, second):
        expect(server, "load", [two, one])
    who = {"worker_id": "w", "worker_instance_id": "w1", "lane_ids": ["ships"], "lease_ttl_ms": 60000}
    for server in (first, second):
        task = server.call("claim_task", **who)["task"]
        server.call("fail", handle=task["handle"], reason="the crane is broken", failure_class="permanent")
    for server in (first, second):
        expect(server, "crane", [two, one])
        expect(server, one[-36:], [one])

    for run in (one, two):
        first.call("dismiss_run", execution_id=run)

    def purged() -> bool:
        first.call("trim_retention", retention_ms=1, batch_size=100)
        return first.call("describe_execution", execution_id=one) == "None"

    until(purged)
    for server in (first, second):
        expect(server, "crane", [])
        expect(server, "harwich", [])


def main() -> int:
    """On a store of its own."""
    with two_servers(sys.argv[1]) as servers:
        share(*servers)
    print(f"search on {sys.argv[1]}: ok")
    return 0


if __name__ == "__main__":
    sys.exit(main())
