# shellcheck shell=sh
# Selects the Go toolchain, and turns its telemetry off without changing the user's own setting.
PATH=$("$SOURCE_DIR/tool/go-path"):$PATH
[ -n "${HOME:-}" ] || export HOME="$SOURCE_DIR/build/go-home"
export GOTOOLCHAIN=local GOWORK=off GOFLAGS=-buildvcs=false
GOENV=$(go env GOENV)
export GOENV XDG_CONFIG_HOME="$SOURCE_DIR/build/go-config"
go telemetry off
