/*
 * Reads the engine's clock and store time (src/store/time.h) without calling the store, and converts
 * the times in arguments and results.
 */
#include "engine/common/clock.h"

#include "engine/common/due.h"
#include "store/calls.h"

int64_t engine_now(const struct engine *e) {
  return e->options.manual ? e->step_now : clock_monotonic_us() / 1000;
}

int64_t store_now(const struct engine *e) {
  const struct store_time *t = &e->store->time;
  if (t->given) return e->options.open.clock_ms(e->options.open.clock_user);
  if (e->options.manual && !t->boot_ms) return e->step_now;
  return store_time_at(t, store_boot_ms(e->store));
}

int64_t store_clock_ahead(const struct engine *e) {
  const struct store_time *t = &(e->viewed_home ? e->viewed_home : e)->store->time;
  return t->given ? 0 : store_time_ahead(t);
}

bool time_stepped(const struct engine *e) {
  int64_t step = atomic_load(&e->store->time.step_time);
  return step && step != atomic_load(&e->due->saved_step);
}

void time_args_move(const struct engine *e, enum op_id op, void *args) {
  int64_t ahead = store_clock_ahead(e);
  if (ahead) values_move_times(op_infos[op].args, args, -ahead);
}

void time_result(const struct engine *e, enum op_id op, void *result) {
  int64_t ahead = store_clock_ahead(e);
  if (ahead) values_move_times(op_infos[op].result, result, ahead);
}

void *time_args(const struct engine *e, enum op_id op, const void *args,
                struct ff_memory **memory) {
  if (!store_clock_ahead(e)) return NULL;
  void *moved = heap_alloc(op_infos[op].args_size);
  values_deep_copy(op_infos[op].args, args, moved, memory);
  time_args_move(e, op, moved);
  return moved;
}
