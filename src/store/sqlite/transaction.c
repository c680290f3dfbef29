/*
 * Where a transaction that writes the tables begins and ends, and what must be right at those two
 * points.
 *
 * A commit that failed after the medium may have been written is unknown, and the store refuses all
 * further work, because nothing read or written after a failed fsync can be trusted. When somebody else
 * (an operator's shell) has written in between, the copies in memory are doubted.
 */
#include "store/sqlite/recent.h"
#include "store/sqlite/transaction.h"

static unsigned data_version(struct sqlite_session *c) {
  unsigned version = 0;
  sqlite3_file_control(c->db, "main", SQLITE_FCNTL_DATA_VERSION, &version);
  return version;
}

enum ff_rc sqlite_sync_commits(struct sqlite_session *c, bool on, struct ff_error *e) {
  if (c->lax == !on || c->store->target.synchronous < 2 || c->store->target.memory) return FF_OK;
  if (c->store->target.rollback_journal) return FF_OK; /* it needs every sync to stay atomic */
  const char *sql = on ? "PRAGMA synchronous=FULL" : "PRAGMA synchronous=NORMAL";
  int code = sqlite3_exec(c->db, sql, NULL, NULL, NULL);
  if (code) return sqlite_error(c->store, c->db, code, "set the sync mode", e);
  c->lax = !on;
  return FF_OK;
}

/* Within a transaction, which is when SQLite has looked. */
static void doubt_after_others(struct sqlite_session *c) {
  if (c->data_version && data_version(c) != c->data_version)
    atomic_store(&c->store->recent->doubted, true);
}

enum ff_rc sqlite_begin_write(struct sqlite_session *c, struct ff_error *e) {
  if (c->in_transaction) return FF_OK;
  enum ff_rc rc = sqlite_usable(c->store, e);
  if (rc) return rc;
  int code =
      sqlite_run_fixed(c, c->store->target.memory ? SQLITE_FIXED_BEGIN : SQLITE_FIXED_BEGIN_WRITE);
  if (code) return sqlite_error(c->store, c->db, code, "begin", e);
  c->in_transaction = true;
  doubt_after_others(c);
  return FF_OK;
}

static void ended(struct sqlite_session *c) {
  c->in_transaction = false;
  c->data_version = data_version(c);
}

void sqlite_rollback(struct sqlite_session *c) {
  if (!c->in_transaction) return;
  if (!sqlite3_get_autocommit(c->db)) sqlite_run_fixed(c, SQLITE_FIXED_ROLLBACK);
  ended(c);
}

bool sqlite_surely_not_committed(int code) {
  return sqlite_write_refused(code) || (code & 0xff) == SQLITE_BUSY ||
         (code & 0xff) == SQLITE_READONLY;
}

int sqlite_commit_or_poison(struct sqlite_session *c) {
  int code = sqlite_run_fixed(c, SQLITE_FIXED_COMMIT);
  if (code == SQLITE_OK) {
    ended(c);
    return code;
  }
  if (!sqlite_surely_not_committed(code)) sqlite_poison(c->store, sqlite3_extended_errcode(c->db));
  return code;
}

enum ff_rc sqlite_commit(struct sqlite_session *c, struct ff_error *e) {
  int code = sqlite_commit_or_poison(c);
  enum ff_rc rc = code ? sqlite_error(c->store, c->db, code, "commit", e) : FF_OK;
  sqlite_rollback(c);
  return rc;
}

int sqlite_write_beside(struct sqlite_session *c, int (*write)(sqlite3 *)) {
  int code = sqlite_run_fixed(c, SQLITE_FIXED_BEGIN_WRITE);
  if (code) return code;
  c->in_transaction = true;
  doubt_after_others(c);
  code = write(c->db);
  if (!code) code = sqlite_run_fixed(c, SQLITE_FIXED_COMMIT);
  sqlite_rollback(c);
  return code;
}
