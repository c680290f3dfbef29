"""Everything that a store holds, by file, table or key, for tests that search it for markers."""

from __future__ import annotations

import contextlib
import socket
from typing import IO, TYPE_CHECKING, Any

if TYPE_CHECKING:
    import pathlib
    from collections.abc import Iterable

    from servers import Postgres, Valkey

Dump = dict[str, bytes]
READ_COMMANDS = {b"string": [b"GET"], b"hash": [b"HGETALL"], b"zset": [b"ZRANGE", b"0", b"-1"], b"set": [b"SMEMBERS"]}


def dump_files(folder: pathlib.Path) -> Dump:
    """Read every file in the folder."""
    dump: Dump = {}
    for file in folder.iterdir():
        if file.is_file():
            with contextlib.suppress(FileNotFoundError):  # a journal that was just deleted
                dump[file.name] = file.read_bytes()
    return dump


def dump_postgres(postgres: Postgres) -> Dump:
    """Read every table of every schema. Byte strings are printed as text."""
    rows = postgres.sql(
        "SET bytea_output = 'escape';"
        "SELECT format('SELECT %L, to_json(t) FROM %I.%I t', tablename, schemaname, tablename) FROM pg_tables"
        " WHERE schemaname NOT IN ('pg_catalog', 'information_schema') \\gexec"
    )
    dump: Dump = {}
    for row in rows.split("\n"):
        table = row.partition("|")[0]
        dump[table] = dump.get(table, b"") + row.encode()
    return dump


def dump_valkey(valkey: Valkey) -> Dump:
    """Read every key with its name. DUMP would compress the values."""
    with socket.create_connection(("127.0.0.1", valkey.port), 120) as connection, connection.makefile("rb") as replies:

        def call(*words: bytes) -> Any:
            connection.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words))
            return _read_reply(replies)

        dump: Dump = {}
        for key in call(b"KEYS", b"*"):
            if (kind := call(b"TYPE", key)) != b"none":
                command, *arguments = READ_COMMANDS[kind]
                value = call(command, key, *arguments)
                dump[repr(key)] = b"\n".join([key, *value] if isinstance(value, list) else [key, value])
        return dump


def _read_reply(replies: IO[bytes]) -> Any:
    kind, line = replies.read(1), replies.readline().rstrip()
    if kind == b"*":
        return [_read_reply(replies) for _ in range(int(line))]
    if kind == b"$":
        return replies.read(int(line) + 2)[:-2] if int(line) >= 0 else b""
    assert kind == b"+", line
    return line


def find_markers(dump: Dump, markers: Iterable[str]) -> dict[str, list[str]]:
    """Return the markers that occur, each with its places."""
    places = {marker: [place for place, data in dump.items() if marker.encode() in data] for marker in markers}
    return {marker: found for marker, found in places.items() if found}
