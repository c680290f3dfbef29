#!/bin/sh
# What a look reads follows what it shows, not what is stored: the rows that SQLite hands out are counted, in a store and in one with
# four times as much.
. "$(dirname "$0")/../lib.inc"
command -v cc >/dev/null || exit 77
cat >rows.c <<'C'
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
static atomic_long rows;
int sqlite3_step(void *statement) {
  static int (*real)(void *);
  if (!real) real = (int (*)(void *))dlsym(RTLD_NEXT, "sqlite3_step");
  int rc = real(statement);
  rows += rc == 100;
  return rc;
}
__attribute__((destructor)) static void tell(void) {
  const char *name = getenv("ROWS");
  FILE *f = name && rows ? fopen(name, "w") : NULL;
  if (f) fprintf(f, "%ld\n", rows), fclose(f);
}
C
cc -shared -fPIC -o rows.so rows.c -ldl || fail 'rows.c does not compile'

# rows ARGS…: how many ff reads from $url.
rows() {
  rm -f count
  ROWS=$work/count LD_PRELOAD="$work/rows.so ${LD_PRELOAD:-}" ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 \
    "$FF" --url "$url?pool=1" "$@" >out 2>err || fail "ff $*"
  cat count
}

# fill N: so many hundred executions that wait, and a flow with as many members, two of which are joined.
fill() {
  url=sqlite:$1.db
  python3 - "$1" <<'PY'
import json, sys
work = {"lane_id": "images", "execution_kind": "resize"}
n = 100 * int(sys.argv[1])
json.dump({"items": [work] * n}, open("waiting.json", "w"))
json.dump({"flow_id": "018bcfe5-7b88-7000-800f-34e65c2b3150", "flow_kind": "wide", "namespace": "default",
           "members": [dict(work, name=str(i), lane_id="steps") for i in range(n)],
           "edges": [{"upstream": "0", "downstream": "1"}]}, open("flow.json", "w"))
PY
  expect 0 --url "$url" submit resize --lane images # the first: ff why counts what is ahead
  id=$(cat out)
  expect 0 --url "$url" call create_executions - <waiting.json
  expect 0 --url "$url" call create_flow_graph - <flow.json
  for look in "get $id" "why $id" 'list --limit 20' 'list --lane images --limit 20' 'list --state waiting --limit 20' \
    'list --state failed' 'list --state active,delayed' 'list --state suspended' 'list --kind mail' 'list --tag a=b' \
    'flow list' "flow members $flow --limit 20" "flow edges $flow" "lanes -o json" leases doctor; do
    # shellcheck disable=SC2086
    echo "$(rows $look) ${look%% \{*}"
  done
}

flow=018bcfe5-7b88-7000-800f-34e65c2b3150
fill 2 >few
fill 8 >many
# Each connection reads about 255 rows of SQLite's schema, and pool=1 limits how many are opened.
paste -d ' ' few many | awk '{ if ($1 + 300 < $(NF / 2 + 1)) { print "reads more of a larger store:", $0; bad = 1 } } END { exit bad }' >growing ||
  fail "$(cat growing)"
# the counting works: what shows all members reads them
[ "$(rows flow show $flow)" -gt 800 ] || fail 'flow show reads less than it shows'
echo ok
