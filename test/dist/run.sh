#!/bin/sh
# Installs a release of the current commit into a new Debian root that has no C compiler and no network.
# By default, it builds the release with --native. To test a complete one, set FF_DIST to a folder from
# `./dev dist --repository 127.0.0.1/acme/flowfabric.git`.
# usage: run.sh [PYTEST ARGS]
set -eu
SOURCE_DIR=$(cd "$(dirname "$0")/../.." && pwd)
[ "$(id -u)" = 0 ] || { echo 'skipped: only root can create a root file system'; exit 77; }
"$SOURCE_DIR/tool/install-packages" dist
# shellcheck source=test/go/env.inc
. "$SOURCE_DIR/test/go/env.inc"
PATH=$("$SOURCE_DIR/tool/conda-path" nodejs=22 crane kubernetes-helm=4.2):$PATH
umask 022
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
trap 'exit 130' INT TERM HUP
export SOURCE_DIR DEBIAN_ROOT="$work/root" PYTHONPATH="$SOURCE_DIR/test"

# Everything that needs the network comes first.
if [ -z "${FF_DIST:-}" ]; then
  git clone -q "$SOURCE_DIR" "$work/clone"
  "$work/clone/dev" dist --native --repository 127.0.0.1/acme/flowfabric.git
  FF_DIST=$work/clone/build/dist
fi
mkdir -p "$DEBIAN_ROOT/etc/dpkg/dpkg.cfg.d"
echo force-unsafe-io >"$DEBIAN_ROOT/etc/dpkg/dpkg.cfg.d/quick"
# shellcheck disable=SC2016 # apt's own variable
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 'Label: Debian' | head -n 1)
unshare --mount debootstrap --variant=minbase --include=git bookworm "$DEBIAN_ROOT" "$mirror" \
  >"$work/log" 2>&1 || { tail -n 20 "$work/log" >&2; exit 1; }
cp -R "$FF_DIST/." "$DEBIAN_ROOT/release"
cp -R "$SOURCE_DIR/sdk/go" "$work/go"
GOMODCACHE=$DEBIAN_ROOT/srv/modules go -C "$work/go/otelflowfabric" mod download all

unshare --mount --net --pid --fork --kill-child --mount-proc sh -ec 'ip link set lo up; "$@"' sh \
  python3 -B -m pytest -q -p no:cacheprovider --basetemp "$work/tests" "$SOURCE_DIR/test/dist" "$@"
