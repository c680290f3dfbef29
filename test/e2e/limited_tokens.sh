#!/bin/sh
# No operation, route or MCP tool lets a limited token read or change another team's data.
FF_DEV_MODE=1 exec python3 -B "$SOURCE_DIR/test/e2e/limited_tokens.py" "$@"
