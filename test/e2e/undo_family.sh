#!/bin/sh
# Undos and retries in families of runs that are deep or have restarted.
set -eu
python3 -B "$SOURCE_DIR/test/e2e/undo_family.py" "$@"
