#!/bin/sh
# ./dev on a system that is not of Debian's kin: all that is missing is named at once, by a name to look for.
. "$SOURCE_DIR/test/e2e/lib.inc"

# A system that has a compiler, pkg-config and one library.
mkdir bin
for tool in cat dirname nproc sh; do ln -s "$(command -v $tool)" "bin/$tool"; done
# shellcheck disable=SC2016 # for that script
printf '#!/bin/sh\n[ "$2" = "yaml-0.1" ]\n' >bin/pkg-config
printf '#!/bin/sh\n' >bin/cc
chmod +x bin/pkg-config bin/cc

PATH=$work/bin "$SOURCE_DIR/dev" build >out 2>err
equal $? 1 'exit code of ./dev build'
equal "$(lines err)" 1 'lines'
for missing in ninja 'sqlite3>=' 'nettle>=' 'libssl>='; do has err " $missing"; done
hasnt err ' cc'
hasnt err " pkg-config "
hasnt err yaml
hasnt err clang

PATH=$work/bin "$SOURCE_DIR/dev" test nothing >out 2>err
equal $? 1 'exit code of ./dev test'
for missing in ninja jq 'cmocka' 'libpq>=' 'hiredis>='; do has err " $missing"; done

# On an empty Debian, each command asks only for the packages that it uses. This apt-get installs nothing.
mkdir -p debian clone/tool
cp "$SOURCE_DIR/dev" clone
cp "$SOURCE_DIR/tool/install-packages" clone/tool
for tool in dpkg-query apt-get sudo; do printf '#!/bin/sh\n' >"debian/$tool"; done
printf '#!/bin/sh\necho 1000\n' | tee debian/id >debian/apt-cache
printf '#!/bin/sh\nexit 1\n' >clone/tool/toolchain-path
chmod +x debian/* clone/tool/*

# installs COMMAND WANTED UNWANTED
installs() {
  # shellcheck disable=SC2086
  PATH=$work/debian:$PATH clone/dev $1 >out 2>err
  for package in $2; do has out " $package"; done
  for package in $3 clang chromium nginx prometheus; do hasnt out " $package"; done
}
installs demo 'gcc libsqlite3-dev' 'libpq-dev postgresql redis valkey g++'
installs 'setup build' 'gcc libpq-dev libhiredis-dev python3-venv' 'postgresql redis valkey'
installs 'build programs' 'gcc libpq-dev libhiredis-dev' 'postgresql redis valkey'
installs 'package npm' 'gcc libpq-dev libhiredis-dev' 'postgresql redis valkey wine'
installs test 'postgresql valkey-server' 'npm'
