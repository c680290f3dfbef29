#!/bin/sh
# Builds the TypeScript SDK, installs psycopg, and runs explore.py on the programs of a build.
# usage: run.sh BUILD STORE=HISTORIES… [OPTIONS]
set -eu
source=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "${1:?usage: run.sh BUILD STORE=HISTORIES... [OPTIONS]}" && pwd)
shift
PATH=$("$source/tool/node-path"):$PATH
export FF="$build/ff" FFSERVER="$build/ff-server" FF_MODULE_DIR="$build"
"$source/test/typescript/run.sh" "$build/typescript" build

venv=$build/model-venv
psycopg=$(grep '^psycopg\[' "$source/sdk/python/tests/libraries.txt")
(
  flock 9
  [ ! -e "$venv/$psycopg" ] || exit 0
  python3 -m venv --clear "$venv"
  "$venv/bin/pip" install --quiet --disable-pip-version-check "$psycopg"
  touch "$venv/$psycopg"
) 9>"$venv.lock"

# The servers' logs go to the current folder. CTest gives each test its own.
case $PWD in "$build"/test/work/*) ;; *) mkdir -p "$build/test/work/model"; cd "$build/test/work/model" ;; esac
export PYTHONPATH="$source/sdk/python:$source/test:$source/test/model"
exec "$venv/bin/python" -B "$source/test/model/explore.py" --server "$build/test/model_server" \
  --typescript-sdk "$build/typescript" "$@"
