"""Tests the exact round trips and statements that an SDK causes on PostgreSQL. The arguments start its driver.

Heartbeats and cold caches can add to a sample, so each action is repeated until several samples match.
"""

import os
import sys
import time
from pathlib import Path

from servers import temporary_folder
from servers.counting import stopped_scanners

from .recorder import RoundTrip
from .session import Session, open_session

# For each action, the number of statements in each round trip. Lower them after a saving.
Expected = dict[tuple[str, int], list[int]]
# The submit's commit also claims the run. A worker with one slot claims again only with its finish.
ONE_SLOT: Expected = {("start", 0): [3], ("steps", 1): [2], ("finish", 0): [4, 4, 4, 1]}
# A worker with free slots claims again as soon as it has the run.
LONE_JOB: Expected = {("start", 0): [3, 1], ("finish", 0): [4]}
BULK_SUBMIT: Expected = {("enqueue", 100): [2]}
# A worker's next claim can share a commit or have its own, so these are the most round trips and statements.
WAITS = {
    ("signal", 0): (3, 12),
    ("request", 0): (5, 22),
    ("emit", 0): (2, 11),
    ("children", 1): (9, 27),
    ("sleeps", 1): (9, 30),
}
OPENERS = {"signal": "listen", "request": "serve", "emit": "open"}
MATCHES = 3
MAX_SAMPLES = 100
# A finish within HANDOVER_US of the submit (src/store/postgres/absence.c) saves a round trip. The finish is delayed
# beyond that, so that its count doesn't depend on the machine's speed.
FINISH_DELAY_SECONDS = 0.06


def sample(session: Session, command: str, count: int) -> list[RoundTrip]:
    if command == "finish":
        time.sleep(FINISH_DELAY_SECONDS)
    return session.perform(command, count)


def check(session: Session, expected: Expected) -> None:
    matches = dict.fromkeys(expected, 0)
    for _ in range(MAX_SAMPLES):
        samples = {action: sample(session, *action) for action in expected}
        for action, trips in samples.items():
            counts = [len(trip) for trip in trips]
            matches[action] += counts == expected[action]
            print(*action, counts, flush=True)
        if min(matches.values()) >= MATCHES:
            return
    action = min(matches, key=matches.__getitem__)
    statements = "\n\n".join("\n".join(trip) for trip in samples[action])
    sys.exit(f"'{action[0]}' must take round trips with {expected[action]} statements, but sent:\n{statements}")


def check_wait(session: Session, action: tuple[str, int], most: tuple[int, int]) -> None:
    """Of the three messages or items of a run, the second is measured. A child or a sleep is measured with its run."""
    matches = 0
    for _ in range(MAX_SAMPLES):
        if opener := OPENERS.get(action[0]):
            session.perform(opener, 3)
            session.perform(*action)
        trips = session.perform(*action)
        if opener:
            session.perform(*action)
        print(*action, counts := [len(trip) for trip in trips], flush=True)
        matches += 0 < len(counts) <= most[0] and sum(counts) <= most[1]
        if matches == MATCHES:
            return
    statements = "\n\n".join("\n".join(trip) for trip in trips)
    sys.exit(f"'{action[0]}' may take {most[0]} round trips and {most[1]} statements, but sent:\n{statements}")


def main(driver: list[str]) -> None:
    os.environ.update(stopped_scanners())
    with temporary_folder() as folder, open_session(folder, Path(os.environ["FFSERVER"]), driver) as session:
        for slots, expected in (100, LONE_JOB), (1, ONE_SLOT):
            session.perform("work", slots)
            check(session, expected)
            session.perform("stop")
        check(session, BULK_SUBMIT)
    del os.environ["FF_DELAYED_PROMOTER_INTERVAL_MS"]  # it ends sleeps
    with temporary_folder() as folder, open_session(folder, Path(os.environ["FFSERVER"]), driver) as session:
        session.perform("work", 100)
        for action, most in WAITS.items():
            check_wait(session, action, most)


if __name__ == "__main__":
    main(sys.argv[1:])
