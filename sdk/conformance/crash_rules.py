"""The rules for the runs of a crashed worker. worker_rules.py runs them."""

from rule_case import Case, rule, step
from saga_play import expect
from stage import Driver


async def start_registered(case: Case, workers: dict[str, Driver]) -> None:
    known = set(case.stage.proxy.workers)
    driver = await case.start_worker()

    async def find_id() -> bool:
        for worker in (await case.stage.request("ops/list_workers", {"limit": 1000})).get("workers", ()):
            if worker["worker_instance_id"] not in known and case.queue in worker["lanes"]:
                workers[worker["worker_instance_id"]] = driver
        return driver in workers.values()

    await case.until("the worker has registered", find_id)


async def crash_worker_of(case: Case, workers: dict[str, Driver], run: str) -> None:
    worker = (await case.stage.request(f"runs/{run}"))["worker"]
    await workers.pop(worker).kill()
    await case.stage.request("worker/leave", {"worker": worker, "crashed": True})


@rule
async def one_crash_stalls_no_other_worker(case: Case) -> None:
    workers: dict[str, Driver] = {}
    await start_registered(case, workers)
    long_runs = [await case.submit(step("long")) for _ in range(2)]
    await case.call("long", 2)
    for _ in range(2):
        await start_registered(case, workers)
    await crash_worker_of(case, workers, long_runs[0])
    await case.call("long", 4)
    for _ in range(18):  # every remaining slot of both workers
        await case.submit(step("short"))
    await case.call("short", 18)


@rule
async def poison_run_waits_for_an_idle_worker_and_fails_alone(case: Case) -> None:
    workers: dict[str, Driver] = {}
    policy = {"max_reclaim_count": 1}  # so that the rule needs few processes
    await start_registered(case, workers)
    poison = await case.submit(step("poison"), policy=policy)
    await case.call("poison")
    await start_registered(case, workers)
    neighbors = [await case.submit(step("neighbor")) for _ in range(10)]  # more than the first worker can take
    await case.call("neighbor", 10)
    await crash_worker_of(case, workers, poison)

    async def answer_neighbors() -> bool:
        for count in range(case.called.count("neighbor")):
            await case.answer("neighbor", count + 1)
        return case.called.count("poison") == 2

    expect(await case.status(poison), "queued")
    await case.until("the drained worker starts the poison run", answer_neighbors)
    expect([run for run in neighbors if await case.status(run) == "running"], [])
    await crash_worker_of(case, workers, poison)
    await case.reaches("failed", poison)
    await start_registered(case, workers)

    async def have_neighbors_completed() -> bool:
        await answer_neighbors()
        return {await case.status(run) for run in neighbors} == {"completed"}

    await case.until("the neighbors have completed", have_neighbors_completed)
