/*
 * ff_open and ff_close: URLs and defaults, and one engine per store in a process (CP-9).
 */
#include "open/open.h"
#include "open/console.h"
#include "api/plaintext.h"
#include "base/metrics.h"
#include "base/os/file.h"
#include "base/thread.h"
#include "open/selection.h"
#include "open/share.h"
#include "open/standby.h"
#include "open/variables.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

/* A URL, and for a server the digest of the token that was given with it. */
#define KEY_MAX (PATH_MAX + 16 + 66)

/* A store that this process has open. The registry lock guards all fields but `handle`. */
struct open_store {
  struct ff_engine handle; /* first, so that ff_close can find the rest */
  struct share *share;     /* serves the engine to other processes; may be NULL */
  struct console *console; /* may be NULL */
  struct standby *standby; /* of a client that has asked to share the file */
  struct open_store *next;
  enum { OPENING, OPEN, CLOSING } state;
  uint32_t holders; /* opens not closed yet */
  char key[KEY_MAX];
};

/* Guards the registry, never held while an engine is opened or closed: both may take long, and a
 * closing engine calls back programs that may open and close others. */
static pthread_mutex_t registry_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t registry_changed = PTHREAD_COND_INITIALIZER;
static struct open_store *registry;

/* ---- forks ---- */

/* With the locks held a child finds whole what it goes on with. */
static void before_fork(void) {
  pthread_mutex_lock(&registry_lock);
  for (struct open_store *e = registry; e; e = e->next)
    if (e->handle.client) client_before_fork(e->handle.client);
}

static void after_fork(void) {
  for (struct open_store *e = registry; e; e = e->next)
    if (e->handle.client) client_after_fork(e->handle.client);
  pthread_mutex_unlock(&registry_lock);
}

/* Clients need no threads: they go on with connections of their own. All else is the parent's, and is
 * left as it lies. */
static void in_child(void) {
  struct open_store *all = registry;
  registry = NULL;
  api_forks++;
  for (struct open_store *e = all, *next; e; e = next) {
    next = e->next;
    if (e->handle.client) client_in_child(e->handle.client);
    if (!e->handle.client || e->state != OPEN) continue;
    e->handle.forks = api_forks;
    e->standby = NULL;
    e->next = registry;
    registry = e;
  }
  pthread_cond_init(&registry_changed, NULL); /* those who waited are not here */
  pthread_mutex_unlock(&registry_lock);
}

static void watch_forks(void) { (void)pthread_atfork(before_fork, after_fork, in_child); }

void open_warn(const struct ff_open_options *options, const char *format, ...) {
  char text[PATH_MAX + 400];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof text, format, arguments);
  va_end(arguments);
  if (options->log) options->log(options->log_user, FF_LOG_WARN, text);
  else fprintf(stderr, "flowfabric: warning: %s\n", text);
}

/* ---- one engine per store ---- */

/* The canonical path of a file, also of one that is not there yet, in a directory that is. */
static bool real_path(const char *path, char real[PATH_MAX]) {
  char directory[PATH_MAX];
  if (realpath(path, real)) return true;
  const char *slash = os_last_separator(path), *name = slash ? slash + 1 : path;
  if (errno != ENOENT || !*name) return false;
  snprintf(directory, sizeof directory, "%.*s", slash ? (int)(name - path) : 1, slash ? path : ".");
  if (!realpath(directory, real)) return false;
  size_t len = strlen(real);
  if (real[len - 1] != '/') real[len++] = '/';
  if (len + strlen(name) >= PATH_MAX) return false;
  memcpy(real + len, name, strlen(name) + 1);
  return true;
}

/* What two URLs of one store have in common: the canonical path, else the URL as it stands. */
static void canonical_key(const struct store_url *store, const char *token, char *key,
                          size_t size) {
  char real[PATH_MAX];
  bool reads = engine_url_says(ff_text(store->url), "mode=ro");
  if (store->kind == STORE_URL_SERVER) client_key(store->url, token, key, size);
  else if (store->path && real_path(store->path, real))
    snprintf(key, size, "sqlite:%s%s", real, reads ? "?mode=ro" : "");
  else if (strcmp(store->url, "sqlite:file::memory:?cache=shared") == 0)
    snprintf(key, size, "sqlite::memory:");
  else snprintf(key, size, "%s", store->url);
}

static struct open_store *registry_find(const char *key) {
  struct open_store *e = registry;
  while (e && strcmp(e->key, key) != 0) e = e->next;
  return e;
}

static void registry_remove(struct open_store *e) {
  struct open_store **at = &registry;
  while (*at != e) at = &(*at)->next;
  *at = e->next;
  pthread_cond_broadcast(&registry_changed);
}

/* Who shares a file answers at once, unless it is stopped. */
static void tell_hanging(struct ff_error *busy) {
  size_t len = strlen(busy->detail);
  snprintf(busy->detail + len, sizeof busy->detail - len, "; that process is not responding");
  error_context(busy, "owner", "silent");
}

static bool is_standalone_server, requires_ownership;

void open_as_standalone_server(void) { is_standalone_server = true; }
void open_require_ownership(void) { requires_ownership = true; }

static standby_open_fn open_as_owner;

/* Takes `users`. The standby gets an absolute path, because the program may change its directory. */
static enum ff_rc start_standby(struct open_store *e, const struct store_url *store, int users,
                                const struct ff_open_options *options, struct ff_error *error) {
  struct arena arena;
  const char *path = e->key + strlen("sqlite:");
  arena_init(&arena);
  enum ff_rc rc = standby_start(store_url_of_file(&arena, path, store->query), path, users, options,
                                open_as_owner, &e->standby, error);
  arena_fini(&arena);
  if (rc != FF_OK) client_close(e->handle.client);
  return rc;
}

/* `*error` is the store_busy of a file that another process owns, and stays if that process doesn't share it. */
static enum ff_rc join_owner(struct open_store *e, const struct store_url *store,
                             const struct ff_open_options *options, struct ff_error *error) {
  struct ff_error unheard = {0};
  int users = options->share ? share_hold_server(store->path) : -1;
  if (share_join(e->key, options, &e->handle.client, &unheard) != FF_OK) {
    if (users >= 0) close(users);
    if (unheard.code == FF_CODE_timeout) tell_hanging(error);
    if (unheard.code == FF_CODE_config) *error = unheard; /* an invalid setting */
    return error->rc;
  }
  if (options->share) TRY(start_standby(e, store, users, options, error));
  if (options->console) e->console = console_of_owner(e->handle.client);
  return FF_OK;
}

/* An owner that doesn't share the file is usually a command that ends in a moment. */
static enum ff_rc open_or_join(struct open_store *e, const struct store_url *store,
                               const struct ff_open_options *options, bool must_own,
                               struct ff_error *error) {
  enum { PATIENCE_US = 5000000, PAUSE_US = 50000 };
  struct engine_options inner = {.open = *options, .is_standalone_server = is_standalone_server};
  inner.open.api_token = NULL; /* not ours to keep, nor the engine's to know */
  if (store->kind == STORE_URL_SERVER)
    return client_open(ff_text(store->url), options, &e->handle.client, error);
  for (int64_t until = clock_monotonic_us() + PATIENCE_US;; usleep(PAUSE_US)) {
    enum ff_rc rc = engine_open(ff_text(store->url), &inner, &e->handle.engine, error);
    if (rc == FF_OK || error->code != FF_CODE_store_busy || !store->path || must_own) return rc;
    rc = join_owner(e, store, options, error);
    if (rc == FF_OK || error->code != FF_CODE_store_busy || !options->share ||
        clock_monotonic_us() >= until)
      return rc;
  }
}

/* Registry lock held; given up while it opens. Who opens the same store meanwhile waits. */
static enum ff_rc open_new(const struct store_url *store, const struct ff_open_options *options,
                           bool must_own, struct ff_engine **out, struct ff_error *error) {
  struct open_store *e = heap_zalloc(sizeof *e);
  canonical_key(store, options->api_token, e->key, sizeof e->key);
  e->state = OPENING;
  e->handle.forks = api_forks;
  e->handle.rejects_plaintext = plaintext_is_forbidden();
  e->next = registry;
  registry = e;
  pthread_mutex_unlock(&registry_lock);
  struct ff_error why = {0};
  enum ff_rc rc = open_or_join(e, store, options, must_own, &why);
  if (rc != FF_OK && error) *error = why;
  /* The file exists now: what was a dangling link has its canonical path. */
  char real[sizeof e->key];
  canonical_key(store, options->api_token, real, sizeof real);
  bool is_local = rc == FF_OK && e->handle.engine;
  if (is_local && options->share) e->share = share_start(&e->handle, real, options);
  if (is_local && options->console) e->console = console_start(&e->handle, options);
  pthread_mutex_lock(&registry_lock);
  if (rc != FF_OK) {
    registry_remove(e);
    free(e);
    return rc;
  }
  snprintf(e->key, sizeof e->key, "%s", real);
  e->state = OPEN;
  e->holders = 1;
  pthread_cond_broadcast(&registry_changed);
  *out = &e->handle;
  return FF_OK;
}

/* Doesn't wait for the registry's entry of the file, which is the standby's own client and may be closing. */
static enum ff_rc open_as_owner(const char *url, const struct ff_open_options *options,
                                struct ff_engine **out, struct ff_error *error) {
  struct store_url store;
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = store_url_parse(url, &arena, &store, error);
  pthread_mutex_lock(&registry_lock);
  if (rc == FF_OK) rc = open_new(&store, options, true, out, error);
  pthread_mutex_unlock(&registry_lock);
  arena_fini(&arena);
  return rc;
}

/* Registry lock held. The engine of the key once it is open, NULL in *held when there is none. */
static enum ff_rc await_open(const struct store_url *store, const char *token,
                             struct open_store **held, struct ff_error *error) {
  char key[KEY_MAX];
  for (;;) {
    canonical_key(store, token, key, sizeof key);
    *held = registry_find(key);
    if (!*held || (*held)->state == OPEN) return FF_OK;
    /* The close may be waiting for this very callback. */
    if ((*held)->state == CLOSING && api_in_callback())
      return error_set(error, FF_CODE_store_busy,
                       "this process is closing the store, so a callback cannot reopen it");
    pthread_cond_wait(&registry_changed, &registry_lock);
  }
}

/* PT-4 for an engine that is open already. Its other options are those of the first open. */
static enum ff_rc check_partitions(const struct ff_engine *held, uint32_t wanted,
                                   struct ff_error *error) {
  if (held->client) return FF_OK; /* the server's affair */
  uint32_t count = engine_config(held->engine)->flow_partitions;
  if (!wanted || wanted == count) return FF_OK;
  return error_set(error, FF_CODE_corruption,
                   "partition_mismatch: num_flow_partitions: stored=%u, config=%u", count, wanted);
}

static enum ff_rc open_resolved(const struct store_url *store,
                                const struct ff_open_options *options, struct ff_engine **out,
                                struct ff_error *error) {
  if (strlen(store->url) >= PATH_MAX + 16)
    return error_set(error, FF_CODE_config, "the URL is longer than %d bytes", PATH_MAX);
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  struct open_store *held;
  pthread_once(&once, watch_forks);
  pthread_mutex_lock(&registry_lock);
  enum ff_rc rc = await_open(store, options->api_token, &held, error);
  /* A plain client of the file's owner would never take the file over. */
  if (rc == FF_OK && held && held->handle.client && !held->standby && options->share && store->path)
    held = NULL;
  if (rc == FF_OK && !held)
    rc = open_new(store, options, options->share && requires_ownership, out, error);
  else if (rc == FF_OK)
    rc = check_partitions(&held->handle, options->flow_partitions, error);
  if (rc == FF_OK && held) {
    held->holders++;
    *out = &held->handle;
  }
  pthread_mutex_unlock(&registry_lock);
  return rc;
}

enum ff_rc ff_open(const char *url, const struct ff_open_options *options, struct ff_engine **out,
                   struct ff_error *error) {
  struct ff_open_options full = FF_OPEN_OPTIONS_INIT;
  struct store_url store;
  struct arena arena;
  *out = NULL;
  if (options) TRY(api_sized_copy(&full, sizeof full, options, options->size, "options", error));
  TRY(variables_reject_misspelled(VARIABLES_OF_DATA, error));
  arena_init(&arena);
  enum ff_rc rc = selection_resolve(url, &arena, &store, error);
  if (rc == FF_OK) rc = open_resolved(&store, &full, out, error);
  arena_fini(&arena);
  return rc;
}

/* Unlinked only now: a racing open of the same file must not meet its lock still held. */
static void *close_last(void *user) {
  struct open_store *e = user;
  console_stop(e->console);
  share_stop(e->share);
  if (e->handle.client) client_close(e->handle.client);
  else engine_close(e->handle.engine);
  standby_stop(e->standby);
  pthread_mutex_lock(&registry_lock);
  registry_remove(e);
  pthread_mutex_unlock(&registry_lock);
  free(e);
  return NULL;
}

/* The thread of a callback cannot wait: its engine, or one that waits for its engine, may be the one
 * to close. Should there be no other thread to be had, the engine stays for the next open of its
 * store. */
static void close_behind(struct open_store *e) {
  pthread_t thread;
  if (thread_start(&thread, NULL, close_last, e) == 0) {
    pthread_detach(thread);
    return;
  }
  pthread_mutex_lock(&registry_lock);
  e->state = OPEN;
  pthread_cond_broadcast(&registry_changed);
  pthread_mutex_unlock(&registry_lock);
}

void ff_close(struct ff_engine *engine) {
  if (!engine || api_is_left_behind(engine)) return;
  if (engine->layers) {
    layers_close(engine);
    return;
  }
  struct open_store *store = (struct open_store *)engine;
  pthread_mutex_lock(&registry_lock);
  bool last = --store->holders == 0;
  if (last) store->state = CLOSING;
  pthread_mutex_unlock(&registry_lock);
  if (!last) return;
  if (api_in_callback())
    close_behind(store);
  else
    (void)close_last(store);
}

enum ff_rc ff_start_scanners(struct ff_engine *engine, bool *started, struct ff_error *error) {
  bool ignored;
  if (!started) started = &ignored;
  *started = false;
  if (api_is_left_behind(engine)) return api_refuse_forked(error);
  return engine->client ? FF_OK : engine_start_scanners(engine->engine, started, error);
}

enum ff_rc ff_shutdown_prepare(struct ff_engine *engine, int64_t grace_ms, struct ff_error *error) {
  if (api_is_left_behind(engine)) return FF_OK;
  if (engine->client ? client_quiesce(engine->client, grace_ms)
                     : engine_quiesce(engine->engine, grace_ms))
    return FF_OK;
  metric_add(METRIC_shutdown_timeout, 0, 0, 1);
  (void)error_set(error, FF_CODE_timeout, "calls were still in progress after %lld ms",
                  (long long)grace_ms);
  error_context(error, "op", "shutdown_prepare");
  return FF_TIMEOUT;
}

const char *ff_backend_label(const struct ff_engine *engine) {
  if (engine->client) return client_label(engine->client);
  return ff_word(FF_WORD_backend, (int)engine_traits(engine->engine)->backend);
}

const char *ff_durability(const struct ff_engine *engine) {
  return engine->client ? "the server's" : engine_traits(engine->engine)->durability;
}

const char *ff_console_url(const struct ff_engine *engine) {
  return engine->layers ? "" : console_url(((const struct open_store *)engine)->console);
}
