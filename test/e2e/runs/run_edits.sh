#!/bin/sh
# Editing a job file runs only new lines and additional copies.
. "$(dirname "$0")/../lib.inc"

# edit LINES EXPECTED: each word becomes a command, and - becomes a comment.
edit() {
  for word in $1; do
    if [ "$word" = - ]; then echo '# comment'; else echo "echo $word >>ran"; fi
  done >jobs.txt
  : >ran
  expect 0 run jobs.txt
  equal "$(sort ran | xargs)" "$2" "the commands that ran for '$1'"
}
edit 'a b a' 'a a b'
edit '- a b a' ''
has err 'matched 3 moved lines'
expect 0 list --run jobs.txt --tag run.line=3 -o json
expect 0 input "$(json out '[0]["execution_id"]')"
has out 'echo b'
edit 'b c a a' c
edit 'a a a b c' a
edit '- - - - - a' ''
edit 'c - b a a a a' a
edit 'a a a a b c' ''

# A moved line keeps its saved steps after a crash, and its failure until it is retried.
cat >crash.txt <<'JOBS'
"$FF" step one -- sh -c 'echo one >>steps'; test -e crashed || { touch crashed; sleep 600; }; test -e fixed
JOBS
"$FF" run crash.txt --retries 0 -q &
ids=$!
until_true 120 test -e crashed || fail 'the line did not start'
kill -9 $!
wait $!
for status in '"already_failed":0' '"already_failed":1'; do
  sed -i '1i# comment' crash.txt
  expect 1 run crash.txt -o json
  has out "$status"
done
equal "$(json out '["failures"][0]["line"]')" 3
touch fixed
expect 0 run crash.txt --retry-failed
equal "$(cat steps)" one

# If a line has several runs, as older releases left them, the completed run counts.
# shellcheck disable=SC2016
command='test "$FF_RUN_LINE" = 2 || exit 65'
printf '%s\n' "$command" "$command" >spare.txt
expect 1 run spare.txt
printf '\n\n%s\n' "$command" >spare.txt
expect 0 run spare.txt
