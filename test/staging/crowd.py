"""Many open browser tabs. Each chat has one client that streams and one that waits for the result."""

import contextlib
import functools

from .audit import MAX_STATEMENTS_PER_IDLE_CLIENT
from .customer import Customer
from .scenarios import read_answer

WORDS = 2
SAMPLE_S = 2
MAX_SAMPLES = 15
BASELINE_SAMPLES = 3
BASELINE_SHARE = 0.2  # of the clients; enough that each server has one for each shard


def wait_for_answer(customer):
    customer.record("outcome", step="answer", token=customer.wait_for_result(is_idle=True))


def open_tabs(workload, customers):
    """Returns the threads of the clients."""
    workload.play_all(Customer.submit, customers, "chat", {"words": WORDS})
    clients = [workload.spawn(wait_for_answer, customer) for customer in customers]
    clients += [workload.spawn(read_answer, customer, WORDS) for customer in customers]
    workload.machine.wait_until(lambda: all(customer.events for customer in customers), "the streams to start")
    return clients


@contextlib.contextmanager
def idle_crowd(workload, client_count):
    """Measures what the clients cost, and keeps them waiting during the block. Enter it while there is no traffic.

    A server with any waiting client reads a shard once after each commit there, such as a worker's heartbeat. That
    cost doesn't depend on the number of clients, so the first clients already wait during the baseline.
    """
    deployment = workload.deployment
    measure = functools.partial(deployment.database.measure_statement_rate, deployment.release.uses_pooler, SAMPLE_S)
    customers = [workload.new_customer("tab") for _ in range(client_count // 2)]
    early = int(len(customers) * BASELINE_SHARE)
    clients = open_tabs(workload, customers[:early])
    before = max(measure() for _ in range(BASELINE_SAMPLES))  # a stalled machine sends fewer statements
    if added := open_tabs(workload, customers[early:]):
        for _ in range(MAX_SAMPLES):  # on a slow machine, the first samples include the clients' arrival
            after = measure()
            if after - before <= MAX_STATEMENTS_PER_IDLE_CLIENT * len(added):
                break
        workload.ledger.record("idle", clients=len(added), before=before, after=after)
    clients += added
    yield
    workload.play_all(Customer.signal, customers, "question", "Are you still there?")
    workload.join(clients)
