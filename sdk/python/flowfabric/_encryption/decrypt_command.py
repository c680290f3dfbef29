"""The command `python -m flowfabric decrypt`."""

import argparse
import re
import sys

from ..errors import BadValue, DecryptionFailed
from .keyring import VARIABLE, load_keyring

# An envelope may be indented, or be the content of a JSON string. A log entry has its own newline.
ENVELOPE = rb'\{\s*\\?"\$jwe\\?":\s*\\?"([\w.-]+)\\?"\s*\}(\n?)'


def main(words: list[str]) -> int:
    """Copy stdin to stdout, and return the exit status."""
    argparse.ArgumentParser(
        "python -m flowfabric decrypt",
        description=f"Copy stdin to stdout, and decrypt the encrypted values in it with the keys in {VARIABLE}.",
        epilog="Example: ff logs order-7 | python -m flowfabric decrypt",
    ).parse_args(words)
    problems: set[str] = set()
    try:
        keys = load_keyring(None)
    except (BadValue, ImportError) as problem:
        sys.stderr.write(f"flowfabric: {problem}\n")
        return 1

    def decrypt(found: re.Match[bytes]) -> bytes:
        try:
            text = keys.decrypt_text(f'{{"$jwe":"{found[1].decode()}"}}', "value").encode()
        except DecryptionFailed as problem:
            problems.add(f"flowfabric: {problem}\n")
            return found[0]
        return text if text.endswith(b"\n") else text + found[2]

    sys.stdout.buffer.write(re.sub(ENVELOPE, decrypt, sys.stdin.buffer.read()))
    sys.stderr.writelines(sorted(problems))
    return int(bool(problems))
