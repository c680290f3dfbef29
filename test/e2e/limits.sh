#!/bin/sh
# Work behind a full limit: in lists, in views, in doctor, and in another store.
. "$(dirname "$0")/lib.inc"
export FF_URL=sqlite:a.db
claim() { "$FF" call claim_task lane_ids=default worker_id=w worker_instance_id=w lease_ttl_ms=60000 --url "$1" >out; }
first() { "$FF" list --state "$1" -o jsonl | python3 -c 'import json, sys; print(json.loads(next(sys.stdin))["execution_id"])'; }

expect 0 limit set openai --running 1
for n in 1 2 3; do expect 0 submit chat --limit openai --share acme; done
claim sqlite:a.db
has out '"claimed"'
claim sqlite:a.db
has out '"none"'
expect 0 list --state rate_limited -o jsonl
equal "$(grep -c rate_limited out)" 2
expect 0 list --state waiting -o jsonl
equal "$(grep -c execution_id out)" 0
equal "$(sqlite3 a.db "SELECT count(*) FROM v_execution WHERE public_state='rate_limited'")" 2
expect 0 doctor
has out '1 defined, 1 with waiting runs'

# in another store they are found by claims, and take their places
waiting=$(first rate_limited)
running=$(first active)
expect 0 export "$waiting" waiting.json
expect 0 export "$running" running.json
expect 0 import waiting.json --url sqlite:b.db
expect 0 import running.json --url sqlite:b.db
expect 0 limit list --url sqlite:b.db -o json
equal "$(json out '[0]["running"]')" 1
claim sqlite:b.db
has out "$waiting"

expect 0 submit chat --limit opnai --url sqlite:c.db
expect 0 why "$(cat out)" --url sqlite:c.db
has out "waiting for limit \"opnai\", which isn't defined"
expect 0 limit delete opnai --url sqlite:c.db
has out 'runs no longer wait'

quota=22222222-2222-4222-8222-222222222222
expect 0 submit chat --policy "{\"quota_policy_id\":\"$quota\"}" --url sqlite:c.db
expect 0 why "$(cat out)" --url sqlite:c.db
has out "  $quota not defined"
expect 0 quota delete "$quota" --url sqlite:c.db
has out 'runs no longer wait'
