#!/bin/sh
# Workers of servers that share a store and a queue never get an error for a lost race (L-10, CV-5).
set -eu
for store in postgres valkey; do python3 -B "$SOURCE_DIR/test/e2e/workers/rival_servers.py" $store; done
