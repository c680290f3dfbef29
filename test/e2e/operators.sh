#!/bin/sh
# What an operator does to single executions, verbs behind nouns, and looking again and again, on a file and on a server.
. "$(dirname "$0")/lib.inc"

steer() {
  expect 0 submit k --lane held --payload 'as it came' --tag app.stage=1
  id=$(cat out)
  expect 0 state "$id"
  equal "$(cat out)" waiting
  expect 0 state "$id" -o json
  equal "$(cat out)" '"waiting"'
  expect 0 input "$id"
  equal "$(cat out)" 'as it came'
  expect 0 tags "$id"
  equal "$(cat out)" app.stage=1
  expect 0 tags "$id" app.stage=2 app.by=me
  expect 0 tags "$id" app.stage
  equal "$(cat out)" 2
  expect 3 tags "$id" app.none
  expect 1 tags "$id" Bad=2
  expect 0 tags "$id" -o json
  is_json out
  for verb in state input tags; do expect 3 $verb '{fp:7}:550e8400-e29b-41d4-a716-446655440000'; done

  expect 2 edit "$id"
  expect 2 edit "$id" --start-at soon
  expect 2 edit "$id" --start-at 2h --now
  expect 0 edit "$id" --input corrected --start-at 2h
  expect 0 input "$id"
  equal "$(cat out)" corrected
  expect 0 pause --lane held --reason 'fraud review' --yes
  expect 0 why "$id"
  has out 'paused: fraud review'
  expect 1 resume "$id"
  has err 'ff unpause'
  expect 0 unpause --status paused --yes
  has out unpaused
  expect 0 state "$id"
  equal "$(cat out)" delayed
  expect 0 edit --lane held --now --yes

  expect 0 hold "$id" --reason 'wrong customer'
  has out held
  expect 0 get "$id"
  has out 'wrong customer'
  expect 0 call claim_task worker_id=w worker_instance_id=w lane_ids=held lease_ttl_ms=60000
  hasnt out '"claimed"'
  expect 2 release-hold --lane held # a filter is asked about
  expect 0 release-hold --lane held --yes
  has out released
  expect 1 release-hold "$id"
  expect 0 call claim_task worker_id=w worker_instance_id=w lane_ids=held lease_ttl_ms=60000
  has out '"claimed"'
  expect 0 revoke "$id"
  has out revoked
  expect 0 revoke "$id"
  has out 'not leased'
  expect 1 resume "$id"
  has err execution_not_suspended
  expect 0 resume --lane held --yes
  has err 'no matching runs'

  # --watch: a look each second, until it is interrupted
  "$FF" list --lane held --watch -o jsonl >looks 2>err &
  watcher=$!
  ids="$ids $watcher"
  until_true 60 sh -c '[ "$(wc -l <looks)" -ge 2 ]' || fail "it looked once: $(cat looks)"
  expect 0 cancel "$id" # it does not own the file
  until_true 60 grep -q '"public_state":"cancelled"' looks || fail 'it sees no change'
  kill "$watcher"
  wait "$watcher"
  for verb in "cancel $id" "lanes pause held" "workers dead w"; do
    expect 2 $verb --watch
    grep -qE 'does not support --watch|--watch works only when listing' err || fail "$verb --watch"
  done
  expect 2 --watch cancel "$id"
}

steer
start_server --backend memory
FF_URL=http://127.0.0.1:$port
export FF_URL
steer
echo ok
