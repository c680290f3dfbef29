"""Habits from Celery get a message with the equivalent."""

import uuid

import pytest
from flowfabric import App, BadValue, FlowFabricError, RunFailed, TestApp


def test_each_error_names_the_equivalent():
    app = App("never-opened.db")
    add = app.task(name="add")(lambda task, x, y: x + y)
    taskless = app.task(name="taskless")(lambda x, y: x + y)
    send_sms = app.task(name="send-sms")(lambda task, number: None)
    mistakes = [
        (lambda: send_sms("555"), FlowFabricError, r"use \.run"),
        (lambda: add.options(share=uuid.uuid4()).submit(2, 3), BadValue, "share: expected a string"),
        (lambda: add.delay(2, 3), AttributeError, r"use \.submit"),
        (lambda: add.apply_async((2, 3), countdown=5), AttributeError, r"use \.options\(delay="),
        (lambda: add.submit(2, 3).get(), AttributeError, r"use \.result"),
        (lambda: app.task(bind=True), TypeError, "always the Task"),
        (lambda: app.task(base=object), TypeError, "decorator"),
        (lambda: app.task(max_retries=3), TypeError, r"task\(retries="),
        (lambda: add.options(countdown=5), TypeError, r"options\(delay="),
        (lambda: add.submit(2, 3, countdown=5), BadValue, r"options\(delay="),
        (lambda: taskless.submit(2, 3), BadValue, r"def taskless\(task, x, y\)"),
        (lambda: taskless.submit(x=2, y=3), BadValue, r"def taskless\(task, x, y\)"),
    ]
    with TestApp(app):
        for mistake, error_class, advice in mistakes:
            with pytest.raises(error_class, match=advice):
                mistake()


def test_a_missing_task_parameter_is_explained_although_the_arguments_fit():
    app = App("never-opened.db")
    add = app.task(name="add")(lambda x, y=2: x + y)
    with TestApp(app), pytest.raises(RunFailed, match=r"unsupported operand.*def add\(task, x, y\)"):
        add.run(1)


def test_the_programs_own_message_is_unchanged():
    app = App("never-opened.db")

    @app.task
    def close(context):
        raise TypeError("Task 7 is closed")

    with TestApp(app), pytest.raises(RunFailed) as failure:
        close.run()
    assert "not meant" not in str(failure.value)


def test_a_parameter_accepts_none_if_that_is_its_default():
    app = App("never-opened.db")

    @app.task
    def mail(task, user: int = None, bcc: list[str] = None, copies: int = 1):  # noqa: RUF013
        return [user, bcc, copies]

    with TestApp(app):
        assert mail.run(None, None, 2) == [None, None, 2]
        with pytest.raises(BadValue, match="copies"):
            mail.submit(copies=None)
