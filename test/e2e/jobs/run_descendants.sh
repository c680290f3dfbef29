#!/bin/sh
# A process in another process group, such as the tool of timeout(1), still belongs to its command.
# shellcheck disable=SC2016
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"

echo 'echo $$ >pid; mv pid tool; exec sleep 100' >tool.sh
is_gone() { ! grep -qs '^State:.[^Z]' "/proc/$(cat tool)/status"; }

echo 'timeout 100 sh tool.sh >/dev/null 2>&1; true' >jobs.txt
for signal in TERM KILL; do
  "$FF" run jobs.txt >out 2>err &
  ids=$!
  until_true 60 test -e tool || fail 'the line did not run'
  kill -s "$signal" "$ids"
  wait "$ids"
  until_true 30 is_gone || fail "the tool survived SIG$signal"
  rm tool
done

# The line ends only after `timeout` has left the group.
echo '(timeout 100 sh -c "touch started; sleep 0.5; touch late" >/dev/null 2>&1 &); until [ -e started ]; do sleep 0.01; done' >left.txt
expect 0 run left.txt
[ -e late ] || fail 'the line completed before its leftover process'
