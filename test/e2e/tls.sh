#!/bin/sh
# ff-server and ff over TLS as processes: mistakes in the files all at once, old protocols, a certificate that is renewed while
# connections go on (HT-1); origins in the configuration (AU-7, CF-20, CF-30).
. "$(dirname "$0")/lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"

# config CODE VARIABLE=VALUE…
config() {
  want=$1
  shift
  env "$@" "$FFSERVER" --check-config >out 2>err
  equal $? "$want" "exit code of --check-config with $*"
}

# ---- origins: some that are none are warned of, none that is one refuses boot ----
config 0 'FF_CORS_ORIGINS=https://a.example, http://[::1]:3000 ,http://localhost:5173'
config 0 FF_CORS_ORIGINS=https://a.example,nonsense
for none in nonsense https://a.example/ HTTPS://a.example https://A.example https://a.example:443 http://a:80 http:// \
  http://:80 null; do
  config 1 "FF_CORS_ORIGINS=$none"
  has err "got '$none'"
done
for none in http://a:x http://a:b:1; do # what follows the colon could be a password, so the message omits it
  config 1 "FF_CORS_ORIGINS=$none"
  has err "got 'http://a"
done
config 1 FF_CORS_ORIGINS=
FF_CORS_ORIGINS='nonsense,https://a.example,null' start_server --backend memory
has log 'ignoring invalid entries in FF_CORS_ORIGINS origins=nonsense,null'
kill "$server"
wait "$server"

# ---- certificates ----
if ! openssl version >/dev/null 2>&1; then
  [ "${CI:-}" = true ] && fail 'openssl is not installed'
  echo 'SKIP: openssl is not installed; `./dev setup` installs it' >&2
  exit 77
fi
make_certificate() { # NAME SUBJECTS
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$1" -addext "subjectAltName=$2" \
    -keyout "$1.key" -out "$1.pem" 2>/dev/null || fail "no certificate $1"
}
make_certificate first IP:127.0.0.1
make_certificate second IP:127.0.0.1,DNS:localhost

config 0 FF_TLS_CERT=first.pem FF_TLS_KEY=first.key
config 1 FF_TLS_CERT=first.pem
has err FF_TLS_KEY
config 1 FF_TLS_KEY=first.key
has err FF_TLS_CERT
config 1 FF_TLS_CERT=none.pem FF_TLS_KEY=none.key FF_LOG=loud
has err 'none.pem: cannot be read'
has err 'none.key: cannot be read'
has err FF_LOG
config 1 FF_TLS_CERT=first.pem FF_TLS_KEY=second.key
has err 'second.key: the key does not match the certificate in first.pem'

cp first.pem cert.pem
cp first.key cert.key
start_server --backend memory --tls-cert cert.pem --tls-key cert.key
has log 'tls=on'
url="https://127.0.0.1:$port"
expect 0 --url "$url?tls_ca=first.pem" submit hello
FF_TLS_CA=first.pem expect 0 --url "$url" list
expect 2 --url "$url?tls_ca=second.pem" list
has err unknown_authority

# what TLS 1.2 has left behind is not spoken
speaks() { openssl s_client -connect "127.0.0.1:$port" -cipher DEFAULT@SECLEVEL=0 "$@" </dev/null >said 2>&1; }
speaks -tls1_2 || fail 'no TLS 1.2'
speaks -tls1_3 || fail 'no TLS 1.3'
speaks -tls1_1 && fail 'TLS 1.1 is spoken'

# ---- renewed under a call that waits; then a pair that is none ----
# How many clients have come: each asks first what the server can do.
opened() { curl -sS --cacert first.pem "$url/metrics" | sed -n 's/^ff_operation_duration_seconds_count{operation="capabilities".* //p'; }
before=$(opened)
"$FF" --url "$url?tls_ca=first.pem" call claim_task lane_ids=w worker_id=w worker_instance_id=i lease_ttl_ms=30000 \
  max_wait_ms=30000 >claimed 2>claim_err &
claimer=$!
ids="$ids $claimer"
one_more() { [ "$(opened)" -gt "$before" ]; }
until_true 60 one_more || fail "it does not call: $(cat claim_err)"
cp second.pem cert.pem
kill -HUP "$server"
until_true 20 grep -q 'certificate reload failed; using the old one' log || fail "nothing said: $(cat log)"
has log 'cert.key: the key does not match the certificate in cert.pem'
expect 0 --url "$url?tls_ca=first.pem" list
cp second.key cert.key
kill -HUP "$server"
until_true 20 grep -q 'certificate loaded' log || fail "nothing loaded: $(cat log)"
expect 0 --url "https://localhost:$port?tls_ca=second.pem" submit work --lane w
expect 2 --url "$url?tls_ca=first.pem" list
wait "$claimer" || fail "the call that waited was dropped: $(cat claim_err)"
has claimed '"outcome":"claimed"'
kill "$server"
wait "$server"
equal $? 0 'exit code after SIGTERM'
echo ok
