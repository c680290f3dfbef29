"""The order of a worker's queues in its claims. The server serves the first queues first."""

from collections.abc import Iterable

ROTATION_INTERVAL = 4  # claims


class QueueOrder:
    """A queue that returns a run moves to the end, so busy queues take turns however many others are idle."""

    def __init__(self, queues: list[str]) -> None:
        self._fixed = queues
        self._by_turn = dict.fromkeys(queues)
        self._claims = 0

    def for_next_claim(self) -> list[str]:
        self._claims += 1
        if self._claims % ROTATION_INTERVAL:
            return list(self._by_turn)
        # Older servers prefer runs without a queue to all queues but the first, so each queue must get to be first.
        first = self._claims // ROTATION_INTERVAL % len(self._fixed)
        return self._fixed[first:] + self._fixed[:first]

    def note_served(self, queues: Iterable[str]) -> None:
        for queue in queues:
            if queue in self._by_turn:
                self._by_turn[queue] = self._by_turn.pop(queue)
