#!/bin/sh
# Leases: renewed while a command runs however long it is; lost when the runner was stopped for too long, and then the command is
# killed and its line runs again.
. "$(dirname "$0")/lib.inc"

there() { [ -e "$1" ]; }
attempts() { "$FF" -q list --run "$1" -o jsonl | python3 -c 'import json,sys
r = json.loads(sys.stdin.readline()); print(r["public_state"], r["total_attempt_count"], r["lease_reclaim_count"])'; }

# longer than its lease, which leaves a busy machine time to renew it
echo 'sleep 4' >long.txt
expect 0 run long.txt --lease 2s
equal "$(attempts long.txt)" 'completed 1 0' 'a renewed line'

# stopped for longer than the lease: nobody else could have taken the line, and its command goes on
cat >still.txt <<'JOBS'
echo $$ >>pids; touch up; until [ -e go ]; do sleep 0.1; done
JOBS
"$FF" run still.txt --lease 1500ms >run.out 2>run.err &
runner=$!
ids=$runner
until_true 60 there up || fail 'the command did not start'
kill -STOP $runner
sleep 3
kill -CONT $runner
sleep 1
touch go
wait $runner
equal $? 0 'the exit code'
ids=
equal "$(attempts still.txt)" 'completed 1 0' 'a line whose runner was stopped'
equal "$(lines pids)" 1

# its lease is taken away: the command is killed, the line runs a second time
cat >lost.txt <<'JOBS'
echo $$ >>pids2; test "$FF_ATTEMPT" -gt 0 || { touch up1; sleep 60; echo survived >>survivor; }
JOBS
"$FF" run lost.txt --lease 1500ms >run.out 2>run.err &
runner=$!
ids=$runner
until_true 60 there up1 || fail 'the command did not start'
"$FF" -q list --run lost.txt -o jsonl | python3 -c 'import json; print(json.loads(input())["execution_id"])' >id
expect 0 revoke "$(cat id)" --url sqlite:.flowfabric/flowfabric.db
wait $runner
equal $? 0 'the exit code'
ids=
has run.err 'its lease was lost'
equal "$(attempts lost.txt)" 'completed 2 1' 'a line whose lease was lost'
equal "$(lines pids2)" 2
kill -0 "$(head -n 1 pids2)" 2>/dev/null && fail 'the command that lost its lease is still there'
[ ! -e survivor ] || fail 'the command that lost its lease went on'

# killed -9 with a long lease: taken over at once, not after the lease
echo 'touch up2.$FF_ATTEMPT; test "$FF_ATTEMPT" -gt 0 || sleep 60' >over.txt
"$FF" run over.txt --lease 1h >run.out 2>run.err &
runner=$!
ids=$runner
until_true 60 there up2.0 || fail 'the command did not start'
kill -9 $runner
wait $runner 2>/dev/null
ids=
expect 0 run over.txt --lease 1h
equal "$(attempts over.txt)" 'completed 2 1' 'a line taken over'

# a paused lane waits, says so, and goes on from there
expect 0 submit x --url sqlite:.flowfabric/flowfabric.db
echo 'echo done >>paused' >paused.txt
echo '{"command": "true", "lane": "side", "capabilities": ["none"]}' >>paused.txt
expect 1 run paused.txt
lane=$("$FF" -q list --run paused.txt --tag run.line=2 -o jsonl | python3 -c 'import json; print(json.loads(input())["lane_id"])')
expect 0 lanes pause "$lane" --url sqlite:.flowfabric/flowfabric.db
"$FF" run paused.txt --capability none >run.out 2>run.err &
runner=$!
ids=$runner
said() { grep -q paused run.err; }
until_true 60 said || fail 'a paused lane is not said'
kill -INT $runner
wait $runner
equal $? 130
expect 0 lanes resume "$lane" --url sqlite:.flowfabric/flowfabric.db
expect 0 run paused.txt --capability none
echo ok
