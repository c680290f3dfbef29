"""A sharded store on a Valkey Cluster of three primaries, each with a replica that every write waits for."""

import contextlib
import re
import socket
import time

from servers import ClusterNode, form_cluster, is_healthy, join_cluster, migrate_slot

PRIMARIES = 3
HOME_TAG = b"{ff}"
SERVER_ADDRESS = re.compile(rb"^id=\d+ addr=(\S+) .* user=servers ", re.MULTILINE)
COMMAND_SOURCE = re.compile(rb"^\+[\d.]+ \[\d+ (\S+)\]", re.MULTILINE)  # in the output of MONITOR
DOCUMENTED_ACL = """on >secret ~{ff}* ~{ff/* &ff_* +@read +@write +@connection +@pubsub +@scripting +@transaction +info
    +time +config|get +wait +cluster|slots"""
SETTINGS = {
    "cluster-node-timeout": 5000,
    "cluster-require-full-coverage": "no",
    "cluster-replica-validity-factor": 0,
    "cluster-replica-no-failover": "yes",  # a slow machine must not change the roles in the middle of a disruption
    "cluster-allow-replica-migration": "no",
    "repl-diskless-sync-delay": 0,
    "repl-ping-replica-period": 1,
    "repl-timeout": 5,  # replication goes through the proxies, so it also has to recover from silence
}


class Monitor:
    """Counts the commands that the servers send to a node. CLIENT LIST would also count those inside functions."""

    def __init__(self, node):
        self._node = node
        self._addresses = self._list_servers()
        self._connection = socket.create_connection(("127.0.0.1", node.port))
        self._began = time.monotonic()
        self._connection.sendall(b"MONITOR\r\n")

    def stop(self):
        """Returns the commands a second."""
        self._connection.sendall(b"QUIT\r\n")
        with self._connection.makefile("rb") as stream:
            output = stream.read()
        seconds = time.monotonic() - self._began
        assert output.startswith(b"+OK"), f"MONITOR failed: {output[:200]}"
        addresses = self._addresses | self._list_servers()
        return sum(source in addresses for source in COMMAND_SOURCE.findall(output)) / seconds

    def close(self):
        self._connection.close()

    def _list_servers(self):
        return set(SERVER_ADDRESS.findall(self._node.call("CLIENT", "LIST")))


class Cluster:
    """Each node announces the port of its own proxy, so clients and replicas reach every node with the delay."""

    name = "cluster"

    def __init__(self, machine, delay_ms):
        self.machine = machine
        self._delay_ms = delay_ms
        self.endpoints = {}  # proxies, by node
        self._containers = {}
        nodes = [self._add_node() for _ in range(2 * PRIMARIES)]
        form_cluster(nodes[:PRIMARIES], nodes[PRIMARIES:])

    def url(self, clients, _prefers_pooler):
        """Each group of clients has its own user, so that its commands can be counted."""
        port = next(iter(self.endpoints.values())).port
        return f"valkey://{clients}:secret@127.0.0.1:{port}?shards={PRIMARIES}&wait=1"

    def measure_statement_rate(self, _prefers_pooler, seconds):
        with contextlib.ExitStack() as stack:
            monitors = [stack.enter_context(contextlib.closing(Monitor(node))) for node in self.endpoints]
            time.sleep(seconds)
            return sum(monitor.stop() for monitor in monitors)

    def find_owners(self):
        """Returns the primary of each of the store's hash tags."""
        self._wait_until_healthy()
        keys = ((key, node) for node in self._list_primaries() for key in node.call("KEYS", "{ff*"))
        return dict(sorted({re.match(rb"{.*?}", key)[0]: node for key, node in keys}.items()))

    def fail_over(self, primary, unreplicated_s):
        """Crashes a primary after it has executed writes that its replica lacks. The cluster promotes the replica."""
        port = str(self.endpoints[primary].port)
        [replica] = [node for node in self.endpoints if node.read_info().get("master_port") == port]
        replica.call("CONFIG", "SET", "masterauth", "wrong")  # keeps the replica from reconnecting
        replica.call("CLIENT", "KILL", "TYPE", "master")
        time.sleep(unreplicated_s)
        self._containers[primary].kill()
        replica.call("CONFIG", "SET", "cluster-replica-no-failover", "no")
        self.machine.wait_until(lambda: replica.read_info()["role"] == "master", "the promotion of the replica")
        replica.call("CONFIG", "SET", "masterauth", "", "cluster-replica-no-failover", "yes")
        self._start(primary)
        self._wait_until_healthy()

    def migrate(self, tag):
        """Adds a fourth primary with a replica on the first call. Moves the tag to a primary that has the fewest."""
        if len(self.endpoints) == 2 * PRIMARIES:
            join_cluster(list(self.endpoints), [self._add_node()], [self._add_node()])
        owners = self.find_owners()
        target = min((node for node in self._list_primaries() if node != owners[tag]), key=[*owners.values()].count)
        migrate_slot(target.call("CLUSTER", "KEYSLOT", tag), owners[tag], target)
        assert self.find_owners()[tag] == target, f"{tag} did not move"

    def _add_node(self):
        options = [word for setting, value in SETTINGS.items() for word in (f"--{setting}", str(value))]
        options += [word for user in ("servers", "pods") for word in ("--user", user, *DOCUMENTED_ACL.split())]
        node = ClusterNode(self.machine.folder, *options)
        self.endpoints[node] = self.machine.start_proxy(node.port, "", self._delay_ms)
        node.command += ["--cluster-announce-port", str(self.endpoints[node].port)]
        self._start(node)
        return node

    def _start(self, node):
        self._containers[node] = self.machine.start_daemon(f"valkey-{node.port}", node)

    def _list_primaries(self):
        return [node for node in self.endpoints if node.read_info()["role"] == "master"]

    def _wait_until_healthy(self):
        def has_all_replicas():
            return 2 * len(self._list_primaries()) == len(self.endpoints) and is_healthy(self.endpoints)

        self.machine.wait_until(has_all_replicas, "every primary to have a replica")
