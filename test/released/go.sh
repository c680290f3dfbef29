#!/bin/sh
# Runs the go command with the toolchain and flags of test/go/run.sh, so that the standard library is compiled once.
set -eu
SOURCE_DIR=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=../go/env.inc
. "$SOURCE_DIR/test/go/env.inc"
GOFLAGS="$GOFLAGS -race" CGO_ENABLED=1 CC=cc exec go "$@"
