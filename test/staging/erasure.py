"""A customer whose data is erased while the others use the same limit keys, event log and servers."""

from .scenarios import scenario


@scenario(weight=1)
def forgotten(customer):
    """A failover can undo any of these calls, so all of them are repeated together."""
    key, tenant = customer.key, f"tenant:{customer.random.randint(1, 6)}"
    fields = {"task": "unserved", "key": key, "tags": {"customer": key}, "extra_limits": [tenant]}

    def find_runs():
        return customer.request(f"/v1/runs?tag=customer={key}")["runs"]

    def submit_and_erase():
        """Returns what remains. The run expires, because no worker has its task."""
        run_id = customer.request("/v1/runs", {**fields, "expires": "1s"})["id"]
        customer.request("/v1/publish", {"name": "browsed", "subject": key})
        customer.wait_for_runs(f"customer={key}", lambda runs: all("finished_at" in run for run in runs))
        customer.request("/v1/ops/erase_subject", {"subject": key})
        for each in {run_id, *(run["id"] for run in find_runs())}:
            customer.request("/v1/ops/erase_run", {"execution_id": each})
        return find_runs() + customer.request(f"/v1/published?subject={key}")["events"]

    remains = customer.write("submit and erase", submit_and_erase)
    assert not remains, f"the erasure left {remains}"
