#!/bin/sh
# A live worker keeps its leases when the only server restarts, and when a server doesn't respond.
set -eu
exec python3 -B "$SOURCE_DIR/test/e2e/lease_outages.py"
