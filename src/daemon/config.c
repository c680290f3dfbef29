/*
 * Reading the configuration: every variable is looked at, whatever the others said, and every
 * problem becomes a line. Values of secrets are never shown.
 */
#include "daemon/config.h"

#include "base/net/tls.h"
#include "base/net/url.h"
#include "base/os/peer_user.h"
#include "open/variables.h"
#include "server/access/file.h"

#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

/* Set and not empty, else NULL. */
static const char *given(const char *name) {
  const char *value = getenv(name);
  return value && *value ? value : NULL;
}

static void invalid(struct config *c, const char *name, const char *expected, const char *value) {
  buffer_printf(&c->problems, "invalid value for %s: expected %s", name, expected);
  if (value) buffer_printf(&c->problems, ", got '%s'", value);
  buffer_append_char(&c->problems, '\n');
}

static int64_t number(struct config *c, const char *name, int64_t low, int64_t high,
                      int64_t otherwise) {
  const char *value = given(name);
  char expected[80];
  int64_t n;
  if (!value) return otherwise;
  if (parse_i64(ff_text(value), &n) && n >= low && n <= high) return n;
  snprintf(expected, sizeof expected, "an integer from %lld to %lld", (long long)low,
           (long long)high);
  invalid(c, name, expected, value);
  return otherwise;
}

static int word(struct config *c, const char *name, const char *const *words, int otherwise) {
  const char *value = given(name);
  char expected[160] = "one of";
  if (!value) return otherwise;
  for (int i = 0; words[i]; i++) {
    if (strcasecmp(words[i], value) == 0) return i;
    size_t len = strlen(expected);
    snprintf(expected + len, sizeof expected - len, "%s %s", i ? "," : "", words[i]);
  }
  invalid(c, name, expected, value);
  return otherwise;
}

/* The items of a comma list without the blanks around them; empty ones are left out. */
static struct ff_strs list(struct config *c, const char *value) {
  size_t count = 1;
  for (const char *p = value; *p; p++) count += *p == ',';
  struct ff_str *items = ARENA_ARRAY(&c->arena, struct ff_str, count);
  struct ff_strs found = {items, 0};
  for (const char *p = value; p;) {
    const char *comma = strchr(p, ',');
    size_t len = comma ? (size_t)(comma - p) : strlen(p);
    while (len && isspace((unsigned char)*p)) p++, len--;
    while (len && isspace((unsigned char)p[len - 1])) len--;
    if (len) items[found.count++] = arena_text(&c->arena, text_of(p, len));
    p = comma ? comma + 1 : NULL;
  }
  return found;
}

/* ---- the store ---- */

/* A misspelled variable is unset, so that the next one is found. */
static void reject_misspelled_variables(struct config *c) {
  struct ff_error e;
  enum variables_scope scope = c->is_embedded ? VARIABLES_OF_DATA : VARIABLES_ALL;
  while (variables_reject_misspelled(scope, &e) != FF_OK) {
    buffer_printf(&c->problems, "%s\n", e.detail);
    if (!getenv(e.field)) return;
    unsetenv(e.field);
  }
}

static void read_store(struct config *c) {
  static const char *const backends[] = {"valkey", "postgres", "sqlite", "memory"};
  struct ff_error e;
  bool is_valid = selection_read(SELECTION_SERVER, &c->arena, &c->selection, &e) == FF_OK;
  c->backend = is_valid ? backends[c->selection.store.kind] : "";
  if (!is_valid) buffer_printf(&c->problems, "%s\n", e.detail);
}

/* ---- where to listen, and who may talk (CF-9, CF-20) ---- */

static bool is_loopback(const struct sockaddr_storage *a) {
  const struct sockaddr_in *four = (const struct sockaddr_in *)a;
  const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)a;
  if (a->ss_family == AF_INET) return ntohl(four->sin_addr.s_addr) >> 24 == 127;
  return a->ss_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&six->sin6_addr);
}

static void read_listen(struct config *c) {
  const char *said = given("FF_LISTEN_ADDR"), *value = said ? said : "127.0.0.1:9090";
  snprintf(c->listen, sizeof c->listen, "%.299s", value);
  c->local_only = strcmp(value, "none") == 0;
  if (c->local_only && *c->backend && strcmp(c->backend, "sqlite") != 0)
    invalid(c, "FF_LISTEN_ADDR", "host:port (none works only with a SQLite file)", value);
  if (strncmp(value, "unix:", strlen("unix:")) == 0 && strchr(value, '/')) {
    c->socket = arena_text(&c->arena, ff_text(value + strlen("unix:"))).ptr;
    c->server.is_private = !auth_is_on(&c->auth); /* the console would give every token all scopes */
    if (c->server.is_private) c->server.cli_url = arena_text(&c->arena, ff_text(value)).ptr;
  }
  if (c->local_only || c->socket) return;
  if (!server_address(value, &c->server)) {
    invalid(c, "FF_LISTEN_ADDR", "host:port, [IPv6]:port or none", value);
    return;
  }
  c->server.open_to_all = !is_loopback(&c->server.address) && !auth_is_on(&c->auth);
  if (auth_is_on(&c->auth) || c->server.admits_other_users || given("FF_ACCESS_FILE")) return;
  if (c->server.open_to_all)
    buffer_printf(&c->problems,
                  "FF_LISTEN_ADDR=%s is not a loopback address and no token is set; set "
                  "FF_API_TOKEN or FF_API_TOKEN_HASHES, or allow access without a token with "
                  "FF_ALLOW_UNAUTHENTICATED=1\n",
                  value);
  else if (!os_peer_lookup_works())
    buffer_append_c(&c->problems,
                    "no token is set, and this system can't identify the user of a connection; "
                    "set FF_API_TOKEN for the server and its clients, or admit every local user "
                    "with FF_ALLOW_UNAUTHENTICATED=1\n");
}

/* HT-1 */
struct tls_context *config_certificate(struct buffer *problems) {
  struct ff_error e;
  if (tls_load(&e) == FF_OK)
    return tls_server_context(given("FF_TLS_CERT"), given("FF_TLS_KEY"), problems);
  buffer_printf(problems, "FF_TLS_CERT: %s\n", e.detail);
  return NULL;
}

static void read_certificate(struct config *c) {
  bool certificate = given("FF_TLS_CERT"), key = given("FF_TLS_KEY");
  if (certificate && key) c->server.tls = config_certificate(&c->problems);
  else if (certificate) invalid(c, "FF_TLS_KEY", "a path, because FF_TLS_CERT is set", NULL);
  else if (key) invalid(c, "FF_TLS_CERT", "a path, because FF_TLS_KEY is set", NULL);
}

static void read_access_file(struct config *c) {
  const char *path = given("FF_ACCESS_FILE");
  struct ff_error e;
  if (!path) return;
  c->auth.file = access_file_open(path, &c->auth, &e);
  if (!c->auth.file) buffer_printf(&c->problems, "FF_ACCESS_FILE=%s: %s\n", path, e.detail);
}

static void read_tokens(struct config *c) {
  const char *token = given("FF_API_TOKEN"), *hashes = given("FF_API_TOKEN_HASHES");
  if (token) {
    bool plain = true;
    for (const char *p = token; *p; p++) plain &= *p > ' ' && *p <= '~';
    if (plain) auth_add_token(&c->auth, ff_text(token));
    else invalid(c, "FF_API_TOKEN", "visible ASCII characters without spaces", NULL);
  }
  struct ff_strs lines = hashes ? list(c, hashes) : (struct ff_strs){0};
  for (size_t i = 0; i < lines.count; i++)
    if (!auth_add_digest(&c->auth, lines.items[i]))
      invalid(c, "FF_API_TOKEN_HASHES",
              "SCOPE[+SCOPE…]:<64 hex digits>, … with scopes read, submit, work, admin, operate, "
              "or the roles viewer, operator, administrator", NULL);
  read_access_file(c);
  const char *open = given("FF_ALLOW_UNAUTHENTICATED");
  c->server.admits_other_users = open && strcmp(open, "1") == 0;
  if (open && !c->server.admits_other_users)
    invalid(c, "FF_ALLOW_UNAUTHENTICATED", "exactly 1", open);
}

static bool is_origin(const char *o) { return strcmp(o, "*") == 0 || origin_is_valid(o); }

/* AU-7: some that are none are left out and warned of; without any that is one, boot is refused. */
static void read_origins(struct config *c) {
  const char *value = getenv("FF_CORS_ORIGINS");
  if (!value) return;
  struct ff_strs all = list(c, value);
  struct ff_str *good = ARENA_ARRAY(&c->arena, struct ff_str, all.count + 1);
  c->origins.items = good;
  for (size_t i = 0; i < all.count; i++) {
    struct ff_str o = all.items[i];
    if (is_origin(o.ptr)) good[c->origins.count++] = o;
    else buffer_printf(&c->no_origins, "%s" TEXT_FMT, c->no_origins.len ? "," : "", TEXT_ARG(o));
  }
  if (!c->origins.count)
    invalid(c, "FF_CORS_ORIGINS", "* or origins of the form http[s]://HOST[:PORT]", value);
}

/* ---- the rest ---- */

/* ID-10; the engine seeds them. */
static void read_lanes(struct config *c) {
  const char *value = given("FF_LANES");
  if (!value) {
    setenv("FF_LANES", "default", 1);
    return;
  }
  struct ff_strs lanes = list(c, value);
  if (lanes.count == 0) invalid(c, "FF_LANES", "at least one queue name", value);
  for (size_t i = 0; i < lanes.count; i++) {
    bool fine = lanes.items[i].len <= 64;
    for (size_t k = 0; k < lanes.items[i].len; k++)
      fine &= lanes.items[i].ptr[k] >= ' ' && lanes.items[i].ptr[k] <= '~';
    if (!fine) invalid(c, "FF_LANES", "names of 1 to 64 printable ASCII characters", value);
    for (size_t k = 0; k < i; k++)
      if (text_equal(lanes.items[i], lanes.items[k]))
        invalid(c, "FF_LANES", "no duplicate queue names", lanes.items[i].ptr);
  }
}

/* "debug" is for all targets, "http=debug" for one. False when it is neither. */
static bool take_level(struct log *log, const char *wish) {
  static const char *const levels[] = {"error", "warn", "info", "debug"};
  const char *equals = strchr(wish, '='), *word = equals ? equals + 1 : wish;
  struct ff_str target = text_of(wish, equals ? (size_t)(equals - wish) : 0);
  size_t level = 0;
  bool known = !equals || text_equal_c(target, "audit"); /* whose lines are always written */
  while (level < ARRAY_LEN(levels) && strcasecmp(word, levels[level]) != 0) level++;
  if (level == ARRAY_LEN(levels)) return false;
  for (int i = 0; i < LOG_TARGETS; i++) {
    if (equals && !text_equal_c(target, log_targets[i])) continue;
    log->levels[i] = (enum ff_log_level)level;
    known = true;
  }
  return known;
}

/* CF-31; what is said of one target holds wherever it stands. RUST_LOG speaks to other programs too. */
static void read_levels(struct config *c) {
  const char *value = given("FF_LOG"), *shared = value ? NULL : given("RUST_LOG");
  struct ff_strs wishes = list(c, value ? value : shared ? shared : "info");
  for (int i = 0; i < LOG_TARGETS; i++) c->log.levels[i] = FF_LOG_INFO;
  for (int of_one = 0; of_one < 2; of_one++)
    for (size_t i = 0; i < wishes.count; i++)
      if ((strchr(wishes.items[i].ptr, '=') != NULL) == of_one &&
          !take_level(&c->log, wishes.items[i].ptr) && !shared)
        invalid(c, "FF_LOG",
                "error, warn, info, debug, or TARGET=LEVEL for server, engine, http or audit",
                wishes.items[i].ptr);
}

static void read_log(struct config *c) {
  static const char *const formats[] = {"text", "json", NULL};
  static const char *const audit_modes[] = {"changes", "all", NULL};
  read_levels(c);
  c->log.json = word(c, "FF_LOG_FORMAT", formats, 0) == 1;
  c->server.audits_all = word(c, "FF_AUDIT", audit_modes, 0) == 1;
  c->log.out = stderr;
  c->log.journal = log_is_journal(fileno(stderr));
}

static void say_nothing(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)level, (void)message;
}

/* The variables that an engine reads itself: one without a store says what is wrong with the first of them, and
 * without that with the next, so that all mistakes are told at once. Nobody starts with them afterwards. */
static void read_engine(struct config *c) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  struct ff_error e;
  const char *clock = given("FF_TEST_CLOCK");
  if (clock && strcmp(clock, "0") != 0 && strcmp(c->backend, "memory") != 0)
    invalid(c, "FF_TEST_CLOCK", "0, unless the store is memory:", clock);
  options.log = say_nothing;
  options.dev_mode = options.no_scanners = true;
  while (ff_open("memory:", &options, &engine, &e) != FF_OK) {
    buffer_printf(&c->problems, "invalid value for %s: %s\n", e.field, e.detail);
    if (!getenv(e.field)) return;
    unsetenv(e.field);
  }
  ff_close(engine);
}

/* ---- traces (M-43): without an endpoint nothing else is looked at ---- */

/* These variables are shared with other programs, which may accept more values. As the OpenTelemetry
 * specification asks, a value that cannot be used is a warning. */
static void ignore_variable(struct config *c, const char *name, const char *expected,
                            const char *value, const char *consequence) {
  buffer_printf(&c->warnings, "unsupported value for %s: %s", name, expected);
  if (value) buffer_printf(&c->warnings, ", got '%.*s'", (int)strcspn(value, "\n"), value);
  buffer_printf(&c->warnings, "; %s\n", consequence);
}

/* What is said for traces alone wins over what is said for all that is sent. */
struct otlp_variable {
  char name[48];
  const char *value;
};

static struct otlp_variable otlp(const char *what) {
  struct otlp_variable v;
  snprintf(v.name, sizeof v.name, "OTEL_EXPORTER_OTLP_TRACES_%s", what);
  v.value = given(v.name);
  if (v.value) return v;
  snprintf(v.name, sizeof v.name, "OTEL_EXPORTER_OTLP_%s", what);
  v.value = given(v.name);
  return v;
}

static bool is_printable(struct ff_str text, char from) {
  for (size_t i = 0; i < text.len; i++)
    if (text.ptr[i] < from || text.ptr[i] > '~') return false;
  return true;
}

/* `name=value` as a line of a head; the value is percent-encoded, and a secret. */
static bool add_header(struct ff_str item, struct buffer *lines) {
  static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
  const char *equals = memchr(item.ptr, '=', item.len);
  char value[4096];
  size_t len = equals ? (size_t)(equals - item.ptr) : 0;
  while (len && item.ptr[len - 1] == ' ') len--;
  if (!len || strspn(item.ptr, letters) < len) return false;
  struct ff_str encoded = text_of(equals + 1, item.len - (size_t)(equals - item.ptr) - 1);
  bool fine = url_decode(encoded, value, sizeof value) && is_printable(ff_text(value), ' ');
  if (fine) buffer_printf(lines, "%.*s: %s\r\n", (int)len, item.ptr, value + strspn(value, " "));
  return fine;
}

static void read_headers(struct config *c, struct buffer *lines) {
  struct otlp_variable v = otlp("HEADERS");
  struct ff_strs items = v.value ? list(c, v.value) : (struct ff_strs){0};
  for (size_t i = 0; i < items.count; i++)
    if (!add_header(items.items[i], lines)) {
      ignore_variable(c, v.name, "expected NAME=VALUE,… with percent-encoded values", NULL,
                      "skipping one header");
    }
}

/* An endpoint for traces alone is used as it is, the general one has a path of its own for each signal. */
static void read_collector(struct config *c, struct otlp_variable at) {
  struct export_options *o = &c->traces;
  struct buffer headers;
  struct ff_error e;
  const char *slashes = strstr(at.value, "://"), *ca = otlp("CERTIFICATE").value;
  size_t len = slashes ? strcspn(slashes + 3, "/") + (size_t)(slashes + 3 - at.value) : 0;
  bool whole = strstr(at.name, "TRACES") != NULL;
  struct ff_str path = ff_text(at.value + len);
  while (!whole && path.len && path.ptr[path.len - 1] == '/') path.len--;
  snprintf(o->path, sizeof o->path, TEXT_FMT "%s", TEXT_ARG(path),
           whole ? path.len ? "" : "/" : "/v1/traces");
  if (path.len > 1000 || !is_printable(path, '!')) {
    ignore_variable(c, at.name, "expected a path of at most 1000 visible ASCII characters", NULL,
                    "tracing is off");
    return;
  }
  buffer_init(&headers);
  read_headers(c, &headers);
  struct client_other other = {text_of(at.value, len), buffer_text(&headers), ca ? ca : ""};
  if (client_open_other(&other, &o->collector, &e) != FF_OK)
    ignore_variable(c, at.name, e.detail, NULL, "tracing is off");
  buffer_fini(&headers);
}

static void read_sampler(struct config *c) {
  static const char *const words[] = {
      "always_on", "always_off", "traceidratio", "parentbased_always_on", "parentbased_always_off",
      "parentbased_traceidratio", NULL};
  const char *name = given("OTEL_TRACES_SAMPLER");
  int which = name ? 0 : 3;
  while (name && words[which] && strcasecmp(words[which], name) != 0) which++;
  if (!words[which]) {
    ignore_variable(c, "OTEL_TRACES_SAMPLER",
                    "expected always_on, always_off or traceidratio, optionally after parentbased_",
                    name, "using parentbased_always_on");
    which = 3;
  }
  const char *said = given("OTEL_TRACES_SAMPLER_ARG");
  char *end = NULL;
  double part = which % 3 == 1 ? 0 : 1;
  if (which % 3 == 2 && said) {
    part = strtod(said, &end);
    if (*end || !(part >= 0 && part <= 1)) {
      ignore_variable(c, "OTEL_TRACES_SAMPLER_ARG", "expected a number from 0 to 1", said,
                      "using 1");
      part = 1;
    }
  }
  c->traces.sampler = (struct sampler){which >= 3, (uint64_t)(part * (double)SAMPLE_ALL)};
}

/* OTEL_TRACES_EXPORTER is a list. Traces are sent only if it is unset or names otlp. */
static bool wants_otlp(struct config *c) {
  const char *value = given("OTEL_TRACES_EXPORTER");
  struct ff_strs names = list(c, value ? value : "otlp");
  bool wanted = false;
  for (size_t i = 0; i < names.count; i++) {
    const char *name = names.items[i].ptr;
    if (strcasecmp(name, "otlp") == 0) wanted = true;
    else if (strcasecmp(name, "none") != 0)
      ignore_variable(c, "OTEL_TRACES_EXPORTER", "expected otlp or none", name,
                      "skipping this exporter");
  }
  return wanted;
}

static void read_traces(struct config *c) {
  struct otlp_variable at = otlp("ENDPOINT"), protocol = otlp("PROTOCOL");
  const char *service = given("OTEL_SERVICE_NAME"), *disabled = given("OTEL_SDK_DISABLED");
  if (!at.value || (disabled && strcasecmp(disabled, "true") == 0) || !wants_otlp(c)) return;
  if (protocol.value && strncasecmp(protocol.value, "http/", 5) != 0)
    ignore_variable(c, protocol.name, "expected http/json or http/protobuf", protocol.value,
                    "using http/json, so the endpoint must be the collector's HTTP port");
  if (service && !text_is_utf8(ff_text(service))) {
    ignore_variable(c, "OTEL_SERVICE_NAME", "expected UTF-8", NULL, "using ff-server");
    service = NULL;
  }
  c->traces.service = service ? service : "ff-server";
  read_collector(c, at);
  read_sampler(c);
}

static void read_base_path(struct config *c) {
  static const char allowed[] =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~/";
  const char *value = given("FF_BASE_PATH");
  size_t len = value ? strlen(value) : 0;
  while (len && value[len - 1] == '/') len--;
  if (!len) return;
  const char *path = arena_text(&c->arena, text_of(value, len)).ptr;
  bool is_api = strncmp(path, "/v1", 3) == 0 && (!path[3] || path[3] == '/');
  if (path[0] == '/' && len <= 255 && !path[strspn(path, allowed)] && !strstr(path, "//") &&
      !is_api)
    c->server.base_path = path;
  else
    invalid(c, "FF_BASE_PATH", "a path such as /ff, outside /v1 and up to 255 bytes", value);
}

bool config_read(struct config *c, bool is_embedded) {
  memset(c, 0, sizeof *c);
  c->is_embedded = is_embedded;
  arena_init(&c->arena);
  buffer_init(&c->problems);
  buffer_init(&c->no_origins);
  buffer_init(&c->warnings);
  c->server = (struct server_options)SERVER_OPTIONS_INIT;
  long cpus = os_processor_count();
  c->server.threads =
      (uint32_t)number(c, "FF_WORKER_THREADS", 1, 256, cpus < 1 ? 1 : cpus > 64 ? 64 : cpus);
  c->server.connections = (uint32_t)number(c, "FF_MAX_CONNECTIONS", 1, 1000000, 20000);
  c->server.streams = (uint32_t)number(c, "FF_MAX_EVENT_STREAMS", 1, 1000000, 10000);
  c->grace_ms = number(c, "FF_SHUTDOWN_GRACE_MS", 0, 3600000, 15000);
  c->server.no_metrics = number(c, "FF_METRICS", 0, 1, 1) == 0;
  c->server.console = number(c, "FF_CONSOLE", 0, 1, 1) == 1;
  read_base_path(c);
  (void)number(c, "FF_WAITPOINT_HMAC_GRACE_MS", 0, 9007199254740991, 0); /* read by its route */
  reject_misspelled_variables(c);
  read_store(c);
  read_tokens(c);
  read_listen(c);
  read_certificate(c);
  read_origins(c);
  read_lanes(c);
  read_log(c);
  read_engine(c);
  read_traces(c);
  return c->problems.len == 0;
}

void config_fini(struct config *c) {
  tls_context_free(c->server.tls);
  if (c->traces.collector) client_close(c->traces.collector);
  auth_fini(&c->auth);
  buffer_fini(&c->problems);
  buffer_fini(&c->no_origins);
  buffer_fini(&c->warnings);
  arena_fini(&c->arena);
}

/* ---- variables as a whole ---- */

void config_warn_of_values(const struct config *c) {
  char line[600];
  for (const char *at = buffer_text(&c->warnings).ptr; at && *at; at = strchr(at, '\n') + 1) {
    snprintf(line, sizeof line, "%.*s", (int)strcspn(at, "\n"), at);
    log_write(&c->log, FF_LOG_WARN, "server", line, NULL, 0);
  }
}

void config_warn(const struct config *c, char **environment) {
  struct buffer names;
  buffer_init(&names);
  for (char **e = environment; *e; e++) {
    size_t len = strcspn(*e, "=");
    if (strncmp(*e, "FF_", 3) == 0 && !variable_is_setting(text_of(*e, len)))
      buffer_printf(&names, "%s%.*s", names.len ? "," : "", (int)len, *e);
  }
  struct log_field field = {"variables", buffer_text(&names)};
  if (names.len)
    log_write(&c->log, FF_LOG_WARN, "server", "ignoring unknown environment variables", &field, 1);
  buffer_fini(&names);
  field = (struct log_field){"origins", buffer_text(&c->no_origins)};
  if (c->no_origins.len)
    log_write(&c->log, FF_LOG_WARN, "server", "ignoring invalid entries in FF_CORS_ORIGINS",
              &field, 1);
}
