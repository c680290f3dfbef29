"""Lists the tests that CMake registers."""

import json
import subprocess

from stage import ROOT

PRESET_OF_LABEL = {"sanitized": "dev", "optimized": "optimized"}


def list_tests(preset: str) -> dict[str, set[str]]:
    """Returns the labels of each test. It configures the build first, which may be missing or from another commit."""
    script = '. tool/ccache.inc; cmake --preset "$0" >/dev/null; ctest --test-dir "build/$0" --show-only=json-v1'
    listing = subprocess.check_output(["sh", "-ec", script, preset], cwd=ROOT, text=True)
    return {
        test["name"]: {label for item in test["properties"] if item["name"] == "LABELS" for label in item["value"]}
        for test in json.loads(listing[listing.index("{") :])["tests"]
    }
