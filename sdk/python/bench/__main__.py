"""What the package costs: starting, one task after the other, many at once; beside `ff bench`, in turns.

usage: ./dev bench python [-n TASKS] [--rounds N]
       ./dev bench python streaming          events a second, and their delay (streaming.py)
       ./dev bench python workloads          requests, bytes, threads and CPU of a worker (workloads.py)
       ./dev bench python steps [FOLDER...]  CPU time per step, compared with other versions (step_cost.py)
       ./dev bench python tracing            OpenTelemetry tracing, on and off (tracing_cost.py)
       ./dev bench python features           typed values, logs and asyncio.gather (feature_costs.py)
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

import step_cost
import streaming
import tracing_cost
import workloads

HERE = Path(__file__).parent
FF = os.environ.get("FF") or HERE.parents[2] / "build/release/ff"


def measure(program: str, folder: str, *words: str) -> dict[str, float]:
    """Runs one of the programs beside this file, in a process and a folder of its own."""
    environment = {**os.environ, "PYTHONPATH": str(HERE.parent), "FLOWFABRIC_SERVER": f"{FF}-server"}
    with tempfile.TemporaryDirectory(dir=folder) as place:
        command = [sys.executable, str(HERE / program), *words]
        said = subprocess.run(command, cwd=place, env=environment, stdout=subprocess.PIPE, text=True, check=True).stdout
    found: dict[str, float] = json.loads(said)
    return found


def measure_engine(folder: str, tasks: int) -> dict[str, float]:
    def bench(work: str, count: int) -> dict[str, float]:
        command = [str(FF), "bench", work, "-n", str(count), "--runs", "1", "--floor", "none", "-q", "-o", "jsonl"]
        said = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=True).stdout
        found: dict[str, float] = next(line for line in map(json.loads, said.splitlines()) if line["work"] == work)
        return found

    return {
        "engine_ms": bench("latency", 300)["p50_ms"],
        "engine_per_s": bench("throughput", tasks)["throughput_per_s"],
    }


def report(rounds: list[dict[str, float]]) -> None:
    def middle(name: str) -> float:
        return statistics.median(each[name] for each in rounds)

    def ratio(name: str, of: str) -> str:
        ratios = sorted(each[name] / each[of] for each in rounds)
        return f"{statistics.median(ratios):.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})"

    rows = [
        ("import", f"{middle('import_ms'):.0f} ms", "100 ms"),
        ("first start of the embedded server", f"{middle('start_ms'):.0f} ms", "150 ms"),
        ("400 tasks one after the other", f"{middle('in_turn_s'):.2f} s", "2 s"),
        ("submit to handler, p50", f"{middle('handler_ms'):.2f} ms", ""),
        ("  of `ff bench latency`", ratio("handler_ms", "engine_ms"), "3"),
        ("tasks a second", f"{middle('tasks_per_s'):.0f}", ""),
        ("  of `ff bench throughput`", ratio("tasks_per_s", "engine_per_s"), "0.15"),
    ]
    for name, value, bar in rows:
        print(f"{name:38} {value:24} {'wanted ' + bar if bar else ''}".rstrip())


def main() -> None:
    if sys.argv[1:2] == ["steps"]:
        os.environ.setdefault("FLOWFABRIC_SERVER", f"{FF}-server")
        step_cost.main(sys.argv[2:])
        return
    if sys.argv[1:2] == ["workloads"]:
        os.environ.setdefault("FLOWFABRIC_SERVER", f"{FF}-server")
        workloads.main(sys.argv[2:])
        return
    if sys.argv[1:2] == ["streaming"]:
        os.environ.setdefault("FLOWFABRIC_SERVER", f"{FF}-server")
        os.environ.setdefault("PYTHONPATH", str(HERE.parent))
        sys.path.append(os.environ["PYTHONPATH"])
        streaming.main(sys.argv[2:])
        return
    if sys.argv[1:2] == ["tracing"]:
        os.environ.setdefault("FLOWFABRIC_SERVER", f"{FF}-server")
        tracing_cost.main(sys.argv[2:])
        return
    if sys.argv[1:2] == ["features"]:
        os.environ.setdefault("FLOWFABRIC_SERVER", f"{FF}-server")
        sys.path.insert(0, str(HERE.parent))
        import feature_costs  # imports the SDK

        feature_costs.main(sys.argv[2:])
        return
    parser = argparse.ArgumentParser(prog="./dev bench python", description="Measures the Python package.")
    parser.add_argument("-n", type=int, default=5000, help="tasks at once (%(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="of which medians are shown (%(default)s)")
    options = parser.parse_args()
    rounds = []
    with tempfile.TemporaryDirectory(dir=".") as folder:  # not in /tmp, which may be in memory
        for _ in range(options.rounds):
            found = measure("starting.py", folder) | measure("tasks.py", folder, str(options.n))
            rounds.append(found | measure_engine(folder, options.n))
            print(json.dumps(rounds[-1]), file=sys.stderr)
    report(rounds)


main()
