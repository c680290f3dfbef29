/*
 * What a PostgreSQL URL says: our own parameters are taken out of it, everything else is libpq's.
 *
 * Messages never show a URL: it may hold a password.
 */
#include "store/postgres/url.h"

#include "base/error.h"
#include "base/net/system_roots.h"
#include "base/net/url.h"
#include "base/os/os.h"

#include <libpq-fe.h>
#include <stdlib.h>

#define PARAMETERS_ACCEPTED                                                                   \
  "schema, mode, writers, pool_mode, listen_url, compact, statement_timeout_ms, "             \
  "idle_in_transaction_timeout_ms, atomic_page_writes or a libpq parameter"

/* Parameters that only configure another client library or its pool. */
static bool is_foreign_parameter(struct ff_str key) {
  static const char *const names[] = {
      /* Prisma */
      "pgbouncer", "pool", "connection_limit", "pool_timeout", "socket_timeout",
      "max_connection_lifetime", "max_idle_connection_lifetime", "single_use_connections",
      /* Supabase, node-postgres and libpq 17 */
      "supa", "workaround", "uselibpqcompat", "sslnegotiation",
      /* asyncpg, psycopg and JDBC */
      "async_fallback", "command_timeout", "prepare_threshold", "prepareThreshold",
      "prepared_statement_cache_size", "statement_cache_size", "max_cached_statement_lifetime",
      /* pgx and GORM */
      "pool_max_conns", "pool_min_conns", "pool_min_idle_conns", "pool_max_conn_lifetime",
      "pool_max_conn_lifetime_jitter", "pool_max_conn_idle_time", "pool_health_check_period",
      "default_query_exec_mode", "statement_cache_capacity", "description_cache_capacity",
      "statement_cache_mode", "prefer_simple_protocol", "timezone", "TimeZone",
      /* Rails and Symfony */
      "encoding", "charset", "serverVersion",
      /* Django */
      "conn_max_age", "conn_health_checks", "disable_server_side_cursors", "atomic_requests"};
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    if (text_equal_c(key, names[i])) return true;
  return false;
}

static bool is_libpq_parameter(struct ff_str key) {
  PQconninfoOption *all = PQconndefaults();
  bool found = text_equal_c(key, "ssl"); /* JDBC's spelling, which libpq takes in URLs */
  for (PQconninfoOption *o = all; o && o->keyword && !found; o++)
    found = text_equal_c(key, o->keyword);
  PQconninfoFree(all);
  return found;
}

static enum ff_rc take_number(struct ff_str key, struct ff_str value, int64_t min, int64_t max,
                              int64_t *out, struct ff_error *e) {
  uint64_t n;
  if (parse_u64(value, &n) && n >= (uint64_t)min && n <= (uint64_t)max) {
    *out = (int64_t)n;
    return FF_OK;
  }
  return error_field(e, FF_CODE_config, "url",
                     "postgres: " TEXT_FMT " must be from %lld to %lld, got \"%.32s\"",
                     TEXT_ARG(key),
                     (long long)min, (long long)max, value.len ? value.ptr : "");
}

static enum ff_rc take_schema(struct ff_str value, struct postgres_target *out,
                              struct ff_error *e) {
  if (url_decode(value, out->schema, sizeof out->schema) && out->schema[0] &&
      text_is_utf8(ff_text(out->schema)) && strncmp(out->schema, "pg_", 3) != 0)
    return FF_OK;
  return error_field(e, FF_CODE_config, "url",
                     "postgres: schema must be a name of 1 to %d bytes that does not begin with "
                     "pg_",
                     POSTGRES_NAME_MAX);
}

static char *copy(const char *text) {
  size_t size = strlen(text) + 1;
  char *out = heap_alloc(size);
  memcpy(out, text, size);
  return out;
}

/* *is_first: the value is the first of the two words. */
static enum ff_rc take_choice(struct ff_str key, struct ff_str value, const char *first,
                              const char *second, bool *is_first, struct ff_error *e) {
  *is_first = text_equal_c(value, first);
  if (*is_first || text_equal_c(value, second)) return FF_OK;
  return error_field(e, FF_CODE_config, "url",
                     "postgres: " TEXT_FMT " must be %s or %s, got \"%.*s\"", TEXT_ARG(key), first,
                     second, value.len < 32 ? (int)value.len : 32, value.len ? value.ptr : "");
}

/* What it omits comes from the store's URL. Polling pauses while it connects, so its timeout is short. */
static enum ff_rc take_listen_url(struct ff_str value, struct postgres_target *t,
                                  struct ff_error *e) {
  char url[2048];
  bool is_url = !t->listen && url_decode(value, url, sizeof url) && strstr(url, "://");
  PQconninfoOption *all = is_url ? PQconninfoParse(url, NULL) : NULL;
  if (!all)
    return error_field(e, FF_CODE_config, "url",
                       "postgres: listen_url must be one percent-encoded URL with only libpq "
                       "parameters, such as postgres://HOST:5432");
  size_t count = 0;
  while (all[count].keyword) count++;
  char **next = t->listen = heap_zalloc((2 * count + 3) * sizeof *next);
  *next++ = copy("connect_timeout"), *next++ = copy("2");
  for (const PQconninfoOption *o = all; o->keyword; o++)
    if (o->val) *next++ = copy(o->keyword), *next++ = copy(o->val);
  PQconninfoFree(all);
  return FF_OK;
}

/* *ours: the parameter is not for libpq. */
static enum ff_rc take_parameter(struct ff_str key, struct ff_str value, struct postgres_target *t,
                                 bool *ours, struct ff_error *e) {
  int64_t n;
  *ours = true;
  if (text_equal_c(key, "schema")) return take_schema(value, t, e);
  if (text_equal_c(key, "mode")) return take_choice(key, value, "ro", "rw", &t->read_only, e);
  if (text_equal_c(key, "compact")) return take_choice(key, value, "0", "1", &t->ordinary_rows, e);
  if (text_equal_c(key, "atomic_page_writes"))
    return take_choice(key, value, "1", "0", &t->atomic_pages, e);
  if (text_equal_c(key, "pool_mode"))
    return take_choice(key, value, "transaction", "auto", &t->pooled, e);
  if (text_equal_c(key, "listen_url")) return take_listen_url(value, t, e);
  if (text_equal_c(key, "sslaccept")) { /* Prisma */
    bool is_strict;
    TRY(take_choice(key, value, "strict", "accept_invalid_certs", &is_strict, e));
    t->sslaccept = is_strict ? POSTGRES_ACCEPT_STRICT : POSTGRES_ACCEPT_INVALID;
    return FF_OK;
  }
  if (text_equal_c(key, "writers")) {
    enum ff_rc rc = take_number(key, value, 1, 8, &n, e);
    if (!rc) t->writers = (uint32_t)n;
    return rc;
  }
  if (text_equal_c(key, "statement_timeout_ms"))
    return take_number(key, value, 100, 3600000, &t->statement_timeout_ms, e);
  if (text_equal_c(key, "idle_in_transaction_timeout_ms"))
    return take_number(key, value, 100, 3600000, &t->idle_timeout_ms, e);
  *ours = !is_libpq_parameter(key);
  if (!*ours || is_foreign_parameter(key)) return FF_OK;
  if (key.len && memchr(key.ptr, '@', key.len))
    return error_field(e, FF_CODE_config, "url", "postgres: %s", URL_ENCODING);
  return error_field(e, FF_CODE_config, "url",
                     "postgres: unknown parameter `%.*s`; use " PARAMETERS_ACCEPTED,
                     key.len < 64 ? (int)key.len : 64, key.ptr);
}

/* Copies the URL without our parameters. */
static enum ff_rc take_query(struct ff_str url, struct postgres_target *t, struct buffer *rest,
                             struct ff_error *e) {
  const char *mark = url.len ? memchr(url.ptr, '?', url.len) : NULL;
  size_t base = mark ? (size_t)(mark - url.ptr) : url.len;
  buffer_append(rest, url.ptr, base);
  char glue = '?';
  struct ff_str query = mark ? text_of(mark + 1, url.len - base - 1) : text_of(NULL, 0);
  struct ff_str pair, key, value;
  bool has_schema = false, has_search_path = false;
  while (url_parameter(&query, &pair, &key, &value)) {
    bool ours;
    has_schema |= text_equal_c(key, "schema");
    if (text_equal_c(key, "search_path")) {
      has_search_path = true;
      continue;
    }
    enum ff_rc rc = take_parameter(key, value, t, &ours, e);
    if (rc) return rc;
    if (ours) continue;
    if (text_equal_c(pair, "sslmode=no-verify")) pair = TEXT_LIT("sslmode=require"); /* node-pg */
    buffer_append_char(rest, glue);
    buffer_append_text(rest, pair);
    glue = '&';
  }
  /* Applications that differ only in their search_path must not share a store by accident. */
  if (has_search_path && !has_schema)
    return error_field(e, FF_CODE_config, "url",
                       "postgres: search_path does not select the schema of the store; add "
                       "schema=flowfabric or another name");
  return FF_OK;
}

/* ---- what libpq makes of it ---- */

/* libpq quotes what it does not like, which may be the password: only its own words are shown. */
static enum ff_rc refused(const char *message, struct ff_error *e) {
  int own = message ? (int)strcspn(message, "\"\n") : 0;
  return error_field(e, FF_CODE_config, "url", "postgres: the URL is not valid: %.*s", own,
                     message ? message : "");
}

static const PQconninfoOption *option(const PQconninfoOption *all, const char *keyword) {
  for (const PQconninfoOption *o = all; o->keyword; o++)
    if (strcmp(o->keyword, keyword) == 0) return o;
  return NULL;
}

static bool is_set(const PQconninfoOption *all, const char *keyword) {
  const PQconninfoOption *o = option(all, keyword);
  return o && o->val && *o->val;
}

static void add(struct postgres_target *t, uint32_t *count, const char *keyword,
                const char *value) {
  t->keywords = heap_realloc(t->keywords, (*count + 2) * sizeof *t->keywords);
  t->values = heap_realloc(t->values, (*count + 2) * sizeof *t->values);
  t->keywords[*count] = copy(keyword);
  t->values[*count] = copy(value);
  ++*count;
  t->keywords[*count] = t->values[*count] = NULL;
}

static const char *setting(const PQconninfoOption *all, const char *keyword, const char *variable) {
  const char *value = is_set(all, keyword) ? option(all, keyword)->val : getenv(variable);
  return value ? value : "";
}

static bool has_own_roots(void) {
  char path[4200];
  bool is_windows = strcmp(OS_NAME, "Windows") == 0;
  const char *home = getenv(is_windows ? "APPDATA" : "HOME");
  snprintf(path, sizeof path, "%s/%spostgresql/root.crt", home ? home : "", is_windows ? "" : ".");
  FILE *file = fopen(path, "re");
  if (file) fclose(file);
  return file != NULL;
}

/* In Prisma's URLs, sslcert names the certificate authority and not the client's certificate. */
static const char *libpq_keyword(const struct postgres_target *t, const PQconninfoOption *all,
                                 const char *keyword) {
  bool is_prisma = t->sslaccept && !is_set(all, "sslkey") && !is_set(all, "sslrootcert");
  return is_prisma && strcmp(keyword, "sslcert") == 0 ? "sslrootcert" : keyword;
}

/* libpq knows sslrootcert=system only from version 16 on, and fails on sslmode=verify-full without a root.crt. Both
 * use the system's roots here. They always imply verify-full, because anyone can get a certificate from a public
 * authority. Of two entries for one keyword, libpq uses the later. */
static void add_system_roots(struct postgres_target *t, uint32_t *count,
                             const PQconninfoOption *all) {
  const char *mode = setting(all, "sslmode", "PGSSLMODE"), *bundle = system_roots_file();
  const char *roots = setting(all, "sslrootcert", "PGSSLROOTCERT");
  for (uint32_t i = 0; i < *count; i++) /* it may have been renamed */
    if (strcmp(t->keywords[i], "sslrootcert") == 0 && *t->values[i]) roots = t->values[i];
  bool is_system = strcmp(roots, "system") == 0;
  bool verifies =
      is_system || t->sslaccept == POSTGRES_ACCEPT_STRICT || strcmp(mode, "verify-full") == 0;
  bool has_service = *setting(all, "service", "PGSERVICE") != '\0'; /* it may name the roots */
  if (!verifies || strcmp(mode, "disable") == 0) return;
  add(t, count, "sslmode", "verify-full");
  if (!bundle && PQlibVersion() >= 160000) bundle = "system"; /* Windows has no such file */
  if (bundle && (is_system || (!*roots && !has_service && !has_own_roots())))
    add(t, count, "sslrootcert", bundle);
}

/* What the URL says, and for what it leaves open: a dead network ends a call instead of hanging it,
 * and of several hosts the one that can be written is chosen. */
static void keep_options(struct postgres_target *t, const PQconninfoOption *all) {
  static const struct {
    const char *keyword, *value;
  } defaults[] = {{"connect_timeout", "10"},    {"keepalives_idle", "30"},
                  {"keepalives_interval", "10"}, {"keepalives_count", "3"},
                  {"tcp_user_timeout", "30000"}, {"fallback_application_name", "flowfabric"}};
  uint32_t count = 0;
  for (const PQconninfoOption *o = all; o->keyword; o++)
    if (o->val && strcmp(o->keyword, "client_encoding") != 0)
      add(t, &count, libpq_keyword(t, all, o->keyword), o->val);
  add(t, &count, "client_encoding", "UTF8");
  add_system_roots(t, &count, all);
  for (size_t i = 0; i < ARRAY_LEN(defaults); i++)
    if (!is_set(all, defaults[i].keyword)) add(t, &count, defaults[i].keyword, defaults[i].value);
  const PQconninfoOption *host = option(all, "host");
  if (host && host->val && strchr(host->val, ',') && !is_set(all, "target_session_attrs") &&
      !t->read_only)
    add(t, &count, "target_session_attrs", "read-write");
}

/* Not for paths of sockets. */
static enum ff_rc check_address(const PQconninfoOption *all, struct ff_error *e) {
  const PQconninfoOption *host = option(all, "host"), *port = option(all, "port");
  bool at = host && host->val && host->val[0] && host->val[0] != '/' && strchr(host->val + 1, '@');
  if (!at && (!port || !port->val || strspn(port->val, "0123456789,") == strlen(port->val)))
    return FF_OK;
  return error_field(e, FF_CODE_config, "url", "postgres: the %s; %s",
                     at ? "host name contains an @" : "port is not a number", URL_ENCODING);
}

static void show(struct postgres_target *t, const PQconninfoOption *all) {
  const PQconninfoOption *host = option(all, "host"), *port = option(all, "port"),
                         *name = option(all, "dbname");
  snprintf(t->shown, sizeof t->shown, "postgres %.100s:%.20s/%.100s",
           host && host->val ? host->val : "(default host)", port && port->val ? port->val : "5432",
           name && name->val ? name->val : "(default)");
}

enum ff_rc postgres_target_parse(struct ff_str url, struct postgres_target *out,
                                 struct ff_error *e) {
  *out = (struct postgres_target){.schema = "flowfabric",
                                  .writers = 2,
                                  .statement_timeout_ms = 30000,
                                  .idle_timeout_ms = 10000};
  struct buffer rest;
  buffer_init(&rest);
  enum ff_rc rc = take_query(url, out, &rest, e);
  struct ff_str text = buffer_text(&rest);
  if (!rc && (!strstr(text.ptr, "://") || strlen(text.ptr) != text.len))
    rc = error_field(e, FF_CODE_config, "url",
                     "a PostgreSQL URL must have the form "
                     "postgres://<user>:<password>@<host>:<port>/<database>");
  char *message = NULL;
  PQconninfoOption *all = rc ? NULL : PQconninfoParse(text.ptr, &message);
  if (!rc && !all) rc = refused(message, e);
  PQfreemem(message);
  if (!rc) rc = check_address(all, e);
  if (!rc) {
    show(out, all);
    keep_options(out, all);
  }
  PQconninfoFree(all);
  buffer_fini(&rest);
  if (rc) postgres_target_fini(out);
  return rc;
}

void postgres_target_fini(struct postgres_target *t) {
  for (size_t i = 0; t->keywords && t->keywords[i]; i++) {
    free(t->keywords[i]);
    free(t->values[i]);
  }
  free(t->keywords);
  free(t->values);
  for (size_t i = 0; t->listen && t->listen[i]; i++) free(t->listen[i]);
  free(t->listen);
  t->keywords = t->values = t->listen = NULL;
}
