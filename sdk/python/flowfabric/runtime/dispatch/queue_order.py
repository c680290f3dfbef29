"""The order of a worker's queues in its claims. The server serves the first queues first."""

from collections.abc import Iterable


class QueueOrder:
    """A queue that returns a run moves to the end, so busy queues take turns however many others are idle."""

    def __init__(self, queues: list[str], is_fixed: bool = False) -> None:
        self._by_turn = dict.fromkeys(queues)
        self._is_fixed = is_fixed  # a queue is emptied before the next one is served

    def for_next_claim(self) -> list[str]:
        return list(self._by_turn)

    def note_served(self, queues: Iterable[str]) -> None:
        for queue in () if self._is_fixed else queues:
            if queue in self._by_turn:
                self._by_turn[queue] = self._by_turn.pop(queue)
