"""Runs that change while ff waits for a confirmation are left alone (RN-36), and no limit of 0 is accepted."""

import contextlib
import json
import os
import pathlib
import pty
import subprocess
import time
from collections.abc import Iterator

from e2e.support.action_interfaces import run_ff
from e2e.support.action_world import World
from servers import FfServer, run_cases, serving

SLOW_S = 2  # ff derives the time of its question from the store's clock, within the latency of one request


@contextlib.contextmanager
def confirming(server: FfServer, *arguments: str) -> Iterator[None]:
    """The body runs between the question and the answer."""
    terminal, child = pty.openpty()
    command = [os.environ["FF"], *arguments, "--url", server.origin]
    with subprocess.Popen(command, stdin=child, stdout=child, stderr=child) as process:
        os.close(child)
        try:
            shown = b""
            while b"[y/N]" not in shown:
                shown += os.read(terminal, 4096)
            yield
            os.write(terminal, b"y\n")
            process.wait()
        finally:
            process.kill()
            os.close(terminal)


def retry_of_ids(work: pathlib.Path) -> None:
    with serving("memory:", work) as server:
        changed, unchanged = World(server, "failed"), World(server, "failed")
        with confirming(server, "retry", changed.seen["id"], unchanged.seen["id"]):
            time.sleep(SLOW_S)
            changed.retry()
            changed.fail()
        assert [world.run()["status"] for world in (changed, unchanged)] == ["failed", "queued"]


def dismissal_by_filter(work: pathlib.Path) -> None:
    with serving("memory:", work) as server:
        changed, unchanged = World(server, "failed"), World(server, "failed")
        with confirming(server, "dismiss", "--status", "failed"):
            changed.retry()
            changed.fail()
        assert [world.run().get("dismissed") for world in (changed, unchanged)] == [None, "manual"]


def cancellation_by_status(work: pathlib.Path) -> None:
    with serving("memory:", work) as server:
        changed, unchanged = World(server, "queued"), World(server, "queued")
        with confirming(server, "cancel", "--status", "queued"):
            changed.claim()
        assert [world.run()["status"] for world in (changed, unchanged)] == ["running", "cancelled"]


def unpausing_a_newer_pause(work: pathlib.Path) -> None:
    for by_filter in True, False:
        with serving("memory:", work) as server:
            worlds = changed, _ = World(server, "paused"), World(server, "paused")
            selection = ["--status", "paused"] if by_filter else [world.seen["id"] for world in worlds]
            with confirming(server, "unpause", *selection):
                time.sleep(SLOW_S)
                changed.pause_again()
            assert [world.run()["status"] for world in worlds] == ["paused", "queued"]


def approval_of_the_shown_question(work: pathlib.Path) -> None:
    with serving("memory:", work) as server:
        changed, unchanged = World(server, "question"), World(server, "question")
        with confirming(server, "approve", changed.seen["id"]):
            changed.answer()
            changed.ask_next()
        with confirming(server, "approve", unchanged.name):
            pass
        assert [len(world.run().get("approvals", [])) for world in (changed, unchanged)] == [1, 0]


def zero_is_not_unlimited(work: pathlib.Path) -> None:
    with serving("memory:", work) as server:
        world = World(server, "budget")
        budget = world.seen["budget"]
        commands = ["budget", "raise", budget, "--limit=tokens={}"], ["quota", "create", budget, "--concurrent={}"]
        for arguments in commands:
            assert run_ff(world, *(word.format(0) for word in arguments)).returncode == 2
            removed = run_ff(world, *(word.format("none") for word in arguments))
            assert removed.returncode == 0, removed
        limits = server.call("get_budget_status", budget_id=budget)["limits"]
        assert limits[0]["hard_limit"] == 0, json.dumps(limits)


cases = [retry_of_ids, dismissal_by_filter, cancellation_by_status, approval_of_the_shown_question]
run_cases([*cases, unpausing_a_newer_pause, zero_is_not_unlimited])
