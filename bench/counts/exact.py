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


def main(driver: list[str]) -> None:
    os.environ.update(stopped_scanners())
    with temporary_folder() as folder, open_session(folder, Path(os.environ["FFSERVER"]), driver) as session:
        for slots, expected in (100, LONE_JOB), (1, ONE_SLOT):
            session.perform("work", slots)
            check(session, expected)
            session.perform("stop")
        check(session, BULK_SUBMIT)


if __name__ == "__main__":
    main(sys.argv[1:])
