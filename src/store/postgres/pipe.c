/*
 * Pipelines: many statements sent together, one wait for all their results.
 *
 * The connection is non-blocking: results are taken in while statements still go out, so that
 * neither side waits for the other with full buffers. The server keeps its answers until it has many, so one that
 * says nothing for longer than a statement may take is asked whether it is still at work, and given up if not.
 * Knows nothing of what the statements mean.
 */
#include "store/postgres/session.h"

#include <errno.h>
#include <poll.h>

#define GRACE_MAX_MS 5000 /* beyond a statement's time-out */

void postgres_pipe_clear(struct postgres_session *c) {
  struct postgres_pipe *p = &c->pipe;
  for (uint32_t i = 0; i < p->count; i++) PQclear(p->entries[i].result);
  p->count = p->failed = 0;
  p->sent = p->lost = p->too_large = false;
}

void postgres_pipe_begin(struct postgres_session *c) {
  postgres_pipe_clear(c);
  if (!c->conn || !PQenterPipelineMode(c->conn)) c->pipe.lost = true;
}

static struct postgres_entry *entry_new(struct postgres_pipe *p, unsigned statement, bool prepare) {
  INVARIANT(p->count < POSTGRES_PIPE_MAX);
  p->entries[p->count] = (struct postgres_entry){(uint16_t)statement, prepare, NULL};
  return &p->entries[p->count++];
}

static void prepare(struct postgres_session *c, unsigned statement, const char *name) {
  struct buffer sql;
  buffer_init(&sql);
  postgres_sql(c->store->target.schema, statement, &sql);
  (void)entry_new(&c->pipe, statement, true);
  c->prepared[statement] = true; /* taken back when its result says otherwise */
  if (!PQsendPrepare(c->conn, name, sql.ptr, 0, NULL)) c->pipe.lost = true;
  buffer_fini(&sql);
}

#define PARAMS_MAX (POSTGRES_ALIKE_MAX + 4) /* rows, how many, two versions */
uint32_t postgres_pipe_add(struct postgres_session *c, unsigned statement,
                           const struct postgres_param *params, int param_count) {
  const char *values[PARAMS_MAX];
  int lengths[PARAMS_MAX], binary[PARAMS_MAX];
  char name[16];
  INVARIANT(param_count <= PARAMS_MAX);
  snprintf(name, sizeof name, "ff%u", statement);
  if (!c->pipe.lost && !c->prepared[statement]) prepare(c, statement, name);
  for (int i = 0; i < param_count; i++) {
    if (params[i].len > POSTGRES_VALUE_MAX) c->pipe.lost = c->pipe.too_large = true;
    values[i] = params[i].data;
    lengths[i] = (int)params[i].len;
    binary[i] = 1;
  }
  uint32_t number = c->pipe.count;
  (void)entry_new(&c->pipe, statement, false);
  if (!c->pipe.lost &&
      !PQsendQueryPrepared(c->conn, name, param_count, values, lengths, binary, 1))
    c->pipe.lost = true;
  return number;
}

const PGresult *postgres_pipe_result(const struct postgres_session *c, uint32_t entry) {
  return c->pipe.entries[entry].result;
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
  if (*at >= p->count) {
    PQclear(r);
    return false;
  }
  struct postgres_entry *entry = &p->entries[*at];
  if (entry->result) PQclear(entry->result);
  entry->result = r;
  if (is_good(r)) return false;
  if (entry->prepare) c->prepared[entry->statement] = false;
  if (*at < p->failed) p->failed = *at;
  return false;
}

/* Is the server busy with what the session has sent? Asked over another connection. */
static bool is_at_work(const struct postgres_session *c) {
  char sql[160];
  PGconn *conn;
  PGresult *r;
  struct ff_error ignored;
  if (postgres_connect(c->store, &conn, &ignored) != FF_OK) return false;
  snprintf(sql, sizeof sql,
           "SELECT 1 FROM pg_stat_activity WHERE pid=%d AND state='active' AND "
           "coalesce(wait_event,'') NOT IN ('ClientRead','SyncRep')",
           PQbackendPID(c->conn));
  bool is = false;
  if (postgres_run(c->store, conn, sql, "query the server's status", &r, &ignored) == FF_OK) {
    is = PQntuples(r) == 1;
    PQclear(r);
  }
  PQfinish(conn);
  return is;
}

/* Waits until the socket can be used. `looks`: how often the server may still be found at work meanwhile. */
static bool await(struct postgres_session *c, bool writing, uint32_t *looks) {
  struct pollfd ready = {PQsocket(c->conn), (short)(POLLIN | (writing ? POLLOUT : 0)), 0};
  int64_t may_take = c->store->target.statement_timeout_ms;
  int64_t patience = may_take + (may_take < GRACE_MAX_MS ? may_take : GRACE_MAX_MS);
  for (int64_t until = clock_monotonic_us() / 1000 + patience;;) {
    int64_t left = until - clock_monotonic_us() / 1000;
    int n = left > 0 ? poll(&ready, 1, (int)left) : 0;
    if (n > 0) break;
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 || !*looks || !is_at_work(c)) return false;
    --*looks;
    until = clock_monotonic_us() / 1000 + patience;
  }
  return !(ready.revents & (POLLIN | POLLERR | POLLHUP)) || PQconsumeInput(c->conn);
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
    if (!await(c, writing != 0, &looks)) {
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

bool postgres_pipe_run(struct postgres_session *c) {
  struct postgres_pipe *p = &c->pipe;
  p->failed = p->count;
  if (p->lost) return false;
  p->sent = true;
  p->lost = !PQpipelineSync(c->conn) || !gather(c) || !PQexitPipelineMode(c->conn);
  settle_prepared(c);
  if (p->failed < p->count && is_outdated(p->entries[p->failed].result)) p->lost = true;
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
    postgres_put_array(b, k < keys ? postgres_type_oid(&info->fields[k]) : 20 /* int8 */, count);
    for (uint32_t i = 0; i < count; i++) {
      if (k < keys) {
        postgres_put_field(b, &info->fields[k], rows[i].record);
      } else {
        postgres_put_i32(b, 8);
        postgres_put_i64(b, (int64_t)rows[i].version);
      }
    }
    params[k] = (struct postgres_param){b->ptr, b->len};
  }
  struct buffer *expected = &c->out[keys + 1];
  buffer_clear(expected);
  postgres_put_i64(expected, count);
  params[keys + 1] = (struct postgres_param){expected->ptr, expected->len};
  (void)postgres_pipe_add(c, POSTGRES_ST_KIND(kind, statement), params, (int)keys + 2);
}
