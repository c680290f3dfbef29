#!/bin/sh
# Erased data is in no table, key or file.
PYTHONPATH="$SOURCE_DIR/test:$SOURCE_DIR/sdk/python" exec python3 -B "$SOURCE_DIR/test/e2e/erasure.py"
