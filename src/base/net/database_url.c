/*
 * See database_url.h.
 */
#include "base/net/database_url.h"

#include "base/error.h"
#include "base/net/url.h"

#include <ctype.h>
#include <stdlib.h>

/* Parameters that only configure another client library. The PostgreSQL store drops such parameters itself. */
static const char valkey_ignored[] =
    "decode_responses encoding protocol client_name max_connections health_check_interval "
    "socket_timeout socket_connect_timeout socket_keepalive retry_on_timeout family "
    "ssl_check_hostname dial_timeout read_timeout write_timeout pool_size";

struct address {
  struct ff_str hosts, path, query;
};

/* ---- strings ---- */

static struct ff_str from(struct ff_str t, size_t at) { return text_of(t.ptr + at, t.len - at); }

/* The length of the string if it doesn't contain the character. */
static size_t index_of(struct ff_str t, char c) {
  const char *found = t.len ? memchr(t.ptr, c, t.len) : NULL;
  return found ? (size_t)(found - t.ptr) : t.len;
}

static bool contains(struct ff_str t, char c) { return index_of(t, c) < t.len; }

static bool is_listed(struct ff_str word, const char *words) {
  for (size_t len; *words; words += len + (words[len] == ' '))
    if (text_equal(word, text_of(words, len = strcspn(words, " ")))) return true;
  return false;
}

static struct ff_str lower_case(struct arena *arena, struct ff_str t) {
  char *copy = arena_zalloc(arena, t.len + 1);
  for (size_t i = 0; i < t.len; i++) copy[i] = (char)tolower((unsigned char)t.ptr[i]);
  return text_of(copy, t.len);
}

/* Skips letters, digits, underscores, non-ASCII characters and those in `others`. */
static size_t skip_word(struct ff_str t, size_t at, const char *others) {
  for (; at < t.len; at++) {
    unsigned char c = (unsigned char)t.ptr[at];
    if (!isalnum(c) && c != '_' && c < 0x80 && !(c && strchr(others, c))) break;
  }
  return at;
}

/* Percent-encodes every reserved character, whether or not it was encoded before. */
static void append_encoded(struct buffer *out, struct ff_str t, bool plus_is_space) {
  for (size_t i = 0; i < t.len; i++) {
    uint8_t c = (uint8_t)t.ptr[i];
    if (c == '+' && plus_is_space) c = ' ';
    if (c == '%' && i + 2 < t.len && isxdigit((uint8_t)t.ptr[i + 1]) &&
        isxdigit((uint8_t)t.ptr[i + 2])) {
      c = (uint8_t)strtoul((char[]){t.ptr[i + 1], t.ptr[i + 2], '\0'}, NULL, 16);
      i += 2;
    }
    if (isalnum(c) || (c && strchr("_.-~", c))) buffer_append_char(out, (char)c);
    else buffer_printf(out, "%%%02X", c);
  }
}

/* ---- parsing ---- */

/* Takes `[jdbc:]NAME[+DRIVER]://` off the URL. NULL if NAME is not a database. */
static const char *take_scheme(struct ff_str *url, struct arena *arena) {
  struct ff_str lower = lower_case(arena, *url);
  size_t start = strncmp(lower.ptr, "jdbc:", 5) == 0 ? 5 : 0, end = skip_word(lower, start, "");
  struct ff_str name = text_of(lower.ptr + start, end - start);
  if (lower.ptr[end] == '+' && skip_word(lower, end + 1, "") > end + 1)
    end = skip_word(lower, end + 1, "");
  if (strncmp(lower.ptr + end, "://", 3) != 0) return NULL;
  *url = from(*url, end + 3);
  if (is_listed(name, "postgres postgresql pgsql postgis")) return "postgres";
  if (is_listed(name, "valkey redis")) return "valkey";
  return is_listed(name, "valkeys rediss") ? "valkeys" : NULL;
}

/* HOST[:PORT][,HOST[:PORT]…][/PATH][?QUERY] */
static bool parse_address(struct ff_str t, struct address *out) {
  size_t at = 0;
  for (;; at++) {
    size_t start = at;
    if (at < t.len && t.ptr[at] == '[') {
      at = skip_word(t, at + 1, ":.%");
      if (at == start + 1 || at == t.len || t.ptr[at++] != ']') return false;
    } else {
      at = skip_word(t, at, ".%-");
    }
    if (at < t.len && t.ptr[at] == ':') {
      for (start = ++at; at < t.len && isdigit((unsigned char)t.ptr[at]);) at++;
      if (at == start) return false;
    }
    if (at == t.len || t.ptr[at] != ',') break;
  }
  size_t mark = index_of(t, '?');
  if (at < mark && t.ptr[at] != '/') return false;
  *out = (struct address){text_of(t.ptr, at), text_of(t.ptr + at, mark - at),
                          from(t, mark + (mark < t.len))};
  return true;
}

static bool ends_in_parameter(struct ff_str t) {
  struct address address;
  return parse_address(t, &address) && contains(address.query, '=');
}

/* A password need not be encoded, so the credentials end at the last `@` outside a parameter's value. */
static void take_credentials(struct ff_str *rest, struct buffer *out) {
  size_t first = index_of(*rest, '@');
  for (size_t at = rest->len; at-- > first;) {
    struct ff_str before = text_of(rest->ptr, at);
    if (rest->ptr[at] != '@' || ends_in_parameter(before)) continue;
    if (at > first && ends_in_parameter(from(before, first + 1))) continue;
    size_t colon = index_of(before, ':');
    append_encoded(out, text_of(before.ptr, colon), false);
    if (colon < at) buffer_append_char(out, ':');
    if (colon < at) append_encoded(out, from(before, colon + 1), false);
    buffer_append_char(out, '@');
    *rest = from(*rest, at + 1);
    return;
  }
}

/* ---- translating ---- */

static void append_postgres_parameter(struct buffer *out, struct ff_str key, struct ff_str value,
                                      struct ff_str lower) {
  if (text_equal_c(key, "ssl")) { /* asyncpg and JDBC */
    key = TEXT_LIT("sslmode");
    if (is_listed(lower, "true 1")) value = TEXT_LIT("require");
    if (is_listed(lower, "false 0")) value = TEXT_LIT("disable");
  }
  buffer_printf(out, TEXT_FMT "=", TEXT_ARG(key));
  if (is_listed(key, "password options")) append_encoded(out, value, key.ptr[0] == 'o');
  else buffer_printf(out, TEXT_FMT, TEXT_ARG(value));
}

static void append_valkey_parameter(struct buffer *out, struct ff_str key, struct ff_str value,
                                    struct ff_str lower) {
  if (text_equal_c(key, "ssl_ca_certs")) key = TEXT_LIT("tls_ca");
  if (text_equal_c(key, "ssl_certfile")) key = TEXT_LIT("tls_cert");
  if (text_equal_c(key, "ssl_keyfile")) key = TEXT_LIT("tls_key");
  if (text_equal_c(key, "ssl_cert_reqs")) /* redis-py and Celery */
    buffer_printf(out, "tls_insecure=%d", is_listed(lower, "none cert_none"));
  else if (text_equal_c(key, "ssl")) buffer_printf(out, "tls=" TEXT_FMT, TEXT_ARG(lower));
  else buffer_printf(out, TEXT_FMT "=" TEXT_FMT, TEXT_ARG(key), TEXT_ARG(value));
}

static struct ff_str database_path(struct ff_str number, struct arena *arena) {
  struct buffer path;
  buffer_init(&path);
  buffer_append_char(&path, '/');
  append_encoded(&path, number, false);
  struct ff_str copy = arena_text(arena, buffer_text(&path));
  buffer_fini(&path);
  return copy;
}

/* Valkey's parameter `db` replaces the path. */
static void translate_query(struct address *address, bool is_postgres, struct arena *arena,
                            struct buffer *out) {
  struct ff_str pair, key, value;
  bool has_db = false;
  while (url_parameter(&address->query, &pair, &key, &value)) {
    if (!key.len || (!is_postgres && is_listed(key, valkey_ignored))) continue;
    if (!is_postgres && text_equal_c(key, "db")) {
      if (!has_db) address->path = database_path(value, arena);
      has_db = true;
      continue;
    }
    buffer_append_char(out, out->len ? '&' : '?');
    if (is_postgres) append_postgres_parameter(out, key, value, lower_case(arena, value));
    else append_valkey_parameter(out, key, value, lower_case(arena, value));
  }
}

/* After translation, it could be mistaken for the end of the credentials. */
static bool has_at_in_key(struct ff_str query) {
  struct ff_str pair, key, value;
  while (url_parameter(&query, &pair, &key, &value))
    if (contains(key, '@')) return true;
  return false;
}

static enum ff_rc reject_url(const char *scheme, struct ff_error *error) {
  return error_field(
      error, FF_CODE_config, "url",
      "the %s:// URL is not valid; use the form %s://USER:PASSWORD@HOST:PORT/DATABASE, "
      "and percent-encode special characters",
      scheme, scheme);
}

enum ff_rc database_url_parse(struct ff_str url, struct arena *arena, struct store_url *out,
                              struct ff_error *error) {
  struct buffer credentials, query;
  struct address address;
  while (url.len && isspace((unsigned char)url.ptr[0])) url = from(url, 1);
  while (url.len && isspace((unsigned char)url.ptr[url.len - 1])) url.len--;
  const char *scheme = take_scheme(&url, arena);
  if (!scheme) return FF_OK;
  buffer_init(&credentials);
  buffer_init(&query);
  take_credentials(&url, &credentials);
  bool is_valid =
      parse_address(url, &address) && !contains(address.path, '@') && !has_at_in_key(address.query);
  if (is_valid) {
    out->kind = scheme[0] == 'p' ? STORE_URL_POSTGRES : STORE_URL_VALKEY;
    /* In `USER:a@b?c=d@HOST`, the host may be part of a password. */
    bool is_ambiguous = credentials.len && contains(address.query, '@');
    translate_query(&address, out->kind == STORE_URL_POSTGRES, arena, &query);
    struct ff_str place =
        arena_printf(arena, TEXT_FMT TEXT_FMT, TEXT_ARG(address.hosts), TEXT_ARG(address.path));
    out->name = arena_printf(arena, "%s://%s", scheme, is_ambiguous ? "…" : place.ptr).ptr;
    out->url = arena_printf(arena, "%s://%s%s%s", scheme, buffer_text(&credentials).ptr, place.ptr,
                            buffer_text(&query).ptr)
                   .ptr;
  }
  buffer_fini(&credentials);
  buffer_fini(&query);
  return is_valid ? FF_OK : reject_url(scheme, error);
}

/* ---- the keyword form ---- */

static const char *skip_spaces(const char *at) {
  while (isspace((unsigned char)*at)) at++;
  return at;
}

/* Reads `key = value` or `key='a \'b\''`. Returns the start of the next pair, or NULL if the syntax is invalid. */
static const char *read_pair(const char *at, struct arena *arena, struct ff_pair *pair) {
  size_t len = 0;
  while (isalnum((unsigned char)at[len]) || at[len] == '_') len++;
  pair->key = text_of(at, len);
  at = skip_spaces(at + len);
  if (!len || *at != '=') return NULL;
  at = skip_spaces(at + 1);
  bool is_quoted = *at == '\'';
  char *value = arena_zalloc(arena, strlen(at) + 1), *end = value;
  for (at += is_quoted; *at && (is_quoted ? *at != '\'' : !isspace((unsigned char)*at)); at++) {
    if (*at == '\\' && at[1]) at++;
    *end++ = *at;
  }
  pair->value = ff_text(value);
  return is_quoted && !*at ? NULL : skip_spaces(at + is_quoted);
}

static void append_parameter(struct buffer *query, struct ff_pair pair) {
  buffer_printf(query, "%c" TEXT_FMT "=", query->len ? '&' : '?', TEXT_ARG(pair.key));
  for (const char *at = pair.value.ptr; *at; at++)
    if (isalnum((unsigned char)*at) || strchr("_.-", *at)) buffer_append_char(query, *at);
    else buffer_printf(query, "%%%02X", (unsigned char)*at);
}

/* In `host= password=x`, the host is "password=x". */
static const char *safe_to_show(const char *value) {
  return value && !strchr(value, '=') ? value : "";
}

/* PQconninfoParse would reject GORM's TimeZone and the store's own parameters, such as schema. */
void database_keywords_parse(const char *text, struct arena *arena, struct store_url *out) {
  const char *host = NULL, *database = NULL, *at = skip_spaces(text);
  struct buffer query;
  struct ff_pair pair;
  size_t count = 0;
  buffer_init(&query);
  for (; *at && (at = read_pair(at, arena, &pair)); count++) {
    if (text_equal_c(pair.key, "host")) host = pair.value.ptr;
    if (text_equal_c(pair.key, "dbname")) database = pair.value.ptr;
    append_parameter(&query, pair);
  }
  /* A single pair, such as `host=web-1/jobs.db`, can be a file name. */
  bool is_valid = at && (count > 1 ? host || database : database && !strpbrk(text, "./\\"));
  if (is_valid)
    *out = (struct store_url){
        STORE_URL_POSTGRES, arena_printf(arena, "postgres:///%s", buffer_text(&query).ptr).ptr,
        .name = arena_printf(arena, "postgres://%s/%s", safe_to_show(host), safe_to_show(database))
                    .ptr};
  buffer_fini(&query);
}
