#!/bin/sh
# Common mistakes get a message that names the cause.
. "$(dirname "$0")/../lib.inc"

on_terminal submit mial --key typo
has out 'no worker has registered the task "mial"'
expect 0 call register_worker '{"worker_id":"w","worker_instance_id":"w-1","lanes":["mail"],"liveness_ttl_ms":3600000}'
on_terminal submit mail
hasnt out 'no worker'

expect 0 cancel typo
expect 1 priority typo 5
has err 'execution_not_eligible: only a run that is waiting for a worker'
hasnt err '{fp:'

printf '\357\273\277{}' >utf8.json
printf '\377\376{\0}\0' >utf16.json
start_server --store-url sqlite:events.db
for file in utf8.json utf16.json; do
  expect 0 --url "http://127.0.0.1:$port" publish user.created @$file
  hasnt err warning
  curl -sS --noproxy '*' "http://127.0.0.1:$port/v1/published/$(cat out)" >event
  has event '"value":{}'
done
expect 0 publish user.created '{"plan": "pro",}'
has err 'warning: the value is not valid JSON'
expect 0 publish user.created 'plain text'
hasnt err warning
