"""The idempotency key of a signal, and the name that is recorded with an approval."""

import asyncio
import json
import os
import subprocess
from pathlib import Path

import pytest
from flowfabric import App, BadValue, Task


def test_signals_are_deduplicated_and_approvers_are_recorded(tmp_path: Path) -> None:
    app = App(tmp_path / "runs.db")

    @app.task
    def review(task: Task) -> list[object]:
        return [task.approval("legal", "Sign?"), task.approval("finance", "Pay?"), *task.signals("note", str)]

    run = review.submit()
    run.signal("note", "first", key="event-1")
    asyncio.run(run.asignal("note", "duplicate", key="event-1"))
    run.signal("note", "second", key="event-2")
    with pytest.raises(BadValue, match="key"):
        run.signal("note", "invalid", key="")
    with pytest.raises(BadValue, match="by"):
        run.reject("legal", by=7)  # type: ignore[arg-type]
    run.approve("legal", by="reviewer-1", comment="terms checked")
    asyncio.run(run.areject("finance", by="reviewer-2"))
    with app.worker():
        assert run.result(120) == [True, False, "first", "second"]

    ff = Path(os.environ["FLOWFABRIC_SERVER"]).with_name("ff")
    steps = subprocess.check_output([ff, "--url", f"sqlite:{tmp_path}/runs.db", "steps", run.id, "--json"])
    senders = {step["name"]: step["sender"] for step in json.loads(steps)}
    assert (senders["legal"], senders["finance"]) == ("reviewer-1", "reviewer-2")
    described = app.connect().request("GET", f"/v1/runs/{run.id}/steps")["steps"]
    assert {step["name"]: step["comment"] for step in described if "comment" in step} == {"legal": "terms checked"}
