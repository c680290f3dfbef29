#!/bin/sh
# One key space for SQL and every other client.
exec python3 -B "$SOURCE_DIR/test/e2e/sql_keys.py"
