#!/bin/sh
# tool/check-layers rejects every way in which a layer or a folder of src/op or src/engine could depend on one above
# it, and in which the core could depend on the folders trait and rest.
. "${SOURCE_DIR:?}/test/e2e/lib.inc"
mkdir tool
cp -R "$SOURCE_DIR/src" "$SOURCE_DIR/include" .
sed 's/^    "program": \[\],/    "program": ["daemon"],/' "$SOURCE_DIR/tool/check-layers" >tool/check-layers

echo '#include "server/server.h"' >src/api/planted.c
echo 'void f(void) { ff_open(0, 0, 0, 0); }' >src/server/planted.c
echo 'void planted_submit(void) { ff_submit_async(0, 0, 0, 0, 0); }' >src/engine/common/planted.c
echo 'void *address = ff_clear;' >src/wire/planted.c
echo 'void engine_close(void *);' >src/store/planted.c
echo 'extern unsigned api_forks;' >src/client/planted.c
echo '#define CALL(op) ff_##op(0, 0, 0, 0)' >src/record/planted.c
cat >src/op/planted.c <<'END'
/* None of these is a use of ff_close(). */
static void engine_close(struct ff_call *call) { call->ff_close("ff_close()"); }
END
cat >src/engine/common/planted_core.c <<'END'
#include "op/trait/grants/grant.h"
void *planted_code = &op_code_claim_execution, *planted_function = cascade_completion_run;
void planted_step(void) { run_step(0, OP_renew_lease, 0, 0, 0); }
bool is_no_call(int op) { return op == OP_fail_execution; }
END
echo 'void f(void) { ff_claim_for_worker_async(0, 0, 0, 0, 0); }' >src/worker/planted_core.c
echo 'bool planted_shards(struct op_config *c) { return c->shard_count; }' >src/engine/common/planted_shards.c
echo '#include "wire/rest/events.h"' >>src/server/request.c
echo '#include "op/flow/flow.h"' >src/op/execution/planted.c
echo 'static void f(void) { run_create(0, 0, 0, 0); hook_run_ended(0, 0, 0); }' >src/op/step/planted.c
echo 'static void f(void) { hook_run_ended(0, 0, 0); }' >src/op/flow/planted.c
echo 'void unused_hook(void);' >>src/op/hooks.h
mkdir src/op/unlisted
touch src/op/unlisted/planted.c src/engine/unlisted.c
echo 'static void *function = duties_run;' >src/engine/executor/planted.c
echo 'static inline void g(void) { engine_start(0); }' >src/engine/common/planted.h
echo '#include "engine/background/scan.h"' >src/engine/composite/planted.c
for size in 20 21; do
  for i in $(seq $size); do
    echo "void ring${size}_$i(void) { ring${size}_$((i % size + 1))(); }" >"src/engine/search/ring${size}_$i.c"
  done
done

python3 tool/check-layers >out 2>err && fail 'the planted dependencies were accepted'
equal "$(LC_ALL=C sort err)" 'LAYERS: daemon depends on itself
LAYERS: program depends on itself
src/api/planted.c:1: api must not include server/server.h
src/client/planted.c: client must not use api_forks, which is defined in api
src/engine/common/planted.c: engine must not use ff_submit_async, which is defined in api
src/engine/common/planted.h: must not use engine_start of src/engine/engine.c, which is higher in ENGINE_ORDER
src/engine/common/planted_core.c: must not use cascade_completion_run of src/engine/trait/repair.c, which is higher in ENGINE_ORDER
src/engine/common/planted_core.c: must not use run_step of src/engine/executor/internal.c, which is higher in ENGINE_ORDER
src/engine/common/planted_core.c: the core must not call renew_lease, which is an operation of the trait
src/engine/common/planted_core.c: the core must not include op/trait/grants/grant.h
src/engine/common/planted_core.c: the core must not use cascade_completion_run, which is outside the core
src/engine/common/planted_core.c: the core must not use op_code_claim_execution, which is outside the core
src/engine/common/planted_shards.c: must not know about shards unless it is listed in SHARD_AWARE
src/engine/composite/planted.c: must not include engine/background/scan.h, which is higher in ENGINE_ORDER
src/engine/executor/planted.c: must not use duties_run of src/engine/background/duties.c, which is higher in ENGINE_ORDER
src/engine/search/ring21_1.c: is in a cycle of 21 files, but the limit is 20
src/engine/unlisted.c: must both exist and be listed in ENGINE_ORDER
src/op/execution/planted.c: must not include op/flow/flow.h, which is higher in OP_ORDER
src/op/flow/planted.c: must not use hook_run_ended of src/op/hooks/end.c, which is higher in OP_ORDER
src/op/hooks.h: no lower folder calls unused_hook; declare it in the header of its feature
src/op/step/planted.c: must not use run_create of src/op/create/run_create.c, which is higher in OP_ORDER
src/op/unlisted: must both exist and be listed in OP_ORDER
src/record/planted.c: record must not use ff_##, which is defined in api
src/server/planted.c: server must not use ff_open, which is defined in open
src/server/request.c: the core must not include wire/rest/events.h
src/store/planted.c: store must not use engine_close, which is defined in engine
src/wire/planted.c: wire must not use ff_clear, which is defined in api
src/worker/planted_core.c: the core must not call claim_for_worker, which is an operation of the trait'
