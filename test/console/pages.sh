#!/bin/sh
# Runs the browser tests of the console in headless Chromium.
# usage: pages.sh [--list] [WORD...]    only the cases whose names contain one of the words, such as "stale:"
# Outside CTest, it tests the server in build/dev, or the one that FFSERVER names.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
export SOURCE_DIR="${SOURCE_DIR:-${here%/test/console}}"
export FFSERVER="${FFSERVER:-$SOURCE_DIR/build/dev/ff-server}"
export CONSOLE_BUILD="${CONSOLE_BUILD:-$(dirname "$FFSERVER")/console}"
sh "$here/install.sh" "$CONSOLE_BUILD"
# The headless shell has no browser window to draw, so it takes much less CPU time.
browser=$(command -v chromium-headless-shell || command -v chromium || command -v google-chrome || true)
[ -n "$browser" ] || { echo "skipped: chromium is not installed: ./dev setup"; exit 77; }
export BROWSER="$browser"
exec node "$here/pages.mjs" "$@"
