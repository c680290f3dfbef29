"""Finds the started children that a dict in `task.all` omits, for example because they changed what selected them.

Several calls may share a name if their keys differ. So in place of a digest of the inputs, each child's step has a tag
that identifies its call.
"""

import zlib
from collections import Counter, defaultdict
from collections.abc import Container

from ..machine.history import StepId
from ..machine.invocation import Invocation

TAG_PREFIX = "keys:"


class ChildDicts:
    """The methods need the invocation's lock."""

    def __init__(self, run: Invocation) -> None:
        self.adopted: set[StepId] = set()  # awaited as omitted children, so a later call may still list them
        self._run = run
        self._counts: Counter[tuple[str, str]] = Counter()
        self._started: defaultdict[tuple[str, str], list[str]] = defaultdict(list)
        for step in run.history.steps.values():
            if step.inputs_digest.startswith(TAG_PREFIX):
                self._started[step.id[0], step.inputs_digest].append(step.id[1])

    def next_tag(self, name: str, scope: str) -> str:
        """The tag is stored, so its format must not change."""
        self._counts[name, scope] += 1
        return f"{TAG_PREFIX}{self._counts[name, scope]}-{zlib.crc32(scope.encode(errors='replace')):x}"

    def adopt_omitted(self, name: str, tag: str, keys: Container[str]) -> list[str]:
        started = sorted(self._started.get((name, tag), ()))
        omitted = [key for key in started if key not in keys and not self._run.is_used((name, key))]
        self.adopted.update((name, key) for key in omitted)
        return omitted
