"""The examples run, and print what they are meant to."""

import re
import runpy
import subprocess
import sys
import types
from pathlib import Path
from typing import Any

import pytest
from flowfabric import TestApp

EXAMPLES = Path(__file__).parent.parent / "examples"
RUN_WARNING = re.compile(r"^run \S+( of task \S+)?: ", re.MULTILINE)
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
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert not RUN_WARNING.search(done.stderr)
    assert done.stdout.splitlines()[-1] == LAST_LINE[name]


@pytest.mark.parametrize("ending", ["timeout", "request", "cancel"])
def test_a_refunded_order_is_charged_again_without_undo_warnings(
    ending: str, flowfabric_app: TestApp, capsys: pytest.CaptureFixture[str]
) -> None:
    program = runpy.run_path(str(EXAMPLES / "order.py"))
    run = program["order"].submit("visa", 100)
    flowfabric_app.advance()
    if ending != "timeout":
        run.cancel("not needed", ask=ending == "request")
    flowfabric_app.advance("14d" if ending == "timeout" else "1s")
    assert not run.describe().warnings
    is_dismissed = ending != "timeout"  # the example is strict
    expected = ["dismissed_run"] if is_dismissed else []
    assert [warning.code for warning in run.preview_retry().warnings] == expected

    run.retry(force=is_dismissed)
    run.signal("shipped", program["Shipment"]("42"))
    assert run.result() == "shipped"
    assert [warning.code for warning in run.describe().warnings] == expected
    first_charge, refund, second_charge, _ = capsys.readouterr().out.splitlines()
    assert refund == "refunded receipt 7"
    assert first_charge != second_charge  # in their idempotency keys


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
