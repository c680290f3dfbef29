"""Turns a run's input into the arguments of its task function."""

from typing import Any

from ..._codec.decode import UnknownFields, unknown_fields
from ..._definition.definition import Definition
from ...errors import BadValue
from ...failed_run import attach_steps
from ..machine.invocation import Invocation

Arguments = tuple[tuple[Any, ...], dict[str, Any]]


def decode_input(run: Invocation, definition: Definition) -> Arguments:
    """Only the current definition may ignore an event's new fields. An outdated one leaves the run for it."""
    claim = run.claim
    current = claim.get("current_definition")
    if current and current != definition.hash() and (claim.get("from_event") or claim.get("definition") == current):
        arguments = decode_with("reject", run, definition)
    else:
        try:
            arguments = definition.signature.unpack(run.read_input())
        except BadValue:
            if not (current and claim.get("from_event")):
                raise
            arguments = decode_with("ignore", run, definition)
    if run.failed_steps:
        attach_steps(arguments[0][0], run.failed_steps)
    return arguments


def decode_with(rule: UnknownFields, run: Invocation, definition: Definition) -> Arguments:
    token = unknown_fields.set(rule)
    try:
        return definition.signature.unpack(run.read_input())
    finally:
        unknown_fields.reset(token)
