#!/bin/sh
# Endless loops take turns, however their runs are claimed.
set -eu
python3 -B "$SOURCE_DIR/test/e2e/continue_order.py"
