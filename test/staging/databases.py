"""Imitates managed databases: a primary with an asynchronous replica, behind endpoints that follow a failover."""

import itertools
import os
import re
import shutil
import signal
import socket
import subprocess
from dataclasses import dataclass

from peers.servers import is_listening, postgres_program, valkey_program

from .cluster import Cluster
from .container import Container
from .machine import clean_environment

AS_POSTGRES = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"] if os.geteuid() == 0 else []
PGBOUNCER_INI = """
[databases]
postgres = host=127.0.0.1 port={primary_port} user=shop
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = any
pool_mode = transaction
max_client_conn = 1000
server_login_retry = 1
"""


@dataclass
class Node:
    port: int
    container: Container


class Database:
    """Subclasses start, promote and crash the nodes."""

    def __init__(self, machine, delay_ms):
        self.machine = machine
        self._delay_ms = delay_ms
        self._names = (f"{self.name}-{number}" for number in itertools.count(1))
        self.endpoints = {}  # proxies, by their group of clients and whether they lead to the pooler
        self.pooler = None
        self.primary = self._start_primary()
        self._replication = machine.start_proxy(self.primary.port)
        self._replica = self._start_replica()

    def endpoint(self, clients, prefers_pooler):
        """Each group of clients has its own proxy, so that its statements can be counted."""
        is_pooled = prefers_pooler and self.pooler is not None
        if (clients, is_pooled) not in self.endpoints:
            target = self.pooler if is_pooled else self.primary
            self.endpoints[clients, is_pooled] = self.machine.start_proxy(target.port, self.name, self._delay_ms)
        return self.endpoints[clients, is_pooled]

    def url(self, clients, prefers_pooler):
        return self.url_format.format(self.endpoint(clients, prefers_pooler).port)

    def measure_statement_rate(self, prefers_pooler, seconds):
        return self.endpoint("servers", prefers_pooler).measure_statement_rate(seconds)

    def ensure_replica(self):
        if not self._replica:
            self._replication.redirect(self.primary.port)
            self._replica = self._start_replica()
        self._wait_for_replica()

    def stop_replication(self):
        """The replica gets every commit from before the call, and no commit from after it."""
        self._wait_for_replica()
        self._replication.redirect(None)

    def fail_over(self):
        self.primary.container.stop(self.crash_signal)
        self.primary, self._replica = self._replica, None
        self._promote()
        for (_, is_pooled), proxy in self.endpoints.items():
            if not is_pooled:
                proxy.redirect(self.primary.port)


class Postgres(Database):
    name = "postgres"
    url_format = "postgres://shop@127.0.0.1:{}/postgres?sslmode=disable&gssencmode=disable"
    crash_signal = signal.SIGQUIT  # unlike SIGKILL, it frees the shared memory

    def __init__(self, machine, delay_ms):
        if AS_POSTGRES:
            shutil.chown(machine.folder, "postgres")
        super().__init__(machine, delay_ms)
        self._query(self.primary, "CREATE TABLE receipts (key text PRIMARY KEY)")
        port = machine.reserve_port()
        self._configure_pooler(port)
        command = [*AS_POSTGRES, "pgbouncer", "pgbouncer.ini"]
        self.pooler = Node(port, machine.start("pgbouncer", command, lambda: is_listening(port)))
        self.application_url = self.url("pods", prefers_pooler=True)

    def run_psql(self, url, sql, timeout_s=None):
        return self._run("psql", "-XAtq", url, "-c", sql, timeout_s=timeout_s)

    def _run(self, program, *args, timeout_s=None):
        command = [*AS_POSTGRES, postgres_program(program), *args]
        options = {"cwd": self.machine.folder, "env": clean_environment(), "timeout": timeout_s}
        return subprocess.run(command, capture_output=True, text=True, **options)

    def _query(self, node, sql):
        return read_output(self.run_psql(self.url_format.format(node.port), sql))

    def _configure_pooler(self, port):
        path = self.machine.folder / "pgbouncer.ini"
        path.write_text(PGBOUNCER_INI.format(port=port, primary_port=self.primary.port))
        path.chmod(0o644)

    def _start_node(self, name):
        port = self.machine.reserve_port()
        command = [*AS_POSTGRES, postgres_program("postgres"), "-D", name, "-h", "127.0.0.1", "-p", port, "-k", ""]
        command += ["--max_connections=300", "--wal_keep_size=256MB", "--wal_retrieve_retry_interval=100ms"]

        def is_up():
            return self._run("pg_isready", "-d", self.url_format.format(port)).returncode == 0

        return Node(port, self.machine.start(name, command, is_up, stop_signal=self.crash_signal))

    def _start_primary(self):
        name = next(self._names)
        read_output(self._run("initdb", name, "-U", "shop", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"))
        return self._start_node(name)

    def _start_replica(self):
        name, source = next(self._names), self.url_format.format(self._replication.port)
        read_output(self._run("pg_basebackup", "-D", name, "-d", source, "-R", "--checkpoint=fast", "--no-sync"))
        return self._start_node(name)

    def _wait_for_replica(self):
        position = self._query(self.primary, "SELECT pg_current_wal_flush_lsn()")
        query = f"SELECT pg_last_wal_receive_lsn() >= '{position}'"
        self.machine.wait_until(lambda: self._query(self._replica, query) == "t", "the replica to catch up")

    def _promote(self):
        """The pooler's clients stay connected, so nothing notifies them of the failover."""
        assert self._query(self.primary, "SELECT pg_promote(true, 300)") == "t", "the replica was not promoted"
        self._configure_pooler(self.pooler.port)
        self.pooler.container.signal_program(signal.SIGHUP)


class Valkey(Database):
    name = "valkey"
    url_format = "valkey://127.0.0.1:{}"
    crash_signal = signal.SIGKILL

    def _query(self, node, command):
        with socket.create_connection(("127.0.0.1", node.port)) as connection, connection.makefile() as response:
            connection.sendall(f"{command}\r\nQUIT\r\n".encode())
            return response.read()

    def _start_node(self, *options):
        name, port = next(self._names), self.machine.reserve_port()
        (self.machine.folder / name).mkdir()
        command = [valkey_program(), "--bind", "127.0.0.1", "--port", port, "--dir", name, "--save", ""]
        command += ["--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0", *options]
        return Node(port, self.machine.start(name, command, lambda: is_listening(port)))

    def _start_primary(self):
        return self._start_node()

    def _start_replica(self):
        return self._start_node("--replicaof", "127.0.0.1", self._replication.port)

    def _wait_for_replica(self):
        def read_info(node):
            return dict(re.findall(r"(\w+):(\w+)", self._query(node, "INFO replication")))

        def has_caught_up():
            info = read_info(self._replica)
            return info["master_link_status"] == "up" and int(info["slave_repl_offset"]) >= position

        position = int(read_info(self.primary)["master_repl_offset"])
        self.machine.wait_until(has_caught_up, "the replica to catch up")

    def _promote(self):
        assert self._query(self.primary, "REPLICAOF NO ONE").startswith("+OK"), "the replica was not promoted"


def read_output(process):
    assert process.returncode == 0, f"{process.args} failed: {process.stderr}"
    return process.stdout.strip()


DATABASES = {database.name: database for database in (Postgres, Valkey, Cluster)}
