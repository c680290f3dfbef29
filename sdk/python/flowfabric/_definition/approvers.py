"""Checks the `approvers` of an approval."""

import re
from collections.abc import Iterable
from typing import cast

from ..errors import BadValue

MAX_APPROVERS = 32
MAX_APPROVER_BYTES = 320
APPROVER = re.compile(r"(user|group|token):[^\x00-\x1f\ud800-\udfff]+")


def check_approvers(approvers: object) -> list[str]:
    """Return the approvers as a list. An empty list is an error, because it must not mean that anyone may answer."""
    if isinstance(approvers, str | bytes) or not isinstance(approvers, Iterable):
        raise BadValue("approvers", f"expected a list, got {approvers!r}", 'use a value such as ["group:finance"]')
    checked = [_check_approver(approver) for approver in cast("Iterable[object]", approvers)]
    if not 1 <= len(checked) <= MAX_APPROVERS:
        problem = f"expected 1 to {MAX_APPROVERS} approvers, got {len(checked)}"
        raise BadValue("approvers", problem, "name a group, or omit the option to let any caller answer")
    return checked


def _check_approver(approver: object) -> str:
    if isinstance(approver, str) and APPROVER.fullmatch(approver) and len(approver.encode()) <= MAX_APPROVER_BYTES:
        return approver
    advice = f"use user:EMAIL, group:NAME or token:NAME, with at most {MAX_APPROVER_BYTES} bytes"
    raise BadValue("approvers", f"invalid approver {approver!r:.80}", advice)
