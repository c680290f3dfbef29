"""Exceptions as programs use them."""

import functools
import multiprocessing
import pickle
from concurrent.futures import ProcessPoolExecutor

import pytest
from flowfabric import App, BadValue, FlowFabricError, Task, errors
from flowfabric._codec.values import dump, load

EACH = [
    errors.RunNotFound("no such run", code="execution_not_found"),
    errors.AlreadyAnswered("too late", code="waitpoint_closed"),
    errors.DuplicateRun("the key is taken", "1.2"),
    errors.FlowFabricError("no", code="config", field="store", advice="give another"),
    errors.ServerAway("away", advice="start it"),
    errors.BadValue("cents", "no int"),
    errors.WouldChange("key", "would change", "use one type"),
    errors.RunFailed("0.1", "declined", category="ValueError"),
    errors.RunCancelled("0.1", "asked", code="run_cancelled"),
    errors.RunExpired("0.1", "late", code="run_expired"),
    errors.StepFailed("charge", "declined", "ValueError"),
    errors.BudgetExceeded("tokens", 11, 10),
    errors.DecryptionFailed("result", "no key", missing_key="k1"),
    errors.CancelAsked("asked"),
    errors.RequestRejected("add", "sold out"),
    errors.RequestUnanswered("the run has finished", code="request_unanswered"),
]


def raise_one(number: int) -> None:
    raise EACH[number]


def test_they_come_out_of_a_pool_of_processes_whole() -> None:
    kinds = {kind for kind in vars(errors).values() if isinstance(kind, type) and issubclass(kind, FlowFabricError)}
    assert kinds == set(map(type, EACH))
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
        for number, sent in enumerate(EACH):
            came = pool.submit(raise_one, number).exception(60)
            assert (type(came), str(came), vars(came)) == (type(sent), str(sent), vars(sent))


def test_a_bad_value_has_its_advice() -> None:
    with pytest.raises(BadValue) as caught:
        App("never-opened.db").task(timeout="soon")(lambda task: None)
    assert caught.value.advice.startswith('use a value such as "90s"')
    assert str(caught.value) == f"timeout: 'soon' is not a valid duration: {caught.value.advice}"
    with pytest.raises(BadValue) as caught:
        load(dump("seven", "cents"), int, "cents")
    assert caught.value.advice == "correct the value or its type annotation"


def test_slips_are_told_what_to_write(flowfabric_app: object) -> None:
    app = App("never-opened.db")

    @app.task()
    def greet(task: Task) -> None:
        pass

    run = greet.submit()
    run.result()
    slips = [
        (lambda: pickle.dumps(run), "run.id"),
        (lambda: pickle.dumps(greet.run), "a plain function"),
        (lambda: app.find(run), "run.id"),
        (lambda: app.find("nobody"), "ff list"),
        (lambda: greet.options(tags=["a"]), '{"shop"'),
        (lambda: greet.options(limits=3), '["openai"'),
        (lambda: run.cancel(ValueError()), "str("),
        (lambda: run.signal("late"), "run.result()"),
        (lambda: App(None), "shop.db"),
        (lambda: app.task(functools.partial(print)), "name="),
    ]
    for slip, words in slips:
        with pytest.raises(FlowFabricError) as caught:
            slip()
        assert words in caught.value.advice
