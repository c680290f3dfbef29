#!/bin/sh
# Prints the path of the oldest or the newest Node that the SDK is tested on. It is installed on first use.
# usage: node-version.sh oldest|newest
set -eu
case $1 in
  oldest) version=20.1.0 ;; # as in the `engines` of the SDK's package.json
  newest) version=26.10.0 ;;
esac
folder=$SOURCE_DIR/build/node-$version
mkdir -p "${folder%/*}"
exec 9>"$folder.lock"
flock 9
if [ ! -e "$folder/installed" ]; then
  "$SOURCE_DIR/tool/conda-install" "$folder" "nodejs=$version" >&2
  touch "$folder/installed"
fi
echo "$folder/bin/node"
