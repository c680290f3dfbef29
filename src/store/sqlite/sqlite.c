/*
 * Opening and closing a SQLite store, its connections and sessions, and its vtable.
 *
 * Order matters and is fixed here: consent, file, lock, connection, whose database it is, and only
 * then anything that writes.
 */
#include "store/sqlite/pool.h"
#include "store/sqlite/recent.h"
#include "store/sqlite/sqlite.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- sessions ---- */

static void session_close(struct store_session *session) {
  struct sqlite_session *c = sqlite_session_of(session);
  if (!c) return;
  sqlite3 *db = c->db;
  if (c->writer) atomic_store(&c->store->writing, false);
  sqlite_session_free(c);
  sqlite3_close(db);
}

static enum ff_rc writer_claim(struct sqlite_store *s, struct ff_error *e) {
  if (!s->db)
    return error_set(e, FF_CODE_store_read_only,
                     "%s was opened read-only; remove mode=ro from the URL to write",
                     s->target.path);
  if (atomic_exchange(&s->writing, true))
    return error_set(e, FF_CODE_store_busy,
                     "%s allows only one writer session, and it is already open",
                     s->target.path);
  return FF_OK;
}

/* From here on the tables are behind, and the connection that writes is the flusher's. */
static enum ff_rc start(struct sqlite_store *s, struct ff_error *e) {
  pthread_mutex_lock(&s->start_lock);
  enum ff_rc rc = s->flusher ? FF_OK : sqlite_schema_check(s, s->db, e);
  if (!rc) rc = sqlite_flush_start(s, e);
  pthread_mutex_unlock(&s->start_lock);
  return rc;
}

static enum ff_rc session_open(struct store *store, enum store_session_kind kind,
                               struct store_session **out, struct ff_error *e) {
  struct sqlite_store *s = sqlite_store_of(store);
  bool writer = kind == STORE_WRITER;
  TRY(sqlite_usable(s, e));
  if (s->db) TRY(start(s, e));
  if (s->db) TRY(sqlite_in_place(s, e)); /* else this would be a session on another file */
  if (writer) TRY(writer_claim(s, e));
  sqlite3 *db;
  enum ff_rc rc = sqlite_connect(s, false, &db, e);
  /* What no longer fits the memory is read again, from pages all over the file. Given back at rest. */
  if (!rc && writer) (void)sqlite3_exec(db, "PRAGMA cache_size=-8192", NULL, NULL, NULL);
  if (!rc && !s->db) rc = sqlite_schema_read_as_it_is(s, db, e);
  if (rc) {
    sqlite3_close(db);
    if (writer) atomic_store(&s->writing, false);
    return rc;
  }
  struct sqlite_session *c = sqlite_session_new(s, db);
  c->writer = writer;
  *out = (struct store_session *)c;
  return FF_OK;
}

/* What only makes busy times faster: SQLite's pages and our records come back with use. */
static void idle(struct store_session *session, bool *more) {
  struct sqlite_session *c = sqlite_session_of(session);
  struct sqlite_store *s = c->store;
  *more = false;
  if (!c->writer || atomic_load_explicit(&s->failed, memory_order_relaxed)) return;
  if (c->rests == SQLITE_RELEASE_AFTER_RESTS) return;
  *more = ++c->rests < SQLITE_RELEASE_AFTER_RESTS;
  if (*more || s->flusher->is_scrubbing || sqlite_flush(s, NULL)) return;
  sqlite_recent_clear(s->recent, s->recent->rows->event_next - 1);
  sqlite3_db_release_memory(c->db);
}

/* ---- the store ---- */

static void close_store(struct store *store) {
  struct sqlite_store *s = sqlite_store_of(store);
  INVARIANT(!atomic_load(&s->writing));
  sqlite_watch_stop(s->watch); /* it tells listeners */
  sqlite_registry_remove(s);
  sqlite_flush_stop(s);
  if (s->db) {
    /* After a failed write the log is left alone: recovery at the next open decides from what is on
     * the medium. */
    if (atomic_load(&s->failed))
      sqlite3_db_config(s->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    sqlite3_close(s->db);
  }
  sqlite_lock_drop(s);
  sqlite_target_fini(&s->target);
  pthread_mutex_destroy(&s->memory_lock);
  pthread_mutex_destroy(&s->start_lock);
  free(s->name);
  free(s);
}

static enum ff_rc migrate(struct store *store, bool *applied, struct ff_error *e) {
  struct sqlite_store *s = sqlite_store_of(store);
  *applied = false;
  TRY(sqlite_usable(s, e));
  pthread_mutex_lock(&s->start_lock);
  enum ff_rc rc = s->flusher ? FF_OK : sqlite_schema_migrate(s, applied, e);
  pthread_mutex_unlock(&s->start_lock);
  return rc || !s->db ? rc : start(s, e);
}

/* The owner of a file is alone; who reads it becomes the owner, or finds that there is one. */
static enum ff_rc others(struct store *store, bool *any, struct ff_error *e) {
  struct sqlite_store *s = sqlite_store_of(store);
  struct ff_error problem;
  *any = false;
  if (s->db || s->lock_fd >= 0) return FF_OK;
  enum ff_rc rc = sqlite_lock_take(s, &problem);
  *any = rc && problem.code == FF_CODE_store_busy;
  if (!rc || *any || s->immutable) return FF_OK;
  if (e) *e = problem;
  return rc;
}

static const struct store_vtable vtable = {
    .close = close_store,
    .migrate = migrate,
    .session_open = session_open,
    .session_close = session_close,
    .fetch = sqlite_fetch,
    .find_line = sqlite_find_line,
    .count_line = sqlite_count_line,
    .apply = sqlite_apply,
    .read_log = sqlite_read_log,
    .trim_log = sqlite_trim_log,
    .delete_events = sqlite_delete_events,
    .clear_scratch = sqlite_wipe_redo,
    .restore_log = sqlite_restore_log,
    .others = others,
    .room = sqlite_room,
    .programs = store_no_programs,
    .classify = store_unclassified,
    .idle = idle,
    .listen = sqlite_listen,
    .unlisten = sqlite_unlisten,
    .notify = sqlite_notify,
};

uint32_t store_sqlite_pool_size(const struct store *store) {
  return store->vtable == &vtable ? ((const struct sqlite_store *)store)->target.pool : UINT32_MAX;
}

static void traits_fill(struct sqlite_store *s) {
  static const char *const words[] = {"none (synchronous=off)", "checkpoint (synchronous=normal)",
                                      "fsync"};
  struct store_traits *t = &s->base.traits;
  t->backend = FF_backend_sqlite;
  t->writers = 1;
  t->near = true;
  t->ordinary_rows = s->target.ordinary_rows;
  t->schema_generation = t->newest_generation = SQLITE_SCHEMA_GENERATION;
  t->durable = !s->target.memory && s->target.synchronous == 2;
  snprintf(t->durability, sizeof t->durability, "%s",
           s->target.memory ? "none (memory)" : words[s->target.synchronous]);
  t->remedy = s->target.memory ? NULL : "open the store with synchronous=full";
  snprintf(t->version, sizeof t->version, "SQLite %s", sqlite3_libversion());
}

/* Gives a file that is ours (or empty) the URL's journal mode. Any other file is left unchanged. */
static enum ff_rc prepare_file(struct sqlite_store *s, struct ff_error *e) {
  int64_t generation;
  uint64_t fingerprint;
  enum ff_rc rc = sqlite_schema_read(s, s->db, &generation, &fingerprint, e);
  if (rc) return rc;
  if (s->keeps_schema) TRY(sqlite_schema_keep(s, generation, fingerprint, e));
  if (sqlite3_db_readonly(s->db, "main") == 1)
    return error_set(e, FF_CODE_store_read_only,
                     "%s: the file is read-only; check its permissions",
                     s->target.path);
  if (generation) TRY(sqlite_alone_check(s, s->db, e));
  if (s->target.memory) return FF_OK;
  if (generation == 0)
    sqlite3_exec(s->db, "PRAGMA page_size=4096", NULL, NULL, NULL);
  return sqlite_set_journal_mode(s, s->db, !s->target.rollback_journal, e);
}

enum ff_rc sqlite_connect_owner(struct sqlite_store *s, struct ff_error *e) {
  s->file = NULL;
  TRY(sqlite_connect(s, true, &s->db, e));
  (void)sqlite3_file_control(s->db, "main", SQLITE_FCNTL_FILE_POINTER, &s->file);
  return prepare_file(s, e);
}

static bool no_log(const char *path) {
  struct buffer name;
  buffer_init(&name);
  buffer_printf(&name, "%s-wal", path);
  struct stat st;
  bool none = stat(name.ptr, &st) != 0 || st.st_size == 0;
  buffer_fini(&name);
  return none;
}

/* Reading must stay possible when the owner hangs or its redo log is unreadable, so this cannot fail. */
static void catch_up(struct sqlite_store *s, sqlite3 *db) {
  int timeout_ms = s->is_visitor ? SQLITE_COPY_WAIT_MS : SQLITE_READ_WAIT_MS;
  struct ff_error problem;
  if (sqlite_await_owner(s, db, timeout_ms, &problem) == FF_OK) return;
  if (problem.code == FF_CODE_store_busy && s->warn) s->warn(s->warn_user, problem.detail);
}

static enum ff_rc look(struct sqlite_store *s, struct ff_error *e) {
  sqlite3 *db;
  int64_t generation;
  uint64_t fingerprint;
  enum ff_rc rc = sqlite_connect(s, false, &db, e);
  if (rc) return rc;
  rc = sqlite_schema_read(s, db, &generation, &fingerprint, e);
  if (!rc && generation) rc = sqlite_alone_check(s, db, e);
  if (!rc && generation) catch_up(s, db);
  sqlite3_close(db);
  return rc;
}

/* SQLite could not make the shared index of the log: the directory, or all of the medium, may not be
 * written. */
static bool lacks_shared_index(const struct ff_error *e) {
  const char *text = ff_error_context_get(e, "sqlite_code");
  int64_t code = 0;
  if (!text || !parse_i64(ff_text(text), &code)) return false;
  if (code == SQLITE_READONLY_ROLLBACK) return false; /* the file holds half a transaction */
  return (code & 0xff) == SQLITE_CANTOPEN || (code & 0xff) == SQLITE_READONLY;
}

/* A first look with a connection of its own. A database where the shared index of the log cannot be
 * made has no writer; without a log it may be read as it is. */
static enum ff_rc probe_read_only(struct sqlite_store *s, struct ff_error *e) {
  struct ff_error problem;
  enum ff_rc rc = look(s, &problem);
  if (rc && lacks_shared_index(&problem) && no_log(s->name)) {
    s->immutable = true;
    rc = look(s, &problem);
  }
  if (rc && e) *e = problem;
  return rc;
}

static enum ff_rc open_file(struct sqlite_store *s, struct ff_error *e) {
  enum ff_rc rc = sqlite_file_locate(s->target.path, !s->target.read_only, &s->name, e);
  if (rc) return rc;
  if (s->target.read_only) {
    TRY(sqlite_left_behind(s->name, e));
    return probe_read_only(s, e);
  }
  rc = sqlite_lock_take(s, e);
  if (!rc) rc = sqlite_alone_check_log(s, e);
  if (!rc) rc = sqlite_harden_log(s, e);
  if (!rc) rc = sqlite_connect_owner(s, e);
  bool current = false;
  if (!rc) rc = sqlite_schema_current(s, &current, e);
  return rc || !current ? rc : start(s, e);
}

static enum ff_rc open_memory(struct sqlite_store *s, struct ff_error *e) {
  static atomic_uint counter;
  char name[64];
  snprintf(name, sizeof name, "/flowfabric-%u", atomic_fetch_add(&counter, 1));
  s->name = heap_alloc(sizeof name);
  memcpy(s->name, name, sizeof name);
  return sqlite_connect_owner(s, e);
}

enum ff_rc store_sqlite_open(struct ff_str path_and_query, const struct store_options *options,
                             struct store **out, struct ff_error *e) {
  struct sqlite_target target;
  enum ff_rc rc = sqlite_target_parse(path_and_query, options && options->dev_mode, &target, e);
  if (rc) return rc;
  struct sqlite_store *s = heap_zalloc(sizeof *s);
  s->base.vtable = &vtable;
  s->target = target;
  s->lock_fd = s->redo_lock_fd = -1;
  s->idle_frames = SQLITE_WAL_IDLE_FRAMES;
  s->hard_frames = SQLITE_WAL_HARD_FRAMES;
  s->flush_ms = SQLITE_FLUSH_MS;
  s->flush_bytes = SQLITE_FLUSH_BYTES;
  s->behind_bytes = SQLITE_BEHIND_BYTES;
  s->warn = options ? options->warn : NULL;
  s->warn_user = options ? options->warn_user : NULL;
  s->keeps_schema = options && options->keeps_schema && !target.memory;
  s->is_visitor = options && options->visitor;
  s->clock_ms = options ? options->clock_ms : NULL;
  s->clock_user = options ? options->clock_user : NULL;
  store_time_open(&s->base.time, options);
  pthread_mutex_init(&s->memory_lock, NULL);
  pthread_mutex_init(&s->start_lock, NULL);
  traits_fill(s);
  rc = target.memory ? open_memory(s, e) : open_file(s, e);
  if (rc) {
    close_store(&s->base);
    return rc;
  }
  sqlite_registry_add(s);
  *out = &s->base;
  return FF_OK;
}
