"""Plays seeded random histories and checks them against the model. See doc/internals/how-we-test.md."""

import argparse
import collections
import itertools
import logging
import os
import re
import sys
from collections.abc import Iterator

from deployment import TIMEOUT_S, Deployment
from history import CLIENT_ROUTES, SQL_ROUTES, Action, Advance, Generator, Submit
from model import Violation
from player import Player
from several_engines import SeveralEngines
from shrink import shrink

FEATURES = (
    *CLIENT_ROUTES,
    *("schedule", "child", "signal_with_start", "submit_many", "invalid"),
    *("start_at", "expiry", "signal_key"),
    *("duplicate", "unique_until", "debounce", "replace", "reject", "batch", "limit", "delay"),
    *("signal", "stream", "value", "request", "continue_as_new"),
    *("retry", "rerun", "fresh", "bulk_retry", "cancel", "pause", "deploy", "retention", "check", "event"),
    *("burst", "drain", "subscriber", "handler", "default_worker"),
    *("dismiss", "withdrawn", "force", "pause_run", "edit"),
    *(*SQL_ROUTES, "rollback"),
)
HISTORIES_PER_STORE = 100  # the names of tasks, queues and limits are never deleted
LENGTH = 44
SHRINK_TIMEOUT_S = 3


def play(deployment: Deployment, history: list[Action], timeout_s: float) -> tuple[Player, Violation | None]:
    player = Player(deployment, timeout_s)
    try:
        player.play(history)
    except Violation as violation:
        return player, violation
    return player, None


def report_shortest(deployment: Deployment, history: list[Action], violation: Violation) -> None:
    def fails(candidate: list[Action]) -> bool:
        nonlocal violation
        _, found = play(deployment, candidate, SHRINK_TIMEOUT_S)
        if found and found.promise == violation.promise:
            violation = found
        return found is violation

    print("Shortest history:", *shrink(history, fails), violation, sep="\n  ", flush=True)


def report_pairs(features: tuple[str, ...], histories: list[set[str]]) -> bool:
    """Prints how many histories exercised each pair of features, and returns whether every pair has one."""
    assert set().union(*histories) <= set(features), "add the new feature to FEATURES"
    counts = collections.Counter(pair for used in histories for pair in itertools.product(used, used))
    for row, feature in enumerate(features, 1):
        print(f"{row:2} {feature:17}", *(f"{counts[feature, other]:4}" for other in features[:row]), sep="")
    print(" " * 20, *(f"{column:4}" for column in range(1, len(features) + 1)), sep="")
    pairs = list(itertools.combinations(features, 2))
    missing = [pair for pair in pairs if not counts[pair]]
    print(f"They exercised {len(pairs) - len(missing)} of {len(pairs)} pairs")
    for first, second in missing:
        print(f"missing: {first} with {second}")
    return not missing


def store_and_count(text: str) -> tuple[str, int]:
    if not (match := re.fullmatch(r"(sqlite|postgres|valkey|shards|cluster|engines)=([1-9]\d*)", text)):
        raise argparse.ArgumentTypeError(f"expected (sqlite|postgres|valkey|shards|cluster|engines)=N, got {text!r}")
    return match[1], int(match[2])


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("stores", nargs="+", type=store_and_count, metavar="STORE=HISTORIES")
    parser.add_argument("--server", required=True, help="the path of model_server")
    parser.add_argument("--typescript-sdk", required=True, help="a folder with the built SDK")
    parser.add_argument("--seed", type=int, default=int(os.environ.get("FF_SEED", "0")), help="the first seed")
    parser.add_argument("--length", type=int, default=LENGTH, help="the number of actions in a history")
    parser.add_argument("--timeout", type=float, default=TIMEOUT_S, help="the seconds to wait for the workers")
    parser.add_argument("--pairs", action="store_true", help="report the pairs of features, and fail if one is missing")
    parser.add_argument("--keep-going", action="store_true", help="list all failures instead of shrinking the first")
    return parser.parse_args()


def check_key_reuse(deployment: Deployment, routes: tuple[str, ...], timeout_s: float) -> None:
    """Random histories rarely repeat both a key and a step after retention has deleted the first run."""
    submissions = [Submit((("step",),), route, key=key) for key, route in enumerate(routes)]
    player = Player(deployment, timeout_s)
    player.play([*submissions, Advance(30), Advance(1), *submissions])
    assert len(player.model.step_keys) == 2 * len(routes), "retention has not released every key"


def explore(store: str, seeds: range, options: argparse.Namespace) -> Iterator[set[str]]:
    """Yields the features of each history that passes."""
    routes = CLIENT_ROUTES + SQL_ROUTES if store in ("postgres", "engines") else CLIENT_ROUTES
    with SeveralEngines() if store == "engines" else Deployment() as deployment:
        deployment.start(store, options.server, options.typescript_sdk)
        for seed in seeds:
            player, violation = play(deployment, Generator(seed, routes).history(options.length), options.timeout)
            if not violation:
                yield player.model.features
                continue
            print(f"{store}=1 --seed {seed} fails at action {len(player.played)}: {violation}", flush=True)
            if not options.keep_going:
                report_shortest(deployment, player.played, violation)
                sys.exit(1)
        check_key_reuse(deployment, routes, options.timeout)
    assert deployment.server.returncode == 0, f"the server failed; see {store}.log"


def configure_sdk() -> None:
    logging.getLogger("flowfabric").setLevel(logging.CRITICAL)  # the tasks fail on purpose
    sys.frozen = True  # the SDK then renews leases in a thread, instead of starting a process for each worker


def main() -> bool:
    options = parse_options()
    configure_sdk()
    passed, end = [], options.seed
    for store, count in options.stores:
        start, end = end, end + count
        passed_before = len(passed)
        for first in range(start, end, HISTORIES_PER_STORE):
            passed += explore(store, range(first, min(first + HISTORIES_PER_STORE, end)), options)
        print(f"{store}: {len(passed) - passed_before} of {count} histories passed", flush=True)
    print(f"cases: {end - options.seed} tried, {end - options.seed - len(passed)} failed")
    return (not options.pairs or report_pairs(FEATURES, passed)) and len(passed) == end - options.seed


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
