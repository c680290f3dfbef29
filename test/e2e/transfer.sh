#!/bin/sh
# backup, restore and move: a deployment into a file, out of it and to another store.
. "$(dirname "$0")/lib.inc"

for n in 1 2 3; do expect 0 submit job --url sqlite:a.db --payload "$n"; done
# steps, one of them with a result too large for its row
expect 0 submit job --url sqlite:a.db --lane stepped
stepped=$(cat out)
claimed=$("$FF" call claim_task lane_ids=stepped worker_id=w worker_instance_id=w lease_ttl_ms=60000 --url sqlite:a.db)
printf '%s' "$claimed" >claimed.json
python3 - <<'PY'
import base64, json
handle = json.load(open("claimed.json"))["task"]["handle"]
large = base64.b64encode(b"x" * 100000).decode()
json.dump({"handle": handle, "name": "small", "result": "b25l"}, open("small.json", "w"))
json.dump({"handle": handle, "name": "large", "result": large}, open("large.json", "w"))
json.dump({"handle": handle, "name": "rest", "wait_ms": 86400000}, open("rest.json", "w"))
PY
for step in small large; do expect 0 call save_step --url sqlite:a.db - <$step.json; done
expect 0 call await_step --url sqlite:a.db - <rest.json
steps() {
  expect 0 steps "$stepped" --url "$1" -o json
  cp out steps.json
  expect 0 call read_step "execution_id=$stepped" name=large --url "$1"
  cat steps.json out
}
steps sqlite:a.db >steps_before
has steps_before eHh4eHh4
has_steps() { steps "$1" >steps_after && cmp steps_before steps_after || fail "$1 has other steps"; }

expect 0 list --url sqlite:a.db -o jsonl
sort out >before

# the file anew
expect 0 compact --url sqlite:a.db
has out 'MiB (was'
expect 2 compact --url sqlite::memory:
expect 5 compact --url sqlite:nowhere.db
[ ! -e nowhere.db ] || fail 'a file to compact was made'
expect 0 list --url sqlite:a.db -o jsonl
sort out >after
cmp before after || fail 'compact changes what is there'

# a file of pages, and a portable one
expect 0 backup --url sqlite:a.db pages.db
has out 'a SQLite database'
equal "$(stat -c %a pages.db)" 600
expect 2 backup --url sqlite:a.db pages.db
has err 'already exists'
expect 0 backup --url sqlite:a.db --force pages.db
expect 0 backup --url sqlite:a.db --portable -o json portable
is_json out
equal "$(json out '["by_pages"]')" False
expect 5 backup --url sqlite:nowhere/a.db --force nofile
[ ! -e nofile ] || fail 'a file without a store'
expect 2 backup
for file in pages.db portable; do
  expect 0 restore --url "sqlite:from-$file" "$file"
  has out '; complete'
  expect 0 list --url "sqlite:from-$file" -o jsonl
  sort out >after
  cmp before after || fail "$file brings back something else"
  has_steps "sqlite:from-$file"
  expect 2 restore --url "sqlite:from-$file" "$file"
  has err 'is not empty'
done
head -c 700 portable >half
expect 1 restore --url sqlite:half.db half
has err 'is corrupt at offset'
expect 0 restore --url sqlite:half.db portable
expect 2 restore --url sqlite:none.db nofile
has err 'cannot open nofile'

# a server is not the store; a look at the target does not spoil it
for verb in 'backup file' 'restore portable' 'export id file' 'import file'; do
  expect 2 --url http://127.0.0.1:1 $verb
  has err 'cannot be copied through a server'
done
expect 0 call prepare --url sqlite:b.db

# move
expect 2 move sqlite:a.db sqlite:b.db
has err '--yes'
start_server --store-url sqlite:busy.db
expect 5 --yes move sqlite:busy.db sqlite:b.db
has err 'sqlite:busy.db is in use; stop all workers and servers'
if grep -q 'mode=ro\|hint' err; then fail "advice for readers: $(cat err)"; fi
kill "$server"
wait "$server"
expect 0 --yes move sqlite:a.db sqlite:b.db
has out 'all verified'
expect 0 list --url sqlite:b.db -o jsonl
sort out >after
cmp before after || fail 'moved something else'
has_steps sqlite:b.db
expect 0 export --url sqlite:b.db "$stepped" stepped.jsonl
expect 0 import --url sqlite:stepped.db stepped.jsonl
has_steps sqlite:stepped.db
expect 2 list --url sqlite:a.db
has err "this store has moved; use sqlite:$(pwd -P)/b.db instead"
expect 2 --yes move sqlite:a.db sqlite:c.db
expect 2 move --cancel sqlite:a.db sqlite:c.db
has err 'a finished move cannot be cancelled'
expect 0 submit job --url sqlite:b.db --payload 4
expect 0 --yes move sqlite:mistyped.db sqlite:unused.db
has err 'no records were copied'

# one execution, and a flow with its members, as text and back as they were
cat >flow.yaml <<'FLOW'
steps:
  one: {run: "echo of one"}
  bad: {run: "exit 65", needs: one}
FLOW
expect 1 flow run flow.yaml --url sqlite:f.db
flow=$("$FF" flow list --url sqlite:f.db -o jsonl | cut -d '"' -f 4)
expect 0 export --url sqlite:f.db "$flow" flow.jsonl
equal "$(stat -c %a flow.jsonl)" 600
is_jsonl flow.jsonl
expect 2 export --url sqlite:f.db "$flow" flow.jsonl
has err 'already exists'
expect 0 import --url sqlite:g.db flow.jsonl -o json
equal "$(json out '["records"]')" $(($(lines flow.jsonl) - 2))
shown() { "$FF" list --url "$1" -o jsonl; "$FF" flow describe "$flow" --url "$1"; "$FF" flow edges "$flow" --url "$1"; }
members=$("$FF" list --url sqlite:f.db -o jsonl | cut -d '"' -f 4)
case $members in '{fp:'*) ;; *) fail "no runs to compare: $members" ;; esac
for verb in get attempts result tail events; do
  for id in $members; do
    "$FF" $verb "$id" --url sqlite:f.db -o json >was 2>&1
    "$FF" $verb "$id" --url sqlite:g.db -o json >is 2>&1
    sed -i 's/"cursor":"[^"]*"//; s/"event_id":[0-9]*//' was is
    cmp was is || fail "$verb of an import differs: $(head -c 600 is), was $(head -c 600 was)"
  done
done
equal "$(shown sqlite:g.db)" "$(shown sqlite:f.db)" 'the flow of an import'
expect 2 import --url sqlite:g.db flow.jsonl
has err 'already contains some of the records in flow.jsonl'
head -n 5 flow.jsonl >half.jsonl
expect 1 import --url sqlite:h.db half.jsonl
has err 'corrupt at line 5: the file is truncated'
sed 's/"partition":/"partition_of_tomorrow":/' flow.jsonl >new.jsonl
expect 5 import --url sqlite:h.db new.jsonl
has err 'written by a newer version'
sed 's/"num_flow_partitions","value":"256"/"num_flow_partitions","value":"8"/' flow.jsonl >other.jsonl
expect 2 import --url sqlite:g.db other.jsonl
has err 'has a different num_flow_partitions'
expect 2 import --url sqlite:h.db flow.yaml
has err 'was not written by `ff export`'
expect 3 export --url sqlite:f.db 11111111-1111-4111-8111-111111111111 none
expect 3 export --url sqlite:f.db '{fp:1}:11111111-1111-4111-8111-111111111111' none
expect 3 export --url sqlite:f.db nonsense none
[ ! -e none ] || fail 'a file of nothing'

# without --url it is the store of ff run here, as for the verbs that read
printf 'echo hi\n' >hello
expect 0 run hello
expect 0 list --url sqlite:.flowfabric/flowfabric.db -o jsonl --limit 1
expect 0 export "$(cut -d '"' -f 4 out)" hello.jsonl
expect 0 submit report --key report-1
expect 0 export report-1 report.jsonl
has report.jsonl report-1
expect 0 backup hello.db
has err "this directory's store"

# an engine at work is noticed; a backup by pages needs no rest
printf 'sleep 600\n' >jobs
"$FF" run --url sqlite:b.db jobs >/dev/null 2>&1 &
ids=$!
until_true 60 test -s b.db-redo0 || fail 'ff run does not own the file'
expect 0 backup --url sqlite:b.db live.db
expect 5 backup --url sqlite:b.db --portable live
expect 0 list --url sqlite:b.db --limit 1 -o jsonl
expect 0 export --url sqlite:b.db "$(cut -d '"' -f 4 out)" live.jsonl
expect 5 import --url sqlite:b.db live.jsonl
expect 5 --yes move sqlite:b.db sqlite:c.db
[ ! -e live ] || fail 'a file of a refused backup'

# a copy of the database file alone is no copy; one of all its files is, and so is the file of a store that was closed
copied() { cp b.db alone.db && ! "$FF" list --url sqlite:alone.db >out 2>err; }
until_true 10 copied || fail 'an old state passes for the store'
has err 'to make copies'
expect 5 list --url 'sqlite:alone.db?mode=ro'
expect 1 restore --url sqlite:from-alone.db alone.db
: >alone.db-redo0
for _ in 1 2; do expect 0 list --url sqlite:alone.db; done
for file in b.db b.db-wal b.db-redo0 b.db-redo1; do cp $file "all${file#b}"; done
expect 0 list --url sqlite:all.db
hasnt err 'was copied'
cp b.db half.db
cp b.db-wal half.db-wal
expect 0 list --url sqlite:half.db
has err 'without its redo log'
expect 0 list --url sqlite:half.db
hasnt err 'was copied'
expect 0 list --url sqlite:live.db

# a refused source leaves the target as it was: a store in use, another program's database, damage on two levels
python3 - <<'PYTHON'
import sqlite3

other = sqlite3.connect("other.db")
other.execute("CREATE TABLE t(a)")
other.close()
whole = sqlite3.connect("pages.db")
(root,) = whole.execute("SELECT rootpage FROM sqlite_schema WHERE name = 'execution'").fetchone()
(size,) = whole.execute("PRAGMA page_size").fetchone()
whole.close()
pages = open("pages.db", "rb").read()
open("short.db", "wb").write(pages[: len(pages) // 2])
open("hole.db", "wb").write(pages[: (root - 1) * size] + bytes(size) + pages[root * size :])
PYTHON
expect 0 call prepare --url sqlite:prepared.db
for source in '5 b.db' '2 other.db' '1 short.db' '1 hole.db'; do
  expect ${source% *} restore --url "sqlite:to-${source#* }" ${source#* }
  expect 0 restore --url "sqlite:to-${source#* }" pages.db
  expect ${source% *} restore --url sqlite:prepared.db ${source#* }
  expect 0 list --url sqlite:prepared.db
done
expect 0 restore --url sqlite:prepared.db pages.db

# the files of a store in use are nobody's target, whatever they are called; the store is in another process here
ln b.db another-name
for file in b.db another-name b.db-wal b.db-redo0 b.db-journal; do
  expect 2 backup --url sqlite:a.db --force $file
  has err 'choose another'
done
expect 0 list --url sqlite:f.db --state completed -o jsonl
expect 2 result --url sqlite:f.db "$(cut -d '"' -f 4 out)" --out f.db
has err 'is a database that is in use'
expect 5 list --url sqlite:another-name
has err 'in use under another name'
"$FF" list --url sqlite:b.db >>b.db 2>err
equal $? 2 'with the store as standard output'
