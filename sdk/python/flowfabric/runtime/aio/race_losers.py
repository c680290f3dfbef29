"""A wait that lost a race stays open unless it is cancelled, and would take the message of the next round's wait.

So it is withdrawn when a wait for the same message starts. If the function reads it later after all, it waits again.
"""

import asyncio
from collections.abc import Callable

from ..machine.interruptions import competes_with
from ..machine.invocation import Invocation
from ..machine.operations import Listen, Operation
from .signal_branch import SignalBranch


class RaceLosers:
    def __init__(self, invocation: Invocation, is_awaited: Callable[[object], bool]) -> None:
        self.parked: set[SignalBranch] = set()
        self._invocation = invocation
        self._is_awaited = is_awaited
        self._waits: dict[Operation, SignalBranch] = {}  # those that the function has not read
        self._displaced: set[Operation] = set()

    def add(self, wait: Operation, branch: SignalBranch) -> None:
        self._waits[wait] = branch

    def displace(self, opened: Operation) -> bool:
        """Called with the invocation's lock, before an operation opens.

        Returns True if a loser has already returned its message. Only a replay can take that back.
        """
        run = self._invocation
        if opened.is_approval or not (opened.kind == "signal" or opened.id[0].startswith("signals ")):
            return False
        self._waits = {wait: branch for wait, branch in self._waits.items() if is_unread(branch)}
        needs_replay = False
        for wait, branch in list(self._waits.items()):
            if wait is opened or not (self._is_unwanted(branch) and takes_same_messages(wait, opened)):
                continue
            if opened.id in run.history.steps and not run.is_withdrawn(wait):
                continue  # an earlier invocation has left both open
            del self._waits[wait]
            self._displaced.add(wait)
            if run.is_withdrawable(wait):
                run.withdraw(wait)
                needs_replay |= wait.is_closed
        return needs_replay

    async def must_wait_again(self, wait: Operation, branch: SignalBranch) -> bool:
        """Called after the wait's outcome. If the wait has given way, this returns True once its branch is awaited."""
        is_withdrawn = self._invocation.is_withdrawn(wait)
        if wait.error or not (wait in self._displaced or (is_withdrawn and self._is_unwanted(branch))):
            return False
        if not is_withdrawn and self._invocation.history.steps[wait.id].state != "completed":
            return False  # it has timed out
        self._waits.pop(wait, None)
        if not self._is_awaited(branch):
            branch.awaited_again = asyncio.Event()
            self.parked.add(branch)
            await branch.awaited_again.wait()
            self.parked.discard(branch)
        return True

    def is_displaced(self, wait: Operation) -> bool:
        return wait in self._displaced

    def _is_unwanted(self, branch: SignalBranch) -> bool:
        return branch.has_lost_race and not self._is_awaited(branch)


def is_unread(branch: SignalBranch) -> bool:
    return not (branch.is_read or branch.cancelled())


def takes_same_messages(wait: Operation, opened: Operation) -> bool:
    if isinstance(wait, Listen) and isinstance(opened, Listen) and wait.subject != opened.subject:
        return False
    return competes_with(wait, opened)
