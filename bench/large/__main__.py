"""Measures large stores and large families of runs, and the memory of a burst.

`stores` compares common calls on a store with a million finished and a million sleeping runs, and on one with a tenth
of that. It needs about 6 GB of memory and 10 GB of disk. `family` cancels and erases a run with 100,000 descendants.
`burst` measures the peak memory of ff-server while 100,000 runs are submitted.
"""

import argparse

import result_file
from figures import BLOCKS
from peers.report import Rows
from peers.servers import scratch_folder

from .burst import measure_burst
from .calls import compare
from .family import measure_family
from .stores import STORES


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench large", description=__doc__)
    parser.add_argument("part", choices=("stores", "family", "burst"))
    parser.add_argument("--store", action="append", choices=STORES, help="repeatable (default: all)")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of runs (default: 1)")
    parser.add_argument("--rounds", type=int, default=7, help="alternating pairs for `stores` (default: 7)")
    result_file.add_record_option(parser)
    options = parser.parse_args()
    runs = max(1, round(100 * options.scale)) * 1000
    rows: Rows = []
    for name in options.store or STORES:
        with scratch_folder() as folder, scratch_folder() as other:
            if options.part == "family":
                with STORES[name](folder, 0) as store:
                    rows += measure_family(name, folder, store, runs)
            elif options.part == "burst":
                with STORES[name](folder, 0) as store:
                    rows.append(measure_burst(name, folder, store.url, runs))
            else:
                with STORES[name](folder, runs) as small, STORES[name](other, 10 * runs) as large:
                    rows += compare(name, small, large, options.rounds)
    print(BLOCKS[f"large-{options.part}"](rows))
    if options.record:
        result_file.record(f"large-{options.part}", rows, program="./dev bench large")


if __name__ == "__main__":
    main()
