#!/usr/bin/env python3
"""Engines on one database merge their changes to the admission tree without exceeding a limit or hiding a run.

usage: shared_limits.py postgres|valkey|shards [CASE ...]
"""

import collections
import contextlib
import itertools
import os
import random
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from servers import Postgres, Valkey, isolate_home, program, running, serving, temporary_folder

ENGINES = 4
CLIENTS = 12
SCALE = 20 if os.environ.get("FF_SOAK") else 1

# One statement, and so one snapshot. It returns a row for each violation.
VIOLATIONS = """
SET search_path = flowfabric; SET jit = off;
WITH RECURSIVE run AS (
  SELECT id, priority, created_at, queue_id, lease_expires_at, cold::jsonb ->> 'place' AS place FROM execution
), path AS (
  SELECT run.id, run.priority, run.created_at, q AS node FROM run LEFT JOIN queue q ON q.id = queue_id
  WHERE queue_id IS NOT NULL
  UNION ALL SELECT path.id, path.priority, path.created_at, q FROM path LEFT JOIN queue q ON q.id = (node).around
  WHERE (node).closed_by IS NULL AND (node).place LIKE '% %'
), held AS (
  SELECT name, count(*) FROM run, unnest(string_to_array(place, ' ')) name
  WHERE lease_expires_at > 0 AND name NOT LIKE '/%' GROUP BY name
), bounded AS (
  SELECT l.*, coalesce(l.max_running, keys.max_running) AS most FROM named_limit l
  LEFT JOIN named_limit keys ON l.name LIKE '%:%' AND keys.name = split_part(l.name, ':', 1) || ':*'
)
SELECT 'hidden run ' || id FROM path WHERE (node).id IS NULL OR (node).idle = 1
UNION ALL SELECT 'late rank ' || node::text FROM path
  WHERE ' ' || (node).place LIKE '% /%' AND (-priority, created_at) < (-(node).priority, (node).created_at)
UNION ALL SELECT 'wrong counter ' || name FROM held FULL JOIN v_named_limit USING (name)
  WHERE coalesce(count, 0) <> coalesce(running, 0)
UNION ALL SELECT 'exceeded ' || name FROM bounded WHERE running > most
UNION ALL SELECT 'never reopened ' || q::text FROM queue q LEFT JOIN bounded l ON l.name = closed_by
  WHERE closed_by IS NOT NULL AND NOT coalesce(closes = 1 AND (next_due_at IS NOT NULL OR running >= most), false)
UNION ALL SELECT 'wrong node count ' || name FROM lane_share FULL JOIN (
  SELECT lane_id, substr(split_part(place, ' ', -1), 2) AS name, count(*) FROM queue
  WHERE split_part(place, ' ', -1) LIKE '/_%' GROUP BY 1, 2) nodes USING (lane_id, name)
  WHERE coalesce(queues, 0) <> coalesce(count, 0)
"""


def claim(server, lane, most=1, wait_ms=0):
    who = {"worker_id": "w", "worker_instance_id": "w1", "lease_ttl_ms": 3_600_000}
    response = server.call("claim_tasks", lane_ids=[lane], max=most, max_wait_ms=wait_ms, **who)
    return response.get("tasks", []) if isinstance(response, dict) else []


def submit_many(server, lane, policies):
    server.call("create_executions", items=[{"lane_id": lane, "policy": policy} for policy in policies])


def find_violations(database):
    """Valkey has no query for the invariants, so there the cases rely on what their clients see."""
    return database.sql(VIOLATIONS) if isinstance(database, Postgres) else ""


def run_clients(database, servers, client):
    """Calls client(server, seeded random generator) concurrently, and checks the store meanwhile and afterwards."""
    violations = ""
    with ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(client, servers[n % ENGINES], random.Random(n)) for n in range(CLIENTS)]
        while not violations and not all(future.done() for future in clients):
            violations = find_violations(database)
            time.sleep(0.2)
    violations = violations or find_violations(database)
    assert not violations, violations
    return [future.result() for future in clients]


def every_run_starts_once_within_its_limits(database, servers):
    bounds = {"api": 5, "user": 1, "team": 3}
    for name, most in bounds.items():
        servers[0].call("set_limit", limit=name if name == "api" else f"{name}:*", running=most)
    runs_each = (8 if sys.argv[1] == "shards" else 20) * SCALE
    started, active, lock = [], collections.Counter(), threading.Lock()

    def submit(server, dice):
        limits = dice.sample(["api", f"user:{dice.randrange(4)}", f"team:{dice.randrange(30)}"], dice.randint(1, 3))
        share = dice.choice([{}, {"share": f"s{dice.randrange(4)}"}])
        policy = {"limits": limits, **share}
        kind = ",".join(limits)
        server.call("submit", lane_id="mixed", execution_kind=kind, priority=dice.randrange(2), policy=policy)

    def client(server, dice):
        submitted = idle = 0
        while len(started) < CLIENTS * runs_each:
            if submitted < runs_each:
                submit(server, dice)
                submitted += 1
            before = len(started)
            tasks = claim(server, "mixed", dice.randint(1, 3), 0 if submitted < runs_each else 500)
            with lock:
                started.extend(task["execution_id"] for task in tasks)
                active.update(name for task in tasks for name in task["execution_kind"].split(","))
                assert all(count <= bounds[name.partition(":")[0]] for name, count in active.items()), active
            idle = 0 if len(started) > before else idle + 1
            assert idle < runs_each + 200, "the remaining runs never start"
            for task in tasks:
                with lock:
                    active.subtract(task["execution_kind"].split(","))
                server.call("complete", handle=task["handle"])

    run_clients(database, servers, client)
    assert len(set(started)) == len(started)
    limits = servers[0].call("list_limits", limit=1000)["limits"]
    used = [limit for limit in limits if limit["limit"].partition(":")[0] in bounds]
    assert not [limit for limit in used if limit["running"] + limit["open"]]


def keyed_runs_stay_visible_while_their_queue_empties(database, servers):
    """Without shares, commits lock only their branches, while others delete the trunk or change its rank."""
    servers[0].call("set_limit", limit="shop:*", running=1)

    def client(server, dice):
        for _ in range(8 * SCALE):
            server.call("submit", lane_id="keyed", priority=dice.randrange(3), limits=[f"shop:{dice.randrange(8)}"])
            tasks = next(filter(None, (claim(server, "keyed", wait_ms=500) for _ in range(200))), None)
            assert tasks, "the remaining runs never start"
            server.call("complete", handle=tasks[0]["handle"])

    run_clients(database, servers, client)
    assert not claim(servers[0], "keyed")


def a_busy_queue_leaves_a_turn(database, servers):
    """The busy workers finish and claim in one call, so the limit is full whenever the other queue polls."""
    servers[0].call("set_limit", limit="llm", running=3)
    submit_many(servers[0], "busy", [{"limits": ["llm"]}] * 20)
    roles, is_full, is_served = ["busy"] * 3 + ["rare"], threading.Barrier(4), threading.Event()
    who = {"worker_id": "w", "worker_instance_id": "w1", "lease_ttl_ms": 3_600_000}
    deadline = time.monotonic() + 120

    def work(server, lane):
        held = [] if lane == "rare" else claim(server, lane, wait_ms=30_000)
        is_full.wait()
        while not is_served.wait(0.05):
            assert time.monotonic() < deadline, "the other queue never gets a turn"
            server.call("submit", lane_id=lane, limits=["llm"])
            commands = [{"type": "finish", "handle": task["handle"]} for task in held]
            response = server.call("apply_commands", commands=commands, lane_ids=[lane], max=1, **who)
            held = [run["task"] for run in response.get("runs", [])]
            if held and lane == "rare":
                is_served.set()

    with ThreadPoolExecutor(len(roles)) as pool:
        list(pool.map(work, servers, roles))
    assert not find_violations(database)


def a_rate_admits_exactly_its_count(database, servers):
    """Each client has its own queue, so only the commit can notice the other claims."""
    servers[0].call("set_limit", limit="daily", per="1d=100,7d=150")
    lanes = [f"rated{n}" for n in range(CLIENTS)]
    for lane in lanes:
        submit_many(servers[0], lane, [{"limits": ["daily"]}] * 20)

    def client(server, dice):
        lane, count = lanes.pop(), 0
        while tasks := claim(server, lane, dice.randint(1, 2)):
            count += len(tasks)
        return count

    assert sum(run_clients(database, servers, client)) == 100


def shards_use_up_a_rate_together(database, servers):
    servers[0].call("set_limit", limit="daily", per="1d=50")
    for _ in range(80):
        servers[0].call("submit", lane_id="rated", limits=["daily"])
    started = []

    def client(server, dice):
        for _ in range(1000):
            tasks = claim(server, "rated", dice.randint(1, 2), 200)
            started.extend(tasks)
            if not tasks and len(started) >= 50:
                return

    run_clients(database, servers, client)
    assert len(started) == 50, len(started)


def shares_follow_their_weights(database, servers):
    servers[0].call("set_share", lane_id="fair", share="heavy", weight=3)
    for share in "light", "heavy":
        items = [{"lane_id": "fair", "execution_kind": share, "policy": {"share": share}}] * 400
        servers[0].call("create_executions", items=items)
    claimed = run_clients(database, servers, lambda server, _: [t for _ in range(32) for t in claim(server, "fair")])
    served = collections.Counter(task["execution_kind"] for tasks in claimed for task in tasks)
    assert served.total() == 32 * CLIENTS
    assert 2 < served["heavy"] / served["light"] < 4.5, served


def a_stalled_claim_holds_only_its_own_run(database, servers):
    """The row lock is what an engine holds if it freezes between reserving a run and committing."""
    servers[0].call("set_limit", limit="site:*", running=1)
    runs = [
        servers[0].call("submit", lane_id="stalled", priority=9 - n, limits=[f"site:{key}"])["execution_id"]
        for n, key in enumerate("aab")
    ]
    command = [program("psql"), "-qXAt", "-v", "ON_ERROR_STOP=1", database.url]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as stalled:
        lock = "BEGIN; SELECT 1 FROM flowfabric.execution WHERE lane_id = 'stalled' AND priority = 9 FOR NO KEY UPDATE;"
        print(lock, file=stalled.stdin, flush=True)
        assert stalled.stdout.readline() == "1\n"
        assert [task["execution_id"] for task in claim(servers[1], "stalled", 3)] == [runs[2]]
        assert not claim(servers[2], "stalled")
        print("ROLLBACK;", file=stalled.stdin)
    assert [task["execution_id"] for task in claim(servers[1], "stalled", 3)] == [runs[0]]


def competing_claims_keep_their_order_and_limits(database, servers):
    """Each claim loses the locked first run, so the engine reserves runs before it has checked their limits."""
    servers[0].call("set_limit", limit="host:*", running=1)
    keys = "abcdaebbfg"
    runs = [
        servers[0].call("submit", lane_id="early", priority=99 - n, limits=[f"host:{key}"])["execution_id"]
        for n, key in enumerate(keys)
    ]
    command = [program("psql"), "-qXAt", "-v", "ON_ERROR_STOP=1", database.url]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as stalled:
        lock = "BEGIN; SELECT 1 FROM flowfabric.execution WHERE lane_id = 'early' AND priority = 99 FOR NO KEY UPDATE;"
        print(lock, file=stalled.stdin, flush=True)
        assert stalled.stdout.readline() == "1\n"
        started = [task["execution_id"] for most in (1, 1, 2, 1, 3, 1) for task in claim(servers[1], "early", most)]
        print("ROLLBACK;", file=stalled.stdin)
    assert started == [runs[keys.index(key)] for key in "bcdefg"]
    assert [task["execution_id"] for task in claim(servers[2], "early", 9)] == [runs[0]]
    assert not find_violations(database)


def count_running(server, name):
    limits = server.call("list_limits", limit=1000)["limits"]
    return sum(limit["running"] for limit in limits if limit["limit"] == name)


def a_slow_commit_does_not_block_other_keys(database, servers):
    """A deferred trigger holds one key's commit with all of its locks, as a slow disk or standby would."""
    servers[0].call("set_limit", limit="org:*", running=1)
    for key in "first", "slow", "other", "late":
        servers[0].call("submit", lane_id=f"org-{key}", limits=[f"org:{key}"])
    [first] = claim(servers[0], "org-first")
    database.sql("""
        CREATE FUNCTION public.hold() RETURNS trigger LANGUAGE plpgsql AS
          'BEGIN PERFORM pg_advisory_xact_lock(7); RETURN NULL; END';
        CREATE CONSTRAINT TRIGGER hold AFTER INSERT ON flowfabric.named_limit INITIALLY DEFERRED
          FOR EACH ROW WHEN (NEW.name = 'org:slow') EXECUTE FUNCTION public.hold()""")
    held = "SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND classid = 0 AND objid = 7 AND NOT granted"
    command = [program("psql"), "-qXAt", "-v", "ON_ERROR_STOP=1", database.url]
    with (
        ThreadPoolExecutor(1) as pool,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder,
    ):
        print("SELECT pg_try_advisory_lock(7);", file=holder.stdin, flush=True)
        assert holder.stdout.readline() == "t\n"
        slow = pool.submit(claim, servers[1], "org-slow")
        while not database.sql(held):
            assert not slow.done()
        [other] = claim(servers[2], "org-other")
        assert not slow.done()
        assert count_running(servers[3], "org") == 2
    assert count_running(servers[3], "org") == 3

    # A later bound on all keys together counts the runs that are already running.
    servers[3].call("set_limit", limit="org", running=3)
    assert not claim(servers[0], "org-late")
    servers[0].call("complete", handle=first["handle"])
    [late] = claim(servers[0], "org-late", wait_ms=30_000)
    for task in other, late, *slow.result():
        servers[0].call("complete", handle=task["handle"])
    assert count_running(servers[3], "org") == 0
    assert not find_violations(database)


def the_total_stays_exact_while_its_bound_comes_and_goes(database, servers):
    servers[0].call("set_limit", limit="zone:*", running=2)

    def client(server, dice):
        for _ in range(10 * SCALE):
            server.call("submit", lane_id="zones", limits=[f"zone:{dice.randrange(20)}"])
            tasks = next(filter(None, (claim(server, "zones", wait_ms=500) for _ in range(200))), None)
            assert tasks, "the remaining runs never start"
            if dice.random() < 0.1:
                server.call("set_limit", limit="zone", running=CLIENTS)
                server.call("delete_limit", limit="zone")
            server.call("complete", handle=tasks[0]["handle"])

    run_clients(database, servers, client)
    assert count_running(servers[0], "zone") == 0


def a_cached_tree_sees_the_changes_of_another_engine(_, servers):
    """Each change comes after the first engine has read the nodes repeatedly."""
    servers[0].call("set_limit", limit="room:*", running=100)
    runs = [servers[0].call("submit", lane_id="cached", limits=[f"room:{n % 2}"])["execution_id"] for n in range(12)]
    started = [task["execution_id"] for _ in range(6) for task in claim(servers[0], "cached")]
    urgent = servers[1].call("submit", lane_id="cached", priority=9, limits=["room:0"])["execution_id"]
    assert [task["execution_id"] for task in claim(servers[0], "cached")] == [urgent]
    started += [task["execution_id"] for n in (0, 0, 1, 0, 1, 0, 0) for task in claim(servers[n], "cached")]
    assert sorted(started) == sorted(runs)


def one_busy_engine_is_interrupted_by_another(database, servers):
    """The large batches make the first engine cache the tree, until the second one changes it."""
    servers[0].call("set_limit", limit="desk:*", running=1)
    started, batches, size = [], 2 * SCALE, 24
    numbers, few_at_once = itertools.count(1), threading.Semaphore(2)

    def run_batch(server, dice):
        policies = [{"limits": [f"desk:{dice.randrange(500)}"], "share": f"s{n % 3}"} for n in range(size)]
        submit_many(server, "busy", policies)
        left = size
        while left:
            tasks = next(filter(None, (claim(server, "busy", left, 500) for _ in range(200))), None)
            assert tasks, "the remaining runs never start"
            started.extend(task["execution_id"] for task in tasks)
            server.call("complete_many", items=[{"handle": task["handle"]} for task in tasks])
            left -= len(tasks)

    def client(_, dice):
        for _ in range(batches):
            with few_at_once:
                run_batch(servers[1 if next(numbers) % 60 == 20 else 0], dice)

    run_clients(database, servers, client)
    assert len(set(started)) == len(started) == CLIENTS * batches * size
    assert not claim(servers[1], "busy")


POSTGRES_CASES = [
    a_stalled_claim_holds_only_its_own_run,
    competing_claims_keep_their_order_and_limits,
    a_slow_commit_does_not_block_other_keys,
    one_busy_engine_is_interrupted_by_another,
]
CASES = [
    a_cached_tree_sees_the_changes_of_another_engine,
    the_total_stays_exact_while_its_bound_comes_and_goes,
    a_busy_queue_leaves_a_turn,
    a_rate_admits_exactly_its_count,
    shares_follow_their_weights,
    keyed_runs_stay_visible_while_their_queue_empties,
    every_run_starts_once_within_its_limits,
]
# Shares are fair only within a shard, and a claim can be empty while another engine fetches its permit.
SHARDED_CASES = [
    shards_use_up_a_rate_together,
    keyed_runs_stay_visible_while_their_queue_empties,
    every_run_starts_once_within_its_limits,
]


def main():
    with temporary_folder() as work, contextlib.ExitStack() as stack:
        isolate_home(work)
        on_postgres = sys.argv[1] == "postgres"
        database = Postgres(work) if on_postgres else Valkey(work)
        cases = [*POSTGRES_CASES, *CASES] if on_postgres else CASES
        stack.enter_context(running(database))
        url = database.url
        if sys.argv[1] == "shards":
            url, cases = f"{url}?shards=3", SHARDED_CASES
        servers = [stack.enter_context(serving(url, work)) for _ in range(ENGINES)]
        for case in [globals()[name] for name in sys.argv[2:]] or cases:
            case(database, servers)
            print(f"ok {case.__name__}")


main()
