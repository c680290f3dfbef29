"""A store never acknowledges a write that a crash can lose, unless the user has accepted that (CP-8).

usage: durable_defaults.py [CASE...]
"""

import contextlib
import os
import re
import subprocess
from pathlib import Path
from typing import Any
from unittest import mock

from flowfabric import App, FlowFabricError
from servers import (
    ClusterNode,
    FfServer,
    PgBouncer,
    Postgres,
    Valkey,
    ff,
    ff_output,
    form_cluster,
    run_cases,
    running,
    store_finding,
    until,
)

TURN_ON_AOF = (
    "run `CONFIG SET appendonly yes appendfsync always`, wait for the AOF rewrite, "
    "then run `CONFIG REWRITE` or edit the config file"
)
ACCEPT = "; or add ?wait=0 to the URL to accept that"
REMEDIES = f"the store can lose runs in a crash; {TURN_ON_AOF}{ACCEPT}"
SYNC_REMEDIES = (
    "the store can lose runs in a crash; run `CONFIG SET appendfsync always no-appendfsync-on-rewrite no`, "
    f"then run `CONFIG REWRITE` or edit the config file{ACCEPT}"
)
NODE_SETTINGS = "--cluster-node-timeout", "600000", "--repl-diskless-sync-delay", "0", "--shutdown-timeout", "0"
RECORD_SETTING = """
CREATE TABLE commits (setting text);
CREATE FUNCTION record_setting() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO public.commits VALUES (current_setting('synchronous_commit')); RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER record_setting AFTER INSERT ON flowfabric.execution INITIALLY DEFERRED
FOR EACH ROW EXECUTE FUNCTION record_setting()
"""


def serving_in_production(url: str, work: Path) -> contextlib.AbstractContextManager[FfServer]:
    return running(FfServer(url, work / "server.log"))


def submit(server: FfServer) -> tuple[int, Any]:
    return server.ask("POST", "/v1/runs", '{"task": "mail"}')


def assert_rejected(url: str, message: str) -> None:
    done = ff("--url", url, "submit", "mail")
    assert done.returncode != 0, done
    assert message in done.stderr, done


def assert_writes_have_stopped(server: FfServer, cause: str) -> None:
    """Readiness comes first, because an idle server must report the outage too."""
    until(lambda: server.ask("GET", "/readyz") == (503, {"status": "not_ready", "reason": "persistence"}))
    until(lambda: (rejection := submit(server))[0] == 500 and cause in rejection[1]["detail"])
    assert store_finding(server).startswith("fail: accepts no writes") and cause in store_finding(server)
    doctor = ff("--url", server.origin, "doctor")
    assert doctor.returncode == 1 and re.search(r"fail +durability .* writes have stopped", doctor.stdout), doctor


def assert_writes_resume(server: FfServer, earlier_runs: int) -> None:
    until(lambda: server.ask("GET", "/readyz")[0] == 200)
    assert len(until(lambda: server.ask("GET", "/v1/runs")[1].get("runs"))) == earlier_runs
    until(lambda: submit(server)[0] < 300)
    assert store_finding(server).startswith("ok")


def await_rewrite(valkey: Valkey) -> None:
    until(lambda: "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0" in valkey.ask("INFO persistence"))


def stock_valkey(work: Path) -> None:
    """Every program reports both remedies at once, and each remedy works."""
    with running(Valkey(work, "--appendonly", "no", "--appendfsync", "everysec")) as valkey:
        assert_rejected(valkey.url, REMEDIES)
        server = FfServer(valkey.url, work / "server.log")
        server.launch()
        assert server.process.wait(120) != 0
        assert REMEDIES in server.output()
        with mock.patch.dict(os.environ, FF_STORE_URL=valkey.url, TMPDIR=str(work)):
            joined = subprocess.run([os.environ["FFSERVER"], "--join"], input=b"", capture_output=True, check=False)
        assert REMEDIES.encode() in joined.stdout
        assert b'"retryable":false' in joined.stdout
        error = ""
        try:
            App(valkey.url).find("mail")
        except FlowFabricError as rejected:
            error = f"{rejected.code}: {rejected}"
        assert error.startswith("config"), error
        assert REMEDIES in error, error
        for command in "doctor", "list":
            assert "or add ?wait=0 to the URL, then run `ff schema`" in ff("--url", valkey.url, command).stderr
        assert_rejected(f"{valkey.url}?wait=aof", TURN_ON_AOF)
        assert valkey.call("DBSIZE") == 0

        ff_output("--url", f"{valkey.url}?wait=0", "submit", "mail")
        with mock.patch.dict(os.environ, FF_DEV_MODE="1"):
            ff_output("--url", valkey.url, "submit", "mail")
        assert "mail" in ff_output("--url", f"{valkey.url}?mode=ro", "list")
        ff_output("--url", valkey.url, "backup", f"{work}/backup")
        assert REMEDIES in ff("--url", f"{valkey.url}?prefix=copy", "restore", f"{work}/backup").stderr
        assert TURN_ON_AOF in ff("--url", valkey.url, "doctor").stdout


def the_remedy_keeps_queued_runs(work: Path) -> None:
    """Editing the file first would make the restarted server ignore its snapshot."""
    valkey = Valkey(work)
    (valkey.folder / "valkey.conf").touch()
    valkey.command[1:] = ["./valkey.conf", "--bind", "127.0.0.1", "--port", str(valkey.port)]
    with running(valkey):
        run = ff_output("--url", f"{valkey.url}?wait=0", "submit", "mail")
        turn_on, save = re.findall("`(.*?)`", ff("--url", valkey.url, "submit", "mail").stderr)
        valkey.call(*turn_on.split())
        await_rewrite(valkey)
        valkey.call(*save.split())
        valkey.kill()
        valkey.start()
        ff_output("--url", valkey.url, "submit", "mail")
        ff_output("--url", valkey.url, "get", run)


def blocked_config(work: Path) -> None:
    with running(Valkey(work, "--rename-command", "CONFIG", "")) as valkey:
        assert_rejected(valkey.url, "add ?wait=aof to the URL, or add ?wait=0")
        for wait in "aof", "0":
            ff_output("--url", f"{valkey.url}?wait={wait}", "submit", "mail")
        assert "your provider's settings" in ff("--url", f"{valkey.url}?wait=0", "doctor").stdout


def reconnect(work: Path) -> None:
    """Writes stop while the server is not durable, and then resume. Reads continue."""
    with running(Valkey(work)) as valkey, serving_in_production(valkey.url, work) as server:
        assert submit(server)[0] < 300
        valkey.call("CONFIG", "SET", "appendfsync", "everysec")
        valkey.disconnect_clients()
        until(lambda: SYNC_REMEDIES in str(submit(server)[1]))
        assert_writes_have_stopped(server, SYNC_REMEDIES)
        assert len(until(lambda: server.ask("GET", "/v1/runs")[1].get("runs"))) == 1
        app, error = App(server.origin), ""
        app.client.patience_s = 0
        try:
            app.task(name="mail")(lambda _task: None).submit()
        except FlowFabricError as outage:
            error = str(outage)
        assert SYNC_REMEDIES in error, error
        valkey.call("CONFIG", "SET", "appendfsync", "always")
        assert_writes_resume(server, 1)

        valkey.call("CONFIG", "SET", "appendfsync", "no")  # the writers stay connected
        assert_writes_have_stopped(server, SYNC_REMEDIES)
        valkey.call("CONFIG", "SET", "appendfsync", "always")
        assert_writes_resume(server, 2)


def reconnect_with_wait_aof(work: Path) -> None:
    """A submission that can't be confirmed creates no run."""
    with running(Valkey(work)) as valkey, serving_in_production(f"{valkey.url}?wait=aof", work) as server:
        assert submit(server)[0] < 300
        valkey.call("CONFIG", "SET", "appendonly", "no")
        valkey.disconnect_clients()
        until(lambda: TURN_ON_AOF in str(submit(server)[1]))
        assert_writes_have_stopped(server, f"wait=aof requires an append-only file; {TURN_ON_AOF}")
        valkey.call("CONFIG", "SET", "appendonly", "yes")
        assert_writes_resume(server, 1)
        await_rewrite(valkey)  # Valkey doesn't stop before that


def postgres_restart(work: Path) -> None:
    """A pooler keeps its clients connected, so there only a health check can notice the change."""

    def restart(fsync: str) -> None:
        postgres.sql(f"ALTER SYSTEM SET fsync = {fsync}")
        postgres.stop()
        postgres.start()

    cause = "PostgreSQL now has fsync=off; set fsync and full_page_writes to on"
    postgres = Postgres(work)
    pooler = PgBouncer(work, postgres.port, "pool_mode = transaction\nserver_login_retry = 0")
    pooled_url = f"postgres://app@127.0.0.1:{pooler.port}/postgres"
    with running(postgres), running(pooler):
        for url, earlier_runs in (postgres.url, 1), (pooled_url, 3):
            with serving_in_production(url, work) as server:
                assert submit(server)[0] < 300
                restart("off")
                if url != pooled_url:
                    until(lambda: cause in str(submit(server)[1]))
                assert_writes_have_stopped(server, cause)
                restart("on")
                assert_writes_resume(server, earlier_runs)


def cluster(work: Path) -> None:
    """The error names the primary at fault, and a promoted replica is checked too."""
    first, second = (ClusterNode(work, *NODE_SETTINGS) for _ in range(2))
    replica = ClusterNode(work, *NODE_SETTINGS, "--appendonly", "no")
    url = f"{first.url}?prefix=b"  # on the first primary
    with running(first), running(second), running(replica):
        form_cluster([first, second], [replica])
        second.call("CONFIG", "SET", "appendfsync", "no")
        assert_rejected(f"{first.url}?shards=2&prefix=b1", f":{second.port}: {SYNC_REMEDIES}")
        with serving_in_production(url, work) as server:
            assert submit(server)[0] < 300
            replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
            until(lambda: first.read_info()["role"] == "slave")
            until(lambda: REMEDIES in str(submit(server)[1]))
        assert_rejected(url, f":{replica.port}: {REMEDIES}")


def synchronous_commit(work: Path) -> None:
    """A trigger records the setting with which each submission commits."""

    def reload(setting: str) -> None:
        postgres.sql(f"ALTER SYSTEM SET synchronous_commit = {setting}")
        postgres.sql("SELECT pg_reload_conf()")
        until(lambda: postgres.sql("SHOW synchronous_commit") == setting)

    def read_commits() -> set[str]:
        return set(postgres.sql("WITH d AS (DELETE FROM commits RETURNING setting) SELECT * FROM d").split())

    postgres = Postgres(work)
    pooler = PgBouncer(work, postgres.port, "pool_mode = transaction\ndefault_pool_size = 2")
    with running(postgres), running(pooler):
        ff_output("--url", postgres.url, "schema", "upgrade")
        postgres.sql(RECORD_SETTING)
        for url in postgres.url, f"postgres://app@127.0.0.1:{pooler.port}/postgres":
            reload("on")
            with serving_in_production(url, work) as server:
                assert submit(server)[0] < 300
                reload("off")
                for _ in range(5):  # the later writes take the fast path
                    assert submit(server)[0] < 300
                assert read_commits() == {"on"}
                assert store_finding(server).startswith("ok")
            for setting, expected in ("off", "on"), ("local", "local"), ("remote_apply", "remote_apply"):
                reload(setting)
                ff_output("--url", url, "submit", "mail")
                assert read_commits() == {expected}
                assert postgres.sql("SHOW synchronous_commit", url) == setting


if __name__ == "__main__":
    os.environ.pop("FF_DEV_MODE", None)
    os.environ["FLOWFABRIC_SERVER"] = os.environ["FFSERVER"]
    run_cases(
        [
            stock_valkey,
            the_remedy_keeps_queued_runs,
            blocked_config,
            reconnect,
            reconnect_with_wait_aof,
            cluster,
            postgres_restart,
            synchronous_commit,
        ]
    )
