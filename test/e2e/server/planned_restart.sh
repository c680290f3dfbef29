#!/bin/sh
# A server is ended by SIGTERM and started again while clients are busy: every request is answered.
. "$(dirname "$0")/../lib.inc"

start_server --store-url sqlite:served.db
FF_URL=http://127.0.0.1:$port
export FF_URL
python3 "$(dirname "$0")/../support/busy_clients.py" "$port" end >busy 2>&1 &
busy=$!
seq 300 | sed 's/.*/echo & >>ran/' >jobs.txt
"$FF" run jobs.txt -j 2 >run.out 2>run.err &
run=$!
ids="$ids $busy $run"
# an idle server exits immediately
are_busy() { [ -s ran ] && [ -n "$("$FF" -q list --lane busy --limit 1 -o jsonl)" ]; }
until_true 60 are_busy || fail "they do not begin: $(cat busy run.err)"
sleep 1

kill -TERM "$server"
# load balancers see the drain immediately, while other clients are still served
until_true 60 grep -q draining log || fail 'not draining'
curl -s -i "$FF_URL/readyz" >out
has out ' 503 '
expect 0 submit late
wait "$server" || fail "ff-server ended with $?"
start_server --store-url sqlite:served.db --listen "127.0.0.1:$port"

wait $run || fail "ff run ended with $?: $(cat run.err)"
equal "$(sort -nu ran | wc -l) $(lines ran)" '300 300' 'commands that ran, and runs'
touch end
wait $busy || fail "busy clients: $(cat busy)"
echo ok
