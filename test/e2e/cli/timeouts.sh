#!/bin/sh
# --timeout holds for the verbs that open a store by themselves.
set -eu
for store in postgres valkey; do python3 -B "$SOURCE_DIR/test/e2e/cli/timeouts.py" $store; done
