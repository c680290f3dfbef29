#!/bin/sh
# Runs the browser tests of the console in headless Chromium.
set -eu
here=$SOURCE_DIR/test/console
sh "$here/install.sh" "$CONSOLE_BUILD"
# The headless shell has no browser window to draw, so it takes much less CPU time.
browser=$(command -v chromium-headless-shell || command -v chromium || command -v google-chrome || true)
[ -n "$browser" ] || { echo "skipped: chromium is not installed: ./dev setup"; exit 77; }
export BROWSER="$browser"
exec node "$here/pages.mjs" "$@"
