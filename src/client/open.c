/*
 * Opening a remote engine: the URL, the token, the first question.
 */
#include "client/impl.h"

#include "base/net/url.h"
#include "client/probe.h"
#include "op/values/values.h"

#include <stdlib.h>

#define TIMEOUT_MS 30000
#define ASYNC_THREADS_MAX 256
#define OWNER_MS 3000 /* an owner that is stopped, or hangs, is no owner to wait for */

const char *client_label(const struct client *c) { return c->label; }
void client_mints_no_ids(struct client *c) { c->mints_ids = false; }

/* ---- opening ---- */

static bool is_http(struct ff_str url) {
  return (url.len >= 5 && memcmp(url.ptr, "http:", 5) == 0) ||
         (url.len >= 6 && memcmp(url.ptr, "https:", 6) == 0);
}

bool client_takes(struct ff_str url) { return is_http(url) || text_starts_with(url, "unix:"); }

static enum ff_rc bad_url(struct ff_error *e, const char *why) {
  return error_set(e, FF_CODE_config,
                   "%s; expected http[s]://HOST[:PORT][/PREFIX][?timeout_ms=N&tls_ca=FILE]", why);
}

static enum ff_rc read_query(struct client *c, struct ff_str query, struct ff_error *e) {
  struct ff_str pair, key, value;
  while (url_parameter(&query, &pair, &key, &value)) {
    if (text_equal_c(key, "timeout_ms")) {
      if (!parse_i64(value, &c->timeout_ms) || c->timeout_ms < 1 || c->timeout_ms > 3600000)
        return error_set(e, FF_CODE_config, "timeout_ms must be an integer from 1 to 3600000");
    } else if (text_equal_c(key, "tls_ca") && c->secure) {
      if (!url_decode(value, c->ca_file, sizeof c->ca_file) || !c->ca_file[0])
        return error_set(e, FF_CODE_config, "tls_ca must be the path of a PEM file");
    } else {
      return error_set(e, FF_CODE_config,
                       "unknown parameter `%.*s`; use timeout_ms or, with https, tls_ca",
                       pair.len < 64 ? (int)pair.len : 64, pair.ptr);
    }
  }
  return FF_OK;
}

/* HOST[:PORT], HOST perhaps in brackets. */
static enum ff_rc read_authority(struct client *c, struct ff_str a, struct ff_error *e) {
  struct ff_str host = a, port = {NULL, 0};
  uint64_t number;
  if (a.len && memchr(a.ptr, '@', a.len))
    return bad_url(e, "a server URL cannot contain a user or password (set FF_API_TOKEN)");
  const char *bracket = a.len && a.ptr[0] == '[' ? memchr(a.ptr, ']', a.len) : NULL;
  size_t after = bracket ? (size_t)(bracket - a.ptr) + 1 : 0;
  const char *colon = after < a.len ? memchr(a.ptr + after, ':', a.len - after) : NULL;
  if (colon) {
    host.len = (size_t)(colon - a.ptr);
    port = text_of(colon + 1, a.len - host.len - 1);
  }
  if (bracket) host = text_of(host.ptr + 1, host.len - 2);
  for (size_t i = 0; i < host.len; i++)
    if ((unsigned char)host.ptr[i] <= ' ' || (unsigned char)host.ptr[i] > '~')
      return bad_url(e, "the host name has invalid characters");
  if (!host.len || host.len >= sizeof c->host) return bad_url(e, "the host is missing or too long");
  snprintf(c->host, sizeof c->host, TEXT_FMT, TEXT_ARG(host));
  c->has_default_port = !colon;
  if (!colon) port = ff_text(c->secure ? "443" : "80");
  if (!parse_u64(port, &number) || number < 1 || number > 65535)
    return bad_url(e, "the port must be an integer from 1 to 65535");
  snprintf(c->port, sizeof c->port, "%u", (unsigned)number);
  return FF_OK;
}

static enum ff_rc read_prefix(struct client *c, struct ff_str path, struct ff_error *e) {
  while (path.len && path.ptr[path.len - 1] == '/') path.len--;
  if (path.len >= sizeof c->prefix) return bad_url(e, "the path is longer than 255 characters");
  for (size_t i = 0; i < path.len; i++)
    if (path.ptr[i] <= ' ' || path.ptr[i] > '~' || strchr("#@", path.ptr[i]))
      return bad_url(e, "the path has characters that must be percent-encoded");
  snprintf(c->prefix, sizeof c->prefix, TEXT_FMT, TEXT_ARG(path));
  return FF_OK;
}

static enum ff_rc read_url(struct client *c, struct ff_str url, struct ff_error *e) {
  c->secure = url.len >= 6 && memcmp(url.ptr, "https:", 6) == 0;
  size_t skip = c->secure ? 8 : 7;
  if (url.len < skip || memcmp(url.ptr + skip - 3, "://", 3) != 0)
    return bad_url(e, "the host is missing");
  struct ff_str rest = text_of(url.ptr + skip, url.len - skip), query = {NULL, 0};
  const char *mark = rest.len ? memchr(rest.ptr, '?', rest.len) : NULL;
  if (mark) {
    size_t len = (size_t)(mark - rest.ptr);
    query = text_of(mark + 1, rest.len - len - 1);
    rest.len = len;
  }
  const char *slash = rest.len ? memchr(rest.ptr, '/', rest.len) : NULL;
  if (slash) {
    size_t len = (size_t)(slash - rest.ptr);
    TRY(read_prefix(c, text_of(slash, rest.len - len), e));
    rest.len = len;
  }
  TRY(read_authority(c, rest, e));
  if (c->secure) TRY(proxy_from_environment(c->host, c->port, &c->proxy, e));
  return read_query(c, query, e);
}

/* Whom to believe: the URL says it, else $FF_TLS_CA, else the system. */
static enum ff_rc read_trust(struct client *c, struct ff_error *e) {
  const char *ca = getenv("FF_TLS_CA");
  const struct tls_trust trust = {c->ca_file[0] ? c->ca_file : ca ? ca : "", "", "", false};
  struct buffer problems;
  if (!c->secure) return FF_OK;
  TRY(tls_load(e));
  buffer_init(&problems);
  c->tls = tls_client_context(&trust, &problems);
  if (!c->tls)
    (void)error_set(e, FF_CODE_config, "%.*s", (int)strcspn(problems.ptr, "\n"), problems.ptr);
  buffer_fini(&problems);
  return c->tls ? FF_OK : FF_CONFIG;
}

static enum ff_rc read_token(struct client *c, const char *given, struct ff_error *e) {
  const char *token = given ? given : getenv("FF_API_TOKEN");
  if (!token || !*token) return FF_OK;
  for (const char *p = token; *p; p++)
    if (*p <= ' ' || *p > '~')
      return error_set(e, FF_CODE_config, "%s must contain only visible ASCII characters",
                       given ? "api_token" : "FF_API_TOKEN");
  struct buffer line;
  buffer_init(&line);
  buffer_printf(&line, "Authorization: Bearer %s\r\n", token);
  c->headers = line.ptr;
  return FF_OK;
}

/* GET /readyz, which needs no token. A server that is ready also names its store. */
static bool is_ready(struct client *c) {
  struct answer a = {.any_status_is_final = true};
  struct arena arena;
  const struct json *body = NULL;
  struct json_error problem;
  arena_init(&arena);
  buffer_init(&a.body);
  if (transport_ask(c, "/readyz", (struct ff_str){0}, c->timeout_ms, true, &a, NULL) != FF_OK ||
      !json_parse(buffer_text(&a.body), &arena, &body, &problem))
    body = NULL;
  const struct json *status = json_member(body, "status"), *backend = json_member(body, "backend");
  bool ready = status && text_equal_c(status->text, "ready") && backend;
  if (ready) snprintf(c->label, sizeof c->label, TEXT_FMT, TEXT_ARG(backend->text));
  buffer_fini(&a.body);
  arena_fini(&arena);
  return ready;
}

/* Who has no token for the server may still have one for a waitpoint (AU-2): deliver_signal works, any
 * other call answers unauthorized. A token that the server does not know is a mistake. */
static enum ff_rc ask_who(struct client *c, struct ff_error *e) {
  struct ff_capabilities_args args = FF_ARGS(capabilities);
  struct ff_capabilities_result who;
  struct ff_error refused;
  enum ff_rc rc = client_call(c, OP_capabilities, &args, &who, &refused);
  if (rc != FF_OK && refused.code == FF_CODE_unauthorized && !c->headers && is_ready(c))
    return FF_OK;
  if (rc != FF_OK) {
    if (e) *e = refused;
    return rc;
  }
  snprintf(c->label, sizeof c->label, TEXT_FMT, TEXT_ARG(who.family));
  values_free(who.memory);
  return FF_OK;
}

static struct client *client_new(const struct ff_open_options *options) {
  struct client *c = heap_zalloc(sizeof *c);
  c->timeout_ms = TIMEOUT_MS;
  c->mints_ids = true;
  c->id_seed = random_u64();
  c->async_limit = options->async_limit && options->async_limit < ASYNC_THREADS_MAX
                       ? options->async_limit
                       : ASYNC_THREADS_MAX;
  pthread_mutex_init(&c->lock, NULL);
  pthread_cond_init(&c->quiet, NULL);
  return c;
}

static void use_socket(struct client *c, struct ff_str path) {
  snprintf(c->host, sizeof c->host, "localhost");
  c->socket = heap_zalloc(path.len + 1);
  memcpy(c->socket, path.ptr, path.len);
}

enum ff_rc client_open(struct ff_str url, const struct ff_open_options *options,
                       struct client **out, struct ff_error *e) {
  struct client *c = client_new(options);
  enum ff_rc rc = FF_OK;
  if (text_starts_with(url, "unix:")) use_socket(c, text_of(url.ptr + 5, url.len - 5));
  else rc = read_url(c, url, e);
  if (rc == FF_OK) rc = read_trust(c, e);
  if (rc == FF_OK) rc = read_token(c, options->api_token, e);
  if (rc == FF_OK) rc = ask_who(c, e);
  c->open = rc == FF_OK;
  if (rc != FF_OK) client_close(c);
  *out = rc == FF_OK ? c : NULL;
  return rc;
}

enum ff_rc client_probe(struct ff_str url, int64_t timeout_ms, int *status, struct buffer *body,
                        struct ff_error *error) {
  static const struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct client *c = client_new(&options);
  struct answer response = {.any_status_is_final = true};
  buffer_init(&response.body);
  c->timeout_ms = timeout_ms;
  enum ff_rc rc = read_url(c, url, error);
  if (rc == FF_OK) rc = read_trust(c, error);
  if (rc == FF_OK)
    rc = transport_ask(c, "/readyz", (struct ff_str){0}, c->timeout_ms, true, &response, error);
  client_close(c);
  *status = response.status;
  *body = response.body;
  return rc;
}

enum ff_rc client_open_socket(const char *path, const struct ff_open_options *options,
                              struct client **out, struct ff_error *e) {
  struct client *c = client_new(options);
  use_socket(c, ff_text(path));
  c->timeout_ms = OWNER_MS;
  enum ff_rc rc = ask_who(c, e);
  c->timeout_ms = TIMEOUT_MS;
  c->open = rc == FF_OK;
  if (rc != FF_OK) client_close(c);
  *out = rc == FF_OK ? c : NULL;
  return rc;
}

/* ---- another server than ours ---- */

enum ff_rc client_open_other(const struct client_other *other, struct client **out,
                             struct ff_error *e) {
  static const struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct client *c = client_new(&options);
  snprintf(c->ca_file, sizeof c->ca_file, "%s", other->ca);
  enum ff_rc rc = is_http(other->url) ? read_url(c, other->url, NULL) : FF_CONFIG;
  if (rc != FF_OK) rc = error_set(e, FF_CODE_config, "expected http[s]://HOST[:PORT][/PATH]");
  if (rc == FF_OK) rc = read_trust(c, e);
  c->has_default_port = false; /* errors must not suggest ff-server's port */
  c->headers = heap_alloc(other->headers.len + 1);
  snprintf(c->headers, other->headers.len + 1, TEXT_FMT, TEXT_ARG(other->headers));
  c->open = true; /* it may be away for a moment */
  if (rc != FF_OK) client_close(c);
  *out = rc == FF_OK ? c : NULL;
  return rc;
}

enum ff_rc client_post(struct client *c, const char *path, struct ff_str json, int64_t timeout_ms,
                       struct client_response *out, struct ff_error *e) {
  struct answer a = {.any_status_is_final = true, .retry_after_ms = -1};
  buffer_init(&a.body);
  enum ff_rc rc = transport_ask(c, path, json, timeout_ms, true, &a, e);
  *out = (struct client_response){a.status, a.retry_after_ms, a.body};
  return rc;
}
