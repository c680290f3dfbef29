#!/bin/sh
# Traces of ff-server (M-43): the variables, and a collector that gets what one has to get; one that is away, one that
# never answers.
. "$(dirname "$0")/lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"
unset TRACEPARENT
canary=canary-of-a-token-$$

# ---- unsupported values are warnings: all at once, the headers' values never shown ----
config() {
  want=$1
  shift
  env "$@" "$FFSERVER" --check-config >out 2>err
  equal $? "$want" "exit code of --check-config with $*"
}
at=OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:4318
config 0 $at OTEL_EXPORTER_OTLP_HEADERS="$canary" OTEL_EXPORTER_OTLP_PROTOCOL=grpc OTEL_TRACES_SAMPLER=some
for name in OTEL_EXPORTER_OTLP_HEADERS OTEL_EXPORTER_OTLP_PROTOCOL OTEL_TRACES_SAMPLER; do
  has err "unsupported value for $name"
done
for bad in "a b=$canary" "a=$canary%0d%0ab: c"; do
  config 0 $at "OTEL_EXPORTER_OTLP_TRACES_HEADERS=$bad"
  has err OTEL_EXPORTER_OTLP_TRACES_HEADERS
  hasnt err "$canary"
done
for bad in collector:4318 "http://user:$canary@a" 'http://a/b c'; do
  config 0 "OTEL_EXPORTER_OTLP_ENDPOINT=$bad"
  has err OTEL_EXPORTER_OTLP_ENDPOINT
  has err 'tracing is off'
  hasnt err "$canary"
done
for bad in 1.1 nan; do
  config 0 $at OTEL_TRACES_SAMPLER=traceidratio OTEL_TRACES_SAMPLER_ARG=$bad
  has err OTEL_TRACES_SAMPLER_ARG
done
config 0 OTEL_EXPORTER_OTLP_ENDPOINT=https://a OTEL_EXPORTER_OTLP_CERTIFICATE=none.pem
has err none.pem
config 0 $at OTEL_TRACES_EXPORTER=zipkin
has err OTEL_TRACES_EXPORTER
no_warning() {
  config 0 "$@"
  equal "$(grep -v 'unknown environment variables' err)" '' "warnings with $*" # the test harness has its own
}
no_warning $at OTEL_TRACES_SAMPLER=parentbased_traceidratio OTEL_TRACES_SAMPLER_ARG=0.25 OTEL_EXPORTER_OTLP_HEADERS='a=b%20c, d=e=f'
no_warning OTEL_TRACES_SAMPLER=some # nobody wants any
no_warning $at OTEL_SDK_DISABLED=True OTEL_TRACES_SAMPLER=some
no_warning $at OTEL_TRACES_EXPORTER=None OTEL_TRACES_SAMPLER=some

# ---- a collector: each request a line of ./got ----
cat >collector.py <<'PY'
import http.server, json, ssl, sys, time
arrivals = []
class Collector(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with open("got", "a") as got: got.write(json.dumps([self.path, dict(self.headers), body]) + "\n")
        status, reply = 200, b"{}"
        if self.path.startswith("/busy/"):  # asks for a pause, then rejects one span
            arrivals.append(time.monotonic())
            with open("pause", "w") as pause: pause.write(str(int(arrivals[-1] - arrivals[0])))
            if len(arrivals) == 1: status = 429
            if len(arrivals) == 2: reply = b'{"partialSuccess": {"rejectedSpans": "1", "errorMessage": "span too old"}}'
        self.send_response(status)
        if status == 429: self.send_header("Retry-After", "2")
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)
    def log_message(self, *_): pass
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Collector)
if len(sys.argv) > 1:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(sys.argv[1], sys.argv[2])
    server.socket = context.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()
PY
start_collector() {
  : >collector_port
  python3 collector.py "$@" >collector_port 2>collector_err &
  collector=$!
  ids="$ids $collector"
  until_true 60 test -s collector_port || fail "no collector: $(cat collector_err)"
  collector_port=$(cat collector_port)
}
stop_server() {
  kill -TERM "$server"
  wait "$server"
  equal $? 0 'exit code after SIGTERM'
}

start_collector
trace=0af7651916cd43dd8448eb211c80319c
OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:$collector_port/base/ OTEL_EXPORTER_OTLP_HEADERS="x-key=a%20$canary" \
  OTEL_EXPORTER_OTLP_PROTOCOL=grpc OTEL_TRACES_EXPORTER=console,otlp OTEL_TRACES_SAMPLER=xray \
  OTEL_SERVICE_NAME='my "queue"' FF_API_TOKEN=$canary FF_LOG=debug start_server --backend memory
export FF_API_TOKEN="$canary"
TRACEPARENT=00-$trace-b7ad6b7169203331-01 expect 0 --url "http://127.0.0.1:$port" submit hello --payload "$canary"
TRACEPARENT=nonsense expect 1 --url "http://127.0.0.1:$port" submit hello --lane "$(printf '%070d' 0)"
stop_server # what is left is sent now
has log "trace_id=$trace"
hasnt log "$canary"
python3 - "$trace" "$canary" <<'PY' || fail 'not what a collector has to get'
import json, re, sys, time
trace, canary = sys.argv[1:]
spans = []
for line in open("got"):
    path, headers, body = json.loads(line)
    assert path == "/base/v1/traces" and headers["x-key"] == "a " + canary and headers["Content-Type"] == "application/json", headers
    assert canary not in json.dumps(body), body
    assert "traceparent" not in headers
    [resource] = body["resourceSpans"]
    values = {a["key"]: a["value"] for a in resource["resource"]["attributes"]}
    assert values["service.name"] == {"stringValue": 'my "queue"'}, values
    [scope] = resource["scopeSpans"]
    assert scope["scope"]["name"] == "flowfabric"
    spans += scope["spans"]
for s in spans:
    assert re.fullmatch("[0-9a-f]{32}", s["traceId"]) and re.fullmatch("[0-9a-f]{16}", s["spanId"]), s
    start, end = s["startTimeUnixNano"], s["endTimeUnixNano"]
    assert isinstance(start, str) and 0 <= int(end) - int(start) and abs(time.time() - int(start) / 1e9) < 600, s
    s["attributes"] = {a["key"]: a["value"] for a in s["attributes"]}
assert len({s["spanId"] for s in spans}) == len(spans)
def below(parent): return [s for s in spans if s.get("parentSpanId") == parent]
# ff asked who the server is, then submitted: both below the span it was given
requests = below("b7ad6b7169203331")
assert [s["name"] for s in requests] == ["POST /v1/ops/{operation}"] * 2, requests
for r, op in zip(requests, ["capabilities", "submit"]):
    assert r["traceId"] == trace and r["kind"] == 2 and r["status"] == {}
    assert r["attributes"] == {"http.request.method": {"stringValue": "POST"}, "http.route": {"stringValue": "/v1/ops/{operation}"},
                               "http.response.status_code": {"intValue": "200"}}, r
    [call] = below(r["spanId"])
    assert call["name"] == "memory." + op and call["traceId"] == trace and call["kind"] == 1 and call["status"] == {}, call
    assert call["attributes"] == {"backend": {"stringValue": "memory"}, "op": {"stringValue": op}}, call
    assert int(r["startTimeUnixNano"]) <= int(call["startTimeUnixNano"]) <= int(call["endTimeUnixNano"]) <= int(r["endTimeUnixNano"])
# the refused one began a trace of its own; a refusal is an error of the call, not of the server
[refused] = [s for s in spans if s["attributes"].get("http.response.status_code") == {"intValue": "400"}]
assert refused["traceId"] != trace and "parentSpanId" not in refused and refused["status"] == {}
assert refused["attributes"]["error_code"] == {"stringValue": "invalid_input"}
[call] = below(refused["spanId"])
assert call["status"] == {"code": 2} and call["attributes"]["error_code"] == {"stringValue": "invalid_input"}, call
PY

# ---- Retry-After is honored, and rejected spans count as dropped ----
OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:$collector_port/busy start_server --backend memory
curl -sS -H "Authorization: Bearer $canary" "http://127.0.0.1:$port/v1/time" >out # two spans: request and call
until_true 60 grep -q 'spans rejected: span too old' log || fail "no partial success is logged: $(cat log)"
[ "$(cat pause)" -ge 2 ] || fail "the batch was sent again after $(cat pause) s"
curl -sS -H "Authorization: Bearer $canary" "http://127.0.0.1:$port/metrics" >metrics
has metrics 'ff_trace_spans_dropped_total 1'
stop_server
kill "$collector"

# ---- https, for traces alone: the path is used as it is ----
if openssl version >/dev/null 2>&1; then
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=a -addext subjectAltName=IP:127.0.0.1 \
    -keyout a.key -out a.pem 2>/dev/null || fail 'no certificate'
  rm got
  start_collector a.pem a.key
  OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=https://127.0.0.1:$collector_port OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:1 \
    OTEL_EXPORTER_OTLP_CERTIFICATE=a.pem start_server --backend memory
  expect 0 --url "http://127.0.0.1:$port" submit hello
  stop_server
  has got '["/", '
  has got memory.submit
  kill "$collector"
elif [ "${CI:-}" = true ]; then
  fail 'openssl is not installed'
else
  echo 'not tried: traces with https; openssl is not installed' >&2
fi

# ---- nobody there: requests do not notice, what is lost is counted and said once ----
OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:1 start_server --backend memory
expect 0 --url "http://127.0.0.1:$port" submit hello
dropped() {
  curl -sS -H "Authorization: Bearer $canary" "http://127.0.0.1:$port/metrics" >metrics
  grep -q '^ff_trace_spans_dropped_total [1-9]' metrics
}
until_true 60 dropped || fail "nothing is counted: $(grep ff_trace metrics)"
has metrics 'ff_trace_spans_exported_total 0'
has log 'trace export failed'
stop_server

# ---- one that takes the connection and says nothing: it holds up neither requests nor the end ----
python3 -c 'import socket, time
s = socket.create_server(("127.0.0.1", 0))
print(s.getsockname()[1], flush=True)
time.sleep(600)' >silent_port &
ids="$ids $!"
until_true 60 test -s silent_port || fail 'no silent collector'
OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:$(cat silent_port) start_server --backend memory
for _ in 1 2 3; do expect 0 --url "http://127.0.0.1:$port" submit hello; done
stop_server
has log 'timed out exporting the last spans'
echo ok
