#!/bin/sh
# Copies the project SOURCE to PROJECT, and installs its locked packages and the packed SDK there.
# It runs in the built copy of the SDK that run.sh prepares.
# usage: install.sh SOURCE PROJECT
set -eu
source=$1 project=$2
packed=$(mktemp -d)
trap 'rm -rf "$packed"' EXIT

# A sanitized server is large and finds its libraries by its path, so these scripts stand in for the programs.
printf '#!/bin/sh\nexec "%s" "$@"\n' "$FF" >"$packed/ff"
printf '#!/bin/sh\nexec "%s" "$@"\n' "$FFSERVER" >"$packed/ff-server"
chmod +x "$packed/ff" "$packed/ff-server"
export npm_config_update_notifier=false
node scripts/pack.js "$packed" "linux-$(node -p process.arch)=$packed" >/dev/null

mkdir -p "$project"
cd "$project"
find . -mindepth 1 -maxdepth 1 ! -name node_modules ! -name .installed -exec rm -rf {} +
tar -C "$source" --exclude=node_modules --exclude=.next --exclude='.env*' -cf - . | tar -xf -
if ! cmp -s package-lock.json .installed; then
  npm ci --ignore-scripts --prefer-offline --loglevel=error
  cp package-lock.json .installed
fi
rm -rf node_modules/flowfabric node_modules/@flowfabric
npm install --no-save --offline --ignore-scripts --loglevel=error "$packed"/*.tgz
cp "$packed"/flowfabric-[0-9]*.tgz flowfabric.tgz
