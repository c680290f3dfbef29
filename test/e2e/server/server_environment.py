"""The settings and input that a server meets in containers and on managed databases.

usage: server_environment.py [CASE...]
"""

import os
import subprocess
from pathlib import Path

from servers import FfServer, Postgres, ff, ff_output, run_cases, running, store_finding, until


def without_full_page_writes(work: Path) -> None:
    """The URL parameter and an imitation of Aurora accept this setting, and no other unsafe setting."""
    os.environ.pop("FF_DEV_MODE", None)
    with running(Postgres(work, "--full_page_writes=off")) as postgres:

        def check_accepted(query: str) -> None:
            with running(FfServer(f"{postgres.url}?{query}", work / "server.log")) as server:
                assert store_finding(server).startswith("ok")

        assert "add atomic_page_writes=1" in ff("--url", postgres.url, "schema").stderr
        assert 'must be 1 or 0, got "yes"' in ff("--url", f"{postgres.url}?atomic_page_writes=yes", "schema").stderr
        check_accepted("atomic_page_writes=1")
        postgres.sql("CREATE FUNCTION pg_catalog.aurora_version() RETURNS text LANGUAGE sql AS $$SELECT '15.4.0'$$")
        check_accepted("atomic_page_writes=0")
        postgres.sql("ALTER SYSTEM SET fsync = off")
        postgres.sql("SELECT pg_reload_conf()")
        until(lambda: "fsync=off requires" in ff("--url", f"{postgres.url}?atomic_page_writes=1", "schema").stderr)


def schema_job(work: Path) -> None:
    """FF_STORE_URL applies unless FF_URL selects a store."""

    def upgrade(**variables: str) -> str:
        command, environment = [os.environ["FF"], "schema", "upgrade"], os.environ | variables
        return subprocess.run(command, cwd=work, env=environment, capture_output=True, text=True, check=True).stderr

    upgrade(FF_STORE_URL="sqlite:server.db")
    upgrade(FF_STORE_URL="sqlite:ignored.db", FF_URL="sqlite:selected.db")
    assert {path.name for path in work.glob("*.db")} == {"server.db", "selected.db"}
    upgrade()
    upgrade(FF_STORE_URL="sqlite:preferred.db")
    assert (work / "preferred.db").exists()


def kubernetes_service_named_ff(work: Path) -> None:
    server = FfServer("", work / "server.log", {"FF_PORT": "tcp://127.0.0.1:9090"}, folder=work)
    del server.environment["FF_STORE_URL"]
    with running(server):
        ff_output("--url", server.origin, "submit", "mail")
    server.environment["FF_BACKEND"] = "valkey"
    server.launch()
    assert server.process.wait(120) != 0
    assert "FF_PORT" in server.output()


def control_characters_in_the_log(work: Path) -> None:
    for log_format in "text", "json":
        settings = {"FF_DEV_MODE": "1", "FF_LOG_FORMAT": log_format}
        with running(FfServer("memory:", work / "server.log", settings)) as server:
            ff("--url", server.origin, "tasks", "pause", "\x80\x9b\x9f\xa3\u011b")
        assert '"\\u0080\\u009b\\u009f\xa3\u011b"' in server.output(), server.output()


if __name__ == "__main__":
    run_cases([without_full_page_writes, schema_job, kubernetes_service_named_ff, control_characters_in_the_log])
