"""`ff-server --join`: one embedded server for a store, whichever SDK asks first."""

import contextlib
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, FlowFabricError
from flowfabric._transport.connection import Connection
from flowfabric.version import VERSION
from servers import FfServer, Postgres, Valkey, running, temporary_folder

SERVER = os.environ["FFSERVER"]
DEADLINE_S = 120


class Joiner:
    def __init__(self, store: str | Path, program: str = SERVER, **settings: str) -> None:
        environment = {**os.environ, "FF_STORE_URL": str(store), **settings}
        pipe = subprocess.PIPE
        self.process = subprocess.Popen([program, "--join"], env=environment, stdin=pipe, stdout=pipe)

    def read(self) -> Joiner:
        assert self.process.stdout
        self.line: dict[str, Any] = json.loads(self.process.stdout.readline())
        return self

    def connect(self) -> contextlib.closing[Connection]:
        assert "socket" in self.line, self.line
        opened = socket.socket(socket.AF_UNIX)
        opened.connect(self.line["socket"])
        return contextlib.closing(Connection(opened, "localhost"))

    def call(self, operation: str) -> Any:
        with self.connect() as connection:
            return json.loads(connection.call(operation, b"{}", DEADLINE_S).body)

    def server_pid(self) -> int:
        with self.connect() as connection:
            return peer_pid(connection)

    def leave(self) -> int:
        self.process.communicate(timeout=DEADLINE_S)
        return self.process.returncode


def peer_pid(connection: Connection) -> int:
    return int(struct.unpack("3i", connection.peer().getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0])


def wait_for_exit(pid: int) -> None:
    """A process loses its command line before it closes its sockets and locks, so this waits for a zombie."""
    deadline = time.monotonic() + DEADLINE_S
    with contextlib.suppress(OSError):
        while "\nState:\tZ" not in Path(f"/proc/{pid}/status").read_text() or len(os.listdir(f"/proc/{pid}/task")) > 1:
            assert time.monotonic() < deadline, "the server is still running"
            time.sleep(0.01)


def starting_server_pid() -> int:
    """Finds the server whose lock file is in this test's directory."""
    option = b"--users\0" + os.fsencode(Path.cwd()) + b"/"
    for command_line in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if option in command_line.read_bytes():
                return int(command_line.parent.name)
    raise AssertionError("no server is starting")


def has_socket(pid: int) -> bool:
    with contextlib.suppress(OSError):
        return any(os.readlink(fd).startswith("socket:") for fd in Path(f"/proc/{pid}/fd").iterdir())
    return False


def error_of(store: str | Path) -> dict[str, Any]:
    joiner = Joiner(store).read()
    assert joiner.leave() == 1
    return dict(joiner.line["error"])


@pytest.fixture(autouse=True)
def own_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TMPDIR", str(tmp_path))


@pytest.fixture
def join() -> Iterator[Callable[..., Joiner]]:
    joiners: list[Joiner] = []

    def start(*arguments: Any, **settings: str) -> Joiner:
        joiners.append(Joiner(*arguments, **settings))
        return joiners[-1]

    yield start
    for joiner in joiners:
        if joiner.process.returncode is None:
            joiner.leave()


def test_concurrent_joiners_share_a_server_that_stops_after_the_last(join: Callable[..., Joiner]) -> None:
    Path("link.db").symlink_to("shop.db")
    started = [join(name, FF_API_TOKEN="for-another-server") for name in ("shop.db", "link.db", "./shop.db")]
    first, second, last = (joiner.read() for joiner in started)
    [pid] = {joiner.server_pid() for joiner in started}
    assert second.line["name"] == str(Path("shop.db").resolve())
    assert b"for-another-server" not in Path(f"/proc/{pid}/environ").read_bytes()
    assert first.leave() == 0
    second.process.kill()
    assert last.call("capabilities")["version"] == VERSION
    assert last.leave() == 0
    wait_for_exit(pid)


def test_a_killed_server_is_replaced_and_reported_and_its_log_survives(join: Callable[..., Joiner]) -> None:
    stopped = join("shop.db").read()
    pid = stopped.server_pid()
    stopped.leave()
    wait_for_exit(pid)
    first = join("shop.db").read()
    assert "warning" not in first.line
    logs = []
    for _ in range(2):
        pid = first.server_pid()
        logs.append(Path("shop.db.log").read_text())
        os.kill(pid, signal.SIGKILL)
        wait_for_exit(pid)
        for joiner in join("shop.db").read(), join("shop.db").read():
            assert joiner.server_pid() == first.server_pid() != pid
            assert "has crashed or was killed" in joiner.line["warning"]
            assert joiner.line["warning"].endswith(str(Path("shop.db.crash.log").resolve()))
    assert all("listening" in log and log in Path("shop.db.crash.log").read_text() for log in logs)


def test_python_logs_that_its_server_died(join: Callable[..., Joiner], caplog: pytest.LogCaptureFixture) -> None:
    app = App("shop.db")
    app.count_runs()
    os.kill(pid := join("shop.db").read().server_pid(), signal.SIGKILL)
    wait_for_exit(pid)
    assert not caplog.text
    app.count_runs()
    assert "has crashed or was killed" in caplog.text


def test_a_standalone_server_takes_the_file_from_an_embedded_one(tmp_path: Path) -> None:
    app = App("shop.db")
    run = app.remote("mail").submit()
    for _ in range(2):
        with running(FfServer("sqlite:shop.db", tmp_path / "log", {"FF_SHUTDOWN_GRACE_MS": "300"})) as server:
            assert run.status == "queued"
            with contextlib.closing(app.client.place.connect(DEADLINE_S)) as connection:
                assert peer_pid(connection) == server.process.pid
        assert run.status == "queued"
    assert not Path("shop.db.crash.log").exists()


def test_a_server_that_is_killed_during_startup_is_started_again(join: Callable[..., Joiner]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as database:
        database.settimeout(DEADLINE_S)
        joiner = join(f"valkey://127.0.0.1:{database.getsockname()[1]}")
        unanswered, _ = database.accept()
    with unanswered:
        os.kill(starting_server_pid(), signal.SIGKILL)
        error = joiner.read().line["error"]
    assert (error["code"], error["retryable"]) == ("transport", True), "the second server reports the closed port"


def test_signals_for_the_process_group_are_ignored(join: Callable[..., Joiner]) -> None:
    joiner = join("shop.db").read()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        joiner.process.send_signal(number)
    assert joiner.leave() == 0


def test_python_shares_the_server_of_a_file_with_a_long_path(join: Callable[..., Joiner]) -> None:
    path = Path("é x" * 40, "n" * 80)
    path.parent.mkdir()
    joiner = join(path).read()
    app = App(path)
    with contextlib.closing(app.client.place.connect(DEADLINE_S)) as connection:
        assert peer_pid(connection) == joiner.server_pid()
    assert "81 bytes long, and the limit is 80" in error_of("./" + "n" * 81)["message"]


def test_a_question_mark_is_part_of_the_name(join: Callable[..., Joiner]) -> None:
    assert join("what?%41.db").read().call("capabilities")["family"] == "sqlite"
    assert Path("what?%41.db").exists()


def test_an_older_server_is_replaced_and_a_newer_one_is_kept(join: Callable[..., Joiner], tmp_path: Path) -> None:
    version, older = f"{VERSION}\0".encode(), f"{'.'.join('0' * len(n) for n in VERSION.split('.'))}\0".encode()
    program = Path(shutil.copy(SERVER, tmp_path))
    program.write_bytes(program.read_bytes().replace(version, older))
    old = join("shop.db", str(program)).read()
    assert old.call("capabilities")["version"] != VERSION
    pid = join("shop.db").read().server_pid()
    assert old.call("capabilities")["version"] == VERSION
    assert join("shop.db", str(program)).read().server_pid() == pid


def test_a_temporary_directory_that_is_a_file_is_skipped(join: Callable[..., Joiner], tmp_path: Path) -> None:
    Path("file").touch()
    joiner = join("memory:", TMPDIR=str(tmp_path / "file"), TEMP=str(tmp_path), FF_DEV_MODE="1").read()
    assert Path(joiner.line["socket"]).parent.parent == tmp_path


def test_a_command_survives_the_exit_of_the_last_user(join: Callable[..., Joiner]) -> None:
    """The user exits as soon as the command has a socket."""
    submit = [os.environ["FF"], "--url", "sqlite:shop.db", "submit", "report"]
    for _ in range(4):
        joiner = join("shop.db").read()
        command = subprocess.Popen(submit)
        while command.poll() is None and not has_socket(command.pid):
            pass
        command.send_signal(signal.SIGSTOP)
        joiner.process.kill()
        time.sleep(0.1)  # lets the server stop, if nothing holds it
        command.send_signal(signal.SIGCONT)
        assert command.wait(DEADLINE_S) == 0


def test_memory_stores_are_private_and_leave_no_files(join: Callable[..., Joiner], tmp_path: Path) -> None:
    first, second = (join("memory:", FF_TEST_CLOCK=now, FF_DEV_MODE="1").read() for now in ("5000", "7000"))
    assert [joiner.call("server_time_ms")["now_ms"] for joiner in (first, second)] == [5000, 7000]
    pid = first.server_pid()
    assert first.leave() == second.leave() == 0
    wait_for_exit(pid)
    assert [path.name for path in tmp_path.glob("flowfabric-*/*")] == ["salt"]


@pytest.fixture(scope="module")
def database() -> Iterator[Postgres]:
    """The server's user cannot enter the folder of a test."""
    with temporary_folder() as work, running(Postgres(work)) as server:
        yield server


def test_a_connection_string_opens_its_database(database: Postgres) -> None:
    store = f"host=127.0.0.1 port = {database.port} user=app password='a \\'&b' dbname=postgres TimeZone=UTC"
    run = App(store).remote("job").options(key="7").submit()
    assert App(database.url).find("7").id == run.id
    assert not list(Path().glob("host=*"))

    store = f"host=127.0.0.1 port={database.port} dbname=shop"
    Path(store).touch()
    with pytest.raises(FlowFabricError, match="a file has the same name"):
        App(store).count_runs()
    for name in (f"./{store}", "dbname=shop.db"):
        App(name).count_runs()
        assert Path(name).exists()


def test_errors(tmp_path: Path) -> None:
    Path("notes.txt").write_text("not a database" * 100)
    cases = [
        ("", "is empty"),
        (":memory:", "not a file name"),
        ("localhost:9090", "has no scheme"),
        ("mysql://app:hunter2@db/shop", "unknown store scheme"),
        ("user=app password=hunter2", "not a file name"),
        ("app:hunter2@db/shop", "not a file name"),
        (f"postgres://:hunter2/shop?host={tmp_path}", "URL is not valid"),
        (".", "is a directory"),
        ("missing/shop.db", "No such file or directory"),
        ("notes.txt", "is not a SQLite database"),
        (f"postgres://app:hunter2@/shop?host={tmp_path}", "cannot reach postgres:///shop"),
    ]
    errors = [error_of(store) for store, _ in cases]
    for (store, expected), error in zip(cases, errors, strict=True):
        assert expected in error["message"], store
        assert "hunter2" not in json.dumps(error)
    assert [error["retryable"] for error in errors] == [False] * 10 + [True]


def test_python_shares_the_server_of_a_database(
    join: Callable[..., Joiner], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PGAPPNAME", "é")  # these are part of the socket's name
    monkeypatch.setenv("PGAPPNAME2", "sorted by name and value")
    valkey = Valkey(tmp_path)
    with running(valkey):
        url = f"redis://127.0.0.1:{valkey.port}?db=1&socket_timeout=5"
        joiner = join(url).read()
        assert joiner.line["name"] == f"valkey://127.0.0.1:{valkey.port}/1"
        with contextlib.closing(App(url).client.place.connect(DEADLINE_S)) as connection:
            assert peer_pid(connection) == joiner.server_pid()
        os.kill(pid := joiner.server_pid(), signal.SIGKILL)  # this process would keep it running
        wait_for_exit(pid)


def test_a_directory_that_others_can_open_is_not_used(join: Callable[..., Joiner], tmp_path: Path) -> None:
    def private_folder() -> Path:
        return Path(join("memory:").read().line["socket"]).parent

    first = private_folder()
    assert private_folder() == first
    first.chmod(0o755)
    second = private_folder()
    second.rename(tmp_path / "elsewhere")
    second.symlink_to(tmp_path / "elsewhere")
    assert len({first, second, private_folder()}) == 3
