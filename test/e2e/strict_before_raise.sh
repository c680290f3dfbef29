#!/bin/sh
# Strict mode, resolved keys and reopened children wait for format 10.
exec python3 -B "$SOURCE_DIR/test/e2e/strict_before_raise.py"
