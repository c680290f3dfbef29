"""Loopback TCP in place of a Unix socket: the address file, the token, and the server's proof that it knows it."""

import contextlib
import hmac
import http.client
import http.server
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, FlowFabricError, Task
from flowfabric._embedded.joined import Joined
from flowfabric._embedded.location import Loopback
from flowfabric._transport.client import Client
from flowfabric.version import VERSION
from servers import until

FF, SERVER = os.environ["FF"], os.environ["FFSERVER"]
DEADLINE_S = 120
TOKEN_HEADER = "FlowFabric-Local-Token"


@pytest.fixture(autouse=True)
def own_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "é x").mkdir()
    monkeypatch.chdir(tmp_path / "é x")
    monkeypatch.setenv("TMPDIR", str(tmp_path))


@contextlib.contextmanager
def joined(program: str = SERVER) -> Iterator[dict[str, Any]]:
    with subprocess.Popen([program, "--join", "shop.db"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        yield json.loads(process.stdout.readline())


def ask(url: str, path: str, token: str | None = None, method: str = "GET") -> tuple[int, Any]:
    with contextlib.closing(http.client.HTTPConnection(url.removeprefix("http://"), timeout=DEADLINE_S)) as connection:
        connection.request(method, path, headers={} if token is None else {TOKEN_HEADER: token})
        response = connection.getresponse()
        return response.status, json.loads(response.read())


def ff(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([FF, *words], capture_output=True, text=True, timeout=DEADLINE_S, check=False)


def server_pids() -> list[int]:
    pids = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if os.fsencode(Path("shop.db.users").resolve()) in (process / "cmdline").read_bytes():
                pids.append(int(process.name))
    return pids


def test_only_the_proof_is_served_without_the_token() -> None:
    with joined() as address:
        url, token = address["url"], address["token"]
        assert json.loads(Path("shop.db.sock").read_text()) == {"port": int(url.rpartition(":")[2]), "token": token}
        assert Path("shop.db.sock").stat().st_mode & 0o777 == 0o600
        for path, method in [("/healthz", "GET"), ("/v1/runs", "GET"), ("/v1/console", "POST"), ("/v1/stop", "POST")]:
            for wrong in (None, "", token[:-1], token + "0", token[::-1]):
                assert ask(url, path, wrong, method)[0] == 401
        assert ask(url, "/v1/runs", token) == (200, {"runs": []})
        proof = hmac.new(token.encode(), b"c" * 32, "sha256").hexdigest()
        assert ask(url, f"/v1/proof/{'c' * 32}") == (200, {"proof": proof})
        assert [ask(url, f"/v1/proof/{'c' * size}")[0] for size in (0, 31, 33)] == [401] * 3
        assert ff("submit", "--url", "sqlite:shop.db", "order", "7").returncode == 0
        assert len(ask(url, "/v1/runs", token)[1]["runs"]) == 1
    until(lambda: not server_pids())
    assert not Path("shop.db.sock").exists()


def is_listening(port: int) -> bool:
    return f"0100007F:{port:04X} 00000000:0000 0A" in Path("/proc/net/tcp").read_text()


def read_status(connection: socket.socket) -> int:
    with contextlib.closing(http.client.HTTPResponse(connection)) as response:
        response.begin()
        response.read()
        return response.status


def test_a_draining_server_proves_nothing() -> None:
    """Its port is free by then, so the proof would vouch for the next program that listens there."""
    command = [SERVER, "--store-url", "sqlite:shop.db", "--listen", "unix:./server.sock"]
    challenge = b"GET /v1/proof/%s HTTP/1.1\r\nHost: localhost\r\n" % (b"c" * 32)
    with subprocess.Popen(command, env={**os.environ, "FF_SHUTDOWN_GRACE_MS": str(DEADLINE_S * 1000)}) as server:
        try:
            until(Path("server.sock").exists)
            port = json.loads(Path("server.sock").read_text())["port"]
            with socket.create_connection(("127.0.0.1", port), DEADLINE_S) as connection:
                connection.sendall(challenge + b"\r\n" + challenge)  # an unfinished request outlasts the drain's start
                assert read_status(connection) == 200 and is_listening(port)
                server.terminate()
                until(lambda: not is_listening(port))
                connection.sendall(b"\r\n")
                assert read_status(connection) == 401
            assert server.wait(DEADLINE_S) == 0
        finally:
            server.kill()


def test_another_program_on_the_port_never_receives_the_token() -> None:
    requests: list[str] = []

    class Impostor(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            requests.append(f"{self.path} {self.headers}")
            body = b'{"proof":"%s"}' % (b"0" * 64)
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    token = "ab" * 32
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Impostor) as impostor:
        threading.Thread(target=impostor.serve_forever, daemon=True).start()
        Path("shop.db.sock").write_text(f'{{"port":{impostor.server_port},"token":"{token}"}}')
        with pytest.raises(ConnectionRefusedError, match="belongs to another program"):
            Loopback("shop.db.sock").connect(DEADLINE_S)
        with joined() as address:
            assert address["token"] != token
        impostor.shutdown()
    assert len(requests) == len(set(requests)) == 2
    assert all(request.startswith("/v1/proof/") and token not in request for request in requests)


@pytest.mark.parametrize("content", ["", "\0" * 90, '{"port":', '{"port":0,"token":"ab"}'])
def test_a_damaged_address_file_is_replaced(content: str) -> None:
    Path("shop.db.sock").write_text(content)
    with joined() as address:
        assert ask(address["url"], "/healthz", address["token"])[0] == 200


def test_an_unrelated_file_is_not_replaced() -> None:
    Path("shop.db.sock").write_text("my notes")
    with joined() as address:
        assert "error" in address
    assert Path("shop.db.sock").read_text() == "my notes"


def test_an_older_server_is_replaced(tmp_path: Path) -> None:
    older = ".".join("0" * len(number) for number in VERSION.split("."))
    program = Path(shutil.copy(SERVER, tmp_path))
    program.write_bytes(program.read_bytes().replace(f"{VERSION}\0".encode(), f"{older}\0".encode()))
    with joined(str(program)):
        assert App("shop.db").client.call("capabilities").body["version"] == VERSION


def test_a_python_worker_survives_the_death_of_its_server() -> None:
    app = App("shop.db")
    charges = []

    def kill_server() -> None:
        [pid] = server_pids()
        os.kill(pid, signal.SIGKILL)

    @app.task()
    def order(task: Task) -> str:
        task.step("charge", charges.append, 1)
        task.step("crash", kill_server)
        return "shipped"

    with app.worker() as worker:
        assert order.submit().result(timeout=DEADLINE_S) == "shipped"
        assert "#token=" in app.console_url()
        assert worker._leases._process and worker._leases._process.poll() is None
    assert charges == [1]


def test_the_server_stops_when_its_python_process_is_killed() -> None:
    code = "import flowfabric, os; a = flowfabric.App('shop.db'); list(a.runs()); os.kill(os.getpid(), 9)"
    assert subprocess.run([sys.executable, "-c", code], timeout=DEADLINE_S, check=False).returncode == -9
    assert Path("shop.db").exists()
    until(lambda: not server_pids())


CRASHING_WORKER = """
import time, flowfabric, flowfabric.runtime.liveness.leases
flowfabric.runtime.liveness.leases.find_interpreter = lambda: None  # no renewal process reports the crash
app = flowfabric.App("shop.db")

@app.task()
def order(task):
    print("started", flush=True)
    time.sleep(3600)

with app.worker(lease="1h"):
    order.options(key="order-1").run()
"""


def test_the_next_server_requeues_the_runs_of_a_dead_worker() -> None:
    with subprocess.Popen([sys.executable, "-c", CRASHING_WORKER], stdout=subprocess.PIPE) as worker:
        assert worker.stdout.readline() == b"started\n"
        servers = server_pids()
        for pid in servers:
            os.kill(pid, signal.SIGSTOP)  # otherwise, this server could notice the crash before it exits
        worker.kill()
    for pid in servers:
        os.kill(pid, signal.SIGKILL)
    until(lambda: not server_pids())
    app = App("shop.db")

    @app.task()
    def order(task: Task) -> str:
        return "shipped"

    with app.worker():
        assert order.options(key="order-1").submit().result(timeout=DEADLINE_S) == "shipped"
    until(lambda: "has exited; requeued 1 of its runs" in Path("shop.db.log").read_text())


def test_python_reports_the_errors_of_the_join() -> None:
    Path("shop.db").write_text("not a database" * 100)
    with pytest.raises(FlowFabricError, match="is not a SQLite database: use a different file name"):
        list(App("shop.db").runs())


def test_the_store_of_a_test_app() -> None:
    with contextlib.ExitStack() as opened:
        settings = {"FF_TEST_CLOCK": "5000", "FF_DEV_MODE": "1"}
        client = Client(opened.enter_context(contextlib.closing(Joined("memory:", settings))))
        assert client.call("server_time_ms").body["now_ms"] == 5000
        client.close()
    until(lambda: not os.path.exists(client.place.terms()["address_file"]))


@pytest.mark.parametrize(("back_end", "transport"), [("portable", "loopback TCP"), ("", "a Unix socket")])
def test_self_test(monkeypatch: pytest.MonkeyPatch, back_end: str, transport: str) -> None:
    monkeypatch.setenv("FF_OS_BACKEND", back_end)
    result = ff("doctor", "--self-test", "--json")
    checks = {check["name"]: check for check in json.loads(result.stdout)}
    assert list(checks) == ["syncing", "connection", "locking", "recovery"]
    assert {check["status"] for check in checks.values()} == {"ok"}, checks
    assert checks["connection"]["detail"].endswith(transport)
    assert (result.returncode, os.listdir()) == (0, [])


def test_self_test_fails_where_it_cannot_write() -> None:
    os.rmdir(os.getcwd())
    result = ff("doctor", "--self-test")
    assert result.returncode == 1 and "cannot create" in result.stdout
