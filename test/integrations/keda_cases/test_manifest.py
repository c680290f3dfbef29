"""Validates the chart's manifest, runs its worker, and evaluates its query in a Prometheus that scrapes a server."""

import contextlib
import json
import os
import re
import subprocess
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import kubernetes_validate
import yaml
from cloudcoil.models.keda.v1alpha1 import ScaledObject
from flowfabric import App

DEPLOYMENT, SCALED_OBJECT = filter(None, yaml.safe_load_all(os.environ["MANIFEST"]))
POD = DEPLOYMENT["spec"]["template"]["spec"]
COMMAND = POD["containers"][0]["command"] + POD["containers"][0]["args"]
TRIGGER = SCALED_OBJECT["spec"]["triggers"][0]["metadata"]
TIMEOUT_S = 120

SHOP = """
import os, time
from flowfabric import App, Task

app = App({url!r})

@app.task(queue="video")
def transcode(task: Task) -> None:
    task.signal("start")
    while not os.path.exists("finish"):
        time.sleep(0.1)
"""


def until(read: Callable[[], Any], expected: Any = True) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while (value := read()) != expected:
        assert time.monotonic() < deadline, f"expected {expected!r}, and the last value was {value!r}"
        time.sleep(0.2)


@contextlib.contextmanager
def running(folder: Path, *command: str) -> Iterator[subprocess.Popen[bytes]]:
    with (folder / f"{command[0]}.log").open("w") as log:
        process = subprocess.Popen(command, cwd=folder, stdout=log, stderr=log)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def address_in(log: Path) -> str:
    def find() -> list[str]:
        return re.findall(r"(?i)listening.*?(127\.0\.0\.1:[1-9]\d*)\D", log.read_text())

    until(lambda: bool(find()))
    return find()[0]


def test_the_manifest_is_valid() -> None:
    kubernetes_validate.validate(DEPLOYMENT, "1.37", strict=True)
    parsed = ScaledObject.model_validate(SCALED_OBJECT)
    assert parsed.model_dump(by_alias=True, exclude_unset=True) == SCALED_OBJECT  # unknown fields would be missing
    assert TRIGGER.keys() == {"serverAddress", "query", "threshold", "ignoreNullValues"}
    assert SCALED_OBJECT["spec"]["scaleTargetRef"]["name"] == DEPLOYMENT["metadata"]["name"]
    assert TRIGGER["threshold"] == COMMAND[COMMAND.index("--threads") + 1]
    assert POD["terminationGracePeriodSeconds"] == int(COMMAND[-1].removeprefix("--grace=").removesuffix("s")) + 15


def test_the_query_counts_the_runs_that_need_a_worker(tmp_path: Path) -> None:
    with contextlib.ExitStack() as stack:
        serve = "ff-server", "--listen", "127.0.0.1:0", "--store-url", "sqlite:shop.db"
        server = stack.enter_context(running(tmp_path, *serve))
        address = address_in(tmp_path / "ff-server.log")
        # Two jobs report the same numbers, as two servers on one store do.
        labels = {name: {"job": "default/flowfabric", "instance": name} for name in ("first", "second")}
        jobs = [{"job_name": one, "static_configs": [{"targets": [address], "labels": labels[one]}]} for one in labels]
        config = {"global": {"scrape_interval": "2s"}, "scrape_configs": jobs}
        (tmp_path / "prometheus.yml").write_text(yaml.dump(config))
        paths = "--config.file=prometheus.yml", "--storage.tsdb.path=data"  # Debian's defaults are system-wide
        stack.enter_context(running(tmp_path, "prometheus", *paths, "--web.listen-address=127.0.0.1:0"))
        prometheus = address_in(tmp_path / "prometheus.log")

        def evaluate(query: str = TRIGGER["query"]) -> list[float] | None:
            url = f"http://{prometheus}/api/v1/query?{urllib.parse.urlencode({'query': query})}"
            try:
                with urllib.request.urlopen(url, timeout=TIMEOUT_S) as response:
                    return [float(series["value"][1]) for series in json.load(response)["data"]["result"]]
            except OSError:  # it is still starting
                return None

        until(lambda: evaluate("count(max by (instance) (ff_queue_runs))"), [2])
        until(evaluate, [0])  # the queue has never had a run

        app = App(f"http://{address}")
        transcode = app.remote("transcode").options(queue="video")
        runs = [transcode.submit() for _ in range(11)]
        transcode.options(delay="1d").submit()
        app.remote("send_mail").options(queue="mail").submit()
        until(evaluate, [11])
        for action, demand in ("pause", 0), ("resume", 11):
            subprocess.run(["ff", "--url", f"http://{address}", "queues", action, "video"], check=True)
            until(evaluate, [demand])

        (tmp_path / "shop.py").write_text(SHOP.format(url=f"http://{address}"))
        for run in runs[1:]:
            run.signal("start")
        stack.enter_context(running(tmp_path, *COMMAND))
        until(lambda: evaluate('max(ff_queue_runs{queue="video", state="active"})'), [8])
        until(evaluate, [10])  # 8 are running, 2 are queued, and 1 waits for its signal

        (tmp_path / "finish").touch()
        until(evaluate, [0])

        server.kill()
        until(evaluate, [])
