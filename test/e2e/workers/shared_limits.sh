#!/bin/sh
# Several engines change the same limits, shares and admission tree at once (LI-1).
set -eu
for store in postgres valkey shards; do python3 -B "$SOURCE_DIR/test/e2e/workers/shared_limits.py" $store; done
