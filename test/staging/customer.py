"""A client of the shop. It reaches the servers through nginx, and retries as the HTTP reference recommends."""

import contextlib
import http.client
import json
import math
import random
import subprocess
import time

from distance.client import Client, RequestFailed

from .deployment import LANGUAGES
from .encryption import decrypt

FINISHED = ("completed", "failed", "cancelled", "expired", "skipped")
RETRY_S = 0.25
SQL_TIMEOUT_S = 8  # doubles after each timeout


class Customer:
    """Looks after one run, which has the key `key`."""

    def __init__(self, workload, key):
        self.workload = workload
        self.key = key
        self.random = random.Random(f"{workload.seed}/{key}")
        self.language = self.random.choice(LANGUAGES)
        self.port = workload.deployment.port
        self.patience_s = workload.machine.patience_s
        self.expected_status = "completed"
        self.events = []  # what the stream shows now
        self.used_keys = []  # the encryption key of each value that it has received
        self._path = f"/v1/runs/{key}"

    def record(self, kind, **fields):
        self.workload.ledger.record(kind, **{"key": self.key, **fields})

    @contextlib.contextmanager
    def timed(self, name):
        began = time.monotonic()
        yield
        self.record("latency", name=name, began=began)

    def request(self, path, body=None, is_idle=False):
        """An idle client retries indefinitely, because disruptions can end each of its long polls for minutes."""
        deadline = math.inf if is_idle else time.monotonic() + self.patience_s
        while True:
            began = time.monotonic()
            try:
                with contextlib.closing(Client(self.port)) as client:
                    return decrypt(client.request(path, body), self.used_keys)
            except RequestFailed as error:
                is_full = "store_full" in str(error) and began <= self.workload.full_until
                if not (error.is_retryable or is_full) or time.monotonic() > deadline:
                    raise
            time.sleep(RETRY_S)

    def submit(self, task, arguments, **options):
        body = {"task": f"{task}-{self.language}", "key": self.key, "input": {"key": self.key, **arguments}}
        run = self.write("submit", lambda: self.request("/v1/runs", {"queue": self.language, **body, **options}))
        self.acknowledge(run["id"])
        return run

    def submit_in_transaction(self, task, commits):
        sql = f"""BEGIN;
            INSERT INTO receipts VALUES ('{self.key}') ON CONFLICT DO NOTHING;
            SELECT flowfabric.submit('{task}-{self.language}', '{json.dumps({"key": self.key})}',
                                     lane => '{self.language}', key => '{self.key}');
            {"COMMIT" if commits else "ROLLBACK"}"""
        self.write("transaction", lambda: self._execute_sql(sql))
        if commits:
            self.acknowledge(self.write("creation after commit", self._wait_for_creation)["id"])
        else:
            self.record("rollback")

    def signal(self, name, value):
        self.write("signal", lambda: self.request(f"{self._path}/signals/{name}?key=once", value))

    def ask_to_cancel(self):
        def ask():
            try:
                self.request(f"{self._path}/cancel", {"reason": "plans changed", "ask": True})
            except RequestFailed:  # an earlier request may have finished the run
                if self.request(self._path)["status"] != "cancelled":
                    raise

        self.write("cancel", ask)

    def ask(self, name, value, key):
        """Returns None if a failover lost the request after a worker had taken it, and the run then finished."""
        began = time.monotonic()

        def wait_for_reply():
            deadline, path = time.monotonic() + self.patience_s, f"{self._path}/requests/{name}?key={key}&wait=20s"
            while (reply := self.request(path, value))["status"] == "pending":
                assert time.monotonic() < deadline, "the request is stuck"
            if reply["status"] == "unanswered" and self.workload.wait_out_loss(began):
                return None
            assert reply["status"] == "replied", f"the request failed: {reply}"
            return reply["value"]

        return self.write("request and reply", wait_for_reply)

    def read_value(self, name):
        return self.request(f"{self._path}/values/{name}").get("value")

    def publish(self, name, value):
        """Publishes twice, as a webhook that is delivered again does."""
        body = {"name": name, "value": value, "subject": self.key, "key": json.dumps(value)}
        for _ in range(2):
            self.write("publish", lambda: self.request("/v1/publish", body))

    def write(self, name, call):
        """Repeats an idempotent call only if a failover may have lost it. Any other acknowledged write must last."""
        while True:
            began = time.monotonic()
            with self.timed(name):
                response = call()
            if not self.workload.wait_out_loss(began):
                return response

    def read(self, call):
        """Repeats a read if a cluster's failover may have lost the unacknowledged write that it saw."""
        while True:
            began = time.monotonic()
            response = call()
            if not self.workload.wait_out_unreplicated_reads(began):
                return response

    def wait_for_result(self, is_idle=False):
        run = self.wait_until_finished(is_idle)
        assert run["status"] == self.expected_status, f"the run is {run['status']}: {run.get('reason')}"
        return run.get("result")

    def wait_until_finished(self, is_idle=False):
        """An idle client has no deadline, and waits for almost as long as nginx allows."""
        deadline, wait = (math.inf, "50s") if is_idle else (time.monotonic() + self.patience_s, "20s")
        while (run := self.request(f"{self._path}?wait={wait}", is_idle=is_idle))["state"] not in FINISHED:
            assert time.monotonic() < deadline, f"the run is stuck as {run['status']}: {run.get('why')}"
        return run

    def wait_for_runs(self, tag, is_expected):
        """Waits for runs that the server creates itself, and looks again if a failover may have undone them."""
        deadline = time.monotonic() + self.patience_s
        while True:
            began = time.monotonic()
            runs = self.read(lambda: self.request(f"/v1/runs?tag={tag}"))["runs"]
            if is_expected(runs) and not self.workload.wait_out_loss(began):
                return runs
            assert began < deadline, f"the runs with the tag {tag} are stuck: {runs}"
            time.sleep(2 * RETRY_S)

    def count_runs_except(self, ignored_status):
        """Counts by status. The server's counts are lower bounds in a large store, so this pages through the runs."""
        counts = {}
        for status in self.request("/v1/counts")["counts"].keys() - {ignored_status}:
            path = f"/v1/runs?status={status}&limit=100"
            page = self.request(path)
            counts[status] = len(page["runs"])
            while page.get("next"):
                page = self.request(f"{path}&after={page['next']}")
                counts[status] += len(page["runs"])
        return counts

    def read_stream(self):
        """Follows the stream to its end like an EventSource, and returns the values that remain after resets."""
        path = f"{self._path}/stream?verify=true"
        cursor, began = None, time.monotonic()
        while True:
            for message in self._receive_messages(path, cursor):
                if message.get("event") == "end":
                    return [event["value"] for event in self.events]
                if message.get("event") == "failure":
                    # Exception: guides/valkey-cluster.md#lagging-replica
                    may_diverge = self.workload.wait_out_loss(began) or began <= self.workload.unreplicated_reads_until
                    assert may_diverge, f"the stream failed: {message['data']}"
                    self.events, cursor, began = [], None, time.monotonic()
                    break
                cursor = message.get("id", cursor)
                self._apply_event(decrypt(json.loads(message["data"]), self.used_keys))
            time.sleep(4 * RETRY_S)

    def _apply_event(self, event):
        def is_discarded(old):
            return old["id"] >= event["discard_from"] and old.get("step") == event.get("step")

        self.events = (
            [old for old in self.events if not is_discarded(old)] if "reset" in event else [*self.events, event]
        )

    def _receive_messages(self, path, cursor):
        """Yields the server-sent events of one connection. A permanent HTTP error becomes a `failure` event."""
        with contextlib.closing(Client(self.port)) as client, contextlib.suppress(OSError, http.client.HTTPException):
            client.connection.request("GET", path, headers={"Last-Event-ID": cursor} if cursor else {})
            response, message = client.connection.getresponse(), {}
            if response.status != 200:
                error = RequestFailed(self._path, response.status, response.read().decode())
                if not error.is_retryable:
                    yield {"event": "failure", "data": str(error)}
            for line in response:
                name, _, value = line.decode().rstrip("\n").partition(": ")
                message[name] = value
                if line == b"\n" and "data" in message:
                    yield message
                    message = {}

    def acknowledge(self, run_id):
        self._path = f"/v1/runs/{run_id}"
        self.workload.acknowledged.append(self)

    def _wait_for_creation(self):
        deadline = time.monotonic() + self.patience_s
        while not (runs := self.request(f"/v1/runs?key={self.key}")["runs"]):
            assert time.monotonic() < deadline, "the committed submission did not become a run"
            time.sleep(RETRY_S)
        return runs[0]

    def _execute_sql(self, sql):
        database = self.workload.deployment.database
        deadline, timeout_s = time.monotonic() + self.patience_s, SQL_TIMEOUT_S
        while time.monotonic() < deadline:
            began = time.monotonic()
            try:
                psql = database.run_psql(database.application_url, sql, timeout_s)
            except subprocess.TimeoutExpired:
                timeout_s *= 2
                continue
            if psql.returncode == 0:
                return
            is_disconnected = psql.returncode == 2
            assert is_disconnected or self.workload.wait_out_loss(began), f"the transaction failed: {psql.stderr}"
            time.sleep(RETRY_S)
        raise AssertionError("the database stayed unavailable for a transaction")
