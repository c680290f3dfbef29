/*
 * Pipelines: many statements sent together, one wait for all their results.
 *
 * The connection is non-blocking: results are taken in while statements still go out, so that
 * neither side waits for the other with full buffers.
 *
 * Behind a pooler in transaction mode, statements are unnamed, and the pipe starts each transaction with a prologue
 * that replaces the state of a session. Callers send the same statements in both modes, in the same round trips. They
 * must begin and end transactions with POSTGRES_BEGIN, POSTGRES_BEGIN_READ, POSTGRES_COMMIT and POSTGRES_ROLLBACK.
 * A pipeline without these is one implicit transaction.
 */
#include "store/postgres/session.h"

void postgres_pipe_clear(struct postgres_session *c) {
  struct postgres_pipe *p = &c->pipe;
  for (uint32_t i = 0; i < p->count; i++) PQclear(p->entries[i].result);
  p->count = p->failed = 0;
  p->bytes = 0;
  p->sent = p->lost = p->too_large = p->is_implicit = false;
}

void postgres_pipe_begin(struct postgres_session *c) {
  postgres_pipe_clear(c);
  c->pipe.began_us = clock_boot_us();
  c->pipe.in_transaction = PQtransactionStatus(c->conn) != PQTRANS_IDLE;
  if (!c->conn || !PQenterPipelineMode(c->conn)) c->pipe.lost = true;
}

static struct postgres_entry *entry_new(struct postgres_pipe *p, unsigned statement, bool prepare) {
  INVARIANT(p->count < POSTGRES_PIPE_MAX);
  p->entries[p->count] = (struct postgres_entry){(uint16_t)statement, prepare};
  return &p->entries[p->count++];
}

static void prepare_text(struct postgres_session *c, unsigned statement, const char *name,
                         const char *sql) {
  (void)entry_new(&c->pipe, statement, true);
  c->prepared[statement] = true; /* taken back when its result says otherwise */
  if (!PQsendPrepare(c->conn, name, sql, 0, NULL)) c->pipe.lost = true;
}

static void prepare(struct postgres_session *c, unsigned statement, const char *name) {
  struct buffer sql;
  buffer_init(&sql);
  postgres_sql(c->store->target.schema, statement, &sql);
  prepare_text(c, statement, name, sql.ptr);
  buffer_fini(&sql);
}

/* ---- behind a pooler ---- */

static void send_prologue_statement(struct postgres_session *c, const char *sql) {
  entry_new(&c->pipe, 0, false)->prologue = true;
  if (!c->pipe.lost && !PQsendQueryParams(c->conn, sql, 0, NULL, NULL, NULL, NULL, 1))
    c->pipe.lost = true;
}

/* A pool keeps the backends that started while the database or role was read-only, so reconnecting doesn't help. This
 * makes the transaction read-only only if that setting still exists, or if it has another source. */
static const char reapply_read_only[] =
    ",CASE WHEN current_setting('default_transaction_read_only')='off' THEN NULL WHEN "
    "(SELECT source FROM pg_settings WHERE name='default_transaction_read_only') NOT IN "
    "('database','user','database user') OR EXISTS(SELECT FROM pg_db_role_setting,"
    "unnest(setconfig) item WHERE item~*'^default_transaction_read_only=(on|[ty1])' AND "
    "setdatabase IN (0,(SELECT oid FROM pg_database WHERE datname=current_database())) AND "
    "(setrole=0 OR pg_get_userbyid(setrole)=session_user)) "
    "THEN set_config('transaction_read_only','on',true) END";

/* Applies our settings, and divides by zero unless what the session checked when it connected is still true: it has the
 * same server, and the store is not being copied and has not moved. The marks are read after the lock is taken. */
static void send_prologue(struct postgres_session *c) {
  const struct postgres_store *s = c->store;
  struct buffer sql;
  buffer_init(&sql);
  postgres_settings_sql(s, c->conn, &sql);
  if (c->writer && atomic_load(&s->was_read_only)) {
    send_prologue_statement(c, "SET transaction_read_only=off");
    buffer_append_c(&sql, reapply_read_only);
  }
  if (!s->target.read_only)
    buffer_printf(&sql, ",1/(" POSTGRES_STARTED_US "=%lld)::int4",
                  (long long)postgres_link(c->conn)->started_us);
  if (c->writer && !s->visitor) {
    buffer_append_c(&sql, ",1/(");
    postgres_enter_sql(s, true, &sql);
    buffer_append_c(&sql, ")::int4");
    send_prologue_statement(c, sql.ptr);
    buffer_clear(&sql);
    buffer_append_c(&sql, "SELECT 1/(count(*)=0)::int4");
    postgres_marks_sql(s, &sql);
  }
  send_prologue_statement(c, sql.ptr);
  buffer_fini(&sql);
}

/* The isolation level lasts for the implicit transaction. SET TRANSACTION would log a warning. */
static void ensure_transaction(struct postgres_session *c) {
  if (c->pipe.in_transaction) return;
  send_prologue_statement(c, "SET transaction_isolation='read committed'");
  send_prologue(c);
  c->pipe.in_transaction = true;
}

static uint32_t send_pooled(struct postgres_session *c, unsigned statement, int count,
                            const char *const *values, const int *lengths, const int *binary) {
  struct postgres_pipe *p = &c->pipe;
  bool begins = statement == POSTGRES_ST_FIXED(POSTGRES_BEGIN) ||
                statement == POSTGRES_ST_FIXED(POSTGRES_BEGIN_READ);
  bool ends = statement == POSTGRES_ST_FIXED(POSTGRES_COMMIT) ||
              statement == POSTGRES_ST_FIXED(POSTGRES_ROLLBACK);
  if (!begins && !ends) ensure_transaction(c);
  struct buffer sql;
  buffer_init(&sql);
  postgres_sql(c->store->target.schema, statement, &sql);
  uint32_t number = p->count;
  (void)entry_new(p, statement, false);
  if (!p->lost && !PQsendQueryParams(c->conn, sql.ptr, count, NULL, values, lengths, binary, 1))
    p->lost = true;
  buffer_fini(&sql);
  if (!p->in_transaction && begins) send_prologue(c);
  p->in_transaction = !ends;
  return number;
}

/* ---- queueing ---- */

/* Fills the three arrays that libpq takes. An oversized value fails the pipeline. */
static void split_params(struct postgres_session *c, const struct postgres_param *params,
                         int param_count, const char **values, int *lengths, int *binary) {
  for (int i = 0; i < param_count; i++) {
    if (params[i].len > POSTGRES_VALUE_MAX) c->pipe.lost = c->pipe.too_large = true;
    values[i] = params[i].data;
    lengths[i] = (int)params[i].len;
    binary[i] = 1;
    c->pipe.bytes += params[i].len;
  }
}

#define PARAMS_MAX 28
uint32_t postgres_pipe_add(struct postgres_session *c, unsigned statement,
                           const struct postgres_param *params, int param_count) {
  const char *values[PARAMS_MAX];
  int lengths[PARAMS_MAX], binary[PARAMS_MAX];
  char name[16];
  INVARIANT(param_count <= PARAMS_MAX);
  split_params(c, params, param_count, values, lengths, binary);
  if (!c->pipe.lost && postgres_link(c->conn)->pooled)
    return send_pooled(c, statement, param_count, values, lengths, binary);
  snprintf(name, sizeof name, "ff%u", statement);
  if (!c->pipe.lost && !c->prepared[statement]) prepare(c, statement, name);
  uint32_t number = c->pipe.count;
  (void)entry_new(&c->pipe, statement, false);
  if (!c->pipe.lost &&
      !PQsendQueryPrepared(c->conn, name, param_count, values, lengths, binary, 1))
    c->pipe.lost = true;
  return number;
}

unsigned postgres_variant_number(struct postgres_session *c, enum postgres_family family,
                                 const void *identity, size_t size) {
  if (c->pipe.lost) return 0;
  if (postgres_link(c->conn)->pooled) return POSTGRES_ST_VARIANT(family, 0); /* never prepared */
  uint64_t hash = hash_fnv1a64(identity, size) | UINT64_C(1) << 63, *slots = c->variants[family];
  for (unsigned i = 0; i < POSTGRES_VARIANTS; i++) {
    if (!slots[i]) slots[i] = hash;
    if (slots[i] == hash) return POSTGRES_ST_VARIANT(family, i);
  }
  return 0;
}

uint32_t postgres_pipe_add_variant(struct postgres_session *c, unsigned statement, const char *sql,
                                   const struct postgres_param *params, int param_count) {
  size_t size = (size_t)param_count + 1;
  const char **values = ARENA_ARRAY(&c->scratch, const char *, size);
  int *lengths = ARENA_ARRAY(&c->scratch, int, size), *binary = ARENA_ARRAY(&c->scratch, int, size);
  split_params(c, params, param_count, values, lengths, binary);
  bool is_pooled = !c->pipe.lost && postgres_link(c->conn)->pooled;
  bool is_named = statement && !is_pooled && !c->pipe.lost;
  if (is_pooled) ensure_transaction(c);
  char name[16];
  snprintf(name, sizeof name, "ff%u", statement);
  if (is_named && !c->prepared[statement]) prepare_text(c, statement, name, sql);
  (void)entry_new(&c->pipe, statement, false);
  if (!c->pipe.lost && is_named)
    c->pipe.lost = !PQsendQueryPrepared(c->conn, name, param_count, values, lengths, binary, 1);
  else if (!c->pipe.lost)
    c->pipe.lost = !PQsendQueryParams(c->conn, sql, param_count, NULL, values, lengths, binary, 1);
  return c->pipe.count - 1;
}

uint32_t postgres_pipe_add_text(struct postgres_session *c, const char *sql,
                                const struct postgres_param *params, int param_count) {
  unsigned statement = postgres_variant_number(c, POSTGRES_TEXTS, sql, strlen(sql));
  return postgres_pipe_add_variant(c, statement, sql, params, param_count);
}

const PGresult *postgres_pipe_result(const struct postgres_session *c, uint32_t entry) {
  return c->pipe.entries[entry].result;
}

const PGresult *postgres_pipe_failure(const struct postgres_session *c) {
  return c->pipe.failed < c->pipe.count ? postgres_pipe_result(c, c->pipe.failed) : NULL;
}

/* ---- running ---- */

static bool is_good(const PGresult *r) {
  ExecStatusType status = PQresultStatus(r);
  return status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK;
}

/* One result; true when it was the end of the pipeline. */
static bool take_result(struct postgres_session *c, PGresult *r, uint32_t *at) {
  struct postgres_pipe *p = &c->pipe;
  if (!r) { /* the end of one statement's results */
    if (*at < p->count && p->entries[*at].result) ++*at;
    return false;
  }
  if (PQresultStatus(r) == PGRES_PIPELINE_SYNC) {
    PQclear(r);
    return true;
  }
  /* An error after the last statement, such as a failed implicit commit. Some versions of libpq never report the end
   * of such a pipeline, so the connection is given up. */
  if (*at >= p->count) {
    PQclear(r);
    p->lost = true;
    return true;
  }
  struct postgres_entry *entry = &p->entries[*at];
  if (entry->result) PQclear(entry->result);
  entry->result = r;
  if (is_good(r)) return false;
  if (entry->prepare) c->prepared[entry->statement] = false;
  if (*at < p->failed) p->failed = *at;
  return false;
}

static bool gather(struct postgres_session *c) {
  uint32_t at = 0, looks = c->pipe.count; /* each statement may take its time */
  for (int writing = 1;;) {
    if (writing) writing = PQflush(c->conn);
    if (writing < 0) writing = 0; /* what the server said before it left is still to be read */
    while (!PQisBusy(c->conn)) {
      PGresult *r = PQgetResult(c->conn);
      if (!r && PQstatus(c->conn) != CONNECTION_OK) return false;
      if (take_result(c, r, &at)) return true;
    }
    if (!postgres_await(c, writing != 0, &looks)) {
      /* Results that had come before the end. */
      while (PQstatus(c->conn) == CONNECTION_OK && !PQisBusy(c->conn)) {
        PGresult *r = PQgetResult(c->conn);
        if (!r && at >= c->pipe.count) break;
        if (take_result(c, r, &at)) return true;
      }
      return false;
    }
  }
}

/* Statements whose preparation was skipped behind a failure are not prepared. */
static void settle_prepared(struct postgres_session *c) {
  struct postgres_pipe *p = &c->pipe;
  for (uint32_t i = 0; i < p->count; i++)
    if (p->entries[i].prepare && (!p->entries[i].result || !is_good(p->entries[i].result)))
      c->prepared[p->entries[i].statement] = false;
}

/* Another version of this program came and went, and the types that this connection knows with it. */
static bool is_outdated(const PGresult *r) {
  return postgres_state_is(r, "42704") ||
         (postgres_state_is(r, "XX000") &&
          strncmp(PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY), "cache lookup failed", 19) == 0);
}

/* Such a failure is reported as a lost connection, so that the caller reconnects and retries. Connecting then returns
 * the precise error, if there still is one. */
static bool needs_new_connection(struct postgres_session *c, const struct postgres_entry *failed) {
  bool is_standby = postgres_state_is(failed->result, "0A000"); /* rejects read-write mode */
  if (failed->prologue && (is_standby || postgres_is_conflict(failed->result))) {
    postgres_retire_connections(c->store, c->conn);
    return true;
  }
  /* A backend that started while the database was read-only stays read-only. */
  if (postgres_state_is(failed->result, "25006") && c->writer)
    return !atomic_exchange(&c->store->was_read_only, true) || !c->reconnected;
  return is_outdated(failed->result);
}

bool postgres_pipe_run(struct postgres_session *c) {
  struct postgres_pipe *p = &c->pipe;
  p->failed = p->count;
  if (p->lost) return false;
  p->sent = true;
  bool has_ended = PQpipelineSync(c->conn) && gather(c);
  p->lost = p->lost || !has_ended || !PQexitPipelineMode(c->conn);
  settle_prepared(c);
  if (p->failed < p->count && needs_new_connection(c, &p->entries[p->failed])) p->lost = true;
  if (PQtransactionStatus(c->conn) == PQTRANS_IDLE) c->reconnected = false;
  return !p->lost && p->failed == p->count;
}

/* ---- rows by key and version ---- */

/* Arrays of the key columns, of the versions, and how many there are. */
void postgres_pipe_named(struct postgres_session *c, enum postgres_kind_statement statement,
                         enum record_kind kind, const struct postgres_named *rows, uint32_t count) {
  const struct record_info *info = &record_infos[kind];
  struct postgres_param params[ARRAY_LEN(c->out)];
  unsigned keys = info->key_count;
  INVARIANT(keys + 2 <= ARRAY_LEN(params));
  for (unsigned k = 0; k <= keys; k++) {
    struct buffer *b = &c->out[k];
    buffer_clear(b);
    postgres_put_array(b, k < keys ? postgres_type_oid(&info->fields[k]) : OID_INT8, count);
    for (uint32_t i = 0; i < count; i++) {
      if (k < keys) postgres_put_field(b, &info->fields[k], rows[i].record);
      else postgres_put_i64_element(b, (int64_t)rows[i].version);
    }
    params[k] = (struct postgres_param){b->ptr, b->len};
  }
  struct buffer *expected = &c->out[keys + 1];
  buffer_clear(expected);
  postgres_put_i64(expected, count);
  params[keys + 1] = (struct postgres_param){expected->ptr, expected->len};
  (void)postgres_pipe_add(c, POSTGRES_ST_KIND(kind, statement), params, (int)keys + 2);
}
