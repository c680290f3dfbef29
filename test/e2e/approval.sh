#!/bin/sh
# examples/approval.c: two of three approve, and a job that nobody approves in time; then the same with the command line.
set -eu
approval=$(dirname "$FF")/approval
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

said=$("$approval")
again=$("$approval")
[ "$said" = "$again" ] || { echo "approval: says something else the second time: $again" >&2; exit 1; }
[ "$said" = "Release 1 needs two of three approvals within a minute.
  asked ann, bob and cid
  ann: approved (buffered until the run waits)
  the run is suspended and holds no worker
  ann: approved (duplicate, not counted again)
  bob: rejected (recorded, but not an approval)
  cid: approved (second approval, so the run resumes)
  the resumed run received: approved by ann, approved by cid
  released
Release 2 needs two of three approvals within a second.
  asked ann, bob and cid
  the run is suspended and holds no worker
  bob: approved (counted, one more is needed)
  the resumed run received: approved by bob, timeout by suspension_timeout
  not released: too few approvals before the timeout" ] || { echo "approval: says: $said" >&2; exit 1; }

# No secret and no token of it anywhere but in the key store itself.
url=sqlite:approval.db
secret=$(python3 - <<'PY'
import sqlite3
print(sqlite3.connect("approval.db").execute("select lower(hex(secret)) from token_key").fetchone()[0])
PY
)
[ ${#secret} = 64 ] || { echo "approval: no secret is stored" >&2; exit 1; }
fail() { echo "approval: $*" >&2; exit 1; }
id=$("$FF" submit --url $url --lane cli kind)
"$FF" call --url $url claim lane_id=cli worker_id=w worker_instance_id=w-1 lease_ttl_ms=600000 -o json >claimed.json
python3 - >arguments.json <<'PY'
import json
print(json.dumps({
    "handle": json.load(open("claimed.json"))["handle"],
    "suspension_id": "00000000-0000-4000-8000-0000000000a3",
    "waitpoints": [{"waitpoint_id": "00000000-0000-4000-8000-0000000000b3", "waitpoint_key": "k"}],
    "resume_condition": json.dumps({"Composite": {
        "kind": "Count", "n": 2, "count_kind": "DistinctSources", "waitpoints": ["k"]}}),
    "reason_code": "waiting_for_approval"}))
PY
"$FF" call --url $url suspend "$(cat arguments.json)" >suspended.json
grep -q '"suspended"' suspended.json || fail "not suspended: $(cat suspended.json)"
"$FF" suspended --url $url >list || fail "suspended"
grep -q "${id#*\}:}.*awaiting approval" list || fail "not listed: $(cat list)"
"$FF" token --url $url "$id" >points
grep -q '00000000-0000-4000-8000-0000000000b3  k  *active' points || fail "waitpoint not listed: $(cat points)"
token=$("$FF" token --url $url "$id" 00000000-0000-4000-8000-0000000000b3)
"$FF" approve --url $url "$id" --by ann | grep -q 'accepted  stored' || fail "ann"
"$FF" approve --url $url "$id" --by ann | grep -q duplicate || fail "ann twice"
"$FF" secret kids --url $url | grep -q 'k1  current' || fail "kids"
"$FF" secret rotate k2 --grace 1h --url $url | grep -q 'k2  rotated' || fail "rotate"
# K-12, LM-31: the usual grace comes from the environment
FF_WAITPOINT_HMAC_GRACE_MS=0 "$FF" secret rotate k3 --url sqlite:grace.db >/dev/null || fail "rotate with a grace of the environment"
sleep 0.01
[ "$("$FF" secret kids --url sqlite:grace.db)" = "k3  current" ] || fail "the old kid has a grace"
FF_WAITPOINT_HMAC_GRACE_MS=x "$FF" secret rotate k4 --url sqlite:grace.db 2>err && fail "a bad grace was taken"
grep -q FF_WAITPOINT_HMAC_GRACE_MS err || fail "the bad variable is not named: $(cat err)"
FF_WAITPOINT_HMAC_GRACE_MS=x "$FF" secret kids --url sqlite:grace.db >/dev/null || fail "kids reads a grace"
if "$FF" secret rotate k1 --url $url 2>err; then fail "a kid was used twice"; fi
grep -q rotation_conflict err || fail "no conflict: $(cat err)"
if echo k1:0000 | "$FF" signal --url $url "$id" ok --token-file - 2>err; then fail "a bad token was taken"; fi
grep -q invalid_token err || fail "no invalid_token: $(cat err)"
echo "$token" | "$FF" signal --url $url "$id" ok --source user:bob --token-file - >sent || fail "signal"
grep -q 'accepted  resumed the run' sent || fail "signal says: $(cat sent)"
if "$FF" signal --url $url "$id" ok 2>err; then fail "signalled what does not wait"; fi
"$FF" approve --url $url "$id" --by ann | grep -q duplicate || fail "ann a third time: the job goes on" # D-9
if "$FF" approve --url $url "$id" --by cid 2>err; then fail "approved what does not wait"; fi
grep -q 'has no pending approval' err || fail "cid is told: $(cat err)"
"$FF" secret seed k2 --secret-file /dev/null --url $url 2>err && fail "an empty secret was taken"
"$FF" get --url $url "$id" >got; "$FF" events --url $url "$id" >events; "$FF" events --url $url "$id" -o json >events.json
digest=${token#*:}
for f in list points sent err got events events.json; do
  if grep -q -e "$secret" -e "$digest" $f; then fail "$f shows a secret or a token"; fi
done

# A-4: the operator needs no token, but the waitpoint must still be the one we made: a changed secret is noticed,
# one that is gone is not in the way.
wait=00000000-0000-4000-8000-0000000000b4
next=$("$FF" submit --url $url --lane next kind)
"$FF" call --url $url claim lane_id=next worker_id=w worker_instance_id=w-1 lease_ttl_ms=600000 -o json >claimed.json
python3 - $wait >arguments.json <<'PY'
import json, sys
print(json.dumps({
    "handle": json.load(open("claimed.json"))["handle"],
    "suspension_id": "00000000-0000-4000-8000-0000000000a4",
    "waitpoints": [{"waitpoint_id": sys.argv[1], "waitpoint_key": "k"}],
    "resume_condition": json.dumps({"Single": {"waitpoint_key": "k", "matcher": {"ByName": "approved"}}}),
    "reason_code": "waiting_for_approval"}))
PY
"$FF" call --url $url suspend "$(cat arguments.json)" >suspended.json
swap_secret() { # of k2, the current one, with what is in ./other
  python3 - <<'PY'
import sqlite3
db = sqlite3.connect("approval.db")
old = db.execute("select secret from token_key where kid = 'k2'").fetchone()[0]
db.execute("update token_key set secret = ? where kid = 'k2'", (open("other", "rb").read(),))
db.commit()
open("other", "wb").write(old)
PY
}
head -c 32 /dev/zero >other
swap_secret || fail "the secret cannot be changed"
if "$FF" approve --url $url "$next" --by ann 2>err; then fail "approved under a changed secret"; fi
grep -q 'invalid_token: the secret of signing key k2 has changed' err || fail "no invalid_token: $(cat err)"
swap_secret
rm other
"$FF" secret rotate k5 --grace 0 --url $url -o json >out || fail "rotate without grace"
sleep 0.01
"$FF" approve --url $url "$next" --by ann | grep -q Approved || fail "the old secret is in the way"
"$FF" approve --url $url "$next" --by ann | grep -q duplicate || fail "the approval that resumed, repeated"

# JSON is a line, and a list an array of lines, like everywhere
"$FF" approve --url $url "$next" --by ann -o json >>out
"$FF" secret kids --url $url -o json >>out
pending=$("$FF" submit --url $url --lane more kind)
"$FF" call --url $url claim lane_id=more worker_id=w worker_instance_id=w-1 lease_ttl_ms=600000 -o json >claimed.json
python3 - >arguments.json <<'PY'
import json
print(json.dumps({"handle": json.load(open("claimed.json"))["handle"], "waitpoint_key": "k", "expires_in_ms": 600000}))
PY
"$FF" call --url $url create_waitpoint "$(cat arguments.json)" >made.json || fail "create_waitpoint"
point=$(python3 -c 'import json; print(json.load(open("made.json"))["waitpoint_id"])')
"$FF" token --url $url "$pending" -o jsonl >>out
"$FF" token --url $url "$pending" -o json >list.json
"$FF" token --url $url "$pending" "$point" -o json >>out
"$FF" signal --url $url "$pending" hello --waitpoint "$point" -o json >>out
python3 - <<'PY' || fail "not six lines of JSON: $(cat out)"
import json
answers = [json.loads(line) for line in open("out")]
assert len(answers) == 6 and answers[4]["token"].startswith("k5:"), answers
assert json.load(open("list.json")) == [answers[3]], answers
PY
echo "approval: ok"
