#!/bin/sh
# An engine on PostgreSQL sends fewer change hints only while no other process listens.
exec python3 -B "$SOURCE_DIR/test/e2e/change_hints.py"
