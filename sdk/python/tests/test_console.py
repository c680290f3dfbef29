"""The console of an embedded server."""

import json
import os
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, TestApp
from servers import FfServer, running

SHOP = 'from flowfabric import App\napp = App("shop.db")\napp.task(name="order")(lambda task: None)\n'


def fetch(url: str, path: str, token: str | None = None) -> Any:
    base, _, own_token = url.partition("/#token=")
    token = own_token if token is None else token
    request = urllib.request.Request(base + path, headers={"Authorization": f"Bearer {token}"} if token else {})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
        return response.read() if path == "/" else json.load(response)


def test_only_the_url_with_its_token_gets_in(tmp_path: Path) -> None:
    app = App(tmp_path / "shop.db")
    run = app.task(name="order")(lambda task: None).submit()
    url = app.console_url()
    assert url == App(tmp_path / "shop.db").console_url()
    assert b"<script" in fetch(url, "/", token="")
    assert [listed["id"] for listed in fetch(url, "/v1/runs")["runs"]] == [run.id]
    for path, token, status in [("/v1/runs", "", 401), ("/v1/overview", "0" * 64, 401), ("/metrics", "", 401)]:
        with pytest.raises(urllib.error.HTTPError) as caught:
            fetch(url, path, token)
        assert caught.value.code == status
    port = urllib.parse.urlsplit(url).port
    sockets = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    assert [row[1] for row in sockets if row[1].endswith(f":{port:04X}") and row[3] == "0A"] == [f"0100007F:{port:04X}"]
    assert url.partition("#token=")[2] not in (tmp_path / "shop.db.log").read_text()


def test_ff_open_links_to_the_console_of_the_app(tmp_path: Path) -> None:
    app = App(tmp_path / "shop.db")
    run = app.task(name="order")(lambda task: None).options(key="order-7").submit()
    ff = Path(os.environ["FLOWFABRIC_SERVER"]).with_name("ff")
    link = subprocess.check_output([ff, "open", "order-7", "--url", f"sqlite:{tmp_path}/shop.db"], timeout=120)
    assert link.decode() == f"{app.console_url()}&to=/runs/{run.id}\n"


def test_a_test_app_has_a_private_console(flowfabric_app: TestApp) -> None:
    assert fetch(flowfabric_app.console_url(), "/v1/token")["required"]


def test_a_server_has_its_own_console(tmp_path: Path) -> None:
    with running(FfServer("memory:", tmp_path / "log", {"FF_API_TOKEN": "t", "FF_SHUTDOWN_GRACE_MS": "0"})) as server:
        assert App(server.origin, token="t").console_url() == f"{server.origin}/"


def test_the_worker_command_and_ff_dev_print_the_same_url(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(SHOP)
    work = [sys.executable, "-m", "flowfabric", "work", "shop:app", "--console"]
    ff = Path(os.environ["FLOWFABRIC_SERVER"]).with_name("ff")
    with subprocess.Popen(work, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as worker:
        try:
            assert worker.stderr
            url = next(line for line in worker.stderr if "console: " in line).split()[-1]
            with subprocess.Popen([ff, "dev", "-f", "shop.db"], cwd=tmp_path, stdout=subprocess.PIPE, text=True) as dev:
                try:
                    assert dev.stdout
                    assert dev.stdout.readline() == f"FlowFabric is at {url}\n"
                    worker.terminate()
                    worker.wait()
                    assert fetch(url, "/v1/runs") == {"runs": []}  # ff dev keeps the server running
                finally:
                    dev.terminate()
            assert dev.returncode == 0
        finally:
            worker.terminate()
