/*
 * Sends the index scans of a load, and reads their results.
 */
#include "record/eligible_key.h"
#include "store/event_rows.h"
#include "store/postgres/transaction.h"

#define NO_STATEMENT (UINT32_MAX - 1) /* the entry of a range that is known to be empty */

void postgres_ranges_init(struct postgres_ranges *r, struct postgres_session *c,
                          struct arena *arena, struct record_scan *scans, uint32_t count) {
  *r = (struct postgres_ranges){c,
                                arena,
                                scans,
                                count,
                                ARENA_ARRAY(&c->scratch, uint32_t, count + 1),
                                ARENA_ARRAY(&c->scratch, struct postgres_answer, count + 1)};
}

/* ---- sending ---- */

/* Whether the scan finds runs to claim. Concurrent claims must lock different runs. */
static bool is_claim(const struct postgres_ranges *r, const struct record_scan *s) {
  return r->c->writer && postgres_gives_work(s->index);
}

/* A reader's scans must share the snapshot of its other reads, so only claims scan windows. */
static bool can_scan_windows(const struct postgres_ranges *r, const struct record_scan *s) {
  return is_claim(r, s) && !s->keys_only && !s->listing && !s->subtrees && !s->reservation;
}

bool postgres_ranges_want_windows(const struct postgres_ranges *r) {
  if (!postgres_uses_windows(r->c->store)) return false;
  for (uint32_t i = 0; i < r->count; i++)
    if (r->scans[i].listing || can_scan_windows(r, &r->scans[i])) return true;
  return false;
}

static uint32_t add_window_scan(struct postgres_ranges *r, uint32_t scan) {
  enum { LIMIT_PARAM = 3, POSITION_PARTS = 4 };
  const struct record_scan *s = &r->scans[scan];
  const struct index_info *info = &index_infos[s->index];
  struct postgres_session *c = r->c;
  struct window_set windows =
      window_set_of_range(c->windows, s->index, s->from, s->after, &c->scratch);
  if (!windows.count) return NO_STATEMENT;
  struct execution from = *(const struct execution *)s->from;
  if (!s->after) from.priority = INT32_MAX;
  struct postgres_param params[LIMIT_PARAM + 1 + INDEX_PARTS_MAX];
  postgres_encode_windows(c, &windows, params);
  params[LIMIT_PARAM] = postgres_param_i64(c, (int64_t)s->limit + r->extra[scan]);
  for (unsigned i = 0; i < info->part_count; i++) /* the position comes before the prefix */
    params[LIMIT_PARAM + 1 + (i + POSITION_PARTS) % info->part_count] =
        postgres_param_of(&c->out[i], info->parts[i].field, &from);
  c->held_unseen = true;
  unsigned which =
      s->index == INDEX_execution_ready ? POSTGRES_SCAN_LINE_WINDOWS : POSTGRES_SCAN_LANE_WINDOWS;
  return postgres_pipe_add(c, POSTGRES_ST_FIXED(which), params, LIMIT_PARAM + 1 + info->part_count);
}

static uint32_t add_key_scan(struct postgres_session *c, const struct postgres_param *params) {
  struct buffer sql;
  buffer_init(&sql);
  buffer_append_c(&sql, "SELECT priority::int8,created_at,\"partition\"::int8,id FROM ");
  postgres_read_source(&sql, c->store->target.schema, RECORD_KIND_execution);
  buffer_printf(&sql,
                " AS t WHERE lane_id=$1 AND required_capabilities=$2 AND eligibility_state=%d"
                " ORDER BY t.priority DESC,t.created_at,t.\"partition\",t.id LIMIT $3::int8",
                FF_eligibility_state_eligible_now);
  uint32_t entry = postgres_pipe_add_text(c, sql.ptr, params, 3);
  buffer_fini(&sql);
  return entry;
}

static void add_scan(struct postgres_ranges *r, uint32_t scan) {
  const struct record_scan *s = &r->scans[scan];
  struct postgres_session *c = r->c;
  const struct index_info *info = &index_infos[s->index];
  struct postgres_param params[INDEX_PARTS_MAX + 2];
  unsigned bits = s->after ? POSTGRES_SCAN_AFTER : 0;
  if (s->backwards) bits |= POSTGRES_SCAN_BACKWARDS;
  if (s->may_skip_unfinished) bits = POSTGRES_SCAN_FINISHED + s->after + 2U * s->backwards;
  unsigned used = s->after ? info->part_count : info->prefix_count;
  if (is_claim(r, s)) bits |= POSTGRES_SCAN_LOCK, c->held_unseen = true;
  for (unsigned i = 0; i < used; i++)
    params[i] = postgres_param_of(&c->out[i], info->parts[i].field, s->from);
  params[used++] = postgres_param_i64(c, (int64_t)s->limit + r->extra[scan]);
  if (s->until && bits == POSTGRES_SCAN_AFTER) {
    bits = POSTGRES_SCAN_UNTIL;
    params[used++] = postgres_param_i64(c, s->until);
  } else if (s->index == INDEX_submission_due && !bits && postgres_uses_submission_floor(c)) {
    struct buffer *floor = &c->out[0]; /* the index has no prefix */
    buffer_clear(floor);
    if (postgres_encode_submission_floor(c->store, c->conn, floor)) {
      bits = POSTGRES_SCAN_FROM_FLOOR;
      params[used++] = (struct postgres_param){floor->ptr, floor->len};
    }
  }
  unsigned index = postgres_index_in_use(s->index);
  r->answers[scan].entry =
      s->keys_only ? add_key_scan(c, params)
                   : postgres_pipe_add(c, POSTGRES_ST_SCAN(index, bits), params, (int)used);
}

/* Whether the scan can share a statement. A claim scans many queues, and a statement for each would
 * dominate its cost. */
static bool is_plain(const struct postgres_ranges *r, const struct record_scan *s) {
  if (r->c->windows && can_scan_windows(r, s)) return false;
  if (s->listing || (is_claim(r, s) && s->index != INDEX_execution_ready)) return false;
  if (s->backwards ? s->may_skip_unfinished : postgres_index_is_aside(s->index)) return false;
  return !s->after && !s->keys_only && index_infos[s->index].prefix_count && !s->subtrees &&
         !s->reservation;
}

static bool is_alike(const struct record_scan *a, const struct record_scan *b) {
  return a->index == b->index && a->backwards == b->backwards;
}

/* One statement for ranges of one index: an array for each part of their prefixes, and one of limits. */
static void add_many(struct postgres_ranges *r, const uint32_t *scans, uint32_t count) {
  struct postgres_session *c = r->c;
  enum index_id index = r->scans[scans[0]].index;
  const struct index_info *info = &index_infos[index];
  struct postgres_param params[INDEX_PARTS_MAX + 1];
  for (unsigned p = 0; p <= info->prefix_count; p++) {
    const struct field *part = p < info->prefix_count ? info->parts[p].field : NULL;
    struct buffer *b = &c->out[p];
    buffer_clear(b);
    postgres_put_array(b, part ? postgres_type_oid(part) : OID_INT8, count);
    for (uint32_t i = 0; i < count; i++) {
      const struct record_scan *s = &r->scans[scans[i]];
      if (part) postgres_put_field(b, part, s->from);
      else postgres_put_i64_element(b, (int64_t)s->limit + r->extra[scans[i]]);
    }
    params[p] = (struct postgres_param){b->ptr, b->len};
  }
  bool locks = is_claim(r, &r->scans[scans[0]]);
  unsigned bits = locks ? POSTGRES_SCAN_MANY_LOCKED : POSTGRES_SCAN_MANY;
  if (r->scans[scans[0]].backwards) bits = POSTGRES_SCAN_MANY_BACKWARDS;
  c->held_unseen |= locks;
  unsigned statement = POSTGRES_ST_SCAN(postgres_index_in_use(index), bits);
  uint32_t entry = postgres_pipe_add(c, statement, params, info->prefix_count + 1);
  for (uint32_t i = 0; i < count; i++)
    r->answers[scans[i]] = (struct postgres_answer){entry, i + 1};
}

static uint32_t add_listing(struct postgres_session *c, const struct ready_listing *listing) {
  return postgres_lines_ask(c, listing, postgres_expects_no_lines(&c->store->absence, listing));
}

void postgres_ranges_ask(struct postgres_ranges *r, uint32_t from, uint32_t to) {
  uint32_t *alike = ARENA_ARRAY(&r->c->scratch, uint32_t, to - from + 1);
  for (uint32_t i = from; i < to; i++) r->answers[i] = (struct postgres_answer){UINT32_MAX, 0};
  for (uint32_t i = from; i < to; i++) {
    uint32_t count = 0;
    if (r->answers[i].entry != UINT32_MAX) continue;
    for (uint32_t k = i; k < to && is_plain(r, &r->scans[i]); k++)
      if (is_alike(&r->scans[k], &r->scans[i]) && is_plain(r, &r->scans[k])) alike[count++] = k;
    const struct record_scan *s = &r->scans[i];
    if (count > 1) add_many(r, alike, count);
    else if (s->subtrees) r->answers[i].entry = postgres_subtrees_ask(r->c, s->subtrees, s->limit);
    else if (s->reservation) r->answers[i].entry = postgres_reservation_ask(r->c, s->reservation);
    else if (s->listing) r->answers[i].entry = add_listing(r->c, s->listing);
    else if (r->c->windows && can_scan_windows(r, s)) r->answers[i].entry = add_window_scan(r, i);
    else add_scan(r, i);
  }
}

/* ---- reading ---- */

/* The first row of the range with this number, or of a later range. */
static int row_of(const PGresult *r, uint32_t place) {
  int low = 0, high = place ? PQntuples(r) : 0;
  while (low < high) {
    int middle = low + (high - low) / 2;
    if (postgres_get_i64(PQgetvalue(r, middle, 0)) < place) low = middle + 1;
    else high = middle;
  }
  return low;
}

static const void *read_key(const PGresult *rows, int row, const struct record_scan *s,
                            struct arena *arena) {
  struct execution *run = eligible_key_new(s, arena);
  run->priority = (int32_t)postgres_get_i64(PQgetvalue(rows, row, 0));
  run->created_at = postgres_get_i64(PQgetvalue(rows, row, 1));
  run->partition = (uint16_t)postgres_get_i64(PQgetvalue(rows, row, 2));
  memcpy(&run->id, PQgetvalue(rows, row, 3), sizeof run->id);
  return run;
}

static enum ff_rc read_scan(struct postgres_ranges *r, uint32_t scan, struct ff_error *e) {
  struct record_scan *s = &r->scans[scan];
  const struct postgres_answer *a = &r->answers[scan];
  if (a->entry == NO_STATEMENT) {
    store_scan_reset(s);
    s->complete = true;
    return FF_OK;
  }
  const PGresult *rows = postgres_pipe_result(r->c, a->entry);
  int row = row_of(rows, a->place);
  int end = a->place ? row_of(rows, a->place + 1) : PQntuples(rows);
  if (s->subtrees) postgres_subtrees_read(r->c, rows, r->arena, s->subtrees);
  if (s->reservation) postgres_reservation_read(rows, s->reservation);
  if (s->reservation) postgres_early_note_reservation(r->c, s->reservation);
  if (s->listing) postgres_lines_read(rows, r->arena, s);
  if (s->listing && r->c->windows) window_set_list_lines(r->c->windows, s->listing, r->arena);
  if (s->subtrees || s->reservation || s->listing) end = row;
  uint32_t found = (uint32_t)(end - row);
  enum record_kind kind = index_infos[s->index].kind;
  bool truncated = false;
  store_scan_reset(s);
  for (; row < end && s->count < s->limit; row++) {
    const void *record = NULL;
    struct ff_error why;
    enum ff_rc rc = FF_OK;
    if (s->keys_only) store_scan_push(s, read_key(rows, row, s, r->arena), r->arena);
    else if (postgres_row_load(rows, row, a->place > 0, kind, is_claim(r, s), r->arena, &record,
                               &why))
      rc = store_scan_step_over(s, &why, r->arena, e);
    else if (kind != RECORD_KIND_event) store_scan_push(s, record, r->arena);
    else rc = event_row_add_to_scan(record, s, r->arena, &truncated, e);
    if (rc) return rc;
  }
  s->complete = !truncated && row == end && found < s->limit + r->extra[scan];
  return FF_OK;
}

enum ff_rc postgres_ranges_read(struct postgres_ranges *r, uint32_t from, uint32_t to,
                                struct ff_error *e) {
  for (uint32_t i = from; i < to; i++) {
    enum ff_rc rc = read_scan(r, i, e);
    if (rc) return rc;
  }
  return FF_OK;
}

bool postgres_ranges_widen(struct postgres_ranges *r) {
  bool any = false;
  for (uint32_t i = 0; i < r->count; i++) {
    const struct record_scan *s = &r->scans[i];
    if (s->complete || s->count == s->limit) continue;
    r->extra[i] = 2 * s->unreadable_count;
    any = true;
  }
  return any;
}
