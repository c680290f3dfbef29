#!/bin/sh
# Tests the packed SDK on other runtimes and with package linters. It runs in the built copy that run.sh prepares.
# usage: stacks.sh [OPTIONS OF node --test]
set -eu
here=$SOURCE_DIR/test/typescript project=$PWD-stacks
"$here/install.sh" "$here/stacks" "$project"
cd "$project"
node_modules/.bin/tsc
exec node --test --test-reporter=spec "$@" out/*.test.js
