#!/bin/sh
# Searching where several servers share a store: each has an index of its own.
set -eu
for store in postgres valkey; do python3 -B "$SOURCE_DIR/test/e2e/storage/search_servers.py" $store; done
