#!/bin/sh
# The JSON-RPC messages of ff mcp (mcp_messages.py). test/integrations/test_mcp.py tests the tools.
exec python3 -B "$SOURCE_DIR/test/e2e/mcp_messages.py"
