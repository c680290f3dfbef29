"""Reads the format of a PostgreSQL or Valkey store from the database itself, so that reading can't migrate it."""

import subprocess
import urllib.parse

from servers import program, run_sql

SHARED_FORMAT = 11  # of the last release, and the one to which a migration raises an older store


def valkey_output(url: str, *command: str) -> str:
    server = urllib.parse.urlsplit(url)
    client = [program("valkey-cli"), "-h", str(server.hostname), "-p", str(server.port)]
    return subprocess.check_output([*client, *command], text=True, errors="replace")


def valkey_schemas(url: str) -> list[str]:
    """A sharded store has a schema for its home and for each shard."""
    return [valkey_output(url, "GET", key) for key in sorted(valkey_output(url, "KEYS", "{*}/schema").split())]


def oldest_format(url: str) -> int:
    """The format that the store is completely raised to, with its indexes and on every shard."""
    if url.startswith("postgres"):
        query = "SELECT coalesce((to_json(meta)->>'oldest')::int8, generation) FROM flowfabric.meta"
        return int(run_sql(url.partition("?")[0], query))
    lines = (line.split() for schema in valkey_schemas(url) for line in schema.splitlines())
    return min(int(words[1]) for words in lines if words[:1] in (["generation"], ["oldest"], ["usable"]))
