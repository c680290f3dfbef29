"""What a run has used, and the budget that bounds it."""

import logging
import threading
from collections import Counter
from collections.abc import Mapping
from typing import Any

from .errors import BadValue, BudgetExceeded
from .session import Session
from .steps import Steps
from .values import dump, load

log = logging.getLogger("flowfabric")


def check_budget(budget: Mapping[str, int]) -> None:
    if not isinstance(budget, Mapping):
        raise BadValue(
            "budget", f"expected a dict of units and limits, got {budget!r}", 'use a value such as {"tokens": 1000}'
        )
    for unit, limit in budget.items():
        if isinstance(limit, bool) or not isinstance(limit, int) or limit < 0:
            raise BadValue(f"budget[{unit!r}]", f"{limit!r} is not a valid limit", "use an integer of 0 or more")


class Charges:
    """Each is a step whose result is the sum so far."""

    def __init__(self, session: Session, steps: Steps, budget: Mapping[str, int]) -> None:
        self._session = session
        self._steps = steps
        self._budget = budget
        self._counts: Counter[tuple[str, str]] = Counter()
        self._lock = threading.Lock()

    def add(self, unit: str, amount: int, key: str, in_branch: bool) -> dict[str, Any]:
        """The handler's second charge is its second in every pass. Branches take other turns each time: their charges
        are known by amount, so that only equal ones can be taken for each other.
        """
        if isinstance(amount, bool) or not isinstance(amount, int) or amount < 0:
            raise BadValue(
                unit, f"{amount!r} is not a valid amount", "use an integer of 0 or more, such as a number of cents"
            )
        name = f"charge {unit}"
        with self._lock, self._session.step_at_work(name):
            if not key:
                row = str(amount) if in_branch else ""
                self._counts[unit, row] += 1
                key = f"{row}#{self._counts[unit, row]}"
            step = self._steps.get(name, key)
            if step is None:
                sums = [load(kept.get("result"), int, name) for kept in self._steps.named(name)]
                if not sums:
                    self._warn_if_misspelled(unit)
                step = self._steps.save(name, key, dump(max(sums, default=0) + amount, name))
        return step

    def _warn_if_misspelled(self, unit: str) -> None:
        """No refusal: a run may count what it does not bound, under a name much like that of a budget."""
        if unit in self._budget or not self._budget:
            return
        import difflib

        for meant in difflib.get_close_matches(str(unit).lower(), map(str, self._budget), n=1, cutoff=0.8):
            log.warning(
                "run %s charged %r, which is not in its budget. Did you mean %r?", self._session.run_id, unit, meant
            )

    def used(self, unit: str, step: dict[str, Any]) -> int:
        used = int(load(step.get("result"), int, step["name"]))
        limit = self._budget.get(unit)
        if limit is not None and used > limit:
            raise BudgetExceeded(unit, used, limit)
        return used
