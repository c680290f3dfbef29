"""A bad item, value or branch fails only its own work."""

import asyncio
import json
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from flowfabric import App, AsyncTask, NonRetryable, RetryAfter, RunFailed, Task
from flowfabric._codec.deep_json import parse_without_recursion
from flowfabric.runtime.machine.invocation import Invocation
from flowfabric.runtime.protocol.link import Link
from helpers import DEADLINE_S, until

DEPTH = 200_000


@pytest.fixture
def app(tmp_path: Path) -> App:
    return App(tmp_path / "app.db")


@pytest.fixture
def failing(monkeypatch: pytest.MonkeyPatch) -> threading.Event:
    """Set once the worker has seen an exception leave a task function."""
    event, drain = threading.Event(), Invocation.drain
    monkeypatch.setattr(Invocation, "drain", lambda run: event.set() or drain(run))
    return event


@pytest.mark.parametrize(("retries", "failed"), [(9, 1), (0, 4)])
def test_a_permanent_error_is_final_for_an_item_that_ran_alone(app: App, retries: int, failed: int) -> None:
    seen = []

    @app.task(batch=4, batch_wait="1h", retries=retries, backoff=["1ms"])
    def parse(task: Task, items: list[int]) -> None:
        if 2 in items:
            seen.append(len(items))
            raise NonRetryable("bad item")

    runs = parse.submit_many(map(parse.call, range(4)))
    with app.worker():
        until(lambda: all(run.status in ("completed", "failed") for run in runs))
    assert [run.status for run in runs].count("failed") == failed
    assert (seen[0], seen[-1], seen.count(failed)) == (4, failed, 1)


def test_retry_after_keeps_a_batch_together(app: App) -> None:
    sizes = []

    @app.task(batch=40, batch_wait="1h", retries=2)
    def send(task: Task, items: list[int]) -> None:
        sizes.append(len(items))
        if task.attempt == 0:
            raise RetryAfter(0)

    runs = send.submit_many(map(send.call, range(40)))
    with app.worker():
        for run in runs:
            run.result(DEADLINE_S)
    assert sizes == [40, 40]


def test_a_task_that_becomes_a_batch_task_reads_its_queued_runs(app: App) -> None:
    queued = app.remote("double").submit(number=4)

    @app.task(batch=2, batch_wait=0)
    def double(task: Task, numbers: list[int]) -> list[int]:
        return [2 * number for number in numbers]

    with app.worker():
        assert queued.result(DEADLINE_S) == 8


def test_deeply_nested_values_do_not_stop_the_worker(app: App) -> None:
    @app.task
    def count(task: Task, number: int) -> int:
        return number + len(task.signal("extra"))

    body = '{"task":"count","input":{"number":' + "[" * DEPTH + "]" * DEPTH + "}}"
    deep = app.find(app.client.request("POST", "/v1/runs", body.encode())["id"])
    other = count.submit(1)
    app.client.request("POST", f"/v1/runs/{other.id}/signals/extra", b"[" * 2000 + b"]" * 2000)
    with app.worker():
        with pytest.raises(RunFailed, match="a deeply nested value is not a valid int"):
            deep.result(DEADLINE_S)
        assert other.result(DEADLINE_S) == 2


def test_the_parser_for_deep_values_agrees_with_json() -> None:
    text = ' {"a": [1, -2.5e3, {"]": "\\"[,:"}, [], {}], "b": null, "": true} '
    assert parse_without_recursion(text, json.JSONDecoder()) == json.loads(text)
    for broken in "[[1]", "[1]]", '{"a"}', "[x]", "":
        with pytest.raises(ValueError):
            parse_without_recursion(broken, json.JSONDecoder())


@pytest.mark.parametrize("route", ["claim", "commands", "events"])
def test_a_worker_thread_recovers_from_an_unexpected_error(
    app: App, monkeypatch: pytest.MonkeyPatch, route: str
) -> None:
    request, errors = Link.request, [MemoryError()]

    def fail_once(link: Link, name: str, *args: Any, **options: Any) -> Any:
        if name == route and errors:
            raise errors.pop()
        return request(link, name, *args, **options)

    @app.task
    async def nap(task: AsyncTask) -> None:
        woken = asyncio.Event()
        busy = asyncio.ensure_future(task.step("busy", woken.wait))
        await task.sleep("nap", "10ms")  # only an event can end it, because the step keeps the run from suspending
        woken.set()
        await busy

    monkeypatch.setattr(Link, "request", fail_once)
    with app.worker(concurrency=1, lease="3s"):
        nap.submit().result(DEADLINE_S)
    assert not errors


@pytest.mark.parametrize(("grace", "saved"), [("1h", True), ("10ms", False)])
def test_a_step_on_another_thread_has_the_grace_period(
    app: App, failing: threading.Event, grace: str, saved: bool
) -> None:
    started, finished, pool = threading.Event(), threading.Event(), ThreadPoolExecutor()

    @app.task
    def order(task: Task) -> None:
        pool.submit(task.step, "charge", lambda: started.set() or (failing if saved else finished).wait(DEADLINE_S))
        started.wait(DEADLINE_S)
        raise ValueError

    with pool, app.worker(grace=grace):
        run = order.submit()
        with pytest.raises(RunFailed):
            run.result(DEADLINE_S)
        statuses = [step.status for step in run.steps()]
        finished.set()
    assert statuses == ["completed" if saved else "interrupted"]
