#!/bin/sh
# A call that changes nothing succeeds although another engine has outdated the cache.
exec python3 -B "$SOURCE_DIR/test/e2e/stale_cache.py"
