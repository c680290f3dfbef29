/*
 * The operations on limits and shares: set_limit, delete_limit, set_share and settle_limit.
 */
#include "op/limit/limit.h"

#include "flowfabric/limit.h"
#include "op/execution/execution.h"
#include "op/limit/permit.h"
#include "op/limit/queue.h"
#include "op/limit/share.h"
#include "op/limit/step_slots.h"
#include "op/limit/undefined.h"
#include "op/limit/window.h"

enum { KEYS_AT_ONCE = 256 };

static struct named_limit limit_key(struct ff_str name) {
  return (struct named_limit){.name = name};
}

static void declare_limit(struct declare *d, struct ff_str name) {
  struct named_limit key = limit_key(name);
  declare_get(d, RECORD_KIND_named_limit, &key);
}

/* Returns `tenant:` for `tenant:*`, and an absent string for a name without a wildcard. */
static struct ff_str of_each(struct ff_str name) {
  bool each = name.len > 2 && name.ptr[name.len - 1] == '*' && name.ptr[name.len - 2] == ':';
  each = each && limit_base(name).len == name.len - 2; /* a key can also end in `:*` */
  return each ? text_of(name.ptr, name.len - 1) : (struct ff_str){NULL, 0};
}

/* ---- set_limit ---- */

struct set_prep {
  struct ff_str per;
  bool keeps_running, keeps_open, keeps_per;
};

static enum ff_rc parse_kept_bounds(const struct ff_set_limit_args *a, struct set_prep *p,
                                    struct ff_error *e) {
  for (size_t i = 0; i < a->keep_bounds.count; i++) {
    struct ff_str name = a->keep_bounds.items[i];
    TRY(text_check(name, "keep_bounds", NAME_MAX_BYTES, e));
    if (text_equal_c(name, "running") && !a->running) p->keeps_running = true;
    else if (text_equal_c(name, "open") && !a->open) p->keeps_open = true;
    else if (text_equal_c(name, "per") && !p->per.len) p->keeps_per = true;
    else
      return error_field(e, FF_CODE_invalid_input, "keep_bounds",
                         "must name running, open or per, and only a bound that the call does "
                         "not set; got \"" TEXT_FMT "\"",
                         TEXT_ARG(name));
  }
  return FF_OK;
}

static enum ff_rc set_prepare(const struct op_config *config, const void *args, void *prep,
                              struct arena *arena, struct ff_error *e) {
  const struct ff_set_limit_args *a = args;
  struct set_prep *p = prep;
  (void)config;
  TRY(limit_name_check(a->limit, "limit", true, e));
  TRY(windows_parse(a->per, "per", arena, &p->per, e));
  TRY(parse_kept_bounds(a, p, e));
  if (a->running || a->open || p->per.len || a->keep_bounds.count) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "running",
                     "set at least one of running, open and per; to remove a limit, use "
                     "delete_limit");
}

static void set_declare(struct declare *d, const void *args, const void *prep) {
  (void)prep;
  declare_limit(d, ((const struct ff_set_limit_args *)args)->limit);
}

static int64_t bound(uint32_t n) { return n ? (int64_t)n : -1; }

bool limit_is_defined_as(const struct named_limit *l, const struct ff_set_limit_args *a,
                         const void *prep) {
  return l->defined_at && l->max_running == bound(a->running) && l->max_open == bound(a->open) &&
         text_equal(l->per, ((const struct set_prep *)prep)->per);
}

static bool must_report(const struct tx *tx, const struct named_limit *l) {
  return config_is_shard(tx_config(tx)) && (l->running || l->open || l->permits.len);
}

/* For `name:*`, the runs that wait for the individual keys are handled after this commit. */
enum ff_rc limit_reconsider(struct tx *tx, struct named_limit *l) {
  if (l->steps_wait || must_report(tx, l)) limit_due_by(l, tx_now(tx));
  if (!text_present(of_each(l->name))) return l->closes ? limit_opens(tx, l) : FF_OK;
  l->settled_to = (struct ff_str){NULL, 0};
  limit_due_by(l, tx_now(tx));
  return FF_OK;
}

static enum ff_rc copy_kept_bounds(struct tx *tx, struct ff_set_limit_args *a, struct set_prep *p,
                                   struct ff_error *e) {
  const struct named_limit *own = NULL, *current = NULL;
  TRY(limit_find(tx, a->limit, &own, &current));
  if (!current)
    return error_field(e, FF_CODE_invalid_input, "keep_bounds",
                       "the limit is not defined, so it has no bounds to keep");
  if (p->keeps_running && current->max_running > 0) a->running = (uint32_t)current->max_running;
  if (p->keeps_open && current->max_open > 0) a->open = (uint32_t)current->max_open;
  if (p->keeps_per) p->per = current->per;
  if (a->running || a->open || p->per.len) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "keep_bounds",
                     "no bound would remain; to remove a limit, use delete_limit");
}

static enum ff_rc set_run(struct tx *tx, const void *args, const void *prep, void *result,
                          struct ff_error *e) {
  struct ff_set_limit_args merged = *(const struct ff_set_limit_args *)args, *a = &merged;
  struct set_prep merged_prep = *(const struct set_prep *)prep, *p = &merged_prep;
  struct ff_set_limit_result *r = result;
  struct named_limit key = limit_key(a->limit);
  const struct named_limit *read = NULL;
  if (a->keep_bounds.count) TRY(copy_kept_bounds(tx, a, p, e));
  TRY(tx_get_named_limit(tx, &key, &read));
  r->outcome = FF_outcome_already_satisfied;
  if (read && limit_is_defined_as(read, a, p)) return FF_OK;
  r->outcome = limit_is_bounded(read) ? FF_outcome_updated : FF_outcome_created;
  struct named_limit *l = read ? tx_edit_named_limit(tx, read) : tx_insert_named_limit(tx, &key);
  if (!l->defined_at) l->defined_at = tx_now(tx);
  l->max_running = bound(a->running);
  l->max_open = bound(a->open);
  l->per = p->per;
  if (limit_base(l->name).len != l->name.len) TRY(limit_ensure_defined(tx, l->name));
  return limit_reconsider(tx, l);
}

const struct op_code op_code_set_limit = {sizeof(struct set_prep), set_prepare, set_declare,
                                          set_run};

/* ---- delete_limit ---- */

static enum ff_rc delete_prepare(const struct op_config *config, const void *args, void *prep,
                                 struct arena *arena, struct ff_error *e) {
  (void)config, (void)prep, (void)arena;
  return limit_name_check(((const struct ff_delete_limit_args *)args)->limit, "limit", true, e);
}

static void delete_declare(struct declare *d, const void *args, const void *prep) {
  (void)prep;
  declare_limit(d, ((const struct ff_delete_limit_args *)args)->limit);
}

/* The row keeps counting the runs that hold its slots, and is deleted after the last of them. `name:*` stays without
 * bounds, so that the runs which name the limit don't wait for a definition. */
static enum ff_rc delete_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  struct named_limit key = limit_key(((const struct ff_delete_limit_args *)args)->limit);
  struct ff_delete_limit_result *r = result;
  const struct named_limit *read = NULL;
  (void)prep, (void)e;
  TRY(limit_ensure_defined(tx, key.name));
  TRY(tx_get_named_limit(tx, &key, &read));
  r->outcome = FF_outcome_already_satisfied;
  if (!limit_is_bounded(read)) return FF_OK;
  r->outcome = FF_outcome_deleted;
  struct named_limit *l = tx_edit_named_limit(tx, read);
  if (!text_present(of_each(l->name))) l->defined_at = 0;
  l->max_running = l->max_open = -1;
  l->per = (struct ff_str){NULL, 0};
  limit_due_by(l, tx_now(tx));
  return limit_reconsider(tx, l);
}

const struct op_code op_code_delete_limit = {0, delete_prepare, delete_declare, delete_run};

/* ---- set_share ---- */

static enum ff_rc share_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_set_share_args *a = args;
  (void)config, (void)prep, (void)arena;
  TRY(lane_check(a->lane_id, "lane_id", e));
  if (text_nonempty(a->share)) TRY(share_check(a->share, "share", e));
  if (a->weight >= 1 && a->weight <= SHARE_WEIGHT_MAX) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "weight", "must be 1 to %d, got %u",
                     SHARE_WEIGHT_MAX, a->weight);
}

static enum ff_rc share_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct ff_set_share_args *a = args;
  struct ff_set_share_result *r = result;
  struct lane_share key = {.lane_id = a->lane_id,
                           .name = text_nonempty(a->share) ? a->share : TEXT_LIT("")};
  const struct lane_share *read = NULL;
  (void)prep, (void)e;
  TRY(tx_get_lane_share(tx, &key, &read));
  struct lane_share *s = read ? tx_edit_lane_share(tx, read) : tx_insert_lane_share(tx, &key);
  s->weight = a->weight;
  r->outcome = FF_outcome_updated;
  return FF_OK;
}

const struct op_code op_code_set_share = {0, share_prepare, NULL, share_run};

/* ---- settle_limit: handles a limit that is due ---- */

static void settle_declare(struct declare *d, const void *args, const void *prep) {
  (void)prep;
  declare_limit(d, ((const struct settle_limit_args *)args)->name);
}

/* Scans a page of a name's keys, and makes those due that hold runs back. Each key then reopens its own queues. */
static enum ff_rc settle_keys(struct tx *tx, struct named_limit *l, struct ff_str keys) {
  struct named_limit from = limit_key(text_present(l->settled_to) ? l->settled_to : keys);
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_limit_by_name, &from, true, KEYS_AT_ONCE, &scan));
  for (uint32_t seen = 0; seen < KEYS_AT_ONCE; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct named_limit *key = record;
    if (!key || key->name.len < keys.len || memcmp(key->name.ptr, keys.ptr, keys.len) != 0) {
      l->settled_to = (struct ff_str){NULL, 0};
      return FF_OK;
    }
    if (key->closes || key->steps_wait || must_report(tx, key))
      limit_due_by(tx_edit_named_limit(tx, key), tx_now(tx));
    l->settled_to = key->name;
  }
  limit_due_by(l, tx_now(tx));
  return FF_OK;
}

/* Runs may have been waiting for any definition of the name (undefined.h). */
static enum ff_rc settle_name_of_keys(struct tx *tx, const struct named_limit *pattern) {
  struct named_limit key = limit_key(limit_base(pattern->name));
  const struct named_limit *name = NULL;
  TRY(tx_get_named_limit(tx, &key, &name));
  if (name && !name->defined_at && (name->closes || name->steps_wait))
    limit_due_by(tx_edit_named_limit(tx, name), tx_now(tx));
  return FF_OK;
}

static enum ff_rc forget_starts(struct tx *tx, struct named_limit *l) {
  const struct named_limit *own, *bounds = NULL;
  TRY(limit_find(tx, l->name, &own, &bounds));
  bool any = bounds && windows_count_any(bounds->per, l->starts, tx_now(tx));
  if (any) limit_due_by(l, add_saturating(tx_now(tx), LIMIT_KEPT_IDLE_MS));
  else l->starts = (struct ff_bytes){NULL, 0};
  return FF_OK;
}

enum ff_rc limit_settle(struct tx *tx, struct named_limit *l) {
  struct ff_str keys = of_each(l->name);
  l->next_due_at = 0;
  if (text_present(keys)) TRY(settle_name_of_keys(tx, l));
  if (text_present(keys)) TRY(settle_keys(tx, l, keys));
  else if (l->closes) TRY(limit_opens(tx, l));
  if (l->steps_wait) TRY(step_slots_invite(tx, l));
  if (!l->running && l->starts.len) TRY(forget_starts(tx, l));
  return FF_OK;
}

static enum ff_rc settle_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  struct named_limit key = limit_key(((const struct settle_limit_args *)args)->name);
  struct settle_limit_result *r = result;
  const struct named_limit *read = NULL;
  (void)prep, (void)e;
  TRY(tx_get_named_limit(tx, &key, &read));
  r->outcome = FF_outcome_not_due;
  if (!read || !read->next_due_at || read->next_due_at > tx_now(tx)) return FF_OK;
  r->outcome = FF_outcome_updated;
  struct named_limit *l = tx_edit_named_limit(tx, read);
  TRY(limit_settle(tx, l));
  limit_drop_if_unused(tx, l);
  return FF_OK;
}

const struct op_code op_code_settle_limit = {0, NULL, settle_declare, settle_run};
