#!/bin/sh
# The optional features of the worker protocol: running steps, cancellation, failure handlers, limit_by and value types.
set -eu
python3 -B "$SOURCE_DIR/test/e2e/step_lifecycle.py" "$@"
