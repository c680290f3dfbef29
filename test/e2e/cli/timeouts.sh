#!/bin/sh
# --timeout applies to the commands that open a store themselves.
set -eu
for store in postgres valkey; do python3 -B "$SOURCE_DIR/test/e2e/cli/timeouts.py" $store; done
