/*
 * From the redo log to the tables: what apply has acknowledged is written behind it, many applies in one
 * transaction, by a thread of the store.
 *
 * The same transaction stores up to which entry the tables are right, so that an opening after a crash
 * writes the rest, and nothing twice. Such a transaction is not synced as long as the log has all of it:
 * now and then one is, and then the log's entries are released.
 */
#include "store/sqlite/flush.h"

#include "base/os/wait.h"
#include "base/thread.h"
#include "store/sqlite/backlog.h"
#include "store/sqlite/entry_upgrade.h"
#include "store/sqlite/recent.h"
#include "store/sqlite/redo.h"

#include <stdlib.h>

#define NICE 5
#define RETRY_BUSY_TIMEOUT_MS 50
#define SHRINK_MS 50    /* between steps while the file shrinks, at least */
#define SHRINK_SHARE 10 /* and so much of the time at most, as a divisor: steps are long in large files */

/* For all but the thread. */
static void lock_tables(struct sqlite_flusher *f) {
  pthread_mutex_lock(&f->lock);
  f->hurried++;
  pthread_cond_signal(&f->wake);
  pthread_mutex_unlock(&f->lock);
  pthread_mutex_lock(&f->tables);
  pthread_mutex_lock(&f->lock);
  f->hurried--;
  pthread_mutex_unlock(&f->lock);
}

/* ---- writing ---- */

struct table_writer {
  struct sqlite_session *session;
  bool clear, as_expected;
  enum ff_rc rc;
  struct ff_error *error;
};

static bool write_part(void *user, const struct store_group *part) {
  struct table_writer *w = user;
  w->rc = sqlite_write_group(w->session, part, w->clear, &w->as_expected, w->error);
  return !w->rc && w->as_expected;
}

/* In one transaction; whatever is not as expected is written anew. */
static enum ff_rc write_entries(struct sqlite_session *c, const struct sqlite_entry *first,
                                uint64_t sequence, struct ff_error *e) {
  struct table_writer w = {.session = c, .error = e};
  bool is_recovery = !c->store->flusher->started;
  for (int clear = 0; clear < 2 && !w.rc && !w.as_expected; clear++) {
    sqlite_checkpoint_if_long(c);
    w.clear = clear;
    w.rc = sqlite_begin_write(c, e);
    if (!w.rc) sqlite_entries_unpack(first, !is_recovery, write_part, &w);
    if (!w.rc && !w.as_expected) sqlite_rollback(c);
  }
  enum ff_rc rc = w.rc;
  if (!rc) rc = sqlite_mark_set(c, SQLITE_FIXED_REDO_SET, sequence, e);
  if (!rc) rc = sqlite_commit(c, e);
  sqlite_rollback(c);
  return rc;
}

/* What was committed without a sync reaches the medium. A transaction could not do it: one that changes nothing
 * writes nothing, so SQLite does not sync either. */
static enum ff_rc sync_written(struct sqlite_store *s, struct ff_error *e) {
  sqlite3_file *log = NULL;
  int code = sqlite3_file_control(s->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &log);
  if (!code && log && log->pMethods) code = log->pMethods->xSync(log, SQLITE_SYNC_FULL);
  if (!code) return FF_OK;
  sqlite_poison(s, code); /* nobody knows what of it is there */
  return sqlite_error(s, NULL, code, "sync the database", e);
}

/* The entries are in the tables. Answers how many bytes they had. */
static size_t written(struct sqlite_store *s, struct sqlite_entry *first) {
  size_t bytes = 0;
  for (struct sqlite_entry *entry = first, *next; entry; entry = next) {
    next = entry->next;
    if (!next) {
      s->flusher->written = entry->sequence;
      atomic_store(&s->recent->flushed, entry->sequence);
      atomic_store(&s->recent->flushed_event, entry->last_event);
    }
    bytes += entry->size;
    free(entry);
  }
  return bytes;
}

/* Away from its logs the file gets nothing more: what is on the way stays in the redo log, for when it is back. */
static enum ff_rc check_place(struct sqlite_store *s, struct ff_error *e) {
  struct sqlite_flusher *f = s->flusher;
  struct ff_error problem;
  enum ff_rc rc = sqlite_in_place(s, &problem);
  if (rc && e) *e = problem;
  if (f->moved == (rc != FF_OK)) return rc;
  pthread_mutex_lock(&f->lock);
  f->moved = f->stuck = rc != FF_OK;
  if (rc) f->problem = problem;
  pthread_cond_broadcast(&f->done);
  pthread_mutex_unlock(&f->lock);
  if (rc && s->warn) s->warn(s->warn_user, problem.detail);
  return rc;
}

static enum ff_rc flush_locked(struct sqlite_store *s, bool sync, struct ff_error *e) {
  struct sqlite_flusher *f = s->flusher;
  TRY(sqlite_usable(s, e));
  TRY(check_place(s, e));
  f->progress_us = clock_monotonic_us();
  sync |= f->redo && redo_size(f->redo) > SQLITE_REDO_BYTES;
  TRY(sqlite_sync_commits(f->session, sync, e));
  pthread_mutex_lock(&f->lock);
  struct sqlite_entry *first = f->first, *last = f->last;
  f->first = f->last = NULL;
  pthread_mutex_unlock(&f->lock);
  if (!first && !(sync && f->unsynced)) return FF_OK;
  struct ff_error problem;
  if (s->target.memory) pthread_mutex_lock(&s->memory_lock);
  enum ff_rc rc = first ? write_entries(f->session, first, last->sequence, &problem)
                        : sync_written(s, &problem);
  if (s->target.memory) pthread_mutex_unlock(&s->memory_lock);
  size_t bytes = rc ? 0 : written(s, first);
  if (!rc) f->unsynced = !sync;
  if (!rc && sync && f->redo) redo_release(f->redo, f->written);
  pthread_mutex_lock(&f->lock);
  if (rc && last) {
    last->next = f->first;
    f->first = first;
    if (!f->last) f->last = last;
  }
  if (rc) f->problem = problem;
  if (rc && e) *e = problem;
  f->bytes -= bytes;
  f->stuck = rc != FF_OK;
  pthread_cond_broadcast(&f->done);
  pthread_mutex_unlock(&f->lock);
  if (!rc) sqlite_tables_changed(s);
  return rc;
}

enum ff_rc sqlite_flush(struct sqlite_store *s, struct ff_error *e) {
  lock_tables(s->flusher);
  enum ff_rc rc = flush_locked(s, false, e);
  pthread_mutex_unlock(&s->flusher->tables);
  return rc;
}

void store_sqlite_write_backlog(struct store *store) {
  if (store->traits.backend != FF_backend_sqlite) return;
  struct sqlite_store *s = (struct sqlite_store *)store;
  if (!s->flusher || s->target.memory) return;
  struct sqlite_session *c = s->flusher->session;
  lock_tables(s->flusher);
  if (flush_locked(s, false, NULL) == FF_OK) {
    if (c->wal_frames - c->wal_checkpointed >= s->hard_frames / 4 * 3) sqlite_checkpoint(c);
    (void)flush_locked(s, false, NULL); /* the commits that arrived meanwhile */
  }
  sqlite_tables_give(s);
}

enum ff_rc sqlite_tables_take(struct sqlite_store *s, struct sqlite_session **out,
                              struct ff_error *e) {
  lock_tables(s->flusher);
  enum ff_rc rc = flush_locked(s, false, e);
  if (!rc) rc = sqlite_sync_commits(s->flusher->session, true, e);
  *out = s->flusher->session;
  if (rc) pthread_mutex_unlock(&s->flusher->tables);
  return rc;
}

void sqlite_tables_give(struct sqlite_store *s) {
  pthread_mutex_unlock(&s->flusher->tables);
}

enum ff_rc sqlite_wipe_redo(struct store_session *writer, struct ff_error *e) {
  struct sqlite_store *s = sqlite_session_of(writer)->store;
  struct sqlite_flusher *f = s->flusher;
  if (!f->redo) return FF_OK;
  lock_tables(f);
  enum ff_rc rc = flush_locked(s, true, e);
  if (!rc) rc = redo_wipe(f->redo, e);
  pthread_mutex_unlock(&f->tables);
  return rc;
}

/* ---- the queue ---- */

enum ff_rc sqlite_flush_log(struct sqlite_store *s, struct sqlite_entry *entry, bool *certain,
                            struct ff_error *e) {
  struct sqlite_flusher *f = s->flusher;
  if (!f->redo) {
    entry->sequence = ++f->sequence;
    return FF_OK;
  }
  struct ff_bytes bytes = {(const char *)entry->bytes, entry->size};
  enum ff_rc rc = redo_append(f->redo, bytes, &entry->sequence, e);
  *certain = rc && redo_usable(f->redo);
  return rc;
}

/* ---- the thread ---- */

static void shrink(struct sqlite_flusher *f) {
  int64_t began = clock_monotonic_us();
  if (began < f->shrink_us) return;
  f->shrinking = sqlite_shrink(f->session);
  int64_t now = clock_monotonic_us(), pause = (now - began) * (SHRINK_SHARE - 1);
  f->shrink_us = now + (pause > SHRINK_MS * 1000 ? pause : SHRINK_MS * 1000);
}

static void *flusher_main(void *user) {
  struct sqlite_store *s = user;
  struct sqlite_flusher *f = s->flusher;
  bool rested = true;
  os_thread_lower_priority(NICE); /* of this thread: callers wait for others */
  pthread_mutex_lock(&f->lock);
  while (sqlite_queue_await(s, rested)) {
    bool work = f->first != NULL;
    pthread_mutex_unlock(&f->lock);
    pthread_mutex_lock(&f->tables);
    /* Without a write-ahead log, readers wait while this thread writes or waits for the lock. */
    if (!s->target.memory && !s->target.rollback_journal) f->bout_us = clock_monotonic_us();
    if (s->target.rollback_journal && f->stuck) sqlite3_busy_timeout(s->db, RETRY_BUSY_TIMEOUT_MS);
    if (flush_locked(s, false, NULL) == FF_OK && work) sqlite_checkpoint_once(f->session);
    if (!f->moved) shrink(f);
    if (!work && !f->shrinking && !f->moved) {
      sqlite_checkpoint_at_rest(f->session);
      sqlite3_db_release_memory(s->db);
    }
    f->bout_us = 0;
    if (s->target.rollback_journal) sqlite3_busy_timeout(s->db, SQLITE_BUSY_TIMEOUT_MS);
    pthread_mutex_unlock(&f->tables);
    rested = !work && !f->shrinking;
    pthread_mutex_lock(&f->lock);
    if (atomic_load(&s->failed)) break;
  }
  pthread_cond_broadcast(&f->done);
  pthread_mutex_unlock(&f->lock);
  return NULL;
}

/* ---- starting and stopping ---- */

struct recovery {
  struct sqlite_flusher *flusher;
  struct entry_upgrader upgrader;
};

static enum ff_rc take_entry(void *user, uint64_t sequence, struct ff_bytes bytes,
                             struct ff_error *e) {
  struct recovery *recovery = user;
  TRY(entry_upgrade(&recovery->upgrader, &bytes, e));
  sqlite_queue_push(recovery->flusher, sqlite_entry_copy(bytes, sequence));
  return FF_OK;
}

static enum ff_rc queue_logged_entries(struct sqlite_store *s, uint64_t mark, struct ff_error *e) {
  struct recovery recovery = {.flusher = s->flusher};
  struct redo_reader reader = {take_entry, &recovery};
  entry_upgrader_init(&recovery.upgrader, s);
  enum ff_rc rc = redo_replay(s->flusher->redo, mark, &reader, e);
  entry_upgrader_fini(&recovery.upgrader);
  return rc;
}

/* Opens the log, and queues the entries that the tables lack. */
static enum ff_rc open_log(struct sqlite_store *s, struct ff_error *e) {
  struct sqlite_flusher *f = s->flusher;
  uint64_t mark;
  TRY(sqlite_mark_get(f->session, SQLITE_FIXED_REDO_MARK, &mark, e));
  atomic_store(&s->recent->flushed, mark);
  f->sequence = f->written = mark;
  if (s->target.memory) return FF_OK;
  redo_close(f->redo);
  f->redo = NULL;
  TRY(redo_open(NULL, s->name, s->target.synchronous == 2, &f->redo, e));
  TRY(sqlite_lock_redo(s, e));
  return queue_logged_entries(s, mark, e);
}

/* What a dead owner has left goes into the tables before anybody reads them. */
static enum ff_rc recover(struct sqlite_store *s, struct ff_error *e) {
  struct sqlite_flusher *f = s->flusher;
  bool was_backup = false;
  TRY(open_log(s, e));
  if (s->target.memory) return FF_OK;
  int code = sqlite_alone_forget(s->db); /* of a dead owner, or of a file opened as it is */
  /* An earlier release can log entries without adopting the backup. */
  if (!code && !f->first) code = sqlite_alone_adopt_backup(s->db, &was_backup);
  if (code) return sqlite_error(s, s->db, code, "begin", e);
  if (was_backup) TRY(open_log(s, e));
  if (s->target.rollback_journal) TRY(sqlite_alone_mark_open(f->session, e));
  TRY(flush_locked(s, true, e));
  return entry_layout_save(f->session, e);
}

static struct sqlite_flusher *flusher_new(struct sqlite_store *s) {
  struct sqlite_flusher *f = heap_zalloc(sizeof *f);
  os_cond_init(&f->wake);
  os_cond_init(&f->done);
  pthread_mutex_init(&f->lock, NULL);
  pthread_mutex_init(&f->tables, NULL);
  f->session = sqlite_session_new(s, s->db);
  sqlite_checkpoint_watch(f->session);
  return f;
}

enum ff_rc sqlite_flush_start(struct sqlite_store *s, struct ff_error *e) {
  if (s->flusher) return FF_OK;
  struct sqlite_flusher *f = s->flusher = flusher_new(s);
  uint64_t end;
  s->recent = sqlite_recent_new(0);
  enum ff_rc rc = recover(s, e);
  if (!rc) rc = sqlite_log_end(f->session, &end, e);
  if (!rc && !s->target.memory && s->target.synchronous == 2) {
    f->paces[0] = sqlite_pace_start(s, SQLITE_FCNTL_FILE_POINTER);
    f->paces[1] = sqlite_pace_start(s, SQLITE_FCNTL_JOURNAL_POINTER);
  }
  if (!rc) {
    sqlite_recent_clear(s->recent, end);
    atomic_store(&s->recent->flushed_event, end);
    if (thread_start(&f->thread, NULL, flusher_main, s) != 0)
      rc = error_set(e, FF_CODE_resource_exhausted,
                     "cannot start the SQLite store's background thread; check the process's "
                     "limits on threads and memory");
  }
  f->started = !rc;
  if (rc) sqlite_flush_stop(s);
  return rc;
}

/* Nothing is in it that the tables lack: a copy of the database file alone is whole. */
static void remove_log(const struct sqlite_store *s) {
  sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
  struct buffer name;
  buffer_init(&name);
  for (int i = 0; i < 2; i++) {
    buffer_clear(&name);
    buffer_printf(&name, "%s-redo%d", s->name, i);
    (void)vfs->xDelete(vfs, name.ptr, 0);
  }
  buffer_fini(&name);
}

void sqlite_flush_stop(struct sqlite_store *s) {
  struct sqlite_flusher *f = s->flusher;
  if (!f) return;
  pthread_mutex_lock(&f->lock);
  f->stopping = true;
  pthread_cond_signal(&f->wake);
  pthread_mutex_unlock(&f->lock);
  if (f->started) pthread_join(f->thread, NULL);
  bool clean = f->started && flush_locked(s, true, NULL) == FF_OK &&
               (!f->session->said || sqlite_alone_forget(s->db) == SQLITE_OK);
  redo_close(f->redo);
  if (clean && f->redo) remove_log(s);
  sqlite_unlock_redo(s);
  for (struct sqlite_entry *entry = f->first, *next; entry; entry = next) {
    next = entry->next;
    free(entry);
  }
  for (int i = 0; i < 2; i++) sqlite_pace_stop(f->paces[i]);
  sqlite3_wal_hook(s->db, NULL, NULL);
  sqlite_session_free(f->session);
  pthread_mutex_destroy(&f->lock);
  pthread_mutex_destroy(&f->tables);
  pthread_cond_destroy(&f->wake);
  pthread_cond_destroy(&f->done);
  free(f);
  sqlite_recent_free(s->recent);
  s->flusher = NULL;
  s->recent = NULL;
}
