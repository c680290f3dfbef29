"""A progress report is only informational, so invalid values are corrected instead of failing the run."""

from typing import Any

from ..machine.history import Fields


def progress_fields(percent: Any, message: object) -> tuple[Fields, str]:
    """Returns the fields of the command, and what happens to the percentage if it is invalid."""
    fields: Fields = {}
    if message is not None:
        text = message if isinstance(message, str) else str(message)
        fields["message"] = text.replace("\0", "?").encode(errors="replace").decode()
    if percent is None:
        return fields, ""
    try:
        fields["percent"] = int(0 if percent < 0 else 100 if percent > 100 else percent)
    except (TypeError, ValueError, ArithmeticError):  # such as NaN
        return fields, "is ignored"
    return fields, "" if 0 <= percent < 101 else f"counts as {fields['percent']}"
