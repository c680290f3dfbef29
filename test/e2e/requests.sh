#!/bin/sh
# Exposed values and requests through HTTP and ff, also across two servers on PostgreSQL and Valkey.
set -eu
python3 -B "$SOURCE_DIR/test/e2e/run_requests.py"
