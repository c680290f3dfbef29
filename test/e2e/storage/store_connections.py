"""Connections to PostgreSQL and Valkey: poolers, silence, read-only periods, replaced servers and pasted URLs."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import subprocess
import urllib.parse

from distance.proxy import Proxy
from servers import (
    PgBouncer,
    Postgres,
    Valkey,
    ff,
    ff_output,
    give_to_postgres,
    paused,
    program,
    run_cases,
    running,
    serving,
    store_finding,
    until,
)

HOUR_MS = 3_600_000


def url_at(port, query=""):
    return f"postgres://app@127.0.0.1:{port}/postgres{query}"


def submit(server):
    return server.call("submit", execution_kind="mail")["execution_id"]


def accepts_writes(server):
    return server.ask("POST", "/v1/ops/submit", '{"execution_kind": "mail"}')[0] == 200


@contextlib.contextmanager
def pooling(work, target):
    pooler = PgBouncer(work, target.port, "pool_mode = transaction\nserver_round_robin = 1\nserver_login_retry = 1")
    with running(pooler):
        yield pooler.port


@contextlib.contextmanager
def open_transaction(postgres, statements):
    """Yields the process id of its backend."""
    command, pipe = [program("psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", postgres.url], subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as session:
        print(f"BEGIN; {statements}; SELECT pg_backend_pid();", file=session.stdin, flush=True)
        yield int(session.stdout.readline())


def pooled_engines_keep_copies_safe(work):
    postgres = Postgres(work)
    with running(postgres), pooling(work, postgres) as port:
        url = url_at(port)
        postgres.sql("ALTER ROLE app SET default_transaction_isolation = serializable")
        with serving(f"{url}?application_name=shop-pod", work) as server:
            run_id = submit(server)
            expiry = "SELECT version FROM flowfabric.setting WHERE name LIKE 'engine.%'"
            first = postgres.sql(expiry)
            until(lambda: postgres.sql(expiry) != first)
            for route in (url, postgres.url):
                assert "shop-pod" in ff_output("--url", route, "schema", "status")
                assert "store_busy" in ff("backup", "--url", route, f"{work}/early.ffdump").stderr
            # An older tool ignores the engine's row, and takes only the lock.
            key = postgres.sql(r"SELECT substring(prosrc, 'shared\((-?\d+)\)') FROM pg_proc WHERE proname = 'submit'")
            with open_transaction(postgres, f"DO 'BEGIN PERFORM pg_advisory_xact_lock({key}); END'"):
                assert not accepts_writes(server)
            until(lambda: accepts_writes(server))
        ff_output("backup", "--url", url, f"{work}/backup.ffdump")
        ff_output("restore", "--url", f"{url}?schema=restored", f"{work}/backup.ffdump")
        assert run_id in ff_output("--url", f"{url}?schema=restored", "get", run_id, "--json")
        assert postgres.sql("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'") == "0"

        def move_as_if_expired():
            postgres.sql("UPDATE flowfabric.setting SET version = 1 WHERE name LIKE 'engine.%'")
            done = ff("move", "-y", url, f"sqlite:{work}/new.db")
            assert done.returncode == 0 or "store_busy" in done.stderr, done
            return done.returncode == 0

        with serving(url, work) as server:
            submit(server)
            with paused(server):
                until(move_as_if_expired)
            assert not any(accepts_writes(server) for _ in range(4))
            assert "this store has moved" in server.log.read_text()


def listen_url_must_reach_the_same_database(work):
    postgres = Postgres(work, "--log_statement=all")
    with running(postgres), pooling(work, postgres) as port:

        def listening_at(address):
            direct = urllib.parse.quote(f"postgres://app:hunter2@127.0.0.1:{address}", safe="")
            return serving(url_at(port, f"?listen_url={direct}"), work)

        def has_listened():
            return "LISTEN ff_" in postgres.output()

        with listening_at(port) as server:
            until(lambda: "it leads to a pooler" in server.log.read_text())
        with listening_at(f"{postgres.port}/template1") as server:
            until(lambda: "it leads to another database" in server.log.read_text())
        assert not has_listened()
        with listening_at(postgres.port) as server:
            until(has_listened)
        assert "hunter2" not in server.log.read_text()


def silent_connections_are_replaced(work):
    """No timeout of the URL can end these calls. A call that is only slow must not be interrupted."""
    postgres, valkey = Postgres(work), Valkey(work)

    def block_postgres(server, schema):
        lock = f"LOCK {schema}.execution_fixed"
        waiting = f"""SELECT pid FROM pg_locks WHERE relation = '{schema}.execution_fixed'::regclass
            AND waitstart < now() - interval '%d s' AND mode = 'RowExclusiveLock'"""
        with open_transaction(postgres, lock):
            call = pool.submit(submit, server)
            until(lambda: postgres.sql(waiting % 5))
            assert len(postgres.sql(waiting % 0).split()) == 1
        call.result()

    def block_valkey(server, _):
        valkey.ask("CLIENT PAUSE 5000 WRITE")
        connections = engine_connections()
        submit(server)
        assert engine_connections() == connections != []

    def engine_connections():
        return [line.split()[1] for line in valkey.ask("CLIENT LIST").splitlines() if " name=ff_" in line]

    def check(name, port, url, block):
        with contextlib.closing(Proxy(port)) as proxy, serving(url.format(proxy.port, name), work) as server:
            run_id = submit(server)
            block(server, name)
            proxy.silence()
            until(lambda: accepts_writes(server))
            server.call("describe_execution", execution_id=run_id)

    with (
        running(postgres),
        running(valkey),
        pooling(work, postgres) as pooler_port,
        concurrent.futures.ThreadPoolExecutor(5) as pool,
    ):
        url = url_at("{}", f"?schema={{}}&statement_timeout_ms={HOUR_MS}")
        valkey_url = f"valkey://127.0.0.1:{{}}?prefix={{}}&timeout_ms={HOUR_MS}"
        checks = [
            pool.submit(check, "direct", postgres.port, url, block_postgres),
            pool.submit(check, "pooled", pooler_port, url, block_postgres),
            pool.submit(check, "valkey", valkey.port, valkey_url, block_valkey),
        ]
        for done in checks:
            done.result()


def writes_resume_after_a_read_only_period(work):
    postgres = Postgres(work)
    with running(postgres), pooling(work, postgres) as port:
        with serving(postgres.url, work) as server:
            submit(server)
        postgres.sql("ALTER DATABASE postgres SET default_transaction_read_only = on")
        with serving(postgres.url, work) as direct, serving(url_at(port), work) as pooled:
            assert not any(accepts_writes(pooled) for _ in range(2))
            postgres.sql("BEGIN READ WRITE; ALTER DATABASE postgres RESET default_transaction_read_only; COMMIT")
            for server in [direct, pooled] * 5:
                submit(server)


def leases_outlast_a_read_only_period(work: pathlib.Path) -> None:
    with running(Postgres(work)) as postgres, serving(postgres.url, work) as server:

        def set_read_only(value: str) -> None:
            postgres.sql(f"ALTER SYSTEM SET default_transaction_read_only = {value}")
            postgres.sql("SELECT pg_reload_conf()")

        submit(server)
        claim = {"worker": "w", "lease_ms": 8000, "queues": ["default"]}
        [run] = server.ask("POST", "/v1/worker/claim", json.dumps(claim))[1]["runs"]
        expired_at = server.call("server_time_ms")["now_ms"] + claim["lease_ms"]
        set_read_only("on")
        until(lambda: not accepts_writes(server) and server.call("server_time_ms")["now_ms"] > expired_at)
        set_read_only("off")
        until(lambda: accepts_writes(server))
        heartbeat = json.dumps({"worker": "w", "leases": [run["lease"]]})
        assert server.ask("POST", "/v1/worker/heartbeat", heartbeat)[1]["lost"] == []


def a_write_follows_a_valkey_failover(work):
    """The old primary keeps its connections, while new ones reach the new primary."""
    old, new = Valkey(work, "--repl-diskless-sync-delay", "0"), Valkey(work)
    with running(old), running(new), serving(old.url, work) as server:
        submit(server)
        new.ask(f"REPLICAOF 127.0.0.1 {old.port}")
        until(lambda: "master_link_status:up" in new.ask("INFO replication"))
        with paused(server):
            new.ask("REPLICAOF NO ONE")
            old.ask(f"REPLICAOF 127.0.0.1 {new.port}")
            assert old.ask("CONFIG SET port 0") == new.ask(f"CONFIG SET port {old.port}") == "+OK\r\n"
        submit(server)
        assert "not encrypted" in ff("--url", f"{old.url}?tls_ca={work}/ca.pem", "submit", "mail").stderr


def a_restored_cluster_is_accepted(work):
    """The first cluster is on timeline 2. A pooler hides the change of server from the engine's connections."""
    first, restored = Postgres(work), Postgres(work, create=Postgres.run_initdb)
    (first.data / "standby.signal").touch()
    with running(first), running(restored), contextlib.closing(Proxy(first.port)) as proxy:
        assert first.sql("SELECT pg_promote()") == "t"
        with (
            pooling(work, proxy) as port,
            serving(url_at(proxy.port), work) as direct,
            serving(url_at(port), work) as pooled,
        ):
            run_id = submit(pooled)
            restored.sql(subprocess.check_output([program("pg_dump"), first.url], text=True))
            proxy.redirect(restored.port)
            system = restored.sql("SELECT system_identifier FROM pg_control_system()")
            for server in (direct, pooled):
                until(lambda server=server: accepts_writes(server))
                server.call("describe_execution", execution_id=run_id)
                assert server.call("capabilities")["database_id"].endswith(system)


def subscribers_continue_after_lost_events(work: pathlib.Path) -> None:
    with running(Postgres(work)) as postgres, serving(postgres.url, work) as server:
        for _ in range(3):
            server.ask("POST", f"/v1/runs/{submit(server)}/cancel", "{}")
        cursor = server.call("subscribe_completion")["next_cursor"]
        postgres.sql("DELETE FROM flowfabric.event; SELECT setval('flowfabric.event_id', 1)")
        postgres.disconnect_clients()
        page = server.call("subscribe_completion", cursor=cursor)
        assert page["dropped"], page
        until(lambda: accepts_writes(server))
        run = submit(server)
        server.ask("POST", f"/v1/runs/{run}/cancel", "{}")
        page = server.call("subscribe_completion", cursor=page["next_cursor"], max_wait_ms=20_000)
        assert ([event["execution_id"] for event in page["events"]], page["dropped"]) == ([run], False), page


def doctor_reports_what_blocks_vacuum(work):
    """The engine's role cannot see when another role's transaction began."""
    postgres = Postgres(work)
    with running(postgres):
        postgres.sql("CREATE ROLE jobs LOGIN; GRANT CREATE ON DATABASE postgres TO jobs")
        with serving(postgres.url.replace("app@", "jobs@"), work) as server:
            with open_transaction(postgres, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ") as pid:
                assert store_finding(server).startswith("ok")
                postgres.sql("DO 'BEGIN FOR i IN 0..10000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END'")
                assert f"process {pid} (app, psql) keeps vacuum" in store_finding(server)
            until(lambda: store_finding(server).startswith("ok"))


def pasted_urls(work):
    """An imitation of Neon's settings, with the parameters that Neon, Supabase and Prisma put in their URLs."""
    postgres, certificate, key = Postgres(work), work / "server.pem", work / "server.key"
    issue = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=127.0.0.1"
    subprocess.run([*issue.split(), "-keyout", key, "-out", certificate], check=True, capture_output=True)
    give_to_postgres(key)
    rules = work / "hba.conf"
    rules.write_text("host all app 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n")
    postgres.command += ["-F", "-l", f"--ssl_cert_file={certificate}", f"--ssl_key_file={key}", f"--hba_file={rules}"]
    os.environ.pop("FF_DEV_MODE", None)
    with running(postgres):
        postgres.sql("""CREATE ROLE "owner.ref" SUPERUSER LOGIN PASSWORD 'x'; CREATE TABLE _prisma_migrations ()""")
        url = f"postgresql://owner.ref:x@127.0.0.1:{postgres.port}/postgres"
        assert "requires_dev_mode" in ff("--url", url, "submit", "mail").stderr
        postgres.sql("ALTER DATABASE postgres SET neon.timeline_id = 'b0'")
        for query in (
            "sslmode=require&channel_binding=require",
            "sslmode=require&supa=base-pooler.x&workaround=supabase-pooler.vercel",
            "pgbouncer=true&connection_limit=5&pool_timeout=2&socket_timeout=5&sslaccept=accept_invalid_certs",
            f"sslaccept=strict&sslcert={certificate}",
            "pool_max_conns=10&default_query_exec_mode=exec&timezone=UTC&search_path=app&schema=flowfabric",
            "sslmode=no-verify&pool_mode=transaction",
        ):
            ff_output("--url", f"{url}?{query}", "submit", "mail")
        for query, problem in {
            "sslmode=require&sslrootcert=system": "certificate",
            "sslaccept=strict": "certificate",
            f"sslmode=require&sslcert={certificate}": "add sslaccept=strict",
            "sslaccept=yes": 'sslaccept must be strict or accept_invalid_certs, got "yes"',
            "search_path=app": "add schema=flowfabric",
            "listen_url=5432": "listen_url must be",
            "options=-csynchronous_commit%3Dlocal": "requires_dev_mode",
        }.items():
            assert problem in ff("--url", f"{url}?{query}", "submit", "mail").stderr, query
        prisma = f"{url}?schema=public&pgbouncer=true"
        environment = {**os.environ, "FF_STORE_URL": prisma, "TMPDIR": str(work)}
        join = [os.environ["FFSERVER"], "--join"]
        joined = subprocess.run(join, input=b"", env=environment, capture_output=True, check=False)
        assert "remove schema=public" in json.loads(joined.stdout)["error"]["message"]
        assert "Prisma Migrate manages schema public" in ff("--url", prisma, "submit", "mail").stderr
        assert postgres.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'") == "_prisma_migrations"
        postgres.sql("CREATE TABLE flowfabric._prisma_migrations ()")
        ff_output("--url", url, "submit", "mail")  # an existing store still opens
        until(lambda: not postgres.sql("SELECT pid FROM pg_stat_activity WHERE usename = 'owner.ref'"))


if __name__ == "__main__":
    run_cases(
        [
            pooled_engines_keep_copies_safe,
            listen_url_must_reach_the_same_database,
            silent_connections_are_replaced,
            writes_resume_after_a_read_only_period,
            leases_outlast_a_read_only_period,
            a_write_follows_a_valkey_failover,
            a_restored_cluster_is_accepted,
            doctor_reports_what_blocks_vacuum,
            subscribers_continue_after_lost_events,
            pasted_urls,
        ]
    )
