"""Imitates managed databases: a primary with an asynchronous replica, behind endpoints that follow a failover."""

import itertools
import signal
import subprocess

import servers

from .cluster import Cluster
from .machine import clean_environment

PGBOUNCER_SETTINGS = "pool_mode = transaction\nmax_client_conn = 1000\nserver_login_retry = 1"
POSTGRES_SETTINGS = "--max_connections=300", "--wal_keep_size=256MB", "--wal_retrieve_retry_interval=100ms"
VALKEY_SETTINGS = "--save", "", "--repl-diskless-sync-delay", "0"


class Database:
    """Subclasses start, promote and crash the nodes."""

    def __init__(self, machine, delay_ms):
        self.machine = machine
        self._delay_ms = delay_ms
        self._names = (f"{self.name}-{number}" for number in itertools.count(1))
        self.endpoints = {}  # proxies, by their group of clients and whether they lead to the pooler
        self._containers = {}  # by node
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
        self._containers[self.primary].stop(self.crash_signal)
        self.primary, self._replica = self._replica, None
        self._promote()
        for (_, is_pooled), proxy in self.endpoints.items():
            if not is_pooled:
                proxy.redirect(self.primary.port)

    def _start_node(self, node):
        self._containers[node] = self.machine.start_daemon(next(self._names), node, stop_signal=self.crash_signal)
        return node


class Postgres(Database):
    name = "postgres"
    url_format = "postgres://app@127.0.0.1:{}/postgres?sslmode=disable&gssencmode=disable"
    crash_signal = signal.SIGQUIT  # unlike SIGKILL, it frees the shared memory

    def __init__(self, machine, delay_ms):
        super().__init__(machine, delay_ms)
        self._query(self.primary, "CREATE TABLE receipts (key text PRIMARY KEY)")
        self.pooler = servers.PgBouncer(machine.folder, self.primary.port, PGBOUNCER_SETTINGS)
        self._containers[self.pooler] = machine.start_daemon("pgbouncer", self.pooler)
        self.application_url = self.url("pods", prefers_pooler=True)

    def run_psql(self, url, sql, timeout_s=None):
        command = [servers.program("psql"), "-XAtq", url, "-c", sql]
        return subprocess.run(command, capture_output=True, text=True, env=clean_environment(), timeout=timeout_s)

    def _query(self, node, sql):
        psql = self.run_psql(self.url_format.format(node.port), sql)
        assert psql.returncode == 0, f"{sql} failed: {psql.stderr}"
        return psql.stdout.strip()

    def _start_primary(self):
        return self._start_node(servers.Postgres(self.machine.folder, *POSTGRES_SETTINGS))

    def _start_replica(self):
        def copy_primary(replica):
            source = self.url_format.format(self._replication.port)
            replica.run_tool("pg_basebackup", "-D", "data", "-d", source, "-R", "--checkpoint=fast", "--no-sync")

        return self._start_node(servers.Postgres(self.machine.folder, *POSTGRES_SETTINGS, create=copy_primary))

    def _wait_for_replica(self):
        position = self._query(self.primary, "SELECT pg_current_wal_flush_lsn()")
        query = f"SELECT pg_last_wal_receive_lsn() >= '{position}'"
        self.machine.wait_until(lambda: self._query(self._replica, query) == "t", "the replica to catch up")

    def _promote(self):
        """The pooler's clients stay connected, so nothing notifies them of the failover."""
        assert self._query(self.primary, "SELECT pg_promote(true, 300)") == "t", "the replica was not promoted"
        self.pooler.configure(self.primary.port)
        self._containers[self.pooler].signal_program(signal.SIGHUP)


class PostgresPair(Postgres):
    """Engines connect directly, with both hosts in their URL. It can fail over once."""

    def __init__(self, machine):
        Database.__init__(self, machine, delay_ms=0)  # without a pooler
        self._url = self.url_format.format(f"{self.primary.port},127.0.0.1:{self._replica.port}")

    def url(self, _clients, _prefers_pooler):
        return self._url

    def crash_primary(self):
        """Loses no commit from before the call."""
        self._wait_for_replica()
        self._containers[self.primary].stop(self.crash_signal)

    def promote_standby(self):
        assert self._query(self._replica, "SELECT pg_promote(true, 300)") == "t", "the standby was not promoted"


class Valkey(Database):
    name = "valkey"
    url_format = "valkey://127.0.0.1:{}"
    crash_signal = signal.SIGKILL

    def _start_primary(self):
        return self._start_node(servers.Valkey(self.machine.folder, *VALKEY_SETTINGS))

    def _start_replica(self):
        source = "--replicaof", "127.0.0.1", str(self._replication.port)
        return self._start_node(servers.Valkey(self.machine.folder, *VALKEY_SETTINGS, *source))

    def _wait_for_replica(self):
        def has_caught_up():
            info = self._replica.read_info()
            return info["master_link_status"] == "up" and int(info["slave_repl_offset"]) >= position

        position = int(self.primary.read_info()["master_repl_offset"])
        self.machine.wait_until(has_caught_up, "the replica to catch up")

    def _promote(self):
        self.primary.call("REPLICAOF", "NO", "ONE")


DATABASES = {database.name: database for database in (Postgres, Valkey, Cluster)}
