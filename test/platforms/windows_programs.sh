#!/bin/sh
# ff.exe and ff-server.exe under Wine: paths, locks, backups, TLS in both directions, `ff dev` and unsupported features.
# FF and FFSERVER name a Linux build. Run tool/cross windows-x86_64 first.
root=$(cd "$(dirname "$0")/../.." && pwd)
. "$root/test/e2e/lib.inc"
export WINEPREFIX="${WINEPREFIX:-$root/build/wine}" WINEDEBUG=-all LC_ALL=C.UTF-8
unset FF_DATA_DIR XDG_STATE_HOME SSL_CERT_FILE
programs=$root/build/cross-windows-x86_64

# windows CODE ARGS…: like `expect`, for ff.exe.
windows() {
  want=$1
  shift
  timeout 300 wine "$programs/ff.exe" "$@" >out 2>err </dev/null
  equal $? "$want" "the exit code of ff.exe $*"
}

# wait_for_exit PID: like `wait`, with a deadline.
has_exited() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }
wait_for_exit() {
  until_true 300 has_exited "$1" || fail "process $1 did not exit"
  wait "$1"
}

start_windows_server() {
  : >log
  wine "$programs/ff-server.exe" --listen 127.0.0.1:0 "$@" >/dev/null 2>log </dev/null &
  server=$!
  ids="$ids $server"
  until_true 300 grep -q ' listening ' log || fail "not listening: $(cat log)"
  port=$(sed -n 's/.* port=\([0-9]*\).*/\1/p' log)
}

# ---- a drive letter, backslashes, a space and letters outside any one code page ----
mkdir 'my données 数据'
directory="Z:$(printf %s "$work" | tr / '\134')\\my données 数据"
store="sqlite:$directory\\app.db"
windows 0 --url "$store" submit greet 'héllo 世界'
run=$(cat out)
windows 0 --url "$store" backup "$directory\\copy.db"
windows 2 --url "$store" backup "$directory\\copy.db"
has err 'already exists'
expect 0 --url 'sqlite:my données 数据/copy.db' input "$run"
has out 'héllo 世界'

# ---- offsets of more than 32 bits: a sparse tail of exactly 4 GiB is noticed ----
windows 0 --url "$store" backup --portable dump
windows 0 --url sqlite:restored.db restore dump
truncate -s +4G dump
windows 1 --url sqlite:rejected.db restore dump
has err 'unexpected data follows the last block'
rm dump

# ---- Windows can't identify the user of a connection, so a server needs a token ----
timeout 300 wine "$programs/ff-server.exe" --listen 127.0.0.1:0 --store-url "$store" >out 2>err </dev/null
has err 'set FF_API_TOKEN for the server and its clients'
export FF_API_TOKEN=token-of-this-test

# ---- one owner, the console, and recovery after a kill ----
start_windows_server --store-url "$store"
curl -fsS -m 300 --noproxy '*' "http://127.0.0.1:$port/console/app.js" | cmp - "$root/console/dist/console/app.js" ||
  fail 'the console differs'
timeout 300 wine "$programs/ff-server.exe" --listen 127.0.0.1:0 --store-url "$store" >out 2>err </dev/null
has err 'only one process can write'
windows 0 --url "$store" submit greet shared
second=$(cat out)
kill -9 "$server"
wait_for_exit "$server"
start_windows_server --store-url "$store"
expect 0 --url "http://127.0.0.1:$port" input "$second"
has out shared
kill -INT "$server"
wait_for_exit "$server"
equal $? 0 'the exit code after Ctrl-C'
has log stopped

# ---- TLS ----
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=test \
  -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem 2>/dev/null || fail 'openssl failed'
start_windows_server --store-url memory: --tls-cert cert.pem --tls-key key.pem
expect 0 --url "https://127.0.0.1:$port?tls_ca=cert.pem" submit greet secure
start_server --store-url memory: --tls-cert cert.pem --tls-key key.pem
windows 0 --url "https://127.0.0.1:$port?tls_ca=cert.pem" submit greet secure
windows 2 --url "https://127.0.0.1:$port" list
has err certificate

# ---- ff dev starts ff-server.exe, runs the demo and takes the server with it ----
wine "$programs/ff.exe" dev --port 0 >dev.out 2>&1 </dev/null &
dev=$!
ids="$ids $dev"
until_true 300 grep -q 'http://127.0.0.1' dev.out || fail "ff dev did not start: $(cat dev.out)"
url=$(grep -o 'http://127.0.0.1:[0-9]*' dev.out | head -n 1)
FF_API_TOKEN=$(sed -n 's/.*#token=\([0-9a-f]*\).*/\1/p' dev.out)
demo_completed() { "$FF" --url "$url" list | grep -q completed; }
until_true 300 demo_completed || fail "the demo did not run: $(cat dev.out)"
has dev.out 'cd /d "Z:'
has dev.out '-d "{\"task\": \"greet\", '
kill -INT "$dev"
wait_for_exit "$dev"
equal $? 0 'the exit code of ff dev'
! curl -s -m 300 --noproxy '*' "$url/healthz" || fail 'the server outlived ff dev'

# ---- unsupported features ----
printf 'steps:\n  one: {run: "true"}\n' >flow.yaml
for command in 'run jobs.txt' 'work greet -- true' 'step one -- true' 'flow run flow.yaml' bench; do
  # shellcheck disable=SC2086
  windows 2 $command
  has err 'is not available on Windows'
done
windows 0 help
hasnt out 'ff run jobs.txt'
windows 5 --url sqlite:missing.db list
hasnt err 'ff run'
echo 'windows programs: ok'
