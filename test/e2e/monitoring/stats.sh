#!/bin/sh
# Statistics on every store: they cover all servers and survive a restart.
set -eu
for store in sqlite postgres valkey; do python3 -B "$SOURCE_DIR/test/e2e/monitoring/stats.py" $store; done
