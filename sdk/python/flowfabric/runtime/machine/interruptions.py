"""The operations that a failing TaskGroup has cancelled.

Withdrawing a step is permanent, and the next attempt needs these steps. They are therefore withdrawn only once the
function has continued in spite of the error, or if leaving them open would do harm.
"""

from collections.abc import Callable, Collection

from .operations import Operation


class Interruptions:
    def __init__(self) -> None:
        self._operations: list[Operation] = []
        self._bystanders: set[object] = set()  # branches whose progress says nothing about the error
        self._is_final = False

    def add(self, operation: Operation, pending: Collection[Operation], is_final: bool) -> None:
        """`is_final` means that no automatic retry can follow the error."""
        self._operations.append(operation)
        self._bystanders = {other.branch for other in pending}
        self._is_final = is_final

    def take_before(self, opened: Operation, is_handling_error: bool) -> list[Operation]:
        """An open wait would take the signal that a new operation is meant to get."""
        if not is_handling_error and opened.branch not in self._bystanders:
            return self._take(lambda _operation: True)
        return self._take(lambda one: one.kind == "signal" and competes_with(one, opened))

    def take_before_suspending(self) -> list[Operation]:
        """An approval that no attempt will wait for must not stay open for as long as the error is handled."""
        return self._take(lambda _operation: self._is_final)

    def take_signal_waits(self) -> list[Operation]:
        return self._take(lambda operation: operation.kind == "signal")

    def _take(self, is_due: Callable[[Operation], bool]) -> list[Operation]:
        due = list(filter(is_due, self._operations))
        self._operations = [operation for operation in self._operations if not is_due(operation)]
        return due


def competes_with(wait: Operation, opened: Operation) -> bool:
    wanted = {opened.id[0], *opened.rival_names}
    return any(name in wanted or f"signals {name}" in wanted for name in (wait.id[0], *wait.rival_names))
