"""Compares FlowFabric with other engines. See doc/internals/benchmarks.md."""
