"""The examples in the guides that need FastAPI. test/docs/examples.py runs all the others."""

import base64
import contextlib
import datetime
import json
import re
import runpy
import socket
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, TestApp

pytest.importorskip("fastapi")  # libraries.py installs both and runs this file
pytest.importorskip("uvicorn")

GUIDES = Path(__file__).resolve().parents[3] / "doc/guides"


@contextlib.contextmanager
def serving(guide: str, application: str, folder: Path) -> Iterator[str]:
    for name, text in re.findall(r"```python\n# (\w+\.py)\n(.*?)```", (GUIDES / guide).read_text(), re.DOTALL):
        (folder / name).write_text(text)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [sys.executable, "-m", "uvicorn", application, "--fd", str(listener.fileno())]
        with subprocess.Popen(command, cwd=folder, pass_fds=[listener.fileno()]) as server:
            try:
                yield f"http://127.0.0.1:{listener.getsockname()[1]}"
            finally:
                server.terminate()


def fetch(url: str, body: bytes | None = None) -> Any:
    with urllib.request.urlopen(url, data=body, timeout=120) as response:
        return json.load(response)


def test_the_fastapi_example_of_the_web_services_guide(tmp_path: Path) -> None:
    with serving("web-services.md", "api:api", tmp_path) as url:
        run_id = fetch(f"{url}/users/ann/reports/2030-01", b"")["run"]
        report = fetch(f"{url}/users/ann/reports/2030-01")
        assert (report["id"], report["tags"]) == (run_id, {"user": "ann"})
        with pytest.raises(urllib.error.HTTPError, match="404"):
            fetch(f"{url}/users/bob/reports/2030-01")


def test_the_webhooks_guide(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    secret = base64.b64encode(b"the secret of this test").decode()
    sender = pytest.importorskip("standardwebhooks").Webhook(secret)
    monkeypatch.setenv("WEBHOOK_SECRET", secret)
    monkeypatch.chdir(tmp_path)
    signup = json.dumps({"type": "customer.created", "data": {"email": "ann@example.com"}})
    payment = json.dumps({"type": "payment.succeeded", "data": {"order": "order-7", "cents": 4200}})

    def deliver(url: str, delivery_id: str, body: str, signed: str = "") -> None:
        now = datetime.datetime.now(datetime.UTC)
        headers = {"webhook-id": delivery_id, "webhook-timestamp": str(int(now.timestamp()))}
        headers["webhook-signature"] = sender.sign(delivery_id, now, signed or body)
        urllib.request.urlopen(urllib.request.Request(f"{url}/webhooks", body.encode(), headers), timeout=120).close()

    store = App("hooks.db")
    with serving("unique-runs.md", "hooks:api", tmp_path) as url:
        with pytest.raises(urllib.error.HTTPError, match="400"):
            deliver(url, "altered", signup, signed=payment)
        for _ in range(2):  # the second time, both runs have finished
            deliver(url, "first", signup)
            deliver(url, "second", payment)
            assert sorted(str(run.result(120)) for run in store.runs()) == ["4200", "None"]

        outgoing = runpy.run_path("notify.py")
        with TestApp(outgoing["app"]):
            outgoing["notify"].submit(f"{url}/webhooks", signup).result(120)
        assert len(list(store.runs(task="welcome"))) == 2
