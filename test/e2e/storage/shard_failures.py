"""Work continues on the healthy shard while the other shard stays unhealthy.

usage: shard_failures.py [CASE...]
"""

import contextlib
import json
import os
import signal
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from unittest import mock

from e2e.runs.published_events import claim, get, post, read_metric
from e2e.storage.sharded_reads import claim_all, findings, partition_of, submit_keyed
from flowfabric import App, ServerAway
from flowfabric._transport import client
from flowfabric._transport.placement import with_offered_ids
from servers import ClusterNode, ff, ff_output, form_cluster, run_cases, running, serving, until
from servers.cluster import is_healthy

SETTINGS = ["--cluster-require-full-coverage", "no", "--cluster-node-timeout", "600000", "--appendfsync", "no"]
SETTINGS += ["--cluster-ping-interval", "200", "--repl-diskless-sync-delay", "0", "--shutdown-timeout", "0"]
SETTINGS += ["--enable-debug-command", "local"]
PREFIX = "b"  # puts home on the first primary, with shard 0
SILENT = 'ff_shard_unhealthy{shard="1",cause="silent"}'


@contextlib.contextmanager
def cluster(work, size):
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(running(ClusterNode(work, *SETTINGS))) for _ in range(size)]
        form_cluster(nodes[:2], nodes[2:])
        yield nodes, f"{nodes[0].url}?prefix={PREFIX}&wait=0"


@contextlib.contextmanager
def frozen(node):
    node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)


def await_cause(server, cause, text):
    until(lambda: text in findings(server).get("shards", ""), cause)
    until(lambda: read_metric(server, f'ff_shard_unhealthy{{shard="1",cause="{cause}"}}') == 1)
    until(lambda: text in str(server.call("read_config")))  # the console reads this
    until(server.ready)


def await_recovery(server):
    until(lambda: findings(server).get("shards", "").startswith("ok"), "the recovery")


def in_shard(ids, shard):
    return [run for run in ids if partition_of(run) % 2 == shard]


def await_completion(server, ids):
    until(lambda: all(get(server, f"runs/{run}")["status"] == "completed" for run in ids))


def check_silence(server, node):
    """The claim that reaches the frozen shard takes effect later, and its runs must not stay leased."""
    ids = submit_keyed(server, "silent", 8)
    with frozen(node):
        claim_all(server, "silent", len(in_shard(ids, 0)))
        assert not claim(server, "silent")
        await_cause(server, "silent", "shard 1 is not responding")
    await_recovery(server)
    claim_all(server, "silent", len(in_shard(ids, 1)))


def check_batch(server, node):
    """A client sends one batch at a time, so a batch must not wait for the frozen shard."""
    runs = [{"task": "batch", "key": f"key{n}", "request_id": f"01900000-0000-7000-9000-{n:012}"} for n in range(8)]
    with frozen(node):
        _, response = server.ask("POST", "/v1/runs/batch", json.dumps({"runs": runs}))
    assert '"shard": "1"' in json.dumps(response), response
    await_recovery(server)


def check_find_advice(origin: str, run_id: str) -> None:
    """Exception: reference/stores.md#find-while-shard-is-down"""
    try:
        App(origin, outage_timeout=0).find(run_id)
    except ServerAway as outage:
        assert "the run's key" in outage.advice, outage
    else:
        raise AssertionError("find ignored the keys of the failed shard")


def check_worker(server, node):
    """A worker holds runs of the failed shard. Its lease is too long to hide a blocked sender."""
    app, started, may_finish = App(server.origin), [], threading.Event()

    @app.task
    def job(task, n):
        started.append(n)
        may_finish.wait()

    held = [job.options(key=f"key{n}").submit(n).id for n in range(8)]
    assert in_shard(held, 1)
    with app.worker(concurrency=16, lease="1h"):
        until(lambda: len(started) == len(held))
        node.stop()
        may_finish.set()
        await_cause(server, "unreachable", "shard 1 is unreachable")
        await_completion(server, in_shard(held, 0))
        check_find_advice(server.origin, in_shard(held, 0)[0])
        assert job.find(f"key{held.index(in_shard(held, 0)[0])}").id == in_shard(held, 0)[0]
        # On a slow machine, a request could take longer than the shard has been down.
        with mock.patch.object(client, "with_offered_ids", lambda sent, reply, _: with_offered_ids(sent, reply, 0)):
            later = [job.submit(n).id for n in range(8, 24)]
        await_completion(server, later)
        node.start()
        await_recovery(server)
        await_completion(server, held)
    assert sorted(started) == list(range(24))


def check_late_start(url, work, nodes):
    runs = [{"task": "late", "queue": "late", "request_id": f"01900000-0000-7000-8000-{n:012}"} for n in range(8)]
    with serving(url, work) as server:
        ids = [run["id"] for run in post(server, "runs/batch", runs=runs)["runs"]]
    nodes[1].stop()
    with serving(url, work) as server:
        await_cause(server, "unreachable", "shard 1 is unreachable")
        status, response = server.ask("POST", "/v1/runs/batch", json.dumps({"runs": runs}))
        assert (status, json.dumps(response).count("new_request_id")) == (503, len(in_shard(ids, 1)))
        series = 'ff_executions{lane="late",state="waiting"}'
        until(lambda: read_metric(server, series) == len(in_shard(ids, 0)))
        nodes[1].start()
        await_recovery(server)
        assert [run["id"] for run in post(server, "runs/batch", runs=runs)["runs"]] == ids
        until(lambda: read_metric(server, series) == len(ids))


def check_slow_start(url, work, node):
    """The server starts while the shard is frozen, and calls that need the shard wait for it."""
    with contextlib.ExitStack() as stack, ThreadPoolExecutor() as pool:
        with frozen(node):
            server = stack.enter_context(serving(url, work))
            submitted = pool.submit(submit_keyed, server, "slow", 8)
            assert read_metric(server, SILENT) == 1
        assert in_shard(submitted.result(), 1)
        await_recovery(server)


def check_scrape(url, work, node):
    """A server's first scrape reads the shards. The store's timeout is longer than that of read_metric."""
    with serving(f"{url}&timeout_ms=125000", work) as server, frozen(node):
        read_metric(server, SILENT)
        until(lambda: read_metric(server, SILENT) == 1)


def check_newly_full(server, node):
    """Even the first submission gets an offer that an SDK accepts."""
    runs = [{"task": "full", "request_id": f"01900000-0000-7000-a000-{n:012}"} for n in range(8)]
    for path, bodies in ("runs", runs), ("runs/batch", [{"runs": runs}]):
        node.call("CONFIG", "SET", "maxmemory", 1)
        replies = [server.ask("POST", f"/v1/{path}", json.dumps(body)) for body in bodies]
        reply = next(reply for status, reply in replies if status >= 500)
        errors = [run["error"] for run in reply["runs"] if "error" in run] if "runs" in reply else [reply]
        offer = next(error["context"] for error in errors if "new_request_id" in error.get("context", {}))
        assert int(offer["unhealthy_ms"]) >= 5000
        assert in_shard([post(server, "runs", task="full", request_id=offer["new_request_id"])["id"]], 0)
        node.call("CONFIG", "SET", "maxmemory", 0)
        await_recovery(server)


def check_all_full(url, work, nodes):
    """An SDK accepts only one offer, so the offer must not select another full shard."""
    run = {"task": "full", "request_id": "01900000-0000-7000-b000-000000000000"}
    with serving(url, work) as server:
        await_recovery(server)
        for node in nodes:
            node.call("CONFIG", "SET", "maxmemory", 1)
        _, reply = server.ask("POST", "/v1/runs", json.dumps(run))
        assert reply["code"] == "store_full", reply
        for node in nodes:
            node.call("CONFIG", "SET", "maxmemory", 0)


def check_full(server, node):
    node.call("CONFIG", "SET", "maxmemory", 1)
    await_cause(server, "full", "shard 1 is full")
    assert not in_shard([post(server, "runs", task="full")["id"] for _ in range(4)], 1)
    node.call("CONFIG", "SET", "maxmemory", 0)
    await_recovery(server)


def recreate(url):
    with mock.patch.dict(os.environ, FF_RECREATE_SHARDS="1"):
        ff_output("--url", url, "schema")


def check_copies_fail(url, work, message):
    for command in ["--url", url, "backup", f"{work}/backup"], ["move", "--yes", url, f"sqlite:{work}/moved.db"]:
        assert message in ff(*command).stderr, command


def list_schedules(server):
    return {schedule["name"]: schedule for schedule in get(server, "schedules")["schedules"]}


def check_schedules_return(url, work, node):
    """A recreated shard regains its schedules and their pauses, but not the times that have already fired."""
    with serving(url, work) as server:
        tasks = [{"name": f"cron{n}", "schedules": [{"cron": "every 1s"}]} for n in range(4)]
        post(server, "worker/register", protocol=1, worker="cron", lease_ms=600000, tasks=tasks)
        for n in range(8):
            server.call("put_schedule", name=f"digest{n}", expression="every 2920d", lane_id="digest")
            server.call("pause_schedule", name=f"digest{n}")
        for n in range(4):
            server.call("resume_schedule", name=f"digest{n}")
        until(lambda: all(list_schedules(server)[task["name"]].get("run_count") for task in tasks))
        for task in tasks:
            server.call("pause_schedule", name=task["name"])
        before = list_schedules(server)
    node.call("FLUSHALL")
    ff("--url", url, "submit", "job")  # an engine gives the shard a schema, but doesn't use it
    check_copies_fail(url, work, "shard 1 has lost its data")
    lost_at = datetime.fromtimestamp(int(node.call("TIME")[0]), UTC).strftime("%FT%TZ")
    recreate(url)
    with serving(url, work) as server:
        after = list_schedules(server)
        assert after.keys() == before.keys()
        assert all(bool(after[name].get("paused_at")) == bool(before[name].get("paused_at")) for name in before)
        for task in tasks:
            server.call("resume_schedule", name=task["name"], make_up=True)
        runs = until(lambda: [run for run in get(server, "runs")["runs"] if in_shard([run["id"]], 1)])
        assert all(get(server, f"runs/{run['id']}")["tags"]["scheduled_for"] > lost_at for run in runs)


def check_permits_return(url, work, node):
    """The lost shard held the only slot of a limit, and gets no further runs."""
    with serving(url, work) as server:
        keys = {partition_of(run) % 2: f"key{n}" for n, run in enumerate(submit_keyed(server, "probe", 8))}
        server.call("set_limit", limit="gpu", running=1)
        post(server, "runs", task="gpu", queue="gpu", key=keys[1], limits=["gpu"])
        claim_all(server, "gpu", 1)
        post(server, "runs", task="gpu", queue="gpu", key=keys[0], limits=["gpu"])
        assert not claim(server, "gpu")
    node.call("FLUSHALL")
    recreate(url)
    with serving(url, work) as server:
        claim_all(server, "gpu", 1)


def check_emptied_after_move(url, work, nodes):
    """The loss is detected although no engine has opened the store before."""
    for node in nodes:
        node.call("FLUSHALL")
    ff_output("--url", f"sqlite:{work}/source.db", "submit", "job")
    ff_output("move", "--yes", f"sqlite:{work}/source.db", f"{url}&shards=2")
    nodes[1].call("FLUSHALL")
    with serving(url, work) as server:
        await_cause(server, "emptied", "shard 1 has lost its data")


def check_emptied(url, work, nodes):
    with serving(url, work) as server:
        nodes[1].call("FLUSHALL")
        await_cause(server, "emptied", "shard 1 has lost its data")
        assert "shard 1 has lost its data" in ff("--url", url, "doctor").stdout
        recreate(url)
        await_recovery(server)
        survivors = in_shard(submit_keyed(server, "survives", 8), 1)
    nodes[0].call("FLUSHALL")
    for command in ["list"], ["submit", "job"]:
        assert "home has lost its data" in ff("--url", url, *command).stderr
    check_copies_fail(f"{url}&shards=2", work, "home has lost its data")
    recreate(url)
    with serving(url, work) as server:
        assert {run["id"] for run in get(server, "runs")["runs"]} == set(survivors)


def failed_primary(work):
    with cluster(work, 2) as (nodes, url):
        with serving(f"{url}&shards=2", work) as server:
            check_silence(server, nodes[1])
            check_batch(server, nodes[1])
            check_worker(server, nodes[1])
            check_newly_full(server, nodes[1])
            check_full(server, nodes[1])
        check_all_full(url, work, nodes)
        check_scrape(url, work, nodes[1])
        check_slow_start(f"{url}&timeout_ms=90000", work, nodes[1])
        check_late_start(url, work, nodes)
        check_emptied(url, work, nodes)
        check_permits_return(url, work, nodes[1])
        check_schedules_return(url, work, nodes[1])
        check_emptied_after_move(url, work, nodes)


def failed_replica(work):
    with cluster(work, 4) as (nodes, url), serving(url.replace("wait=0", "wait=1&shards=2"), work) as server:
        ids = submit_keyed(server, "replica", 8)
        nodes[3].stop()
        await_cause(server, "no_replica", "shard 1 has too few replicas")
        claim_all(server, "replica", len(in_shard(ids, 0)))
        assert not claim(server, "replica")
        nodes[3].start()
        until(lambda: is_healthy(nodes))
        claim_all(server, "replica", len(in_shard(ids, 1)))


@contextlib.contextmanager
def below_min_replicas(node):
    node.call("CONFIG", "SET", "min-replicas-to-write", 1)
    yield "no_replica"
    node.call("CONFIG", "SET", "min-replicas-to-write", 0)


@contextlib.contextmanager
def unable_to_save(node):
    (node.folder / "dump.rdb").mkdir()
    node.call("CONFIG", "SET", "save", "3600 1")
    node.call("BGSAVE")
    until(lambda: node.ask("PING").startswith("-MISCONF"))
    yield "full"
    node.call("CONFIG", "SET", "save", "")
    (node.folder / "dump.rdb").rmdir()


@contextlib.contextmanager
def executing(node, command, error):
    with socket.create_connection(("127.0.0.1", node.port)) as connection:
        connection.sendall(command + b"\r\n")
        try:
            until(lambda: node.ask("PING").startswith(error))
            yield
        except BaseException:
            node.kill()  # it may ignore SIGTERM
            raise


@contextlib.contextmanager
def busy(node):
    node.call("CONFIG", "SET", "busy-reply-threshold", 100)
    with executing(node, b"EVAL 'while true do end' 0", "-BUSY"):
        yield "unreachable"
    node.call("SCRIPT", "KILL")


@contextlib.contextmanager
def loading(node):
    node.call("CONFIG", "SET", "key-load-delay", 20_000, "loading-process-events-interval-bytes", 1024)
    node.call("CONFIG", "SET", "rdbcompression", "no")
    node.call("DEBUG", "POPULATE", 6000, "{a}", 1024)  # a slot of the second primary
    with executing(node, b"DEBUG RELOAD", "-LOADING"):
        yield "unreachable"
    node.call("CONFIG", "SET", "key-load-delay", 0)


def check_rejected_results(server, node, reject_writes):
    """The worker's results for the rejecting shard must not hold up those for the healthy shard."""
    app, started, may_finish = App(server.origin), [], threading.Event()

    @app.task(name=reject_writes.__name__)
    def job(task, n):
        started.append(n)
        may_finish.wait()

    held = [job.options(key=f"key{n}").submit(n).id for n in range(8)]
    assert 0 < len(in_shard(held, 1)) < len(held)
    with app.worker(concurrency=16, lease="1h"):
        until(lambda: len(started) == len(held))
        with reject_writes(node) as cause:
            may_finish.set()
            await_completion(server, in_shard(held, 0))
            until(lambda: read_metric(server, f'ff_shard_unhealthy{{shard="1",cause="{cause}"}}') == 1, cause)
            await_completion(server, [post(server, "runs", task=job.name, input={"n": 8})["id"]])
        await_recovery(server)
        await_completion(server, held)
    assert sorted(started) == list(range(9))


def rejecting_primary(work):
    with cluster(work, 2) as (nodes, url), serving(f"{url}&shards=2", work) as server:
        for reject_writes in below_min_replicas, unable_to_save, loading, busy:
            check_rejected_results(server, nodes[1], reject_writes)


if __name__ == "__main__":
    run_cases([failed_primary, failed_replica, rejecting_primary])
