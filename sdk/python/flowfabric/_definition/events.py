"""The names and subjects of published events. The server has the same limits."""

import re
from collections.abc import Collection, Mapping

from ..errors import BadValue

SUBJECT_TAG = "ff.subject"
MAX_NAME_BYTES = 128
MAX_SUBJECT_BYTES = 256
MAX_SUBSCRIPTIONS = 16
FORBIDDEN = r"[\x00-\x1f\x7f\ud800-\udfff]"


def check_text(text: object, field: str, least: int, most: int, example: str) -> str:
    if not isinstance(text, str) or re.search(FORBIDDEN, text) or not least <= len(text.encode()) <= most:
        advice = f'use a string of {least} to {most} bytes without control characters, such as "{example}"'
        raise BadValue(field, f"{text!r:.80} is not valid", advice)
    return text


def check_event_name(name: object, field: str = "name") -> str:
    return check_text(name, field, 1, MAX_NAME_BYTES, "user.created")


def check_subject(subject: object) -> str | None:
    return None if subject is None else check_text(subject, "subject", 0, MAX_SUBJECT_BYTES, "user-7")


def subject_of(tags: Mapping[str, str]) -> str:
    """A value that cannot be a subject is a plain tag."""
    value = tags.get(SUBJECT_TAG, "")
    return "" if re.search(FORBIDDEN, value) or len(value.encode()) > MAX_SUBJECT_BYTES else value


def check_subscriptions(names: str | Collection[str], field: str) -> tuple[str, ...]:
    listed = names if isinstance(names, Collection) and not isinstance(names, str) else [names]
    unique = sorted({check_event_name(name, field) for name in listed})
    if len(unique) > MAX_SUBSCRIPTIONS:
        raise BadValue(field, f"got {len(unique)} events, and the limit is {MAX_SUBSCRIPTIONS}", "split the task")
    return tuple(unique)


def listen_step_name(event: str) -> str:
    """Every SDK must use this format."""
    name = f"event {event}"
    if len(name.encode()) <= MAX_NAME_BYTES:
        return name
    import hashlib  # slow to import

    return f"event {hashlib.sha256(event.encode()).hexdigest()}"
