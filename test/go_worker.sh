#!/bin/sh
# The Go example is formatted, passes go vet, stays small, and passes the conformance scenarios.
set -eu
example=$SOURCE_DIR/examples/go-worker
worker=$PWD/go-worker
# shellcheck source=go/env.inc
. "$SOURCE_DIR/test/go/env.inc"
# The example has no dependencies, so nothing may be downloaded.
export GOPROXY=off CGO_ENABLED=0

fail() {
  echo "$1" >&2
  exit 1
}

unformatted=$(gofmt -l "$example")
[ -z "$unformatted" ] || fail "run gofmt -w on $unformatted"
lines=$(cat "$example"/*.go | wc -l)
[ "$lines" -lt 400 ] || fail "the example has $lines lines, but its README promises fewer than 400"
(cd "$example" && go build -o "$worker" . && go vet .)

# The scenarios that are left out need optional features, or take long and exercise no other code of the example.
scenarios='^(?!values and requests|webhooks|receive|expiry|PostgreSQL|Valkey|1,000 children|.*seed [23])'
FLOWFABRIC_SERVER=$FFSERVER python3 -B "$SOURCE_DIR/sdk/conformance/run.py" --name "$scenarios" "$worker"
