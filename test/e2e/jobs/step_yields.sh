#!/bin/sh
# `ff work` releases a run between two steps if the run is paused, or if a replica can take over from a stopping worker.
. "$(dirname "$0")/../lib.inc"
start_server --store-url "sqlite:$work/work.db"
export FF_URL="http://127.0.0.1:$port"
# start_worker QUEUE NAME: executes QUEUE.sh, with NAME in $1.
start_worker() {
  "$FF" work "$1" -- sh "$1.sh" "$2" 2>"$2.err" &
  worker=$!
  ids="$ids $worker"
}
is_paused() { "$FF" why "$id" | grep -q paused && "$FF" get "$id" -o json | grep -q '"leased":false'; }

# The pause comes while the first step of a pipeline runs, and that step can't finish without the second.
cat >pauses.sh <<'EOF'
ff step source -- sh -c 'touch started; head -c 300000 /dev/zero' | {
  until [ -e started ]; do sleep 0.05; done
  ff step pause -- ff pause "$FF_EXECUTION_ID" >/dev/null
  ff step sink --stdin -- wc -c
}
ff step last -- touch last
EOF
start_worker pauses only
expect 0 submit job --queue pauses
id=$(cat out)
until_true 60 is_paused || fail "the run was not released: $("$FF" why "$id")"
[ ! -e last ] || fail 'a step started after the pause'
expect 0 unpause "$id"
expect 0 wait "$id" --timeout 60s
expect 0 result "$id"
has out 300000
expect 0 attempts "$id" -o jsonl
equal "$(lines out)" 1 attempts

# Without a handover, the old worker would execute steps until its grace period is nearly over.
cat >deploys.sh <<'EOF'
[ "$1" = old ] || exit 0
while [ "$((i += 1))" -le 50 ]; do
  ff step tick --key $i -- sh -c 'echo began >>ticks; sleep 0.2; echo ended >>ticks'
done
exit 64
EOF
start_worker deploys old
old=$worker
expect 0 submit job --queue deploys
id=$(cat out)
until_true 60 test -s ticks || fail 'no step started'
stop_process "$old"
start_worker deploys new
has_replica() { [ "$("$FF" workers -o jsonl | grep -c deploys)" = 2 ]; }
until_true 60 has_replica || fail 'the new worker did not register'
kill -TERM "$old"
kill -CONT "$old"
wait "$old" || fail "ff work exited with $?"
equal "$(grep -c began ticks)" "$(grep -c ended ticks)" 'steps that began and ended'
expect 0 wait "$id" --timeout 60s

# A result has no encoding, so the output for a text input isn't mistaken for JSON.
echo 'cat' >echoes.sh
start_worker echoes only
expect 0 submit job 42 --queue echoes
id=$(cat out)
expect 0 wait "$id" --timeout 60s
expect 0 call get_execution_result "execution_id=$id"
hasnt out '"json"'

# The worker claims the runs of a batch task one by one, so none is leased without being executed.
expect 0 call register_tasks '{"worker_instance_id":"w","liveness_ttl_ms":600000,"tasks":[{"name":"pair","batch_size":2}]}'
for key in left right; do expect 0 submit pair --key $key; done
expect 0 work pair --exit-when-idle 1s -- true
for key in left right; do
  expect 0 state $key
  has out completed
done
