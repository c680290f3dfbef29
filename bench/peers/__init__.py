"""Compares FlowFabric with other engines. See doc/internals/benchmarks.md."""

import sys
from pathlib import Path

# Every benchmark imports this package, and starts its servers with test/servers.
sys.path.append(str(Path(__file__).resolve().parents[2] / "test"))
