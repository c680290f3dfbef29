"""Which failures of a call are temporary, and how long to wait before sending the call again."""

import json
import os
from collections.abc import Iterator

from .connection import Response

FIRST_DELAY_S = 0.02
MAX_DELAY_S = 1.0

# With these codes, a 500 means that the server could not use its store just now.
TEMPORARY_CODES = {"no_memory", "retry_exhausted", "store_busy", "transport"}


def temporary_failure(response: Response) -> str | None:
    """Describes the failure if sending the same call again may succeed."""
    status = response.status
    if status < 500 and status not in (408, 429):
        return None
    code, detail = read_error(response.body)
    if status == 500 and code and code not in TEMPORARY_CODES:
        return None
    is_closing = b"engine is closing" in response.body  # a server that is stopping doesn't always send Retry-After
    if status == 503 and code and response.retry_after_s is None and not is_closing:
        return None
    summary = f"HTTP {status}, {code}" if code else f"HTTP {status}"
    return f"{summary}: {detail}" if detail else summary


def read_error(body: bytes) -> tuple[str, str]:
    """The code and the detail, if the engine has responded. A proxy's JSON may have a `code` too, but no `error`."""
    try:
        fields = json.loads(body)
    except ValueError:
        return "", ""
    code = fields.get("code") if isinstance(fields, dict) else None
    if isinstance(code, str) and ("error" in fields or code in TEMPORARY_CODES):
        return code, str(fields.get("detail") or "")
    return "", ""


def backoff_delays() -> Iterator[float]:
    """Exponential, with jitter so that the clients of a restarted server do not all return at once."""
    delay_s = FIRST_DELAY_S
    while True:
        yield delay_s * (0.5 + os.urandom(1)[0] / 510)  # `random` is slow to import
        delay_s = min(delay_s * 2, MAX_DELAY_S)
