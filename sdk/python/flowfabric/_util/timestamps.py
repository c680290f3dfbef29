"""Parses RFC 3339 times, which may end with a lower-case z that `fromisoformat` rejects."""

import datetime


def parse_datetime(text: str) -> datetime.datetime:
    return datetime.datetime.fromisoformat(text.upper())


def parse_time(text: str) -> datetime.time:
    return datetime.time.fromisoformat(text.upper())
