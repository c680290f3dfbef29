#!/bin/sh
# Tests the Go SDK under the race detector. FF and FFSERVER name the programs.
# usage: run.sh FOLDER build|lint|tests|integration|scenarios|[mixed_]programs|sagas|saga_recovery|behavior_tables|default_rules|rules|counts|store_urls|install [ARGS]
set -eu
SOURCE_DIR=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "$1"
folder=$(cd "$1" && pwd) part=$2 sdk=$SOURCE_DIR/sdk/go conformance=$SOURCE_DIR/sdk/conformance here=$SOURCE_DIR/test/go
shift 2
# shellcheck source=env.inc
. "$here/env.inc"
export SOURCE_DIR FLOWFABRIC_SERVER="$FFSERVER" PYTHONPATH="$SOURCE_DIR/sdk/python" PYTHONDONTWRITEBYTECODE=1
# Every part uses the same flags, so that the standard library is compiled once. The race detector needs cgo.
export GOFLAGS="$GOFLAGS -race" GORACE='halt_on_error=1 atexit_sleep_ms=0' CGO_ENABLED=1 CC=cc
driver=$folder/conformance
flock "$folder/.lock" go -C "$sdk" build -o "$driver" ./internal/conformance

fail() {
  echo "$1" >&2
  exit 1
}

lint() {
  unformatted=$(gofmt -l "$sdk" "$here" "$SOURCE_DIR/bench")
  [ -z "$unformatted" ] || fail "run gofmt -w on $unformatted"
  [ "$(go -C "$sdk" list -m all)" = flowfabric ] || fail 'the SDK must need only the standard library'
  [ -z "$(go -C "$sdk" list -f '{{join .CgoFiles " "}}' ./...)" ] || fail 'the SDK must not use cgo'
  python3 "$here/snippets.py"
  cd "$here/integration"
  go vet ./... flowfabric/...
  CGO_ENABLED=0 go build -race=false -o "$folder/staticcheck" honnef.co/go/tools/cmd/staticcheck
  "$folder/staticcheck" ./... flowfabric/...
  [ -n "${FF_SOAK:-}" ] || return 0
  go -C "$SOURCE_DIR/bench/peers/go" vet .
  for system in darwin windows; do CGO_ENABLED=0 GOOS=$system go -C "$sdk" build -race=false ./...; done
}

# mixed HARNESS PYTHON_DRIVER [ARGS]: Go workers alternate with a Python and a TypeScript worker.
mixed() {
  harness=$1 python_driver=$2
  shift 2
  "$SOURCE_DIR/test/typescript/run.sh" "$folder/../typescript" build
  python3 "$conformance/$harness" "$@" "$driver" "$part" -- python3 "$conformance/$python_driver" -- "$driver" "$part" \
    -- "$("$SOURCE_DIR/tool/node-path")/node" "$folder/../typescript/out/test/drivers/$part.js"
}

case $part in
  build) ;;
  lint) lint ;;
  tests) go -C "$sdk" test -count=1 -vet=off -timeout=25m "$@" ./... ;;
  integration)
    go -C "$here/integration" build -o "$folder/exactlyonce" ./exactlyonce
    python3 "$SOURCE_DIR/test/exactly_once/check.py" pgx,sql,bun "$folder/exactlyonce"
    "$SOURCE_DIR/test/servers/serve" POSTGRES_URL=postgres VALKEY_URL=valkey -- \
      go -C "$here/integration" test -count=1 -vet=off -timeout=25m "$@" ./... ;;
  scenarios)
    for file in scenarios client_scenarios event_scenarios; do
      mixed run.py driver.py --limited --file $file.json "$@"
    done ;;
  programs) python3 "$conformance/random_programs.py" "$@" "$driver" programs ;;
  mixed_programs)
    part=programs
    mixed random_programs.py program_driver.py --mode suspended --mode faults --seed $((${FF_SEED:-0} + 20000)) "$@" ;;
  sagas) python3 "$conformance/saga_programs.py" "$@" "$driver" sagas ;;
  saga_recovery) python3 "$conformance/recovery_programs.py" "$@" "$driver" sagas ;;
  behavior_tables | default_rules) python3 "$conformance/$part.py" "$@" "$driver" sagas ;;
  # doc/reference/worker-behavior.md lists these differences.
  rules) python3 "$conformance/worker_rules.py" --without isolation --without freezing --without hung_slots \
    "$@" "$driver" rules ;;
  counts)
    go -C "$sdk" build -o "$folder/counts" "$SOURCE_DIR/bench/counts/drivers/driver.go"
    PYTHONPATH=$SOURCE_DIR/bench python3 -m counts.exact "$folder/counts" ;;
  store_urls)
    go -C "$sdk" build -o "$folder/submit" ./internal/submit
    PYTHONPATH=$SOURCE_DIR/test python3 -m connecting.store_urls "$folder/submit" ;;
  install) "$here/install.sh" ;;
  *) fail "run.sh: unknown part '$part'" ;;
esac
