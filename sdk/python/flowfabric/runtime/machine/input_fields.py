"""Recognizes an input to which a deploy has added fields, or from which it has removed some."""

import itertools
import json
import zlib
from collections import defaultdict, deque
from collections.abc import Callable, Iterator
from typing import Any

from ..._codec.deep_json import loads

type FieldDigests = dict[str, str]  # the digest of each value, by the digest of its path

MAX_DEPTH = 3
MAX_FIELDS = 64


def digest_fields(text: str, normalize: Callable[[str], str] = str) -> FieldDigests:
    """The digests are stored, so their format must not change."""
    try:
        leaves = itertools.islice(leaves_of(loads(text), ()), MAX_FIELDS)
        return {checksum(json.dumps(path)): checksum(normalize(json.dumps(v, sort_keys=True))) for path, v in leaves}
    except (ValueError, RecursionError):  # not JSON, or too deep
        return {}


def leaves_of(value: Any, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], Any]]:
    if not isinstance(value, dict) or len(path) == MAX_DEPTH:
        yield path, value
        return
    for name in sorted(value):
        yield from leaves_of(value[name], (*path, name))


def checksum(text: str) -> str:
    return f"{zlib.crc32(text.encode()):08x}"


class ReshapedInputs[T]:
    """Earlier inputs, grouped by their paths so that a long list of one shape needs no search."""

    def __init__(self) -> None:
        self._shapes: defaultdict[frozenset[str], deque[tuple[int, FieldDigests, T]]] = defaultdict(deque)
        self._order = itertools.count()

    def add(self, fields: FieldDigests, owner: T) -> None:
        self._shapes[frozenset(fields)].append((next(self._order), fields, owner))

    def find(self, fields: FieldDigests, is_used: Callable[[T], bool]) -> T | None:
        """Returns the owner of the first unused input that has either more or fewer paths, and is otherwise equal."""
        found: dict[int, T] = {}
        for paths, inputs in self._shapes.items():
            common = fields.keys() & paths
            if not common or len(paths) == len(fields) or len(common) < min(len(paths), len(fields)):
                continue
            while inputs and is_used(inputs[0][2]):
                inputs.popleft()
            for order, earlier, owner in inputs:
                if not is_used(owner) and all(earlier[path] == fields[path] for path in common):
                    found[order] = owner
                    break
        return found[min(found)] if found else None
