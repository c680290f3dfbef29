"""A private Valkey Cluster of three primaries with replicas, which holds a sharded store for each test.

usage: cluster.py COMMAND...    Runs the command with the URL of a store in TEST_STORE_URL.
"""

import atexit
import contextlib
import functools
import itertools
import os
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from child_processes import DEADLINE_S
from databases import STARTUP_S, Database, find_program

PRIMARIES = 3
SETTINGS = {
    "--cluster-enabled": "yes",
    "--cluster-node-timeout": "60000",  # neither a busy machine nor a restart may cause a failover
    "--cluster-ping-interval": "1000",
    "--repl-diskless-sync-delay": "0",
    "--shutdown-timeout": "0",
    "--save": "",
}


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def read_status(port: int) -> bytes:
    with socket.create_connection(("127.0.0.1", port), DEADLINE_S) as connection, connection.makefile("rb") as stream:
        connection.sendall(b"CLUSTER INFO\r\nINFO replication\r\nQUIT\r\n")
        return stream.read()


class Cluster:
    def __init__(self, folder: Path) -> None:
        ports = free_ports(4 * PRIMARIES)
        self._ports, bus_ports = ports[::2], ports[1::2]
        self._nodes = []
        for port, bus_port in zip(self._ports, bus_ports, strict=True):
            (folder / str(port)).mkdir()
            settings = [*itertools.chain(*SETTINGS.items()), "--cluster-port", str(bus_port)]
            self._nodes.append(Database("valkey", folder / str(port), port, settings))
        self._running = contextlib.ExitStack()
        self._stores = itertools.count()
        self._is_formed = False

    def new_store_url(self) -> str:
        """The store has one shard on each primary, and its writes wait for a replica."""
        return f"{self._nodes[0].url}?prefix=store{next(self._stores)}&shards={PRIMARIES}&wait=1"

    def start(self) -> None:
        for node in self._nodes:
            node.start()
            self._running.callback(node.stop)
        if not self._is_formed:
            self._form()
        deadline = time.monotonic() + STARTUP_S
        while not self._is_healthy():
            if time.monotonic() > deadline:
                raise RuntimeError(f"The cluster did not start: {[read_status(port) for port in self._ports]}")
            time.sleep(0.1)

    def stop(self) -> None:
        self._running.close()

    def _form(self) -> None:
        command = [find_program("valkey-cli"), "--cluster", "create", *(f"127.0.0.1:{port}" for port in self._ports)]
        command += ["--cluster-replicas", "1", "--cluster-yes"]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=DEADLINE_S)
        self._is_formed = True

    def _is_healthy(self) -> bool:
        status = b"".join(map(read_status, self._ports))
        expected = {b"cluster_state:ok": 2 * PRIMARIES, b"state=online": PRIMARIES, b"master_link_status:up": PRIMARIES}
        return all(status.count(text) == count for text, count in expected.items())


@functools.cache
def shared_cluster() -> Cluster:
    """Forming a cluster takes seconds, so one cluster runs until the process exits."""
    cleanup = contextlib.ExitStack()
    cluster = Cluster(Path(cleanup.enter_context(tempfile.TemporaryDirectory())))
    cleanup.callback(cluster.stop)
    atexit.register(cleanup.close)
    cluster.start()
    return cluster


if __name__ == "__main__":
    sys.exit(subprocess.call(sys.argv[1:], env=os.environ | {"TEST_STORE_URL": shared_cluster().new_store_url()}))
