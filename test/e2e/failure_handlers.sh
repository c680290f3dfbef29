#!/bin/sh
# Undos of every key, incomplete undos, and when and where a failure handler starts.
set -eu
python3 -B "$SOURCE_DIR/test/e2e/failure_handlers.py" "$@"
