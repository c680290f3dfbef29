"""Lists the tests that CMake registers."""

import functools
import json
import subprocess
from typing import Any

from stage import ROOT

PRESET_OF_LABEL = {"sanitized": "dev", "optimized": "optimized"}


def describe_tests(preset: str) -> Any:
    """Configures the build first, because it may be missing or from another commit."""
    script = '. tool/ccache.inc; cmake --preset "$0" >/dev/null; ctest --test-dir "build/$0" --show-only=json-v1'
    listing = subprocess.check_output(["sh", "-ec", script, preset], cwd=ROOT, text=True)
    return json.loads(listing[listing.index("{") :])["tests"]


def list_tests(preset: str) -> dict[str, set[str]]:
    """Returns the labels of each test."""
    return {
        test["name"]: {label for item in test["properties"] if item["name"] == "LABELS" for label in item["value"]}
        for test in describe_tests(preset)
    }


@functools.cache
def list_commands(preset: str) -> dict[str, set[str]]:
    """Returns the words of each test's command. CTest omits a command whose program hasn't been built."""
    return {test["name"]: set(test.get("command", ())) for test in describe_tests(preset)}
