#!/bin/sh
# A run's stored bytes and round trips stay within the budgets of bench/footprint.py.
PYTHONPATH="$SOURCE_DIR/bench:$SOURCE_DIR/sdk/python" exec python3 -B -m footprint --check
