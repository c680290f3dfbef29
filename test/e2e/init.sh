#!/bin/sh
# ff init c: the worker is the program of the C guide, builds without a warning, and works; nothing is ever written over.
. "$SOURCE_DIR/test/e2e/lib.inc"
build=$(cd "$(dirname "$FF")" && pwd)
cached() { sed -n "s/^$1:[A-Z]*=//p" "$build/CMakeCache.txt"; }

expect 0 init c hello
equal "$(cat out)" 'hello/worker.c
hello/Makefile
hello/README.md'
has err 'cd hello && make && ./worker'
awk '/^```c$/ { on = 1; next } on && /^```/ { exit } on' "$SOURCE_DIR/doc/guides/embedding-in-c.md" >guide.c
cmp guide.c hello/worker.c || fail 'worker.c differs from the guide'

# ---- the library of this build as pkg-config would show it, with what it was instrumented with ----
flags=
[ -z "$(cached FF_SANITIZE)" ] || flags=-fsanitize=$(cached FF_SANITIZE)
[ "$(cached FF_COVERAGE)" != ON ] || flags="$flags --coverage"
cat >flowfabric.pc <<PC
Name: flowfabric
Description: the build tree
Version: 0
Cflags: -I$SOURCE_DIR/include
Libs: $build/libflowfabric.a -lsqlite3 -lnettle -lm
PC
PKG_CONFIG_PATH=$work make -C hello CC="$(cached CMAKE_C_COMPILER)" CFLAGS="-Wall -Wextra -Werror $flags" >out 2>err ||
  fail 'it does not build'

# ---- it works ----
start_server --store-url "sqlite:$work/a.db"
export FF_URL="http://127.0.0.1:$port"
hello/worker >said 2>&1 &
ids="$ids $!"
expect 0 submit order visa --key order-1
expect 0 send order-1 ship yes
expect 0 wait order-1 --timeout 60s
expect 0 result order-1
equal "$(cat out)" receipt-1
expect 0 submit order visa --key order-2
expect 0 send order-2 ship no
until_true 60 grep -q 'refunding receipt-1' said || fail 'no refund'
FF_URL=http://127.0.0.1:1 hello/worker >out 2>err && fail 'it works without a server'
has err transport

# ---- the guide's other examples, in a copy of that worker ----
awk '/^```c$/ { on = ++blocks > 1; next } /^```/ { on = 0 } on' "$SOURCE_DIR/doc/guides/embedding-in-c.md" >examples.c
cat >>examples.c <<'C'
static int pack(struct ff_job *job, void *user) {
  (void)user;
  ff_job_result(job, ff_job_task(job)->input_payload);
  return 0;
}
static int buy(struct ff_job *job, void *user) {
  struct ff_error error;
  (void)user;
  return place_order(ff_job_engine(job), "order-1", &error);
}
C
tasks=$(printf 'ff_runtime_task(runtime, FF_TASK(.name = "%s", .run = %s), \\&error) || ' pack_all pack_all pack pack buy buy)
cp -r hello more
{
  sed '/^int main/,$d' guide.c
  cat examples.c
  sed -n '/^int main/,$p' guide.c | sed "s/ff_runtime_task(/$tasks&/"
} >more/worker.c
PKG_CONFIG_PATH=$work make -B -C more CC="$(cached CMAKE_C_COMPILER)" CFLAGS="-Wall -Wextra -Werror $flags" >out 2>err ||
  fail 'the examples do not build'
more/worker >more.log 2>&1 &
ids="$ids $!"
until_true 60 sh -c '"$0" tasks | grep -q pack_all' "$FF" || fail 'the tasks were not registered'
expect 0 submit pack_all --key parcel-1
expect 0 wait parcel-1 --timeout 120s
expect 0 list --task pack --status completed -o jsonl
equal "$(wc -l <out)" 3 'completed children'
expect 0 submit buy
until_true 120 grep -q 'paid with receipt-1' more.log || fail "the key from C did not find the order of 'ff submit'"

# ---- a second worker joins the owner of a SQLite file, and takes the file over ----
FF_URL=sqlite:b.db hello/worker >first 2>&1 &
owner=$!
ids="$ids $owner"
until_true 60 grep -qs 'waiting for orders' first || fail 'the first worker did not start'
FF_URL=sqlite:b.db hello/worker >second 2>&1 &
ids="$ids $!"
until_true 60 grep -qs 'waiting for orders' second || fail 'the second worker did not join'
kill "$owner"
wait "$owner" || true
FF_URL=sqlite:b.db expect 0 submit order visa --key order-3
until_true 60 grep -q 'charging' second || fail 'the second worker did not take over'

# ---- nothing is written over ----
echo mine >hello/worker.c
expect 1 init c hello
has err 'hello/worker.c already exists'
equal "$(cat hello/worker.c)" mine
mkdir other
ln -s nowhere other/README.md
expect 1 init c other
equal "$(ls other)" README.md
expect 5 init c no/such/folder
expect 2 init
expect 2 init cobol
expect 0 init python shop
equal "$(cat out)" shop/shop.py
has err 'cd shop && python3 shop.py'
expect 1 init python shop
expect 0 init typescript shop
equal "$(cat out)" shop/shop.mts
has err 'cd shop && node shop.mts'
expect 2 init c a b
(cd other && rm README.md && "$FF" init c -q) >out || fail 'not in this folder'
[ -s other/worker.c ] || fail 'no worker.c'
echo "init: ok"
