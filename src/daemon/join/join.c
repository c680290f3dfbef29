/*
 * See join.h. Every user holds a shared lock on BASE.users. The process that starts the server holds an exclusive
 * lock on BASE.log meanwhile, so that the others wait for it.
 */
#include "daemon/join/join.h"

#include "base/json/json.h"
#include "base/net/local_socket.h"
#include "base/os/embedding.h"
#include "base/os/socket.h"
#include "client/client.h"
#include "client/settings.h"
#include "daemon/join/crash_log.h"
#include "daemon/join/system.h"
#include "daemon/join/target.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

enum { RESPONSE_WAIT_MS = 10000, STOP_WAIT_MS = 10000, STOP_POLL_MS = 20 };
enum { SOCKET_ADDRESS_SIZE = 108, STARTS_MAX = 3 };

extern char **environ;
static const struct ff_open_options default_options = FF_OPEN_OPTIONS_INIT;

/* These variables are meant for other servers, or for the application's own telemetry and service manager. */
static bool is_inherited(const char *variable) {
  static const char *const prefixes[] = {
      "OTEL_",           "WATCHDOG_",      "LISTEN_",
      "JOURNAL_STREAM=", "NOTIFY_SOCKET=", "FF_API_TOKEN",
      "FF_LISTEN_ADDR=", "FF_BACKEND=",    "FF_TLS_CERT=",
      "FF_TLS_KEY=",     "FF_ENV_FILE=",   "FF_STORE_URL=",
      "FF_LOG_FORMAT=",  "FF_LOG=",        "FF_SHUTDOWN_GRACE_MS=",
      "FF_ACCESS_FILE="};
  for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
    if (strncmp(variable, prefixes[i], strlen(prefixes[i])) == 0) return false;
  return true;
}

/* The URL is not an argument, because every user can read those and it may have a password. */
static void set_server_environment(struct arena *arena, const char *url) {
  size_t count = 0;
  while (environ[count]) count++;
  const char **names = ARENA_ARRAY(arena, const char *, count + 1);
  for (size_t i = 0; i < count; i++)
    if (!is_inherited(environ[i]))
      names[i] = arena_text(arena, text_of(environ[i], strcspn(environ[i], "="))).ptr;
  for (size_t i = 0; i < count; i++)
    if (names[i]) unsetenv(names[i]);
  setenv("FF_LOG", "warn,server=info", 1);
  setenv("FF_LOG_FORMAT", "text", 1);
  setenv("FF_STORE_URL", url, 1);
}

static bool start_server(struct arena *arena, const struct join_target *t, bool is_subcommand) {
  set_server_environment(arena, t->url);
  const char *listen =
      t->kind == JOIN_FILE ? "none" : arena_printf(arena, "unix:%s", t->socket).ptr;
  const char *arguments[] = {"ff-server", "--listen", listen, "--users", t->users, NULL};
  /* A server that exits without an error from its store may have been killed. */
  for (int starts = 0; starts < STARTS_MAX; starts++) {
    if (join_spawn_self(arguments + !is_subcommand, t->log)) return true;
    if (join_has_open_error(arena, t)) break;
  }
  return false;
}

static bool is_listening(const char *socket) {
  int fd = local_socket_connect(socket, RESPONSE_WAIT_MS);
  if (fd >= 0) os_socket_close(fd);
  return fd >= 0 || errno == EAGAIN; /* its backlog is full */
}

static uint64_t version_number(const char *version) {
  unsigned major = 0, minor = 0, patch = 0;
  if (sscanf(version, "%5u.%5u.%5u", &major, &minor, &patch) < 1) return UINT64_MAX;
  return (uint64_t)major << 40 | (uint64_t)minor << 20 | patch;
}

/* The body of a successful response, or NULL. */
static const struct json *post(struct arena *arena, const char *socket, const char *path) {
  struct client *client;
  struct client_response response;
  struct json_error problem;
  const struct json *body;
  if (client_open_socket(socket, &default_options, &client, NULL) != FF_OK) return NULL;
  if (client_post(client, path, TEXT_LIT("{}"), RESPONSE_WAIT_MS, &response, NULL) != FF_OK ||
      response.status != 200 ||
      !json_parse(arena_text(arena, buffer_text(&response.body)), arena, &body, &problem))
    body = NULL;
  buffer_fini(&response.body);
  client_close(client);
  return body;
}

static bool is_older_server(struct arena *arena, const char *socket) {
  const struct json *version = json_member(post(arena, socket, "/v1/ops/capabilities"), "version");
  return version && version->type == JSON_STRING &&
         version_number(arena_text(arena, version->text).ptr) < version_number(ff_version());
}

/* A server that no SDK has started keeps running. */
static void stop_server(struct arena *arena, const char *socket) {
  if (os_is_portable()) {
    bool is_stopping = post(arena, socket, LOCAL_STOP_PATH) != NULL;
    for (int ms = 0; is_stopping && ms < STOP_WAIT_MS && is_listening(socket); ms += STOP_POLL_MS)
      usleep(STOP_POLL_MS * 1000);
    return;
  }
  int fd = local_socket_connect(socket, RESPONSE_WAIT_MS);
  int pid = fd < 0 ? 0 : os_peer_pid(fd);
  if (fd >= 0) os_socket_close(fd);
  os_stop_embedded_server(pid);
}

static void adopt_retentions(struct arena *arena, const char *socket) {
  struct client *client;
  if (client_open_socket(socket, &default_options, &client, NULL) != FF_OK) return;
  client_adopt_retentions(client, arena);
  client_close(client);
}

/* The older server keeps running during the migration, and afterwards if that fails. It owns a SQLite file, which its
 * replacement migrates instead. */
static bool migrate_database(struct arena *arena, const struct join_target *t,
                             struct join_failure *failure) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  struct ff_error error;
  if (t->kind != JOIN_DATABASE) return true;
  options.no_scanners = true;
  if (ff_open(t->url, &options, &engine, &error) != FF_OK) {
    *failure = join_open_failure(arena, t, &error);
    return false;
  }
  ff_close(engine);
  return true;
}

/* The users of an older server notice nothing, because their next calls reach its replacement. */
static bool ensure_server(struct arena *arena, const struct join_target *t, bool is_subcommand,
                          bool *found_crash, struct join_failure *failure) {
  int turn = join_lock(t->users, false) < 0 ? -1 : join_lock(t->log, true);
  if (turn < 0) {
    *failure = join_lock_failure(arena, t);
    return false;
  }
  bool is_running = is_listening(t->socket);
  *found_crash = !is_running && crash_log_save(arena, t);
  if (is_running && is_older_server(arena, t->socket)) {
    adopt_retentions(arena, t->socket);
    if (!migrate_database(arena, t, failure)) {
      close(turn);
      return false;
    }
    stop_server(arena, t->socket);
    is_running = is_listening(t->socket);
  }
  if (!is_running) is_running = start_server(arena, t, is_subcommand);
  if (!is_running) *failure = join_start_failure(arena, t);
  close(turn);
  return is_running;
}

/* A server keeps running even if it cannot create its socket. */
static bool find_address(struct arena *arena, const struct join_target *t,
                         struct local_address *address, struct join_failure *failure) {
  if (os_is_portable() ? local_address_read(t->socket, address) : is_listening(t->socket))
    return true;
  *failure = (struct join_failure){
      "transport", arena_printf(arena, "cannot connect to %s (%s)", t->socket, strerror(errno)).ptr,
      "if an unrelated file has that name, move it", true};
  return false;
}

/* The server may have the environment of another process. */
static bool share_settings(struct arena *arena, const struct join_target *t, const char **warning,
                           struct join_failure *failure) {
  struct client *client;
  struct ff_error error;
  enum ff_rc rc = client_open_socket(t->socket, &default_options, &client, &error);
  if (rc == FF_OK) {
    rc = client_share_settings(client, &default_options, arena, warning, &error);
    client_close(client);
  }
  if (rc == FF_OK) return true;
  *failure = join_open_failure(arena, t, &error);
  if (error.field[0])
    failure->message =
        arena_printf(arena, "invalid value for %s: %s", error.field, error.detail).ptr;
  return false;
}

static void append_field(struct buffer *out, const char *name, const char *value) {
  struct buffer text;
  buffer_init(&text);
  buffer_printf(&text, "%s", value);
  if (text.len) text_make_utf8(text.ptr);
  buffer_printf(out, "%s\"%s\":", out->ptr[out->len - 1] == '{' ? "" : ",", name);
  json_write_text(out, buffer_text(&text));
  buffer_fini(&text);
}

static void append_failure(struct buffer *out, const struct join_failure *failure) {
  buffer_append_c(out, "\"error\":{");
  append_field(out, "code", failure->code);
  append_field(out, "message", failure->message);
  append_field(out, "advice", failure->advice);
  buffer_printf(out, ",\"retryable\":%s}", failure->retryable ? "true" : "false");
}

static void append_address(struct arena *arena, struct buffer *out, const struct join_target *t,
                           const struct local_address *address) {
  char alias[SOCKET_ADDRESS_SIZE];
  append_field(out, "name", t->name);
  if (os_is_portable()) {
    append_field(out, "url", arena_printf(arena, "http://127.0.0.1:%u", address->port).ptr);
    append_field(out, "token", address->token);
    append_field(out, "address_file", t->socket);
    return;
  }
  bool is_usable = strlen(t->socket) < sizeof alias && text_is_utf8(ff_text(t->socket));
  bool has_alias = !is_usable && os_alias_socket(t->socket, alias, sizeof alias);
  append_field(out, "socket", has_alias ? alias : t->socket);
}

int join_evict(const char *url) {
  struct arena arena;
  struct join_target t = {0};
  struct join_failure failure;
  arena_init(&arena);
  bool has_users = join_target_find(&arena, url, &t, &failure) && access(t.users, F_OK) == 0;
  int turn = has_users ? join_lock(t.log, true) : -1;
  if (turn >= 0) {
    if (is_older_server(&arena, t.socket)) adopt_retentions(&arena, t.socket);
    stop_server(&arena, t.socket);
  }
  arena_fini(&arena);
  return turn;
}

int join_run(const char *store, bool is_subcommand) {
  struct arena arena;
  struct buffer line;
  struct join_target t = {0};
  struct join_failure failure;
  struct local_address address = {0};
  arena_init(&arena);
  buffer_init(&line);
  buffer_append_char(&line, '{');
  const char *warning = NULL;
  bool found_crash = false;
  bool joined = join_target_find(&arena, store, &t, &failure) &&
                ensure_server(&arena, &t, is_subcommand, &found_crash, &failure) &&
                find_address(&arena, &t, &address, &failure) &&
                share_settings(&arena, &t, &warning, &failure);
  if (joined) append_address(&arena, &line, &t, &address);
  else append_failure(&line, &failure);
  if (found_crash || (joined && crash_log_is_recent(&t))) {
    const char *crash = crash_log_warning(&arena, &t);
    warning = warning ? arena_printf(&arena, "%s; %s", crash, warning).ptr : crash;
  }
  if (warning) append_field(&line, "warning", warning);
  /* An application that handles Ctrl-C or SIGTERM needs its server while it drains. */
  if (joined && !isatty(STDIN_FILENO)) os_ignore_group_signals();
  printf("%s}\n", line.ptr);
  fflush(stdout);
  while (joined && getchar() != EOF) continue;
  const char *files[] = {t.socket, t.users, t.log};
  for (size_t i = 0; t.kind == JOIN_MEMORY && t.socket && i < ARRAY_LEN(files); i++)
    (void)unlink(files[i]);
  buffer_fini(&line);
  arena_fini(&arena);
  return joined ? EXIT_SUCCESS : EXIT_FAILURE;
}
