"""Starts customers in waves of a fixed size, each in a thread, and tracks the runs that the shop has acknowledged."""

import collections
import contextlib
import math
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from . import erasure  # noqa: F401 (registers its scenario)
from .customer import Customer
from .scenarios import SCENARIOS

MAX_ACTIVE = 20  # bounds the backlog on a slow machine
BURST_INTERVAL_S = 0.05


class Workload:
    def __init__(self, deployment, ledger, seed, rate, wave_size):
        self.deployment = deployment
        self.machine = deployment.machine
        self.ledger = ledger
        self.seed = seed
        self.is_upgraded = False
        self.acknowledged = []
        self.unreplicated_reads_until = -math.inf  # unlike a write, a read doesn't wait for a replica
        self.full_until = -math.inf  # until then, a shard may reject new work
        self._rate = rate
        self._wave_size = wave_size
        self._arrivals = None  # runs one arrival after another while there is traffic
        self._active = []
        self._deck = []
        self._random = random.Random(seed)
        self._counts = collections.Counter()
        self._loss_ended_at = -math.inf

    def use_current_format(self):
        """Adds the scenarios that need the format."""
        self.is_upgraded = True
        self._deck.clear()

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
        """The block may start waves. Their customers have all left when it ends."""
        self._arrivals = ThreadPoolExecutor(1)
        try:
            yield
        except BaseException:
            self._arrivals.shutdown(wait=False, cancel_futures=True)
            raise
        self._arrivals.shutdown()
        self.join(self._active)

    def start_wave(self):
        """Call it just before a disruption. Returns when half of the customers have arrived, and the rest follow.

        The number of customers doesn't depend on how long a phase lasts, so a busy machine gets no additional work.
        """
        self._arrivals.submit(self._wait_for_capacity).result()
        plays = [self._choose_scenario().play for _ in range(self._wave_size)]
        for number, play in enumerate(plays):
            customer = self.new_customer(play.__name__)
            if number < len(plays) / 2:
                self._admit(play, customer, BURST_INTERVAL_S)
            else:
                self._arrivals.submit(self._admit, play, customer, 1 / self._rate)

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
        # Exception: reference/guarantees.md#asynchronous-failover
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

    def _wait_for_capacity(self):
        self._active = [thread for thread in self._active if thread.is_alive()]
        self.join(self._active[: max(0, len(self._active) + self._wave_size - MAX_ACTIVE)])

    def _admit(self, play, customer, delay_s):
        time.sleep(delay_s)
        self._active.append(self.spawn(play, customer))

    def _choose_scenario(self):
        """Draws without replacement, so that even a short test plays every scenario."""
        store = self.deployment.database.name
        usable = [one for one in SCENARIOS if store in one.stores and (self.is_upgraded or not one.needs_upgrade)]
        if not self._deck:
            self._deck = [one for one in usable for _ in range(one.weight)]
            self._random.shuffle(self._deck)
        return self._deck.pop()
