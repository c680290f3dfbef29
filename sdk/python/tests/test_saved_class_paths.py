"""Stored errors that name a class of the SDK by another path than that of its module."""

import importlib
import pickle

import pytest
from flowfabric import StepFailed
from flowfabric._agents.saved_errors import decode_error
from flowfabric.runtime.calls.task_calls import Withdrawn
from flowfabric.runtime.failures.cause import class_path, find_class, restore_cause
from flowfabric.runtime.failures.saved_paths import DEFINED_AT

# Release 0.6.0 saved these for a step, and for a tool of an agent.
STEP_ERROR = {
    "type": "Withdrawn",
    "message": "flowfabric.task_calls.Withdrawn: the wait was cancelled\n"
    'also: saved fields {"class": "flowfabric.task_calls.Withdrawn", "args": ["the wait was cancelled"]}',
    "original": {"type": "Withdrawn", "message": "the wait was cancelled"},
}
TOOL_ERROR = {
    "class": "flowfabric.task_calls.Withdrawn",
    "args": {"$type": "tuple", "value": ["the wait was cancelled"]},
    "attributes": {},
}


def test_a_saved_error_is_restored_with_its_class() -> None:
    failure = StepFailed.__new__(StepFailed)
    failure.step = "wait"
    for error in (restore_cause(failure, STEP_ERROR), decode_error(TOOL_ERROR)):
        assert (type(error), str(error)) == (Withdrawn, "the wait was cancelled")


@pytest.mark.parametrize("saved_path", DEFINED_AT)
def test_a_saved_path_gives_a_class_that_can_be_pickled(saved_path: str) -> None:
    importlib.import_module(DEFINED_AT[saved_path].rpartition(".")[0])
    kind = find_class(saved_path, object)
    assert kind is not None
    assert class_path(kind) == DEFINED_AT[saved_path]
    assert pickle.loads(pickle.dumps(kind)) is kind
