#!/bin/sh
# A server is killed and restarted while commands run, and they finish while it is down. Each runs once and finishes
# once.
. "$(dirname "$0")/../lib.inc"

there() { [ -e "$1" ]; }
cat >task.sh <<'SH'
echo "$FF_ATTEMPT" >>"began.$1"
while [ ! -e go ]; do sleep 0.05; done
echo ended >>"ended.$1"
SH
start_server --store-url sqlite:served.db
FF_URL=http://127.0.0.1:$port
export FF_URL

printf 'sh task.sh run1\nsh task.sh run2\nsh task.sh run3\n' >jobs.txt
"$FF" run jobs.txt -j 2 >run.out 2>run.err &
run=$!
printf 'steps:\n  one:\n    run: sh task.sh flow1\n  two:\n    needs: one\n    run: sh task.sh flow2\n' >flow.yaml
"$FF" flow run flow.yaml >flow.out 2>flow.err &
flow=$!
"$FF" work lane -- sh task.sh work >work.out 2>work.err &
worker=$!
ids="$ids $run $flow $worker"
expect 0 submit any --lane lane
id=$(cat out)
for name in run1 run2 flow1 work; do until_true 60 there began.$name || fail "$name did not start"; done

kill -9 "$server"
touch go
for name in run1 run2 flow1 work; do until_true 60 there ended.$name || fail "$name did not end"; done
sleep 1
start_server --store-url sqlite:served.db --listen "127.0.0.1:$port"

wait $run || fail "ff run ended with $?: $(cat run.err)"
wait $flow || fail "ff flow run ended with $?: $(cat flow.err)"
expect 0 wait "$id"
kill -TERM $worker
wait $worker || fail "ff work ended with $?: $(cat work.err)"
for name in run1 run2 run3 flow1 flow2 work; do
  equal "$(cat began.$name)" 0 "attempts of $name that began"
  equal "$(cat ended.$name)" ended "ends of $name"
done
echo ok
