/*
 * See selection.h.
 */
#include "open/selection.h"

#include "base/error.h"
#include "flowfabric/flowfabric.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

#define UNFINISHED "waiting,delayed,rate_limited,waiting_children,active,suspended,resumable"

/* In the order of enum store_url_kind. */
static const char *const backends[] = {"valkey", "postgres", "sqlite", "memory", NULL};

/* ---- single variables ---- */

/* `*value` is NULL if the variable is not set. */
static enum ff_rc read_variable(const char *name, const char **value, struct ff_error *error) {
  *value = getenv(name);
  if (!*value || **value) return FF_OK;
  return error_field(error, FF_CODE_config, name, "%s is empty; give it a value, or unset it",
                     name);
}

/* Leaves `*index` unchanged if the variable is unset or empty. */
static enum ff_rc read_word(const char *name, const char *const *words, const char *expected,
                            int *index, struct ff_error *error) {
  const char *value = getenv(name);
  if (!value || !*value) return FF_OK;
  for (*index = 0; words[*index]; ++*index)
    if (strcasecmp(words[*index], value) == 0) return FF_OK;
  return error_field(error, FF_CODE_config, name,
                     "invalid value for %s: expected one of %s, got '%.*s'", name, expected,
                     (int)strcspn(value, ":="), value);
}

static enum ff_rc read_number(const char *name, int64_t max, int64_t *number,
                              struct ff_error *error) {
  const char *value = getenv(name);
  if (!value || !*value || (parse_i64(ff_text(value), number) && *number >= 1 && *number <= max))
    return FF_OK;
  return error_field(error, FF_CODE_config, name,
                     "invalid value for %s: expected an integer from 1 to %lld, got '%.40s'", name,
                     (long long)max, value);
}

static enum ff_rc select_url(const char *variable, const char *url, struct arena *arena,
                             struct selection *out, struct ff_error *error) {
  struct ff_error problem;
  out->variable = variable;
  if (store_url_parse(url, arena, &out->store, &problem) == FF_OK) return FF_OK;
  return error_field(error, FF_CODE_config, variable, "invalid value for %s: %s", variable,
                     problem.detail);
}

/* ---- URLs that are built from several variables ---- */

static enum ff_rc select_sqlite(struct arena *arena, struct selection *out,
                                struct ff_error *error) {
  static const char *const levels[] = {"full", "extra", "normal", "off", NULL};
  const char *path = NULL, *query = "?";
  int level = -1;
  int64_t pool = 0;
  TRY(read_variable("FF_SQLITE_PATH", &path, error));
  TRY(read_word("FF_SQLITE_SYNCHRONOUS", levels, "full, extra, normal, off", &level, error));
  TRY(read_number("FF_SQLITE_POOL_SIZE", 64, &pool, error));
  if (path) query = "";
  if (level >= 0 || pool)
    query = arena_printf(arena, "%csynchronous=%s&pool=%d", path && strchr(path, '?') ? '&' : '?',
                         levels[level < 0 ? 0 : level], pool ? (int)pool : 8)
                .ptr;
  const char *url = arena_printf(arena, "sqlite:%s%s", path ? path : "", query).ptr;
  TRY(select_url("FF_SQLITE_PATH", url, arena, out, error));
  if (!path) out->variable = NULL;
  return FF_OK;
}

static enum ff_rc select_valkey(struct arena *arena, struct selection *out,
                                struct ff_error *error) {
  static const char *const flags[] = {"0", "false", "1", "true", NULL};
  const char *host = NULL;
  int64_t port = 6379;
  int tls = 0;
  TRY(read_variable("FF_HOST", &host, error));
  TRY(read_number("FF_PORT", UINT16_MAX, &port, error));
  TRY(read_word("FF_TLS", flags, "0, false, 1, true", &tls, error));
  if (!host) host = "localhost";
  if (strchr(host, ':') && host[0] != '[') host = arena_printf(arena, "[%s]", host).ptr; /* IPv6 */
  struct ff_str url = arena_printf(arena, "valkey%s://%s:%d", tls >= 2 ? "s" : "", host, (int)port);
  return select_url("FF_HOST", url.ptr, arena, out, error);
}

static enum ff_rc select_postgres(struct arena *arena, struct selection *out,
                                  struct ff_error *error) {
  const char *url = NULL;
  TRY(read_variable("FF_POSTGRES_URL", &url, error));
  if (!url)
    return error_field(error, FF_CODE_config, "FF_POSTGRES_URL",
                       "FF_BACKEND=postgres requires FF_POSTGRES_URL");
  TRY(select_url("FF_POSTGRES_URL", url, arena, out, error));
  if (out->store.kind == STORE_URL_POSTGRES) return FF_OK;
  return error_field(error, FF_CODE_config, "FF_POSTGRES_URL",
                     "invalid value for FF_POSTGRES_URL: expected a postgres:// URL");
}

/* ---- precedence ---- */

static enum ff_rc select_store_url(const char *url, int backend, struct arena *arena,
                                   struct selection *out, struct ff_error *error) {
  TRY(select_url("FF_STORE_URL", url, arena, out, error));
  if (out->store.kind == STORE_URL_SERVER)
    return error_field(error, FF_CODE_config, "FF_STORE_URL",
                       "invalid value for FF_STORE_URL: expected the URL of a store, got that of a "
                       "server; clients read a server's URL from FF_URL");
  if (backend < 0 || backend == (int)out->store.kind) return FF_OK;
  return error_field(error, FF_CODE_config, "FF_STORE_URL",
                     "invalid value for FF_STORE_URL: expected a URL of the store that FF_BACKEND "
                     "selects");
}

/* No variable names a store, apart from FF_URL perhaps. */
static enum ff_rc select_last(struct arena *arena, struct selection *out, struct ff_error *error) {
  const char *url = NULL;
  TRY(read_variable("FF_URL", &url, error));
  if (url) TRY(select_url("FF_URL", url, arena, out, error));
  out->is_shared_setting = url && out->store.kind != STORE_URL_SERVER;
  if (out->is_shared_setting) return FF_OK;
  if (getenv("FF_HOST"))
    return error_field(error, FF_CODE_config, "FF_HOST",
                       "FF_HOST is set, but no store is selected; set FF_BACKEND=valkey, or unset "
                       "FF_HOST");
  return select_sqlite(arena, out, error);
}

static enum ff_rc select_for_server(struct arena *arena, struct selection *out,
                                    struct ff_error *error) {
  const char *url = NULL, *name = NULL;
  int backend = -1;
  TRY(read_word("FF_BACKEND", backends, "valkey, postgres, sqlite, memory", &backend, error));
  TRY(read_variable("FF_STORE_URL", &url, error));
  if (url) return select_store_url(url, backend, arena, out, error);
  TRY(read_variable("FF_BACKEND", &name, error));
  bool has_postgres = getenv("FF_POSTGRES_URL"), has_path = getenv("FF_SQLITE_PATH");
  if (!name && has_postgres && has_path)
    return error_field(error, FF_CODE_config, "FF_BACKEND",
                       "FF_POSTGRES_URL and FF_SQLITE_PATH name different stores; unset one, or "
                       "choose with FF_BACKEND");
  out->is_shared_setting = !name && has_postgres;
  if (backend == STORE_URL_POSTGRES || out->is_shared_setting)
    return select_postgres(arena, out, error);
  if (backend == STORE_URL_VALKEY) return select_valkey(arena, out, error);
  if (backend == STORE_URL_MEMORY)
    return select_url("FF_BACKEND", "memory:ff-server", arena, out, error);
  return name || has_path ? select_sqlite(arena, out, error) : select_last(arena, out, error);
}

enum ff_rc selection_read(enum selection_role role, struct arena *arena, struct selection *out,
                          struct ff_error *error) {
  const char *value = NULL;
  *out = (struct selection){0};
  if (role == SELECTION_CLIENT) TRY(read_variable("FF_URL", &value, error));
  if (value) TRY(select_url("FF_URL", value, arena, out, error));
  else TRY(select_for_server(arena, out, error));
  if (role == SELECTION_CLIENT) out->is_shared_setting = out->variable && !value;
  return out->variable ? FF_OK : read_variable("FF_DATA_DIR", &value, error);
}

/* ---- the default file ---- */

enum ff_rc selection_default_path(char *path, size_t size, struct ff_error *error) {
  const char *data = NULL, *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
  int len = 0;
  TRY(read_variable("FF_DATA_DIR", &data, error));
  if (data) len = snprintf(path, size, "%s/flowfabric.db", data);
  else if (state && *state) len = snprintf(path, size, "%s/flowfabric/flowfabric.db", state);
  else if (home && *home)
    len = snprintf(path, size, "%s/.local/state/flowfabric/flowfabric.db", home);
  else
    return error_set(error, FF_CODE_config,
                     "cannot choose a default store; pass a store URL, or set FF_DATA_DIR, "
                     "XDG_STATE_HOME or HOME");
  if (len > 0 && (size_t)len < size) return FF_OK;
  return error_set(error, FF_CODE_config, "the path is longer than %zu bytes", size);
}

static enum ff_rc create_parent_directories(char *path, struct ff_error *error) {
  for (char *slash = path; (slash = strchr(slash + 1, '/'));) {
    *slash = '\0';
    if (mkdir(path, 0700) != 0 && errno != EEXIST)
      return error_set(error, FF_CODE_transport, "cannot create the directory %.200s: %s", path,
                       strerror(errno));
    *slash = '/';
  }
  return FF_OK;
}

enum ff_rc selection_resolve(const char *url, struct arena *arena, struct store_url *out,
                             struct ff_error *error) {
  struct selection selection = {0};
  char path[PATH_MAX];
  if (url) TRY(store_url_parse(url, arena, &selection.store, error));
  else TRY(selection_read(SELECTION_CLIENT, arena, &selection, error));
  TRY(selection_check_default_file(&selection, error));
  *out = selection.store;
  if (!out->path || *out->path) return FF_OK;
  TRY(selection_default_path(path, sizeof path, error));
  TRY(create_parent_directories(path, error));
  const char *query = strcmp(out->query, "?") == 0 ? "" : out->query;
  return store_url_parse(store_url_of_file(arena, path, query), arena, out, error);
}

/* ---- runs that a selection would strand ---- */

/* Only an owner can read a file after a crash. */
static struct ff_engine *open_to_read(const char *path, struct arena *arena) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine = NULL;
  options.no_scanners = options.keep_schema = true;
  if (ff_open(store_url_of_file(arena, path, "?mode=ro"), &options, &engine, NULL) != FF_OK)
    (void)!ff_open(store_url_of_file(arena, path, ""), &options, &engine, NULL);
  return engine;
}

static bool has_unfinished_runs(const char *path) {
  struct ff_query_executions_args query = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  struct arena arena;
  bool found = false;
  arena_init(&arena);
  query.public_state = TEXT_LIT(UNFINISHED);
  query.limit = 1;
  struct ff_engine *engine = open_to_read(path, &arena);
  for (bool more = engine; more && ff_query_executions(engine, &query, &page, NULL) == FF_OK;) {
    found = page.executions.count > 0;
    query.cursor = arena_text(&arena, page.next_cursor);
    more = !found && query.cursor.len;
    ff_clear(&page);
  }
  ff_close(engine);
  arena_fini(&arena);
  return found;
}

enum ff_rc selection_check_file(const struct selection *selection, const char *path,
                                struct ff_error *error) {
  const struct store_url *store = &selection->store;
  struct stat file, selected;
  if (!selection->is_shared_setting || stat(path, &file) != 0) return FF_OK;
  bool is_same = store->path && (!*store->path || (stat(store->path, &selected) == 0 &&
                                                   selected.st_dev == file.st_dev &&
                                                   selected.st_ino == file.st_ino));
  if (is_same || !has_unfinished_runs(path)) return FF_OK;
  return error_field(error, FF_CODE_config, selection->variable,
                     "%s selects %.60s, but the local store %.90s has unfinished runs; pass the "
                     "URL of either store, or finish or cancel those runs",
                     selection->variable, store->name ? store->name : "a server", path);
}

enum ff_rc selection_check_default_file(const struct selection *selection, struct ff_error *error) {
  char path[PATH_MAX];
  if (!selection->is_shared_setting || selection_default_path(path, sizeof path, NULL) != FF_OK)
    return FF_OK;
  return selection_check_file(selection, path, error);
}
