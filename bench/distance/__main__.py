"""Measures FlowFabric on a database behind a delay proxy. Each store takes about five minutes."""

import argparse
import json
import resource
import sys
from urllib.parse import urlsplit

import result_file
from peers import report, servers

from . import parts
from .table import format_distance

DATABASES = {"postgres": servers.postgres, "valkey": servers.valkey}
PARTS = {  # with their default delays in milliseconds
    "round_trips": (parts.round_trips, 50),
    "throughput": (parts.throughput, 20),
    "scaling": (parts.scaling, 20),
    "idle": (parts.idle, 2),
    "waiting": (parts.waiting, 2),
}


def parse_options() -> argparse.Namespace:
    delays = ", ".join(f"{delay_ms} for {name}" for name, (_, delay_ms) in PARTS.items())
    parser = argparse.ArgumentParser(prog="./dev bench distance", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"any of {', '.join(PARTS)} (default: all)")
    parser.add_argument("--store", choices=[*DATABASES, "all"], default="postgres", help="default: postgres")
    parser.add_argument("--delay", type=float, metavar="MS", help=f"the round-trip time (default: {delays})")
    parser.add_argument("--scale", type=float, default=1, help="reduces counts and durations (default: 1)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    result_file.add_record_option(parser)
    options = parser.parse_intermixed_args()
    if unknown := [name for name in options.parts if name not in PARTS]:
        parser.error(f"unknown part {unknown[0]!r}; use {', '.join(PARTS)}")
    if options.delay is not None and not 0 < options.delay <= 1000:
        parser.error(f"--delay must be above 0 and at most 1000, not {options.delay:g}")
    if not 0 < options.scale <= 1:
        parser.error(f"--scale must be above 0 and at most 1, not {options.scale:g}")
    if options.record and (options.parts or options.scale != 1):
        parser.error("--record needs all parts at full scale")
    return options


def measure_store(store: str, options: argparse.Namespace) -> parts.Figures:
    figures: parts.Figures = {"store": store}
    with servers.scratch_folder() as folder, DATABASES[store](folder) as database:
        setup = parts.Setup(store, urlsplit(database.url).port or 0, folder, options.scale)
        for name in dict.fromkeys(options.parts or PARTS):
            print(f"measuring {name} on {store}", file=sys.stderr)
            measure, default_ms = PARTS[name]
            delay_ms = options.delay or default_ms
            figures[name] = {"delay_ms": delay_ms, **measure(setup, delay_ms)}
    return figures


def main() -> None:
    options = parse_options()
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    rows = [measure_store(store, options) for store in DATABASES if options.store in (store, "all")]
    print(json.dumps(rows) if options.json else f"{report.describe_machine()}.\n\n{format_distance(rows)}")
    if options.record:
        result_file.record("distance", rows)


if __name__ == "__main__":
    main()
