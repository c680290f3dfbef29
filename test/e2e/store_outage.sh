#!/bin/sh
# While the database is down, every command says so and gives the remedy.
set -eu
exec python3 -B "$SOURCE_DIR/test/e2e/store_outage.py"
