#!/bin/sh
# Several engines change the same limits, shares and admission tree at once (LI-1).
exec python3 -B "$SOURCE_DIR/test/e2e/shared_limits.py" "$@"
