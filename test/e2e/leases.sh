#!/bin/sh
# Who holds what, and what a worker would be offered (CL-18), on a file and on a server.
. "$(dirname "$0")/lib.inc"

claim() { expect 0 call claim_task worker_id=w worker_instance_id="$1" lane_ids="$2" lease_ttl_ms="$3"; }

held() {
  expect 0 submit k --lane held
  id=$(cat out)
  claim ann held 600000
  expect 0 leases
  has out "$id"
  has out ann
  expect 0 leases -o json
  equal "$(json out '[0]["worker_instance_id"]')" ann
  expect 0 leases --expired -o json
  equal "$(tr -d ' \n' <out)" '[]'

  expect 0 submit k --lane lost --policy '{"auto_reclaim_delay_ms":"off"}'
  id=$(cat out)
  claim bob lost 1000
  is_over() { "$FF" leases --expired -o jsonl >out 2>err && grep -qF "$id" out; }
  until_true 60 is_over || fail 'the lease is not over'
  is_jsonl out
  has out bob
  hasnt out ann
  for words in '--limit 0' '--limit x' more; do expect 2 leases $words; done
}

offers() {
  expect 1 claim-test --lane gpus
  has out 'no runs are waiting'
  expect 0 submit k --lane gpus --delay 1h
  expect 1 claim-test --lane gpus
  has out delayed
  expect 0 submit k --lane gpus --policy '{"routing_requirements":{"required_capabilities":["cuda","gpu"]}}'
  id=$(cat out)
  expect 1 claim-test --lane gpus --capability gpu
  has out "$id"
  has out 'lacks the required capabilities: cuda'
  expect 1 claim-test --lane gpus -o json
  equal "$(json out '["refused"][0]["reason"]')" capability
  equal "$(json out '["offered"]')" None
  expect 0 claim-test --lane gpus -c gpu -c cuda
  has out "$id"
  expect 0 claim-test --lane gpus -c gpu -c cuda -o json
  equal "$(json out '["offered"]')" "$id"
  expect 0 state "$id" # nothing was claimed
  equal "$(cat out)" waiting
  expect 0 lanes pause gpus
  expect 1 claim-test --lane gpus -c gpu -c cuda
  has out lane_closed
  expect 2 claim-test gpus
}

held
offers
start_server --backend memory
FF_URL=http://127.0.0.1:$port
export FF_URL
held
offers
echo ok
