"""Measures large stores, families of runs and backlogs, and the memory of a burst.

`stores` compares common calls on a store with a million finished and a million sleeping runs, and on one with a tenth
of that. It needs about 6 GB of memory and 10 GB of disk. `family` cancels and erases a run with 100,000 descendants.
`burst` measures the peak memory of ff-server while 100,000 runs are submitted.
`backlog` floods a queue, and then counts, pauses, resumes, cancels and deletes the runs.
`overload` counts the workflows that finish at twice a worker's capacity.
`permits` compares the waits of limited and plain runs on busy shards.
"""

import argparse
from pathlib import Path

import result_file
from figures import BLOCKS
from peers.report import Rows
from peers.servers import FF, scratch_folder

from .backlog import BACKLOG_STORES, BATCH, SHAPES, Settings, measure_backlogs
from .burst import measure_burst
from .calls import compare
from .family import measure_family
from .overload import measure_overload
from .permits import measure_permits
from .stores import STORES

STORES_BY_PART = {"backlog": [*BACKLOG_STORES], "overload": [*BACKLOG_STORES], "permits": ["Shards"]}


def backlog_size(text: str) -> int:
    if int(text) < BATCH or int(text) % BATCH:
        raise argparse.ArgumentTypeError(f"must be a positive multiple of {BATCH}, not {text}")
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench large", description=__doc__)
    parser.add_argument("part", choices=("stores", "family", "burst", "backlog", "overload", "permits"))
    parser.add_argument("--store", action="append", choices=BACKLOG_STORES, help="repeatable (default: all)")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of runs (default: 1)")
    parser.add_argument("--rounds", type=int, default=7, help="alternating pairs for `stores` (default: 7)")
    add = parser.add_argument_group("options of `backlog`").add_argument
    add("--runs", action="append", type=backlog_size, help="repeatable (default: 100000 and 1000000, times --scale)")
    add("--remove", type=backlog_size, help="the most runs to cancel and delete in one command (default: all)")
    add("--shape", action="append", choices=SHAPES, help="repeatable (default: both)")
    add("--window", type=float, default=30, help="seconds from the flood to reading the counts (default: 30)")
    add("--programs", type=Path, default=FF.parent, help="the folder of ff, ff-server and the store modules")
    result_file.add_record_option(parser)
    options = parser.parse_args()
    usable = STORES_BY_PART.get(options.part, [*STORES])
    options.store = options.store or usable
    for name in sorted({*options.store} - {*usable}):
        parser.error(f"--store must be one of {', '.join(usable)} for the part {options.part}, not {name}")
    if options.window <= 0:
        parser.error(f"--window must be positive, not {options.window}")
    return options


def main() -> None:
    options = parse_options()
    runs = max(1, round(100 * options.scale)) * 1000
    rows: Rows = []
    for name in options.store:
        if options.part == "backlog":
            sizes = options.runs or [runs, 10 * runs]
            settings = Settings(sizes, options.programs.resolve(), options.window, options.remove)
            rows += [row for shape in options.shape or SHAPES for row in measure_backlogs(name, shape, settings)]
            continue
        with scratch_folder() as folder, scratch_folder() as other:
            if options.part == "family":
                with STORES[name](folder, 0) as store:
                    rows += measure_family(name, folder, store, runs)
            elif options.part == "burst":
                with STORES[name](folder, 0) as store:
                    rows.append(measure_burst(name, folder, store.url, runs))
            elif options.part in ("overload", "permits"):
                measure = measure_overload if options.part == "overload" else measure_permits
                with BACKLOG_STORES[name](folder, 0) as store:
                    rows.append({"store": name} | measure(folder, store.url, options.scale))
            else:
                with STORES[name](folder, runs) as small, STORES[name](other, 10 * runs) as large:
                    rows += compare(name, small, large, options.rounds)
    print(BLOCKS[f"large-{options.part}"](rows))
    if options.record:
        result_file.record(f"large-{options.part}", rows, program="./dev bench large")


if __name__ == "__main__":
    main()
