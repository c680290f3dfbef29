"""Evaluates packaging/alerts.yaml against the metrics of real servers, without waiting for the rules' durations.

A recording consists of phases. Each phase measures one interval between two scrapes, and repeats that interval for its
simulated duration. Anything that happens between two phases is counted once.
"""

import contextlib
import http.client
import json
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

from servers import FfServer, program, until
from servers.polling import TIMEOUT_S

SOURCE = Path(__file__).resolve().parents[3]
RULES = SOURCE / "packaging/alerts.yaml"
METRICS = tuple(re.findall(r"ff_\w+", RULES.read_text()))
CRITICAL = {"Absent", "Errors", "StoreFull", "StoreFails", "ShardUnhealthy", "ScannersStand"}
COUNTER = re.compile(r"\w+_(total|count|bucket)\b")
SWEEPS = 'ff_scanner_cycle_total{scanner="dedup_sweep"}'
Scrape = dict[str, float]


def scrape(server: FfServer) -> Scrape:
    """Returns the series that the rules use, and `up` as Prometheus would set it."""
    if server.process.poll() is not None:
        return {"up": 0}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=TIMEOUT_S)) as connection:
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
    samples = (line.rsplit(" ", 1) for line in lines if line.startswith(METRICS))
    return {"up": 1, **{series: float(value) for series, value in samples}}


def total(sample: Scrape, pattern: str) -> float:
    return sum(value for series, value in sample.items() if re.match(pattern, series))


def await_increase(server: FfServer, pattern: str) -> None:
    before = total(scrape(server), pattern)
    until(lambda: total(scrape(server), pattern) > before, pattern)


def await_sweep(server: FfServer) -> None:
    """An interval must contain a sweep, as any real minute does."""
    if server.process.poll() is not None or server.environment["FF_DEDUP_SWEEP_INTERVAL_S"] == "0":
        return
    before = scrape(server)[SWEEPS]
    if "FF_TEST_CLOCK" in server.environment:
        server.call("advance_clock", by_ms=60_000, wait_ms=0)
    until(lambda: scrape(server)[SWEEPS] > before, "a sweep")


def count_slow_calls(sample: Scrape) -> float:
    calls = r'ff_(claim|operation.*"(submit|claim_task|complete|fail)",wait="no").*'
    return total(sample, calls + r'le="\+Inf"') - total(sample, calls + 'le="1"')


def labels_of(alert: str) -> str:
    name, _, instance = alert.partition("@")
    severity = "critical" if name in CRITICAL else "warning"
    return f'{{alertname="FlowFabric{name}",severity="{severity}"' + (f',instance="{instance}"}}' if instance else "}")


class Recording:
    """`targets` has the servers that Prometheus scrapes, by instance.

    The servers in `counting` store their outcomes before each scrape, as they do within any real minute.
    """

    def __init__(self, scrape_interval_s: int) -> None:
        self.targets: dict[str, FfServer] = {}
        self.counting: list[FfServer] = []
        self.fired: set[str] = set()
        self._interval_s = scrape_interval_s
        self._length = 0
        self._values: dict[tuple[str, str], dict[int, float]] = {}
        self._repeated: dict[tuple[int, str], float] = {}  # what the repetitions added to each process's counters
        self._firing: set[str] = set()
        self._checks: list[dict[str, object]] = []

    def phase(self, minutes: float, activity: Callable[[], object] = lambda: None, firing: str = "") -> None:
        """`firing` lists all alerts at the end of the phase, as NAME or NAME@INSTANCE. No other alert may start."""
        may_be_slow = "Slow" in firing or "StoreFails" in firing or minutes < 1
        before, after = until(lambda: self._measure(activity, may_be_slow), "an interval without slow calls")
        count = int(minutes * 60 / self._interval_s)
        for instance, server in self.targets.items():
            for series, value in after[instance].items():
                step = value - before[instance].get(series, 0) if COUNTER.match(series) else 0
                added = self._repeated.get((server.process.pid, series), 0)
                self._repeated[server.process.pid, series] = added + step * (count - 1)
                values = self._values.setdefault((instance, series), {})
                values.update({self._length + index: value + added + step * index for index in range(count)})
        self._length += count
        names = {f"FlowFabric{alert.partition('@')[0]}" for alert in firing.split()}
        others = f'ALERTS{{alertstate="firing",alertname!~"{"|".join(names | self._firing)}"}}'
        self._expect(f"last_over_time({others}[{count * self._interval_s}s])", [])
        self._expect('count by (alertname, severity, instance) (ALERTS{alertstate="firing"})', firing.split())
        self._expect('ALERTS{alertname="FlowFabricScannersFail",scanner=""}', [])  # routes and silences use the label
        self._firing = names
        self.fired |= names

    def evaluate(self, folder: Path) -> None:
        inputs = []
        for (instance, series), values in self._values.items():
            name, _, labels = series.rstrip("}").partition("{")
            samples = " ".join(f"{values[index]:f}" if index in values else "stale" for index in range(self._length))
            inputs.append({"series": f'{name}{{job="ff",instance="{instance}",{labels}}}', "values": samples})
        interval = f"{self._interval_s}s"
        test = {"interval": interval, "input_series": inputs, "promql_expr_test": self._checks}
        path = folder / "recording.json"
        path.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": interval, "tests": [test]}))
        done = subprocess.run([program("promtool"), "test", "rules", path], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    def _measure(self, activity: Callable[[], object], may_be_slow: bool) -> tuple[dict[str, Scrape], ...] | None:
        """Returns None if an overloaded machine delayed a call, because repeating that would be an incident."""
        before = self._scrape_targets()
        activity()
        for server in self.targets.values():
            await_sweep(server)
        after = self._scrape_targets()
        was_slow = any(count_slow_calls(after[instance]) > count_slow_calls(before[instance]) for instance in after)
        return None if was_slow and not may_be_slow else (before, after)

    def _scrape_targets(self) -> dict[str, Scrape]:
        for server in self.counting:
            server.call("read_stats")
        return {instance: scrape(server) for instance, server in self.targets.items()}

    def _expect(self, query: str, alerts: list[str]) -> None:
        samples = [{"labels": labels_of(alert), "value": alerts.count(alert)} for alert in set(alerts)]
        at = f"{(self._length - 1) * self._interval_s}s"
        self._checks.append({"expr": query, "eval_time": at, "exp_samples": samples})
