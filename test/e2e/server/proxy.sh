#!/bin/sh
# ff through a proxy that answers in every way that HTTP allows.
. "$(dirname "$0")/../lib.inc"

start_server --store-url "sqlite:$work/a.db"
python3 "$(dirname "$0")/proxy.py" "$port" >proxied 2>err &
ids="$ids $!"
until_true 20 test -s proxied || fail 'no proxy'
url=http://127.0.0.1:$(cat proxied)
for n in 1 2 3 4; do
  expect 0 --url "$url" submit "k$n" --payload "hello $n"
  id=$(cat out)
  expect 0 --url "$url" get "$id"
  has out "k$n"
done
expect 3 --url "$url" get '{fp:7}:550e8400-e29b-41d4-a716-446655440000'

# a list that is not whole says so, whatever -q says: it was cut short, or it stopped because it took long
seq 51 | sed 's/^/echo /' >jobs.txt
expect 0 run --url "http://127.0.0.1:$port" jobs.txt
python3 "$(dirname "$0")/proxy.py" "$port" 2.1 >slow 2>err &
ids="$ids $!"
until_true 20 test -s slow || fail 'no proxy'
on_terminal -q --url "http://127.0.0.1:$(cat slow)" list --kind ff-run
has out 'the scan timed out'
on_terminal -q --url "$url" list -o json
has out 'more runs match'
expect 0 -q --url "http://127.0.0.1:$(cat slow)" list --kind ff-run # a pipe waits for every run
equal "$(lines out)" 52
expect 0 -q --url "$url" list --limit 1
equal "$(cat err)" '' 'notes of -q'
echo ok
