"""What the logs and errors say about common mistakes and failures."""

import dataclasses
import datetime
import json
from collections.abc import Iterator, Sequence
from typing import Any, TypedDict

import pytest
from flowfabric import App, BadValue, FlowFabricError, RunFailed, Task, TestApp
from helpers import DEADLINE_S, log_of, until


@pytest.fixture(scope="module")
def app() -> Iterator[TestApp]:
    with TestApp(App("never-opened.db")) as test:
        yield test


@dataclasses.dataclass
class Event:
    page: str


class Row(TypedDict):
    page: str


def test_a_line_is_logged_again_after_continue_as_new(app: TestApp) -> None:
    @app.task
    def poll(task: Task, left: int) -> None:
        task.log("polling")
        task.sleep("pause", "1h")
        if left:
            task.continue_as_new(left - 1)

    run = poll.submit(2)
    app.advance("4h")
    run.result()
    assert log_of(app, run.id) == "polling\n" * 3


def test_a_failed_batch_logs_its_traceback_once(app: TestApp, caplog: pytest.LogCaptureFixture) -> None:
    @app.task(batch=4, retries=1)
    def flush(task: Task, numbers: list[int]) -> None:
        raise ValueError("poison")

    def tracebacks(outcome: str) -> list[bool]:
        return sorted(bool(record.exc_info) for record in caplog.records if outcome in record.getMessage())

    flush.submit_many(flush.call(number) for number in range(4))
    app.advance("1m")
    until(lambda: len(tracebacks("failed")) == 8)
    assert tracebacks("will be retried") == [False, False, False, True]
    assert tracebacks("permanently") == [True] * 4


@pytest.mark.parametrize("annotation", [Event, Row, int])
def test_a_batch_parameter_must_be_a_list(annotation: type) -> None:
    def write(task: Task, events: Any) -> None: ...

    write.__annotations__["events"] = annotation
    with pytest.raises(BadValue, match=rf"annotate it as list\[{annotation.__name__}\]"):
        App("never-opened.db").task(batch=2)(write).call({"page": "/"})


@pytest.mark.parametrize("annotation", [Any, object, list, Sequence, list[Row], Sequence[Row]])
def test_a_batch_parameter_can_be_any_kind_of_list(annotation: Any) -> None:
    def write(task: Task, events: Any) -> None: ...

    write.__annotations__["events"] = annotation
    assert App("never-opened.db").task(batch=2)(write).call({"page": "/"}).input == '{"page":"/"}'


def test_a_batch_task_can_use_type_aliases(app: TestApp) -> None:
    type Item = Event
    type Many[T] = list[T]

    @app.task(batch=2)
    def shout(task: Task, events: Many[Item]) -> Many[Item]:
        return [Event(event.page.upper()) for event in events]

    runs = shout.submit_many(shout.call(Event(page)) for page in "ab")
    assert [run.result(timeout=DEADLINE_S) for run in runs] == [Event("A"), Event("B")]
    assert app.client.request("GET", "/v1/tasks/shout")["input_schema"]["required"] == ["page"]


def test_an_input_is_checked_against_the_declared_parameters(app):
    @app.task
    def upload(task: Task, content: bytes, day: datetime.date | None = None) -> int:
        return len(content)

    assert upload.submit(b"abc").result(timeout=DEADLINE_S) == 3
    schema = app.client.request("GET", "/v1/tasks/upload")["input_schema"]
    assert schema["properties"]["content"] == {"type": "string", "contentEncoding": "base64"}
    body = {"task": "upload", "check_input": True, "input": {"content": "YWJj", "day": "2027-02-30"}}
    with pytest.raises(FlowFabricError, match="`day` must be a valid date or null"):
        app.client.request("POST", "/v1/runs", json.dumps(body).encode())


def test_a_timeout_in_place_of_the_signal_type_fails_the_run(app: TestApp) -> None:
    @app.task
    def wait(task: Task) -> None:
        task.signal("paid", "1h")

    with pytest.raises(RunFailed, match="pass timeout='1h'"):
        wait.submit().result(timeout=DEADLINE_S)


def test_an_option_passed_to_submit_points_to_options() -> None:
    @App("never-opened.db").task
    def index(task: Task, text: str) -> None: ...

    with pytest.raises(BadValue, match=r"use index\.options\(key=…\)\.submit"):
        index.submit("hello", key="doc-7")  # type: ignore[call-arg]
