#!/bin/sh
# ff schedule: creating, listing and pausing schedules, firing them manually and on time, and applying a file.
. "$(dirname "$0")/../lib.inc"
FF_URL=sqlite:work.db
export FF_URL

expect 0 schedule put tick 'every 1s' tick --lane ticks --overlap allow --payload now
has out 'tick  created, next at'
expect 0 schedule put tick 'every 1s' tick --lane ticks --overlap allow --payload now
has out 'unchanged'
expect 1 schedule put tick '61 * * * *' tick
has err "minute '61'"
expect 2 schedule put tick 'every 1s' tick --overlap often
has err 'skip, queue, allow or cancel'
expect 2 schedule put tick 'every 1s'
has err "schedule put expects NAME 'EXPRESSION' (quoted as one argument) TASK"
expect 2 schedule start tick
has err "got 'start'"
expect 0 schedule put report '30 2 * * *' report --zone Europe/Berlin
expect 0 schedule pause report --note 'holidays'
expect 0 schedule pause report --note 'audit'
has out 'the note was not changed'
expect 0 schedule list
has out 'paused'
expect 0 schedule get report
has out 'holidays'
expect 0 schedule run report
id=$(cat out)
expect 0 tags "$id"
has out 'scheduled_for'
expect 0 schedule resume report --make-up
expect 1 schedule backfill report --from 1h --until 2h
expect 0 schedule backfill report --from 2h --until 1h # ago
expect 3 schedule get nothing

# any worker on the store starts the runs
# shellcheck disable=SC2016 # for those shells
"$FF" work ticks -- sh -c 'cat; echo "$FF_TAG_schedule" >>ran' >work.out 2>&1 &
ids="$ids $!"
until_true 60 test -s ran || fail "nothing ran: $(cat work.out)"
three() { [ "$(lines ran)" -ge 3 ]; }
until_true 60 three || fail "it ran once: $(cat work.out)"
kill $! && wait $! 2>/dev/null
equal "$(sort -u ran)" tick
expect 0 schedule backfill tick --from 1h --force

cat >plan.yaml <<'EOF'
name: plan
schedules:
  daily:
    times: '@daily'
    kind: report
    payload: '{"of":"yesterday"}'
    missed: all
    jitter: 5m
    tags: {team: red}
  hourly:
    times: 0 * * * *
    kind: sync
EOF
expect 0 schedule apply plan.yaml
has out 'daily  created'
expect 0 schedule apply plan.yaml
has out 'hourly  unchanged'
sed -i '/hourly/,$d' plan.yaml
expect 0 schedule apply plan.yaml
has out 'hourly  deleted'
expect 0 schedule list -o json
equal "$(json out '[0]["name"]') $(json out '[1]["name"]') $(json out '[2]["name"]')" 'daily report tick'
equal "$(json out '[0]["jitter_ms"]')" 300000
expect 0 schedule get daily
has out 'jitter'
has out 'plan'
printf 'schedules:\n  often:\n    times: */5 * * * *\n' >star.yaml
expect 2 schedule apply star.yaml
has err 'star.yaml:3:12: a string that starts with * must be quoted'
cat >bad.yaml <<'EOF'
schedules:
  daily:
    times: 61 * * * *
    kind: report
  other:
    at: '@daily'
EOF
expect 2 schedule apply bad.yaml
has err "minute '61'"
has err 'unknown field "at"'
for wrong in 'jitter: 3d' "policy: '{\"retry_polcy\":{}}'"; do # nothing of such a file is applied
  printf 'schedules:\n  good:\n    times: 0 0 * * *\n    kind: k\n  bad:\n    times: 0 0 * * *\n    kind: k\n    %s\n' "$wrong" >half.yaml
  ! "$FF" schedule apply half.yaml >out 2>err || fail "applied: $wrong"
  expect 3 schedule get good
done
expect 2 schedule pause daily --until 2030-01-01T00:00:00Z
has err '--until does not apply to schedule pause'
expect 0 schedule delete daily
expect 0 schedule delete daily
has out 'does not exist'

start_server --store-url memory:
status=$(curl -s -o out -w '%{http_code}' -X PUT -H 'Content-Type: application/json' "127.0.0.1:$port/v1/schedules/z" \
  -d '{"expression":"@daily","timezone":"Europe/Berlin"}')
equal "$status" 422
has out timezone
