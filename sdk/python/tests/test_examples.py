"""The examples run, and print what they are meant to."""

import runpy
import subprocess
import sys
import types
from pathlib import Path
from typing import Any

import pytest
from flowfabric import TestApp

EXAMPLES = Path(__file__).parent.parent / "examples"
LAST_LINE = {
    "agent": "Done: bought the first one, for 200",
    "imports": "5000 customers",
    "nightly": "17 orders, 2 refunds",
    "order": "shipped",
    "pipeline": "6000 words",
    "primes": "7837 primes",
    "prices": "south is cheapest; 1 request to north",
    "release": "published image 1.4",
    "signup": "True False",
    "subscription": "ended after 13 months",
}


@pytest.mark.parametrize("name", sorted(LAST_LINE))
def test_programs(name: str, tmp_path: Path) -> None:
    command = [sys.executable, str(EXAMPLES / f"{name}.py")]
    done = subprocess.run(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True, check=True)
    assert done.stdout.splitlines()[-1] == LAST_LINE[name]


def test_all_are_run() -> None:
    assert {path.stem for path in EXAMPLES.glob("*.py")} == {*LAST_LINE, "webhooks"}


class Web:
    """What the example needs of FastAPI: decorators that leave functions as they are."""

    def __init__(self, lifespan: Any) -> None: ...

    def post(self, path: str) -> Any:
        return lambda function: function

    get = post


def test_webhooks(flowfabric_app: TestApp, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "fastapi", types.SimpleNamespace(FastAPI=Web))  # type: ignore[arg-type]
    program = runpy.run_path(str(EXAMPLES / "webhooks.py"))
    assert program["receive_payment"]("p-1", 50) == program["receive_payment"]("p-1", 50)
    assert program["paid"].find("p-1").result() == "50 cents are in the books"
    program["receive_payment"]("p-2", 100_000)
    program["answer"]("p-2", False)
    assert program["paid"].find("p-2").result() == "rejected"
