#!/bin/sh
# Moves, backups and exports into and out of sharded stores, with unfinished runs.
set -eu
exec python3 -B "$SOURCE_DIR/test/e2e/sharded_moves.py"
