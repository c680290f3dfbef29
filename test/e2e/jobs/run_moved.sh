#!/bin/sh
# Completed lines don't run again, wherever a job file is run from and wherever its directory is moved.
. "$(dirname "$0")/../lib.inc"

log=$work/log
mkdir -p one/jobs two
echo "echo jobs >>$log" >one/jobs/jobs.txt
printf 'steps:\n  a: {run: "echo flow >>%s"}\n' "$log" >one/flow.yaml
# begin DIRECTORY: runs both files there, and can be repeated.
begin() {
  cd "$work/$1" || exit 1
  expect 0 run jobs/jobs.txt
  expect 0 flow run flow.yaml
  equal "$(cat "$log")" 'jobs
flow' "what ran in $1"
}
begin one
equal "$(cat .flowfabric/origin)" "$work/one"
cd jobs || exit 1
expect 0 run jobs.txt
has out '1 finished earlier'
cd "$work/two" || exit 1
expect 0 run ../one/jobs/jobs.txt
expect 0 flow run ../one/flow.yaml
expect 0 list --run ../one/jobs/jobs.txt -o jsonl
equal "$(lines out)" 1
[ ! -e .flowfabric ] || fail 'a store of its own for a file that has one'
mv "$work/one" "$work/moved"
cp -r "$work/moved" "$work/copied"
begin moved
begin copied
cd "$work/copied" || exit 1
expect 0 list --run jobs/jobs.txt -o jsonl
equal "$(lines out)" 1

# an older release didn't save the directory's path, so it is derived from the keys of the lines
cd "$work" || exit 1
rm copied/.flowfabric/origin
mv copied old
begin old
equal "$(cat .flowfabric/origin)" "$work/one"
rm .flowfabric/origin # and after kill -9
echo "echo killed >>$log; until test -e $work/go; do sleep 0.05; done" >later.txt
"$FF" run later.txt >run.out 2>run.err &
runner=$!
ids=$runner
until_true 60 grep -q killed "$log" || fail "later.txt does not run: $(cat run.err)"
kill -9 $runner
wait $runner 2>/dev/null
touch "$work/go"
rm .flowfabric/origin
mv "$work/old" "$work/older"
cd "$work/older" || exit 1
expect 0 run later.txt
equal "$(grep -c killed "$log")" 2 'begun, and taken over'
expect 0 run later.txt
has out '1 finished earlier'

# a file beside the directory that has the store: they move together
mkdir -p "$work/both/inner"
cd "$work/both/inner" || exit 1
echo "echo beside >>$log" >../beside.txt
expect 0 run ../beside.txt
mv "$work/both" "$work/gone"
cd "$work/gone/inner" || exit 1
expect 0 run ../beside.txt
has out '1 finished earlier'
mv ../beside.txt ../renamed.txt # counts as a new file, which is reported regardless of the options
expect 0 -q run ../renamed.txt
has err 'already ran from another path'

# a store that several directories share keeps identical files separate, and renaming one prints a note
cd "$work" || exit 1
mkdir a b
echo "echo shared >>$log" | tee a/jobs.txt >b/jobs.txt
expect 0 run a/jobs.txt --url sqlite:shared.db
hasnt err 'another path'
expect 0 run b/jobs.txt --url sqlite:shared.db
has err 'already ran from another path'
equal "$(grep -c shared "$log")" 2
expect 0 run b/jobs.txt --url sqlite:shared.db
hasnt err 'another path'
equal "$(grep -c shared "$log")" 2

# a file that was first run from a directory beside its own
mkdir p q r
echo "echo far >>$log" >p/far.txt
for from in q p r; do
  cd "$work/$from" || exit 1
  expect 0 run ../p/far.txt
done
equal "$(grep -c far "$log")" 1
