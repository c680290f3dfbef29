/*
 * Answers from memory, for writers that nobody else gets in the way of.
 *
 * They watch the count of applies from one transaction to the next (alone.c). As long
 * as each one was their own, what they have read and written is still so, and a batch that needs nothing else
 * goes to the server once. The watch is the proof: when somebody else has applied, the transaction does
 * nothing, everything is forgotten, and the batch runs again on what is loaded.
 *
 * The ID and the key of a new run can't be in the cache. They are assumed to be absent, and the commit checks that.
 */
#include "store/valkey/session.h"

#include "store/tree_cache.h"

/* What the apply compares and takes out of the indexes. */
static void remember(struct valkey_session *c, enum record_kind kind, const void *key,
                     const void *record, bool assumed) {
  struct ff_str name = valkey_row_key(&c->store->names, kind, key, &c->scratch);
  struct valkey_row *row = valkey_rows_at(&c->rows, kind, name);
  uint8_t *header = record ? ARENA_ARRAY(&c->replies, uint8_t, VALKEY_HEADER) : NULL;
  uint64_t version = record ? ((const struct record_head *)record)->version : 0;
  for (unsigned i = 0; header && i < 8; i++) header[i] = (uint8_t)(version >> (56 - 8 * i));
  if (assumed && !row->known) {
    row->next_assumed = c->rows.assumed;
    c->rows.assumed = row;
  }
  row->known = true;
  row->value = text_of((const char *)header, record ? VALKEY_HEADER : 0);
  row->loaded = record;
}

static bool is_watching(struct valkey_session *c, int64_t *now) {
  const struct valkey_link *link = &c->link;
  int64_t server;
  /* An apply by the function counts too, and ends the watch as anybody's would. */
  if (link->alone.known != link->alone.applies || link->alone.is_stale) return false;
  if (!c->recall || (!link->wire && !c->hopes)) return false;
  if (link->demotions != atomic_load(&c->store->demotions)) return false;
  if (!link->alone.watching || link->alone.rests || valkey_was_full(c->store)) return false;
  if (!server_clock_guess(&c->store->clock, &server) || !valkey_alone_lasts(c, server))
    return false;
  *now = valkey_clock(c->store, server);
  return true;
}

/* The cached run that a row belongs to, or NULL. */
static const struct execution *recall_owner(struct valkey_session *c, struct arena *arena,
                                            enum record_kind kind, const void *row) {
  struct execution key;
  const void *run = NULL;
  if (recall_rows_owner(kind, row, &key))
    (void)recall_row(c->recall, RECORD_KIND_execution, &key, 0, arena, &run);
  return run;
}

/* A wrong assumption repeats the batch and empties the cache, so duplicates stop the assuming for a while. */
static void pause_assuming(struct valkey_store *s) {
  enum { PAUSE_US = 10000000 };
  s->assumes_from_us = clock_monotonic_us() + PAUSE_US;
}

static bool is_assumable(const struct record_get *get) {
  return get->likely_absent && get->kind != RECORD_KIND_step;
}

/* A claim that joins a submission or a wake-up has been waiting, so it has already found its ranges empty. */
static bool recall_range(struct valkey_session *c, struct arena *arena, struct record_scan *scan,
                         bool submits) {
  const struct execution *run =
      scan->listing ? NULL : recall_owner(c, arena, index_infos[scan->index].kind, scan->from);
  struct recalled_range range;
  if (run) return recall_run_scan(c->recall, run, scan, arena, &range);
  if (!(submits || c->recalled) || !recall_claim_range_is_empty(c->recall, scan))
    return recall_scan(c->recall, scan, arena);
  store_scan_reset(scan);
  scan->complete = true;
  return true;
}

bool valkey_recall(struct valkey_session *c, struct arena *arena, struct record_get *gets,
                   uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                   int64_t *now) {
  if (!is_watching(c, now)) return false;
  bool *assumed = ARENA_ARRAY(&c->scratch, bool, get_count + 1), submits = false;
  for (uint32_t i = 0; i < get_count; i++) submits |= is_assumable(&gets[i]);
  submits = submits && clock_monotonic_us() >= c->store->assumes_from_us;
  for (uint32_t i = 0; i < scan_count; i++)
    if (!recall_range(c, arena, &scans[i], submits)) return false;
  for (uint32_t i = 0; i < get_count; i++) {
    gets[i].unreadable = NULL;
    const struct execution *run = recall_owner(c, arena, gets[i].kind, gets[i].key);
    if (run && recall_run_row(c->recall, run, &gets[i], arena)) continue;
    if (recall_row(c->recall, gets[i].kind, gets[i].key, 0, arena, &gets[i].record)) continue;
    if (!submits || !is_assumable(&gets[i])) return false;
    gets[i].record = NULL;
    assumed[i] = true;
  }
  for (uint32_t i = 0; i < get_count; i++)
    remember(c, gets[i].kind, gets[i].key, gets[i].record, assumed[i]);
  for (uint32_t i = 0; i < scan_count; i++)
    for (uint32_t k = 0; k < scans[i].count; k++)
      remember(c, index_infos[scans[i].index].kind, scans[i].records[k], scans[i].records[k],
               false);
  return c->link.alone.opened = c->recalled = true;
}

static bool recalls_tree(const struct valkey_session *c) {
  return clock_monotonic_us() >= c->store->recalls_tree_from_us;
}

/* A batch that has used the cache can commit only under its watch, so its retry has to load the tree. */
static void pause_recalling_tree(struct valkey_store *s) {
  enum { PAUSE_US = 1000000 };
  s->recalls_tree_from_us = clock_monotonic_us() + PAUSE_US;
}

bool valkey_recall_tree(struct valkey_session *c, struct arena *arena, struct record_scan *scan) {
  int64_t now;
  if (!tree_cache_takes(scan) || !recalls_tree(c) || !is_watching(c, &now)) return false;
  if (!recall_tree_scan(c->recall, scan, arena)) return false;
  for (uint32_t i = 0; i < scan->count; i++)
    remember(c, index_infos[scan->index].kind, scan->records[i], scan->records[i], false);
  return c->link.alone.opened = c->recalled = true;
}

#define AHEAD_MAX 256u

/* Who takes the first of many comes back for the next: each load brings twice as many more as the one before,
 * until others write. */
static bool comes_back(const struct record_scan *s) {
  return s->index == INDEX_execution_eligible && !s->after && s->limit < RECALL_MANY;
}

uint32_t valkey_recall_ahead(struct valkey_session *c, const struct record_scan *s) {
  if (!c->recall || c->contends) return 0;
  return comes_back(s) ? c->load_ahead : recall_tree_read_ahead(c->recall, s);
}

void valkey_recall_loaded(struct valkey_session *c, const struct record_get *gets,
                          uint32_t get_count, struct record_scan *scans, uint32_t scan_count) {
  if (!c->recall) return;
  recall_loaded(c->recall, gets, get_count, scans, scan_count, 0);
  for (uint32_t i = 0; i < get_count; i++)
    if (gets[i].record && is_assumable(&gets[i])) pause_assuming(c->store);
  for (uint32_t i = 0; i < scan_count; i++) {
    struct record_scan *s = &scans[i];
    if (comes_back(s) && !s->complete) {
      uint32_t more = 2 * c->load_ahead + s->limit;
      c->load_ahead = more < AHEAD_MAX ? more : AHEAD_MAX;
    }
    if (s->count > s->limit) s->count = s->limit, s->complete = false;
  }
  /* The cache answers these scans only beside a submission, so the next such claim will load again anyway. */
  for (uint32_t i = 0; i < scan_count; i++)
    if (scans[i].index == INDEX_execution_claim_request || scans[i].index == INDEX_execution_ready)
      c->load_ahead = 0;
}

void valkey_recall_expects(struct valkey_session *c, const struct store_group *g) {
  if (c->recall) recall_applied(c->recall, g, true, 0);
  c->expected = g;
}

void valkey_recall_undo(struct valkey_session *c) {
  if (c->recall) recall_forget_all(c->recall);
  c->expected = NULL;
}

void valkey_recall_applied(struct valkey_session *c, const struct store_group *g) {
  bool known = c->expected == g;
  c->expected = NULL;
  if (c->recalled && g->outcome != STORE_APPLIED) pause_recalling_tree(c->store);
  c->recalled = false;
  if (!c->recall) return;
  if (g->outcome == STORE_APPLIED && !g->changes.merge_count) {
    if (!known) recall_applied(c->recall, g, true, 0);
    c->link.alone.known += g->changes.write_count || g->changes.event_count;
  } else {
    if (c->rows.assumed) pause_assuming(c->store);
    recall_forget_all(c->recall);
    /* Even an empty cache can answer a fetch of only the time, so a retry would keep the outdated watch. */
    c->link.alone.is_stale = true;
    c->load_ahead = 0;
  }
}

enum ff_rc valkey_recall_prove(struct valkey_session *c, struct store_group *g,
                               struct ff_error *e) {
  const struct valkey_reply *replies[2];
  g->outcome = STORE_CONFLICT;
  if (!valkey_line_take(c) || !c->link.wire) return FF_OK;
  buffer_clear(&c->request);
  valkey_command(&c->request, "GET", c->store->names.fixed[VALKEY_APPLIES].ptr, NULL);
  bool assumes = c->rows.assumed != NULL;
  if (assumes) {
    valkey_word_c(&c->words, "EXISTS");
    for (const struct valkey_row *row = c->rows.assumed; row; row = row->next_assumed)
      valkey_word(&c->words, row->key.ptr, row->key.len);
    valkey_words_flush(&c->words, &c->request);
  }
  if (!valkey_session_exchange(c, &c->scratch, replies, assumes ? 2 : 1)) {
    valkey_session_drop(c);
    return FF_OK;
  }
  const struct valkey_reply *applies = replies[0];
  bool are_absent = !assumes || (valkey_is(replies[1], VALKEY_INTEGER, 0) && !replies[1]->integer);
  if (are_absent && valkey_alone_still(c, applies)) g->outcome = STORE_APPLIED;
  return applies->type == VALKEY_ERROR ? valkey_error(c->store, applies, "read", e) : FF_OK;
}
