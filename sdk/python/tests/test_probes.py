"""The probes of the worker command, read with `ff ready`. sdk/conformance/probe_rules.py covers each state."""

import socket
import subprocess
import sys
from pathlib import Path

import pytest
from flowfabric import App, FlowFabricError
from servers import FfServer, ff, free_port, is_listening, running, until

SHOP = """
import os
from flowfabric import App
app = App({url!r})

@app.task
def mail(task):
    if not os.path.exists("crashed"):
        os.mkdir("crashed")
        os._exit(1)
"""


def test_a_supervisor_is_ready_once_a_worker_has_registered(tmp_path: Path) -> None:
    server = FfServer(f"sqlite:{tmp_path}/shop.db", tmp_path / "server.log")
    address = f"127.0.0.1:{free_port()}"
    (tmp_path / "shop.py").write_text(SHOP.format(url=server.origin))
    log, probe = tmp_path / "worker.log", ("ready", "--url", f"http://{address}")
    assert ff(*probe).returncode == 5
    command = [sys.executable, "-m", "flowfabric", "work", "shop:app", "--processes=2", f"--health-addr={address}"]
    command += ["--queues=mail,mial"]
    with log.open("w") as output, subprocess.Popen(command, cwd=tmp_path, stderr=output) as supervisor:
        try:
            until(lambda: "waiting for the server" in log.read_text())
            result = ff(*probe, "--timeout=2m")
            assert result.returncode == 1 and "not ready: starting" in result.stderr
            assert "worker started" not in log.read_text()
            with running(server):
                until(lambda: log.read_text().count("mail (worker started)") == 2)
                assert "only from the queues: mail, mial" in log.read_text()
                until(lambda: ff(*probe).returncode == 0)
                assert ff("submit", "mail", "--url", server.origin).returncode == 0
                until(lambda: "not ready: starting" in ff(*probe).stderr, "the crash of one of the two processes")
                supervisor.terminate()
                assert supervisor.wait(120) == 0
        finally:
            supervisor.kill()


def test_a_worker_needs_a_free_address_and_releases_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    app = App(tmp_path / "shop.db")
    app.task(name="mail")(lambda task: None)
    for address in "9091", "127.0.0.1:0", "127.0.0.1:65536", "http://127.0.0.1:9091":
        with pytest.raises(FlowFabricError, match=f"health_addr: '{address}' is not a valid address"):
            app.worker(health_addr=address)
    port = free_port()
    monkeypatch.setenv("FF_WORKER_HEALTH_ADDR", f"127.0.0.1:{port}")
    with app.worker(), app.worker(health_addr="none"), socket.create_connection(("127.0.0.1", port)):
        until(lambda: ff("ready", "--url", f"http://127.0.0.1:{port}").returncode == 0)
        with pytest.raises(FlowFabricError, match="its own address"), app.worker():
            pass
    assert not is_listening(port)
