/*
 * Named limits: see limit.h.
 */
#include "op/limit/limit.h"

#include "op/tx/contention.h"
#include "op/limit/capacity.h"
#include "op/limit/permit.h"
#include "op/limit/queue.h"
#include "op/limit/turns.h"
#include "op/limit/undefined.h"

void limit_due_by(struct named_limit *l, int64_t at) {
  if (!l->next_due_at || at < l->next_due_at) l->next_due_at = at;
}

enum ff_rc limit_find(struct tx *tx, struct ff_str name, const struct named_limit **own,
                      const struct named_limit **bounds) {
  const struct named_limit *each = NULL;
  struct ff_str all;
  enum ff_rc rc = tx_get_named_limit(tx, &(struct named_limit){.name = name}, own);
  if (limit_of_each(name, tx_arena(tx), &all))
    TRY(tx_get_named_limit(tx, &(struct named_limit){.name = all}, &each));
  TRY(rc);
  *bounds = limit_is_bounded(*own) ? *own : limit_is_bounded(each) ? each : NULL;
  if (limit_is_internal(name)) *bounds = *own;
  return FF_OK;
}

/* ---- capacity ---- */

unsigned limit_lacks(const struct tx *tx, const struct named_limit *own,
                     const struct named_limit *bounds, const struct limit_want *w) {
  int64_t free_at;
  return capacity_lacks(tx, own, bounds, w, &free_at);
}

enum ff_rc limit_ask(struct tx *tx, struct ff_str name, const struct limit_want *w,
                     int64_t *free_at) {
  const struct named_limit *own = NULL, *bounds = NULL;
  bool awaits_definition = false;
  *free_at = 0;
  TRY(limit_find(tx, name, &own, &bounds));
  if (!bounds) TRY(limit_awaits_definition(tx, name, &awaits_definition));
  if (awaits_definition) *free_at = INT64_MAX;
  if (bounds && !capacity_lacks(tx, own, bounds, w, free_at))
    *free_at = turns_held_until(tx, own, bounds, w);
  return FF_OK;
}

enum ff_rc limit_explain(struct tx *tx, struct ff_str name, const struct limit_want *w,
                         int64_t *free_at, struct ff_str *words) {
  const struct named_limit *own = NULL, *bounds = NULL;
  *words = (struct ff_str){NULL, 0};
  TRY(limit_ask(tx, name, w, free_at));
  if (!*free_at) return FF_OK;
  TRY(limit_find(tx, name, &own, &bounds));
  if (bounds) capacity_explain(tx, own, bounds, w, free_at, words);
  else *words = TEXT_LIT("not defined");
  return FF_OK;
}

/* ---- closing and opening ---- */

struct named_limit *limit_edit(struct tx *tx, struct ff_str name, const struct named_limit *read) {
  return read ? tx_edit_named_limit(tx, read)
              : tx_insert_named_limit(tx, &(struct named_limit){.name = name});
}

/* Always writes the limit, to force a conflict with a commit that releases a slot and would miss the closed queue. */
enum ff_rc limit_closes(struct tx *tx, struct ff_str name, const struct limit_want *want,
                        int64_t free_at) {
  const struct named_limit *read = NULL, *bounds = NULL;
  TRY(limit_find(tx, name, &read, &bounds));
  struct named_limit *l = limit_edit(tx, name, read);
  l->closes = 1;
  /* A concurrent definition of `name:*` would miss the closed queue, so check again after the commit. */
  if (!bounds) limit_due_by(l, tx_now(tx));
  tx_count(tx, METRIC_limit_full, limit_base(name), 0, 1);
  if (free_at != INT64_MAX) limit_due_by(l, free_at);
  TRY(turns_wait(tx, l, want));
  return capacity_request(tx, l, want);
}

/* Opens a queue if the limit has capacity for it. Otherwise the limit keeps `closes` set. */
static enum ff_rc open_if_free(struct tx *tx, struct named_limit *l, const struct queue *q,
                               bool *full) {
  struct limit_want want = queue_wants(q);
  int64_t free_at;
  enum ff_rc rc = limit_ask(tx, l->name, &want, &free_at);
  *full = rc != FF_OK || free_at;
  if (!*full) return queue_open(tx, q);
  l->closes = 1;
  if (free_at && free_at != INT64_MAX) limit_due_by(l, free_at);
  return rc == FF_OK ? capacity_request(tx, l, &want) : rc;
}

/* The index scan omits a closed queue that this operation has edited, for example because another limit has just
 * reopened a queue inside it. */
static enum ff_rc open_staged(struct tx *tx, struct named_limit *l) {
  enum ff_rc worst = FF_OK;
  uint32_t position = 0;
  bool full;
  for (const struct queue *q; (q = tx_next_staged(tx, RECORD_KIND_queue, &position));)
    if (text_equal(q->closed_by, l->name)) tx_note(open_if_free(tx, l, q, &full), &worst);
  return worst;
}

/* Queues are ordered by demand, so if one lacks capacity, all later ones do too. Those that were closed first are
 * opened first, so that none starves if there are too many for one commit. All missing records are requested in one
 * round. */
enum ff_rc limit_opens(struct tx *tx, struct named_limit *l) {
  struct queue from = {.closed_by = l->name};
  struct tx_scan scan;
  l->closes = 0;
  enum ff_rc worst = open_staged(tx, l);
  TRY(tx_scan_open(tx, INDEX_queue_closed, &from, true, 4, &scan));
  for (uint32_t opened = 0; opened < QUEUES_OPENED_MAX; opened++) {
    const void *record = NULL;
    bool full;
    TRY(tx_scan_next(&scan, &record));
    const struct queue *q = record;
    if (!q || !text_equal(q->closed_by, l->name)) return worst;
    tx_note(open_if_free(tx, l, q, &full), &worst);
    if (full) return worst;
  }
  l->closes = 1;
  limit_due_by(l, tx_now(tx));
  return worst;
}

/* ---- counting ---- */

/* If the store merges, the limit may have been loaded before the run was claimed. The counter then goes below zero,
 * so that the store still subtracts the slot. */
static void count(const struct tx *tx, uint32_t *n, int change) {
  if (change > 0) ++*n;
  if (change < 0 && (*n || tx_merges(tx))) --*n; /* a row edited by hand must not wrap */
}

bool limit_drop_if_unused(struct tx *tx, struct named_limit *l) {
  bool used = l->defined_at || l->running || l->open || l->closes || l->starts.len ||
              l->steps_wait || text_present(l->settled_to) || l->permits.len ||
              turns_keep_record(tx, l);
  if (!used) tx_delete(tx, RECORD_KIND_named_limit, l);
  return !used;
}

enum ff_rc limit_count(struct tx *tx, struct ff_str name, struct limit_change c) {
  const struct named_limit *own = NULL, *bounds = NULL;
  TRY(limit_find(tx, name, &own, &bounds));
  struct named_limit *l = limit_edit(tx, name, own);
  if (!bounds) l->turns = (struct ff_str){0};
  count(tx, &l->running, c.running);
  count(tx, &l->open, c.open);
  TRY(capacity_count(tx, l, bounds, c));
  if (!bounds && c.running > 0) TRY(limit_adopt_during_grace(tx, name));
  if (l->closes && (c.running < 0 || c.open < 0)) TRY(limit_opens(tx, l));
  if (l->steps_wait && (c.running < 0 || c.open < 0)) limit_due_by(l, tx_now(tx));
  if (limit_drop_if_unused(tx, l)) return FF_OK;
  if (!l->defined_at && !l->running && l->starts.len)
    limit_due_by(l, add_saturating(tx_now(tx), LIMIT_KEPT_IDLE_MS));
  return FF_OK;
}
