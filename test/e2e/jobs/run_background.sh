#!/bin/sh
# No command completes if one of its background processes was killed unfinished (CL-42).
# shellcheck disable=SC2015,SC2016
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"

"$FF" --url sqlite:work.db submit leak '' --key leak >/dev/null || fail 'the submission failed'
"$FF" --url sqlite:work.db work leak -- sh -c 'sleep 3600 & true' 2>worker.log &
ids=$!

# The first two lines outlast the 10 seconds that the last line gets.
cat >jobs.txt <<'EOT'
(until grep -qs "6: failed" err; do sleep 0.1; done; touch first) >/dev/null 2>&1 & true & # comment
(until [ -e first ]; do sleep 0.1; done; exit 64) &
(sleep 0.2; touch brief) & true
sleep 3600 & kill $!
(sleep 3600 & kill $!); true
sleep 1; echo x >>attempts; sleep 3600 & true
EOT
expect 1 run jobs.txt -j 6
has out '4 completed, 2 failed'
has err 'jobs.txt:2: failed: exit 64'
has err 'jobs.txt:6: failed: exit 70: killed background processes'
[ -e first ] && [ -e brief ] || fail 'a background process was killed early'
equal "$(lines attempts)" 1 'the attempts of the line that left a process'

expect 6 --url sqlite:work.db wait leak --timeout 60
expect 0 --url sqlite:work.db get leak
has out 'exit 70'

# An interrupted line is not complete, although its shell has exited with 0.
echo '[ -e resumed ] || (sleep 3600 &); echo $$ >pid; mv pid shell' >stopped.txt
"$FF" run stopped.txt >out 2>err &
runner=$!
ids="$ids $runner"
has_exited() { [ -e shell ] && ! kill -0 "$(cat shell)" 2>/dev/null; }
until_true 60 has_exited || fail 'the line did not run'
kill "$runner"
wait "$runner"
touch resumed
expect 0 run stopped.txt --retry-failed -o json
equal "$(json out '["already_completed"]')" 0 'the lines that had completed'
