"""Tokens that may do only a part."""

import hashlib
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from flowfabric import App, FlowFabricError, RunFailed, Task
from flowfabric._transport.responses import error_of
from flowfabric.runtime import renewer
from flowfabric.runtime.liveness.running_steps import ENTRY_BYTES
from servers import FfServer, running


def token_for(scopes: str) -> str:
    return f"a-token-of-these-tests-for-{scopes}"


@pytest.fixture
def url(tmp_path: Path) -> Iterator[str]:
    hashes = [f"{one}:{hashlib.sha256(token_for(one).encode()).hexdigest()}" for one in ("work", "read+submit")]
    settings = {"FF_API_TOKEN_HASHES": ",".join(hashes), "FF_SHUTDOWN_GRACE_MS": "300"}
    with running(FfServer("memory:", tmp_path / "log", settings)) as server:
        yield server.origin


@pytest.mark.parametrize("in_step", [False, True])
def test_a_worker_that_may_not_read_tells_failures(url: str, in_step: bool) -> None:
    tries = []

    def fails() -> None:
        tries.append("try")
        raise ValueError("no luck")

    def flaky(task: Task) -> None:
        task.step("s", fails) if in_step else fails()

    works, submits = App(url, token=token_for("work")), App(url, token=token_for("read+submit"))
    works.task(retries=1)(flaky)
    with works.worker(lease="10m"), pytest.raises(RunFailed, match="no luck"):
        submits.task(retries=1)(flaky).submit().result("30s")
    assert len(tries) == 2


def test_a_token_that_may_not_is_told(url: str) -> None:
    with pytest.raises(FlowFabricError, match=r"submit.*pass a token= with the required scope"):
        App(url, token=token_for("work")).task(name="t")(lambda task: None).submit()


def test_a_limit_of_the_token_is_not_blamed_on_scopes() -> None:
    problem = error_of({"code": "forbidden", "detail": 'token:billing may not use the task "mail.send"'}, 403)
    assert "mail.send" in str(problem)
    assert "scope" not in str(problem)


@pytest.mark.parametrize("status", [401, 403])
def test_heartbeats_back_off_while_the_token_is_rejected(status: int, monkeypatch: pytest.MonkeyPatch) -> None:
    statuses = [*[status] * 6, 200, status, 503, 503, 200]
    clock, sent_at = [0.0], []

    def send_heartbeat(steps: object) -> None:
        sent_at.append(clock[0])
        if (problem_status := statuses.pop(0)) != 200:
            problem = error_of({}, problem_status)
            problem._status = problem_status
            raise problem

    def sleep(seconds: float) -> bool:
        clock[0] += seconds
        return bool(statuses)

    monkeypatch.setattr(renewer, "time", SimpleNamespace(monotonic=lambda: clock[0]))
    sender = object.__new__(renewer.Renewer)
    vars(sender).update(_interval_s=5, _table=bytes(2 * ENTRY_BYTES), _reported=set(), _send_heartbeat=send_heartbeat)
    sender.renew(sleep)
    delays = [round(sent_at[i + 1] - sent_at[i], 3) for i in range(len(sent_at) - 1)]
    assert delays == [0.2, 0.4, 0.8, 1.6, 3.2, 5, 5, 0.2, 0.1, 0.1]
