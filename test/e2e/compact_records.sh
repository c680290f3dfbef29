#!/bin/sh
# Compact records read like ordinary ones, and the previous release never sees them.
exec python3 -B "$SOURCE_DIR/test/e2e/compact_records.py"
