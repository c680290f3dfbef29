#!/bin/sh
# --task, --queue and `ff queues` mean the same as --kind, --lane and `ff lanes`.
. "$(dirname "$0")/../lib.inc"

expect 0 submit resize --queue images
resize=$(cat out)
expect 0 submit crop --lane images
expect 0 submit resize --queue=mail
for filter in '--task resize --queue images' '--kind resize --lane images' '-k resize -l images' \
  '--task=resize --lane=images'; do
  # shellcheck disable=SC2086
  expect 0 list $filter -o jsonl
  equal "$(json out '["execution_id"]')" "$resize" "list $filter"
done
expect 2 cancel --queue images --lane mail --yes
has err '--queue'
expect 2 list --que images

expect 0 schedule put nightly '0 3 * * *' report --queue reports
expect 0 schedule get nightly -o json
has out '"lane_id":"reports"'

expect 0 queues pause images
expect 0 queues -o json
has out paused
mv out queues.json
expect 0 lanes -o json
cmp -s out queues.json || fail 'ff lanes differs from ff queues'

# Help and completion offer the documented spelling first, then the alias.
expect 0 help list
grep -q -e '--queue QUEUE .*--lane' out || fail 'help for --queue'
grep -q -e '--task TASK .*--kind' out || fail 'help for --task'
expect 0 help dev
tr '\n' ' ' <out | grep -q -e '--queues .*--lanes' || fail 'help for --queues'
expect 0 help lanes
has out 'ff queues'
expect 0 completion bash
has out '--queue --lane '
has out 'queues lanes '
bash -n out || fail 'bash completion'
expect 0 completion zsh
has out "'--task["
has out "'--kind["
expect 0 completion fish
has out '-l queue -l lane'
