"""Counts the work of a job and a step. See "Counting work" in doc/internals/benchmarks.md."""

import peers  # noqa: F401 - makes test/servers importable
