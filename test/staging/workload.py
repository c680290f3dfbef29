"""Starts customers at a steady rate, each in a thread, and tracks the runs that the shop has acknowledged."""

import collections
import contextlib
import math
import random
import threading
import time

from . import erasure  # noqa: F401 (registers its scenario)
from .customer import Customer
from .scenarios import SCENARIOS

MAX_ACTIVE = 20  # bounds the backlog on a slow machine


class Workload:
    def __init__(self, deployment, ledger, seed, rate):
        self.deployment = deployment
        self.machine = deployment.machine
        self.ledger = ledger
        self.seed = seed
        self.is_upgraded = False
        self.acknowledged = []
        self.unreplicated_reads_until = -math.inf  # unlike a write, a read doesn't wait for a replica
        self._rate = rate
        self._random = random.Random(seed)
        self._counts = collections.Counter()
        self._loss_ended_at = -math.inf

    def use_current_format(self):
        """The pods start a worker for the tasks that need the format. See `serve_travel` in shop/shop.py."""
        (self.machine.folder / "upgraded").touch()
        for pod in self.deployment.pods:
            self.machine.wait_until((self.machine.folder / f"{pod.name}.travel").exists, f"the new tasks of {pod.name}")
        self.is_upgraded = True

    def new_customer(self, name):
        self._counts[name] += 1
        return Customer(self, f"{name}-{self._counts[name]}")

    def spawn(self, play, customer, *args):
        def run():
            try:
                play(customer, *args)
            except Exception as error:
                self.ledger.record("problem", message=f"{customer.key}: {type(error).__name__}: {error}")

        thread = threading.Thread(target=run, name=customer.key, daemon=True)
        thread.start()
        return thread

    def join(self, threads):
        """Waits longer than a customer does, because the customer can report the reason."""
        for thread in threads:
            thread.join(self.machine.patience_s + 30)
            assert not thread.is_alive(), f"the client of {thread.name} is stuck"

    def play_all(self, play, customers, *args):
        for first in range(0, len(customers), MAX_ACTIVE):
            self.join([self.spawn(play, customer, *args) for customer in customers[first : first + MAX_ACTIVE]])

    @contextlib.contextmanager
    def traffic(self):
        """Customers arrive during the block, and have all left when it ends."""
        active, closed = [], threading.Event()

        def admit_customers():
            while not closed.wait(1 / self._rate):
                active[:] = [thread for thread in active if thread.is_alive()]
                if len(active) < MAX_ACTIVE:
                    play = self._choose_scenario().play
                    active.append(self.spawn(play, self.new_customer(play.__name__)))

        arrivals = threading.Thread(target=admit_customers)
        arrivals.start()
        try:
            yield
        finally:
            closed.set()
            arrivals.join()
        self.join(active)

    @contextlib.contextmanager
    def losing_commits(self):
        """The guarantees don't cover commits during the block."""
        began, self._loss_ended_at = time.monotonic(), math.inf
        try:
            yield
        finally:
            self._loss_ended_at = time.monotonic()
            self.ledger.record("loss", began=began)

    def wait_out_loss(self, since):
        """Waits for the end of a failover in progress. Returns whether a commit after `since` may have been lost."""
        while self._loss_ended_at == math.inf:
            time.sleep(0.05)
        return since <= self._loss_ended_at

    def wait_out_unreplicated_reads(self, since):
        """Waits until a cluster has failed over. Returns whether a read after `since` may have seen a lost write."""
        while self.unreplicated_reads_until == math.inf:
            time.sleep(0.05)
        return since <= self.unreplicated_reads_until

    def check_all_completed(self):
        """A failover can undo a completion that a client has seen, and children and handlers have no client."""
        self.play_all(Customer.wait_for_result, self.acknowledged)
        auditor = self.new_customer("auditor")
        expected = collections.Counter(customer.expected_status for customer in self.acknowledged)
        del expected["completed"]
        deadline = time.monotonic() + self.machine.patience_s
        while (counts := auditor.count_runs_except("completed")) != dict(expected):
            assert time.monotonic() < deadline, f"all runs but {dict(expected)} should have completed: {counts}"
            time.sleep(0.25)

    def _choose_scenario(self):
        store = self.deployment.database.name
        usable = [one for one in SCENARIOS if store in one.stores and (self.is_upgraded or not one.needs_upgrade)]
        return self._random.choices(usable, [one.weight for one in usable])[0]
