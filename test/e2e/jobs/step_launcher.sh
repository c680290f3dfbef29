#!/bin/sh
# Scripts start ff-step instead of ff if it is installed, and work the same without it.
# shellcheck disable=SC2016
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"
launcher=$(dirname "$FF")/ff-step
echo 'ff step one -- echo saved >got && ff version >>got && basename "$(readlink "$(command -v ff)")" >>got' >jobs.txt
mkdir bin
cp "$FF" bin/ff

# check PROGRAM: runs the line, whose ff must be PROGRAM.
check() {
  bin/ff --url "sqlite:$1.db" run jobs.txt >out 2>err || fail "the line failed with $1"
  equal "$(xargs <got)" "saved $("$FF" version) $1" 'the output'
}
check ff
if nm -D "$FF" | grep -q "__[at]san_"; then exit 0; fi # a sanitized build has no launcher
cp "$launcher" bin/ || fail 'the build has no launcher'
check ff-step
equal "$(readelf -d "$launcher" | grep NEEDED | grep -vc 'libc\.so\|ld-linux')" 0 'the other libraries of the launcher'
