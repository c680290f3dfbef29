/*
 * Chooses between a limit's own counters and a shard's permits: see capacity.h.
 */
#include "op/limit/capacity.h"

#include "op/limit/holding.h"
#include "op/limit/window.h"

static bool uses_permits(const struct tx *tx) { return config_is_shard(tx_config(tx)); }

static bool is_full(int64_t max, uint64_t taken) { return max >= 0 && taken >= (uint64_t)max; }

unsigned capacity_lacks(const struct tx *tx, const struct named_limit *own,
                        const struct named_limit *bounds, const struct limit_want *w,
                        int64_t *free_at) {
  static const struct named_limit unused;
  unsigned kinds = 0;
  *free_at = INT64_MAX;
  if (uses_permits(tx)) return holding_lacks(own, bounds, w);
  if (!own) own = &unused;
  if (!w->has_slot && is_full(bounds->max_running, (uint64_t)own->running + w->running))
    kinds |= 1u << PERMIT_RUNNING;
  if (!w->has_slot && w->opens && is_full(bounds->max_open, (uint64_t)own->open + w->open))
    kinds |= 1u << PERMIT_OPEN;
  if (!w->starts || !bounds->per.len) return kinds;
  int64_t start_at = windows_free_at(bounds->per, own->starts, tx_now(tx), w->started);
  if (!kinds) *free_at = start_at;
  return start_at ? kinds | 1u << PERMIT_START : kinds;
}

void capacity_explain(struct tx *tx, const struct named_limit *own,
                      const struct named_limit *bounds, const struct limit_want *w,
                      int64_t *free_at, struct ff_str *words) {
  struct arena *arena = tx_arena(tx);
  uint32_t running = own ? own->running : 0, open = own ? own->open : 0;
  bool rate_is_full = true;
  if (uses_permits(tx)) { /* it knows of other shards only what home has denied it */
    struct holding h = holding_of(own, bounds);
    int64_t denied = h.exhausted & holding_lacks(own, bounds, w);
    if (denied >> PERMIT_RUNNING & 1) running = (uint32_t)bounds->max_running;
    if (denied >> PERMIT_OPEN & 1) open = (uint32_t)bounds->max_open;
    rate_is_full = denied >> PERMIT_START & 1;
    if (denied == 1 << PERMIT_START && h.start_at) *free_at = h.start_at;
  }
  if (is_full(bounds->max_running, running))
    *words = arena_printf(arena, "%u of %lld running", running, (long long)bounds->max_running);
  else if (w->opens && is_full(bounds->max_open, open))
    *words = arena_printf(arena, "%u of %lld open", open, (long long)bounds->max_open);
  else if (rate_is_full) *words = windows_print(bounds->per, arena);
  else *free_at = 0;
}

enum ff_rc capacity_count(struct tx *tx, struct named_limit *l, const struct named_limit *bounds,
                          struct limit_change c) {
#ifdef FF_DEBUG_PURITY /* LI-1, in every test that runs */
  INVARIANT(c.running <= 0 || !bounds || !is_full(bounds->max_running, l->running - 1));
  INVARIANT(c.open <= 0 || !bounds || !is_full(bounds->max_open, l->open - 1));
#endif
  if (uses_permits(tx)) TRY(holding_count(tx, l, bounds, c));
  else if (c.starts && bounds && bounds->per.len)
    l->starts = windows_add(bounds->per, l->starts, tx_now(tx), tx_arena(tx));
  return FF_OK;
}

enum ff_rc capacity_may_overbook(struct tx *tx, const struct named_limit *l, bool *may) {
  *may = false;
  return uses_permits(tx) ? holding_may_overbook(tx, l, may) : FF_OK;
}

enum ff_rc capacity_is_first_request(struct tx *tx, struct ff_str name, bool *is_first) {
  *is_first = false;
  return uses_permits(tx) ? holding_is_first_request(tx, name, is_first) : FF_OK;
}

enum ff_rc capacity_request(struct tx *tx, struct named_limit *l, const struct limit_want *w) {
  return uses_permits(tx) ? holding_request(tx, l, w) : FF_OK;
}

enum ff_rc capacity_request_standing(struct tx *tx, struct ff_str name,
                                     const struct limit_want *w) {
  return uses_permits(tx) ? holding_request_standing(tx, name, w) : FF_OK;
}

enum ff_rc capacity_report_name(struct tx *tx, struct ff_str name, bool *is_reported) {
  *is_reported = uses_permits(tx);
  return uses_permits(tx) ? holding_prompt(tx, name) : FF_OK;
}

enum ff_rc capacity_note_unused(struct tx *tx, struct ff_str name, bool blocked) {
  return uses_permits(tx) ? holding_note_unused(tx, name, blocked) : FF_OK;
}

enum ff_rc capacity_note_blocked(struct tx *tx, struct ff_str place, struct ff_str part) {
  for (struct ff_str outer; place_next(&place, &outer) && !text_equal(outer, part);)
    if (part_is_limit(outer)) TRY(capacity_note_unused(tx, part_name(outer), true));
  return FF_OK;
}

void capacity_keep_spares(struct tx *tx, struct named_limit *l, const struct named_limit *bounds,
                          int64_t until) {
  if (uses_permits(tx)) holding_keep_spares(tx, l, bounds, until);
}
