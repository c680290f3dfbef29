"""The example in the guides that needs FastAPI. test/docs/examples.py runs all the others."""

import json
import re
import socket
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest

pytest.importorskip("fastapi")  # libraries.py installs both and runs this file
pytest.importorskip("uvicorn")

GUIDE = Path(__file__).resolve().parents[3] / "doc/guides/workers.md"


def test_the_fastapi_example_of_the_workers_guide(tmp_path: Path) -> None:
    files = dict(re.findall(r"```python\n# (\w+\.py)\n(.*?)```", GUIDE.read_text(), re.DOTALL))
    for name in ("shop.py", "web.py"):
        (tmp_path / name).write_text(files[name])
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/receipts"
        command = [sys.executable, "-m", "uvicorn", "web:web", "--fd", str(listener.fileno())]
        with subprocess.Popen(command, cwd=tmp_path, pass_fds=[listener.fileno()]) as server:
            try:
                with urllib.request.urlopen(f"{url}?email=a@example.com", data=b"", timeout=120) as response:
                    run_id = json.load(response)["run"]
                with urllib.request.urlopen(f"{url}/{run_id}", timeout=120) as response:
                    assert json.load(response) == {"result": "sent a receipt to a@example.com"}
            finally:
                server.terminate()
