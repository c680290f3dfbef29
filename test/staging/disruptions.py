"""What goes wrong while customers arrive. To add a disruption, write a function and list it in DISRUPTIONS."""

import contextlib
import itertools
import time
from concurrent.futures import ThreadPoolExecutor

from .cluster import HOME_TAG
from .customer import Customer
from .deployment import LEASE_S
from .scenarios import read_answer


class Gate:
    """Holds a customer's run inside a step, so that a disruption hits it there. See `pass_gate` in shop/shop.py."""

    def __init__(self, customer):
        self._machine = customer.workload.machine
        self._name = customer.key

    def wait_until_reached(self):
        self._machine.wait_until((self._machine.folder / f"{self._name}.reached").exists, f"{self._name} to start")

    def forget_arrival(self):
        (self._machine.folder / f"{self._name}.reached").unlink()

    def open(self):
        (self._machine.folder / f"{self._name}.open").touch()


def submit_to_pod(customer, pod, gate=None):
    customer.language = pod.language
    customer.submit("receipt", {"gate": gate}, queue=pod.name)


def hold_runs(workload, name):
    """Returns a customer for each pod, whose run is waiting at its gate."""
    customers = [workload.new_customer(f"{name}-{pod.language}") for pod in workload.deployment.pods]
    for pod, customer in zip(workload.deployment.pods, customers, strict=True):
        submit_to_pod(customer, pod, gate=customer.key)
    for customer in customers:
        Gate(customer).wait_until_reached()
    return customers


def finish_held_run(customer):
    Gate(customer).open()
    customer.record("outcome", step="send", token=customer.wait_for_result())


@contextlib.contextmanager
def work_in_flight(workload):
    """Starts a wave. Also keeps every pod inside a step during the block, however fast the wave is served."""
    held = hold_runs(workload, "held")
    workload.start_wave()
    yield
    workload.play_all(finish_held_run, held)


def wait_for_recovery(workload):
    """Returns once every server has accepted a new run and every pod has completed one."""

    def probe(customer, pod, server):
        customer.port = server.port
        submit_to_pod(customer, pod)
        customer.wait_for_result()

    pairs = zip(workload.deployment.pods, itertools.cycle(workload.deployment.servers))
    workload.join([workload.spawn(probe, workload.new_customer("probe"), *pair) for pair in pairs])
    for service in workload.deployment.services:
        service.check_running()


def roll_out(workload, release):
    """Replaces half of the processes at a time. In between, both releases have to execute runs."""

    def replace(service):
        status = service.container.stop()
        assert status == 0, f"{service.name} exited with status {status} after SIGTERM"
        service.start(release)

    deployment = workload.deployment
    half = len(deployment.pods) // 2
    for server, pods in zip(deployment.servers, (deployment.pods[:half], deployment.pods[half:]), strict=True):
        workload.start_wave()
        with ThreadPoolExecutor() as pool:
            list(pool.map(replace, [server, *pods]))
        wait_for_recovery(workload)
    deployment.release = release


def raise_format(workload):
    workload.start_wave()
    workload.deployment.run_ff("schema", "upgrade")
    wait_for_recovery(workload)  # a server learns the format in its next transaction
    workload.use_current_format()


def choose_victims(workload, random):
    """Returns a server and two neighboring pods, which have different languages."""
    pods = workload.deployment.pods
    first = random.randrange(len(pods) - 1)
    return [random.choice(workload.deployment.servers), *pods[first : first + 2]]


def kill(workload, random):
    victims = choose_victims(workload, random)
    with work_in_flight(workload):
        for service in victims:
            service.container.kill()
        for service in victims:
            service.start(workload.deployment.release)


def freeze(workload, random):
    """Pauses processes until their leases have expired."""
    with work_in_flight(workload), contextlib.ExitStack() as paused:
        for service in choose_victims(workload, random):
            paused.enter_context(service.container.frozen())
        time.sleep(LEASE_S * random.uniform(1.1, 1.5))


def silence(workload, _random):
    with work_in_flight(workload):
        for proxy in workload.deployment.database.endpoints.values():
            proxy.silence()


def failover(workload, _random):
    """Besides the traffic's commits, it always loses the end of a run on each pod, and half of a streamed answer."""
    database, words = workload.deployment.database, 8
    database.ensure_replica()
    reader = workload.new_customer("lost-answer")
    reader.submit("chat", {"words": words, "gate": reader.key})
    clients = [workload.spawn(read_answer, reader, words)]
    finishers = hold_runs(workload, "lost-finish")
    workload.start_wave()

    with workload.losing_commits():
        database.stop_replication()
        clients.append(workload.spawn(Customer.signal, reader, "question", "Is my refund approved?"))
        for customer in finishers:
            Gate(customer).open()
        workload.play_all(Customer.wait_for_result, finishers)
        workload.machine.wait_until(lambda: len(reader.events) > 2, "the start of the answer")
        database.fail_over()

    Gate(reader).open()
    workload.play_all(Customer.wait_for_result, finishers)  # before a restart could free these runs
    workload.join(clients)


def migration(workload, random):
    """Moves the slot of a shard to another primary, and then the slot of home."""
    cluster = workload.deployment.database
    with work_in_flight(workload):
        cluster.migrate(random.choice([tag for tag in cluster.find_owners() if tag != HOME_TAG]))
    wait_for_recovery(workload)
    with work_in_flight(workload):
        cluster.migrate(HOME_TAG)


DISRUPTIONS = {disrupt.__name__: disrupt for disrupt in (kill, freeze, silence, failover)}
