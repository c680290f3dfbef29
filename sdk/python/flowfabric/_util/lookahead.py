"""An iterator whose next item can be computed early."""

import itertools
from collections.abc import Iterator
from typing import TypeVar

T = TypeVar("T")


class Lookahead(Iterator[T]):
    def __init__(self, source: Iterator[T]) -> None:
        self._source = source
        self._ready: list[T] = []
        self._error: Exception | None = None

    def prepare(self) -> None:
        """Computes the next item at most once. Any error is raised only when that item is requested."""
        if not self._ready and self._error is None:
            try:
                self._ready.extend(itertools.islice(self._source, 1))
            except Exception as error:
                self._error = error

    def __next__(self) -> T:
        if self._error is not None:
            raise self._error
        return self._ready.pop() if self._ready else next(self._source)
