"""Encrypts the values in a worker's commands."""

import json
from typing import Any

from .._codec.values import ENCODER
from .keyring import Keyring

Fields = dict[str, Any]

LIMIT_POINTERS = "limit_pointers"  # a field that is passed to `encrypt_command`, and not to the server
MAX_TEXT_BYTES = 48_000  # fits into 64 KiB when encrypted
KEPT_TAIL_BYTES = 6000  # the last line of a step's error has the exception's saved fields


def encrypt_command(
    keys: Keyring, run_id: str, kind: str, fields: Fields | None, value: str | None
) -> tuple[Fields, str | None]:
    """Return a command's fields and value in their stored form."""
    if not fields:  # most results have none
        return {}, None if value is None else keys.encrypt(value)
    fields = dict(fields)
    if value is not None:
        is_compared = kind == "start_child" or (kind == "expose" and "started_after" in fields)
        compared_as = f"{run_id}\0{kind}\0{fields['name']}\0{fields.get('key', '')}" if is_compared else None
        value = keys.encrypt(value, compared_as=compared_as, pointers=fields.pop(LIMIT_POINTERS, ()))
    if "error" in fields:
        error = fields["error"] = {**fields["error"], "message": encrypt_text(keys, fields["error"]["message"])}
        if "details" in error:
            error["details"] = encrypt_attachment(keys, error["details"])
    if "input" in fields:
        fields["input"] = encrypt_attachment(keys, fields["input"])
    if "value_types" in fields:
        fields["value_types"] = json.loads(keys.encrypt(ENCODER.encode(fields["value_types"])))
    if "values" in fields:
        fields["values"] = [json.loads(keys.encrypt(ENCODER.encode(event))) for event in fields["values"]]
    if kind == "reject" and "message" in fields:
        fields["message"] = encrypt_text(keys, fields["message"])
    elif kind == "log":  # the ID is a hash of the text, which would let a reader confirm a guess
        fields |= {"text": encrypt_text(keys, fields["text"]) + "\n", "id": keys.digest(f"{run_id}\0{fields['id']}")}
    return fields, value


def encrypt_text(keys: Keyring, text: str) -> str:
    """Encrypt a message, without its middle if it is too long."""
    data = text.encode(errors="replace")
    if len(data) > MAX_TEXT_BYTES:
        data = data[: MAX_TEXT_BYTES - KEPT_TAIL_BYTES] + b"..." + data[-KEPT_TAIL_BYTES:]
    return keys.encrypt(data.decode(errors="ignore"))


def encrypt_attachment(keys: Keyring, value: Any) -> Any:
    """Encrypt details or a recorded input. Its size must not keep the outcome from being saved."""
    data = ENCODER.encode(value).encode(errors="backslashreplace")
    return json.loads(keys.encrypt(data.decode() if len(data) <= MAX_TEXT_BYTES else f'"<{len(data)} bytes>"'))
