"""A store never acknowledges a write that a crash can lose, unless the user has accepted that (CP-8).

usage: durable_defaults.py [CASE...]
"""

import contextlib
import os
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

REMEDIES = "can lose runs in a crash; set appendonly yes and appendfsync always, or add ?wait=0"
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
        assert valkey.call("DBSIZE") == 0

        ff_output("--url", f"{valkey.url}?wait=0", "submit", "mail")
        with mock.patch.dict(os.environ, FF_DEV_MODE="1"):
            ff_output("--url", valkey.url, "submit", "mail")
        assert "mail" in ff_output("--url", f"{valkey.url}?mode=ro", "list")
        ff_output("--url", valkey.url, "backup", f"{work}/backup")
        assert REMEDIES in ff("--url", f"{valkey.url}?prefix=copy", "restore", f"{work}/backup").stderr
        valkey.call("CONFIG", "SET", "appendonly", "yes", "appendfsync", "always")
        ff_output("--url", valkey.url, "submit", "mail")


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
        until(lambda: "appendfsync always, or add ?wait=0" in str(submit(server)[1]))
        assert len(until(lambda: server.ask("GET", "/v1/runs")[1].get("runs"))) == 1
        valkey.call("CONFIG", "SET", "appendfsync", "always")
        until(lambda: submit(server)[0] < 300)


def cluster(work: Path) -> None:
    """The error names the primary at fault, and a promoted replica is checked too."""
    first, second = (ClusterNode(work, *NODE_SETTINGS) for _ in range(2))
    replica = ClusterNode(work, *NODE_SETTINGS, "--appendonly", "no")
    url = f"{first.url}?prefix=b"  # on the first primary
    with running(first), running(second), running(replica):
        form_cluster([first, second], [replica])
        second.call("CONFIG", "SET", "appendfsync", "no")
        assert_rejected(f"{first.url}?shards=2&prefix=b1", f":{second.port}: this server {REMEDIES}")
        with serving_in_production(url, work) as server:
            assert submit(server)[0] < 300
            replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
            until(lambda: first.read_info()["role"] == "slave")
            until(lambda: "appendfsync always, or add ?wait=0" in str(submit(server)[1]))
        assert_rejected(url, f":{replica.port}: this server {REMEDIES}")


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
    run_cases([stock_valkey, blocked_config, reconnect, cluster, synchronous_commit])
