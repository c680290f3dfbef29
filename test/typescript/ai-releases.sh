#!/bin/sh
# Tests the AI SDK's oldest supported release, the oldest for chats, and the newest in the registry.
# It runs in the built copy that run.sh prepares.
# usage: ai-releases.sh [VERSION...]
set -eu
here=$SOURCE_DIR/test/typescript
[ $# -gt 0 ] || set -- 6.0.0 7.0.138 latest
for version; do
  project=$PWD-ai-$version
  mkdir -p "$project"
  npm install --prefix "$project" --no-save --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error \
    "ai@$version" zod@4.7.4
  rm -rf "$project/node_modules/flowfabric" "$project"/*.mjs
  mkdir "$project/node_modules/flowfabric"
  cp -R package.json dist "$project/node_modules/flowfabric"
  cp "$here"/ai-releases/*.mjs "$project"
  case $version in 6.*) rm "$project/chat.test.mjs" ;; esac
  (cd "$project" && node --test --test-reporter=spec ./*.test.mjs)
done
