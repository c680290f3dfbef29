"""Decrypts the parts of the server's responses. No function changes its argument."""

import contextlib
import re
from collections.abc import Iterator
from typing import Any

from ..errors import DecryptionFailed
from .keyring import Keyring

Fields = dict[str, Any]

CLASS_NAME = r"(?![0-9])(?:[\w<>.]*\.)?([\w<>]+)(?:: |(?=\n)|\Z)"
STACK_START = r'\n(?:  File "|    at |caused by: |while handling: |also: )'
REJECTED = "Rejected: "


def decrypt_input(keys: Keyring, task: str, value: Any) -> Any:
    """Decrypt a run's input. The server composes that of a failure handler from the failed run's values."""
    if not (task.endswith(".after_failure") and isinstance(value, dict) and isinstance(value.get("message"), str)):
        return keys.decrypt(value, "input")
    failure = {**value, "input": None}
    with ignoring_damage():
        error = decrypt_error(keys, {"type": value.get("error_type"), "message": value["message"]})
        if original := error.get("original"):
            failure |= {"error_type": original["type"], "message": original["message"]}
    with ignoring_damage():
        failure["input"] = keys.decrypt(value.get("input"), "input")
    return failure


@contextlib.contextmanager
def ignoring_damage() -> Iterator[None]:
    """A damaged value may be why a run has failed, and must not stop its failure handler."""
    try:
        yield
    except DecryptionFailed as problem:
        if problem.missing_key:
            raise


def decrypt_step(keys: Keyring, step: Fields, field: str = "value") -> Fields:
    """Decrypt the value and the error of a step. `field` is the name of its value."""
    if "error" in step:
        step = {**step, "error": decrypt_error(keys, step["error"])}
    if "value_types" in step:
        step = {**step, "value_types": keys.decrypt(step["value_types"], f"step {step['name']}")}
    if field not in step:
        return step
    name, stored = step["name"], step[field]
    value: Any
    if isinstance(stored, list) and name.startswith("signals "):
        value = [keys.decrypt(signal, f"step {name}") for signal in stored]
    elif isinstance(stored, str) and name.startswith("reply ") and stored.startswith(REJECTED):
        value = REJECTED + keys.decrypt_text(stored.removeprefix(REJECTED), f"step {name}")
    else:
        value = keys.decrypt(stored, f"step {name}")
    return step if value is stored else {**step, field: value}


def decrypt_error(keys: Keyring, error: Fields) -> Fields:
    """Decrypt an error, and add the field `original`, which the server derives only from a plain message."""
    stored = error.get("message", "")
    message = keys.decrypt_text(stored, "error")
    if message != stored:
        error = {**error, "message": message, "original": find_original(error.get("type", ""), message)}
    return {**error, "details": keys.decrypt(error["details"], "error")} if "details" in error else error


def decrypt_description(keys: Keyring, run: Fields) -> Fields:
    """Decrypt a run's error if possible. Reading the status needs no key."""
    try:
        return {**run, "error": decrypt_error(keys, run["error"])} if "error" in run else run
    except DecryptionFailed as problem:
        return {**run, "error": {"type": run["error"].get("type", ""), "message": str(problem)}}


def find_original(kind: str, message: str) -> Fields:
    """Remove the class name, the stack trace and the parents' prefixes, like src/op/child/original_error.c."""
    if (outer := re.match(CLASS_NAME, message)) and outer[1] == kind:
        message = message[outer.end() :]
        while kind == "StepFailed" and (inner := re.match(f".*?: {CLASS_NAME}", message)):
            kind, message = inner[1], message[inner.end() :]
    return {"type": kind, "message": re.split(STACK_START, message, maxsplit=1)[0]}
