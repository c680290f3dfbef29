/*
 * Loading keys and ranges: what is in memory is right, the tables have the rest.
 *
 * The writer learns what it reads, so that it seldom needs the tables twice; while it is at it, nobody
 * else changes or drops a row. A reader looks at both sides without being in anybody's way: it keeps
 * rows from leaving the memory, reads the tables, and then puts the two together in one moment.
 */
#include "store/sqlite/recent.h"

#include "record/ready.h"
#include "store/sqlite/sqlite.h"

/* ---- a range out of both ---- */

struct merge {
  struct sqlite_session *session;
  struct memory_data *rows;
  struct arena *arena;
  struct record_scan *scan, part; /* part: the tables' side, rows from `at` on are to come */
  uint32_t at;
  struct memory_walk walk;
  const struct btree_item *item; /* the memory's next, NULL = none */
};

static enum ff_rc take_part(struct merge *m, struct ff_error *e) {
  for (uint32_t i = 0; i < m->part.unreadable_count; i++)
    TRY(store_scan_step_over(m->scan, m->part.unreadable[i], m->arena, e));
  m->at = 0;
  return FF_OK;
}

/* Does the memory's next item come before that record, or is it the same row? */
static bool item_first(const struct merge *m, const void *record) {
  enum index_id index = m->scan->index;
  struct memory_key key;
  memory_key_index(&key, index, record, index_infos[index].part_count);
  size_t len = m->item->len;
  int order = memcmp(m->item->key, key.ptr, len < key.len ? len : key.len);
  if (order == 0) order = (len > key.len) - (len < key.len);
  memory_key_fini(&key);
  return m->scan->backwards ? order >= 0 : order <= 0;
}

/* The tables' next record that the memory says nothing of; NULL when there is none before the memory's next
 * one. Where the memory knows all of the newest rows, they are not read here only to be left out. */
static enum ff_rc next_record(struct merge *m, const void **record, struct ff_error *e) {
  enum record_kind kind = index_infos[m->scan->index].kind;
  for (;;) {
    for (; m->at < m->part.count; m->at++) {
      *record = m->part.records[m->at];
      if (!memory_row_locate(m->rows, kind, *record)) return FF_OK;
    }
    *record = NULL;
    if (m->part.complete) return FF_OK;
    const void *last = m->part.records[m->part.count - 1];
    if (m->item && item_first(m, last)) return FF_OK;
    m->part.from = last;
    m->part.after = true;
    m->part.keys_only = false;
    TRY(sqlite_table_scan(m->session, m->arena, &m->part, e));
    TRY(take_part(m, e));
  }
}

static enum ff_rc merge_all(struct merge *m, struct ff_error *e) {
  struct record_scan *s = m->scan;
  TRY(take_part(m, e));
  m->item = memory_walk_next(&m->walk);
  while (s->count < s->limit) {
    const void *record;
    TRY(next_record(m, &record, e));
    if (!record && !m->item) {
      s->complete = true;
      return FF_OK;
    }
    if (!record || (m->item && item_first(m, record))) {
      store_scan_push(s, memory_item_read(s, m->item, m->arena), m->arena);
      m->item = memory_walk_next(&m->walk);
    } else {
      store_scan_push(s, record, m->arena);
      m->at++;
    }
  }
  s->complete = !m->item && m->part.complete && m->at == m->part.count;
  return FF_OK;
}

/* `part` is the beginning of the range as the tables have it. Events follow each other by their ids:
 * the memory's come behind those of the tables. */
static enum ff_rc merge_scan(struct sqlite_session *c, struct memory_data *rows,
                             struct arena *arena, struct record_scan *s,
                             const struct record_scan *part, struct ff_error *e) {
  store_scan_reset(s);
  if (s->listing) {
    memory_list_lines(rows, s->listing, arena);
    s->complete = true;
    return FF_OK;
  }
  if (index_infos[s->index].kind == RECORD_KIND_event) {
    *s = *part;
    if (!part->complete) return FF_OK;
    const void *from = s->from;
    bool after = s->after;
    struct event behind = *(const struct event *)from;
    if (s->count) behind.event_id = ((const struct event *)s->records[s->count - 1])->event_id;
    s->from = &behind;
    s->after = after || s->count;
    memory_log_scan(rows, s, arena);
    s->from = from;
    s->after = after;
    return FF_OK;
  }
  struct merge m = {.session = c, .rows = rows, .arena = arena, .scan = s, .part = *part};
  memory_walk_begin(&m.walk, rows, s);
  enum ff_rc rc = merge_all(&m, e);
  memory_walk_end(&m.walk);
  return rc;
}

/* ---- the writer ---- */

static enum ff_rc get_as_writer(struct sqlite_session *c, struct arena *arena, struct record_get *g,
                                struct ff_error *e) {
  struct sqlite_recent *r = c->store->recent;
  g->record = NULL;
  g->unreadable = NULL;
  if (g->kind == RECORD_KIND_event) {
    g->record = memory_log_get(r->rows, ((const struct event *)g->key)->event_id, arena);
    return g->record ? FF_OK : sqlite_table_get(c, arena, g, e);
  }
  const struct memory_row *row = sqlite_recent_find(r, g->kind, g->key);
  if (row) {
    if (row->data) g->record = memory_row_read(row, arena);
    return FF_OK;
  }
  TRY(sqlite_table_get(c, arena, g, e));
  if (g->unreadable) return FF_OK;
  row = sqlite_recent_learn(r, g->kind, g->key, g->record);
  if (g->record) ((struct record_head *)(uintptr_t)g->record)->store_row = row->number;
  return FF_OK;
}

/* Takes from the memory what the cover holds of the range, behind what the scan has. True: that is
 * all that was asked for. */
static bool take_covered(const struct sqlite_cover *cover, struct record_scan *s,
                         struct memory_walk *walk, const struct btree_item **last,
                         struct arena *arena) {
  const struct btree_item *item;
  if (*last) btree_seek(walk->tree, (*last)->key, (*last)->len, true, &walk->cursor);
  while ((item = memory_walk_next(walk)) && sqlite_cover_holds(cover, item->key, item->len)) {
    if (s->count == s->limit) {
      s->complete = false;
      return true;
    }
    struct memory_row *row = item->value;
    row->used = true;
    store_scan_push(s, memory_row_read(row, arena), arena);
    *last = item;
  }
  s->complete = cover->whole;
  return cover->whole || s->count == s->limit;
}

/* Reads on in the tables. *readable false: a row there does not parse, so no stretch with it is ever
 * covered. */
static enum ff_rc learn_more(struct sqlite_session *c, struct arena *arena,
                             struct sqlite_cover *cover, const struct record_scan *s,
                             uint32_t limit, bool *readable, struct ff_error *e) {
  struct record_scan part = {.index = s->index,
                            .from = cover->last ? cover->last : s->from,
                            .after = cover->last != NULL,
                            .limit = limit};
  TRY(sqlite_table_scan(c, arena, &part, e));
  *readable = part.unreadable_count == 0;
  if (!*readable) return FF_OK;
  enum record_kind kind = index_infos[s->index].kind;
  for (uint32_t i = 0; i < part.count; i++)
    (void)sqlite_recent_learn(c->store->recent, kind, part.records[i], part.records[i]);
  sqlite_cover_extend(cover, &part);
  return FF_OK;
}

/* The range begins behind what is covered: reading all before it would be a waste. */
static bool begins_behind(const struct sqlite_cover *cover, const struct record_scan *s) {
  if (!s->after || cover->whole) return false;
  struct memory_key start;
  memory_key_index(&start, s->index, s->from, index_infos[s->index].part_count);
  bool behind = !sqlite_cover_holds(cover, start.ptr, start.len);
  memory_key_fini(&start);
  return behind;
}

static enum ff_rc scan_uncovered(struct sqlite_session *c, struct arena *arena,
                                 struct record_scan *s, struct ff_error *e) {
  struct record_scan part = *s;
  enum record_kind kind = index_infos[s->index].kind;
  TRY(sqlite_table_scan(c, arena, &part, e));
  /* What a writer reads it writes, as a rule: else each row would be looked for once more then. */
  for (uint32_t i = 0; i < part.count && kind != RECORD_KIND_event; i++)
    (void)sqlite_recent_learn(c->store->recent, kind, part.records[i], part.records[i]);
  return merge_scan(c, c->store->recent->rows, arena, s, &part, e);
}

/* Returns false after an error, which the next scan reports. */
static bool is_index_empty(sqlite3 *db, enum index_id index) {
  const struct index_info *info = &index_infos[index];
  sqlite3_stmt *st = NULL;
  struct buffer sql;
  buffer_init(&sql);
  buffer_printf(&sql, "SELECT 1 FROM %s INDEXED BY %s", record_infos[info->kind].name, info->name);
  if (info->when_field) buffer_append_c(&sql, " WHERE "), sqlite_index_condition(index, &sql);
  bool is_empty = sqlite3_prepare_v2(db, sql.ptr, (int)sql.len, &st, NULL) == SQLITE_OK &&
                  sqlite3_step(st) == SQLITE_DONE;
  sqlite3_finalize(st);
  buffer_fini(&sql);
  return is_empty;
}

static const enum index_id claim_indexes[] = {INDEX_execution_eligible, INDEX_execution_ready,
                                              INDEX_execution_claim_request, INDEX_queue_by_lane};

static bool scans_claim_index(const struct record_scan *scans, uint32_t count) {
  for (uint32_t i = 0; i < count; i++)
    for (size_t k = 0; k < ARRAY_LEN(claim_indexes); k++)
      if (scans[i].listing || scans[i].index == claim_indexes[k]) return true;
  return false;
}

/* If the tables have no entry in an index, all its records are in memory until the first of them is evicted. Claims
 * then need no SQL. */
static enum ff_rc probe_indexes(struct sqlite_session *c, struct ff_error *e) {
  enum { FETCHES_PER_PROBE = 1024 };
  struct sqlite_covers *all = &c->store->recent->covers;
  if (all->fetches_until_probe--) return FF_OK;
  all->fetches_until_probe = FETCHES_PER_PROBE;
  for (size_t i = 0; i < ARRAY_LEN(claim_indexes); i++) {
    if (all->has_whole_index[claim_indexes[i]]) continue;
    TRY(sqlite_table_view(c, e));
    all->has_whole_index[claim_indexes[i]] = is_index_empty(c->db, claim_indexes[i]);
  }
  return FF_OK;
}

static bool has_all_lines(const struct sqlite_recent *r) {
  for (size_t i = 0; i < READY_INDEXES; i++)
    if (!r->covers.has_whole_index[ready_indexes[i]]) return false;
  return true;
}

static enum ff_rc scan_as_writer(struct sqlite_session *c, struct arena *arena,
                                 struct record_scan *s, struct ff_error *e) {
  struct sqlite_recent *r = c->store->recent;
  INVARIANT(!s->backwards); /* that is for readers */
  if (s->listing && has_all_lines(r)) {
    ready_listing_reset(s);
    return merge_scan(c, r->rows, arena, s, s, e);
  }
  if (s->listing || index_infos[s->index].kind == RECORD_KIND_event)
    return scan_uncovered(c, arena, s, e);
  static const struct sqlite_cover everything = {.whole = true};
  struct memory_walk walk;
  const struct btree_item *last = NULL;
  memory_walk_begin(&walk, r->rows, s);
  if (sqlite_recent_has_all(r, s->index, &walk.prefix)) {
    store_scan_reset(s);
    (void)take_covered(&everything, s, &walk, &last, arena);
    memory_walk_end(&walk);
    return FF_OK;
  }
  struct sqlite_cover *cover = sqlite_cover_of(&r->covers, s->index, s->from);
  enum ff_rc rc = FF_OK;
  bool readable = !begins_behind(cover, s);
  if (readable) store_scan_reset(s);
  uint32_t more = s->limit < 4 ? 16 : s->limit < 256 ? 4 * s->limit : s->limit;
  while (!rc && readable && !take_covered(cover, s, &walk, &last, arena)) {
    rc = learn_more(c, arena, cover, s, more, &readable, e);
    if (!last) memory_walk_again(&walk, s);
  }
  memory_walk_end(&walk);
  return rc || readable ? rc : scan_uncovered(c, arena, s, e);
}

/* ---- readers ---- */

/* What the memory knows now. *missing: some key is not among it. */
static void get_recent(struct memory_data *rows, struct arena *arena, struct record_get *gets,
                       uint32_t count, bool *missing) {
  *missing = false;
  for (uint32_t i = 0; i < count; i++) {
    struct record_get *g = &gets[i];
    if (g->kind == RECORD_KIND_event) {
      const void *event = memory_log_get(rows, ((const struct event *)g->key)->event_id, arena);
      if (event) g->record = event;
      *missing |= !event;
      continue;
    }
    const struct memory_row *row = memory_row_locate(rows, g->kind, g->key);
    *missing |= !row;
    if (!row) continue;
    g->record = row->data ? memory_row_read(row, arena) : NULL;
    g->unreadable = NULL;
  }
}

static enum ff_rc get_tables(struct sqlite_session *c, struct arena *arena, struct record_get *gets,
                             uint32_t count, struct ff_error *e) {
  for (uint32_t i = 0; i < count; i++)
    if (!gets[i].record) TRY(sqlite_table_get(c, arena, &gets[i], e));
  return FF_OK;
}

static enum ff_rc fetch_both(struct sqlite_session *c, struct arena *arena, struct record_get *gets,
                             uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                             struct ff_error *e) {
  struct memory_data *rows = c->store->recent->rows;
  bool missing;
  for (uint32_t i = 0; i < get_count; i++) gets[i].record = gets[i].unreadable = NULL;
  pthread_rwlock_rdlock(&rows->lock);
  get_recent(rows, arena, gets, get_count, &missing);
  pthread_rwlock_unlock(&rows->lock);
  if (!missing && !scan_count) return FF_OK;
  TRY(get_tables(c, arena, gets, get_count, e));
  struct record_scan *parts = ARENA_ARRAY(arena, struct record_scan, scan_count + 1);
  for (uint32_t i = 0; i < scan_count; i++) {
    if (scans[i].may_skip_unfinished && scans[i].backwards)
      TRY(newest_finished_skip(c, &scans[i], arena, e));
    parts[i] = scans[i];
    /* Spare keys replace the runs that were just claimed. Continuing the scan would load rows. */
    if (parts[i].keys_only) parts[i].limit *= 2;
    TRY(sqlite_table_scan(c, arena, &parts[i], e));
  }
  pthread_rwlock_rdlock(&rows->lock);
  get_recent(rows, arena, gets, get_count, &missing);
  enum ff_rc rc = FF_OK;
  for (uint32_t i = 0; i < scan_count && !rc; i++)
    rc = merge_scan(c, rows, arena, &scans[i], &parts[i], e);
  pthread_rwlock_unlock(&rows->lock);
  return rc;
}

/* ---- the vtable entry ---- */

static enum ff_rc fetch_tables(struct sqlite_session *c, struct arena *arena,
                               struct record_get *gets, uint32_t get_count,
                               struct record_scan *scans, uint32_t scan_count,
                               struct ff_error *e) {
  for (uint32_t i = 0; i < get_count; i++) TRY(sqlite_table_get(c, arena, &gets[i], e));
  for (uint32_t i = 0; i < scan_count; i++) TRY(sqlite_table_scan(c, arena, &scans[i], e));
  return FF_OK;
}

static enum ff_rc fetch_as_writer(struct sqlite_session *c, struct arena *arena,
                                  struct record_get *gets, uint32_t get_count,
                                  struct record_scan *scans, uint32_t scan_count,
                                  struct ff_error *e) {
  if (scans_claim_index(scans, scan_count)) TRY(probe_indexes(c, e));
  for (uint32_t i = 0; i < get_count; i++) TRY(get_as_writer(c, arena, &gets[i], e));
  for (uint32_t i = 0; i < scan_count; i++) TRY(scan_as_writer(c, arena, &scans[i], e));
  return FF_OK;
}

enum ff_rc sqlite_fetch(struct store_session *session, struct arena *arena, struct record_get *gets,
                        uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                        int64_t *now, struct ff_error *e) {
  struct sqlite_session *c = sqlite_session_of(session);
  struct sqlite_recent *r = c->store->recent;
  TRY(sqlite_usable(c->store, e));
  enum ff_rc rc;
  if (c->writer) {
    sqlite_recent_believe(r);
    rc = fetch_as_writer(c, arena, gets, get_count, scans, scan_count, e);
  } else if (r) {
    pthread_rwlock_rdlock(&r->stay);
    rc = fetch_both(c, arena, gets, get_count, scans, scan_count, e);
    pthread_rwlock_unlock(&r->stay);
  } else {
    rc = fetch_tables(c, arena, gets, get_count, scans, scan_count, e);
  }
  sqlite_table_leave(c);
  if (!rc) *now = sqlite_clock(c->store);
  return rc;
}
