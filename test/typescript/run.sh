#!/bin/sh
# Tests the TypeScript SDK in a copy that all parts share. FF and FFSERVER name the programs.
# usage: run.sh FOLDER build|lint|tests|loopback|[client_]scenarios|programs|sagas|saga_recovery|behavior_tables|default_rules|worker_rules|counts|store_urls|package|stacks|frameworks|nextjs|orms|ai-releases|docs|release [ARGS]
set -eu
SOURCE_DIR=$(cd "$(dirname "$0")/../.." && pwd)
source=$SOURCE_DIR/sdk/typescript conformance=$SOURCE_DIR/sdk/conformance part=$2
PATH=$("$SOURCE_DIR/tool/node-path"):$PATH
export SOURCE_DIR FLOWFABRIC_SERVER="$FFSERVER" PYTHONPATH="$SOURCE_DIR/sdk/python" PYTHONDONTWRITEBYTECODE=1
mkdir -p "$1"
cd "$1"
shift 2

# Installs and compiles once for each state of the source. Compiling test/types.ts runs the type tests.
(
  flock 9
  tar -C "$source" --sort=name --mtime=@0 --exclude=node_modules --exclude=./dist --exclude=./out -cf .source.new .
  cmp -s .source.new .source.built && exit
  rm -rf src test examples out
  tar -xf .source.new
  if ! cmp -s package-lock.json .installed; then
    npm ci --ignore-scripts --prefer-offline
    cp package-lock.json .installed
  fi
  node scripts/build.js
  node_modules/.bin/tsc
  mv .source.new .source.built
) 9>.lock

case $part in
  build) ;;
  lint)
    node_modules/.bin/eslint .
    node_modules/.bin/prettier --check .
    node scripts/reference.js | diff "$SOURCE_DIR/doc/reference/typescript.md" - ||
      { echo "The API reference is out of date. Run 'npm run reference' in sdk/typescript."; exit 1; } ;;
  tests) find out/test -name "${1:-*}.test.js" ! -name loopback.test.js -exec node --test --test-reporter=spec {} + ;;
  loopback) exec node --test --test-reporter=spec out/test/loopback.test.js ;; # release builds lack the portable back end
  scenarios) exec python3 "$conformance/run.py" "$@" node out/test/drivers/scenarios.js -- python3 "$conformance/driver.py" ;;
  client_scenarios)
    python3 "$conformance/run.py" --limited --file client_scenarios.json python3 "$conformance/driver.py"
    exec python3 "$conformance/run.py" --limited --file client_scenarios.json node out/test/drivers/scenarios.js ;;
  programs)
    exec python3 "$conformance/random_programs.py" "$@" node out/test/drivers/programs.js \
      -- python3 "$conformance/program_driver.py" ;;
  frameworks)
    "$SOURCE_DIR/test/typescript/install.sh" "$SOURCE_DIR/test/typescript/frameworks" "$PWD/../typescript-frameworks"
    cd ../typescript-frameworks
    exec node --test --test-reporter=spec frameworks.test.js ;;
  sagas) exec python3 "$conformance/saga_programs.py" --abandons-branches "$@" node out/test/drivers/sagas.js ;;
  saga_recovery) exec python3 "$conformance/recovery_programs.py" "$@" node out/test/drivers/sagas.js ;;
  behavior_tables | default_rules) exec python3 "$conformance/$part.py" --abandons-branches "$@" node out/test/drivers/sagas.js ;;
  worker_rules) exec python3 "$conformance/worker_rules.py" "$@" node out/test/drivers/rules.js ;;
  counts)
    export PYTHONPATH="$SOURCE_DIR/bench"
    exec python3 -m counts.exact node "$SOURCE_DIR/bench/counts/drivers/driver.mjs" "$PWD/dist/cjs/index.js" ;;
  release) # packs the static programs that tool/wheels has built, and tests those packages
    set -- "linux-$(node -p process.arch)=$SOURCE_DIR/build/static"
    [ ! -e "$SOURCE_DIR/build/static-aarch64/ff" ] || set -- "$@" "linux-arm64=$SOURCE_DIR/build/static-aarch64"
    [ ! -e "$SOURCE_DIR/build/static-x86_64/ff" ] || set -- "$@" "linux-x64=$SOURCE_DIR/build/static-x86_64"
    for pair in win32-x64=windows-x86_64 darwin-arm64=macos-arm64 darwin-x64=macos-x86_64; do
      [ ! -d "$SOURCE_DIR/build/cross-${pair#*=}" ] || set -- "$@" "${pair%=*}=$SOURCE_DIR/build/cross-${pair#*=}"
    done
    rm -rf "$SOURCE_DIR/build/npm"
    node scripts/pack.js "$SOURCE_DIR/build/npm" "$@"
    exec python3 "$SOURCE_DIR/test/typescript/package.py" "$SOURCE_DIR/build/npm" ;;
  store_urls) PYTHONPATH=$SOURCE_DIR/test exec python3 -m connecting.store_urls node "$PWD/out/test/drivers/submit.js" ;;
  package | docs) exec python3 "$SOURCE_DIR/test/typescript/$part.py" "$@" ;;
  stacks | nextjs | orms | ai-releases) exec "$SOURCE_DIR/test/typescript/$part.sh" "$@" ;;
  *) echo "run.sh: unknown part '$part'" >&2; exit 2 ;;
esac
