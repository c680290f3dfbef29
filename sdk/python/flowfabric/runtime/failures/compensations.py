"""Finds the steps that a task function ran while it handled the error that then failed its attempt.

Such a step may have undone an earlier one. The error may not recur, so a retry could continue without that effect.
"""

from collections.abc import Iterable, Iterator, Mapping

from ...errors import StepFailed
from ..machine.history import Fields, Step, StepId
from .failure import members_of, timed_out_wait


def compensation_fields(
    problem: BaseException, handlers: Iterable[tuple[BaseException, Iterable[StepId]]], steps: Mapping[StepId, Step]
) -> Fields:
    """`handlers` has each handled error with steps that started in its handler."""
    causes = {id(error) for error in errors_behind(problem)}
    step_ids = {
        step_id: None
        for handled, started in handlers
        if any(id(member) in causes for member in members_of(handled))
        for step_id in started
        if step_id in steps
    }
    return {"compensations": [{"name": name, "key": key} for name, key in step_ids]} if step_ids else {}


def errors_behind(problem: BaseException) -> Iterator[BaseException]:
    """A saved error leads every attempt into the same handler, so another error in that handler is safe to retry."""
    unvisited, seen = members_of(problem), set[int]()
    while unvisited:
        error = unvisited.pop()
        if id(error) in seen:
            continue
        seen.add(id(error))
        yield error
        if error.__cause__:
            unvisited += members_of(error.__cause__)
        if error.__context__:
            unvisited += [member for member in members_of(error.__context__) if not is_saved(member)]


def is_saved(error: BaseException) -> bool:
    return isinstance(error, StepFailed) or timed_out_wait(error) is not None
