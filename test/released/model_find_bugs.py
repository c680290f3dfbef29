#!/usr/bin/env python3
"""Shows that the model's random histories find known bugs in the servers of releases de5a5557 and 7a71456e.

Run it with `test/model/run.sh BUILD --find-bugs`.
"""

import argparse
import contextlib
import itertools
import os
import pathlib
import shlex
import subprocess
from unittest import mock

from deployment import TIMEOUT_S, Deployment
from explore import LENGTH, configure_sdk, play
from history import CLIENT_ROUTES, SQL_ROUTES, Burst, Generator, Publish, ToggleDrain, ToggleWorker
from model import Model
from versions import VERSIONS

ROOT = pathlib.Path(__file__).resolve().parents[2]
MAX_HISTORIES = 50  # for each bug, because two of them depend on timing


def has_all(action, *words):
    return all(word in str(action) for word in words)


# For each bug: the promise that it breaks, and the actions of a history with which no other known bug would break it.
BUGS = {
    "misses an event that directly follows a transaction": (
        "call-order",
        lambda action: isinstance(action, Burst) and action.actions[0].route in SQL_ROUTES and len(action.actions) == 2,
    ),
    "drops events while the newest worker restarts": (
        "not-lost",
        lambda action: isinstance(action, ToggleWorker) or action in (Publish("refund"), Publish("refund", "ann")),
    ),
    "drops events while `default` is draining": (
        "not-lost",
        lambda action: action == ToggleDrain("default") or (isinstance(action, Publish) and action.name == "start"),
    ),
    "cancels a debounced submission with an earlier event": (
        "call-order",
        lambda action: (
            isinstance(action, Burst)
            and all(has_all(action.actions[end], "debounce", "ann") for end in (0, -1))
            and has_all(action, "stop")
        ),
    ),
}

# For each bug of 7a71456e: a word that its incidents contain.
RETRY_BUGS = {
    "retries a failed run that an event has cancelled": "stop",
    "retries the failed child of a cancelled run": "Cancel",
}


def link_model_server(release):
    """Repeats the release's command for linking ff-server, with the file that allows a test clock on any store."""
    build, program = release / "build/release", str(pathlib.Path("released_model_server").resolve())
    line = subprocess.check_output(["ninja", "-t", "commands", "-s", "ff-server"], cwd=build, text=True)
    compiler, *arguments = shlex.split(line.split("&&")[1])
    arguments[arguments.index("-o") + 1] = program
    includes = [f"-I{release / folder}" for folder in ("src", "include", "build/release/made")]
    wrapper = [*includes, release / "test/model/model_server.c", "-Wl,--wrap=store_open"]
    subprocess.run([compiler, *wrapper, *arguments], cwd=build, check=True)
    return program


def find_event_bug(deployment, bug):
    promise, is_relevant = BUGS[bug]
    histories = (Generator(seed, CLIENT_ROUTES + SQL_ROUTES).history(LENGTH) for seed in itertools.count())
    histories = (list(filter(is_relevant, history)) for history in histories)
    return find_bug(deployment, bug, promise, (history for history in histories if has_all(history, "Publish")))


def find_retry_bug(deployment, bug):
    incidents = (Generator(seed, CLIENT_ROUTES).incident() for seed in itertools.count())
    relevant = (actions for actions in incidents if any(has_all(action, RETRY_BUGS[bug]) for action in actions))
    return find_bug(deployment, bug, "withdrawn", relevant)


def find_bug(deployment, bug, promise, histories):
    for count, history in enumerate(itertools.islice(histories, MAX_HISTORIES), 1):
        player, violation = play(deployment, history, TIMEOUT_S)
        if violation and violation.promise == promise:
            print(f"History {count} shows that the release {bug}:", *player.played, violation, sep="\n  ", flush=True)
            return player.played
    raise AssertionError(f"no history shows that the release {bug}")


@contextlib.contextmanager
def released_deployment(commit, typescript_sdk):
    """These releases have no strict mode, and their descriptions of runs have no `dismissed`."""
    release = pathlib.Path(subprocess.check_output([ROOT / "tool/previous-release", commit], text=True).strip())
    with (
        mock.patch.dict(os.environ, FF_MODULE_DIR=str(release / "build/release"), FF=str(release / "build/release/ff")),
        mock.patch.dict(VERSIONS, {number: version._replace(strict=0) for number, version in VERSIONS.items()}),
        mock.patch.object(Model, "check_dismissal"),
        Deployment() as deployment,
    ):
        deployment.start("postgres", link_model_server(release), typescript_sdk)
        yield deployment


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", required=True)
    parser.add_argument("--typescript-sdk", required=True)
    options = parser.parse_args()
    configure_sdk()
    with released_deployment("de5a5557", options.typescript_sdk) as deployment:
        examples = {bug: find_event_bug(deployment, bug) for bug in BUGS}
    with released_deployment("7a71456e", options.typescript_sdk) as deployment:
        examples |= {bug: find_retry_bug(deployment, bug) for bug in RETRY_BUGS}
    with Deployment() as deployment:
        deployment.start("postgres", options.server, options.typescript_sdk)
        for bug, history in examples.items():
            _, violation = play(deployment, history, TIMEOUT_S)
            assert not violation, f"this build also {bug}: {violation}"
    print("The same histories pass on this build")


if __name__ == "__main__":
    main()
