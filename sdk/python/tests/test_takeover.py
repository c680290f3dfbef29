"""What a worker that begins does about the tasks of dead processes."""

import os
from pathlib import Path

import pytest
from flowfabric import App, takeover

TASKS = 7


@pytest.mark.parametrize("others", [0, takeover.FEW])
def test_more_than_a_page_of_them(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, others: int) -> None:
    monkeypatch.setattr(takeover, "PAGE", 2)
    app = App(tmp_path / "shop.db")
    work = app.task(name="work")(lambda task: "done")

    def claim(instance: str, count: int) -> None:
        terms = {"worker_id": "w", "worker_instance_id": instance, "lease_ttl_ms": 600_000}
        assert len(app.client.call("claim_tasks", lane_ids=["work"], max=count, **terms).body["tasks"]) == count

    held = work.submit()
    claim(takeover.instance_name(), 1)
    left = [work.submit() for _ in range(TASKS)]
    claim(f"{takeover.machine()}/{os.getpid()}/0/gone", TASKS)  # this id, but started at another time
    with app.worker(lanes=["work", *(f"other{i}" for i in range(others))]):
        assert [run.result("30s") for run in left] == ["done"] * TASKS
        assert held.state == "active"
