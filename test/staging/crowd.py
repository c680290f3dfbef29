"""Hundreds of open browser tabs. Each chat has one client that streams and one that waits for the result."""

import contextlib
import functools

from .audit import MAX_STATEMENTS_PER_IDLE_CLIENT
from .customer import Customer
from .scenarios import read_answer

WORDS = 2
SAMPLE_S = 2
MAX_SAMPLES = 15


def wait_for_answer(customer):
    customer.record("outcome", step="answer", token=customer.wait_for_result(is_idle=True))


@contextlib.contextmanager
def idle_crowd(workload, client_count):
    """Measures what the clients cost, and keeps them waiting during the block. Enter it while there is no traffic."""
    deployment = workload.deployment
    measure = functools.partial(deployment.database.measure_statement_rate, deployment.release.uses_pooler, SAMPLE_S)
    before = measure()
    customers = [workload.new_customer("tab") for _ in range(client_count // 2)]
    workload.play_all(Customer.submit, customers, "chat", {"words": WORDS})
    clients = [workload.spawn(wait_for_answer, customer) for customer in customers]
    clients += [workload.spawn(read_answer, customer, WORDS) for customer in customers]
    workload.machine.wait_until(lambda: all(customer.events for customer in customers), "the streams to start")
    if clients:
        for _ in range(MAX_SAMPLES):  # on a slow machine, the first samples include the clients' arrival
            after = measure()
            if after - before <= MAX_STATEMENTS_PER_IDLE_CLIENT * len(clients):
                break
        workload.ledger.record("idle", clients=len(clients), before=before, after=after)
    yield
    workload.play_all(Customer.signal, customers, "question", "Are you still there?")
    workload.join(clients)
