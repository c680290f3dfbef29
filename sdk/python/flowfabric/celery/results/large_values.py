"""Moves a value that is too large for a signal or an exposed value into a record run."""

from ..store import Fields, Store, to_text

MAX_INLINE_BYTES = 40_000  # stays below 64 KiB when it is encrypted
POINTER = "$record"


def shrink(store: Store, value: Fields, retention_s: float) -> Fields:
    if len(to_text(value)) <= MAX_INLINE_BYTES:
        return value
    return {POINTER: store.write_record("celery.value", "large", value, retention_s)}


def expand(store: Store, value: Fields) -> Fields:
    return store.read_record(value[POINTER]) if POINTER in value else value
