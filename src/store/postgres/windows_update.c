/*
 * Brings the engine's windows (windows.h) up to date, before a claim or a poll uses them.
 *
 * A session updates a private copy and then shares it. Every set is valid for its own snapshot, so it doesn't matter
 * which session shares last. A new search replaces the windows once a minute, and logs the runs that they had missed.
 */
#include "store/postgres/transaction.h"

enum { LINE_PARTS = 5, UPDATE_PARAMS = 12 };
enum { COLUMN_VALUE = 6, COLUMN_SECOND_VALUE, COLUMN_KIND, COLUMN_STAMP, COLUMN_RUN };

struct update {
  struct postgres_session *session;
  struct window_set old; /* its xmax is 0 if there is none */
  uint32_t generation;
  bool searches;
};

bool postgres_uses_windows(const struct postgres_store *store) {
  return store->base.keeps_dead_rows && clock_monotonic_us() >= store->windows.unusable_until_us;
}

/* Transaction IDs can only be compared within one history of one server. */
static bool is_from_same_server(const struct postgres_windows *shared,
                                const struct postgres_session *c) {
  return shared->history == c->store->history &&
         shared->started_us == postgres_link(c->conn)->started_us;
}

/* A search is slow, so a claim leaves it to the polls for as long as it can. */
static void copy_shared_windows(struct update *update) {
  struct postgres_session *c = update->session;
  struct postgres_windows *shared = &c->store->windows;
  int64_t now_us = clock_monotonic_us();
  pthread_mutex_lock(&shared->lock);
  if (is_from_same_server(shared, c)) update->old = window_set_copy(&shared->set, &c->scratch);
  update->generation = shared->generation;
  update->searches = !update->old.xmax ||
                     now_us - shared->searched_us >= (c->writer ? 2 : 1) * POSTGRES_SEARCH_EVERY_US;
  if (update->searches) shared->searched_us = now_us;
  pthread_mutex_unlock(&shared->lock);
}

static void share_windows(const struct update *update, const struct window_set *set) {
  const struct postgres_session *c = update->session;
  struct postgres_windows *shared = &c->store->windows;
  pthread_mutex_lock(&shared->lock);
  if (shared->generation == update->generation) {
    shared->generation += update->searches; /* an update that began earlier may still miss a run */
    arena_reset(&shared->arena);
    shared->set = window_set_copy(set, &shared->arena);
    shared->history = postgres_link(c->conn)->history;
    shared->started_us = postgres_link(c->conn)->started_us;
  }
  pthread_mutex_unlock(&shared->lock);
}

/* ---- sending ---- */

static struct postgres_param encode_numbers(struct postgres_session *c, const int64_t *numbers,
                                            uint32_t count) {
  struct buffer *array = &c->out[0];
  buffer_clear(array);
  postgres_put_array(array, OID_INT8, count);
  for (uint32_t i = 0; i < count; i++) postgres_put_i64_element(array, numbers[i]);
  return postgres_param_copy(c, array->ptr, array->len);
}

void postgres_encode_windows(struct postgres_session *c, const struct window_set *set,
                             struct postgres_param params[3]) {
  int64_t *numbers = ARENA_ARRAY(&c->scratch, int64_t, set->count + 1);
  for (uint32_t i = 0; i < set->count; i++) numbers[i] = set->items[i].line.priority;
  params[0] = encode_numbers(c, numbers, set->count);
  for (uint32_t i = 0; i < set->count; i++) numbers[i] = set->items[i].line.created_at;
  params[1] = encode_numbers(c, numbers, set->count);
  for (uint32_t i = 0; i < set->count; i++) numbers[i] = set->items[i].last_created_at;
  params[2] = encode_numbers(c, numbers, set->count);
}

/* Encodes the parts of each line, and the subscripts of its first and last window, which start at 1. */
static void encode_lines(struct postgres_session *c, const struct window_set *set,
                         struct postgres_param params[LINE_PARTS + 2]) {
  int64_t *firsts = ARENA_ARRAY(&c->scratch, int64_t, set->count + 1);
  int64_t *lasts = ARENA_ARRAY(&c->scratch, int64_t, set->count + 1);
  uint32_t lines = 0;
  for (uint32_t i = 0; i < set->count; i++) {
    if (i == 0 || !window_shares_line(&set->items[i - 1], &set->items[i])) firsts[lines++] = i + 1;
    lasts[lines - 1] = i + 1;
  }
  for (unsigned part = 0; part < LINE_PARTS; part++) {
    const struct field *field = index_infos[INDEX_execution_ready].parts[part].field;
    struct buffer *array = &c->out[0];
    buffer_clear(array);
    postgres_put_array(array, postgres_type_oid(field), lines);
    for (uint32_t i = 0; i < lines; i++) {
      struct execution key = ready_line_key(&set->items[firsts[i] - 1].line);
      postgres_put_field(array, field, &key);
    }
    params[part] = postgres_param_copy(c, array->ptr, array->len);
  }
  params[LINE_PARTS] = encode_numbers(c, firsts, lines);
  params[LINE_PARTS + 1] = encode_numbers(c, lasts, lines);
}

static uint32_t queue_statement(const struct update *update) {
  struct postgres_session *c = update->session;
  const struct window_set *old = &update->old;
  struct postgres_param params[UPDATE_PARAMS];
  if (update->searches)
    return postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_FIND_WINDOWS), NULL, 0);
  params[0] = postgres_param_i64(c, old->xmax);
  params[1] = encode_numbers(c, old->open_transactions, old->open_count);
  encode_lines(c, old, &params[2]);
  postgres_encode_windows(c, old, &params[UPDATE_PARAMS - 3]);
  return postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_UPDATE_WINDOWS), params, UPDATE_PARAMS);
}

static bool has_window_in(const struct window_set *set, struct ff_strs lanes) {
  for (uint32_t i = 0; i < set->count; i++)
    for (size_t k = 0; k < lanes.count; k++)
      if (text_equal(set->items[i].line.lane_id, lanes.items[k])) return true;
  return false;
}

bool postgres_windows_add_check(struct postgres_session *c, struct postgres_guard *guard,
                                struct ff_strs lanes, size_t listed_count) {
  struct postgres_windows *shared = &c->store->windows;
  pthread_mutex_lock(&shared->lock);
  const struct window_set *set = &shared->set;
  bool can_check = set->xmax && is_from_same_server(shared, c) && !has_window_in(set, lanes);
  if (can_check) {
    struct postgres_param *params =
        postgres_guard_add(c, guard, POSTGRES_ST_FIXED(POSTGRES_PROVE_NO_NEW_RUNS));
    params[0] = postgres_param_i64(c, set->xmax);
    params[1] = encode_numbers(c, set->open_transactions, set->open_count);
    params[2] = postgres_lanes_as_text(c, lanes);
    params[3] = postgres_lanes_as_text(c, (struct ff_strs){lanes.items, listed_count});
  }
  pthread_mutex_unlock(&shared->lock);
  return can_check;
}

/* ---- reading ---- */

static int64_t read_number(const PGresult *rows, int row, int column) {
  return postgres_get_i64(PQgetvalue(rows, row, column));
}

/* Keeps the windows of a line from its first run on. The earlier ones are empty. */
static void keep_windows(const struct window_set *old, uint32_t first, int64_t created_at,
                         struct window_set *set) {
  struct line_window *head = &set->items[set->count];
  for (uint32_t i = first; i < old->count && window_shares_line(&old->items[first], &old->items[i]);
       i++)
    set->items[set->count++] = old->items[i];
  head->line.created_at = created_at;
}

static struct window_set read_windows(const struct update *update, const PGresult *rows) {
  struct arena *arena = &update->session->scratch;
  size_t row_count = (size_t)PQntuples(rows);
  struct window_set set = {
      .items = ARENA_ARRAY(arena, struct line_window, row_count + update->old.count),
      .open_transactions = ARENA_ARRAY(arena, int64_t, row_count)};
  for (int row = 0; row < PQntuples(rows); row++) {
    struct ready_line line = postgres_read_line(rows, row);
    int64_t value = read_number(rows, row, COLUMN_VALUE);
    int64_t second_value = read_number(rows, row, COLUMN_SECOND_VALUE);
    switch ((enum window_row)read_number(rows, row, COLUMN_KIND)) {
      case WINDOW_ROW_WINDOW:
        set.items[set.count++] = (struct line_window){ready_line_copy(&line, arena), second_value};
        break;
      case WINDOW_ROW_FIRST_RUN:
        keep_windows(&update->old, (uint32_t)second_value - 1, value, &set);
        break;
      case WINDOW_ROW_OPEN_TRANSACTION: set.open_transactions[set.open_count++] = value; break;
      case WINDOW_ROW_XMAX: set.xmax = value; break;
    }
  }
  window_set_merge(&set);
  return set;
}

/* A search returns the first run of each line and priority. The old windows or their next update must have had it. */
static void log_missed_runs(const struct update *update, const PGresult *rows, int64_t xmax) {
  for (int row = 0; row < PQntuples(rows); row++) {
    if (read_number(rows, row, COLUMN_KIND) != WINDOW_ROW_WINDOW) continue;
    struct ready_line position = postgres_read_line(rows, row);
    int64_t stamp = read_number(rows, row, COLUMN_STAMP);
    bool is_new = !window_set_could_see(&update->old, stamp) && stamp <= xmax;
    if (!is_new && !window_set_covers(&update->old, &position))
      postgres_warn_of_missed_run(update->session->store, "claims missed the ready run",
                                  "execution", PQgetvalue(rows, row, COLUMN_RUN));
  }
}

bool postgres_update_windows(struct postgres_session *c) {
  struct update update = {.session = c};
  bool reconnected = c->reconnected;
  c->windows = NULL;
  copy_shared_windows(&update);
  postgres_pipe_begin(c);
  uint32_t entry = queue_statement(&update);
  if (!postgres_pipe_run(c)) return false;
  c->reconnected = reconnected;
  const PGresult *rows = postgres_pipe_result(c, entry);
  struct window_set set = read_windows(&update, rows);
  bool has_lost_transactions =
      set.xmax < update.old.xmax; /* after a crash, their IDs are used again */
  if (set.count > WINDOWS_MAX || has_lost_transactions) {
    postgres_forget_windows(c->store);
    if (!has_lost_transactions)
      c->store->windows.unusable_until_us = clock_monotonic_us() + POSTGRES_SEARCH_EVERY_US;
    return true;
  }
  if (update.searches && update.old.xmax) log_missed_runs(&update, rows, set.xmax);
  share_windows(&update, &set);
  c->windows = arena_copy(&c->scratch, &set, sizeof set);
  return true;
}
