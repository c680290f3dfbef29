/*
 * The charge command. A charge is a step named "charge UNIT" whose result is the total so far, which is also how SDKs
 * without the worker protocol store it.
 *
 * execution.charge_totals caches the totals, so that a charge doesn't read all earlier ones. Any other operation that
 * saves or deletes a charge clears the cache.
 */
#include "op/command/command.h"
#include "op/task/task.h"

enum {
  UNIT_MAX_BYTES = FF_STEP_NAME_MAX - (sizeof STEP_CHARGE_PREFIX - 1),
  CACHED_UNITS_MAX = 16,
  CHARGES_EXPECTED = 16
};

static enum ff_rc check(struct command_check *k) {
  const struct command *a = k->args;
  struct ff_save_step_args *save = ARENA_NEW(k->arena, struct ff_save_step_args);
  if (!text_nonempty(a->charge.unit))
    return error_field(k->e, FF_CODE_invalid_input, "unit", "must not be empty");
  TRY(text_check(a->charge.unit, "unit", UNIT_MAX_BYTES, k->e));
  if (!text_nonempty(a->key))
    return error_field(k->e, FF_CODE_invalid_input, "key",
                       "must not be empty, because it identifies the charge");
  if (a->charge.amount > INT64_MAX)
    return error_field(k->e, FF_CODE_invalid_input, "amount", "must be at most %lld, got %llu",
                       (long long)INT64_MAX, (unsigned long long)a->charge.amount);
  save->handle = a->handle;
  save->name = arena_printf(k->arena, STEP_CHARGE_PREFIX TEXT_FMT, TEXT_ARG(a->charge.unit));
  save->key = a->key;
  save->result_encoding = TEXT_LIT("json");
  return command_delegate(k, OP_save_step, save);
}

static int64_t total_in(struct ff_str digits) {
  uint64_t total = 0;
  if (!digits.len || !parse_u64(digits, &total)) return 0;
  return total > INT64_MAX ? INT64_MAX : (int64_t)total;
}

static int64_t total_after(const struct step *s) {
  return total_in(text_of(s->result.ptr, s->result.len));
}

static enum ff_rc read_total(struct command_call *c, struct ff_str name, int64_t *total) {
  struct step from = step_key_of(c->x, name, TEXT_LIT(""));
  struct tx_scan scan;
  *total = 0;
  if (!c->x->step_count) return FF_OK;
  TRY(tx_scan_open(c->tx, INDEX_step_by_execution, &from, true, CHARGES_EXPECTED, &scan));
  for (const void *record;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->generation != c->x->generation || !text_equal(s->name, name)) return FF_OK;
    if (total_after(s) > *total) *total = total_after(s);
  }
}

static void cache_total(struct command_call *c, struct ff_pairs cached, struct ff_str total) {
  struct arena *arena = tx_arena(c->tx);
  struct ff_pair *pairs = ARENA_ARRAY(arena, struct ff_pair, cached.count + 1);
  size_t count = 0;
  for (size_t i = 0; i < cached.count && count + 1 < CACHED_UNITS_MAX; i++)
    if (!text_equal(cached.items[i].key, c->args->charge.unit)) pairs[count++] = cached.items[i];
  pairs[count++] = (struct ff_pair){c->args->charge.unit, total};
  c->x->charge_totals = tags_encode(arena, (struct ff_pairs){pairs, count});
}

static enum ff_rc add_charge(struct command_call *c, struct ff_save_step_args save) {
  struct ff_pairs cached = tags_decode(tx_arena(c->tx), c->x->charge_totals);
  struct ff_save_step_result saved = {0};
  int64_t total = -1;
  for (size_t i = 0; i < cached.count; i++)
    if (text_equal(cached.items[i].key, c->args->charge.unit))
      total = total_in(cached.items[i].value);
  if (total < 0) TRY(read_total(c, save.name, &total));
  total = add_saturating(total, (int64_t)c->args->charge.amount);
  struct ff_str digits = arena_printf(tx_arena(c->tx), "%lld", (long long)total);
  save.result = (struct ff_bytes){digits.ptr, digits.len};
  save.behind = command_started_after(c);
  TRY(command_run_delegate(c, &save, &saved));
  if (saved.outcome == FF_outcome_created) cache_total(c, cached, digits);
  return FF_OK;
}

static enum ff_rc read_budget(struct command_call *c) {
  int64_t budget;
  TRY(task_budget(c->tx, c->x, c->args->charge.unit, &budget));
  c->result->has_budget = budget >= 0;
  c->result->budget = budget >= 0 ? (uint64_t)budget : 0;
  return FF_OK;
}

static enum ff_rc run(struct command_call *c) {
  const struct ff_save_step_args *save = c->prep->delegate_args;
  TRY(command_begin_step(c, save->name, FF_step_kind_step));
  TRY(read_budget(c));
  if (!c->step.stored || !c->step.stored->saved) TRY(add_charge(c, *save));
  TRY(command_report_step(c, save->name));
  struct ff_bytes total = c->result->step.value;
  c->result->used = (uint64_t)total_in(text_of(total.ptr, total.len));
  return FF_OK;
}

const struct command_code command_charge = {check, run};
