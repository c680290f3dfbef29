#!/bin/sh
# ff-server as a process: mistakes in the configuration, boot, requests, tokens that no output shows, drain, kill and boot again.
. "$(dirname "$0")/lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"

# ask METHOD PATH [BODY]: the status and the body into ./answer; TOKEN is sent when it is set.
ask() {
  TOKEN=${TOKEN-} python3 - "$port" "$@" >answer <<'PY' || fail "no answer to $*"
import http.client, os, sys
port, method, path = sys.argv[1:4]
body = sys.argv[4] if len(sys.argv) > 4 else None
headers = {"Content-Type": "application/json"} if body is not None else {}
if os.environ["TOKEN"]: headers["Authorization"] = "Bearer " + os.environ["TOKEN"]
c = http.client.HTTPConnection("127.0.0.1", int(port), timeout=60)
c.request(method, path, body, headers)
r = c.getresponse()
print(r.status, r.read().decode())
PY
}

# ---- wrong configurations: all mistakes at once, no secret shown ----
config() {
  want=$1
  shift
  env "$@" "$FFSERVER" --check-config >out 2>err
  equal $? "$want" "exit code of --check-config with $*"
}
config 0 FF_LANES=a,b # ID-10
config 1 FF_ACESS_FILE=access.json
has err FF_ACESS_FILE
config 1 FF_LISTEN_ADDR=0.0.0.0:9090 FF_LANES=a,a FF_BACKEND=oracle FF_LOG=loud FF_WORKER_THREADS=0 FF_API_TOKEN="a b" \
  FF_API_TOKEN_HASHES=root:00 FF_CORS_ORIGINS=example.com FF_SHUTDOWN_GRACE_MS=-1
for name in FF_LISTEN_ADDR FF_LANES FF_BACKEND FF_LOG FF_WORKER_THREADS FF_API_TOKEN FF_API_TOKEN_HASHES FF_CORS_ORIGINS \
  FF_SHUTDOWN_GRACE_MS; do has err "$name"; done
hasnt err 'a b'
config 0 FF_LOG=warn,http=debug,audit=error
config 0 RUST_LOG=trace,hyper=off,http=debug
for log in loud http=loud store=debug http= =debug; do config 1 FF_LOG=info,$log; done # CF-31
config 1 FF_LISTEN_ADDR=nonsense
config 1 FF_LISTEN_ADDR=127.0.0.1:70000
config 1 FF_LISTEN_ADDR=::1:9090
config 0 'FF_LISTEN_ADDR=[::1]:9090'
config 0 FF_LISTEN_ADDR=0.0.0.0:9090 FF_API_TOKEN=t # CF-9
config 0 FF_LISTEN_ADDR=0.0.0.0:9090 FF_ALLOW_UNAUTHENTICATED=1
config 1 FF_LISTEN_ADDR=0.0.0.0:9090 FF_ALLOW_UNAUTHENTICATED=true
config 1 FF_BACKEND=postgres
config 1 FF_BACKEND=sqlite FF_STORE_URL=memory:
config 1 FF_STORE_URL=ftp://x
config 1 FF_STORE_URL=sqlitex
config 0 FF_STORE_URL=redis://h:1
config 0 FF_STORE_URL=rediss://h
config 1 FF_BACKEND=valkey FF_TLS=maybe # CF-4
config 1 FF_CORS_ORIGINS=
for setting in FF_RETENTION_MS=7d FF_WAITPOINT_HMAC_SECRET=xyz FF_LEASE_RENEWED_EVENTS=maybe; do
  config 1 $setting
  has err "${setting%=*}"
done
# also those that the engine reads, all at once (B-1)
config 1 FF_LANES=a,a FF_RETENTION_MS=7d FF_AUTO_RECLAIM_DELAY_MS=soon FF_BUDGET_PARTITIONS=0 FF_QUOTA_PARTITIONS=x \
  FF_OUTBOX_RETENTION_MS=-1 FF_WAITPOINT_HMAC_SECRET=xyz FF_LEASE_RENEWED_EVENTS=maybe FF_MAX_CONCURRENT_TAIL=0 \
  FF_UNBLOCK_INTERVAL_S=-1 FF_LEASE_EXPIRY_INTERVAL_MS=1.5
for name in FF_LANES FF_RETENTION_MS FF_AUTO_RECLAIM_DELAY_MS FF_BUDGET_PARTITIONS FF_QUOTA_PARTITIONS FF_OUTBOX_RETENTION_MS \
  FF_WAITPOINT_HMAC_SECRET FF_LEASE_RENEWED_EVENTS FF_MAX_CONCURRENT_TAIL \
  FF_UNBLOCK_INTERVAL_S FF_LEASE_EXPIRY_INTERVAL_MS; do has err "$name"; done
hasnt err xyz
config 0 FF_UNBLOCK_INTERVAL_S=0.5 FF_FLOW_PROJECTOR_INTERVAL_S=0 # CF-40
printf 'FF_LANES=a,a\n' >env
"$FFSERVER" --env-file env --check-config 2>err && fail 'a bad env file passes'
has err FF_LANES
printf 'no equals sign\n' >env
"$FFSERVER" --env-file env --check-config 2>err
equal $? 2
# env_file CONTENT EXIT_CODE [VARIABLE=VALUE…]
env_file() {
  printf '%b' "$1" >env
  want=$2
  shift 2
  env "$@" "$FFSERVER" --env-file env --check-config 2>err
  equal $? "$want" "exit code of --check-config with $(cat -v env)"
  hasnt err s3cret
}
# This address passes the check only if a token is in effect.
public=FF_LISTEN_ADDR=0.0.0.0:9090
env_file 'FF_API_TOKEN=s3cret\n' 0 $public FF_API_TOKEN=
env_file 'FF_API_TOKEN=\nFF_API_TOKEN=s3cret\n' 0 $public
env_file "FF_API_TOKEN_HASHES=read:$(printf %064d 0)" 0 $public FF_API_TOKEN_HASHES=,
env_file '\0357\0273\0277FF_API_TOKEN=s3cret\r\n\r\n# a comment\r\nFF_LANES=a#b' 0 $public
hasnt err env:
env_file 'FF_LANES=a,a\n' 0 FF_LANES=
env_file "FF_LANES=a\nFF_API_TOKEN=\${TOKEN}s3cret\n" 2
has err "env:2: \${TOKEN} isn't expanded here"
env_file '# settings\rFF_API_TOKEN=s3cret\r' 2
has err 'its lines end with CR'
env_file '#\0\n\0A\0=\0b\0' 2
has err UTF-16
"$FFSERVER" --env-file . --check-config 2>err
equal $? 2
"$FFSERVER" --nonsense 2>err
equal $? 2
"$FFSERVER" extra 2>err
equal $? 2
FF_DEV_MODE=0 "$FFSERVER" --store-url sqlite::memory: 2>err
equal $? 1
has err 'requires FF_DEV_MODE=1'
# what the engine reads is named too, and known
FF_LEASE_RENEWED_EVENTS=on FF_AUTO_RECLAIM_DELAY_MS=soon FF_DATA_DIR=. "$FFSERVER" 2>err
equal $? 1
has err FF_AUTO_RECLAIM_DELAY_MS
hasnt err FF_LEASE_RENEWED_EVENTS
"$FFSERVER" --version | grep -q '^ff-server [0-9]' || fail 'no version'

# The named routes are a public interface, so a change to them must be deliberate.
"$FFSERVER" --routes >routes
diff routes "$SOURCE_DIR/test/e2e/named_routes.txt" || fail 'test/e2e/named_routes.txt lists other routes'

# ---- a server on a file ----
FF_BOGUS=1 FF_RETENTION_MS=604800000 start_server --store-url "sqlite:$work/a.db"
has log FF_BOGUS
hasnt log FF_RETENTION_MS
has log 'partitions=256'
ask GET /readyz
has answer '200 {"status":"ready","backend":"sqlite"}'
ask POST /v1/ops/submit '{"lane_id":"a","execution_kind":"k"}'
has answer '200 {"Created":{"execution_id":'
ask POST /v1/ops/read_config '{}'
has answer '"retention_ms":"604800000"'
ask POST /v1/ops/list_lanes '{"limit":10}'
has answer '"default"'
"$FFSERVER" --listen "127.0.0.1:$port" --store-url memory: 2>err
equal $? 1 'exit code when the port is taken'
"$FFSERVER" --listen 127.0.0.1:0 --store-url "sqlite:$work/a.db" 2>err
equal $? 1 'exit code when the file is owned'
has err store_busy

# ---- ff against it ----
url=http://127.0.0.1:$port
expect 0 --url "$url" submit remote --lane far --payload hello
id=$(cat out)
expect 0 --url "$url" get "$id"
has out remote
expect 0 --url "$url" list --lane far
has out "$id"
expect 0 --url "$url" call server_time_ms
has out now_ms
expect 3 --url "$url" get '{fp:7}:550e8400-e29b-41d4-a716-446655440000'
expect 0 --url "$url" cancel "$id" --reason done --yes
expect 0 --url "$url" -o json get "$id"
has out cancelled

kill -TERM "$server"
wait "$server"
equal $? 0 'exit code after SIGTERM'
expect 5 --url "$url" list
has log draining
has log stopped

# every count that differs is named (B-5)
FF_FLOW_PARTITIONS=9 FF_QUOTA_PARTITIONS=9 "$FFSERVER" --listen 127.0.0.1:0 --store-url "sqlite:$work/a.db" 2>err
equal $? 1
has err 'num_flow_partitions: stored=256, config=9'
has err 'num_quota_partitions: stored=32, config=9'

# ---- the same file again, killed, and again ----
start_server --store-url "sqlite:$work/a.db"
ask POST /v1/ops/query_executions '{"lane_id":"a"}'
has answer '"execution_kind":"k"'
ask POST /v1/ops/submit '{"lane_id":"a","execution_kind":"second"}'
has answer Created
kill -KILL "$server"
wait "$server" 2>/dev/null
start_server --store-url "sqlite:$work/a.db"
ask POST /v1/ops/query_executions '{"lane_id":"a"}'
has answer '"execution_kind":"second"'
kill -INT "$server"
wait "$server"
equal $? 0 'exit code after SIGINT'

# ---- the default file with settings of its own; what an operator did is logged at any level (CF-7, M-40) ----
FF_LOG=error FF_SQLITE_POOL_SIZE=2 FF_SQLITE_SYNCHRONOUS=extra "$FFSERVER" --listen "127.0.0.1:$port" >/dev/null 2>log &
server=$!
ids="$ids $server"
url=http://127.0.0.1:$port
until_true 60 "$FF" --url "$url" call ping >/dev/null 2>&1 || fail "no answer: $(cat log)"
expect 0 --url "$url" submit k
id=$(cat out)
expect 0 --url "$url" cancel "$id"
expect 0 --url "$url" call revoke_lease execution_id="$id"
kill -TERM "$server"
wait "$server"
for done in cancel_execution revoke_lease; do
  grep "audit $done " log | grep -qF " execution_id=$id" || fail "no audit line of $done: $(cat log)"
done
hasnt log listening

# ---- what may lose work says so (B-9) ----
FF_DEV_MODE=1 start_server --store-url "sqlite:$work/a.db?synchronous=off"
has log 'SQLite with FF_DEV_MODE=1 is dev-only, not supported in production'
url=http://127.0.0.1:$port
kill -TERM "$server"
wait "$server"

# ---- a level for each target (CF-31) ----
FF_LOG=http=debug,error "$FFSERVER" --listen "127.0.0.1:$port" --backend memory >/dev/null 2>log &
server=$!
ids="$ids $server"
until_true 60 "$FF" --url "$url" call ping >/dev/null 2>&1 || fail "no answer: $(cat log)"
kill -TERM "$server"
wait "$server"
has log 'http request'
hasnt log listening

# ---- tokens, which no output shows ----
canary=canary-of-the-token-$$
hash=$(printf '%s\n' "reader-$canary" | "$FFSERVER" --hash-token)
submit=$(printf %s "submit-$canary" | "$FFSERVER" --hash-token)
work_hash=$(printf %s "work-$canary" | "$FFSERVER" --hash-token)
FF_API_TOKEN=$canary FF_API_TOKEN_HASHES="read:$hash,submit:$submit,work:$work_hash" FF_LOG=debug FF_LOG_FORMAT=json start_server --backend memory
ask POST /v1/ops/ping '{}'
has answer '401 '
TOKEN=wrong ask POST /v1/ops/ping '{}'
has answer '401 '
TOKEN=$canary ask POST /v1/ops/run_scanner '{"name":"nonsense"}'
hasnt answer '401 '
TOKEN=$canary ask POST /v1/ops/prepare '{}'
has answer '200 '
TOKEN=reader-$canary ask POST /v1/ops/server_time_ms '{}'
has answer '200 '
TOKEN=reader-$canary ask POST /v1/ops/submit '{}'
has answer '403 '
url=http://127.0.0.1:$port
# a client opens with any one scope: who only submits, and a worker
FF_API_TOKEN=submit-$canary expect 0 --url "$url" submit k --lane scoped
FF_API_TOKEN=submit-$canary expect 4 --url "$url" get "$(cat out)"
FF_API_TOKEN=work-$canary expect 0 --url "$url" call claim_task worker_id=w worker_instance_id=w lane_ids=scoped lease_ttl_ms=60000
has out '"outcome":"claimed"'
# which reads steps that were too large for its claim
cat >steps.sh <<'SH'
"$FF" step large -- sh -c 'head -c 100000 /dev/zero | tr "\0" a' | wc -c
"$FF" sleep nap 100ms
SH
FF_API_TOKEN=work-$canary "$FF" --url "$url" work scoped -- sh steps.sh >worked 2>&1 &
worker=$!
ids="$ids $worker"
FF_API_TOKEN=submit-$canary expect 0 --url "$url" submit k --lane scoped
id=$(cat out)
FF_API_TOKEN=reader-$canary expect 0 --url "$url" wait "$id"
FF_API_TOKEN=reader-$canary expect 0 --url "$url" result "$id"
equal "$(cat out)" 100000 "what the worker's steps have printed: $(cat worked)"
kill "$worker"
wait "$worker" || fail "ff work ended with $?: $(cat worked)"
# ---- a signal needs the token of its waitpoint and no other (AU-2) ----
waitpoint=01234567-89ab-7cde-8f00-0000000000a1
id='{fp:7}:01234567-89ab-7cde-8f00-000000000001'
TOKEN=$canary ask POST /v1/executions "{\"execution_id\":\"$id\",\"lane_id\":\"s\"}"
TOKEN=$canary ask POST /v1/workers/w/claim-task '{"lane_ids":["s"],"worker_instance_id":"i","lease_ttl_ms":60000}'
handle=$(python3 -c 'import json; print(json.dumps(json.loads(open("answer").read()[4:])["handle"]))') || fail 'no handle'
TOKEN=$canary ask POST "/v1/executions/$id/attempt/suspend" "{\"handle\":$handle,\"suspend\":{\"suspension_id\":\"$waitpoint\",
  \"waitpoints\":[{\"Fresh\":{\"waitpoint_id\":\"$waitpoint\",\"waitpoint_key\":\"k\"}}],\"reason_code\":\"WaitingForSignal\",
  \"resume_condition\":{\"Single\":{\"waitpoint_key\":\"k\",\"matcher\":\"Wildcard\"}}}}"
has answer '200 {"Suspended":'
sed 's/.*"waitpoint_token":"\([^"]*\)".*/\1/' answer >token
expect 0 --url "$url" signal "$id" ok --waitpoint "$waitpoint" --token-file token
has out 'resumed the run'
expect 4 --url "$url" get "$id"
has err unauthorized
rm answer token

secret=$(printf 'ab%.0s' 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32)
TOKEN=$canary ask POST /v1/ops/rotate_waitpoint_hmac_secret_all "{\"new_kid\":\"k9\",\"new_secret_hex\":\"$secret\"}"
has answer '200 '
TOKEN=$canary ask POST /v1/admin/prepare
has answer '200 '
TOKEN=$canary ask GET /v1/time
has answer '200 '
# --timeout is for an answer that does not come, too
stop_process "$server"
FF_API_TOKEN=$canary expect 5 --url "$url" --timeout 1s list
kill -CONT "$server"
has err 'no response within 1000 ms'
kill -TERM "$server"
wait "$server"
equal $? 0
is_jsonl log
has log '"target":"audit","message":"waitpoint_hmac_rotation_complete"'
has log '"target":"audit","message":"prepare"'
hasnt log '"target":"audit","message":"server_time_ms"'
has log '"new_kid":"k9","rotated":"256","failed":"0"'
has log '"target":"http"'
hasnt log "$canary"
hasnt log "$secret"
hasnt answer "$secret"
echo ok
