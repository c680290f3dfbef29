/*
 * The steps of the grace period, and the conversions of undefined_names.h.
 */
#include "op/migrate/undefined_names.h"

#include "base/lines.h"
#include "op/budget/budget.h"
#include "op/execution/execution.h"
#include "op/limit/limit.h"
#include "op/limit/permit.h"
#include "op/limit/quota.h"
#include "op/limit/undefined.h"
#include "op/limit/undefined_ids.h"
#include "op/tx/vec.h"

enum { LANES_EXAMINED_MAX = 1000 };

/* ---- conversions ---- */

enum ff_rc is_defined_key(struct tx *tx, const void *row, bool *is_old) {
  const struct named_limit *limit = row;
  *is_old = false;
  return limit->defined_at ? limit_is_undefined(tx, limit_base(limit->name), is_old) : FF_OK;
}

enum ff_rc define_name_of_key(struct tx *tx, const void *row) {
  /* A shard gets its copy from home. */
  if (config_is_shard(tx_config(tx))) return FF_OK;
  return limit_ensure_defined(tx, ((const struct named_limit *)row)->name);
}

struct used_names {
  VEC(struct ff_str) limits; /* without their keys */
  struct policy_facts policy;
};

static void add_place(struct tx *tx, struct ff_str place, struct used_names *names) {
  for (struct ff_str part; place_next(&place, &part);)
    if (part_is_limit(part)) VEC_PUSH(tx_arena(tx), names->limits, limit_base(part_name(part)));
}

static void add_lines(struct tx *tx, struct ff_str lines, struct used_names *names) {
  for (struct ff_str line; lines_next(&lines, &line);)
    VEC_PUSH(tx_arena(tx), names->limits, limit_base(line_pair(line).key));
}

/* The runs of earlier releases never wait for a budget or quota, so only a schedule's count. */
static struct used_names find_names(struct tx *tx, enum record_kind kind, const void *row) {
  struct used_names names = {0};
  if (kind == RECORD_KIND_named_limit) {
    add_place(tx, ((const struct named_limit *)row)->name, &names);
  } else if (kind == RECORD_KIND_registered_task) {
    add_place(tx, ((const struct registered_task *)row)->place, &names);
    add_lines(tx, ((const struct registered_task *)row)->limit_by, &names);
  } else if (kind == RECORD_KIND_schedule) {
    const struct schedule *s = row;
    if (policy_parse(s->policy, tx_arena(tx), &names.policy, NULL) != FF_OK)
      names.policy = (struct policy_facts){0};
    add_place(tx, names.policy.place, &names);
    add_lines(tx, s->extra_limits, &names);
  } else if (kind == RECORD_KIND_queue) {
    add_place(tx, ((const struct queue *)row)->place, &names);
  } else {
    add_place(tx, ((const struct execution *)row)->place, &names);
  }
  return names;
}

enum ff_rc row_uses_undefined_name(struct tx *tx, enum record_kind kind, const void *row,
                                   bool *uses) {
  struct used_names names = find_names(tx, kind, row);
  enum ff_rc worst = FF_OK;
  *uses = names.policy.budget_ids.len || !uuid_is_nil(names.policy.quota_policy_id);
  for (uint32_t i = 0; i < names.limits.count; i++) {
    bool is_undefined = false;
    tx_note(limit_is_undefined(tx, names.limits.items[i], &is_undefined), &worst);
    *uses |= is_undefined;
  }
  return worst;
}

enum ff_rc row_adopt_names(struct tx *tx, enum record_kind kind, const void *row) {
  struct used_names names = find_names(tx, kind, row);
  enum ff_rc worst =
      budgets_and_quota_adopt(tx, names.policy.budget_ids, names.policy.quota_policy_id);
  for (uint32_t i = 0; i < names.limits.count; i++)
    tx_note(limit_adopt(tx, names.limits.items[i]), &worst);
  return worst;
}

/* ---- check_grace_period and begin_grace_period ---- */

/* Every run registers its queue. A new store can have only the queues of FF_LANES. */
static enum ff_rc has_been_used(struct tx *tx, bool *has) {
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_lane_by_id, &(struct lane){0}, false, 1, &scan));
  for (uint32_t seen = 0; seen < LANES_EXAMINED_MAX; seen++) {
    const void *lane = NULL;
    TRY(tx_scan_next(&scan, &lane));
    *has = lane != NULL;
    if (!lane || !text_equal_c(((const struct lane *)lane)->registered_by, "FF_LANES")) break;
  }
  return FF_OK;
}

static enum ff_rc check_grace_period(struct tx *tx, const void *args, const void *prep,
                                     void *result, struct ff_error *e) {
  struct check_grace_period_result *r = result;
  const struct setting *converted = NULL;
  (void)args, (void)prep, (void)e;
  TRY(tx_get_setting(tx, &(struct setting){.name = TEXT_LIT(ROWS_CONVERTED_SETTING)}, &converted));
  r->is_due = !converted && !tx_has_feature(tx, FEATURE_undefined_names_wait);
  if (!converted && !r->is_due) TRY(has_been_used(tx, &r->is_due));
  return grace_is_active(tx, &r->is_active);
}

const struct op_code op_code_check_grace_period = {.run = check_grace_period};

static enum ff_rc begin_grace_period(struct tx *tx, const void *args, const void *prep,
                                     void *result, struct ff_error *e) {
  (void)args, (void)prep, (void)e;
  TRY(grace_begin(tx));
  return grace_is_active(tx, &((struct begin_grace_period_result *)result)->is_active);
}

const struct op_code op_code_begin_grace_period = {.run = begin_grace_period};

/* ---- list_adopted_names ---- */

static enum ff_rc has_bounds_now(struct tx *tx, struct ff_str name, bool *has) {
  struct uuid id;
  const struct budget *budget = NULL;
  const struct quota *quota = NULL;
  const struct named_limit *own = NULL, *bounds = NULL;
  const char *blank = memchr(name.ptr, ' ', name.len);
  if (blank && uuid_parse(text_of(blank + 1, name.len - (size_t)(blank + 1 - name.ptr)), &id)) {
    struct budget budget_id = budget_key(tx_config(tx), id);
    struct quota quota_id = quota_key(tx_config(tx), id);
    if (text_starts_with(name, "budget ")) TRY(tx_get_budget(tx, &budget_id, &budget));
    else TRY(tx_get_quota(tx, &quota_id, &quota));
  } else {
    TRY(limit_find(tx, name, &own, &bounds));
    struct ff_str pattern = arena_printf(tx_arena(tx), TEXT_FMT ":*", TEXT_ARG(name));
    if (!bounds) TRY(limit_find(tx, pattern, &own, &bounds));
  }
  *has = bounds || (budget && budget->created_at) || (quota && quota->created_at);
  return FF_OK;
}

static enum ff_rc list_adopted_names(struct tx *tx, const void *args, const void *prep,
                                     void *result, struct ff_error *e) {
  struct list_adopted_names_result *r = result;
  struct ff_str lines;
  (void)args, (void)prep, (void)e;
  TRY(grace_list_adopted(tx, &lines));
  enum ff_rc worst = grace_is_active(tx, &r->has_grace);
  r->is_partial = lines_split(tx_arena(tx), lines).count >= GRACE_NAMES_MAX;
  for (struct ff_str name; lines_next(&lines, &name);) {
    bool has_bounds = false;
    tx_note(has_bounds_now(tx, name, &has_bounds), &worst);
    if (has_bounds) continue;
    r->names = arena_printf(tx_arena(tx), TEXT_FMT "%s" TEXT_FMT, TEXT_ARG(r->names),
                            r->names.len ? ", " : "", TEXT_ARG(name));
  }
  return worst;
}

const struct op_code op_code_list_adopted_names = {.run = list_adopted_names};
