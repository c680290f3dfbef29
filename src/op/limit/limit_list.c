/*
 * list_limits: named limits with their usage, and the values behind their hashed keys.
 */
#include "op/limit/limit_list.h"

#include "base/lines.h"
#include "base/substring.h"
#include "op/access/access.h"
#include "op/limit/permit.h"
#include "op/limit/undefined.h"
#include "op/limit/window.h"
#include "op/task/limit_by.h"
#include "op/values/place.h"

#include <stdlib.h>

enum {
  PAGE_DEFAULT = 100,
  PAGE_MAX = 1000,
  EXAMINED_MAX = 10000,
  TEXT_MAX_BYTES = 256,
  EMPTY_NODES_MAX =
      4, /* each takes rounds of loading; with more, the limit counts as holding runs */
  RUNNING_EXPECTED = 64,
  RUNNING_EXAMINED_MAX = 1000 /* for labels */
};

static enum ff_rc read_first(struct tx *tx, enum index_id index, const void *from, bool after,
                             const void **record) {
  struct tx_scan scan;
  *record = NULL;
  TRY(tx_scan_open(tx, index, from, after, 1, &scan));
  return tx_scan_next(&scan, record);
}

/* The first node of the admission tree that the limit has closed, or NULL. */
static enum ff_rc find_closed_node(struct tx *tx, struct ff_str name, const struct queue **node) {
  const void *record;
  TRY(read_first(tx, INDEX_queue_closed, &(struct queue){.closed_by = name}, true, &record));
  *node = record && text_equal(((const struct queue *)record)->closed_by, name) ? record : NULL;
  return FF_OK;
}

enum ff_rc limit_view(struct tx *tx, const struct named_limit *l, struct ff_limit *out) {
  const struct named_limit *own, *found = NULL;
  const struct queue *node = NULL;
  TRY(limit_find(tx, l->name, &own, &found));
  const struct named_limit *bounds = found ? found : l;
  *out = (struct ff_limit){.limit = l->name,
                           .defined = found != NULL,
                           .inherited = found && found != own,
                           .per = windows_print(bounds->per, tx_arena(tx)),
                           .running = l->running,
                           .open = l->open,
                           .waits = l->closes || l->steps_wait,
                           .room_at = l->closes ? l->next_due_at : 0};
  if (l->closes && l->permits.len) /* home is also due for other reasons */
    out->room_at = windows_free_at(bounds->per, l->starts, tx_now(tx), 0);
  if (bounds->max_running > 0) out->max_running = (uint32_t)bounds->max_running;
  if (bounds->max_open > 0) out->max_open = (uint32_t)bounds->max_open;
  if (!found && limit_base(l->name).len == l->name.len) { /* it counts all keys of a name */
    TRY(limit_find(tx, arena_printf(tx_arena(tx), TEXT_FMT ":*", TEXT_ARG(l->name)), &own, &found));
    out->defined = found != NULL;
    if (!found) TRY(limit_awaits_definition(tx, l->name, &out->waits));
  }
  if (l->closes) TRY(find_closed_node(tx, l->name, &node));
  if (!node) return FF_OK;
  out->waiting_lane_id = node->lane_id;
  if (place_share(node->place).len) out->waiting_share = place_share(node->place);
  return FF_OK;
}

/* ---- waiting runs ---- */

/* Follows the first children down to a run. *is_empty is set only if the node has no run and no child. */
static enum ff_rc find_run_in(struct tx *tx, const struct queue *top, const struct execution **out,
                              bool *is_empty) {
  const void *run = NULL, *child;
  for (const struct queue *node = top; node && !run; node = child) {
    enum ff_rc rc =
        read_first(tx, INDEX_queue_inside, &(struct queue){.around = node->id}, false, &child);
    TRY(read_first(tx, INDEX_execution_queued, &(struct execution){.queue_id = node->id}, false,
                   &run));
    TRY(rc);
    *is_empty = node == top && !run && !child;
  }
  *out = run;
  return FF_OK;
}

/* A node can stay closed after its last run has left. *run can be NULL although the limit *holds runs. */
static enum ff_rc find_waiting_run(struct tx *tx, struct ff_str name, const struct execution **run,
                                   bool *holds) {
  struct tx_scan scan;
  bool is_empty = true;
  *run = NULL;
  TRY(tx_scan_open(tx, INDEX_queue_closed, &(struct queue){.closed_by = name}, true, 1, &scan));
  *holds = true;
  for (uint32_t seen = 0; is_empty && seen < EMPTY_NODES_MAX; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    *holds = record && text_equal(((const struct queue *)record)->closed_by, name);
    if (!*holds) break;
    TRY(find_run_in(tx, record, run, &is_empty));
  }
  return FF_OK;
}

/* ---- labels ---- */

static enum ff_rc label_from_waiting_run(struct tx *tx, struct ff_str name, struct ff_str *label) {
  const struct execution *run;
  TRY(find_waiting_run(tx, name, &run, &(bool){false}));
  return run && access_sees_run(tx, run) ? limit_by_find_label(tx, run, name, label) : FF_OK;
}

static int compare_with_limit(const void *name, const void *limit) {
  return text_compare(*(const struct ff_str *)name, ((const struct ff_limit *)limit)->limit);
}

static enum ff_rc label_from_running_runs(struct tx *tx, struct ff_limits page,
                                          struct ff_str *labels) {
  struct execution active = {.lifecycle_phase = FF_lifecycle_phase_active};
  struct tx_scan scan;
  bool is_loaded = true;
  TRY(tx_scan_open(tx, INDEX_execution_due, &active, false, RUNNING_EXPECTED, &scan));
  for (uint32_t seen = 0; seen < RUNNING_EXAMINED_MAX; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    if (!x) break;
    for (struct ff_str rest = x->derived_limits, name; lines_next(&rest, &name);) {
      const struct ff_limit *l =
          bsearch(&name, page.items, page.count, sizeof *l, compare_with_limit);
      if (l && limit_key_is_hashed(name) && !labels[l - page.items].len && access_sees_run(tx, x))
        is_loaded &= limit_by_find_label(tx, x, name, &labels[l - page.items]) != FF_MISS;
    }
  }
  return is_loaded ? FF_OK : FF_MISS;
}

/* A limit stores only its name, so the value comes from a run. An unreadable run gives no label. */
static enum ff_rc add_labels(struct tx *tx, struct ff_list_limits_result *r) {
  struct ff_str *labels = ARENA_ARRAY(tx_arena(tx), struct ff_str, r->limits.count + 1);
  bool is_loaded = true, needs_running = false;
  for (size_t i = 0; i < r->limits.count; i++) {
    const struct ff_limit *l = &r->limits.items[i];
    labels[i] = TEXT_LIT("");
    if (!limit_key_is_hashed(l->limit)) continue;
    if (l->waits) is_loaded &= label_from_waiting_run(tx, l->limit, &labels[i]) != FF_MISS;
    needs_running |= l->running && !labels[i].len;
  }
  if (!is_loaded || (needs_running && label_from_running_runs(tx, r->limits, labels) == FF_MISS))
    return FF_MISS;
  for (size_t i = 0; i < r->limits.count; i++)
    if (labels[i].len) r->labels = (struct ff_strs){labels, r->limits.count};
  return FF_OK;
}

/* ---- the operation ---- */

static enum ff_rc list_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_list_limits_args *a = args;
  (void)config, (void)prep, (void)arena;
  TRY(text_check(a->cursor, "cursor", TEXT_MAX_BYTES, e));
  TRY(text_check(a->contains, "contains", TEXT_MAX_BYTES, e));
  TRY(text_check(a->name, "name", TEXT_MAX_BYTES, e));
  if (!a->only.len || text_equal_c(a->only, "waiting") || text_equal_c(a->only, "defined"))
    return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "only", "must be `waiting`, `defined` or absent");
}

struct limit_page {
  struct tx *tx;
  const struct ff_list_limits_args *args;
  struct ff_limit *items;
  size_t count, size;
  struct ff_str hashed; /* the limit whose key is `contains`, under the latest name */
  enum ff_rc worst;
};

static bool has_text(struct limit_page *p, struct ff_str name) {
  if (text_contains(name, p->args->contains)) return true;
  if (!limit_key_is_hashed(name)) return false;
  if (!p->hashed.len || !text_equal(limit_base(p->hashed), limit_base(name)))
    p->hashed = limit_for_value(tx_arena(p->tx), name, p->args->contains);
  return text_equal(name, p->hashed);
}

/* Runs can also wait for a name that has no definition, which only its view shows. */
static bool may_be_listed(struct limit_page *p, const struct named_limit *l) {
  bool may_wait =
      l->closes || l->steps_wait || (!l->defined_at && limit_base(l->name).len == l->name.len);
  if (l->defined_at && !limit_is_bounded(l)) return false;
  if (text_equal_c(p->args->only, "defined") && !l->defined_at) return false;
  if (text_equal_c(p->args->only, "waiting") && !may_wait) return false;
  return has_text(p, l->name);
}

static void add_limit(struct limit_page *p, const struct named_limit *l) {
  struct ff_limit *item = &p->items[p->count];
  const struct execution *run;
  enum ff_rc rc = limit_view(p->tx, l, item);
  bool is_listed = true;
  if (rc == FF_OK && text_equal_c(p->args->only, "waiting")) {
    is_listed = item->waits;
    if (l->closes && !l->steps_wait) rc = find_waiting_run(p->tx, l->name, &run, &is_listed);
  }
  tx_note(rc, &p->worst);
  /* Guessing a match would fill the page, so that each load advances by only one page. */
  p->count += is_listed && (rc == FF_OK || !p->args->only.len);
}

static enum ff_rc add_page(struct limit_page *p, struct ff_str *next_cursor) {
  const struct ff_list_limits_args *a = p->args;
  struct named_limit from = {.name = TEXT_LIT(LIMIT_INTERNAL_END)};
  struct tx_scan scan;
  if (a->cursor.len && text_compare(a->cursor, from.name) > 0) from.name = a->cursor;
  uint32_t expected = a->only.len || a->contains.len ? PAGE_MAX : (uint32_t)p->size;
  TRY(tx_scan_open(p->tx, INDEX_limit_by_name, &from, true, expected + 1, &scan));
  struct ff_str last = from.name;
  for (uint32_t examined = 0;; examined++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct named_limit *l = record;
    if (!l) return FF_OK;
    bool is_candidate = may_be_listed(p, l);
    if (examined == EXAMINED_MAX || (is_candidate && p->count == p->size)) break;
    if (is_candidate) add_limit(p, l);
    last = l->name;
  }
  *next_cursor = last;
  return FF_OK;
}

static enum ff_rc add_named(struct limit_page *p) {
  struct ff_str name = p->args->name;
  struct ff_str both[] = {name,
                          arena_printf(tx_arena(p->tx), TEXT_FMT ":*", TEXT_ARG(limit_base(name)))};
  struct ff_strs names = names_sort_unique(both, ARRAY_LEN(both));
  for (size_t i = 0; i < names.count; i++) {
    const struct named_limit *l = NULL;
    if (text_compare(names.items[i], TEXT_LIT(LIMIT_INTERNAL_END)) <= 0) continue;
    tx_note(tx_get_named_limit(p->tx, &(struct named_limit){.name = names.items[i]}, &l),
            &p->worst);
    if (l && may_be_listed(p, l)) add_limit(p, l);
  }
  return FF_OK;
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_list_limits_args *a = args;
  struct ff_list_limits_result *r = result;
  struct limit_page page = {.tx = tx, .args = a};
  (void)prep, (void)e;
  page.size = !a->limit ? PAGE_DEFAULT : a->limit < PAGE_MAX ? a->limit : PAGE_MAX;
  page.items = ARENA_ARRAY(tx_arena(tx), struct ff_limit, page.size + 1);
  TRY(a->name.len ? add_named(&page) : add_page(&page, &r->next_cursor));
  TRY(page.worst);
  r->limits = (struct ff_limits){page.items, page.count};
  return add_labels(tx, r);
}

const struct op_code op_code_list_limits = {0, list_prepare, NULL, list_run};
