#!/bin/sh
# `ff work` leaves a slot that is held for another queue (LI-10).
. "$(dirname "$0")/../lib.inc"
start_server --store-url memory:
export FF_URL="http://127.0.0.1:$port"
claim() { expect 0 call claim_task "lane_ids=$1" worker_id=w worker_instance_id=w-1 lease_ttl_ms=3600000; }

expect 0 limit set gpu --running 1
for key in first second busy; do expect 0 submit job $key --queue busy --key $key --limit gpu; done
expect 0 submit job overtaken --queue other --limit gpu
claim busy
claim other
sleep 2.1 # a queue counts as overtaken only after it has waited for two seconds
expect 0 cancel first
claim busy
expect 0 cancel second

# The worker's first queue has the older run, but the free slot is held for its second queue.
# shellcheck disable=SC2016 # the job's shell expands it
expect 0 work busy other --exit-when-idle 1s -- sh -c 'echo "$(cat)" >>order'
equal "$(xargs <order)" 'overtaken busy' 'the order of the runs'
