#!/bin/sh
# A worker's shutdown neither fails nor completes a script that it interrupts, and doesn't repeat one that finishes.
. "$(dirname "$0")/../lib.inc"
start_server --store-url "sqlite:$work/work.db"
export FF_URL="http://127.0.0.1:$port"

# The first step finishes only when the worker ends the command.
cat >script.sh <<'EOT'
trap "exit $1" TERM
ff step first -- sh -c 'trap "exit 0" TERM; printf a >>"$0"; while :; do sleep 0.1; done' "$2"
ff step second -- sh -c 'printf b >>"$0"' "$2"
EOT

# In the other scripts, `until_stopped` has an effect and waits for the signal, unless it has had its effect before.
cat >common.sh <<'EOT'
trap 'stopped=1' TERM
until_stopped() { [ -s "$1" ] || { printf a >>"$1"; until [ "$stopped" ]; do sleep 0.1; done; }; }
EOT
cat >interrupted.sh <<'EOT'
trap 'exit 0' TERM
ff step first -- sh -c '[ -s "$0" ] || { printf a >>"$0"; exec sleep 600; }' "$2"
printf b >>"$2"
EOT
cat >waits.sh <<'EOT'
. ./common.sh
until_stopped "$2"
ff sleep nap 1s || exit 0
printf b >>"$2"
EOT
cat >finishes.sh <<'EOT'
. ./common.sh
ff step first -- true
until_stopped "$2"
printf b >>"$2"
EOT
cat >finishes_step.sh <<'EOT'
. ./common.sh
ff step first -- sh -c '. ./common.sh; until_stopped "$0"; exit 0' "$2"
printf b >>"$2"
EOT

for name in script interrupted waits finishes finishes_step; do
  expect 0 submit job --lane "$name"
  id=$(cat out)
  "$FF" work "$name" -- sh "$name.sh" 1 "$work/$name" 2>work.err &
  worker=$!
  ids="$ids $worker"
  until_true 120 test -s "$name" || fail "$name.sh did not start"
  kill -TERM "$worker"
  kill -HUP "$worker" # the second signal ends the grace period
  wait "$worker"
  "$FF" work "$name" -- sh "$name.sh" 1 "$work/$name" 2>work.err &
  ids="$ids $!"
  expect 0 wait "$id" --timeout 120s
  equal "$(cat "$name")" ab "effects of ff work with $name.sh"
done

for code in 0 1; do
  echo "exec sh script.sh $code $work/run$code" >"jobs$code.txt"
  "$FF" run "jobs$code.txt" --retries 0 >run.err 2>&1 &
  worker=$!
  ids="$ids $worker"
  until_true 120 test -s "run$code" || fail 'the step did not start'
  kill -TERM "$worker"
  wait "$worker" || true
  expect 0 run "jobs$code.txt" --retries 0
  equal "$(cat "run$code")" ab "effects of ff run with exit $code"
done
