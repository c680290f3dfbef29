"""A Valkey that is full, lacks replicas or blocks WAIT, and a cluster whose primary goes silent."""

import contextlib
import json
from concurrent.futures import ThreadPoolExecutor

from servers import (
    ClusterNode,
    Valkey,
    ff,
    ff_output,
    form_cluster,
    free_port,
    paused,
    run_cases,
    running,
    serving,
    store_finding,
    until,
)

QUICK_SYNC = "--repl-diskless-sync-delay", "0", "--shutdown-timeout", "0", "--appendonly", "no"
HOUR_MS = 3_600_000


def submit(server, **fields):
    return server.ask("POST", "/v1/runs", json.dumps({"task": "job", **fields}))


def claim(server, queue="default", **fields):
    worker = {"worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": HOUR_MS}
    return server.call("claim_task", lane_ids=[queue], **worker, **fields)


def await_claim(server, queue):
    def poll():
        response = claim(server, queue, max_wait_ms=30_000)
        return isinstance(response, dict) and response.get("task")

    return until(poll)


def count_runs(server):
    return len(server.ask("GET", "/v1/runs")[1]["runs"])


def full_store(work):
    """New runs are rejected, existing runs finish from the reserve, and deletion works even beyond the reserve."""
    for settings in (), ("--rename-command", "FUNCTION", ""):
        valkey = Valkey(work, *settings)
        with ThreadPoolExecutor() as pool, running(valkey), serving(valkey.url, work) as server:
            for _ in range(2):
                submit(server)
            waiting = pool.submit(await_claim, server, "images")
            valkey.call("CONFIG", "SET", "maxmemory", 1000)
            rejected = ff("--url", server.origin, "submit", "job").stderr
            assert "the store is full" in rejected, rejected
            assert submit(server, queue="images")[1]["code"] == "store_full"
            server.call("complete", handle=claim(server)["task"]["handle"])

            valkey.call("CONFIG", "SET", "maxmemory", 0)
            submit(server, queue="images")
            handle = waiting.result()["handle"]
            valkey.call("SETRANGE", "ballast", 20 << 20, "x")
            valkey.call("CONFIG", "SET", "maxmemory", 1000)
            assert server.ask("POST", "/v1/ops/complete", json.dumps({"handle": handle}))[1]["code"] == "store_full"
            server.call("trim_retention", retention_ms=1)
            assert count_runs(server) == 2


def full_trim(work):
    """Trimming a full store spares failures, unless they are dismissed."""
    with running(Valkey(work)) as valkey, serving(valkey.url, work) as server:
        for key, operation in ("failed", "fail"), ("dismissed", "fail"), ("completed", "complete"):
            submit(server, key=key)
            server.call(operation, handle=claim(server)["task"]["handle"])
        ff_output("--url", server.origin, "dismiss", "dismissed")
        valkey.call("SETRANGE", "ballast", 20 << 20, "x")
        valkey.call("CONFIG", "SET", "maxmemory", 1000)
        until(lambda: server.call("trim_retention", retention_ms=1) and count_runs(server) < 2)
        assert [run["key"] for run in server.ask("GET", "/v1/runs")[1]["runs"]] == ["failed"]


def full_before_upgrade(work):
    """A full server doesn't load the functions of a new release."""
    with running(Valkey(work)) as valkey:
        run = ff_output("--url", valkey.url, "submit", "job")
        valkey.call("FUNCTION", "FLUSH")
        valkey.call("CONFIG", "SET", "maxmemory", 1000)
        ff_output("--url", valkey.url, "cancel", run)


def lost_replicas(work):
    primary = Valkey(work, *QUICK_SYNC)
    first, second = (Valkey(work, *QUICK_SYNC, "--replicaof", "127.0.0.1", str(primary.port)) for _ in range(2))
    url = f"{primary.url}?wait=1&timeout_ms=15000"
    with running(primary), running(first), running(second), serving(url, work) as server:
        until(lambda: store_finding(server).startswith("ok"))
        first.kill()
        until(lambda: "no spare replica" in store_finding(server))
        until(lambda: submit(server, key="first")[0] < 300)
        second.kill()
        until(lambda: "too few replicas" in submit(server, key="first")[1].get("detail", ""))
        assert submit(server, key="rejected")[0] == 500
        second.start()
        until(lambda: submit(server, key="second")[0] < 300)
        assert count_runs(server) == 2


def invalid_urls(work):
    with running(Valkey(work, "--rename-command", "WAIT", "", "--rename-command", "WAITAOF", "")) as valkey:
        node = f",127.0.0.1:{valkey.port}"
        for suffix, message in [
            ("?wait=1", "needs the WAIT command"),
            ("?wait=aof", "needs the WAITAOF command"),
            (node, "only the URL of a cluster"),
            (node * 16, "more than 16 nodes"),
        ]:
            error = ff("--url", valkey.url + suffix, "submit", "job").stderr
            assert message in error, error
        assert valkey.call("DBSIZE") == 0


def silent_primary(work):
    """The timeout is an hour, so a call that keeps waiting for the old primary hangs the test."""
    primary, replica = nodes = [ClusterNode(work, *QUICK_SYNC, "--cluster-node-timeout", "600000") for _ in range(2)]
    addresses = ",".join(f"127.0.0.1:{port}" for port in (free_port(), primary.port, replica.port))
    url = f"valkey://{addresses}?timeout_ms={HOUR_MS}&wait=0"
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.enter_context(running(node))
        form_cluster([primary], [replica])
        server = stack.enter_context(serving(url, work))
        ff_output("--url", url.replace("wait=0", "wait=1"), "submit", "job")
        with paused(primary):
            replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
            until(lambda: submit(server, key="after")[0] < 300)
            ff_output("--url", url, "submit", "job")
            assert count_runs(server) == 3
            assert "a primary has no replica" in store_finding(server)


if __name__ == "__main__":
    run_cases([full_store, full_trim, full_before_upgrade, lost_replicas, invalid_urls, silent_primary])
