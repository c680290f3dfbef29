"""A reader that applies resets ends with the saved output, although the worker, server and reader are killed."""

import contextlib
import json
import os
import random
import signal
import sys
from pathlib import Path

import pytest
from flowfabric import App
from processes import DEADLINE_S, running
from servers import until
from streaming_app import STEPS, TOKENS

HERE = Path(__file__).resolve().parent
VICTIMS = ["worker", "server", "reader"] * 2


def find_server(folder: Path) -> int | None:
    """Return the ID of the embedded server's process for the file in this folder."""
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # the process has just exited
            command = (process / "cmdline").read_text(errors="replace")
            if command.startswith(os.environ["FLOWFABRIC_SERVER"]) and f"{folder}/streams.db" in command:
                return int(process.name)
    return None


def apply_resets(events: list[dict]) -> list[str]:
    shown = []
    for event in events:
        if event["reset"]:
            step = (event["step"], event["key"])
            shown = [old for old in shown if (old["step"], old["key"]) != step or old["id"] < event["discard_from"]]
        else:
            shown.append(event)
    return [event["value"] for event in shown]


@pytest.mark.parametrize("seed", range(15 if os.environ.get("FF_SOAK") else 2))
def test_the_reader_ends_with_the_saved_output(seed, tmp_path):
    chance = random.Random(int(os.environ.get("FF_SEED", "0")) + seed)
    positions = sorted(chance.sample(range(STEPS * TOKENS), len(VICTIMS)))
    victims = chance.sample(VICTIMS, len(VICTIMS))
    for name in ["events", *(f"hold-{position}" for position in positions)]:
        (tmp_path / name).touch()
    run = App(tmp_path / "streams.db").remote("answer").options(key="answer").submit()
    env = {**os.environ, "PYTHONPATH": f"{HERE}{os.pathsep}{os.environ['PYTHONPATH']}"}
    commands = {
        "worker": [sys.executable, "-m", "flowfabric", "work", "streaming_app:app", "--no-reload", "--lease", "1m"],
        "reader": [sys.executable, "-m", "streaming_app"],
    }

    with contextlib.ExitStack() as stack:
        processes = {name: stack.enter_context(running(command, tmp_path, env)) for name, command in commands.items()}
        for index, (position, victim) in enumerate(zip(positions, victims, strict=True)):
            hold, reached = tmp_path / f"hold-{position}", tmp_path / f"reached-{position}"
            until(reached.exists)
            if index <= victims.index("worker"):
                # The first worker dies after the reader has a token of its attempt, so there must be a reset.
                token = reached.read_text()
                until(lambda token=token: token in (tmp_path / "events").read_text())
            server = until(lambda: find_server(tmp_path))
            if index != victims.index("worker") and chance.random() < 0.5:
                hold.unlink()  # the kill races with the next events and with saving the step
            if victim == "server":
                os.kill(server, signal.SIGKILL)
                until(lambda server=server: find_server(tmp_path) not in (None, server))  # its clients restart it
            else:
                processes[victim].kill()
                processes[victim].wait()
                processes[victim] = stack.enter_context(running(commands[victim], tmp_path, env))
            hold.unlink(missing_ok=True)
        saved = run.result(DEADLINE_S)
        assert processes["reader"].wait(DEADLINE_S) == 0

    events = [json.loads(line) for line in (tmp_path / "events").read_text().splitlines()]
    assert [event["id"] for event in events] == list(range(1, len(events) + 1))
    assert any(event["reset"] for event in events)
    assert len(saved) == STEPS * (TOKENS + 1)
    assert apply_resets(events) == saved
