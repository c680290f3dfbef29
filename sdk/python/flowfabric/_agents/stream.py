"""A model's text as items of the run's stream."""

from .. import current_task
from .steps import is_in_step

MAX_ITEM_CHARACTERS = 10_000  # a stream item holds 64 KiB of JSON, in which a character takes up to 6 bytes


def emit_text(text: str) -> None:
    """Does nothing outside a step, where the text comes from a saved response and has already been emitted."""
    if is_in_step():
        for start in range(0, len(text), MAX_ITEM_CHARACTERS):
            current_task().emit(text[start : start + MAX_ITEM_CHARACTERS])
