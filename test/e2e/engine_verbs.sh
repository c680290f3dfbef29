#!/bin/sh
# What an operator sees and steers of the engine itself, blocks and lost workers (CL-15, CL-21), on a file and on a server.
. "$(dirname "$0")/lib.inc"

blocks() {
  expect 0 submit k --lane blocked
  id=$(cat out)
  expect 0 block "$id" --reason 'needs the new model'
  has out waiting_for_capable_worker
  expect 0 get "$id"
  has out 'needs the new model'
  expect 1 block "$id"
  has err execution_not_eligible
  expect 0 block --lane blocked --yes
  has err 'skipped because'
  expect 0 unblock "$id"
  has out unblocked
  expect 1 unblock "$id"
  has err invalid_blocking_reason
  expect 0 block --lane blocked --for budget --yes -o json
  equal "$(json out '[0]["reason"]')" waiting_for_budget
  expect 2 unblock --lane blocked # a filter is asked about
  expect 0 unblock --lane blocked --yes -o jsonl
  is_jsonl out
  expect 0 hold "$id"
  expect 1 unblock "$id"
  has err release-hold
  expect 2 block "$id" --for rain
  for verb in block unblock; do expect 3 $verb '{fp:7}:550e8400-e29b-41d4-a716-446655440000'; done
  has err execution_not_found
}

takes_over() {
  to="--worker w --instance w-2 --lane lost"
  expect 0 submit k --lane lost --policy '{"routing_requirements":{"required_capabilities":["gpu"]}}'
  id=$(cat out)
  expect 1 reclaim "$id" $to
  has out 'not reclaimable: waiting'
  expect 0 call claim_task worker_id=w worker_instance_id=w-1 lane_ids=lost capabilities=gpu lease_ttl_ms=60000
  has out '"claimed"'
  expect 0 revoke "$id"
  expect 1 reclaim "$id" $to
  has out capability_mismatch
  expect 1 reclaim "$id" --worker w --instance w-2 --lane other -c gpu
  has err lane_mismatch
  expect 0 reclaim "$id" $to -c gpu -o json
  equal "$(json out '["outcome"]')" granted
  expect 1 reclaim "$id" $to -c gpu
  has err grant_already_exists
  expect 2 reclaim "$id" --worker w
  expect 2 reclaim
}

engine() {
  expect 0 scanners
  has out lease_expiry
  expect 0 scanners -o json
  is_json out
  expect 0 scanners -o jsonl
  is_jsonl out
  expect 0 scanners run lease_expiry
  has out '0 errors'
  expect 0 scanners run lease_expiry -o json
  equal "$(json out '["errors"]')" 0
  expect 1 scanners run nonsense
  has err 'unknown scanner'
  expect 2 scanners run
  expect 0 config
  has out num_flow_partitions
  expect 0 config -o json
  equal "$(json out '["config"]["num_flow_partitions"]')" 256
  expect 0 capabilities
  has out cancel_execution
  expect 0 capabilities -o json
  equal "$(json out '["supports"]["replay_execution"]')" true
  expect 0 schema
  has out schema_generation
  expect 0 schema --check -o json
  json out '["config"]["schema_generation"]' >generation
  for verb in config capabilities schema; do expect 2 $verb more; done
}

all() {
  blocks
  takes_over
  engine
}

all
# a schema of another program: --check says so and changes nothing
expect 5 schema --check --url sqlite:none.db
[ ! -e none.db ] || fail 'ff schema --check has made a store'
expect 0 schema --url sqlite:old.db
sqlite3 old.db "UPDATE meta SET value=1 WHERE name='schema_generation'"
expect 5 schema --check --url sqlite:old.db
has err 'upgrade (format 1 to'
expect 5 schema --check --url sqlite:old.db
expect 0 schema --url sqlite:old.db
expect 0 schema --check --url sqlite:old.db
sqlite3 old.db "UPDATE meta SET value=99 WHERE name='schema_generation'"
expect 5 schema --url sqlite:old.db
has err schema_too_new

start_server --backend memory
FF_URL=http://127.0.0.1:$port
export FF_URL
all
echo ok
