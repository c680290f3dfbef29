#!/bin/sh
# Connections to PostgreSQL and Valkey: poolers, silence, read-only periods, replaced servers and pasted URLs.
PYTHONPATH=$SOURCE_DIR/test:$SOURCE_DIR/bench exec python3 -B "$SOURCE_DIR/test/e2e/store_connections.py" "$@"
