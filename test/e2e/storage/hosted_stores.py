"""PostgreSQL and Valkey as providers run them: poolers, blocked commands, cut connections, restarts, new settings."""

from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import itertools
import json
import signal
import subprocess
import threading
import time
from typing import TYPE_CHECKING, Any

from servers import (
    ClusterNode,
    FfServer,
    PgBouncer,
    Postgres,
    Valkey,
    ff,
    ff_output,
    free_port,
    members,
    paused,
    run_cases,
    running,
    serving,
    store_finding,
    until,
)

if TYPE_CHECKING:
    import pathlib


WITHOUT_CLIENT = ("--rename-command", "CLIENT", "", "--rename-command", "CONFIG", "")


def assert_rejects_writes(server: FfServer) -> None:
    """After the first error too, and on every connection of the server."""
    for _ in range(6):
        status, answer = server.ask("POST", "/v1/ops/submit", '{"execution_kind": "late"}')
        assert status >= 500, f"the server acknowledged a write to the old store: {answer}"
    assert "this store has moved" in server.log.read_text()


def move_under_disconnected_server(work: pathlib.Path) -> None:
    """`ff move` cannot see a server that has no connection, so that server must notice the move."""
    stores: list[Postgres | Valkey] = [Postgres(work), Valkey(work)]
    for store in stores:
        with running(store), serving(store.url, work) as server:
            server.call("submit", execution_kind="early")
            with paused(server):
                store.disconnect_clients()
                ff_output("move", "-y", store.url, f"sqlite:{work}/{store.port}.db")
            assert_rejects_writes(server)


def move_under_paused_sqlite_server(work: pathlib.Path) -> None:
    """The owner of a file keeps its lock, however long it is idle."""
    with serving(f"sqlite:{work}/old.db", work) as server:
        server.call("submit", execution_kind="early")
        with paused(server):
            done = ff("move", "-y", server.store_url, f"sqlite:{work}/new.db")
        assert done.returncode != 0
        assert "store_busy" in done.stderr, done
        server.call("submit", execution_kind="late")


def valkey_without_client(work: pathlib.Path) -> None:
    """Work, backups and moves need no CLIENT command, and a move still notices a running server."""
    valkey = Valkey(work, *WITHOUT_CLIENT)
    url = f"{valkey.url}?wait=0"
    with running(valkey):
        with serving(url, work) as server:
            run_id = server.call("submit", lane_id="mail", execution_kind="mail")["execution_id"]
            worker = {"worker_id": "w", "worker_instance_id": "w", "lane_ids": ["mail"], "lease_ttl_ms": 60000}
            server.call("complete", handle=server.call("claim_task", **worker)["task"]["handle"])
            until(lambda: "ff_" in valkey.ask("PUBSUB CHANNELS"))
            rejected = ff("move", "-y", url, f"sqlite:{work}/new.db")
            assert "store_busy" in rejected.stderr, rejected
        ff_output("backup", "--url", url, f"{work}/backup.ffdump")
        ff_output("move", "-y", url, f"sqlite:{work}/new.db")
        assert "completed" in ff_output("--url", f"sqlite:{work}/new.db", "get", run_id)


def move_under_invisible_server(work: pathlib.Path) -> None:
    """A server without CLIENT and without channels cannot be seen, although it is connected."""
    valkey = Valkey(work)
    with running(valkey):
        assert valkey.ask("ACL SETUSER app on >secret ~* +@all -client resetchannels") == "+OK\r\n"
        with serving(valkey.url.replace("//", "//app:secret@"), work) as server:
            for _ in range(5):  # the later writes take the fast path
                server.call("submit", execution_kind="late")
            ff_output("move", "-y", valkey.url, f"sqlite:{work}/new.db")
            assert_rejects_writes(server)


def tls_cluster_of_addresses(work: pathlib.Path) -> None:
    """A node announced by its IP address needs a trusted certificate for that address or for the host of the URL."""

    def issue(name: str, subject: str) -> str:
        command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        command += ["-keyout", f"{name}.key", "-out", f"{name}.pem", "-subj", f"/CN={name}", "-days", "2"]
        subprocess.run([*command, "-addext", f"subjectAltName={subject}"], cwd=work, check=True, capture_output=True)
        return f"--tls-cert-file {work}/{name}.pem --tls-key-file {work}/{name}.key"

    def node(certificate: str, port: int) -> Valkey:
        tls = f"--tls-port {port} --tls-auth-clients no --tls-cluster yes --tls-ca-cert-file {work}/trusted.pem"
        return ClusterNode(work, *f"{certificate} {tls} --cluster-announce-ip 127.0.0.1".split())

    entry_certificate = issue("entry", "DNS:localhost")
    cases = [
        (issue("name", "DNS:localhost"), True),
        (issue("address", "IP:127.0.0.1"), True),
        (issue("other-name", "DNS:other.example"), False),
        (issue("untrusted", "DNS:localhost"), False),
    ]
    trusted = ("entry", "name", "address", "other-name")
    (work / "trusted.pem").write_text("".join((work / f"{name}.pem").read_text() for name in trusted))
    # The entry node serves every slot, but announces the port of a second node, whose certificate is under test.
    entry_port, announced_port = free_port(), free_port()
    entry, announced = node(entry_certificate, entry_port), node(entry_certificate, announced_port)
    checked = 0
    with running(entry), running(announced):
        assert entry.ask(f"CONFIG SET cluster-announce-tls-port {announced_port}") == "+OK\r\n"
        for server in (entry, announced):
            assert server.ask("CLUSTER ADDSLOTSRANGE 0 16383") == "+OK\r\n"
        until(lambda: all("cluster_state:ok" in server.ask("CLUSTER INFO") for server in (entry, announced)))
        for certificate, accepted in cases:
            assert announced.ask(f"CONFIG SET {certificate.replace('--', '')}") == "+OK\r\n"
            done = ff("--url", f"valkeys://localhost:{entry_port}?tls_ca={work}/trusted.pem", "submit", "mail")
            assert (done.returncode == 0) == accepted, (certificate, done)
            assert accepted or "certificate" in done.stderr, done
            checked += 1
    assert checked == 4


def doctor_sees_changed_settings(work: pathlib.Path) -> None:
    """Settings that a store would not open with are reported when they change under a running server."""
    valkey, postgres = Valkey(work), Postgres(work)
    with running(valkey), serving(valkey.url, work) as server:
        assert store_finding(server).startswith("ok")
        valkey.ask("CONFIG SET maxmemory-policy allkeys-lfu")
        assert store_finding(server).startswith("fail: maxmemory-policy is now allkeys-lfu")
        valkey.ask("CONFIG SET maxmemory-policy volatile-lru appendfsync no")
        assert "appendfsync has been changed" in store_finding(server)
        valkey.ask("CONFIG SET appendfsync always")
        assert store_finding(server).startswith("ok")
    with running(postgres), serving(postgres.url, work) as server:
        assert store_finding(server).startswith("ok")
        postgres.sql("ALTER SYSTEM SET fsync = off")
        postgres.sql("SELECT pg_reload_conf()")
        until(lambda: "has been turned off" in store_finding(server))


def transaction_poolers(work: pathlib.Path) -> None:
    """Every pool that shares server connections is detected, and its connections stay as they were."""
    session_state = (
        "SELECT pg_backend_pid(), pg_sleep(0.5), (SELECT count(*) FROM pg_prepared_statements), "
        "(SELECT string_agg(name, ',') FROM pg_settings WHERE source = 'session' AND setting <> reset_val "
        "AND name NOT IN ('application_name', 'client_encoding'))"
    )
    postgres = Postgres(work)
    checked = 0
    with running(postgres):
        for size, rotates in [(1, 0), (2, 1), (3, 0)]:
            settings = f"pool_mode = transaction\ndefault_pool_size = {size}\nserver_round_robin = {rotates}"
            pooler = PgBouncer(work, postgres.port, settings)
            url = f"postgres://app@127.0.0.1:{pooler.port}/postgres"
            with running(pooler), concurrent.futures.ThreadPoolExecutor(size) as pool:
                list(pool.map(postgres.sql, [session_state] * size, [url] * size))
                run_id = ff_output("--url", url, "submit", "mail")
                assert run_id in ff_output("--url", f"{url}?mode=ro", "get", run_id, "--json")
                for state in pool.map(postgres.sql, [session_state] * size, [url] * size):
                    assert state.endswith("||0|"), (settings, state)
            checked += 1
    assert checked == 3


def call_until_stopped(server: FfServer, number: int, stop: threading.Event, errors: list[object]) -> int:
    """Submits, reads, claims and completes runs; returns the number of successful calls."""
    succeeded = 0

    def call(operation: str, **args: object) -> object:
        nonlocal succeeded
        while True:
            status, answer = server.ask("POST", f"/v1/ops/{operation}", json.dumps(args))
            if status == 200:
                succeeded += 1
                return members(answer)
            errors.append(answer)
            if not answer.get("retryable") or stop.is_set():
                return None
            time.sleep(0.02)

    for n in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
        name, lane = f"{number}-{n}", f"lane-{number}"
        call("submit", lane_id=lane, execution_kind="k", idempotency_key=name)
        call("find_executions", idempotency_key=name)
        worker = {"worker_id": "w", "worker_instance_id": lane, "lease_ttl_ms": 600000}
        claimed = call("claim_task", lane_ids=[lane], request_id=name, max_wait_ms=100, **worker)
        if isinstance(claimed, dict):
            call("renew", handle=claimed["task"]["handle"])
            call("complete", handle=claimed["task"]["handle"])
    return succeeded


def read_until_stopped(server: FfServer, stop: threading.Event, errors: list[object]) -> None:
    """Reads that do not wait for a write to succeed first."""
    for operation in itertools.takewhile(lambda _: not stop.is_set(), itertools.cycle(["list_lanes", "list_workers"])):
        status, answer = server.ask("POST", f"/v1/ops/{operation}", "{}")
        if status != 200:
            errors.append(answer)
        time.sleep(0.01)


def restarts_are_retryable(work: pathlib.Path) -> None:
    """While the database restarts, cleanly or after a crash, every error tells the caller to retry."""
    stores: list[tuple[Postgres | Valkey, signal.Signals]] = [
        (Postgres(work), signal.SIGQUIT),
        (Valkey(work, "--key-load-delay", "500"), signal.SIGKILL),
    ]
    for store, crash in stores:
        errors: list[Any] = []
        stop = threading.Event()
        with running(store), serving(store.url, work) as server, concurrent.futures.ThreadPoolExecutor(4) as pool:
            with contextlib.ExitStack() as stack:
                stack.callback(stop.set)
                writers = [pool.submit(call_until_stopped, server, n, stop, errors) for n in range(3)]
                reader = pool.submit(read_until_stopped, server, stop, errors)
                for stop_signal in (crash, store.stop_signal):
                    store.stop_signal = stop_signal
                    time.sleep(0.5)
                    before = len(errors)
                    store.stop()
                    time.sleep(1.5)
                    until(functools.partial(has_grown, errors, before))
                    store.start()
                    until(server.ready)
            reader.result()
            assert all(writer.result() > 0 for writer in writers)
            terminal = [error for error in errors if not error.get("retryable")]
            assert not terminal, terminal[:3]


def has_grown(items: list[Any], length: int) -> bool:
    """Whether the outage has reached a caller."""
    return len(items) > length


run_cases(
    [
        move_under_disconnected_server,
        move_under_paused_sqlite_server,
        valkey_without_client,
        move_under_invisible_server,
        tls_cluster_of_addresses,
        doctor_sees_changed_settings,
        transaction_poolers,
        restarts_are_retryable,
    ]
)
