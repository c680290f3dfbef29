#!/bin/sh
# examples/nextjs with the packed SDK, in a headless browser. It runs in the built copy that run.sh prepares.
set -eu
here=$SOURCE_DIR/test/typescript project=$PWD-nextjs
export CONSOLE_BUILD="${PWD%/*}/console" # has Playwright
browser=$(command -v chromium-headless-shell || command -v chromium || command -v google-chrome || true)
[ -n "$browser" ] || { echo "skipped: chromium is not installed: ./dev setup"; exit 77; }
sh "$SOURCE_DIR/test/console/install.sh" "$CONSOLE_BUILD"
"$here/install.sh" "$SOURCE_DIR/examples/nextjs" "$project"
cp -R "$here/nextjs/src" "$project"
mkdir "$project/src/app/api/webhooks"
sed -n '\#^// src/app/api/webhooks/route.ts#,/^}/p' "$SOURCE_DIR/doc/guides/unique-runs.md" >"$project/src/app/api/webhooks/route.ts"
npm install --prefix "$project/src" --no-save --ignore-scripts --prefer-offline --no-audit --no-fund --no-update-notifier \
  standardwebhooks@1.4.2
node "$here/nextjs/guide.mjs"
cd "$project"
BROWSER=$browser PATH=$project/node_modules/.bin:$PATH exec node "$here/nextjs/browser.mjs" "$@"
