#!/bin/sh
# Shell jobs that meet a stopping worker, a retry from another client, a second runner or an expired key.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib.inc"

# A stopping worker releases a script whose next step may not fit in the rest of the grace period.
store="sqlite:$work/work.db"
expect 0 submit deploy --key deploy --url "$store"
"$FF" work deploy --url "$store" -- sh -c \
  'trap "exit 0" TERM; kill $PPID; ff step long -- sleep 14; ff step next -- touch started' &
worker=$!
ids=$worker

# A line fails if its run is erased while it waits.
cat >erased.txt <<'JOBS'
{"command": "ff cancel --tag run.line=2 --yes && ff erase --tag run.line=2 --yes", "priority": 1}
true
JOBS
export FF_URL="sqlite:$work/erased.db"
expect 1 run erased.txt -j 1 -o json
unset FF_URL
has out 'its run was deleted'

# The summary has the outcome of a line that was retried while the file was running.
cat >retry.txt <<'JOBS'
{"command": "test -e fixed", "priority": 2}
{"command": "touch fixed; ff retry --run retry.txt --yes", "priority": 1}
true
JOBS
expect 0 run retry.txt -j 1 --retries 0

# A runner releases a line that was added after it started, and the line is soon due for another runner.
start_server --store-url memory:
export FF_URL="http://127.0.0.1:$port"
echo 'touch began; until test -e added; do sleep 0.1; done' >edited.txt
"$FF" run edited.txt -q -j 2 --capability gpu &
first=$!
ids="$ids $first"
until_true 120 test -e began || fail 'the first runner did not start'
echo '{"command": "touch added", "capabilities": ["gpu"]}' >>edited.txt
"$FF" run edited.txt -q >/dev/null 2>&1 & # only submits the line, because it lacks the capability
ids="$ids $!"
is_parked() { "$FF" list --run edited.txt -q -o json | grep '"delayed"' >parked; }
until_true 120 is_parked || fail 'the first runner did not release the line'
python3 -Sc 'import json, time; assert json.load(open("parked"))["delay_until"] / 1000 < time.time() + 5' ||
  fail 'the line is parked for too long'
expect 0 run edited.txt --capability gpu
wait $first

export FF_TEST_CLOCK=1 FF_API_TOKEN=0123456789abcdef0123456789abcdef
limited=fedcba9876543210fedcba9876543210
FF_API_TOKEN_HASHES="read+submit+work:$(printf %s $limited | sha256sum | cut -d' ' -f1)"
export FF_API_TOKEN_HASHES
start_server --store-url memory:
export FF_URL="http://127.0.0.1:$port"

# A retry that the token doesn't allow is reported.
echo 'exit 65' >denied.txt
expect 1 run denied.txt
FF_API_TOKEN=$limited "$FF" run denied.txt --retry-failed >out 2>err
has err operate

# A line that outlasts its key keeps its steps, and stays completed afterwards.
echo 'ff step pay -- sh -c "echo paid >>effects"; test -e due || ff sleep trial 40d' >long.txt
"$FF" run long.txt -q &
ids="$ids $!"
is_sleeping() { "$FF" list --run long.txt -q -o json | grep -q '"delayed"'; }
until_true 120 is_sleeping || fail 'the line did not sleep'
kill $!
wait $!
expect 0 call advance_clock "{\"by_ms\": $((41 * 86400000))}"
touch due
sed -i -e '1i: before' -e '$a: after' long.txt
expect 0 run long.txt
expect 0 run long.txt
equal "$(cat effects)" paid

# Another runner submits the line just before this one does. The line must not count as deleted.
echo 'exit 65' >race.txt
python3 -S - "$FF" "$port" <<'PYTHON' || fail 'the concurrent run was missed'
import http.client, http.server, json, subprocess, sys, threading

ff, port = sys.argv[1:]

class Proxy(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path.endswith("/create_executions"):
            subprocess.run([ff, "call", "advance_clock", '{"by_ms": 10}'], check=True)
            subprocess.run([ff, "run", "race.txt"])
        server = http.client.HTTPConnection("127.0.0.1", int(port))
        server.request(self.command, self.path, body, self.headers)
        response = server.getresponse()
        self.send_response_only(response.status)
        for header in response.getheaders():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(response.read())

proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
threading.Thread(target=proxy.serve_forever, daemon=True).start()
url = f"http://127.0.0.1:{proxy.server_port}"
summary = subprocess.run([ff, "run", "race.txt", "-o", "json", "--url", url], stdout=subprocess.PIPE).stdout
assert json.loads(summary)["already_failed"] == 1, summary
PYTHON

unset FF_TEST_CLOCK FF_API_TOKEN
wait $worker
[ ! -e started ] || fail 'the stopping worker started a step that might not fit'
expect 0 work deploy --exit-when-idle 1s --url "$store" -- sh -c 'ff step long -- false && ff step next -- true'
expect 0 state deploy --url "$store"
has out completed
