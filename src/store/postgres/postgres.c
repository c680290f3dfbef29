/*
 * The PostgreSQL store as a module: opening, sessions, and its vtable.
 *
 * Opening connects once and looks at what the server is before anything is promised; that connection
 * serves the migration and then the first session.
 */
#include "store/module.h"
#include "store/network_store.h"
#include "store/postgres/postgres.h"

#include "base/os/wait.h"

#include <stdlib.h>

static void session_close(struct store_session *session) {
  struct postgres_session *c = postgres_session_of(session);
  if (!c) return;
  if (c->writer) postgres_presence_close(c->store, c->conn);
  postgres_session_drop(c); /* the server ends what was open */
  postgres_tree_end_batch(c, NULL);
  postgres_writes_no_more(c);
  for (size_t i = 0; i < ARRAY_LEN(c->out); i++) buffer_fini(&c->out[i]);
  buffer_fini(&c->guesses);
  buffer_fini(&c->absent_rows);
  buffer_fini(&c->empty_ranges);
  buffer_fini(&c->served_rows);
  buffer_fini(&c->seen);
  buffer_fini(&c->held);
  arena_fini(&c->scratch);
  free(c);
}

static enum ff_rc session_open(struct store *store, enum store_session_kind kind,
                               struct store_session **out, struct ff_error *e) {
  struct postgres_store *s = postgres_store_of(store);
  if (kind != STORE_READER && s->target.read_only)
    return error_set(e, FF_CODE_store_read_only,
                     "%s was opened read-only; remove mode=ro from the URL to write",
                     s->target.shown);
  struct postgres_session *c = heap_zalloc(sizeof *c);
  c->store = s;
  c->writer = kind != STORE_READER;
  c->recalls = kind == STORE_RECALLER;
  c->guessed_changes = -1;
  arena_init(&c->scratch);
  buffer_init(&c->guesses);
  buffer_init(&c->absent_rows);
  buffer_init(&c->empty_ranges);
  buffer_init(&c->served_rows);
  buffer_init(&c->seen);
  buffer_init(&c->held);
  for (size_t i = 0; i < ARRAY_LEN(c->out); i++) buffer_init(&c->out[i]);
  if (c->writer) postgres_presence_open(s);
  enum ff_rc rc = postgres_session_ready(c, e);
  c->reconnected = false;
  if (rc) session_close((struct store_session *)c);
  else *out = (struct store_session *)c;
  return rc;
}

static enum ff_rc migrate(struct store *store, bool *applied, struct ff_error *e) {
  struct postgres_store *s = postgres_store_of(store);
  pthread_mutex_lock(&s->spare_lock);
  enum ff_rc rc = FF_OK;
  if (!s->spare || !postgres_alive(s->spare)) {
    PQfinish(s->spare);
    rc = postgres_connect(s, &s->spare, e);
  }
  if (!rc) rc = postgres_schema_migrate(s, s->spare, applied, e);
  pthread_mutex_unlock(&s->spare_lock);
  return rc;
}

static void idle(struct store_session *session, bool *more) {
  (void)session;
  *more = false;
}

static void close_store(struct store *store) {
  struct postgres_store *s = postgres_store_of(store);
  postgres_vacuum_fini(&s->vacuum);
  pthread_mutex_destroy(&s->windows.lock);
  arena_fini(&s->windows.arena);
  hints_free(s->hints);
  recall_free(s->recall);
  tree_cache_fini(&s->tree.cache);
  PQfinish(s->spare);
  postgres_guard_close(s);
  pthread_mutex_destroy(&s->presence.lock);
  pthread_mutex_destroy(&s->clusters_lock);
  arena_fini(&s->database_ids);
  pthread_mutex_destroy(&s->spare_lock);
  pthread_mutex_destroy(&s->wrote_lock);
  pthread_mutex_destroy(&s->turn_lock);
  pthread_cond_destroy(&s->turn_ended);
  postgres_target_fini(&s->target);
  free(s);
}

static void set_contended(struct store_session *session, bool is_contended) {
  postgres_session_of(session)->is_contended = is_contended;
}

/* A connection that was opened meanwhile has had only a reader's checks. */
static void set_reading(struct store_session *session, bool is_reading) {
  struct postgres_session *c = postgres_session_of(session);
  INVARIANT(c->writer == is_reading && c->recalls == is_reading && !c->in_transaction);
  c->writer = c->recalls = !is_reading;
  if (c->writer && !(c->conn && postgres_link(c->conn)->is_writer)) postgres_session_drop(c);
}

static const struct store_vtable vtable = {
    .close = close_store,
    .migrate = migrate,
    .raise = postgres_raise,
    .session_open = session_open,
    .session_close = session_close,
    .fetch = postgres_fetch,
    .find_line = postgres_find_line,
    .count_line = postgres_count_line,
    .set_contended = set_contended,
    .set_reading = set_reading,
    .probe = postgres_probe,
    .apply = postgres_apply,
    .read_log = postgres_read_log,
    .trim_log = postgres_trim_log,
    .delete_events = postgres_delete_events,
    .restore_log = postgres_restore_log,
    .others = postgres_others,
    .room = postgres_room,
    .commit_wait = postgres_commit_wait,
    .programs = postgres_programs,
    .classify = postgres_classify,
    .idle = idle,
    .listen = postgres_listen,
    .unlisten = postgres_unlisten,
    .notify = postgres_notify,
    .notify_on = postgres_notify_on,
};

static enum ff_rc open_store(struct ff_str url, const struct store_options *options,
                             struct store **out, struct ff_error *e) {
  struct postgres_target target;
  enum ff_rc rc = postgres_target_parse(url, &target, e);
  if (rc) return rc;
  struct postgres_store *s = heap_zalloc(sizeof *s);
  network_store_init(&s->base, &vtable, FF_backend_postgres, target.writers, options);
  s->base.traits.merges = true;
  s->base.traits.ordinary_rows = target.ordinary_rows;
  s->target = target;
  s->clock_ms = options->clock_ms;
  s->clock_user = options->clock_user;
  s->dev_mode = options->dev_mode;
  s->visitor = options->visitor;
  s->upgrades = options->upgrades;
  s->warn = options->warn;
  s->warn_user = options->warn_user;
  s->fingerprint = postgres_schema_fingerprint(s->target.schema);
  atomic_store(&s->pooled, target.pooled);
  pthread_mutex_init(&s->presence.lock, NULL);
  pthread_mutex_init(&s->clusters_lock, NULL);
  arena_init(&s->database_ids);
  s->base.traits.sql_schema = s->target.schema;
  pthread_mutex_init(&s->spare_lock, NULL);
  pthread_mutex_init(&s->wrote_lock, NULL);
  pthread_mutex_init(&s->turn_lock, NULL);
  os_cond_init(&s->turn_ended);
  postgres_vacuum_init(&s->vacuum);
  pthread_mutex_init(&s->windows.lock, NULL);
  arena_init(&s->windows.arena);
  s->recall = recall_new(false);
  tree_cache_init(&s->tree.cache);
  atomic_store(&s->changes, -1);
  atomic_store(&s->looked_us, clock_monotonic_us());
  s->hints = hints_new(&s->base, &postgres_hints_link, s->target.shown, s->target.schema);
  rc = postgres_connect(s, &s->spare, e);
  if (!rc) rc = postgres_check_server(s, s->spare, e);
  if (rc) close_store(&s->base);
  else *out = &s->base;
  return rc;
}

STORE_MODULE(open_store);
