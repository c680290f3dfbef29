/*
 * Finds passwords in URLs and messages: see password.h. When in doubt it removes too much.
 */
#include "base/net/password.h"

#include "base/base.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define BLANKS " \t\r\n"

struct span {
  const char *begin, *end;
};

static bool starts_with(const char *text, const char *prefix) {
  return strncasecmp(text, prefix, strlen(prefix)) == 0;
}

static const char *find_any(const char *from, const char *end, const char *chars) {
  while (from < end && !strchr(chars, *from)) from++;
  return from;
}

/* `?name=` or `&name=` of a parameter whose value may contain an @. */
static bool is_parameter_with_at(const char *p) {
  static const char *const names[] = {"user=",    "password=",        "host=",     "dbname=",
                                      "options=", "schema=",          "passfile=", "ssl",
                                      "tls_",     "application_name="};
  for (size_t i = 0; (*p == '?' || *p == '&') && i < ARRAY_LEN(names); i++)
    if (starts_with(p + 1, names[i])) return true;
  return false;
}

/* The @ that ends the user and password, or NULL. */
static const char *find_last_at(const char *authority, const char *end) {
  const char *at = NULL;
  for (const char *p = authority; p < end; p++) {
    if (is_parameter_with_at(p)) p = find_any(p + 1, end, "&") - 1;
    else if (*p == '@') at = p;
  }
  return at;
}

/* What follows a colon: a number, a list of hosts, nothing, or a placeholder of a usage text. */
static bool is_port(const char *p, const char *end) {
  const char *digits = p;
  while (p < end && isdigit((unsigned char)*p)) p++;
  if (p > digits) return p == end || !isalnum((unsigned char)*p);
  return p == end || strchr("</?,%", *p) || strncmp(p, "PORT", 4) == 0 ||
         strncmp(p, "port", 4) == 0;
}

/* The password with the colon before it; empty if there is none. Without an @ the URL may have been cut short. */
static struct span find_password(const char *authority, const char *end) {
  const struct span none = {end, end};
  const char *colon = find_any(authority, end, ":/?"), *at = find_last_at(authority, end);
  if (colon == end || *colon != ':' || *authority == '[') return none;
  if (at && at > colon) return starts_with(colon, ":<password>@") ? none : (struct span){colon, at};
  return at || is_port(colon + 1, end) ? none : (struct span){colon, end};
}

/* The length of `password=` or the like at p, with any blanks around the equals sign; 0 if there is none. */
static size_t secret_name_length(const char *p) {
  static const char *const names[] = {"password", "passwd", "pwd", "listen_url"};
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    if (!starts_with(p, names[i])) continue;
    size_t len = strlen(names[i]);
    len += strspn(p + len, " ");
    if (p[len] == '=') return len + 1 + strspn(p + len + 1, " ");
  }
  return 0;
}

/* Of a value in a query, or of one in a libpq connection string, which may be quoted. */
static size_t value_length(const char *value) {
  if (*value != '\'') return strcspn(value, "&" BLANKS);
  size_t len = 1;
  while (value[len] && value[len] != '\'') len += value[len] == '\\' && value[len + 1] ? 2 : 1;
  return len + (value[len] != '\0');
}

static void remove_bytes(char *at, size_t len) { memmove(at, at + len, strlen(at + len) + 1); }

static void strip_settings(char *text) {
  for (char *p = strchr(text, '=') ? text : NULL; p && *p; p++) {
    size_t name = (*p | 0x20) == 'p' || *p == 'l' ? secret_name_length(p) : 0;
    if (name) remove_bytes(p + name, value_length(p + name));
  }
}

void password_strip_message(char *message) {
  for (char *p = message; (p = strstr(p, "//"));) {
    bool has_scheme = p > message && p[-1] == ':';
    p += strlen("//");
    struct span password = find_password(p, p + strcspn(p, BLANKS));
    if (!has_scheme && *password.end != '@') continue;
    remove_bytes(p + (password.begin - p), (size_t)(password.end - password.begin));
  }
  strip_settings(message);
}

static bool is_secret_parameter(const char *name) {
  static const char *const words[] = {"pass", "pwd", "secret", "token", "listen_url"};
  size_t len = strcspn(name, "=&");
  for (size_t at = 0; at < len && !starts_with(name, "passfile="); at++)
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
      if (starts_with(name + at, words[i])) return true;
  return false;
}

/* Where a user name would begin. The slashes may be missing, or the whole scheme. */
static const char *find_authority(const char *url, const char *end) {
  const char *slashes = strstr(url, "://");
  if (slashes) return slashes + strlen("://");
  return starts_with(url, "sqlite:") || starts_with(url, "memory:") ? end : url;
}

const char *password_strip_url(const char *url, char *out, size_t size) {
  const char *end = url + strlen(url), *authority = find_authority(url, end);
  struct span password = find_password(authority, end);
  const char *query = find_any(url, password.begin, "?");
  if (query == password.begin) query = find_any(password.end, end, "?");
  if (query < password.begin) password = (struct span){query, query};
  int n = snprintf(out, size, "%.*s%.*s", (int)(password.begin - url), url,
                   (int)(query - password.end), password.end);
  for (char glue = '?'; query < end && n > 0 && (size_t)n < size;) {
    const char *name = query + 1;
    query = find_any(name, end, "&");
    if (is_secret_parameter(name)) continue;
    n += snprintf(out + n, size - (size_t)n, "%c%.*s", glue, (int)(query - name), name);
    glue = '&';
  }
  password_strip_message(out);
  return out;
}

bool password_overruns_host(const char *url) {
  const char *slashes = strstr(url, "://"), *end = url + strlen(url);
  if (!slashes) return false;
  struct span password = find_password(slashes + strlen("://"), end);
  return *password.end == '@' && find_any(password.begin, password.end, "/?") < password.end;
}

bool path_is_url(const char *path) {
  size_t scheme = strspn(path, LETTERS "0123456789+.-_:");
  return scheme > 1 && isalpha((unsigned char)*path) && starts_with(path + scheme - 1, "://");
}
