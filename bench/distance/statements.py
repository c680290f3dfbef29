"""Counts the statements in the bytes that a client sends to a database, without TLS."""

from collections.abc import Callable

# Returns the end of the message at an offset and whether it is a statement. An incomplete message ends past the data.
Parser = Callable[[bytes, int], tuple[int, bool]]


def parse_postgres(data: bytes, start: int) -> tuple[int, bool]:
    length_at = start + 1 if data[start] else start  # the messages that open a connection have no type byte
    length = int.from_bytes(data[length_at : length_at + 4], "big")
    return length_at + max(length, 4), data[start] in b"QE"  # a simple query, or an Execute message


def parse_valkey(data: bytes, start: int) -> tuple[int, bool]:
    """A command is an array of bulk strings."""
    at, headers_left = start, 1
    while headers_left:
        line_end = data.find(b"\r\n", at)
        if line_end < 0:
            return len(data) + 1, False
        size = int(data[at + 1 : line_end])
        if at == start:
            at, headers_left = line_end + 2, size
        else:
            at, headers_left = line_end + 2 + size + 2, headers_left - 1
    return at, True


PARSERS: dict[str, Parser] = {"postgres": parse_postgres, "valkey": parse_valkey}


def count_statements(parse: Parser, data: bytes) -> tuple[int, bytes]:
    """Returns the count, and the incomplete message at the end of the data."""
    count = at = 0
    while at < len(data):
        end, is_statement = parse(data, at)
        if end > len(data):
            break
        count, at = count + is_statement, end
    return count, data[at:]
