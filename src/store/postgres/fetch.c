/*
 * Loading keys and ranges in one pipeline: one round trip whatever is asked for.
 *
 * A writer's first fetch opens its transaction; what can change is locked, in one order
 * (held.c), and the clock is read behind the locks, so that time never lies before what was
 * loaded. A reader's fetch is a transaction of its own with one snapshot. A connection that broke, or a
 * deadlock, before anything was handed out is tried again; later it dooms the transaction: its apply is a
 * conflict.
 */
#include "store/postgres/postgres.h"

#include <stdlib.h>

struct fetch {
  struct postgres_session *c;
  struct arena *arena;
  struct record_get *gets;
  struct record_scan *scans;
  uint32_t get_count, scan_count;
  bool *known; /* gets that need not be asked (guess.c) */
  uint32_t *order; /* the others by kind, then key */
  uint32_t kind_first[RECORD_KIND_COUNT + 1]; /* of order */
  uint32_t kind_entry[RECORD_KIND_COUNT], kind_count[RECORD_KIND_COUNT], clock_entry;
  bool clock; /* the server's was asked */
  int64_t changes; /* of what is counted, at the time of the clock; -1 = not asked */
  int64_t guessed; /* the count for which lanes and settings were not asked; -1 = they were */
  int64_t changes_before; /* as somebody had seen it before anything was asked */
  struct postgres_ranges ranges; /* of the scans */
  bool queues;     /* of a writer that needs their lock (held.c) */
  uint32_t queues_entry; /* where it was tried; UINT32_MAX: nowhere */
  bool takes_free; /* this transaction holds locks and does not wait for more */
  bool anew;       /* another one begins in its place, which waits for all */
};

/* ---- keys ---- */

struct sorted_key {
  uint32_t get;
  enum record_kind kind;
  size_t len;
  const uint8_t *key;
};

static int compare_keys(const void *a, const void *b) {
  const struct sorted_key *x = a, *y = b;
  if (x->kind != y->kind) return x->kind < y->kind ? -1 : 1;
  int d = memcmp(x->key, y->key, x->len < y->len ? x->len : y->len);
  return d ? d : (x->len > y->len) - (x->len < y->len);
}

static void sort_gets(struct fetch *f) {
  struct arena *scratch = &f->c->scratch;
  struct sorted_key *keys = ARENA_ARRAY(scratch, struct sorted_key, f->get_count + 1);
  uint32_t count = 0;
  for (uint32_t i = 0; i < f->get_count; i++) {
    const struct record_get *g = &f->gets[i];
    if (f->known[i]) continue;
    uint8_t *key = arena_alloc(scratch, record_key_size(g->kind, g->key) + RECORD_KEY_FIXED_MAX);
    keys[count++] = (struct sorted_key){i, g->kind, record_key_encode(g->kind, g->key, key), key};
  }
  if (count > 1) qsort(keys, count, sizeof *keys, compare_keys);
  f->order = ARENA_ARRAY(scratch, uint32_t, count + 1);
  memset(f->kind_first, 0, sizeof f->kind_first);
  for (uint32_t i = 0; i < count; i++) {
    f->order[i] = keys[i].get;
    f->kind_first[keys[i].kind + 1] = i + 1;
  }
  for (unsigned k = 1; k <= RECORD_KIND_COUNT; k++)
    if (f->kind_first[k] < f->kind_first[k - 1]) f->kind_first[k] = f->kind_first[k - 1];
}

/* One statement for all keys of a kind: an array for each key column. */
static void add_gets(struct fetch *f, enum record_kind kind) {
  struct postgres_session *c = f->c;
  const struct record_info *info = &record_infos[kind];
  uint32_t first = f->kind_first[kind], count = f->kind_first[kind + 1] - first;
  struct postgres_param params[ARRAY_LEN(c->out)];
  INVARIANT(info->key_count < ARRAY_LEN(params));
  for (unsigned k = 0; k < info->key_count; k++) {
    struct buffer *b = &c->out[k];
    buffer_clear(b);
    postgres_put_array(b, postgres_type_oid(&info->fields[k]), count);
    for (uint32_t i = 0; i < count; i++)
      postgres_put_field(b, &info->fields[k], f->gets[f->order[first + i]].key);
    params[k] = (struct postgres_param){b->ptr, b->len};
  }
  bool lock = c->writer && postgres_layout(kind)->locks, free = lock && f->takes_free;
  enum postgres_kind_statement which = free   ? POSTGRES_GET_FREE
                                       : lock ? POSTGRES_GET_LOCK
                                              : POSTGRES_GET;
  uint8_t omits_data = true;
  for (uint32_t i = 0; i < count; i++) omits_data &= f->gets[f->order[first + i]].only_for_deletion;
  params[info->key_count] = (struct postgres_param){&omits_data, sizeof omits_data};
  f->kind_entry[kind] = postgres_pipe_add(c, POSTGRES_ST_KIND(kind, which), params,
                                          info->key_count + postgres_can_omit_data(kind));
  f->kind_count[kind] = UINT32_MAX;
  if (free)
    f->kind_count[kind] =
        postgres_pipe_add(c, POSTGRES_ST_KIND(kind, POSTGRES_COUNT), params, info->key_count);
}

/* Are there rows that others had locked? */
static bool left_out(const struct fetch *f, enum record_kind kind) {
  if (f->kind_count[kind] == UINT32_MAX) return false;
  const PGresult *count = postgres_pipe_result(f->c, f->kind_count[kind]);
  return postgres_get_i64(PQgetvalue(count, 0, 0)) >
         PQntuples(postgres_pipe_result(f->c, f->kind_entry[kind]));
}

static void read_gets(struct fetch *f, enum record_kind kind) {
  uint32_t first = f->kind_first[kind], count = f->kind_first[kind + 1] - first;
  const PGresult *r = postgres_pipe_result(f->c, f->kind_entry[kind]);
  for (int row = 0; row < PQntuples(r); row++) {
    int64_t ord = postgres_get_i64(PQgetvalue(r, row, 0));
    INVARIANT(ord >= 1 && ord <= count);
    struct record_get *g = &f->gets[f->order[first + (uint32_t)ord - 1]];
    struct ff_error why;
    if (postgres_row_load(r, row, 1, kind, false, f->arena, &g->record, &why))
      g->unreadable = store_error_keep(&why, f->arena);
    else if (postgres_can_omit_data(kind) && !PQgetisnull(r, row, PQnfields(r) - 1))
      g->omitted_bytes = (uint64_t)postgres_get_i64(PQgetvalue(r, row, PQnfields(r) - 1));
  }
}

/* ---- the pipeline ---- */

static bool needs_transaction(const struct fetch *f) {
  return !f->c->writer && f->get_count + f->scan_count > 1;
}

static bool asks_for_queues(const struct fetch *f) {
  uint32_t i = 0, k = 0;
  if (f->c->recalls) return false;
  while (i < f->get_count && !record_is_of_admission(f->gets[i].kind)) i++;
  while (k < f->scan_count && !record_is_of_admission(index_infos[f->scans[k].index].kind)) k++;
  return i < f->get_count || k < f->scan_count;
}

/* Who holds rows does not wait for it. */
static void lock_queues(struct fetch *f, bool opens) {
  bool tries = !opens && f->takes_free;
  uint32_t entry = postgres_pipe_add(
      f->c, POSTGRES_ST_FIXED(tries ? POSTGRES_TRY_QUEUES : POSTGRES_LOCK_QUEUES), NULL, 0);
  if (tries) f->queues_entry = entry;
}

static bool queues_left_out(const struct fetch *f) {
  return f->queues_entry != UINT32_MAX &&
         !*PQgetvalue(postgres_pipe_result(f->c, f->queues_entry), 0, 0);
}

/* BEGIN … loads … clock … COMMIT, of ranges [from, to). */
static void fill(struct fetch *f, uint32_t from, uint32_t to, bool first, bool last) {
  struct postgres_session *c = f->c;
  struct postgres_store *s = c->store;
  postgres_pipe_begin(c);
  bool opens = c->writer && (!c->in_transaction || f->anew);
  if (f->anew) postgres_held_restart(c, f->queues);
  else if (opens) (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_BEGIN), NULL, 0);
  f->queues_entry = UINT32_MAX;
  if (f->queues && !f->anew && (opens || !c->queues)) lock_queues(f, opens);
  f->anew = false;
  if (first && needs_transaction(f))
    (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_BEGIN_READ), NULL, 0);
  for (unsigned i = 1; first && i <= RECORD_KIND_COUNT; i++) { /* executions last */
    enum record_kind kind = (RECORD_KIND_execution + i) % RECORD_KIND_COUNT;
    if (f->kind_first[kind + 1] > f->kind_first[kind]) add_gets(f, kind);
  }
  postgres_ranges_ask(&f->ranges, from, to);
  f->clock = opens || (last && !s->clock_ms);
  f->clock_entry = UINT32_MAX;
  if (f->clock)
    f->clock_entry = postgres_pipe_add(
        c, POSTGRES_ST_FIXED(opens || !c->writer ? POSTGRES_CLOCK_CHECK : POSTGRES_CLOCK), NULL, 0);
  if (last && needs_transaction(f))
    (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_COMMIT), NULL, 0);
}

static enum ff_rc read_clock(struct fetch *f, int64_t *now, struct ff_error *e) {
  struct postgres_store *s = f->c->store;
  int64_t server = 0;
  if (f->clock) {
    const PGresult *r = postgres_pipe_result(f->c, f->clock_entry);
    if (PQntuples(r) != 1) {
      TRY(postgres_schema_check(s, f->c->conn, e));
      return error_set(e, FF_CODE_transport, "%s: the schema changed during a read; try again",
                       s->target.shown);
    }
    server = postgres_get_i64(PQgetvalue(r, 0, 0));
    server_clock_refine(&s->clock, server, f->c->pipe.began_us);
    if (PQnfields(r) == 4) {
      f->changes = postgres_get_i64(PQgetvalue(r, 0, 3));
      enum ff_rc rc =
          postgres_schema_compare(s, f->c->conn, postgres_get_i64(PQgetvalue(r, 0, 1)),
                                  (uint64_t)postgres_get_i64(PQgetvalue(r, 0, 2)), e);
      if (rc) return rc;
    }
  }
  *now = postgres_clock(s, server);
  return FF_OK;
}

/* Room in one pipeline for the fixed statements and a preparation of each. */
#define SCANS_AT_ONCE ((POSTGRES_PIPE_MAX - 16) / 2 - 2 * RECORD_KIND_COUNT)
_Static_assert(SCANS_AT_ONCE > 0, "a load fits a pipeline");

enum progress { STEP_DONE, STEP_FAILED, STEP_AGAIN, STEP_LOCKED };

static enum progress report_failure(struct postgres_session *c, struct ff_error *e) {
  const PGresult *bad = postgres_pipe_failure(c);
  (void)postgres_error(c->store, c->conn, bad, "read", e);
  postgres_session_failed(c, bad);
  return c->pipe.lost || postgres_is_conflict(bad) ? STEP_AGAIN : STEP_FAILED;
}

static enum progress run_part(struct fetch *f, uint32_t from, uint32_t to, int64_t *now,
                          struct ff_error *e) {
  struct postgres_session *c = f->c;
  bool first = from == 0, last = to == f->scan_count;
  fill(f, from, to, first, last);
  if (c->writer) c->in_transaction = true;
  if (!postgres_pipe_run(c)) return report_failure(c, e);
  enum ff_rc rc = FF_OK;
  if (queues_left_out(f)) return STEP_LOCKED;
  c->queues |= f->queues;
  for (unsigned kind = 0; first && kind < RECORD_KIND_COUNT; kind++) {
    if (f->kind_first[kind + 1] == f->kind_first[kind]) continue;
    if (left_out(f, (enum record_kind)kind)) return STEP_LOCKED;
    read_gets(f, (enum record_kind)kind);
  }
  if (!rc) rc = postgres_ranges_read(&f->ranges, from, to, e);
  if (!rc) rc = read_clock(f, now, e);
  return rc ? STEP_FAILED : STEP_DONE;
}

/* Lanes and settings that were answered from memory have changed meanwhile: they are asked as well. */
static bool unguess(struct fetch *f) {
  if (f->guessed < 0 || f->guessed == f->changes) return false;
  f->guessed = -1;
  for (uint32_t i = 0; i < f->get_count; i++)
    if (recall_is_global(f->gets[i].kind)) f->known[i] = false;
  sort_gets(f);
  return true;
}

static enum progress run_once(struct fetch *f, int64_t *now, struct ff_error *e) {
  enum progress step = STEP_DONE;
  uint32_t from = 0, to;
  for (uint32_t i = 0; i < f->get_count; i++) {
    if (f->known[i]) continue;
    f->gets[i].record = NULL;
    f->gets[i].unreadable = NULL;
    f->gets[i].omitted_bytes = 0;
  }
  f->changes_before = atomic_load(&f->c->store->changes);
  do {
    to = f->scan_count - from > SCANS_AT_ONCE ? from + SCANS_AT_ONCE : f->scan_count;
    step = run_part(f, from, to, now, e);
    from = to;
  } while (step == STEP_DONE && to < f->scan_count);
  return step;
}

/* A reader's transaction that failed is still open, as is a writer's. */
static void end_transaction(struct postgres_session *c) {
  if (!c->conn) return;
  if (c->writer) postgres_rollback(c);
  else if (PQtransactionStatus(c->conn) != PQTRANS_IDLE) {
    postgres_pipe_begin(c);
    (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_ROLLBACK), NULL, 0);
    if (!postgres_pipe_run(c)) postgres_session_drop(c);
  }
}

/* What was asked for, and behind it what this transaction has locked, in another one. */
static void begin_anew(struct fetch *f) {
  struct postgres_session *c = f->c;
  uint32_t room = f->get_count + c->held_count + 1;
  struct record_get *gets = ARENA_ARRAY(&c->scratch, struct record_get, room);
  bool *known = ARENA_ARRAY(&c->scratch, bool, room);
  memcpy(gets, f->gets, f->get_count * sizeof *gets);
  memcpy(known, f->known, f->get_count * sizeof *known);
  f->get_count += postgres_held_ask(c, gets + f->get_count);
  f->gets = gets;
  f->known = known;
  f->takes_free = false;
  f->anew = true;
  sort_gets(f);
}

/* Everything is there: its answers go where they were asked for. */
static void take_answers(struct fetch *f, struct record_get *gets, uint32_t get_count) {
  struct postgres_session *c = f->c;
  if (f->gets != gets) {
    memcpy(gets, f->gets, get_count * sizeof *gets);
    c->doomed |= !postgres_held_same(f->gets + get_count, f->get_count - get_count);
  }
  if (!c->recalls) return;
  postgres_held_add(c, gets, f->known, get_count, f->scans, f->scan_count);
  postgres_learn_loaded(c, gets, get_count, f->scans, f->scan_count, f->changes_before, f->changes);
}

static enum progress run_all(struct fetch *f, int64_t *now, struct ff_error *e) {
  f->c->windows = NULL;
  if (postgres_ranges_want_windows(&f->ranges) && !postgres_update_windows(f->c))
    return report_failure(f->c, e);
  enum progress step = run_once(f, now, e);
  while (step == STEP_DONE && (unguess(f) || postgres_ranges_widen(&f->ranges))) {
    postgres_pipe_clear(f->c);
    step = run_once(f, now, e);
  }
  return step;
}

/* Whether the round asks only for a reservation that the prefetch has already made. */
static bool is_reserved_early(struct fetch *f, int64_t *now) {
  struct postgres_session *c = f->c;
  struct record_scan *last = f->scan_count ? &f->scans[f->scan_count - 1] : NULL;
  int64_t server;
  if (!c->in_transaction || !last || !last->reservation) return false;
  /* The locks count as used even if the round has more to load. */
  if (!postgres_early_answer(c, last->reservation)) return false;
  if (f->get_count || f->scan_count > 1) return false;
  if (!server_clock_guess(&c->store->clock, &server)) return false;
  *now = postgres_clock(c->store, server);
  store_scan_reset(last);
  last->complete = true;
  postgres_held_add(c, NULL, NULL, 0, last, 1);
  return true;
}

#define TRIES 3
static enum ff_rc load(struct postgres_session *c, struct arena *arena, struct record_get *gets,
                       uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                       int64_t *now, struct ff_error *e) {
  if (!c->writer && get_count + scan_count == 0 && c->store->clock_ms) {
    *now = postgres_clock(c->store, 0);
    return FF_OK;
  }
  struct fetch f = {.c = c, .arena = arena, .gets = gets, .get_count = get_count,
                    .scans = scans, .scan_count = scan_count, .changes = -1};
  bool handed_out = c->in_transaction;
  if (!handed_out) c->doomed = false, postgres_held_none(c);
  if (!handed_out && !c->guessed) postgres_unsee(c);
  arena_reset(&c->scratch);
  f.known = ARENA_ARRAY(&c->scratch, bool, get_count + 1);
  if (is_reserved_early(&f, now)) return FF_OK;
  if (c->writer && scan_count) postgres_check_old_snapshot(c);
  if (c->recalls &&
      postgres_guess(c, arena, gets, get_count, scans, scan_count, f.known, now))
    return FF_OK;
  f.guessed = -1;
  if (c->recalls && !c->in_transaction)
    f.guessed = postgres_guess_globals(c, arena, gets, get_count, f.known);
  f.takes_free = c->held_count > 0 || (c->recalls && c->held_unseen);
  f.queues = c->writer && (c->queues || asks_for_queues(&f));
  sort_gets(&f);
  postgres_ranges_init(&f.ranges, c, arena, scans, scan_count);
  enum ff_rc rc = FF_OK;
  for (int i = 0; i < TRIES; i++) {
    rc = postgres_session_ready(c, e);
    if (rc) break;
    enum progress step = run_all(&f, now, e);
    if (step == STEP_LOCKED) {
      begin_anew(&f);
      step = run_all(&f, now, e);
    }
    bool lost = c->pipe.lost;
    postgres_pipe_clear(c);
    if (step == STEP_DONE) {
      take_answers(&f, gets, get_count);
      return FF_OK;
    }
    rc = e ? e->rc : FF_TRANSPORT;
    if (lost) postgres_session_drop(c);
    end_transaction(c);
    if (step == STEP_FAILED) break;
    if (handed_out) c->doomed = true;
  }
  return rc;
}

enum ff_rc postgres_fetch(struct store_session *session, struct arena *arena,
                          struct record_get *gets, uint32_t get_count, struct record_scan *scans,
                          uint32_t scan_count, int64_t *now, struct ff_error *e) {
  struct postgres_session *c = postgres_session_of(session);
  struct tree_cache *cache = postgres_tree_before_fetch(c, gets, get_count, scans, scan_count);
  if (!cache) return load(c, arena, gets, get_count, scans, scan_count, now, e);
  struct record_get *missed_gets = ARENA_ARRAY(arena, struct record_get, get_count + 1);
  struct record_scan *missed_scans = ARENA_ARRAY(arena, struct record_scan, scan_count + 1);
  uint32_t *origins = ARENA_ARRAY(arena, uint32_t, get_count + scan_count + 1);
  uint32_t get_misses = 0, scan_misses = 0;
  for (uint32_t i = 0; i < get_count; i++) {
    if (tree_cache_get(cache, &gets[i], arena)) continue;
    origins[get_misses] = i;
    missed_gets[get_misses++] = gets[i];
  }
  for (uint32_t i = 0; i < scan_count; i++) {
    if (tree_cache_scan(cache, &scans[i], arena)) continue;
    origins[get_misses + scan_misses] = i;
    missed_scans[scan_misses] = scans[i];
    missed_scans[scan_misses++].limit += tree_cache_read_ahead(cache, &scans[i]);
  }
  TRY(load(c, arena, missed_gets, get_misses, missed_scans, scan_misses, now, e));
  for (uint32_t i = 0; i < get_misses; i++) {
    tree_cache_add_get(cache, &missed_gets[i]);
    gets[origins[i]] = missed_gets[i];
  }
  for (uint32_t i = 0; i < scan_misses; i++) {
    struct record_scan *loaded = &missed_scans[i], *asked = &scans[origins[get_misses + i]];
    tree_cache_add_scan(cache, loaded);
    loaded->limit = asked->limit;
    if (loaded->count > asked->limit) loaded->count = asked->limit, loaded->complete = false;
    *asked = *loaded;
  }
  return FF_OK;
}
