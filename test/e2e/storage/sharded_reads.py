"""Calls that span the shards of a store, through HTTP and ff.

usage: sharded_reads.py [CASE...]
"""

from __future__ import annotations

import contextlib
import functools
import json
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

from e2e.runs.published_events import HOUR_MS, apply, claim, get, listen, post, read_metric, read_pages, receivers
from servers import ClusterNode, FfServer, Valkey, ff, ff_output, form_cluster, run_cases, running, serving, until

if TYPE_CHECKING:
    import pathlib
    from collections.abc import Iterator


MONTHS_AWAY = f"0 0 1 {(time.gmtime().tm_mon + 5) % 12 + 1} *"


def partition_of(run: str) -> int:
    """The number before the UUID."""
    return int(run.partition(".")[0])


def submit_keyed(server: FfServer, queue: str, count: int, **fields: Any) -> list[str]:
    """The keys spread the runs over the shards, in the same way every time."""
    runs = [{"task": queue, "queue": queue, "key": f"key{n}", **fields} for n in range(count)]
    return [run["id"] for run in post(server, "runs/batch", runs=runs)["runs"]]


def claim_all(server: FfServer, queue: str, count: int) -> list[Any]:
    """One claim may return the runs of only some shards."""
    runs: list[Any] = []

    def has_all() -> bool:
        runs.extend(claim(server, queue))
        return len(runs) >= count

    until(has_all)
    assert len(runs) == count, runs
    return runs


def call_pages(server: FfServer, operation: str, field: str, **args: Any) -> list[Any]:
    """The items of all pages of an operation."""
    page = server.call(operation, **args)
    items: list[Any] = page[field]
    while page.get("next_cursor"):
        page = server.call(operation, cursor=page["next_cursor"], **args)
        items += page[field]
    return items


def findings(server: FfServer) -> dict[str, str]:
    """The lines of `ff doctor`."""
    report = json.loads(ff("--url", f"http://127.0.0.1:{server.port}", "-o", "json", "doctor").stdout)
    checks = report["checks"] if isinstance(report, dict) else report
    return {check["name"]: f"{check['status']}: {check['detail']}" for check in checks}


def check_paging(server: FfServer) -> None:
    """Many runs have the same creation time, and one filter matches a single run."""
    ids = submit_keyed(server, "paged", 40) + submit_keyed(server, "rare", 1, tags={"size": "unusual"})
    assert {partition_of(run) % 3 for run in ids} == {0, 1, 2}
    oldest_first = sorted(ids, key=lambda run: (get(server, f"runs/{run}")["created_at"], partition_of(run), run))
    for limit in (1, 7, 40, 41):
        for order, expected in (("oldest", oldest_first), ("newest", oldest_first[::-1])):
            assert [run["id"] for run in read_pages(server, f"runs?order={order}&limit={limit}", "runs")] == expected
    assert [run["id"] for run in read_pages(server, "runs?tag=size=unusual&limit=1", "runs")] == ids[-1:]
    assert {run["id"] for run in get(server, "runs?key=key0")["runs"]} == {ids[0], ids[-1]}
    until(lambda: sorted(run["id"] for run in read_pages(server, "runs?q=paged&limit=9", "runs")) == sorted(ids[:-1]))
    groups = server.call("count_runs")["groups"]
    assert [(group["task"], group["count"]) for group in groups] == [("paged", 40), ("rare", 1)]
    assert len(server.call("scan_eligible_executions", lane_id="paged", limit=100)["executions"]) == 40
    until(lambda: read_metric(server, 'ff_executions{lane="paged",state="waiting"}') == 40)
    assert len(json.loads(ff_output("--url", server.store_url, "-o", "json", "list"))) == len(ids)
    assert get(server, "overview")


def check_other_lists(server: FfServer) -> None:
    """Schedules, flows and approvals."""
    names = [f"s{n}" for n in range(9)]
    flows = [str(uuid.uuid5(uuid.NAMESPACE_OID, name)) for name in names]
    for name, flow in zip(names, flows, strict=True):
        server.call("put_schedule", name=name, expression=MONTHS_AWAY, lane_id="rare")
        server.call("create_flow", flow_id=flow, flow_kind="dag", namespace="n")
    assert [schedule["name"] for schedule in call_pages(server, "list_schedules", "schedules", limit=2)] == names
    for newest_first in (False, True):
        listed = call_pages(server, "list_flows", "flows", limit=2, newest_first=newest_first)
        assert sorted(flow["flow_id"] for flow in listed) == sorted(flows)
    submit_keyed(server, "asks", 9)
    apply(server, claim_all(server, "asks", 9), {"type": "wait", "name": "ok", "signal": "ok", "question": "Ship?"})
    for limit in (8, 9):
        page = server.call("list_approvals", limit=limit)
        assert (len(page["approvals"]), page["more"]) == (limit, limit < 9)
    assert call_pages(server, "list_approvals", "approvals", limit=2) == page["approvals"]


def check_throttled(server: FfServer) -> None:
    """Every shard has its own nodes for the same limit and share, and only some shards hold the slots."""
    server.call("set_limit", limit="gpu", running=2)
    ids = [post(server, "runs", task="gpu", queue="gpu", limits=["gpu"], share=f"s{n % 2}")["id"] for n in range(9)]
    waiting = set(ids) - {run["run"] for run in claim_all(server, "gpu", 2)}
    assert {run["id"] for run in read_pages(server, "runs?throttled_by=gpu&limit=2", "runs")} == waiting
    for run in waiting:
        assert "2 of 2 running" in ff_output("--url", f"http://127.0.0.1:{server.port}", "why", run)


def check_feed(server: FfServer) -> None:
    """A subscription resumes after any event, and a commit in any shard ends its wait."""
    subscribe = functools.partial(server.call, "subscribe_completion")
    runs = claim_all(server, "paged", 40)
    cursor = subscribe()["next_cursor"]
    last_of_shard = list({partition_of(run["run"]) % 3: run for run in runs}.values())
    with ThreadPoolExecutor(1) as pool:
        for run in last_of_shard:
            waiting = pool.submit(subscribe, cursor=cursor, max_wait_ms=HOUR_MS)
            apply(server, [run], {"type": "finish"})
            assert [event["execution_id"][-36:] for event in waiting.result()["events"]] == [run["run"][-36:]]
            cursor = waiting.result()["next_cursor"]
    apply(server, [run for run in runs if run not in last_of_shard], {"type": "finish"})
    events = subscribe(from_start=True)["events"]
    assert sorted(event["execution_id"][-36:] for event in events) == sorted(run["run"][-36:] for run in runs)
    for seen, event in enumerate(events, 1):
        assert subscribe(cursor=event["cursor"], limit=3)["events"] == events[seen : seen + 3]
    status, error = server.ask("POST", "/v1/ops/subscribe_completion", json.dumps({"cursor": cursor[:12]}))
    assert (status, error["context"]["field"]) == (400, "cursor"), error

    submit_keyed(server, "tagged", 30, tags={f"t{n}": "x" for n in range(10)})
    post(server, "runs", task="tagged", tags={"last": "yes"})
    wanted = {"tag_key": "last", "tag_value": "yes"}
    assert len(server.call("subscribe_instance_tags", from_start=True, filter=wanted)["events"]) == 1


def check_totals(server: FfServer) -> None:
    """Statistics and retention cover the 40 finished runs."""
    total = server.call("read_stats", task="paged")["total"]
    assert (total["completed"], total["duration"]["count"]) == (40, 40)
    assert int(server.call("engine_stats")["operations"]) >= 80
    until(lambda: any(scanner["cycles"] for scanner in server.call("list_scanners")["scanners"]))
    assert [server.call("trim_retention", retention_ms=1, batch_size=30)["count"] for _ in range(3)] == [30, 10, 0]
    assert findings(server)["shards"] == "ok: 3 shards on one server"


def one_server(work: pathlib.Path) -> None:
    """Each check builds on the runs of the previous ones."""
    valkey = Valkey(work)
    with running(valkey), serving(f"{valkey.url}?shards=3", work) as server:
        for one in (check_paging, check_other_lists, check_throttled, check_feed, check_totals):
            one(server)


@contextlib.contextmanager
def two_primaries(work: pathlib.Path) -> Iterator[list[Valkey]]:
    """A cluster in which the first node has three quarters of the slots."""
    settings = ("--cluster-require-full-coverage", "no", "--cluster-node-timeout", "600000")
    nodes = [ClusterNode(work, *settings) for _ in range(2)]
    with running(nodes[0]), running(nodes[1]):
        form_cluster(nodes, weights=(3, 1))
        yield nodes


def lost_shard(work: pathlib.Path) -> None:
    """Lists fail without a shard. Events reach it later, once and in order, although their publisher was killed."""
    with two_primaries(work) as nodes:
        with serving(f"{nodes[0].url}?shards=3&prefix=even&timeout_ms=600000", work) as server:
            assert findings(server)["shards"].startswith("ok: 3 shards on 2 primaries")
        url = f"{nodes[0].url}?shards=4&timeout_ms=600000"
        with serving(url, work) as server:
            assert findings(server)["shards"].startswith(f"warn: 127.0.0.1:{nodes[0].port} has 3 of the 4 shards")
            tasks = [{"name": "started", "on": ["news"]}, {"name": "doomed", "cancel_on": ["news"]}]
            post(server, "worker/register", protocol=1, worker="tasks", lease_ms=HOUR_MS, tasks=tasks)
            submit_keyed(server, "doomed", 8, subject="bob")
            ids = submit_keyed(server, "listens", 8, subject="bob")
            assert {partition_of(run) % 4 for run in ids} == {0, 1, 2, 3}
            apply(server, claim_all(server, "listens", 8), *(listen("news", n) for n in range(71)))
            nodes[1].stop()
            for path in ("runs", "published"):
                assert server.ask("GET", f"/v1/{path}")[1]["code"] == "transport"
            until(lambda: findings(server).get("shards", "").startswith("fail: shard 3 is unreachable"))
            # The topic of this subject is in a reachable shard.
            events = [post(server, "publish", name="news", subject="bob", value=n)["id"] for n in range(70)]
            server.process.kill()
        nodes[1].start()
        until(lambda: "cluster_state:ok" in nodes[1].ask("CLUSTER INFO"))
        with serving(url, work) as server:
            until(lambda: all(event["delivered"] for event in get(server, "published?limit=100")["events"]))
            effects = [receiver["effect"] for receiver in receivers(server, events[0])]
            assert effects == ["started"] + ["cancelled"] * 8 + ["woken"] * 8
            for run in ids:
                steps = get(server, f"runs/{run}/steps")["steps"]
                assert [step.get("by") for step in sorted(steps, key=lambda step: int(step["key"]))] == [*events, None]
            assert len(read_pages(server, "runs?task=started", "runs")) == len(events)


if __name__ == "__main__":
    run_cases([one_server, lost_shard])
