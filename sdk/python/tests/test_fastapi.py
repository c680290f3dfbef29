"""The example of webhooks under uvicorn, as its first lines say to run it."""

import json
import signal
import socket
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("fastapi")
pytest.importorskip("uvicorn")

EXAMPLES = Path(__file__).parent.parent / "examples"


class Web:
    """The socket outlives each server, so a request waits for the next one."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.start()

    def start(self) -> None:
        fd = self.socket.fileno()
        command = [sys.executable, "-m", "uvicorn", "webhooks:web", "--app-dir", str(EXAMPLES), "--fd", str(fd)]
        self.process = subprocess.Popen(command, cwd=self.folder, pass_fds=[fd], stderr=subprocess.PIPE, text=True)

    def end(self, how: signal.Signals) -> str:
        self.process.send_signal(how)
        return self.process.communicate(timeout=120)[1]

    def ask(self, method: str, path: str) -> Any:
        request = urllib.request.Request(f"http://127.0.0.1:{self.socket.getsockname()[1]}{path}", method=method)
        with urllib.request.urlopen(request, timeout=120) as answer:
            return json.load(answer)


@pytest.fixture
def web(tmp_path: Path) -> Iterator[Web]:
    web = Web(tmp_path)
    yield web
    web.process.kill()
    web.process.wait()
    web.socket.close()


def test_a_hook_sent_twice_is_one_run(web: Web) -> None:
    assert web.ask("POST", "/paid/p-1?cents=50") == web.ask("POST", "/paid/p-1?cents=50")
    assert web.ask("GET", "/paid/p-1") == {"result": "50 cents are in the books"}
    said = web.end(signal.SIGTERM)
    assert "Application shutdown complete" in said
    assert "Traceback" not in said


def test_a_question_outlives_the_web_server(web: Web) -> None:
    web.ask("POST", "/paid/p-2?cents=100000")
    web.end(signal.SIGTERM)
    web.start()
    web.ask("POST", "/paid/p-2/answer?right=false")
    assert web.ask("GET", "/paid/p-2") == {"result": "rejected"}
