"""The names of an agent's steps. They are stored, and the console recognizes them, so they must not change.

A position such as `1.2.call_7` means the agent's first run in this task, its second turn, and the tool call with that
ID. It is the step's key.
"""

import hashlib

MAX_NAME_BYTES = 128
MAX_KEY_BYTES = 256


def model_step_name(agent: str) -> str:
    return shorten(f"{agent}.model", MAX_NAME_BYTES)


def tool_step_name(agent: str, tool: str) -> str:
    return shorten(f"{agent}.tool.{tool}", MAX_NAME_BYTES)


def approval_name(agent: str, tool: str, position: str) -> str:
    """An answer is addressed by name alone, so the position is part of the name."""
    return shorten(f"{agent}.{tool}:{position}", MAX_NAME_BYTES)


def step_key(position: str) -> str:
    return shorten(position, MAX_KEY_BYTES)


def charge_key(step_name: str, position: str) -> str:
    return step_key(f"{step_name}:{position}")


def shorten(text: str, max_bytes: int) -> str:
    """Replaces the end of a long name or key with a hash, so that it stays unique."""
    encoded = text.encode(errors="backslashreplace").replace(b"\0", b"\\0")
    if len(encoded) <= max_bytes:
        return encoded.decode()
    return f"{encoded[: max_bytes - 17].decode(errors='ignore')}~{hashlib.sha256(encoded).hexdigest()[:16]}"
