"""Measures what a run costs the busiest primary of a three-node Valkey Cluster, with and without shards.

One queue receives the typical runs of `./dev bench footprint`. The sharded store has three times as many runs in
flight, because it stands for three times the load. The two stores take turns, each on a new cluster.
"""

import argparse
import asyncio
import contextlib
import statistics
from collections.abc import Iterator
from pathlib import Path

import result_file
from figures import BLOCKS
from footprint import stored_bytes, working
from peers import report, servers
from servers import ClusterNode, form_cluster

PRIMARIES = 3
IN_FLIGHT = 96
MEASURES = ("Memory, bytes", "Log, bytes", "Commands", "CPU, µs")


@contextlib.contextmanager
def cluster(folder: Path) -> Iterator[list[ClusterNode]]:
    nodes = [ClusterNode(folder, "--auto-aof-rewrite-percentage", "0", name=servers.VALKEY) for _ in range(PRIMARIES)]
    with contextlib.ExitStack() as running:
        for node in nodes:
            running.enter_context(servers.disposable(node))
        form_cluster(nodes)
        yield nodes


def read_totals(node: ClusterNode, folder: Path) -> dict[str, float]:
    info = node.read_info()
    memory = stored_bytes("Valkey", node.url, folder)
    cpu_us = (float(info["used_cpu_user"]) + float(info["used_cpu_sys"])) * 1e6
    totals = memory, int(info["aof_current_size"]), int(info["total_commands_processed"]), cpu_us
    return dict(zip(MEASURES, totals, strict=True))


async def measure(shards: int, runs: int) -> dict[str, float]:
    """Returns each cost of a run on the primary where that cost is highest."""
    with servers.scratch_folder() as folder, cluster(folder) as nodes:
        url = nodes[0].url + (f"?shards={shards}" if shards > 1 else "")
        totals = []
        for count in IN_FLIGHT, runs:  # the first round creates the store
            with working(folder, url, "typical", shards * IN_FLIGHT) as workload:
                await workload.execute(count, shards * IN_FLIGHT)
            totals.append([read_totals(node, folder) for node in nodes])
    return {name: max(new[name] - old[name] for old, new in zip(*totals, strict=True)) / runs for name in MEASURES}


def compare(pairs: int, runs: int) -> Iterator[report.Row]:
    orders = ((1, PRIMARIES), (PRIMARIES, 1))
    costs = [{shards: asyncio.run(measure(shards, runs)) for shards in orders[pair % 2]} for pair in range(pairs)]
    for name in MEASURES:
        yield {
            "measure": name,
            "ordinary": statistics.median(pair[1][name] for pair in costs),
            "sharded": statistics.median(pair[PRIMARIES][name] for pair in costs),
            "gain": statistics.median(pair[1][name] / pair[PRIMARIES][name] for pair in costs),
        }


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench shards", description=__doc__)
    parser.add_argument("--pairs", type=int, default=3, help="turns that each store takes (default: 3)")
    parser.add_argument("--runs", type=int, default=4000, help="runs in each turn (default: 4000)")
    result_file.add_record_option(parser)
    options = parser.parse_args()
    for name in "pairs", "runs":
        if getattr(options, name) < 1:
            parser.error(f"--{name} must be greater than 0, got {getattr(options, name)}")
    rows = list(compare(options.pairs, options.runs))
    print(BLOCKS["shards"](rows))
    if options.record:
        result_file.record("shards", rows)


if __name__ == "__main__":
    main()
