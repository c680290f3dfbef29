#!/bin/sh
# Builds the TypeScript and Go programs, and tests encryption across the three SDKs.
# usage: run.sh BUILD_FOLDER [PYTEST_ARGS]
set -eu
here=$(cd "$(dirname "$0")" && pwd) build=$1
shift
# shellcheck source=../go/env.inc
. "$SOURCE_DIR/test/go/env.inc"
PATH=$("$SOURCE_DIR/tool/node-path"):$PATH
export GO_DRIVER="$build/go/encryption" TYPESCRIPT_SDK="$build/typescript" PYTHONDONTWRITEBYTECODE=1
export PYTHONPATH="$SOURCE_DIR/sdk/python:$SOURCE_DIR/test" GORACE='halt_on_error=1 atexit_sleep_ms=0'
"$SOURCE_DIR/test/typescript/run.sh" "$TYPESCRIPT_SDK" build
CGO_ENABLED=1 CC=cc go -C "$SOURCE_DIR/sdk/go" build -race -o "$GO_DRIVER" ./internal/encryption
exec python3 -m pytest -q -p no:cacheprovider "$here" "$@"
