#!/bin/sh
# Who waits for something outlasts a server that is restarted: ff wait, tail -f, events -f, submit --wait and flow show --watch.
. "$(dirname "$0")/lib.inc"

store=sqlite:$work/a.db
start_server --store-url "$store"
url=http://127.0.0.1:$port
flow=22222222-2222-4222-8222-222222222222
expect 0 --url "$url" call create_flow_graph '{"flow_id": "'$flow'", "flow_kind": "f", "namespace": "n",
  "members": [{"name": "a", "lane_id": "a", "execution_kind": "k"}], "edges": []}'
id=$(json out '["execution_ids"][0]["id"]')

followers=
follow() { # NAME ARGS…
  name=$1
  shift
  "$FF" --url "$url" "$@" >"$name.out" 2>"$name.err" &
  followers="$followers $!"
  ids="$ids $!"
}
follow wait wait "$id"
follow tail tail "$id" --follow
follow events events "$id" --follow
follow feed events --family completion --follow --timeout 5m
follow show flow show $flow --watch
follow submit submit k --lane a --wait
"$FF" --url "$url" state "$id" --watch >state.out 2>state.err & # until it is interrupted
ids="$ids $!"
until_true 60 grep -qs waiting state.out || fail 'nobody watches'
until_true 60 grep -qs queued show.out || fail 'nobody follows'
is_connected() { find "/proc/$1/fd" -lname 'socket:*' 2>/dev/null | grep -q .; }
for follower in $followers; do until_true 60 is_connected "$follower" || fail "not all have begun: $(cat ./*.err)"; done
sleep 1

kill -TERM "$server"
wait "$server"
for name in wait tail events feed submit show; do
  until_true 60 grep -q 'is unreachable; retrying' $name.err || fail "$name: $(cat $name.err)"
done
until_true 60 grep -q transport state.err || fail "state: $(cat state.err)"
expect 5 --url "$url" list # who does not wait is told at once
start_server --listen "127.0.0.1:$port" --store-url "$store"
"$FF" --url "$url" work a -- echo done >work.out 2>&1 &
ids="$ids $!"

for follower in $followers; do
  [ "$follower" = "$(echo $followers | cut -d ' ' -f 4)" ] || wait "$follower" || fail "exit code $? of $(cat ./*.err)"
done
has wait.out completed
has events.out success
has submit.out done
has show.out completed
until_true 60 grep -q completed state.out || fail 'state --watch has ended'
until_true 60 grep -qF "$(plain "$id")" feed.out || fail 'the end is not in the feed'

# ---- a server whose store can only be read: no advice about files here, and its log says why ----
start_server --store-url "$store?mode=ro"
expect 5 --url "http://127.0.0.1:$port" submit k
has err 'the store is not accepting writes'
hasnt err hint:
has log 'mode=ro"'
expect 2 move "$url" sqlite:b.db
has err 'pass --yes to move all data and permanently disable the old store'
echo ok
