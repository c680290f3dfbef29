#!/bin/sh
# PostgreSQL and Valkey as providers run them: poolers, blocked commands, cut connections, restarts, changed settings.
exec python3 -B "$SOURCE_DIR/test/e2e/hosted_stores.py"
