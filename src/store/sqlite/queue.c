/*
 * The queue between apply and the thread that writes the tables.
 *
 * The thread sleeps while there is nothing to write. Unless a caller is waiting for it, it alternates between writing
 * and pausing. It writes more bytes than all callers together, and would otherwise delay them on the same cores and
 * disk.
 */
#include "store/sqlite/flush.h"

#include "base/os/wait.h"
#include "store/sqlite/backlog.h"

#define BOUT_US 1000
#define REST_US 1000
#define BACKLOG_WAIT_US 3000
#define PROGRESS_US 250000
#define RETRY_MS 100 /* after a failed attempt */
#define QUIET_MS 500 /* of idleness, after which SQLite's page cache is released */

/* True when woken before that time. */
static bool wait_until(struct sqlite_flusher *f, int64_t us) {
  return os_cond_wait_until(&f->wake, &f->lock, us);
}

void sqlite_rest(struct sqlite_store *s) {
  struct sqlite_flusher *f = s->flusher;
  if (!f) return;
  int64_t now_us = clock_monotonic_us();
  if (!f->stuck && now_us - f->progress_us >= PROGRESS_US) { /* a retry is not progress */
    f->progress_us = now_us;
    sqlite_lock_touch(s);
  }
  if (!f->bout_us || now_us - f->bout_us < BOUT_US) return;
  pthread_mutex_lock(&f->lock);
  if (!f->hurried && !f->stopping && f->bytes <= s->flush_bytes / 2)
    (void)wait_until(f, clock_monotonic_us() + REST_US);
  pthread_mutex_unlock(&f->lock);
  f->bout_us = clock_monotonic_us();
}

/* ---- for apply ---- */

/* A full disk or a moved file blocks writes from the first failure. A tool that has locked the file
 * only delays the flush. */
static bool crowded(const struct sqlite_store *s) {
  const struct sqlite_flusher *f = s->flusher;
  return f->bytes > s->behind_bytes || f->moved ||
         (f->stuck && f->problem.code == FF_CODE_store_full);
}

enum ff_rc sqlite_flush_room(struct sqlite_store *s, struct ff_error *e) {
  struct sqlite_flusher *f = s->flusher;
  enum ff_rc rc = FF_OK;
  pthread_mutex_lock(&f->lock);
  while (!rc && crowded(s)) {
    rc = sqlite_usable(s, e);
    if (rc) break;
    if (f->stuck) {
      if (e) *e = f->problem;
      rc = f->problem.rc;
    } else {
      pthread_cond_wait(&f->done, &f->lock);
    }
  }
  pthread_mutex_unlock(&f->lock);
  return rc;
}

size_t store_sqlite_reduce_backlog(struct store *store, size_t most_bytes) {
  if (store->traits.backend != FF_backend_sqlite) return 0;
  struct sqlite_store *s = (struct sqlite_store *)store;
  struct sqlite_flusher *f = s->flusher;
  if (!f || s->target.memory || atomic_load(&s->failed)) return 0;
  pthread_mutex_lock(&f->lock);
  if (!f->stuck && f->bytes > most_bytes) {
    f->since_us = INT64_MIN; /* overdue */
    f->hurried++;
    pthread_cond_signal(&f->wake);
    (void)os_cond_wait_until(&f->done, &f->lock, clock_monotonic_us() + BACKLOG_WAIT_US);
    f->hurried--;
  }
  size_t bytes = f->stuck ? 0 : f->bytes;
  pthread_mutex_unlock(&f->lock);
  return bytes;
}

void sqlite_queue_push(struct sqlite_flusher *f, struct sqlite_entry *entry) {
  if (f->last) f->last->next = entry;
  else f->first = entry;
  f->last = entry;
  f->bytes += entry->size;
}

void sqlite_flush_later(struct sqlite_store *s, struct sqlite_entry *entry) {
  struct sqlite_flusher *f = s->flusher;
  pthread_mutex_lock(&f->lock);
  bool first = !f->first, many = f->bytes <= s->flush_bytes;
  if (first) f->since_us = clock_monotonic_us();
  sqlite_queue_push(f, entry);
  many = many && f->bytes > s->flush_bytes;
  if (first || many) pthread_cond_signal(&f->wake);
  pthread_mutex_unlock(&f->lock);
}

/* ---- the thread ---- */

bool sqlite_queue_await(struct sqlite_store *s, bool rested) {
  struct sqlite_flusher *f = s->flusher;
  while (!f->stopping) {
    if (!f->first && !f->moved) {
      int64_t until = f->shrinking ? f->shrink_us : clock_monotonic_us() + QUIET_MS * 1000;
      if (rested) pthread_cond_wait(&f->wake, &f->lock);
      else if (!wait_until(f, until)) return true;
      continue;
    }
    uint32_t ms = s->flush_ms;
    if (ms == SQLITE_FLUSH_MS && f->bytes > SQLITE_BUSY_BYTES) ms = SQLITE_FLUSH_BUSY_MS;
    int64_t due = f->since_us + ms * 1000;
    if (f->stuck) due = clock_monotonic_us() + RETRY_MS * 1000;
    if ((!f->stuck && f->bytes > s->flush_bytes) || clock_monotonic_us() >= due) return true;
    if (!wait_until(f, due) && f->stuck) return true;
  }
  return false;
}
