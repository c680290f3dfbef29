#!/bin/sh
# A worker's shutdown neither fails nor completes a script with steps left, whatever the script's exit status.
. "$(dirname "$0")/../lib.inc"
start_server --store-url "sqlite:$work/work.db"
export FF_URL="http://127.0.0.1:$port"

# The first step finishes only when the worker ends the command.
cat >script.sh <<'EOT'
trap "exit $1" TERM
ff step first -- sh -c 'trap "exit 0" TERM; printf a >>"$0"; while :; do sleep 0.1; done' "$2"
ff step second -- sh -c 'printf b >>"$0"' "$2"
EOT

for code in 0 1; do
  expect 0 submit job --lane "queue$code"
  id=$(cat out)
  "$FF" work "queue$code" -- sh script.sh "$code" "$work/work$code" 2>work.err &
  worker=$!
  ids="$ids $worker"
  until_true 120 test -s "work$code" || fail 'the step did not start'
  kill -TERM "$worker"
  kill -HUP "$worker" # the second signal ends the grace period
  wait "$worker"
  "$FF" work "queue$code" -- sh script.sh "$code" "$work/work$code" 2>work.err &
  ids="$ids $!"
  expect 0 wait "$id" --timeout 120s
  equal "$(cat "work$code")" ab "effects of ff work with exit $code"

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
