"""Failures that must disturb only what they hit. Each one lasts until its checks have passed."""

import collections
import contextlib
import time
from collections.abc import Callable, Iterator

from distance.client import Client, RequestFailed

from .backlog import remove_backlog
from .customer import Customer
from .deployment import LANGUAGES
from .disruptions import Gate, finish_held_run
from .remote_deployment import LEASE_S
from .scenarios import chat
from .workload import Workload

OUTAGE_S = LEASE_S + 1
PLAIN_REQUESTS = 20
LONG_WAIT_S = 9  # above nginx's timeout for quick requests
LARGE_INPUT_BYTES = 2 << 20  # above nginx's default limit


def new_customers(workload: Workload, name: str) -> list[Customer]:
    """Returns a customer for each language."""
    customers = [workload.new_customer(f"{name}-{language}") for language in LANGUAGES]
    for customer, language in zip(customers, LANGUAGES, strict=True):
        customer.language = language
    return customers


def start_run(customer: Customer) -> None:
    customer.submit("receipt", {"gate": customer.key})
    with customer.timed("start"):
        Gate(customer).wait_until_reached()


def start_short_run(customer: Customer) -> None:
    Gate(customer).open()
    start_run(customer)


def start_long_runs(workload: Workload) -> list[Customer]:
    customers = new_customers(workload, "long")
    for customer in customers:
        start_run(customer)
    return customers


def check_runs_start(workload: Workload) -> None:
    for customer in new_customers(workload, "unrelated"):
        start_short_run(customer)


@contextlib.contextmanager
def undisturbed_runs(workload: Workload) -> Iterator[None]:
    """Keeps every pod inside a step during the block, and checks that no pod loses its run."""

    def has_renewed(customer: Customer) -> bool:
        run = customer.request(f"/v1/runs/{customer.key}")
        assert (run["status"], run["attempt"]) == ("running", 0), f"a live worker lost {customer.key}: {run}"
        details = customer.request("/v1/ops/describe_execution", {"execution_id": run["id"]})["execution"]
        return bool(details["lease_expires_at"] > 1000 * (ended_at + LEASE_S))

    customers = start_long_runs(workload)
    yield
    ended_at = time.time()
    workload.machine.wait_until(lambda: all(map(has_renewed, customers)), "the workers to renew their leases")
    workload.play_all(finish_held_run, customers)


def outlast_leases(workload: Workload, recover: Callable[[], None]) -> None:
    """No run can start in this outage, but the submissions must get only retryable errors."""
    clients = [workload.spawn(start_short_run, customer) for customer in new_customers(workload, "patient")]
    time.sleep(OUTAGE_S)
    recover()
    workload.join(clients)


def check_nginx_avoids_silence(port: int) -> None:
    """Without a health check, half of the requests would fail."""
    failures = 0
    for _ in range(PLAIN_REQUESTS):
        with contextlib.closing(Client(port)) as client:
            try:
                client.request("/readyz")
            except RequestFailed:
                failures += 1
        assert failures <= PLAIN_REQUESTS // 4, "nginx keeps sending requests to the silent server"


def check_nginx_limits(workload: Workload) -> None:
    """Large bodies, long waits and streams pass. This client doesn't retry."""
    with contextlib.closing(Client(workload.deployment.port)) as client:
        run = client.request("/v1/runs", {"task": "unserved", "input": "x" * LARGE_INPUT_BYTES})
        path = f"/v1/runs/{run['id']}"
        assert client.request(f"{path}?wait={LONG_WAIT_S}s")["status"] == "queued"
        client.request(f"{path}/cancel", {})
        client.connection.request("DELETE", path)
        assert client.connection.getresponse().status == 200, "the run was not erased"
    chat(workload.new_customer("chat"))


def check_no_step_repeated(workload: Workload) -> None:
    """Unlike the audit, this counts executions without a lease too. A killed worker records nothing."""
    counts = collections.Counter((one.key, one.step) for one in workload.ledger.read()["execution"])
    assert set(counts.values()) == {1}, f"live workers repeated steps: {counts.most_common(5)}"


def silent_server(workload: Workload) -> None:
    deployment = workload.deployment
    server = deployment.servers[0]
    with undisturbed_runs(workload):
        with server.container.frozen():
            leases_end_at = time.monotonic() + OUTAGE_S
            check_runs_start(workload)
            check_nginx_avoids_silence(deployment.port)
            time.sleep(max(0, leases_end_at - time.monotonic()))
            check_runs_start(workload)
            server.container.kill()
        server.start(deployment.release)


def only_server_restart(workload: Workload) -> None:
    deployment = workload.deployment
    server, spare = deployment.servers
    spare.container.stop()
    with undisturbed_runs(workload):
        server.container.stop()
        outlast_leases(workload, lambda: server.start(deployment.release))
    spare.start(deployment.release)


def two_host_failover(workload: Workload) -> None:
    database = workload.deployment.database
    with undisturbed_runs(workload):
        database.crash_primary()
        outlast_leases(workload, database.promote_standby)


def killed_worker(workload: Workload) -> None:
    """The surviving pod of each language resumes a long run, and must keep claiming other runs."""
    victims, interrupted = workload.deployment.pods, start_long_runs(workload)
    workload.deployment.start_pods()
    for pod, customer in zip(victims, interrupted, strict=True):
        Gate(customer).forget_arrival()
        pod.container.kill()
    with undisturbed_runs(workload):
        check_runs_start(workload)
        for customer in interrupted:
            Gate(customer).wait_until_reached()
        for _ in range(3):  # a claim from before the resumption could start the first ones
            check_runs_start(workload)
    workload.play_all(finish_held_run, interrupted)


def runaway_backlog(workload: Workload) -> None:
    with undisturbed_runs(workload):
        remove_backlog(workload, lambda: check_runs_start(workload))


INCIDENTS = {
    play.__name__: play
    for play in (silent_server, only_server_restart, two_host_failover, killed_worker, runaway_backlog)
}
