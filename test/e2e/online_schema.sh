#!/bin/sh
# Schema changes on PostgreSQL block no writers.
exec python3 -B "$SOURCE_DIR/test/e2e/online_schema.py"
