#!/bin/sh
# Programs say the commit they were built from, a server also to who asks it; a source without git has none.
. "$(dirname "$0")/../lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"

# commit_of FOLDER: what a build of it would say.
commit_of() {
  cmake "-DSOURCE=$1" "-DOUT=$work/commit.c" -P "$SOURCE_DIR/cmake/commit.cmake" || fail 'no commit.c'
  sed -n 's/.*= "\(.*\)";$/\1/p' commit.c
}
mkdir repository repository/released
equal "$(commit_of "$work/repository")" '' 'of no repository'
if command -v git >/dev/null; then
  git -C repository init -q
  git -C repository -c user.name=a -c user.email=a@b.c commit -q --allow-empty -m one
  equal "$(commit_of "$work/repository")" "$(git -C repository rev-parse --short=12 HEAD)"
  equal "$(commit_of "$work/repository/released")" '' 'of a folder in another repository'
  before=$(stat -c %y commit.c)
  commit_of "$work/repository/released" >/dev/null
  equal "$(stat -c %y commit.c)" "$before" 'the same commit written again'
fi

expect 0 --version
version=$(sed 's/^ff //' out)
equal "$("$FFSERVER" --version)" "ff-server $version"
commit=$(echo "$version" | sed -n 's/.*(\(.*\))/\1/p')
start_server --store-url sqlite:a.db
expect 0 --url "http://127.0.0.1:$port" doctor
equal "$(grep -cF "$version" out)" 2 'of ff and of the server'
if [ -n "$commit" ]; then
  has log "commit=$commit"
  curl -sS "http://127.0.0.1:$port/v1/config" >out
  equal "$(json out '["commit"]')" "$commit"
  curl -sS "http://127.0.0.1:$port/metrics" >out
  has out "backend=\"sqlite\",commit=\"$commit\"} 1"
fi
