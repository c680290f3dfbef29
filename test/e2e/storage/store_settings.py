"""The settings of a whole store apply to every process on it, whatever the order in which the processes start."""

import contextlib
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from e2e.storage.shard_failures import cluster
from servers import FfServer, Postgres, Valkey, running, temporary_folder, until

DAY_MS = 86_400_000
YEAR_MS = str(365 * DAY_MS)
SETTINGS = {"FF_DEV_MODE": "1", "FF_SHUTDOWN_GRACE_MS": "3000", "FF_RETENTION_TRIMMER_INTERVAL_S": "1"}
LOW = {
    "FF_RETENTION_MS": "1",
    "FF_OUTBOX_RETENTION_MS": "1",
    "FF_AUDIT_RETENTION_MS": "0",
    "FF_AUDIT": "changes",
    "FF_LEASE_RENEWED_EVENTS": "off",
    "FF_AUTO_RECLAIM_DELAY_MS": "0",
}
HIGH = dict(zip(LOW, [YEAR_MS, YEAR_MS, YEAR_MS, "all", "on", "off"], strict=True))
CONFIG_NAMES = "retention_ms event_retention_ms audit_retention_ms audit lease_renewed_events auto_reclaim_delay_ms"


@pytest.fixture
def work() -> Iterator[Path]:
    with temporary_folder() as folder:
        yield folder


@pytest.fixture(params=["postgres", "valkey", "shards"])
def url(request: pytest.FixtureRequest, work: Path) -> Iterator[str]:
    if request.param == "shards":
        with cluster(work, 2) as (_, cluster_url):
            yield f"{cluster_url}&shards=2"
    else:
        with running(Postgres(work) if request.param == "postgres" else Valkey(work)) as database:
            yield database.url


def serve(url: str, log: Path, settings: dict[str, str]) -> contextlib.AbstractContextManager[FfServer]:
    return running(FfServer(url, log, SETTINGS | settings))


def ff(url: str, *arguments: str, **settings: str) -> str:
    command = [os.environ["FF"], "--url", url, *arguments]
    return subprocess.check_output(command, env={**os.environ, "FF_DEV_MODE": "1", **settings}, text=True)


def read_settings(server: FfServer) -> list[str]:
    config = server.call("read_config")
    return [config[name] for name in CONFIG_NAMES.split()]


def finish_run(server: FfServer, **options: object) -> str:
    run = str(server.call("submit", lane_id="mail", **options)["execution_id"])
    server.call("cancel_execution", execution_id=run, reason="unwanted", source="operator_override")
    return run


def is_stored(server: FfServer, run: str) -> bool:
    return run in str(server.call("describe_execution", execution_id=run))


def test_a_running_server_follows_a_longer_retention(url: str, work: Path) -> None:
    with serve(url, work / "short.log", LOW) as server:
        deleted = finish_run(server)
        until(lambda: not is_stored(server, deleted), "the first retention, although it is below the default")
        with serve(url, work / "long.log", HIGH):
            pass
        runs = [finish_run(server) for _ in range(8)]
        marker = finish_run(server, policy={"stream_policy": {"retention_ttl_ms": 2000}})
        until(lambda: not is_stored(server, marker), "a later deletion")
        for scanner in "retention_trimmer", "outbox_trimmer":
            server.call("run_scanner", name=scanner)
        assert all(is_stored(server, run) for run in runs)
        assert runs[0] in str(server.call("subscribe_completion", from_start=True))
        assert read_settings(server) == list(HIGH.values())

        ff(url, "call", "set_config", "name=FF_RETENTION_MS", "value=1")
        until(lambda: not any(is_stored(server, run) for run in runs), "the retention of set_config")


@pytest.mark.parametrize("order", [(LOW, HIGH, {}), (HIGH, LOW, {}), ({}, HIGH, LOW)])
def test_the_order_of_starts_does_not_matter(order: tuple[dict[str, str], ...], work: Path) -> None:
    url = f"sqlite:{work}/shop.db"
    for settings in order:
        with serve(url, work / "server.log", settings) as server:
            in_effect = read_settings(server)
    assert in_effect == list(HIGH.values())
    assert ", ".join(f"{name}={value}" for name, value in HIGH.items()) in " ".join(ff(url, "doctor").split())


def test_a_shorter_value_is_reported_with_its_remedy(work: Path) -> None:
    url = f"sqlite:{work}/shop.db"
    ff(url, "submit", "mail", FF_RETENTION_MS=YEAR_MS)
    with serve(url, work / "server.log", {"FF_RETENTION_MS": "1000"}) as server:
        assert "ff call set_config name=FF_RETENTION_MS value=1000" in server.output()


@pytest.mark.parametrize("is_default_first", [False, True])
def test_a_process_without_a_variable_keeps_the_default(is_default_first: bool, work: Path) -> None:
    url, short = f"sqlite:{work}/shop.db", {"FF_RETENTION_MS": str(2 * DAY_MS), "FF_AUDIT_RETENTION_MS": "0"}

    def retentions(settings: dict[str, str]) -> list[int]:
        with serve(url, work / "server.log", settings) as server:
            config = server.call("read_config")
        return [int(config[name]) // DAY_MS for name in ("retention_ms", "failed_retention_ms", "audit_retention_ms")]

    retentions({} if is_default_first else short)
    assert retentions(short if is_default_first else {}) == retentions(short) == [2, 14, 90]
    assert "doesn't shorten the default" in (work / "server.log").read_text()
    ff(url, "call", "set_config", "name=FF_RETENTION_MS", f"value={2 * DAY_MS}")
    assert retentions({}) == [2, 2, 90]


def test_a_command_does_not_shorten_the_default(work: Path) -> None:
    url = f"sqlite:{work}/shop.db"
    ff(url, "submit", "mail", FF_RETENTION_MS=str(2 * DAY_MS))
    assert "FF_RETENTION_MS" not in ff(url, "doctor")


def test_a_process_that_joins_an_engine_saves_its_settings(work: Path) -> None:
    file = work / "shop.db"
    command = [os.environ["FFSERVER"], "--join", str(file)]

    def join(**settings: str) -> str:
        done = subprocess.run(command, env=os.environ | settings, input="", capture_output=True, text=True, check=False)
        return done.stdout

    environment = os.environ | {"FF_RETENTION_MS": "1000"}
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as first:
        assert first.stdout
        assert "socket" in json.loads(first.stdout.readline())
        assert "FF_RETENTION_MS=1000" in ff(f"sqlite:{file}", "doctor")
        assert "warning" not in json.loads(join())
        assert "default retentions" in ff(f"sqlite:{file}", "doctor")
        assert "warning" not in json.loads(join(FF_RETENTION_MS=YEAR_MS))
        assert "set_config name=FF_RETENTION_MS value=1000" in json.loads(join(FF_RETENTION_MS="1000"))["warning"]
        assert "FF_RETENTION_MS" in json.loads(join(FF_RETENTION_MS="7d"))["error"]["message"]
        doctor = " ".join(ff(f"sqlite:{file}", "doctor", FF_AUDIT="all").split())
        assert f"FF_RETENTION_MS={YEAR_MS}, FF_AUDIT=all" in doctor


if __name__ == "__main__":
    sys.exit(pytest.main([__file__, "-q", "-p", "no:cacheprovider", *sys.argv[1:]]))
