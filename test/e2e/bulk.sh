#!/bin/sh
# Cancelling, replaying and reordering many at once (CL-15, CL-31): by filter, by ids from a pipe; shown, asked about, counted;
# on a file and on a server alike.
. "$(dirname "$0")/lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"

count() { # count ARGS…: how many executions a filter finds
  "$FF" list --all -o jsonl "$@" | wc -l | tr -d ' '
}
# tty ANSWER ARGS…: ff on a terminal where somebody answers, after $MEANWHILE ran; its exit code, and what the terminal showed in ./out.
tty() {
  python3 - "$@" >out <<'PY'
import os, pty, subprocess, sys
answer, command = sys.argv[1], [os.environ["FF"]] + sys.argv[2:]
pid, fd = pty.fork()
if pid == 0: os.execv(command[0], command)
shown = b""
while True:
    try: data = os.read(fd, 4096)
    except OSError: break
    if not data: break
    shown += data
    if shown.endswith(b"[y/N] "):
        subprocess.run(os.environ.get("MEANWHILE", ""), shell=True, check=True)
        os.write(fd, answer.encode() + b"\n")
print(shown.decode())
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
PY
}
export FF

bulk() { # on the target that FF_URL names
  for n in 1 2 3; do "$FF" submit resize --lane images --tag customer=acme >/dev/null || fail submit; done
  expect 0 submit resize --lane images --tag customer=other
  other=$(cat out)
  expect 0 submit resize --lane sounds --tag customer=acme --delay 1h
  sound=$(cat out)

  # --dry-run shows which and how many, asks nothing and changes nothing
  expect 0 cancel --tag customer=acme --dry-run
  equal "$(lines out)" 4 'lines of a dry run'
  has out "$sound  scheduled"
  hasnt out "$other"
  has err '4 would be cancelled; nothing was changed'
  expect 0 cancel --tag customer=acme --dry-run -o json
  equal "$(json out '[0]["execution_kind"]')" resize
  expect 0 replay "$sound" --dry-run
  has out "$sound  scheduled"
  expect 3 cancel '{fp:7}:550e8400-e29b-41d4-a716-446655440000' --dry-run
  equal "$(count --state cancelled)" 0

  # no terminal and no --yes: refused, with the number; on a terminal: asked
  expect 2 cancel --tag customer=acme </dev/null
  has err 'cancel 4 runs'
  equal "$(count --state cancelled)" 0
  tty n cancel --tag customer=acme
  equal $? 1 'exit code of a no'
  has out 'cancel 4 runs? [y/N]'
  has out 'nothing was changed'
  equal "$(count --state cancelled)" 0
  tty y cancel --lane images --tag customer=acme --reason 'not acme'
  equal $? 0 'exit code of a yes'
  has out 'cancel 3 runs? [y/N]'
  has out '3 of 3 cancelled'
  equal "$(count --state cancelled --lane images)" 3
  equal "$(count --state cancelled)" 3

  # ages, by the clock of the store
  expect 0 cancel --older 1h --yes -o json
  equal "$(json out '.__len__()')" 0
  has err 'no matching runs'
  equal "$(count --newer 1h)" 5
  equal "$(count --older 0s)" 5
  equal "$(count --newer 1h --older 30m)" 0
  expect 2 cancel --older yesterday --yes
  has err 'a duration such as'

  # replay and priority
  expect 0 replay --lane images --newer 1h --yes
  has err '0 of 3 replayed'
  "$FF" list --lane images --state cancelled -o jsonl | jq -r .execution_id >ids
  expect 0 replay --stdin --yes <ids
  has err '3 of 3 replayed'
  equal "$(count --state waiting --lane images)" 4
  expect 0 priority --lane images --tag customer=acme 77 --yes
  equal "$(lines out)" 3 'lines of ff priority'
  has out 'priority 77'
  expect 0 list --tag customer=acme --lane images -o json
  equal "$(json out '[2]["priority"]')" 77
  expect 0 priority "$other" 5
  expect 0 get "$other" -o json
  equal "$(json out '["priority"]')" 5
  expect 1 priority "$sound" 5
  has err execution_not_eligible
  expect 0 priority --state delayed 5 --yes
  has err '1 skipped because they are not waiting for a worker'
  for wrong in 9001 -1 many; do expect 2 priority --lane images --yes -- "$wrong"; done
  expect 2 priority --lane images --yes

  # ids from a pipe
  "$FF" list --lane images -o jsonl | python3 -c 'import json,sys
for line in sys.stdin: print(json.loads(line)["execution_id"])' >ids
  expect 2 cancel --stdin <ids
  has err 'cancel 4 runs'
  expect 0 priority --stdin 8 --yes <ids
  has err '4 of 4 changed'
  expect 0 cancel --stdin --yes <ids
  has err '4 of 4 cancelled'
  expect 0 cancel --stdin --yes </dev/null
  has err 'no matching runs'

  # a filter that a script left empty does not mean all; a filter and ids do not mix
  for option in lane state kind tag flow older; do expect 2 cancel --$option "" --yes; done
  expect 2 cancel "$sound" --lane images --yes
  expect 2 cancel --stdin --lane images --yes <ids
  expect 2 cancel --yes

  # several filters mean what matches them all: none replaces another
  expect 2 cancel --tag customer=acme --tag customer=other --yes
  has err '--tag was given twice'
  expect 2 cancel --lane images -l sounds --yes
  has err '--queue was given twice'
  expect 2 list --state waiting --state delayed
  has err 'waiting,delayed'
  for order in '--run ids --lane sounds' '--lane sounds --run ids'; do
    expect 2 cancel $order --yes
    has err '--run cannot be combined with --queue'
  done
  expect 0 get "$sound"
  has out delayed

  # the question holds no store: others write meanwhile
  expect 0 submit resize --lane asked
  MEANWHILE='"$FF" submit resize --lane meanwhile >/dev/null' tty y cancel --lane asked
  equal $? 0 'exit code of a yes after others wrote'
  equal "$(count --state cancelled --lane asked)" 1
  equal "$(count --state waiting --lane meanwhile)" 1

  # what is no longer in the state that was asked for is left alone
  for n in 1 2 3; do "$FF" submit resize --lane moving >/dev/null || fail submit; done
  MEANWHILE='"$FF" call claim lane_id=moving worker_id=w worker_instance_id=w lease_ttl_ms=600000 >/dev/null' \
    tty y cancel --lane moving --state delayed,waiting
  equal $? 0 'exit code when one has moved on'
  has out '2 of 3 cancelled'
  has out '1 skipped because their state changed'
  equal "$(count --lane moving --state active)" 1
}

FF_URL=sqlite:$work/bulk.db
export FF_URL
bulk

# members of a flow
flow=0198bcfe-7b88-7000-800f-34e65c2b3150
expect 0 call create_flow flow_id=$flow flow_kind=k namespace=n
expect 0 call submit execution_kind=member lane_id=f namespace=n flow_id=$flow
member=$(json out '["execution_id"]')
expect 0 submit other --lane f
expect 0 call add_execution_to_flow flow_id=$flow "execution_id=$member"
expect 0 cancel --flow $flow --yes
equal "$(lines out)" 1 'cancelled members'
has out "$member"

unset FF_URL
start_server --store-url "sqlite:$work/served.db"
FF_URL=http://127.0.0.1:$port
export FF_URL
bulk

# many share commits, and are told of in the order they were given
batches() {
  "$FF" call engine_stats >out || fail 'call engine_stats'
  json out '["stats"]["batches"]'
}
python3 -c 'import json
print(json.dumps({"items": [{"lane_id": "many", "execution_kind": "k", "namespace": "n"}] * 400}))' >items
expect 0 call create_executions "$(cat items)"
"$FF" list --lane many --all -o jsonl | python3 -c 'import json,sys
for line in sys.stdin: print(json.loads(line)["execution_id"])' >ids
equal "$(lines ids)" 400 'executions in the lane many'
before=$(batches)
expect 0 cancel --stdin --yes <ids
has err '400 of 400 cancelled'
equal "$(sed 's/  cancelled//' out)" "$(plain "$(cat ids)")" 'the order of the IDs'
took=$(($(batches) - before))
[ "$took" -lt 200 ] || fail "400 were cancelled in $took commits"

for shell in bash zsh fish; do
  expect 0 completion $shell
  has out priority
  has out dry-run
  has out older
done
echo ok
