"""The test clock waits for a task that was defined after the worker had started."""

import threading
import time
from typing import Any

import pytest
from flowfabric import App, Task, TestApp
from flowfabric.runtime.protocol.link import Link


def test_advance_ignores_the_claim_that_the_worker_has_replaced(monkeypatch: pytest.MonkeyPatch) -> None:
    request = Link.request
    has_old_claim, has_new_claim = threading.Event(), threading.Event()

    def delay_claims(link: Link, name: str, body: Any, wait_ms: int = 0, *args: Any, **options: Any) -> Any:
        if name == "claim" and "late" in body["tasks"]:
            has_new_claim.set()
            time.sleep(0.5)  # gives the clock time to pass too early
        elif name == "claim" and wait_ms:
            link = kept_open  # as if the server had not noticed the hang-up yet
            has_old_claim.set()
            has_new_claim.wait(30)  # the old claim arrives after the registration
        return request(link, name, body, wait_ms, *args, **options)

    monkeypatch.setattr(Link, "request", delay_claims)
    with TestApp(App("never-opened.db")) as app:
        kept_open = Link(app.client.place)

        @app.task
        def early(task: Task) -> None: ...

        app.connect()
        assert has_old_claim.wait(30)

        @app.task
        def late(task: Task) -> None: ...

        app.connect()
        time.sleep(0.1)  # lets the old claim arrive
        run = late.submit()
        app.advance()
        kept_open.close()
        assert run.status == "completed"
