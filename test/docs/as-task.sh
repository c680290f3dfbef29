#!/bin/sh
# Runs the script on standard input as the one line of a job file, on a server whose clock skips each sleep. Each
# question gets a yes, and each signal comes.
set -e
{ echo 'set -e' && cat; } >task.sh
echo 'sh task.sh' >task.txt
: >task.log
FF_TEST_CLOCK=1 ff-server --listen 127.0.0.1:0 --store-url memory: >/dev/null 2>task.log &
server=$!
trap 'kill $server' EXIT
until port=$(sed -n 's/.*listening.*port[":=]*\([0-9][0-9]*\).*/\1/p' task.log) && [ "$port" ]; do kill -0 $server && sleep 0.05; done
export FF_URL="http://127.0.0.1:$port"
ff run task.txt --retries 0 &
runner=$!
while kill -0 $runner 2>/dev/null; do
  sleep 0.1
  ff -q list --state suspended,delayed -o jsonl | jq -r .execution_id | while read -r id; do
    step=$(ff steps "$id" -o json | jq -c '.[] | select(.state == "waiting")')
    signal=$(echo "$step" | jq -r '.signal // empty')
    if [ "$signal" ]; then ff send "$id" "$signal" yes; else ff call advance_clock "to=$(echo "$step" | jq .due_at)"; fi
  done
done
wait $runner
