"""Decides whether a cancellation request interrupts a step that outlasts the worker's grace period.

Release 0.2.0 promised to let the step finish, and 0.3.0 promised to interrupt it. A task gets the later behavior only
if it uses an option that 0.2.0 lacked.
"""

import ast
import inspect
from collections.abc import Callable

from ..._definition.definition import Definition

STEP_OPTIONS = ("cleanup", "at_most_once")


def allows_interruption(definition: Definition) -> bool:
    return bool(
        definition.cancellation
        or definition.is_isolated
        or definition.failure_handler
        or definition.cancel_on
        or definition.on
        or definition.limit_by
        or not definition.history
        or has_step_option(definition.signature.function)
    )


def has_step_option(function: Callable[..., object]) -> bool:
    """Reads the source, because a task usually passes `cleanup` only after it has received the request."""
    try:
        source = inspect.getsource(function)
        tree = ast.parse(f"if True:\n{source}" if source[:1].isspace() else source)
    except Exception:  # the file is missing or has changed
        return False
    return any(
        keyword.arg in STEP_OPTIONS
        for node in ast.walk(tree)
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr == "options"
        for keyword in node.keywords
    )
