#!/bin/sh
# /v1/runs through curl, against ff-server and workers of every kind. Covers round trips, error messages, tokens and the
# tables of doc/reference/http.md.
# shellcheck disable=SC2016 # backquotes are part of the messages
. "$SOURCE_DIR/test/e2e/lib.inc"

# type_in STATUS PATH CURL-ARGS…: writes the response to ./out.
type_in() {
  want=$1 path=$2
  shift 2
  got=$(curl -sS -o out -w '%{http_code}' "http://127.0.0.1:$port/v1/runs$path" "$@" 2>err) || fail "no answer to $path $*"
  [ "$got" = "$want" ] || fail "$path $* is answered with $got, expected $want"
}
# without_ids FILE: the answer with ID for its id, and T for its times.
without_ids() { sed 's/"id":"[0-9]*\.[0-9a-f-]*"/ID/; s/_at":[0-9]*/_at":T/g; s/_until":[0-9]*/_until":T/' "$1"; }
# says TEXT: checks the response's `error`.
says() { equal "$(json out '["error"]')" "$1"; }

start_server --store-url "sqlite:$work/a.db"
export FF_URL="http://127.0.0.1:$port"
"$FF" work resize -- sed 's/.*/{"url": "of &"}/; s/{"photo": 7}/7/' >worked 2>&1 &
ids="$ids $!"

# ---- submitting and waiting ----
type_in 200 '' -d '{"kind": "resize", "input": {"photo": 7}, "wait": "20s"}'
details='"task":"resize","queue":"default","kind":"resize","attempt":0,"created_at":T,"started_at":T,"finished_at":T'
equal "$(without_ids out)" '{ID,"state":"completed","status":"completed","created":true,'"$details"',"result":{"url": "of 7"}}'
id=$(json out '["id"]')
type_in 200 "/$id"
equal "$(without_ids out)" \
  '{ID,"state":"completed","status":"completed",'"$details"',"retained_until":T,"input":{"photo": 7},"result":{"url": "of 7"}}'
type_in 200 '' -d '{"kind": "nobody", "key": "n/1", "wait": "100ms"}'
has out '"state":"waiting"'
has out '"why":"next in queue default, waiting for a worker to poll that queue or task \"nobody\""'
first=$(json out '["id"]')
type_in 200 '' -d '{"kind": "nobody", "key": "n/1"}' -H 'Content-Type: text/plain'
equal "$(json out '["id"]')" "$first" 'the run of a key'
type_in 200 /n%2F1
equal "$(json out '["id"]')" "$first" 'the run of a key'
type_in 200 '' -d '{"kind": "later", "delay": "1h30m", "priority": 9, "lane": "l", "policy": {"retry_policy": {"max_retries": 1}}}'
has out '"state":"delayed"'
expect 0 get "$(json out '["id"]')" -o jsonl
has out '"lane_id":"l"'
has out '"priority":9'

# ---- an ID without braces is accepted everywhere ----
for verb in get state why attempts events steps tags input; do expect 0 $verb "$first"; done
expect 0 call describe_execution "{\"execution_id\":\"$first\"}"
old=$(json out '["execution"]["execution_id"]')
case $old in '{fp:'*) ;; *) fail "today's form has changed: $old" ;; esac
curl -sS "$FF_URL/v1/executions/$first" >out
equal "$(json out '["execution_id"]')" "$old"
curl -sS "$FF_URL/v1/executions/$first/cancel" -H 'Content-Type: application/json' -d "{\"execution_id\":\"$old\"}" >out
has out "\"execution_id\":\"$old\""

# ---- ff submit, without a lane, too ----
expect 0 submit resize '{"photo": 7}' --wait
equal "$(cat out)" '{"url": "of 7"}'

# ---- steps, signals, questions, the end ----
type_in 200 '' -d '{"kind": "order", "key": "order-7", "input": 4200}'
order=$(json out '["id"]')
claim='{"lane_ids":["orders"],"kinds":["order"],"worker_id":"w","worker_instance_id":"w-1","lease_ttl_ms":600000}'
handle() { "$FF" call claim_task "$claim" | python3 -c 'import json,sys; print(json.dumps(json.load(sys.stdin)["task"]["handle"]))'; }
held=$(handle)
expect 0 call save_step "{\"handle\":$held,\"name\":\"charge\",\"result\":\"WzEuNTBd\",\"result_encoding\":\"json\"}"
expect 0 call await_step "{\"handle\":$held,\"name\":\"ship\",\"signal\":\"ship\",\"question\":\"Ship it?\"}"
type_in 200 /order-7
has out '"why":"waiting for an answer: Ship it? (step \"ship\")"'
type_in 200 /order-7/approve -d '{"by": "ann"}'
type_in 409 /order-7/approve -X POST
has out 'the run has no pending approval'
type_in 200 "/$order/signals/shipped?by=post" -d ' {"parcel": 42.0} '
type_in 200 /order-7/steps
equal "$(without_ids out)" '{"steps":[{"name":"charge","state":"done","result":[1.50],"tries":1,"kind":"step","status":"completed","attempts":1,"seq":1,"started_at":T,"finished_at":T},{"name":"ship","state":"done","result":"yes","signal":"ship","question":"Ship it?","by":"ann","actor":"local","kind":"signal","status":"completed","seq":2,"started_at":T,"finished_at":T}]}'
held=$(handle)
expect 0 call await_step "{\"handle\":$held,\"name\":\"post\",\"signal\":\"shipped\"}"
equal "$(json out '["step"]["result"]')" eyJwYXJjZWwiOiA0Mi4wfQ== 'what the signal has brought'
expect 0 call fail "{\"handle\":$held,\"reason\":\"no stock\",\"failure_class\":\"permanent\"}"
type_in 200 /order-7
has out '"state":"failed"'
has out '"reason":"no stock"'
type_in 200 /order-7/cancel -X POST
has out '"state":"failed"'
type_in 400 /order-7/replay -d '{"from_step": "post", "from_key": "7"}'
has out 'with that key'
type_in 409 /order-7/replay -X POST
has out 'a cancellation has dismissed the run'
type_in 200 /order-7/replay -d '{"force": true}'
has out '"state":"waiting"'
type_in 409 /order-7/replay -X POST
has out 'the run has not finished'
type_in 200 /order-7/cancel -d '{"reason": "a mistake"}'
has out '"state":"cancelled"'
has out '"reason":"a mistake"'
type_in 409 /order-7/signals/shipped -X POST

# ---- everything comes back as it was sent ----
python3 "$SOURCE_DIR/test/e2e/runs/runs.py" "$port" || fail 'something was changed on its way'

# ---- errors and suggestions ----
refuse() {
  status=$1 body=$2
  type_in "$status" '' -d "$body"
  says "invalid_input: $3"
}
refuse 422 '{"kidn": "x"}' 'kidn: unknown field; did you mean `kind`?'
refuse 422 '{"task": "x", "topic": "q"}' 'topic: unknown field; did you mean `queue`?'
refuse 422 '{"task": "x", "kind": "y"}' 'kind: `y` contradicts its alias `task`, which is `x`; send only one'
refuse 422 '{"task": "x", "lane": "a", "queue": "b"}' 'queue: `b` contradicts its alias `lane`, which is `a`; send only one'
refuse 422 '{"kind": ""}' 'kind: must not be empty'
refuse 422 '{"task": ""}' 'task: must not be empty'
type_in 400 '/order-7?task=order&kind=other'
says 'invalid_input: kind: `other` contradicts its alias `task`, which is `order`; send only one'
curl -sS "$FF_URL/v1/search?q=order&queue=a&lane=b" >out
says 'lane: `b` contradicts its alias; send only one'
refuse 422 '{"kind": "x", "input_payload": 1}' 'input_payload: unknown field; did you mean `input`?'
refuse 422 '{"kind": "x", "policy": {"max_retries": 3}}' \
  'policy.max_retries: unknown field; did you mean policy.retry_policy.max_retries?'
refuse 422 '{"kind": "x", "timeout": "3s"}' 'timeout: unknown field; did you mean `policy`?'
refuse 422 '{"kind": "x", "policy": {"timeout": 3}}' \
  'policy.timeout: unknown field; did you mean policy.timeout_policy?'
refuse 422 '{"kind": "x", "zzz": 1}' \
  'zzz: unknown field; valid fields are task, input, text, queue, key, priority, limits, share, delay, start_at, expires, policy, wait, tags, subject, request_id, on_conflict, unique_until, debounce, max_wait and others'
refuse 422 '{"kind": "x", "retries": 3}' 'retries: unknown field; did you mean policy.retry_policy.max_retries?'
refuse 422 '{"kind": "x", "key": ""}' 'key: must not be empty; omit the field if the run has no key'
refuse 422 '{"kind": "x", "kind": "y"}' 'kind: appears more than once'
refuse 422 '{"kind": "x", "k\u0069nd": "y"}' 'kind: appears more than once'
refuse 422 "{\"kind\": \"x\"$(seq -f ', "kind": %g' -s '' 40)}" 'kind: appears more than once'
refuse 400 '{"retries": 3, "kind": }' 'the body is not valid JSON: line 1, column 24: expected a value'
refuse 422 '{"input": 1}' 'task: is required'
refuse 422 '{"kind": "x", "input": 1, "text": "1"}' 'text: send either `input` or `text`, not both'
refuse 422 '{"kind": "x", "wait": 20}' 'wait: expected a duration string such as "20s", got 20'
refuse 422 '{"kind": "x", "wait": "2h"}' 'wait: must be at most 1h, got `2h`'
refuse 422 '{"kind": "x", "delay": "soon"}' 'delay: invalid duration `soon`; use a value such as "20s", "5m" or "1h30m"'
refuse 422 '{"kind": 7}' 'kind: expected a string, got 7'
refuse 422 '["kind"]' 'the body must be an object such as {"task": …}'
refuse 400 '{kind: x}' 'the body is not valid JSON: line 1, column 2: expected a string'
type_in 400 '?wait=1s' -d '{"kind": "x"}'
says 'invalid_input: wait: must be sent in the body'
type_in 422 /n%2F1/cancel -d '{"kind": "nobody"}'
says 'invalid_input: kind: must be sent in the query string'
type_in 405 /order-7/cancel
says '/v1/runs/order-7/cancel requires POST, not GET; with curl, use -d or -X POST'
curl -sSi -X DELETE "$FF_URL/v1/runs" >out
has out 'Allow: GET, HEAD, POST'
curl -sS "$FF_URL/v1/ops/submit" >out
says '/v1/ops/submit requires POST, not GET; with curl, use -d or -X POST'
curl -sS "$FF_URL/v1/submit" >out
says '/v1/submit requires POST, not GET; with curl, use -d or -X POST'
type_in 404 /nobody-knows
says 'run not found: no run has the ID or key `nobody-knows`'
type_in 404 /order-7/signal/x -d 1
has out 'no such route'

type_in 403 '' -H 'Origin: http://page.example' -d '{"kind": "x"}'
type_in 413 '' -H 'Content-Length: 67108865' -d '{}'
has out '"limit_bytes":67108864'

# ---- task and queue are the same as kind and lane ----
type_in 200 '' -d '{"task": "report", "queue": "slow", "key": "r"}'
report=$(json out '["id"]')
type_in 200 '' -d '{"kind": "report", "task": "report", "lane": "slow", "queue": null, "key": "r"}'
equal "$(json out '["id"]')" "$report"
type_in 200 '/r?task=report'
has out '"task":"report","queue":"slow","kind":"report"'
type_in 404 '/r/steps?task=other'
type_in 200 '/r/cancel?task=report&kind=report' -X POST

# ---- a key identifies one run of its task in any queue, and every command accepts it ----
type_in 200 '' -d '{"kind": "invoice", "key": "7", "lane": "a"}'
invoice=$(json out '["id"]')
type_in 200 '' -d '{"kind": "invoice", "key": "7", "lane": "b"}'
equal "$(json out '["id"]')" "$invoice"
type_in 200 '/7'
equal "$(json out '["id"]')" "$invoice"
type_in 200 '' -d '{"kind": "notify", "key": "7"}' # whose lane shares a partition with that of `invoice`
notify=$(json out '["id"]')
[ "$notify" != "$invoice" ] || fail 'two kinds share a run'
type_in 400 /7
has out 'more than one run has the key `7`'
type_in 200 '/7?kind=notify'
equal "$(json out '["id"]')" "$notify"
expect 2 get 7
has err 'more than one run has the key `7`'
expect 0 submit invoice --key 8 --lane a
invoice=$(cat out)
expect 0 submit invoice --key 8 --lane b
equal "$(cat out)" "$invoice" 'a key of ff submit in another lane'
type_in 200 '' -d '{"kind": "invoice", "key": "8"}'
has out "${invoice#*\}:}"
expect 0 submit invoice --key 9
expect 0 submit mail --key 9
hasnt err 'already submitted'
for verb in get why events attempts steps tags input; do expect 0 $verb 8; done
expect 0 send 8 paid 1
equal "$(cat out)" accepted
expect 0 cancel 8
expect 6 wait 8

# ---- the stream of changes has the content type that openapi.json promises ----
curl -sSI -H 'Accept: text/plain' "$FF_URL/v1/changes" >out
has out 'Content-Type: text/plain'
curl -sSI "$FF_URL/v1/changes" >out
has out 'Content-Type: application/x-ndjson'

# ---- a client that disconnects, and a server that stops ----
curl -sS -m 0.3 "$FF_URL/v1/runs" -d '{"kind": "nobody", "wait": "1h"}' >out 2>err && fail 'it has not waited'
curl -sS "$FF_URL/v1/runs" -d '{"kind": "last", "wait": "1h"}' >last &
waiting=$!
until_true 30 "$FF" call find_executions '{"idempotency_key":"n/1"}' >out || fail 'the server is gone'
is_there() { "$FF" list --kind last | grep -q last; }
until_true 30 is_there || fail 'nothing was submitted'
kill "$server"
wait "$waiting" || fail 'no answer from a server that ends'
equal "$(without_ids last)" '{ID,"state":"waiting","status":"queued","created":true}' 'the answer of a server that ends'
wait "$server" || fail "the server ended with $?: $(tail -n 20 log)"
start_server --store-url "sqlite:$work/a.db"
export FF_URL="http://127.0.0.1:$port"

# ---- the low-level routes reject unknown fields ----
post_json() { curl -sSi "$FF_URL/v1/$1" -H 'Content-Type: application/json' -d "$2" >out; }
post_json ops/trim_retention '{"queue": "q", "retention_ms": 1}'
has out 'HTTP/1.1 422'
has out 'queue: unknown field'
post_json submit '{"lane": "q"}'
has out 'lane: unknown field; did you mean `lane_id`?'
post_json ops/submit '{"lane_id": "q", "policy": {"retry_policy": {"retries": 1}}}'
has out 'retry_policy.retries:unknown'
# The Rust SDK sends the trait's structs whole, but a field that it also renames can't stand alone.
uuid=550e8400-e29b-41d4-a716-44665544000
post_json ops/create_execution '{"execution_id": "{fp:1}:'$uuid'1", "execution_deadline_at": 4102444800000}'
has out 'execution_deadline_at: unknown field'
post_json ops/create_execution '{"execution_id": "{fp:1}:'$uuid'1", "now": 1, "partition_id": 1,
  "execution_deadline_at": 4102444800000, "deadline_at": 4102444800000}'
has out Created
# The reference's routes ignore them, also in a policy.
post_json executions '{"execution_id": "{fp:1}:'$uuid'2", "colour": 1,
  "policy": {"colour": 1, "retry_policy": {"retries": 1, "max_retries": 7}}}'
has out 'HTTP/1.1 201'
post_json executions '{"execution_id": "{fp:1}:'$uuid'3", "policy": {"colour": 1, "retry_policy": {"max_retries": "x"}}}'
has out 'retry_policy.max_retries:not_integer'
post_json budgets '{"budget_id": "'$uuid'0", "dimensions": ["t"], "hard_limits": [9], "soft_limits": [0], "colour": 1}'
has out 'HTTP/1.1 201'

# ---- an error for a size names the limit ----
curl -sSi "$FF_URL/healthz" -H "X-Filler: $(printf '%17000s' x | tr ' ' x)" >out
has out 'the limit is 16 KiB'
head -c 67108865 /dev/zero | "$FF" submit mail --payload - 2>err && fail 'an oversized input was accepted'
has err 'exceeds the limit of 64 MiB'

# ---- tokens ----
for name in read submit work; do
  hashes="${hashes:+$hashes, }$name:$(printf '%s' "token-of-$name" | "$FFSERVER" --hash-token)"
done
FF_API_TOKEN_HASHES=$hashes start_server --store-url memory:
as() { printf 'Authorization: Bearer token-of-%s' "$1"; }
type_in 200 '' -H "$(as submit)" -d '{"kind": "x", "key": "k", "input": 1}'
type_in 200 '' -H "$(as submit)" -d '{"kind": "x", "key": "k", "input": 1}'
equal "$(without_ids out)" '{ID,"state":"waiting","status":"queued","created":false}'
type_in 403 '' -H "$(as submit)" -d '{"kind": "x", "wait": "1s"}'
has out 'requires a token with the scope read'
type_in 403 /k -H "$(as submit)"
type_in 200 /k -H "$(as read)"
type_in 403 '' -H "$(as read)" -d '{"kind": "x"}'
type_in 403 /k/cancel -H "$(as work)" -X POST
type_in 200 /k/signals/s -H "$(as submit)" -d 1
type_in 403 /k/replay -H "$(as submit)" -X POST
type_in 401 /k

# ---- without a server, in whichever store it is ----
unset FF_URL
expect 0 submit mine
plain=$(sed 's/{fp:\([0-9]*\)}:/\1./' out)
mkdir .flowfabric
expect 0 --url sqlite:.flowfabric/flowfabric.db submit other
expect 0 get "$plain"
has out mine
expect 0 export "$plain" exported
has exported mine
expect 0 cancel "$plain"

# ---- the manual says what the program does ----
curl -sS -H "$(as read)" "http://127.0.0.1:$port/v1/openapi.json" >openapi.json
python3 "$SOURCE_DIR/test/e2e/runs/runs.py" --tables openapi.json >tables
python3 - "$SOURCE_DIR/doc/reference/http.md" tables <<'PY' || fail 'doc/reference/http.md and src/wire/runs.def differ'
import sys
page, tables = (open(name).read() for name in sys.argv[1:])
for table in tables.split("\n\n"):
    if table.strip() not in page:
        sys.exit(f"doc/reference/http.md has no\n{table}")
PY

# ---- client generators need a unique operationId for each route ----
jq -c '[.paths[][] | objects | .operationId // empty] | group_by(.) | map(select(length > 1)[0])' openapi.json >out
equal "$(cat out)" '[]' 'the duplicate operation IDs'
equal "$(jq -r '.paths["/v1/runs/{run}/signals/{name}"].post.operationId' openapi.json)" signal_run
echo "runs: ok"
