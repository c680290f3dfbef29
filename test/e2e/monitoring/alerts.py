"""Causes the incident of every packaged alert on real servers, and checks exactly which alerts fire and resolve.

usage: alerts.py [CASE...]
"""

import contextlib
import http.client
import re
import sys
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from e2e.storage.shard_failures import cluster
from e2e.support.alert_recording import RULES, SOURCE, Recording, await_increase, await_sweep, scrape, total
from flowfabric import App, Task
from servers import CallFailed, FfServer, Postgres, Valkey, paused, running, temporary_folder, until
from servers.daemon import Daemon

HOUR_MS = 3_600_000
WORKER = {"worker_id": "w", "worker_instance_id": "w"}
LOST_WORKERS = "ff_work_worker_lost_total"


class Incident(Recording):
    """A recording that also owns the processes."""

    def __init__(self, work: Path, stack: contextlib.ExitStack, scrape_interval_s: int) -> None:
        super().__init__(scrape_interval_s)
        self.work, self.stack = work, stack

    def start[AnyDaemon: Daemon](self, daemon: AnyDaemon) -> AnyDaemon:
        return self.stack.enter_context(running(daemon))

    def serve(self, url: str = "memory:", instance: str = "a", **settings: str) -> FfServer:
        settings = {"FF_DEV_MODE": "1", "FF_DEDUP_SWEEP_INTERVAL_S": "1", "FF_SHUTDOWN_GRACE_MS": "3000", **settings}
        self.targets[instance] = self.start(FfServer(url, self.work / f"{instance}.log", settings))
        return self.targets[instance]

    def serve_and_count(self, **settings: str) -> FfServer:
        self.counting.append(self.serve(**settings))
        return self.counting[-1]

    def complete_runs(self) -> None:
        for server in self.targets.values():
            submit(server)
            server.call("complete", handle=claim(server))

    def reject_runs(self) -> None:
        for server in self.targets.values():
            assert server.ask("POST", "/v1/runs", '{"task": "later", "delay": "1d"}')[0] >= 500

    def await_recovery(self) -> None:
        def accepts_runs() -> bool:
            with contextlib.suppress(CallFailed):
                self.complete_runs()
                return True
            return False

        until(accepts_runs)
        for server in self.targets.values():  # background work reconnects separately
            await_sweep(server)


def submit(server: FfServer, **options: object) -> str:
    return str(server.call("submit", execution_kind="mail", lane_id="mail", **options)["execution_id"])


def claim(server: FfServer, lease_ms: int = HOUR_MS) -> Any:
    claimed = server.call("claim_task", lane_ids=["mail"], lease_ttl_ms=lease_ms, max_wait_ms=30_000, **WORKER)
    return claimed["task"]["handle"]


def advance(server: FfServer, minutes: int) -> None:
    server.call("advance_clock", by_ms=minutes * 60_000, wait_ms=0)


def await_gauge(server: FfServer, pattern: str, is_reached: Callable[[float], bool]) -> None:
    until(lambda: is_reached(total(scrape(server), pattern)), pattern)


def edit_store(server: FfServer, postgres: Postgres, statement: str) -> None:
    """Restarts the server, because it caches rows."""
    server.stop()
    postgres.sql(statement)
    server.start()


def rolling_deploy(incident: Incident) -> None:
    """Workers are replaced, one server restarts at its address, and another is replaced by a new pod."""
    url = incident.start(Valkey(incident.work)).url
    restarted, replaced = incident.serve(url), incident.serve(url, "b")

    def work_through(server: FfServer) -> None:
        app = App(server.origin)

        @app.task()
        def invoice(task: Task) -> None:
            task.sleep("pause", "10ms")

        with app.worker():
            invoice.run()
        assert server.ask("POST", "/v1/runs", "{")[0] == 400  # a caller's mistake is not an incident

    incident.phase(20, lambda: work_through(restarted))
    restarted.stop()
    incident.phase(2, lambda: work_through(replaced))
    restarted.start()
    incident.serve(url, "c")
    replaced.stop()
    incident.phase(1, lambda: work_through(restarted))
    del incident.targets["b"]
    incident.phase(35, lambda: work_through(incident.targets["c"]))


def dead_servers(incident: Incident) -> None:
    first, second = incident.serve(), incident.serve(instance="b")
    incident.phase(2)
    second.kill()
    incident.phase(30, firing="ServerDown@b")
    first.kill()
    incident.phase(3, firing="ServerDown@b Absent")
    first.start()
    second.start()
    incident.phase(1)


def database_outages(incident: Incident) -> None:
    """A failover fires nothing. A longer outage fires one alert for each server, and none after the recovery."""
    postgres = incident.start(Postgres(incident.work))
    incident.serve(postgres.url)
    incident.serve(postgres.url, "b")
    incident.phase(2, incident.complete_runs)
    for minutes in 1, 2, 17:
        postgres.stop()
        incident.phase(minutes, incident.reject_runs, "StoreFails@a StoreFails@b" if minutes > 1 else "")
        postgres.start()
        incident.await_recovery()
        incident.phase(1.25, incident.complete_runs)
        incident.phase(15 if minutes == 2 else 5, incident.complete_runs)


def recurring_outages(incident: Incident) -> None:
    """Each outage alone is too short to fire an alert."""
    valkey = incident.start(Valkey(incident.work))
    server = incident.serve(valkey.url)
    incident.phase(2)
    for firing in "", "", "StoreFails@a":
        valkey.stop()
        await_increase(server, "ff_store_errors_total")
        valkey.start()
        incident.await_recovery()
        incident.phase(4, firing=firing)
    incident.phase(2)


def outage_without_traffic(incident: Incident) -> None:
    postgres = incident.start(Postgres(incident.work))
    server = incident.serve(postgres.url)
    incident.phase(2)
    postgres.stop()
    await_increase(server, "ff_scanner_errors_total")
    incident.phase(20, lambda: await_increase(server, "ff_store_errors_total"), "StoreFails@a")


def frozen_store(incident: Incident) -> None:
    valkey = incident.start(Valkey(incident.work))
    server = incident.serve(f"{valkey.url}?timeout_ms=2000")
    incident.phase(2)
    with paused(valkey):
        await_increase(server, "ff_store_errors_total")
        incident.phase(20, incident.reject_runs, "StoreFails@a")
    incident.await_recovery()
    incident.phase(2, incident.complete_runs)


def scrape_of_silent_store(incident: Incident) -> None:
    """If a scrape waited for the store's timeout, Prometheus would report the server as down."""
    valkey = incident.start(Valkey(incident.work))
    server = incident.serve(f"{valkey.url}?timeout_ms=600000")
    with paused(valkey):
        until(lambda: not server.ready())
        assert scrape(server)["up"] and scrape(server)["up"]
    incident.await_recovery()
    submit(server)
    await_gauge(server, "ff_work_oldest_waiting_seconds", bool)
    incident.phase(2)


def slow_store(incident: Incident) -> None:
    valkey = incident.start(Valkey(incident.work))
    server = incident.serve(f"{valkey.url}?timeout_ms=60000")

    def call_slowly(call: Callable[[FfServer], object]) -> object:
        valkey.call("CLIENT", "PAUSE", 3000, "WRITE")
        return call(server)

    def complete_slowly() -> None:
        call_slowly(submit)
        server.call("complete", handle=call_slowly(claim))

    incident.phase(2, incident.complete_runs)
    incident.phase(12, complete_slowly, "Slow@a ClaimsSlow@a")
    incident.phase(4, incident.complete_runs)


def full_store(incident: Incident) -> None:
    valkey = incident.start(Valkey(incident.work, "--maxmemory", "100mb"))
    valkey.call("CONFIG", "SET", "appendonly", "no")
    valkey.call("SETRANGE", "another-app", 78 << 20, "x")
    valkey.call("CONFIG", "SET", "maxmemory", int(int(valkey.read_info()["used_memory"]) * 1.04))
    server = incident.serve(valkey.url)
    await_gauge(server, "ff_store_capacity_bytes", bool)
    incident.phase(6, firing="StoreFull@a")
    valkey.call("DEL", "another-app")
    await_gauge(server, "ff_store_free_bytes", lambda free: free > 50 << 20)
    incident.phase(1)


def dead_shard(incident: Incident) -> None:
    nodes, url = incident.stack.enter_context(cluster(incident.work, 2))
    server = incident.serve(f"{url}&shards=2")
    incident.phase(2)
    nodes[1].stop()
    await_gauge(server, "ff_shard_unhealthy.*unreachable", bool)
    incident.phase(20, lambda: await_increase(server, "ff_store_errors_total"), "ShardUnhealthy StoreFails@a")
    nodes[1].start()
    await_gauge(server, "ff_shard_unhealthy", lambda count: not count)
    await_sweep(server)
    incident.phase(2)


def corrupt_event(incident: Incident) -> None:
    postgres = incident.start(Postgres(incident.work))
    server = incident.serve(f"{postgres.url}?compact=0")
    incident.phase(2, incident.complete_runs)
    postgres.sql("UPDATE flowfabric.event SET completion = 77")
    server.call("subscribe_completion", from_start=True)
    incident.phase(1, firing="UnreadableEvents@a")
    incident.phase(61)


def corrupt_policies(incident: Incident) -> None:
    """The store responds, but the stored retry policies are invalid, so attempts can neither fail nor time out."""
    postgres = incident.start(Postgres(incident.work))
    server = incident.serve(f"{postgres.url}?compact=0")
    for timeout_ms in HOUR_MS, 1:
        timeout = {"attempt_timeout_ms": timeout_ms}
        submit(server, policy={"retry_policy": {"max_retries": 1}, "timeout_policy": timeout})
    edit_store(server, postgres, "UPDATE flowfabric.policy SET json = '?' || json")
    handle = claim(server)
    claim(server)

    def report_failure() -> None:
        with contextlib.suppress(CallFailed):
            server.call("fail", handle=handle, reason="the mail server is down")
        await_increase(server, "ff_scanner_errors_total")

    incident.phase(17, report_failure, "Errors@a ScannersFail@a")
    edit_store(server, postgres, "UPDATE flowfabric.policy SET json = substr(json, 2)")
    incident.phase(4)


def too_many_streams(incident: Incident) -> None:
    server = incident.serve(FF_MAX_EVENT_STREAMS="1")

    def open_stream() -> int:
        connection = http.client.HTTPConnection("127.0.0.1", server.port)
        incident.stack.callback(connection.close)
        connection.request("GET", "/v1/changes")
        return incident.stack.enter_context(connection.getresponse()).status

    assert open_stream() == 200
    incident.phase(12, open_stream, "Full@a")
    incident.phase(3, firing="Full@a")  # rejections that are minutes apart are one incident
    incident.phase(3)


def missing_worker(incident: Incident) -> None:
    server = incident.serve(FF_TEST_CLOCK="1")
    submit(server)
    advance(server, 16)
    await_gauge(server, "ff_stuck_runs", bool)
    incident.phase(11, firing="WorkWaits RunsStuck")
    server.call("complete", handle=claim(server))
    advance(server, 1)
    await_gauge(server, "ff_stuck_runs|ff_work_oldest", lambda value: not value)
    incident.phase(1)


def expiring_runs(incident: Incident) -> None:
    """Other runs of the task start, and no run waits long enough for the other alerts."""
    server = incident.serve_and_count(FF_TEST_CLOCK="1")

    def expire_run(minutes_after: int, firing: str = "") -> None:
        assert server.ask("POST", "/v1/runs", '{"task": "mail", "queue": "mail", "expires": "10m"}')[0] < 300
        advance(server, 12)
        await_gauge(server, "ff_stuck_runs|ff_work_oldest", lambda value: not value)
        incident.phase(minutes_after, complete_run, firing)

    def complete_run() -> None:
        assert server.ask("POST", "/v1/runs", '{"task": "mail", "queue": "mail"}')[0] < 300
        server.call("complete", handle=claim(server))

    incident.phase(2, complete_run)
    expire_run(25)
    expire_run(12)
    expire_run(12, "WorkExpires")
    incident.phase(5, complete_run)


def failing_task(incident: Incident) -> None:
    """Only the last attempt of a run counts."""
    server = incident.serve_and_count(FF_TEST_CLOCK="1")

    def fail_attempts(count: int) -> None:
        submit(server, policy={"retry_policy": {"max_retries": 3}})
        for _ in range(count):
            server.call("fail", handle=claim(server), reason="the mail server is down")
            advance(server, 2)

    def succeed_at_last() -> None:
        fail_attempts(3)
        server.call("complete", handle=claim(server))

    incident.phase(17, lambda: fail_attempts(4), "WorkFails")
    incident.phase(9, succeed_at_last)


def provider_outage(incident: Incident) -> None:
    """Runs with hours of retries don't fail, so the retries must raise the alarm."""
    server = incident.serve_and_count()

    def fail_step() -> None:
        submit(server, policy={"retry_policy": {"max_retries": 30}})
        server.call("fail_step", handle=claim(server), name="send", reason="the mail server is down")

    incident.phase(2, incident.complete_runs)
    incident.phase(5, fail_step)
    incident.phase(30)
    incident.phase(32, fail_step, "WorkRetries")
    incident.phase(20, incident.complete_runs)


def crashing_task(incident: Incident) -> None:
    server = incident.serve_and_count(FF_TEST_CLOCK="1")

    def lose_workers(count: int) -> None:
        before = total(scrape(server), LOST_WORKERS)
        submit(server)
        for _ in range(count):
            claim(server, lease_ms=1000)
            advance(server, 10)
        await_gauge(server, LOST_WORKERS, lambda lost: lost == before + count)

    incident.phase(2, incident.complete_runs)
    lose_workers(1)
    server.call("complete", handle=claim(server))
    incident.phase(16)
    incident.phase(17, lambda: lose_workers(6), "WorkersCrash WorkFails")
    incident.phase(9, incident.complete_runs)


def disabled_scanner(incident: Incident) -> None:
    server = incident.serve(FF_DEDUP_SWEEP_INTERVAL_S="0")
    incident.phase(16, firing="ScannersStand@a")
    server.stop()
    incident.serve()
    incident.phase(1)


def corrupt_run_in_cancelled_flow(incident: Incident) -> None:
    postgres = incident.start(Postgres(incident.work))
    server = incident.serve(f"{postgres.url}?compact=0")
    flow, members = str(uuid.uuid4()), [{"name": "a", "lane_id": "mail", "execution_kind": "mail"}]
    server.call("create_flow_graph", flow_id=flow, flow_kind="dag", namespace="n", members=members)
    edit_store(server, postgres, "UPDATE flowfabric.execution SET lifecycle_phase = lifecycle_phase + 77")
    server.call("cancel_flow", flow_id=flow, cancellation_policy="cancel_all")
    await_gauge(server, "ff_cancel_backlog_depth", bool)
    incident.phase(31, firing="CancelsOwed")
    edit_store(server, postgres, "UPDATE flowfabric.execution SET lifecycle_phase = lifecycle_phase - 77")
    until(lambda: scrape(server).get("ff_cancel_backlog_depth") == 0)
    incident.phase(1)


CASES = [
    corrupt_run_in_cancelled_flow,
    disabled_scanner,
    database_outages,
    recurring_outages,
    outage_without_traffic,
    frozen_store,
    scrape_of_silent_store,
    slow_store,
    full_store,
    dead_shard,
    corrupt_event,
    corrupt_policies,
    rolling_deploy,
    dead_servers,
    too_many_streams,
    missing_worker,
    expiring_runs,
    failing_task,
    provider_outage,
    crashing_task,
]


def run_case(case: Callable[[Incident], None]) -> set[str]:
    """Returns the alerts that fired."""
    with temporary_folder() as work:
        with contextlib.ExitStack() as stack:
            incident = Incident(work, stack, scrape_interval_s=15 if case is database_outages else 60)
            case(incident)
        incident.evaluate(work)
    print(f"ok {case.__name__}", flush=True)
    return incident.fired


def check_runbook(rule: str) -> None:
    ((page, anchor),) = re.findall(r"runbook: (\S+)#(\S+)", rule)
    sections = re.split(r"\n#+ ", (SOURCE / page).read_text())
    (section,) = [text for text in sections if re.sub(r"\W+", "-", text.partition("\n")[0].lower()) == anchor]
    assert f"`{rule.split()[0]}`" in section, rule


def main() -> None:
    rules = RULES.read_text().split("- alert: ")[1:]
    for rule in rules:
        check_runbook(rule)
    chosen = [case for case in CASES if case.__name__ in sys.argv[1:] or not sys.argv[1:]]
    assert chosen
    with ThreadPoolExecutor(4) as pool:  # the cases mostly wait
        results = {case.__name__: pool.submit(run_case, case) for case in chosen}
    failures = [f"{name}: {result.exception()}" for name, result in results.items() if result.exception()]
    print(*failures, sep="\n")
    fired = {alert for result in results.values() for alert in result.result()}
    untested = {rule.split()[0] for rule in rules} - fired
    assert sys.argv[1:] or not untested, f"no case fires {untested}"


if __name__ == "__main__":
    main()
