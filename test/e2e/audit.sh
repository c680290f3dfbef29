#!/bin/sh
# Actors, approvers and the audit log, through HTTP, the Python SDK and ff.
set -eu
PYTHONPATH=$SOURCE_DIR/test:$SOURCE_DIR/sdk/python exec python3 -B "$SOURCE_DIR/test/e2e/audit.py" "$@"
