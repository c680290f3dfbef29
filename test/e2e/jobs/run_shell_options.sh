#!/bin/sh
# --shell accepts options, such as the one that makes a pipeline fail.
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"

echo 'false | cat' >jobs.txt
for shell in 'bash -o nonsense' 'bash -n' 'missing -e' 'bash -e -e -e -e -e -e -e -e -e'; do
  expect 2 run jobs.txt --shell "$shell"
  has err "got '$shell'"
done
expect 1 run jobs.txt --retries 0 --shell 'bash -e -e -e -e -e -e  -o pipefail'
expect 0 run jobs.txt --retry-failed --shell bash

# The summary suggests a command that reruns exactly the lines whose `source` the default shell skipped.
sh -c 'command -v source' >/dev/null && { echo 'SKIP: the source case, because /bin/sh has that command'; exit 0; }
echo 'precision=double' >lab.sh
for plain in '' 'echo plain >>results'; do
  file="lab ${#plain}.txt"
  { seq -f "source ./lab.sh; echo %g \$precision >>results" 6; echo "$plain"; } >"$file"
  expect 0 run "$file"
  has err '6 completed commands use'
  : >results
  PATH="$(dirname "$FF"):$PATH" sh -c "$(sed -n 's/^rerun under bash: //p' err)" || fail 'the suggestion failed'
  [ "$(sort results)" = "$(seq -f '%g double' 6)" ] || fail "the rerun wrote $(cat results)"
done
