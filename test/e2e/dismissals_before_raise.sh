#!/bin/sh
# Dismissals while the previous release still serves a store.
set -eu
python3 -B "$SOURCE_DIR/test/e2e/dismissals_before_raise.py" "$@"
