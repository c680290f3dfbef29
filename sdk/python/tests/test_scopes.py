"""Tokens that may do only a part."""

import hashlib
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from flowfabric import App, FlowFabricError, RunFailed, Task
from flowfabric._embedded.embedded import start, use


def token_for(scopes: str) -> str:
    return f"a-token-of-these-tests-for-{scopes}"


@pytest.fixture
def url(tmp_path: Path) -> Iterator[str]:
    users = use(tmp_path / "users")
    hashes = [f"{one}:{hashlib.sha256(token_for(one).encode()).hexdigest()}" for one in ("work", "read+submit")]
    settings = {"FF_API_TOKEN_HASHES": ",".join(hashes)}
    yield f"http://127.0.0.1:{start('memory:', tmp_path / 'users', tmp_path / 'log', '127.0.0.1:0', settings)}"
    os.close(users)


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
