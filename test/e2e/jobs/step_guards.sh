#!/bin/sh
# `ff step` repeats no effect because of invalid steps or infrastructure errors, and obeys rate limits.
. "$(dirname "$0")/../lib.inc"
start_server --store-url "sqlite:$work/work.db"
export FF_URL="http://127.0.0.1:$port"
python3 "$(dirname "$0")/../support/faulty_proxy.py" "$port" >proxy.log 2>proxy.err &
ids="$ids $!"
until_true 20 test -s proxy.log || fail 'no proxy'
retries='{"retry_policy":{"max_retries":2,"backoff":{"type":"fixed","delay_ms":1}}}'
# work QUEUE URL: a worker for the script on standard input.
work() {
  cat >"$1.sh"
  "$FF" --url "$2" work "$1" -- sh "$1.sh" 2>"$1.err" &
  ids="$ids $!"
}

# 429, 502 and lost races on every step operation, and a result that is stored in a row of its own.
work flaky "http://127.0.0.1:$(head -n 1 proxy.log)" <<'EOT'
set -e
ff step big -- sh -c 'echo x >>effects; head -c 200000 /dev/zero | tr "\0" x' >big
ff step second --retries 1 -- sh -c '[ -e failed ] || { touch failed; exit 1; }'
ff sleep nap 1s
wc -c <big
EOT
expect 0 submit job --lane flaky --policy "$retries"
id=$(cat out)
expect 0 wait "$id" --timeout 60s
expect 0 result "$id"
equal "$(tr -d ' ' <out) $(lines effects)" '200000 1' 'size and effects'
expect 0 attempts "$id" -o jsonl
equal "$(lines out)" 1 attempts
equal "$(lines proxy.log)" 21 'the port and the faults'

# An invalid key fails the run without an effect and without a retry.
work invalid "$FF_URL" <<'EOT'
echo x >>invocations
ff step post --key "$(printf %0257d 0)" -- touch posted
EOT
expect 6 submit job --lane invalid --policy "$retries" --wait
equal "$(lines invocations)" 1 invocations
[ ! -e posted ] || fail 'the invalid step ran'

# Step 10,000 runs, and step 10,001 does not.
expect 0 submit job --lane full --policy "$retries"
id=$(cat out)
python3 - "$port" <<'EOT' || fail 'could not save 9,999 steps'
import concurrent.futures, http.client, json, sys, threading
local = threading.local()
def call(operation, **args):
    if not hasattr(local, "server"):
        local.server = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
    local.server.request("POST", "/v1/ops/" + operation, json.dumps(args).encode(), {"Content-Type": "application/json"})
    response = local.server.getresponse()
    body = json.load(response)
    assert response.status == 200, body
    return body
claimed = call("claim_task", lane_ids=["full"], worker_id="w", worker_instance_id="w", lease_ttl_ms=600000)
handle = claimed["Claimed"]["task"]["handle"]
with concurrent.futures.ThreadPoolExecutor(16) as pool:
    list(pool.map(lambda key: call("save_step", handle=handle, name="filler", key=str(key)), range(9999)))
call("delay", handle=handle, delay_until=1)
EOT
work full "$FF_URL" <<'EOT'
ff step last -- sh -c 'echo last >>ran'
ff step extra -- sh -c 'echo extra >>ran'
EOT
expect 6 wait "$id" --timeout 60s
equal "$(cat ran)" last steps
expect 0 attempts "$id" -o jsonl
equal "$(lines out)" 1 attempts

# The second retry of a step has to wait for the rate limit, without holding the worker.
expect 0 limit set api --per 1h=2
work limited "$FF_URL" <<'EOT'
ff step call --retries 5 -- sh -c 'echo x >>calls; exit 1' || touch continued
EOT
expect 0 submit job --lane limited --limit api
id=$(cat out)
throttled() { "$FF" get "$id" -o json | grep -q '"rate_limited"\|"failed"\|"completed"'; }
until_true 60 throttled || fail 'the run was never throttled'
equal "$(lines calls)" 2 calls
[ ! -e continued ] || fail 'the script continued after its step was suspended'
