"""App with the URL of a real PostgreSQL or Valkey server, over TLS.

If FLOWFABRIC_WHEEL names a wheel, as in `./dev package`, the programs run in a new virtual environment that has only
that wheel.
"""

import os
import signal
import stat
import subprocess
import sys
import time
import urllib.parse
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from conftest import processes
from secure_databases import PASSWORD, SecureDatabase, secure_database

PROGRAM = """
import os, sys
from flowfabric import App, FlowFabricError

app = App(os.environ["STORE"])
app.client.patience_s = float(os.environ.get("PATIENCE_S", 30))

@app.task
def order(task, cents: int) -> str:
    return task.step("charge", "paid {}".format, cents)

try:
    if sys.argv[1] == "work":
        with app.worker():
            print("working", flush=True)
            sys.stdin.read()
    else:
        print(order.submit(int(sys.argv[1])).result(timeout=120))
except FlowFabricError as problem:
    print(type(problem).__name__, problem)
"""
ENCODED = urllib.parse.quote(PASSWORD, safe="")
URLS = {
    "postgres": [
        "postgresql+psycopg://app:{password}@{host}/postgres?sslmode=verify-full",
        "postgresql+asyncpg://app:{password}@{host}/postgres?ssl=require&prepared_statement_cache_size=0",
        "postgres://app:{password}@{host}/postgres?sslrootcert=system&channel_binding=require",
    ],
    "valkey": [
        "rediss://:{password}@{host}/0",
        "rediss://default:{password}@{host}?ssl_cert_reqs=CERT_NONE&decode_responses=True",
    ],
}

Launch = Callable[..., "subprocess.Popen[str]"]


@pytest.fixture(scope="module", params=URLS)
def kind(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def database(kind: str) -> Iterator[SecureDatabase]:
    with secure_database(kind) as started:
        yield started


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> tuple[str, dict[str, str]]:
    wheel = os.environ.get("FLOWFABRIC_WHEEL")
    if not wheel:
        return sys.executable, dict(os.environ)
    folder = tmp_path_factory.mktemp("venv")
    subprocess.run([sys.executable, "-m", "venv", folder], check=True)
    subprocess.run([folder / "bin/pip", "install", "--quiet", "--no-index", wheel], check=True, env={})
    return str(folder / "bin/python"), {"PATH": "", "FF_MODULE_DIR": str(folder)}  # no installed module can help


@pytest.fixture
def launch(python: tuple[str, dict[str, str]], database: SecureDatabase, tmp_path: Path) -> Iterator[Launch]:
    started: list[subprocess.Popen[str]] = []
    (tmp_path / "shop.py").write_text(PROGRAM)

    def run(
        url: str, argument: str, password: str = ENCODED, host: str = "localhost", **changes: str
    ) -> subprocess.Popen[str]:
        store = url.format(password=password, host=f"{host}:{database.port}")
        settings = {"STORE": store, "TMPDIR": str(tmp_path), "HOME": str(tmp_path)}
        environment = {**python[1], **settings, "SSL_CERT_FILE": str(database.certificate), **changes}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        started.append(subprocess.Popen([python[0], "shop.py", argument], cwd=tmp_path, env=environment, **pipes))
        return started[-1]

    yield run
    for process in started:
        with process:
            process.kill()
    deadline = time.monotonic() + 60
    while servers(tmp_path):
        assert time.monotonic() < deadline, "the embedded server has outlived its users"
        time.sleep(0.05)


def servers(folder: Path) -> list[int]:
    return processes("--users", f"unix:{folder}/")


def test_processes_share_one_server_and_the_password_stays_hidden(launch: Launch, kind: str, tmp_path: Path) -> None:
    worker = launch(URLS[kind][0], "work")
    submitters = [launch(URLS[kind][0], str(cents)) for cents in (1, 2)]
    assert [submitter.communicate()[0] for submitter in submitters] == ["paid 1\n", "paid 2\n"]
    assert len(servers(tmp_path)) == 1
    assert not processes("hunter2")
    [folder] = tmp_path.glob("flowfabric-*")
    assert stat.S_IMODE(folder.stat().st_mode) == 0o700
    files = [path for path in folder.iterdir() if path.is_file()]
    assert sorted(path.suffix for path in files) == ["", ".log", ".users"]
    assert not [path for path in files if b"hunter2" in path.read_bytes()]

    os.kill(servers(tmp_path)[0], signal.SIGKILL)  # the next call starts another one
    assert launch(URLS[kind][0], "3").communicate()[0] == "paid 3\n"
    assert worker.communicate()[0] == "working\n"


def test_every_form_of_url_connects(launch: Launch, kind: str) -> None:
    """Each URL gets a server of its own, as each machine does."""
    worker = launch(URLS[kind][0], "work")
    submitters = [launch(url, "3") for url in URLS[kind][1:]]
    assert {submitter.communicate()[0] for submitter in submitters} == {"paid 3\n"}
    assert worker.communicate()[0] == "working\n"


def test_what_cannot_connect_says_why(launch: Launch, kind: str, tmp_path: Path) -> None:
    url = URLS[kind][0]
    cases = [
        (launch(url, "1", password="hunter2-wrong"), ("password", "WRONGPASS")),
        (launch(url, "1", SSL_CERT_FILE=""), ("certificate",)),  # the system's roots do not include it
        (launch(url, "1", host="127.0.0.1"), ("does not match", "mismatch", "certificate")),
    ]
    for process, reasons in cases:
        output = process.communicate()[0]
        assert output.startswith("FlowFabricError cannot open "), output
        assert any(reason in output for reason in reasons), output
        assert "hunter2" not in output
    assert not [log for log in tmp_path.glob("flowfabric-*/*.log") if b"hunter2" in log.read_bytes()]


def test_a_database_that_is_down_is_retried(launch: Launch, kind: str, database: SecureDatabase) -> None:
    database.server.stop()
    try:
        worker = launch(URLS[kind][0], "work", PATIENCE_S="120")
        output = launch(URLS[kind][0], "1", PATIENCE_S="0").communicate()[0]
    finally:
        database.server.start()
    assert output.startswith("ServerAway cannot reach "), output
    assert "check that the database is running" in output
    assert launch(URLS[kind][0], "4").communicate()[0] == "paid 4\n"
    assert worker.communicate()[0] == "working\n"
