#!/bin/sh
# Which store a command uses when none is named: the one served here, else this directory's own, else the default file.
. "$SOURCE_DIR/test/e2e/lib.inc"
unset FF_DATA_DIR XDG_STATE_HOME
HOME="$work/home of ann"
mkdir -p "$HOME" one two
own=sqlite:.flowfabric/flowfabric.db
usual="$HOME/.local/state/flowfabric/flowfabric.db"

# ---- without a store here, any directory uses the default file; a failed lookup names the store ----
cd one || exit 1
expect 5 list
has err "$usual"
expect 0 submit first
first=$(cat out)
cd ../two || exit 1
expect 0 get "$first"
expect 0 list --kind none
has err "no matching runs in sqlite:$usual"
expect 0 -q list --kind none
equal "$(cat err)" '' 'notes of -q'

# ---- commands find the store of `ff run` without a flag, and mention the other store in a form to copy ----
echo 'echo hi' >jobs.txt
expect 0 run jobs.txt
expect 0 list
has out completed
hasnt out first
equal "$(lines err)" 1 'notes'
has err "using this directory's store, $own"
sed -n 's/.*in use: ff //p' err >copied
eval "'$FF' $(cat copied)" >out 2>err || fail "not to be copied: $(cat copied)"
has out "$first"
expect 0 submit second
second=$(cat out)
expect 0 list --url "$own"
has out "$second"
expect 0 get "$first" # an ID is looked up in every store
expect 3 get '{fp:7}:550e8400-e29b-41d4-a716-446655440000'
has err "$own"
has err "$usual"
(
  export FF_DATA_DIR=.flowfabric # one file, not two
  expect 0 list
  equal "$(cat err)" '' 'notes'
) || exit 1
cd ../one || exit 1
expect 3 get "$second"

# ---- a wait reports that no worker is running, and ends with a worker that names no store either ----
"$FF" submit greet --lane mail --wait >waited 2>wait.err &
waiter=$!
ids="$ids $waiter"
until_true 20 grep -q 'no worker is serving queue mail' wait.err || fail "nothing is said: $(cat wait.err)"
has wait.err 'ff work mail -- COMMAND'
"$FF" work mail -- echo sent >/dev/null 2>&1 &
worker=$!
ids="$ids $worker"
wait $waiter || fail "the wait failed: $(cat wait.err)"
equal "$(cat waited)" sent
kill $worker
wait $worker

# ---- the store that `ff dev` serves here comes first, even in memory; a killed `ff dev` is ignored ----
cd ../two || exit 1
: >said # clear the previous output
"$FF" dev --memory --port 0 >said 2>noted &
dev=$!
ids="$ids $dev"
until_true 60 grep -q 'demo flow finished' said || fail "no server: $(cat noted)"
export FF_API_TOKEN=of-another-server
expect 0 submit greet --lane demo -p Ada --wait
equal "$(cat out)" 'hello Ada'
unset FF_API_TOKEN
expect 0 list --kind ff-run
has err 'no matching runs in http://127.0.0.1:'
expect 0 list --run jobs.txt # a job file's lines stay where they ran
has out completed
kill -KILL $dev
wait $dev 2>/dev/null
[ -s .flowfabric/served ] || fail 'it has left nothing'
expect 0 list
has out "$second"

# ---- while ff dev serves another store, a list names the command that shows this directory's finished runs ----
mkdir ../four
cd ../four || exit 1
echo 'echo hi' >jobs.txt
for other in --memory --file=my.db; do
  : >said # clear the previous output
  "$FF" dev "$other" --no-demo --port 0 >said 2>noted &
  dev=$!
  ids="$ids $dev"
  until_true 60 grep -q 'FlowFabric is at' said || fail "no server: $(cat noted)"
  expect 0 run jobs.txt
  expect 0 list
  has err 'using the store served by ff dev'
  has err "other stores are in use: ff list --url $own and"
  expect 0 flow list
  has err "other stores are in use: ff list --url $own and"
  expect 0 list --url "$own"
  has out completed
  expect 0 submit any
  hasnt err "$own"
  kill $dev
  wait $dev
done
cd ../two || exit 1

# ---- a job file runs concurrently with ff dev, and continues without it ----
: >said # clear the previous output
"$FF" dev --no-demo --port 0 >said 2>noted &
dev=$!
ids="$ids $dev"
until_true 60 grep -q 'FlowFabric is at' said || fail "no server: $(cat noted)"
echo 'echo more' >>jobs.txt
expect 0 run jobs.txt
has out '2 completed, 0 failed, 1 finished earlier'
expect 0 list
has out "$second"
kill $dev
wait $dev
expect 0 run jobs.txt
has out '2 finished earlier'

# ---- commands in another directory mention the store that ff dev serves ----
mkdir -p ../five/inner ../six
cd ../five || exit 1
for store in --memory --file=my.db; do
  : >said # clear the previous output
  "$FF" dev "$store" --port 0 >said 2>noted &
  dev=$!
  ids="$ids $dev"
  until_true 60 grep -q 'demo flow finished' said || fail "no server: $(cat noted)"
  cd ../six || exit 1
  expect 0 list
  has err 'using the default store'
  sed -n 's/.*in use: ff //p' err >copied
  eval "'$FF' $(cat copied)" >out 2>err || fail "not to be copied: $(cat copied)"
  has out completed
  id=$(grep -oE '[0-9]+\.[0-9a-f-]{36}' out | head -n 1)
  expect 3 get "$id"
  has err 'other stores are in use'
  expect 0 submit any
  has err 'other stores are in use'
  cd ../five || exit 1
  kill $dev
  wait $dev
  equal "$(find "$HOME" -name 'served*')" '' 'what ff dev left'
done

# ---- below a directory with a store of its own ----
expect 0 run ../two/jobs.txt --url sqlite:.flowfabric/flowfabric.db
cd inner || exit 1
expect 0 list
has err "ff list --url sqlite:$work/five/.flowfabric/flowfabric.db"
cd ../../two || exit 1

# ---- directories that cannot have a store, users without a home ----
(
  unset HOME
  mkdir ../three
  cd ../three || exit 1
  "$FF" submit third >../out 2>../err || fail 'no place without HOME'
  "$FF" list >../out 2>../err || fail 'not found again'
  has ../out third
) || exit 1
if [ "$(id -u)" = 0 ] && command -v setpriv >/dev/null; then
  mkdir ../closed ../bob
  cp jobs.txt ../closed
  chmod 755 "$work" ../closed
  chown 65534 ../bob
  cd ../closed || exit 1
  as_bob() { HOME=$work/bob setpriv --reuid 65534 --regid 65534 --clear-groups "$FF" "$@" >"$work/out" 2>"$work/err"; }
  if as_bob version; then
    as_bob run jobs.txt || fail 'no run in a directory that can only be read'
    as_bob list || fail 'its lines are not found'
    has ../out completed
    cd ../two || exit 1 # ann's
    chmod 755 . .flowfabric
    chmod 644 .flowfabric/*
    as_bob submit bobs || fail "in somebody else's directory"
    as_bob list --kind bobs || fail "in somebody else's directory"
    has ../out bobs
  fi
fi
# ---- a relative state directory: readers and writers use the same store ----
mkdir "$work/relative" && cd "$work/relative" || exit 1
XDG_STATE_HOME=state "$FF" submit job >id 2>../err || fail 'not submitted'
XDG_STATE_HOME=state "$FF" list >../out 2>../err || fail 'no list'
has ../out "$(cat id)"
echo 'which_store: ok'
