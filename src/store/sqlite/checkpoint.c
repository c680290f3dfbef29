/*
 * Moving the write-ahead log into the database file, in bounded steps on the one connection that
 * writes.
 *
 * The log is kept short enough that a step is short, and complete steps let SQLite write the log
 * from its start again instead of appending to a growing file. Readers never checkpoint.
 */
#include "store/sqlite/recent.h"
#include "store/sqlite/transaction.h"

static int committed(void *user, sqlite3 *db, const char *name, int frames) {
  (void)db;
  (void)name;
  struct sqlite_session *c = user;
  if ((uint32_t)frames < c->wal_frames)
    c->wal_checkpointed = 0, c->wal_tried = 0; /* started over */
  c->wal_frames = (uint32_t)frames;
  return SQLITE_OK;
}

void sqlite_checkpoint_watch(struct sqlite_session *c) {
  sqlite3_wal_hook(c->db, committed, c);
}

/* Whatever goes wrong costs only log space, except for a medium that fails to sync. */
void sqlite_checkpoint(struct sqlite_session *c) {
  if (c->store->target.rollback_journal) return;
  int frames = 0, done = 0;
  bool said = sqlite_write_beside(c, sqlite_alone_mark) == SQLITE_OK;
  c->said |= said;
  int code = sqlite3_wal_checkpoint_v2(c->db, "main", SQLITE_CHECKPOINT_PASSIVE, &frames, &done);
  if (code == SQLITE_OK && said && done == frames) c->file_says = true;
  c->wal_tried = c->wal_frames;
  if (code == SQLITE_OK && frames >= 0) c->wal_checkpointed = (uint32_t)done;
  /* Should that fail, the next one does it. */
  if (said) (void)sqlite_write_beside(c, c->file_says ? sqlite_alone_clear : sqlite_alone_forget);
  if (((code & 0xff) == SQLITE_IOERR && !sqlite_write_refused(code)) ||
      (code & 0xff) == SQLITE_CORRUPT)
    sqlite_poison(c->store, code);
}

void sqlite_checkpoint_if_long(struct sqlite_session *c) {
  if (c->wal_frames - c->wal_checkpointed < c->store->hard_frames) return;
  /* A reader in the way: wait for some more frames before trying again. */
  if (c->wal_tried && c->wal_frames - c->wal_tried < c->store->hard_frames / 4) return;
  sqlite_checkpoint(c);
}

void sqlite_checkpoint_once(struct sqlite_session *c) {
  if (c->wal_frames && !c->file_says) sqlite_checkpoint(c);
}

void sqlite_checkpoint_at_rest(struct sqlite_session *c) {
  if (c->wal_frames - c->wal_checkpointed >= c->store->idle_frames && c->wal_tried != c->wal_frames)
    sqlite_checkpoint(c);
}
