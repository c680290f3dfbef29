"""Runs a shop on a production-like deployment on 127.0.0.1, disrupts it, and checks the guarantees."""

import argparse
import os
import random
import shutil
import signal
import sys
import tempfile
import time
import traceback
from pathlib import Path

from . import embedded_outage
from .crowd import idle_crowd
from .databases import DATABASES
from .deployment import Deployment
from .disruptions import DISRUPTIONS, raise_format, roll_out, wait_for_recovery
from .embedded_deployment import EmbeddedDeployment
from .encryption import FIRST_KEYS, rotate_key
from .incidents import INCIDENTS, check_nginx_limits, check_no_step_repeated
from .ledger import Ledger
from .machine import Machine
from .outages import CLUSTER_DISRUPTIONS
from .releases import current_release, previous_release
from .remote_deployment import RemoteDeployment
from .report import print_report, print_verdict
from .restarts import restart_during_long_runs, restart_pods
from .tokens import rotate_token
from .workload import Workload

LONG = {"pods": 8, "idle_clients": 300, "rounds": 15, "customers": 20, "rate": 4}
LONG_ON_CLUSTER = LONG | {"rounds": 5}  # its rounds have three times as many disruptions
ALL_DISRUPTIONS = CLUSTER_DISRUPTIONS | DISRUPTIONS


def list_disruptions(store):
    """A cluster starts on this release. test/released/backlog_upgrade.py upgrades a sharded store."""
    excluded = ("upgrade", "failover") if store == "cluster" else CLUSTER_DISRUPTIONS
    return [name for name in ("upgrade", *ALL_DISRUPTIONS) if name not in excluded]


def parse_options():
    parser = argparse.ArgumentParser(prog="./dev staging", description=__doc__)

    def add_number(flag, default, lowest, highest, description):
        def number(text):
            if not lowest <= int(text) <= highest:
                raise argparse.ArgumentTypeError(f"must be from {lowest} to {highest}, not {text}")
            return int(text)

        parser.add_argument(flag, type=number, default=default, metavar="N", help=f"{description} (default: {default})")

    names = ["upgrade", *ALL_DISRUPTIONS, "restart", "rekey", "tokens"]
    parser.add_argument("--store", choices=DATABASES, default="postgres", help="the database (default: postgres)")
    parser.add_argument("--long", action="store_true", help="use more pods, clients and rounds, and add a rollback")
    parser.add_argument("--only", nargs="*", choices=names, help="the disruptions (default: all that suit the store)")
    parser.add_argument("--incidents", nargs="*", choices=INCIDENTS, help="run these incidents instead (default: all)")
    parser.add_argument("--embedded", action="store_true", help="run an outage with only embedded engines instead")
    parser.add_argument("--previous", action="store_true", help="test the previous release alone, without an upgrade")
    parser.add_argument("--direct", action="store_true", help="connect the engines to PostgreSQL without PgBouncer")
    parser.add_argument("--keep", action="store_true", help="keep the ledger and the logs even if the test passes")
    seed = int(os.environ.get("FF_SEED", "1"))
    add_number("--seed", seed, 0, 2**32, "selects the customers, the order of the disruptions and their victims")
    add_number("--delay", 5, 0, 100, "round-trip time to the database in milliseconds")
    add_number("--pods", 4, 2, 16, "Python and Node processes with embedded engines")
    add_number("--shards", 1, 1, 16, "shards of the store, with --embedded --store valkey")
    add_number("--idle-clients", 100, 0, 300, "clients that stream or wait during the disruptions")
    add_number("--customers", 4, 2, 100, "customers that arrive around each disruption or restart")
    add_number("--rate", 2, 1, 100, "new customers a second once a disruption has begun")
    add_number("--rounds", 1, 1, 1000, "how often each disruption happens")
    add_number("--patience", 240, 1, 3600, "seconds until a run or a process counts as stuck")
    if parser.parse_args().long:
        parser.set_defaults(**(LONG_ON_CLUSTER if parser.parse_args().store == "cluster" else LONG))
    suitable = [*list_disruptions(parser.parse_args().store), "restart", "rekey", "tokens"]
    parser.set_defaults(only=suitable)
    options = parser.parse_args()
    if options.incidents is not None:
        options.delay = 0
        if options.store != "postgres":
            parser.error(f"--incidents needs --store postgres, not {options.store}")
    if options.embedded:
        options.delay = 0
        if options.store == "cluster" or options.incidents is not None:
            parser.error("--embedded can't be combined with --store cluster or --incidents; remove one of them")
    if options.shards > 1 and not (options.embedded and options.store == "valkey"):
        parser.error(f"--shards {options.shards} needs --embedded and --store valkey")
    if unsuitable := [name for name in options.only if name not in suitable]:
        parser.error(f"--store {options.store} has no disruption '{unsuitable[0]}'; choose from {', '.join(suitable)}")
    return options


def run_phase(workload, name, action, *args):
    print(f"staging: {name}", flush=True)
    began = time.monotonic()
    action(workload, *args)
    wait_for_recovery(workload)
    workload.ledger.record("phase", name=name, began=began)
    assert not workload.ledger.read()["problem"], f"stopped after the phase '{name}'"


def stay_calm(workload):
    workload.start_wave()


def run_shop(machine, ledger, options):
    tested = previous_release() if options.previous else current_release(uses_pooler=not options.direct)
    rotates_key = "rekey" in options.only and not options.previous
    tested.environment |= FIRST_KEYS if rotates_key else {}
    first = previous_release() if "upgrade" in options.only and not options.previous else tested
    deployment = Deployment(DATABASES[options.store](machine, options.delay), first, options.pods)
    workload = Workload(deployment, ledger, options.seed, options.rate, options.customers)
    if first is not tested:
        with workload.traffic():
            run_phase(workload, "previous release", stay_calm)
            run_phase(workload, "upgrade", roll_out, tested)
            if options.long:
                run_phase(workload, "rollback", roll_out, first)
                run_phase(workload, "upgrade", roll_out, tested)
            run_phase(workload, "ff schema upgrade", raise_format)
    else:
        workload.use_current_format()

    choices = random.Random(options.seed)
    names = [name for name in ALL_DISRUPTIONS if name in options.only]
    with idle_crowd(workload, options.idle_clients), workload.traffic():
        for _ in range(options.rounds):
            run_phase(workload, "calm", stay_calm)
            for name in choices.sample(names, len(names)):
                run_phase(workload, name, ALL_DISRUPTIONS[name], choices)
            if "restart" in options.only:
                run_phase(workload, "restart", restart_during_long_runs)
            if rotates_key:
                run_phase(workload, "rekey", rotate_key, restart_pods)
        if "tokens" in options.only and not options.previous:
            run_phase(workload, "tokens", rotate_token)
    workload.check_all_completed()


def run_incidents(machine, ledger, options):
    release = previous_release() if options.previous else current_release(uses_pooler=False)
    workload = Workload(RemoteDeployment(machine, release), ledger, options.seed, options.rate, options.customers)
    run_phase(workload, "calm", check_nginx_limits)
    for name, play in INCIDENTS.items():
        if name in (options.incidents or INCIDENTS):
            run_phase(workload, name, play)
            workload.check_all_completed()
            check_no_step_repeated(workload)


def run_embedded(machine, ledger, options):
    release = previous_release() if options.previous else current_release(uses_pooler=False)
    deployment = EmbeddedDeployment(machine, ledger, release, options.store, options.shards)
    choices = random.Random(options.seed)
    for number in range(1, options.rounds + 1):
        print(f"staging: outage {number}", flush=True)
        embedded_outage.run_outage(deployment, f"round{number}", choices)


def main():
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = Path(tempfile.mkdtemp(prefix="ff-staging-"))
    folder.chmod(0o711)  # nginx's workers may run as another user
    print(f"staging: {options.store} {options.delay} ms away, seed {options.seed}, in {folder}", flush=True)
    ledger = Ledger(folder)
    with Machine(folder, options.patience) as machine:
        try:
            run = run_embedded if options.embedded else run_shop if options.incidents is None else run_incidents
            run(machine, ledger, options)
        except AssertionError as error:
            ledger.record("problem", message=str(error))
        except (Exception, KeyboardInterrupt):
            ledger.record("problem", message=traceback.format_exc())
        entries = ledger.read()
        if options.embedded:
            embedded_outage.print_effects(entries)
        has_passed = print_verdict(entries, embedded_outage.CHECKS) if options.embedded else print_report(entries)
    if has_passed and not options.keep:
        shutil.rmtree(folder)
    else:
        print(f"\nThe ledger, the logs and the databases are in {folder}")
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
