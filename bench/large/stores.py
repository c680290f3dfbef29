"""Starts a store and fills it with finished and sleeping runs. A database server syncs only after that."""

import contextlib
import math
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from peers import servers
from peers.servers import FF, ROOT, Store
from servers import Valkey
from shards import PRIMARIES, cluster

POSTGRES_SEED_RUNS = 10_000  # the others are copied in SQL, which is several times cheaper


def fill(folder: Path, url: str, runs: int) -> None:
    if not runs:
        return
    program, source = folder / "fill", Path(__file__).with_name("fill.c")
    library = [f"-L{FF.parent}", f"-Wl,-rpath,{FF.parent}", "-lflowfabric", "-pthread"]
    subprocess.run(["cc", f"-I{ROOT}/include", source, "-o", program, *library], check=True)
    subprocess.run([program, url, str(runs)], check=True)


@contextlib.contextmanager
def sqlite(folder: Path, runs: int) -> Iterator[Store]:
    url = f"sqlite:{folder}/runs.db"
    fill(folder, url, runs)
    yield Store(url, [])


@contextlib.contextmanager
def postgres(folder: Path, runs: int) -> Iterator[Store]:
    def set_durability(value: str) -> None:
        for setting in "fsync", "full_page_writes":
            servers.sql(store.url, f"ALTER SYSTEM SET {setting} = {value}")
        servers.sql(store.url, "SELECT pg_reload_conf()")

    with servers.postgres(folder) as store:
        set_durability("off")
        if runs:
            seed, script = math.gcd(runs, POSTGRES_SEED_RUNS), Path(__file__).with_name("copy_runs.sql").read_text()
            fill(folder, store.url, seed)
            servers.sql(store.url, script.format(copies=runs // seed - 1))
        servers.sql(store.url, "VACUUM ANALYZE")  # otherwise autovacuum would run during the measurement
        servers.sql(store.url, "CHECKPOINT")
        set_durability("on")
        os.sync()
        yield store


@contextlib.contextmanager
def valkey(folder: Path, runs: int) -> Iterator[Store]:
    settings = "--save", "", "--auto-aof-rewrite-percentage", "0", "--appendfsync", "no"
    server = Valkey(folder, *settings, name=servers.VALKEY)
    with servers.disposable(server) as pid:
        fill(folder, server.url, runs)
        os.sync()
        server.call("CONFIG", "SET", "appendfsync", "always")
        yield Store(server.url, [pid])


@contextlib.contextmanager
def shards(folder: Path, runs: int) -> Iterator[Store]:
    with cluster(folder) as nodes:
        url = f"{nodes[0].url}?shards={PRIMARIES}"
        fill(folder, url, runs)
        yield Store(url, [node.process.pid for node in nodes])


STORES = {"SQLite": sqlite, "PostgreSQL": postgres, "Valkey": valkey}
