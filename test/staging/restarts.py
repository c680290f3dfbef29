"""A rolling restart repeats no step and fails no at-most-once step, even in runs that outlast any grace period."""

from concurrent.futures import ThreadPoolExecutor

from .disruptions import wait_for_recovery


def restart_pods(workload):
    """Replaces half of the pods at a time. In between, old and new pods execute runs."""
    pods, release = workload.deployment.pods, workload.deployment.release

    def replace(pod):
        status = pod.container.stop()
        assert status == 0, f"{pod.name} exited with status {status} after SIGTERM"
        pod.start(release)

    for half in pods[: len(pods) // 2], pods[len(pods) // 2 :]:
        workload.start_wave()
        with ThreadPoolExecutor() as pool:
            list(pool.map(replace, half))
        wait_for_recovery(workload)


def start_payroll(customer, at_most_once):
    customer.submit("payroll", {"once": at_most_once}, queue=f"travel-{customer.language}")
    machine = customer.workload.machine
    machine.wait_until((machine.folder / f"{customer.key}.paid").exists, f"{customer.key} to start")


def finish_payroll(customer):
    folder = customer.workload.machine.folder
    (folder / f"{customer.key}.closed").touch()
    count = customer.wait_for_result()
    paid = [int(line) for line in (folder / f"{customer.key}.paid").read_text().split()]
    assert paid == list(range(count)), f"a rolling restart repeated or skipped a step: {paid}"


def restart_during_long_runs(workload):
    """The runs keep starting steps until every pod has been replaced. See `payroll` in shop/travel.py."""
    customers = []
    for pod in workload.deployment.pods[:2]:
        for at_most_once in (False, True):
            customer = workload.new_customer("payroll")
            customer.language = pod.language
            start_payroll(customer, at_most_once)
            customers.append(customer)
    restart_pods(workload)
    workload.play_all(finish_payroll, customers)
