#!/bin/sh
# Servers that share a store and a lane: their workers are told of no lost race (L-10, CV-5).
set -eu
for store in postgres valkey; do python3 -B "$SOURCE_DIR/test/e2e/workers/rival_servers.py" $store; done
