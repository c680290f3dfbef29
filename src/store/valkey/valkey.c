/*
 * The Valkey store as a module, for Valkey and Redis: opening, sessions, and its vtable.
 *
 * Opening connects once and looks at what the server is before anything is promised.
 */
#include "store/module.h"
#include "store/network_store.h"
#include "store/valkey/valkey.h"

#include <stdlib.h>

static void session_close(struct store_session *session) {
  valkey_session_free(valkey_session_of(session));
}

static enum ff_rc session_open(struct store *store, enum store_session_kind kind,
                               struct store_session **out, struct ff_error *e) {
  struct valkey_store *s = valkey_store_of(store);
  if (kind != STORE_READER && s->target.read_only)
    return error_set(e, FF_CODE_store_read_only,
                     "%s was opened read-only; remove mode=ro from the URL to write",
                     s->target.shown);
  struct valkey_session *c = valkey_session_new(s, kind != STORE_READER);
  if (kind == STORE_RECALLER) valkey_line_join(c);
  valkey_line_enter(c);
  enum ff_rc rc = valkey_session_ready(c, e);
  valkey_line_leave(c, !rc);
  if (rc) valkey_session_free(c);
  else *out = (struct store_session *)c;
  return rc;
}

static enum ff_rc migrate(struct store *store, bool *applied, struct ff_error *e) {
  struct valkey_store *s = valkey_store_of(store);
  struct valkey_wire *w;
  enum ff_rc rc = valkey_connect(s, &w, e);
  if (!rc) rc = valkey_schema_migrate(s, w, applied, e);
  valkey_wire_close(w);
  return rc;
}

static enum ff_rc trim_log(struct store_session *session, int64_t before, uint64_t keep,
                           uint32_t limit, uint32_t *removed, struct ff_error *e) {
  struct valkey_session *c = valkey_session_of(session);
  valkey_line_enter(c);
  enum ff_rc rc = valkey_trim_log(c, before, keep, limit, removed, e);
  valkey_line_leave(c, !rc);
  return rc;
}

static enum ff_rc restore_log(struct store_session *session, const struct event *const *events,
                              uint32_t count, uint64_t end, struct ff_error *e) {
  struct valkey_session *c = valkey_session_of(session);
  valkey_line_enter(c);
  enum ff_rc rc = valkey_restore_log(c, events, count, end, e);
  valkey_line_leave(c, !rc);
  return rc;
}

static void idle(struct store_session *session, bool *more) {
  (void)session;
  *more = false;
}

static void close_store(struct store *store) {
  struct valkey_store *s = valkey_store_of(store);
  hints_free(s->hints);
  valkey_wire_close(s->guard);
  valkey_line_fini(&s->line);
  valkey_marks_fini(s);
  valkey_names_fini(&s->names);
  valkey_schema_fini(s);
  pthread_mutex_destroy(&s->schema_lock);
  pthread_mutex_destroy(&s->route.lock);
  memset(s->target.password, 0, sizeof s->target.password);
  free(s);
}

static const struct store_vtable vtable = {
    .close = close_store,
    .migrate = migrate,
    .raise = valkey_raise,
    .session_open = session_open,
    .session_close = session_close,
    .fetch = valkey_fetch,
    .find_line = valkey_find_line,
    .count_line = valkey_count_line,
    .apply = valkey_apply,
    .read_log = valkey_read_log,
    .trim_log = trim_log,
    .delete_events = valkey_delete_events,
    .clear_scratch = valkey_clear_scratch,
    .restore_log = restore_log,
    .others = valkey_others,
    .room = valkey_room,
    .commit_wait = valkey_check_commits,
    .programs = valkey_programs,
    .classify = valkey_classify,
    .idle = idle,
    .listen = valkey_listen,
    .unlisten = valkey_unlisten,
    .notify = valkey_notify,
};

static enum ff_rc look(struct valkey_store *s, struct ff_error *e) {
  struct valkey_wire *w;
  bool has_seeds = s->target.seed_count > 1;
  s->cluster = has_seeds;
  enum ff_rc rc = valkey_connect(s, &w, e);
  if (!rc) rc = valkey_look(s, w, e);
  if (!rc && s->cluster && !has_seeds) { /* the URL may name any node of it */
    valkey_wire_close(w);
    rc = valkey_connect(s, &w, e);
    if (!rc) rc = valkey_look(s, w, e);
  }
  if (!rc) rc = valkey_check_wait_command(s, w, e);
  if (!rc) rc = valkey_library_load(s, w, e);
  s->target.reached = !rc;
  valkey_wire_close(w);
  return rc;
}

/* An engine can start without a silent shard, so it gives up early. A cluster gets two attempts. */
static int64_t shard_open_timeout_ms(int64_t timeout_ms) {
  enum { SHORTEST_MS = 5000, DIVISOR = 6 };
  if (timeout_ms / DIVISOR > SHORTEST_MS) return timeout_ms / DIVISOR;
  return timeout_ms < SHORTEST_MS ? timeout_ms : SHORTEST_MS;
}

static struct valkey_schema none; /* before the store is read; not const, to keep it out of the binary */

static enum ff_rc open_store(struct ff_str url, const struct store_options *options,
                             struct store **out, struct ff_error *e) {
  struct valkey_target target;
  enum ff_rc rc = valkey_target_parse(url, &target, e);
  if (rc) return rc;
  struct valkey_store *s = heap_zalloc(sizeof *s);
  network_store_init(&s->base, &vtable, FF_backend_valkey, target.writers, options);
  if (options->shard_count)
    valkey_target_select_shard(&target, options->shard_index, options->shard_count);
  s->base.traits.wanted_shards = target.shards;
  s->base.traits.ordinary_rows = target.ordinary_rows;
  s->target = target;
  s->clock_ms = options->clock_ms;
  s->clock_user = options->clock_user;
  s->visitor = options->visitor;
  s->dev_mode = options->dev_mode;
  s->upgrades = options->upgrades;
  atomic_store(&s->schema, &none);
  s->token = random_u64();
  s->warn = options->warn;
  s->warn_user = options->warn_user;
  pthread_mutex_init(&s->schema_lock, NULL);
  pthread_mutex_init(&s->route.lock, NULL);
  valkey_line_init(&s->line);
  valkey_names_init(&s->names, s->target.prefix);
  valkey_marks_init(s);
  s->hints = hints_new(&s->base, &valkey_hints_link, s->target.shown, s->target.prefix);
  if (!target.tls && (target.ca_file[0] || target.cert_file[0]))
    valkey_warn(s, "the URL names a certificate, but the connection is not encrypted or verified; "
                   "use valkeys:// or add tls=1");
  if (options->shard_count) s->target.timeout_ms = shard_open_timeout_ms(target.timeout_ms);
  rc = look(s, e);
  s->target.timeout_ms = target.timeout_ms;
  if (rc) close_store(&s->base);
  else *out = &s->base;
  return rc;
}

STORE_MODULE(open_store);
