/*
 * See store_url.h.
 */
#include "base/net/store_url.h"

#include "base/error.h"
#include "base/net/database_url.h"
#include "base/net/password.h"
#include "base/net/url.h"
#include "base/os/file.h"

#include <ctype.h>
#include <strings.h>
#include <unistd.h>

#define FORMS \
  "use a file name such as shop.db, or a sqlite:, postgres://, valkey:// or http(s):// URL"

static bool exists(const char *path) { return access(path, F_OK) == 0; }

/* ---- SQLite ---- */

/* A `?` would start the parameters, and only the form `file:` can escape it. */
const char *store_url_of_file(struct arena *arena, const char *path, const char *query) {
  if (!strchr(path, '?')) return arena_printf(arena, "sqlite:%s%s", path, query).ptr;
  char *escaped = arena_zalloc(arena, 3 * strlen(path) + 1), *end = escaped;
  for (; *path; path++) {
    if (*path == '?' || *path == '%') end += snprintf(end, 4, "%%%02X", *path);
    else *end++ = *path;
  }
  return arena_printf(arena, "sqlite:file:%s%s", escaped, query).ptr;
}

/* sqlite:postgres://…, or sqlite://user:password@host. */
static bool hides_other_url(const char *path) {
  if (strncmp(path, "//", 2) != 0) return strncmp(path, "file:", 5) != 0 && path_is_url(path);
  size_t user = strcspn(path + 2, ":/");
  return path[2 + user] == ':' && strchr(path + 2 + user, '@');
}

static bool has_memory_mode(const char *query) {
  struct ff_str rest = ff_text(query + (*query == '?')), pair, key, value;
  while (url_parameter(&rest, &pair, &key, &value))
    if (text_equal_c(pair, "mode=memory")) return true;
  return false;
}

static enum ff_rc parse_sqlite(const char *url, struct arena *arena, struct store_url *out,
                               struct ff_error *error) {
  const char *start = url + strlen("sqlite:");
  if (hides_other_url(start))
    return error_field(error, FF_CODE_config, "url",
                       "expected the path of a SQLite file, got a URL; " FORMS);
  if (!*start) return error_field(error, FF_CODE_config, "url", "sqlite: the path is empty");
  bool is_encoded = strncmp(start, "file:", 5) == 0;
  if (is_encoded) start += strncmp(start + 5, "///", 3) == 0 ? 7 : 5;
  struct ff_str name = text_of(start, strcspn(start, "?"));
  char *path = arena_zalloc(arena, name.len + 1);
  if (!is_encoded || !url_decode(name, path, name.len + 1))
    snprintf(path, name.len + 1, TEXT_FMT, TEXT_ARG(name));
  *out = (struct store_url){STORE_URL_SQLITE, url, path, path, start + name.len};
  if (strcmp(path, ":memory:") == 0 || has_memory_mode(out->query)) out->path = NULL;
  if (!is_encoded && out->path && strspn(path, "/") == 3 && !exists(path))
    return error_field(error, FF_CODE_config, "url",
                       "sqlite:/// is ambiguous, because some frameworks read it as a relative "
                       "path; write sqlite:%.60s or sqlite:%.60s",
                       path + 3, path + 2);
  return FF_OK;
}

/* ---- strings without a known scheme ---- */

/* The length of what looks like a scheme or host before a colon, or 0. A Windows drive has only one letter. */
static size_t prefix_length(const char *text) {
  size_t len = strcspn(text, ":/\\");
  return text[len] == ':' && len != 1 ? len + !len : 0;
}

static bool has_password(const char *text, struct arena *arena) {
  char *stripped = arena_copy(arena, text, strlen(text) + 1);
  password_strip_message(stripped);
  return strcmp(stripped, text) != 0;
}

/* A bare word is more often a host, or the text of a missing variable, than the name of a new file. */
static bool is_file_name(const char *text, struct arena *arena) {
  static const char *const extensions[] = {".db", ".db3", ".sqlite", ".sqlite3"};
  if (strstr(text, "://")) return false;
  if (exists(text)) return true;
  if (prefix_length(text) || has_password(text, arena)) return false;
  const char *dot = strrchr(text, '.');
  for (size_t i = 0; dot && i < ARRAY_LEN(extensions); i++)
    if (strcasecmp(dot, extensions[i]) == 0) return true;
  return os_last_separator(text) != NULL;
}

/* Anything with parameters or a user may contain a password, so it is not shown. */
static enum ff_rc reject_unknown(const char *text, struct ff_error *error) {
  size_t prefix = prefix_length(text);
  const char *port = text + prefix + 1;
  bool is_plain = strlen(text) <= 64 && !strpbrk(text, "?@=") && text_is_utf8(ff_text(text));
  if (is_plain && !prefix)
    return error_field(error, FF_CODE_config, "url",
                       "\"%s\" is not a file name or a URL; write ./%s for a new file, or "
                       "http://%s:9090 for a server",
                       text, text, text);
  if (is_plain && *port && !port[strspn(port, "0123456789")])
    return error_field(error, FF_CODE_config, "url",
                       "the store URL has no scheme (did you mean http://%s?); " FORMS, text);
  if (strcmp(text, ":memory:") == 0)
    return error_field(error, FF_CODE_config, "url",
                       "\":memory:\" is not a file name or a URL; write memory: for a store in "
                       "memory");
  if (path_is_url(text) && prefix <= 32)
    return error_field(error, FF_CODE_config, "url", "unknown store scheme `%.*s:`; " FORMS,
                       (int)prefix, text);
  return error_field(error, FF_CODE_config, "url",
                     "the store is not a file name or a supported URL; " FORMS);
}

static enum ff_rc parse_without_scheme(const char *text, struct arena *arena, struct store_url *out,
                                       struct ff_error *error) {
  database_keywords_parse(text, arena, out);
  if (out->url && exists(text))
    return error_field(error, FF_CODE_config, "url",
                       "the store is a PostgreSQL connection string, but a file has the same "
                       "name; put ./ before the name to open the file, or move the file away");
  if (out->url) return FF_OK;
  if (!is_file_name(text, arena)) return reject_unknown(text, error);
  size_t slashes = strspn(text, "/");
  if (slashes >= 3) text += slashes - 1; /* the same file, but `///` means more in a URL */
  *out = (struct store_url){STORE_URL_SQLITE, store_url_of_file(arena, text, ""), text, text, ""};
  return FF_OK;
}

/* ---- any string ---- */

static bool ends_with_space(const char *text) {
  return *text && isspace((unsigned char)text[strlen(text) - 1]);
}

enum ff_rc store_url_parse(const char *text, struct arena *arena, struct store_url *out,
                           struct ff_error *error) {
  *out = (struct store_url){0};
  text = arena_text(arena, ff_text(text)).ptr;
  if (!*text) return error_field(error, FF_CODE_config, "url", "the store is empty; " FORMS);
  TRY(database_url_parse(ff_text(text), arena, out, error));
  if (out->url) return FF_OK;
  bool is_http = strncasecmp(text, "http:", 5) == 0;
  if (is_http || strncasecmp(text, "https:", 6) == 0) {
    out->kind = STORE_URL_SERVER;
    out->url = arena_printf(arena, "http%s%s", is_http ? "" : "s", strchr(text, ':')).ptr;
  } else if (strncmp(text, "unix:", 5) == 0 && os_last_separator(text)) {
    *out = (struct store_url){STORE_URL_SERVER, text};
  } else if (strncmp(text, "memory:", 7) == 0) {
    *out = (struct store_url){STORE_URL_MEMORY, text, .name = "memory:"};
  } else if (strncmp(text, "sqlite:", 7) == 0) {
    TRY(parse_sqlite(text, arena, out, error));
  } else {
    TRY(parse_without_scheme(text, arena, out, error));
  }
  if (out->path && ends_with_space(out->path) && !exists(out->path))
    return error_field(error, FF_CODE_config, "url",
                       "the name of the SQLite file ends with a space or a line break; remove it");
  return FF_OK;
}
