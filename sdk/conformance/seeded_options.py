"""The command line options that the random programs and the random sagas share."""

import argparse
import os

from run import split_commands

FIRST_SEED = int(os.environ.get("FF_SEED", "1"))
PATIENCE_S = 120.0
FAILURES_SHOWN = 10
ABANDONS_HELP = "the SDK abandons unfinished branches if its task has since received a wait's outcome or a failure"


def parse_options(parser: argparse.ArgumentParser, can_shrink: bool = True) -> argparse.Namespace:
    """Adds the shared options and parses the command line. The result also has `seeds` and the drivers' `commands`."""
    parser.add_argument("--seed", type=int, default=FIRST_SEED, help="the first seed (default: FF_SEED or 1)")
    parser.add_argument("--count", type=int, default=250, help="the number of programs (default: %(default)s)")
    parser.add_argument("--patience", type=float, default=PATIENCE_S, help="seconds without progress until a failure")
    if can_shrink:
        parser.add_argument("--no-shrink", action="store_true", help="don't look for a smaller failing program")
    parser.add_argument("drivers", nargs=argparse.REMAINDER, metavar="DRIVER … [-- DRIVER …]")
    options = parser.parse_args()
    if not options.drivers or options.count < 1:
        parser.error("pass the command that starts a driver, and a count of at least 1")
    options.seeds = range(options.seed, options.seed + options.count)
    options.commands = split_commands(options.drivers)
    return options
