#!/bin/sh
# Every packaged alert fires for its incident and then resolves, and a deploy fires nothing.
set -eu
PYTHONPATH="$PYTHONPATH:$SOURCE_DIR/sdk/python" exec python3 -B "$SOURCE_DIR/test/e2e/alerts.py"
