/*
 * ff_open and ff_close: URLs and defaults, and one engine per store in a process (CP-9).
 */
#include "open/open.h"
#include "open/console.h"
#include "api/plaintext.h"
#include "base/metrics.h"
#include "base/os/file.h"
#include "base/thread.h"
#include "base/net/url.h"
#include "open/share.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>

/* A URL, and for a server the digest of the token that was given with it. */
#define KEY_MAX (PATH_MAX + 16 + 66)

/* A store that this process has open. The registry lock guards all fields but `handle`. */
struct open_store {
  struct ff_engine handle; /* first, so that ff_close can find the rest */
  struct share *share;     /* serves the engine to other processes; may be NULL */
  struct console *console; /* may be NULL */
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
    e->next = registry;
    registry = e;
  }
  pthread_cond_init(&registry_changed, NULL); /* those who waited are not here */
  pthread_mutex_unlock(&registry_lock);
}

static void watch_forks(void) { (void)pthread_atfork(before_fork, after_fork, in_child); }

/* ---- the default file ---- */

static enum ff_rc make_directory(const char *path, struct ff_error *error) {
  char partial[PATH_MAX];
  size_t len = strlen(path);
  if (len >= sizeof partial)
    return error_set(error, FF_CODE_config, "the path is longer than %d bytes", PATH_MAX);
  for (size_t i = 1; i <= len; i++) {
    if (path[i] != '/' && path[i] != '\0') continue;
    memcpy(partial, path, i);
    partial[i] = '\0';
    if (mkdir(partial, 0700) != 0 && errno != EEXIST)
      return error_set(error, FF_CODE_transport, "cannot create the directory %.200s: %s", partial,
                       strerror(errno));
  }
  return FF_OK;
}

/* flowfabric.db in $FF_DATA_DIR, else in the XDG state directory. */
enum ff_rc open_default_url(char *url, size_t size, struct ff_error *error) {
  const char *data = getenv("FF_DATA_DIR"), *state = getenv("XDG_STATE_HOME"),
             *home = getenv("HOME");
  char directory[PATH_MAX];
  int n;
  if (data && *data)
    n = snprintf(directory, sizeof directory, "%s", data);
  else if (state && *state)
    n = snprintf(directory, sizeof directory, "%s/flowfabric", state);
  else if (home && *home)
    n = snprintf(directory, sizeof directory, "%s/.local/state/flowfabric", home);
  else
    return error_set(error, FF_CODE_config,
                     "cannot choose a default store; pass a store URL, or set FF_DATA_DIR, "
                     "XDG_STATE_HOME or HOME");
  if (n < 0 || (size_t)n >= sizeof directory)
    return error_set(error, FF_CODE_config, "the path is longer than %d bytes", PATH_MAX);
  TRY(make_directory(directory, error));
  n = snprintf(url, size, "sqlite:%s/flowfabric.db", directory);
  if (n < 0 || (size_t)n >= size)
    return error_set(error, FF_CODE_config, "the path is longer than %d bytes", PATH_MAX);
  return FF_OK;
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
static void canonical_key(const char *url, const char *token, char *key, size_t size) {
  char path[PATH_MAX], real[PATH_MAX];
  if (client_takes(ff_text(url))) {
    client_key(url, token, key, size);
    return;
  }
  if (strcmp(url, "sqlite:file::memory:?cache=shared") == 0) url = "sqlite::memory:";
  snprintf(key, size, "%s", url);
  if (strncmp(url, "sqlite:", 7) != 0 || strncmp(url, "sqlite::memory:", 15) == 0) return;
  const char *start = url + 7;
  bool encoded = strncmp(start, "file:", 5) == 0;
  if (encoded) start += strncmp(start + 5, "///", 3) == 0 ? 7 : 5;
  struct ff_str name = text_of(start, strcspn(start, "?"));
  if (!encoded || !url_decode(name, path, sizeof path))
    snprintf(path, sizeof path, "%.*s", (int)name.len, name.ptr);
  bool reads = engine_url_says(ff_text(url), "mode=ro");
  bool memory = engine_url_says(ff_text(url), "mode=memory");
  if (!memory && real_path(path, real))
    snprintf(key, size, "sqlite:%s%s", real, reads ? "?mode=ro" : "");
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

static bool is_standalone_server;

void open_as_standalone_server(void) { is_standalone_server = true; }

/* Registry lock held; given up while it opens. Who opens the same store meanwhile waits. */
static enum ff_rc open_new(const char *url, const char *key, const struct ff_open_options *options,
                           struct ff_engine **out, struct ff_error *error) {
  struct open_store *e = heap_zalloc(sizeof *e);
  struct engine_options inner = {.open = *options, .is_standalone_server = is_standalone_server};
  inner.open.api_token = NULL; /* not ours to keep, nor the engine's to know */
  snprintf(e->key, sizeof e->key, "%s", key);
  e->state = OPENING;
  e->handle.forks = api_forks;
  e->handle.rejects_plaintext = plaintext_is_forbidden();
  e->next = registry;
  registry = e;
  pthread_mutex_unlock(&registry_lock);
  struct ff_error why = {0}, unheard = {0};
  enum ff_rc rc = client_takes(ff_text(url))
                      ? client_open(ff_text(url), options, &e->handle.client, &why)
                      : engine_open(ff_text(url), &inner, &e->handle.engine, &why);
  if (rc != FF_OK && why.code == FF_CODE_store_busy &&
      share_join(key, options, &e->handle.client, &unheard) == FF_OK) {
    rc = FF_OK;
    if (options->console) e->console = console_of_owner(e->handle.client);
  }
  if (rc != FF_OK && unheard.code == FF_CODE_timeout) tell_hanging(&why);
  if (rc != FF_OK && error) *error = why;
  /* The file exists now: what was a dangling link has its canonical path. */
  char real[sizeof e->key];
  canonical_key(url, options->api_token, real, sizeof real);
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

/* Registry lock held. The engine of the key once it is open, NULL in *held when there is none. */
static enum ff_rc await_open(const char *url, const char *token, char *key, size_t size,
                             struct open_store **held, struct ff_error *error) {
  for (;;) {
    canonical_key(url, token, key, size);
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

enum ff_rc ff_open(const char *url, const struct ff_open_options *options, struct ff_engine **out,
                   struct ff_error *error) {
  struct ff_open_options full = FF_OPEN_OPTIONS_INIT;
  char default_text[PATH_MAX + 16], key[KEY_MAX];
  *out = NULL;
  if (options) TRY(api_sized_copy(&full, sizeof full, options, options->size, "options", error));
  bool bare = url && strncmp(url, "sqlite:?", 8) == 0; /* the default file, with parameters */
  if (!url || !*url || bare) {
    TRY(open_default_url(default_text, sizeof default_text, error));
    size_t len = strlen(default_text), room = sizeof default_text - len;
    if (bare && (size_t)snprintf(default_text + len, room, "%s", url + 7) >= room)
      return error_set(error, FF_CODE_config, "the URL is longer than %d bytes", PATH_MAX);
    url = default_text;
  }
  if (strlen(url) >= sizeof default_text)
    return error_set(error, FF_CODE_config, "the URL is longer than %d bytes", PATH_MAX);
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  struct open_store *held;
  pthread_once(&once, watch_forks);
  pthread_mutex_lock(&registry_lock);
  enum ff_rc rc = await_open(url, full.api_token, key, sizeof key, &held, error);
  /* Who wants to share a file must own it. An engine of this process that went to its owner comes to this one then. */
  if (rc == FF_OK && held && held->handle.client && full.share && !client_takes(ff_text(url)))
    held = NULL;
  if (rc == FF_OK && !held)
    rc = open_new(url, key, &full, out, error);
  else if (rc == FF_OK)
    rc = check_partitions(&held->handle, full.flow_partitions, error);
  if (rc == FF_OK && held) {
    held->holders++;
    *out = &held->handle;
  }
  pthread_mutex_unlock(&registry_lock);
  return rc;
}

/* Unlinked only now: a racing open of the same file must not meet its lock still held. */
static void *close_last(void *user) {
  struct open_store *e = user;
  console_stop(e->console);
  share_stop(e->share);
  if (e->handle.client) client_close(e->handle.client);
  else engine_close(e->handle.engine);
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
