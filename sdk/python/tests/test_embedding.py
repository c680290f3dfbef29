"""The embedded server and the worker in processes that are not a plain `python`."""

import socket
from pathlib import Path

import pytest
from conftest import Start, server_of
from flowfabric import App


def test_the_server_does_not_inherit_telemetry_or_service_settings(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind("")  # an unused abstract address
        manager.setblocking(False)
        withheld = {
            "NOTIFY_SOCKET": "@" + manager.getsockname()[1:].decode(),
            "WATCHDOG_USEC": "1000000",
            "LISTEN_FDS": "1",
            "OTEL_EXPORTER_OTLP_PROTOCOL": "grpc",
            "OTEL_TRACES_SAMPLER": "xray",
        }
        for name, value in {**withheld, "FF_RETENTION_MS": "5000"}.items():
            monkeypatch.setenv(name, value)
        App(tmp_path / "shop.db").task(name="order")(lambda task: None).submit()
        with pytest.raises(BlockingIOError):
            manager.recv(100)
    environment = Path(f"/proc/{server_of(tmp_path)}/environ").read_text().split("\0")
    assert {entry.partition("=")[0] for entry in environment} & {*withheld, "FF_RETENTION_MS"} == {"FF_RETENTION_MS"}


OUTLASTS_ITS_LEASE = """
import os, sys, time
sys.executable = os.path.abspath("uwsgi_python3")
{setup}
from flowfabric import App
app = App("shop.db")

@app.task
def slow(task):
    task.step("outlast", time.sleep, 13)
    return task.attempt

with app.worker(lease="12s"):
    print(slow.submit().result(timeout=120))
"""


@pytest.mark.parametrize("setup", ["", "sys.frozen = True"], ids=["uwsgi", "no interpreter"])
def test_sys_executable_is_not_python(start: Start, tmp_path: Path, setup: str) -> None:
    program = tmp_path / "uwsgi_python3"
    program.write_text('#!/bin/sh\ntouch "$0.started"\nexit 1\n')
    program.chmod(0o755)
    assert start(OUTLASTS_ITS_LEASE.format(setup=setup)).communicate()[0] == "0\n"
    assert not (tmp_path / "uwsgi_python3.started").exists()


def test_the_server_is_not_a_child_of_the_application(start: Start) -> None:
    program = """
import os
from flowfabric import App
App("shop.db").task(name="order")(lambda task: None).submit()
try:
    os.waitpid(-1, os.WNOHANG)
except ChildProcessError:
    print("no children")
"""
    assert start(program).communicate()[0] == "no children\n"


def test_sigterm_stops_the_worker_whichever_thread_receives_it(start: Start) -> None:
    program = """
import signal, threading
from flowfabric import App
app = App("shop.db")
app.task(name="order")(lambda task: None)
with app.worker() as worker:
    threading.Timer(0.5, lambda: signal.pthread_kill(threading.get_ident(), signal.SIGTERM)).start()
    print(worker.wait())
"""
    assert start(program).communicate(timeout=30)[0] == "True\n"


def test_a_daemon_keeps_the_files_that_reuse_closed_descriptors(start: Start) -> None:
    program = """
import os, time
from flowfabric import App
app = App("shop.db")
app.count_runs()
app.client.close()
os.closerange(3, 100)
files = [os.open("own", os.O_CREAT) for _ in range(8)]
while os.path.exists("shop.db.sock"):
    time.sleep(0.01)
app.count_runs()
print(all(os.path.samestat(os.fstat(file), os.stat("own")) for file in files))
"""
    assert start(program).communicate()[0] == "True\n"
