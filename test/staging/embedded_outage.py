"""Processes with embedded engines start, stop and die during a database outage that outlasts every lease."""

import collections
import random
import signal
import time
from collections.abc import Iterator
from types import SimpleNamespace

from .audit import check_clients
from .container import Container
from .deployment import LANGUAGES
from .embedded_deployment import EmbeddedDeployment
from .remote_deployment import LEASE_S

WORKERS = 12
SPARE_SLOTS = WORKERS  # of a new worker, so that it can take every run
HALF_OUTAGE_S = LEASE_S / 2 + 1

type Entries = dict[str, list[SimpleNamespace]]


def list_repeats(entries: Entries) -> Iterator[tuple[SimpleNamespace, SimpleNamespace]]:
    """Yields each repeated effect, after the effect that it repeats."""
    latest: dict[str, SimpleNamespace] = {}
    for effect in entries["effect"]:
        if effect.key in latest:
            yield latest[effect.key], effect
        latest[effect.key] = effect


def find_kill(entries: Entries, first: SimpleNamespace, repeat: SimpleNamespace) -> SimpleNamespace | None:
    return next((kill for kill in entries["kill"] if kill.pod == first.pod and first.at < kill.at < repeat.at), None)


def check_effects(entries: Entries) -> Iterator[str]:
    """An effect repeats only if its own worker or engine was killed"""
    for first, repeat in list_repeats(entries):
        if not find_kill(entries, first, repeat):
            yield f"{repeat.pod} repeated {first.key}, although {first.pod} and its engine were alive"


CHECKS = (check_clients, check_effects)


def print_effects(entries: Entries) -> None:
    kills = (find_kill(entries, first, repeat) for first, repeat in list_repeats(entries))
    repeats = collections.Counter(kill.part for kill in kills if kill)
    print(f"{len(entries['effect'])} effects")
    for part, count in collections.Counter(kill.part for kill in entries["kill"]).items():
        print(f"Repeated after the loss of the {part}: {repeats[part]} of {count}")


def start_busy_worker(deployment: EmbeddedDeployment, name: str, language: str) -> Container:
    """Returns when the worker is inside a step. Its run has the key `name`, because all other workers are full."""
    worker, reached = deployment.start_worker(name, language, slots=1), deployment.machine.folder / f"{name}.reached"
    deployment.submit(language, name)
    deployment.machine.wait_until(lambda: worker.check_running() or reached.exists(), f"{name} to start its step")
    return worker


def start_spare_workers(deployment: EmbeddedDeployment, prefix: str) -> list[Container]:
    return [deployment.start_worker(f"{prefix}-{language}", language, SPARE_SLOTS) for language in LANGUAGES]


def run_outage(deployment: EmbeddedDeployment, prefix: str, choices: random.Random) -> None:
    """In each language, one worker is killed, one loses its machine, one loses its engine and one gets SIGTERM."""
    workers, victims = [], []
    for language in LANGUAGES:
        names = (f"{prefix}-{language}-{number}" for number in range(WORKERS // len(LANGUAGES)))
        group = [start_busy_worker(deployment, name, language) for name in names]
        workers += group
        victims.append(choices.sample(group, 4))
    killed, lost, orphaned, stopping = zip(*victims, strict=True)

    deployment.crash_database()
    for worker in stopping:
        worker.signal_program(signal.SIGTERM)
    time.sleep(HALF_OUTAGE_S)
    for worker in killed:
        deployment.kill_worker(worker)
    for worker in lost:
        deployment.lose_machine(worker)
    for worker in orphaned:
        deployment.kill_engine(worker)
    cron = deployment.start_cron(f"{prefix}-cron")
    spares = start_spare_workers(deployment, f"{prefix}-during")
    time.sleep(HALF_OUTAGE_S)
    deployment.start_database()
    spares += start_spare_workers(deployment, f"{prefix}-after")

    deployment.run_ff("wait", *(worker.name for worker in (*killed, *lost)))  # the grace period is over then
    for worker in workers:
        (deployment.machine.folder / f"{worker.name}.open").touch()
    deployment.run_ff("wait", *(worker.name for worker in workers))
    cron.kill()
    for worker in [*workers, *spares]:
        if worker not in (*killed, *stopping):
            worker.check_running()
        worker.kill()
