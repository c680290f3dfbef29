#!/bin/sh
# What people see of users' texts: nothing in them acts on a terminal, what is printed to be copied can be copied, times
# are times, and what failed is named.
. "$SOURCE_DIR/test/e2e/lib.inc"

# acts FILE: something in it that a terminal would act on (C0 but line ends, DEL, C1, bidirectional controls, separators)
acts() {
  python3 -c 'import re, sys
text = open(sys.argv[1], "rb").read().decode("utf-8", "surrogateescape")
found = re.search("[\x00-\x09\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]", text)
sys.exit(0 if found else 1)' "$1"
}
evil=$(python3 -c 'import sys
sys.stdout.buffer.write("a\x1b[31m\u009b2J\u202eb\u2066c\u2028d\u061ce é 日本".encode())')

# ---- every way in which a text comes back ----
expect 0 submit "$evil" --lane "l" -t "key=$evil" -k "$evil"
id=$(cat out)
shown() {
  "$FF" "$@" >out 2>err
  if acts out || acts err; then fail "ff $* prints what a terminal acts on"; fi
}
shown list
has out 'é 日本'
shown get "$id"
shown tags "$id"
shown tags "$id" key
shown list --state "$evil"
shown "$evil"
shown run "$evil"
shown cancel "$id" --reason "$evil"
shown list
expect 0 list -o json
[ "$(json out '[0]["execution_kind"]')" = "$evil" ] || fail 'JSON is not exact'
flow=$("$FF" flow create "$evil")
expect 0 submit "$evil" --flow "$flow"
shown flow show "$flow"
shown flow graph "$flow" --dot
has out digraph

# ---- commands to copy, in a folder and for files that a shell takes apart ----
folder="it's \"my\" folder; \$HOME"
mkdir "$folder" && cd "$folder" || exit 1
printf 'echo fine\nfalse\n' >"jobs of ann's.txt"
"$FF" run "jobs of ann's.txt" --retries 0 --url "sqlite:$PWD/s.db" >out 2>err && fail 'nothing failed'
sed -n 's/^list them: ff //p' out >rest
sed -n 's/^retry them: ff //p' out >again
grep -q 'kept until 20' out || fail "how long it is kept is not said: $(cat out)"
eval "'$FF' $(cat rest)" >out 2>err || fail "not to be copied: $(cat rest)"
# line 2 is named
grep -q ' 2  *exit 1' out || fail "no line is named: $(cat out)"
eval "'$FF' $(cat again)" >out 2>err
grep -q '2 lines: 1 completed, 1 failed' out || fail "not to be copied: $(cat again)"
"$FF" run -q "jobs of ann's.txt" --retries 0 >out 2>err
grep -q 'them:\|kept until\|deleted' out err && fail 'hints with -q'
cd "$work" || exit 1

# ---- times of waiting work, why a run stands still ----
expect 0 submit later --delay 1h
expect 0 list --kind later
grep -q 'delayed until 20[0-9][0-9]-' out || fail "no time: $(cat out)"
printf 'false\n' >jobs.txt
"$FF" run jobs.txt --retries 9 >said 2>noted &
run=$!
ids="$ids $run"
until_true 30 grep -q 'jobs.txt:1: attempt .* retrying in' noted || fail "nothing is said: $(cat noted)"
kill $run
wait $run

# ---- who approves, without $USER ----
(
  unset USER LOGNAME
  "$FF" approve "$id" >out 2>err
  has err 'has no pending approval'
) || exit 1
echo 'shown: ok'
