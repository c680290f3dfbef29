"""An engine that may not migrate a store leaves it unchanged, reports why, and proceeds when the obstacle is gone.

usage: waiting.py postgres|valkey|sharded [CASE...]
"""

import contextlib
import http.client
import json
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from released import check
from released.migration.store import (
    CURRENT,
    VERSION_0_5,
    VERSION_0_6,
    Store,
    build_of,
    run_store_cases,
    started_store,
    unraised_recording,
)
from released.stored_format import SHARED_FORMAT
from servers import FfServer, Valkey, members, running, until
from servers.counting import stopped_scanners


def idle_server(store: Store, release: str) -> FfServer:
    """Returns a server that writes only when it is called."""
    server = store.server(build_of(release))
    server.environment |= stopped_scanners()
    return server


@contextlib.contextmanager
def waiting_server(store: Store, *advice: str, url: str = "") -> Iterator[FfServer]:
    """Starts a new server that must wait. The block removes the obstacle, and the server must then migrate."""
    before, server = store.dump(), store.server(CURRENT, url)
    server.launch()
    try:
        until(lambda: server.ask("GET", "/healthz")[0] == 200)
        assert server.ask("GET", "/readyz") == (503, {"status": "not_ready", "reason": "schema_upgrade"})
        status, error = server.ask("POST", "/v1/runs", '{"task": "mail"}')
        command = store.ff("schema", url=url)
        assert (status, command.returncode) == (503, 5), (error, command)
        for message in json.dumps(error), server.output(), command.stderr:
            assert all(words in message for words in advice), message
        store.expect_dump(before)
        yield server
        until(server.ready)
        assert store.oldest_format() >= SHARED_FORMAT
    finally:
        server.stop()


def older_engine(kind: str) -> None:
    with started_store(kind, f"{VERSION_0_5}/{kind}") as store:
        with running(idle_server(store, VERSION_0_5)) as old, waiting_server(store, "0.5.0", "ff schema"):
            old.call("read_config")
            old.stop()
        assert store.oldest_format() == SHARED_FORMAT
        check.compare(store.recorded, store.url, store.environment)
        assert not check.problems, check.problems


def role_without_ownership(kind: str) -> None:
    with started_store(kind, unraised_recording(kind, 8)) as store:
        with waiting_server(store, "ff schema", "owner", url=store.url_without_ownership()):
            store.ff_output("schema")
        assert store.oldest_format() == SHARED_FORMAT


def engines_cannot_be_listed(kind: str) -> None:
    with started_store(kind, unraised_recording(kind, 8)) as store:
        assert isinstance(store.database, Valkey)
        store.database.call("ACL", "SETUSER", "default", "-client")
        with waiting_server(store, "ff schema upgrade"):
            store.ff_output("schema", "upgrade")


def commands_that_only_read(kind: str) -> None:
    with started_store(kind, unraised_recording(kind, 8)) as store:
        before, run = store.dump(), (store.recorded / "ids").read_text().split()[0]
        for command in "list", f"get {run}", "lanes", "doctor", "schema status", "schema --check":
            assert store.ff(*command.split()).returncode != 2, f"ff {command} is not a valid command"
            store.expect_dump(before)
        store.ff("export", run, str(store.work / "run.jsonl"))
        store.ff("backup", str(store.work / "store.ffdump"))
        store.expect_dump(before)


@contextlib.contextmanager
def joined(store: Store, build: Path) -> Iterator[dict[str, Any]]:
    """Yields the line that `ff-server --join` prints."""
    environment = store.environment_of(build) | {"FF_STORE_URL": store.url, "TMPDIR": str(store.work)}
    command, pipe = [build / "ff-server", "--join"], subprocess.PIPE
    with subprocess.Popen(command, env=environment, stdin=pipe, stdout=pipe) as joiner:
        assert joiner.stdout
        yield json.loads(joiner.stdout.readline())


def newest_format_of(socket_path: str) -> int:
    """Returns the format of the embedded server itself."""
    with contextlib.closing(http.client.HTTPConnection("localhost")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.connect(socket_path)
        connection.request("POST", "/v1/ops/read_config", "{}", {"Content-Type": "application/json"})
        return int(members(json.load(connection.getresponse()))["schema_newest"])


def embedded_server(kind: str) -> None:
    """`--join` replaces the embedded server of 0.6.0 only after it has migrated the store."""
    with started_store(kind, unraised_recording(kind, 10)) as store:
        with joined(store, build_of(VERSION_0_6)) as old:
            with running(idle_server(store, VERSION_0_5)), joined(store, CURRENT) as rejected:
                assert "0.5.0" in json.dumps(rejected["error"]), rejected
                assert (newest_format_of(old["socket"]), store.oldest_format()) == (SHARED_FORMAT, 10)
            until(lambda: "0.5.0" not in store.ff_output("schema", "status", build=build_of(VERSION_0_6)))
            with joined(store, CURRENT) as new:
                assert new.get("socket") == old["socket"], new
                assert newest_format_of(old["socket"]) > SHARED_FORMAT
                assert store.oldest_format() == SHARED_FORMAT
        store.wait_until_unused()


CALL_UNTIL_KILLED = """
import sys
from flowfabric import App
app = App(sys.argv[1])
app.count_runs()
print(flush=True)
while True:
    app.count_runs()
"""


def python_replaces_a_busy_embedded_server(kind: str) -> None:
    """The older program reconnects at once, and must not start its own version again or wait for the migration."""
    with started_store(kind, unraised_recording(kind, 10)) as store:

        def start(build: Path, source: Path) -> subprocess.Popen[bytes]:
            """Returns once the program has made a call, or has exited."""
            paths = {"PYTHONPATH": str(source / "sdk/python"), "FLOWFABRIC_SERVER": str(build / "ff-server")}
            environment = store.environment_of(build) | paths | {"TMPDIR": str(store.work)}
            command = [sys.executable, "-c", CALL_UNTIL_KILLED, store.url]
            program = programs.enter_context(subprocess.Popen(command, env=environment, stdout=subprocess.PIPE))
            programs.callback(program.kill)
            assert program.stdout
            program.stdout.readline()
            return program

        source = Path(__file__).resolve().parents[3]
        with contextlib.ExitStack() as programs:
            old = start(build_of(VERSION_0_6), build_of(VERSION_0_6).parents[1])
            [socket_path] = store.work.rglob("*.sock")
            server = socket_path.stat().st_ctime_ns
            with running(idle_server(store, VERSION_0_5)):
                assert start(CURRENT, source).wait() == 1
                assert socket_path.stat().st_ctime_ns == server, "the older server was stopped before the migration"
            until(lambda: "0.5.0" not in store.ff_output("schema", "status", build=build_of(VERSION_0_6)))
            start(CURRENT, source)
            assert newest_format_of(str(socket_path)) > SHARED_FORMAT
            assert (store.oldest_format(), old.poll()) == (SHARED_FORMAT, None)
        store.wait_until_unused()


obstacle = role_without_ownership if sys.argv[1] == "postgres" else engines_cannot_be_listed
run_store_cases(
    [older_engine, obstacle, commands_that_only_read, embedded_server, python_replaces_a_busy_embedded_server]
)
