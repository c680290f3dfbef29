"""A command changes exactly the runs that its keys or its filter name."""

import pathlib

from e2e.support.action_interfaces import run_ff
from e2e.support.action_world import World
from servers import run_cases, serving, until


def submit(world: World, key: str, **fields: object) -> str:
    return str(world.request("POST", "/v1/runs", {"task": "keyed", "queue": "keyed", "key": key, **fields})["id"])


def field_of(world: World, run_id: str, name: str) -> object:
    return world.request("GET", f"/v1/runs/{run_id}").get(name)


def long_keys(work: pathlib.Path) -> None:
    with serving("memory:", work) as server:
        world = World(server, "queued")
        keys = ["k" * 63, "k" * 256, "注文" * 40, "Müller", "Müller GmbH"]
        runs = [submit(world, key) for key in keys]
        assert run_ff(world, "cancel", keys[1]).returncode == 0
        assert run_ff(world, "cancel", "--stdin", "--yes", stdin=f"{keys[2]}\n {keys[4]} \n").returncode == 0
        assert [field_of(world, run, "status") == "cancelled" for run in runs] == [False, True, True, False, True]
        rejected = run_ff(world, "cancel", "k" * 257)
        assert (rejected.returncode, "at most 256 bytes, got 257" in rejected.stderr) == (2, True), rejected


def throttled_runs(work: pathlib.Path) -> None:
    with serving("memory:", work) as server:
        world = World(server, "queued")
        run = submit(world, "held", limits=["undefined"], tags={"customer": "acme"})
        until(lambda: field_of(world, run, "status") == "throttled")
        assert run_ff(world, "priority", "--tag", "customer=acme", "7", "--yes").returncode == 0
        assert field_of(world, run, "priority") == 7
        assert run_ff(world, "hold", "--tag", "customer=acme", "--yes").returncode == 0
        assert field_of(world, run, "status") == "paused"


def runs_without_an_error_type(work: pathlib.Path) -> None:
    with serving("memory:", work) as server:
        world = World(server, "failed")
        run = submit(world, "late", expires="1ms")
        until(lambda: field_of(world, run, "status") == "timed_out")
        assert run_ff(world, "dismiss", "--error-type", "none", "--yes").returncode == 0
        assert [field_of(world, run, "dismissed"), world.run().get("dismissed")] == ["manual", None]


run_cases([long_keys, throttled_runs, runs_without_an_error_type])
