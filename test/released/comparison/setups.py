"""Runs today's program drivers with the SDK of one release and the server of another."""

import asyncio
import functools
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple
from unittest import mock

import lockstep
from plans import random_plan
from random_programs import Suite
from sagas import Saga
from staging.releases import ROOT, current_release, previous_release

CURRENT, PREVIOUS = "current", "previous"
drivers = tempfile.TemporaryDirectory(prefix="comparison-")


class Setup(NamedTuple):
    language: str
    sdk: str
    server: str

    def __str__(self):
        return f"{self.language} SDK {self.sdk} on server {self.server}"


class Options(NamedTuple):
    """The SDK options that a batch of sagas uses."""

    has_marks: bool = False
    cancellation: str = ""

    def __str__(self):
        rule = self.cancellation and f"cancellation={self.cancellation}"
        names = ["cleanup" * self.has_marks, rule]
        return f"sagas with {' and '.join(filter(None, names)) or 'no options'}"


@functools.cache
def find_release(name):
    return current_release(uses_pooler=False) if name == CURRENT else previous_release()


@functools.cache
def build_driver(language, sdk):
    """Returns the driver's command."""
    release, folder = find_release(sdk), Path(drivers.name, f"{language}-{sdk}")
    if language == "python":
        return [sys.executable, str(ROOT / "sdk/conformance/program_driver.py")]
    if language == "typescript":
        return release.build_typescript_driver("programs", folder)
    shutil.copytree(release.source / "sdk/go", folder)
    shutil.copy(ROOT / "sdk/go/internal/conformance/programs.go", folder / "internal/conformance")
    subprocess.run([ROOT / "test/released/go.sh", "-C", folder, "build", "./internal/conformance"], check=True)
    return [str(folder / "conformance"), "programs"]


def using(setup, **variables):
    variables["PYTHONPATH"] = find_release(setup.sdk).environment["PYTHONPATH"]
    return mock.patch.dict(os.environ, find_release(setup.server).environment | variables)


@functools.lru_cache(maxsize=8)  # the previous release is compared with two setups
def run_sagas(setup, options, seeds):
    """Returns each saga with its log."""
    sagas = [Saga(seed, options.has_marks) for seed in seeds]
    driver = build_driver(setup.language, setup.sdk)
    with using(setup, CANCELLATION=options.cancellation), tempfile.TemporaryDirectory() as folder:
        return list(zip(sagas, asyncio.run(lockstep.play(Path(folder), driver, sagas)), strict=True))


def run_programs(setup, seeds):
    """Returns the random programs that deviate from their plan, which fixes every effect and outcome."""
    suite = Suite([build_driver(setup.language, setup.sdk)], "suspended")
    with using(setup):
        return [each for each in suite.run([random_plan(seed, cancels=False) for seed in seeds]) if each.failure]
