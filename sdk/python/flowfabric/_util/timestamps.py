"""Parses RFC 3339 times the same way on every supported Python version."""

import datetime
import re

FRACTION = re.compile(r"(?<=:\d\d)[.,](\d+)")


def parse_datetime(text: str) -> datetime.datetime:
    return datetime.datetime.fromisoformat(normalize(text))


def parse_time(text: str) -> datetime.time:
    return datetime.time.fromisoformat(normalize(text))


def normalize(text: str) -> str:
    """Python 3.10 accepts only fractions of three or six digits, and no Z. No version accepts a lower-case z."""
    if text.endswith(("Z", "z")):
        text = f"{text[:-1]}+00:00"
    return FRACTION.sub(lambda fraction: f".{fraction[1][:6]:0<6}", text)
