#!/bin/sh
# Dismissed runs and the plan of a retry.
set -eu
python3 -B "$SOURCE_DIR/test/e2e/dismissals.py" "$@"
