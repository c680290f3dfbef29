/*
 * ff-server: configuration, boot, signals, drain.
 */
#include "base/net/local_socket.h"
#include "base/os/stop.h"
#include "base/park.h"
#include "base/net/password.h"
#include "base/restart.h"
#include "base/text_file.h"
#include "base/thread.h"
#include "base/net/tls.h"
#include "program/program.h"
#include "daemon/await.h"
#include "daemon/env_file.h"
#include "daemon/join/join.h"
#include "daemon/notify.h"
#include "daemon/users.h"
#include "flowfabric/schedule.h"
#include "open/open.h"
#include "server/access/file.h"
#include "wire/rest/named_route.h"

#include <errno.h>
#include <getopt.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

enum { EXIT_CONFIG = 1, EXIT_STORE_FAILED = 1, EXIT_USAGE = 2, EXIT_TWICE = 130 };

static const char help[] =
    "usage: ff-server [OPTIONS]\n"
    "Serves one FlowFabric store over HTTP: the API (/v1/runs and /v1/ops), the web console (/),\n"
    "health checks (/healthz and /readyz) and Prometheus metrics (/metrics).\n"
    "\n"
    "Example:\n"
    "  ff-server --store-url sqlite:app.db\n"
    "\n"
    "Options override the environment variable named in brackets. See man ff-server for the\n"
    "settings that have only a variable, such as FF_API_TOKEN.\n"
    "\n"
    "  --listen HOST:PORT    Address to listen on (default 127.0.0.1:9090). Port 0 selects a free\n"
    "                        port. With none, serve only the Unix socket next to the SQLite\n"
    "                        file. With unix:PATH, listen on a Unix socket that only this user\n"
    "                        can open. [FF_LISTEN_ADDR]\n"
    "  --store-url URL       Store to serve: sqlite:PATH, postgres://…, valkey://… or memory:.\n"
    "                        If the URL has a password, use the variable, because other users\n"
    "                        can briefly see arguments. [FF_STORE_URL, or else FF_URL]\n"
    "  --backend NAME        Type of store when no URL is given: sqlite (default), postgres,\n"
    "                        valkey or memory. [FF_BACKEND]\n"
    "  --tls-cert PATH       Serve HTTPS with this PEM certificate chain. [FF_TLS_CERT]\n"
    "  --tls-key PATH        Private key of the certificate. [FF_TLS_KEY]\n"
    "  --search MODE         What search covers: tags (default: tags, tasks, keys and errors),\n"
    "                        payloads (inputs and results as well) or off. [FF_SEARCH]\n"
    "  --env-file PATH       Read NAME=VALUE lines, as Docker Compose does. Variables that are\n"
    "                        already set are kept.\n"
    "  --users FILE          Run as an embedded server: print {\"port\":N} when ready, and stop\n"
    "                        when no process holds a lock on FILE.\n"
    "  --join [STORE]        For SDKs: start or join the embedded server of a file or database\n"
    "                        URL, print its address as JSON, and keep it running until standard\n"
    "                        input is closed. [FF_STORE_URL]\n"
    "  --check-config        Validate the configuration, print all errors and exit with 0 or 1.\n"
    "  --routes              List the named HTTP routes.\n"
    "  --hash-token          Read a token from standard input and print its hash, for use in\n"
    "                        FF_API_TOKEN_HASHES.\n"
    "  --version             Print the version.\n"
    "  --help                Print this help.\n"
    "\n"
    "At startup, the server waits up to a minute for PostgreSQL or Valkey to become reachable.\n"
    "SIGTERM and SIGINT start a graceful shutdown, and a second signal stops the server at once.\n"
    "SIGHUP reloads the TLS certificate and key.\n"
    "\n"
    "Exit codes: 0 after a shutdown; 1 if the configuration is invalid, the store cannot be\n"
    "opened, the address cannot be bound or a SQLite file cannot be synced; 2 for a usage error\n"
    "or a missing store module.\n";

static int usage(const char *problem) {
  char shown[1024];
  snprintf(shown, sizeof shown, "%s", problem);
  password_strip_message(shown);
  fprintf(stderr, "ff-server: %s; see ff-server --help\n", shown);
  return EXIT_USAGE;
}

/* getopt's own message would quote the value too, which may be a URL with a password. */
static int reject_option(const char *argument, bool lacks_value) {
  const char *problem = lacks_value ? "missing value for" : "invalid option";
  if (strncmp(argument, "--", 2) != 0) fprintf(stderr, "ff-server: %s -%c\n", problem, optopt);
  else fprintf(stderr, "ff-server: %s %.*s\n", problem, (int)strcspn(argument, "=: "), argument);
  fputs(help, stderr);
  return EXIT_USAGE;
}

static int list_routes(void) {
  size_t count;
  const struct route *routes = route_table(&count);
  for (size_t i = 0; i < count; i++)
    printf("%-4s %s -> %s\n", routes[i].method, routes[i].path, routes[i].op);
  return 0;
}

static int hash_token(void) {
  enum { TOKEN_MAX_BYTES = 4096 };
  char *token = heap_alloc(TOKEN_MAX_BYTES), hex[65];
  uint8_t digest[32];
  /* A terminal sends no end of file after the line. */
  size_t size = !isatty(STDIN_FILENO)                  ? fread(token, 1, TOKEN_MAX_BYTES, stdin)
                : fgets(token, TOKEN_MAX_BYTES, stdin) ? strlen(token)
                                                       : 0;
  const char *problem = size ? text_file_decode(&token, &size) : "no token on standard input";
  if (!problem && !(size = strcspn(token, "\n"))) problem = "the token is empty";
  if (!problem) token_digest(text_of(token, size), digest);
  free(token);
  if (problem) return usage(problem);
  hex_encode(digest, sizeof digest, hex);
  puts(hex);
  return 0;
}

/* ---- serving ---- */

static void engine_log(void *user, enum ff_log_level level, const char *message) {
  log_write(user, level, "engine", message, NULL, 0);
}

/* B-9. Valkey says by itself what it may lose. */
static void banners(const struct config *c, const struct ff_engine *engine) {
  struct log_field durability = {"durability", ff_text(ff_durability(engine))};
  bool is_sqlite = strcmp(c->backend, "sqlite") == 0;
  if (strcmp(c->backend, "memory") == 0)
    log_write(&c->log, FF_LOG_WARN, "server", "memory store: all data is lost on exit", NULL, 0);
  else if (strcmp(c->backend, "valkey") != 0 && !text_equal_c(durability.value, "fsync"))
    log_write(&c->log, FF_LOG_WARN, "server",
              is_sqlite ? "SQLite with FF_DEV_MODE=1 is dev-only, not supported in production"
                        : "PostgreSQL with FF_DEV_MODE=1 is dev-only, not supported in production",
              &durability, 1);
}

static int failed(const char *what, const struct ff_error *e) {
  char text[400];
  ff_error_format(e, text, sizeof text);
  fprintf(stderr, "ff-server: %s%s", what, text);
  if (e->field[0]) fprintf(stderr, " [field %s]", e->field);
  fputc('\n', stderr);
  return EXIT_CONFIG;
}

/* B-2, B-11 */
static int failed_to_open(const struct config *c, const struct ff_error *e) {
  bool consent = e->code == FF_CODE_requires_dev_mode && strcmp(c->backend, "sqlite") == 0;
  if (!ff_error_context_get(e, "module")) /* it is not installed */
    return failed(consent ? "sqlite requires FF_DEV_MODE=1: " : "", e);
  (void)failed("backend not ready: ", e);
  return EXIT_USAGE;
}

static int unusable(const char *users) {
  fprintf(stderr, "ff-server: --users %s: %s\n", users, strerror(errno));
  return EXIT_CONFIG;
}

/* A pair that cannot be used changes nothing. */
static void reload_certificate(struct config *c, struct server *server) {
  struct buffer problems;
  if (!c->server.tls) return;
  buffer_init(&problems);
  struct tls_context *fresh = config_certificate(&problems);
  if (fresh) {
    tls_context_free(httpd_use_tls(server, fresh));
    c->server.tls = fresh;
    log_write(&c->log, FF_LOG_INFO, "server", "certificate loaded", NULL, 0);
  }
  for (char *line = problems.ptr, *end; line && *line; line = end + 1) {
    end = strchr(line, '\n');
    struct log_field why = {"reason", text_of(line, (size_t)(end - line))};
    log_write(&c->log, FF_LOG_ERROR, "server", "certificate reload failed; using the old one",
              &why, 1);
  }
  buffer_fini(&problems);
}

/* Meanwhile a service manager that watches hears that the store answers. */
static void await_signal(struct config *c, struct server *server) {
  int64_t every_ms = notify_watchdog_ms();
  for (enum os_stop got = OS_STOP_NONE; got != OS_STOP_REQUESTED;) {
    if (every_ms) notify_watchdog(&c->server.backend);
    got = os_stop_wait(every_ms ? every_ms : -1);
    if (got == OS_STOP_RELOAD && server) reload_certificate(c, server);
  }
  os_stop_exits(EXIT_TWICE);
}

static struct ff_str setting(const struct ff_read_config_result *r, const char *name) {
  for (size_t i = 0; i < r->config.count; i++)
    if (text_equal_c(r->config.items[i].key, name)) return r->config.items[i].value;
  return ff_text("");
}

/* Where a browser on this machine finds the console; "": nowhere. */
static void say_where(const struct config *c, const char *port, char *url, size_t size) {
  const char *colon = strrchr(c->listen, ':');
  struct ff_str host = text_of(c->listen, colon ? (size_t)(colon - c->listen) : 0);
  bool any = !host.len || text_equal_c(host, "0.0.0.0") || text_equal_c(host, "[::]");
  if (any) host = TEXT_LIT("localhost");
  url[0] = '\0';
  if (c->server.console && !c->local_only && !c->socket)
    snprintf(url, size, "http%s://" TEXT_FMT ":%s/", c->server.tls ? "s" : "", TEXT_ARG(host),
             port);
}

/* B-10 */
static void say_listening(const struct config *c, const struct server *server,
                          struct ff_engine *engine) {
  const struct ff_read_config_args args = FF_ARGS(read_config);
  struct ff_read_config_result now = {0};
  struct ff_error e;
  char port[8], console[sizeof c->listen + 20];
  snprintf(port, sizeof port, "%u", server ? httpd_port(server) : 0);
  say_where(c, port, console, sizeof console);
  (void)!ff_read_config(engine, &args, &now, &e); /* of the engine alone: cannot fail */
  struct log_field fields[] = {{"address", ff_text(c->listen)},
                               {"port", ff_text(port)},
                               {"tls", ff_text(c->server.tls ? "on" : "off")},
                               {"backend", ff_text(c->server.label)},
                               {"partitions", setting(&now, "num_flow_partitions")},
                               {"lanes", ff_text(getenv("FF_LANES"))},
                               {"version", ff_text(ff_version())},
                               {"commit", ff_text(program_commit)},
                               {"console", ff_text(console)}};
  size_t count = ARRAY_LEN(fields) - !console[0];
  log_write(&c->log, FF_LOG_INFO, "server", "listening", fields, count);
  ff_clear(&now);
}

/* ---- stopping ---- */

static const char *_Atomic store_failure;

static void stop_after_store_failure(const char *reason) {
  store_failure = reason;
  os_stop_request();
}

/* Returns the exit code. */
static int report_store_failure(const struct config *c) {
  if (!store_failure) return 0;
  struct log_field reason = {"reason", ff_text(store_failure)};
  log_write(&c->log, FF_LOG_ERROR, "server",
            "exiting because a write to the store failed; check the disk and restart the server",
            &reason, 1);
  return EXIT_STORE_FAILED;
}

struct stop {
  const struct config *config;
  struct server *server;
  struct ff_engine *engine;
  struct park over;
};

/* DR-1 */
static void *drain(void *stop) {
  struct stop *s = stop;
  const struct config *c = s->config;
  log_write(&c->log, FF_LOG_INFO, "server", "draining", NULL, 0);
  if (s->server && !c->socket) httpd_leave(s->server, c->grace_ms / 3);
  if (s->server) httpd_drain(s->server);
  if (ff_shutdown_prepare(s->engine, c->grace_ms, NULL) != FF_OK)
    log_write(&c->log, FF_LOG_WARN, "server", "shutdown grace period ended with calls active", NULL,
              0);
  if (s->server) httpd_stop(s->server, c->grace_ms);
  ff_close(s->engine);
  park_wake(&s->over, 1);
  return NULL;
}

/* A store that hangs holds up both who closes it and who waits for its answers. False: the time of
 * all stages is over, and everything is still in use. */
static bool drain_in_time(struct stop *s) {
  const struct config *c = s->config;
  pthread_t thread;
  if (thread_start(&thread, NULL, drain, s) != 0) return !drain(s);
  int64_t patience_us = (int64_t)(3 * c->grace_ms + 1000) * 1000;
  if (park_wait(&s->over, patience_us)) return pthread_join(thread, NULL) == 0;
  log_write(&c->log, FF_LOG_WARN, "server", "store not responding; exiting without closing it",
            NULL, 0);
  return false;
}

/* ---- from start to end ---- */

/* NULL: nobody wants traces. */
static struct exporter *start_export(struct config *c) {
  if (!c->traces.collector) return NULL;
  snprintf(c->traces.backend, sizeof c->traces.backend, "%s", c->server.label);
  struct exporter *exporter = export_start(&c->traces, &c->log);
  c->traces.collector = NULL;
  if (exporter) c->server.spans = export_spans(exporter);
  else log_write(&c->log, FF_LOG_ERROR, "server", "cannot start the trace exporter", NULL, 0);
  return exporter;
}

static struct server *start_listening(struct config *c, struct ff_error *e) {
  if (c->socket) c->server.listener = local_socket_listen(c->socket, c->server.local_token);
  if (c->server.listener < 0) {
    (void)error_set(e, FF_CODE_config, "cannot listen: %s", strerror(errno));
    return NULL;
  }
  return httpd_start(&c->server, e);
}

/* users: the file of --users, or NULL. */
static int serve(struct config *c, const char *users) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  struct ff_error e;
  os_stop_begin(users != NULL);
  if (users && !users_await(users)) return unusable(users);
  if (c->auth.file && access_file_watch(c->auth.file, &c->log, &e) != FF_OK) return failed("", &e);
  if (selection_check_default_file(&c->selection, &e) != FF_OK) return failed("", &e);
  options.log = engine_log;
  options.log_user = &c->log;
  options.share = true;
  open_require_ownership();
  if (!users) open_as_standalone_server();
  os_raise_descriptor_limit();
  c->server.overview = true;
  c->fails_fast = users && c->socket;
  if (await_store(c, &options, &engine, &e) != FF_OK) {
    if (users) users_report_open_error(&e);
    return failed_to_open(c, &e);
  }
  if (!users) restart_set_handler(stop_after_store_failure);
  banners(c, engine);
  c->server.backend = backend_of_engine(engine);
  c->server.label = ff_backend_label(engine);
  c->server.commit = program_commit;
  c->server.auth = &c->auth;
  c->server.log = &c->log;
  c->server.cors_origins = &c->origins;
  struct exporter *exporter = start_export(c);
  struct server *server = c->local_only ? NULL : start_listening(c, &e);
  if (!server && !c->local_only) {
    char where[sizeof c->listen + 2];
    snprintf(where, sizeof where, "%s: ", c->listen);
    export_stop(exporter);
    ff_close(engine);
    return failed(where, &e);
  }
  say_listening(c, server, engine);
  if (users) users_announce_port(server ? httpd_port(server) : 0);
  notify_state("READY=1");
  await_signal(c, server);
  if (users) users_record_shutdown();
  restart_set_handler(NULL);
  int code = report_store_failure(c);
  notify_state("STOPPING=1");
  struct stop stop = {.config = c, .server = server, .engine = engine};
  if (!drain_in_time(&stop)) _exit(code); /* nothing is lost: DR-3 */
  export_stop(exporter);
  log_write(&c->log, FF_LOG_INFO, "server", "stopped", NULL, 0);
  return code;
}

/* ---- the command line ---- */

enum option_id {
  LISTEN = 1,
  BACKEND,
  STORE_URL,
  TLS_CERT,
  TLS_KEY,
  SEARCH,
  ENV_FILE,
  USERS,
  JOIN,
  CHECK,
  ROUTES,
  HASH,
  VERSION,
  HELP
};
static const struct option_variable {
  enum option_id option;
  const char *variable;
} variables[] = {{LISTEN, "FF_LISTEN_ADDR"},
                 {BACKEND, "FF_BACKEND"},
                 {STORE_URL, "FF_STORE_URL"},
                 {TLS_CERT, "FF_TLS_CERT"},
                 {TLS_KEY, "FF_TLS_KEY"},
                 {SEARCH, "FF_SEARCH"}};

/* Whoever lists the processes sees the arguments: what follows `://` may have a password. */
static void hide(char *url) {
  char *host = strstr(url, "://");
  bool secret = host && (strchr(host, '@') || strstr(host, "password"));
  if (secret) memset(host + 3, 0, strlen(host + 3));
}

static void set_variable(int option, char *value) {
  for (size_t i = 0; i < ARRAY_LEN(variables); i++)
    if ((int)variables[i].option == option) setenv(variables[i].variable, value, 1);
  if (option == STORE_URL) hide(value);
}

extern char **environ;

static int run(bool check, const char *users) {
  struct config c;
  if (users) setenv("FF_SHUTDOWN_GRACE_MS", "300", 0); /* nobody is left who could ask */
  bool fine = config_read(&c, users != NULL);
  int code = fine ? 0 : EXIT_CONFIG;
  if (c.problems.len) password_strip_message(c.problems.ptr);
  if (!fine) fputs(buffer_text(&c.problems).ptr, stderr);
  config_warn_of_values(&c);
  if (fine) config_warn(&c, environ);
  if (fine && !check) code = serve(&c, users);
  config_fini(&c);
  return code;
}

static int join(void) {
  const char *store = getenv("FF_STORE_URL");
  if (!store) return usage("--join needs a store, as an argument or in FF_STORE_URL");
#ifdef main /* renamed, because this server is linked into ff */
  return join_run(store, true);
#else
  return join_run(store, false);
#endif
}

int main(int argc, char **argv) {
  program_begin();
  static const struct option options[] = {
      {"listen", required_argument, NULL, LISTEN},
      {"backend", required_argument, NULL, BACKEND},
      {"store-url", required_argument, NULL, STORE_URL},
      {"tls-cert", required_argument, NULL, TLS_CERT},
      {"tls-key", required_argument, NULL, TLS_KEY},
      {"search", required_argument, NULL, SEARCH},
      {"env-file", required_argument, NULL, ENV_FILE},
      {"users", required_argument, NULL, USERS},
      {"join", no_argument, NULL, JOIN},
      {"check-config", no_argument, NULL, CHECK},
      {"routes", no_argument, NULL, ROUTES},
      {"hash-token", no_argument, NULL, HASH},
      {"version", no_argument, NULL, VERSION},
      {"help", no_argument, NULL, HELP},
      {0}};
  bool check = false, joins = false;
  const char *users = NULL;
  char problem[400];
  os_stop_ignore_other_signals();
  for (int option; (option = getopt_long(argc, argv, ":", options, NULL)) != -1;) {
    switch (option) {
      case ENV_FILE:
        if (env_file_load(optarg, problem, sizeof problem)) break;
        return usage(problem);
      case USERS: users = optarg; break;
      case JOIN: joins = true; break;
      case CHECK: check = true; break;
      case ROUTES: return list_routes();
      case HASH: return hash_token();
      case VERSION:
        printf(program_commit[0] ? "ff-server %s (%s)\n" : "ff-server %s\n", ff_version(),
               program_commit);
        return 0;
      case HELP: fputs(help, stdout); return 0;
      case ':':
      case '?': return reject_option(argv[optind - 1], option == ':');
      default: set_variable(option, optarg); break;
    }
  }
  if (joins && optind < argc) set_variable(STORE_URL, argv[optind++]);
  if (optind < argc) return usage("unexpected argument");
  return joins ? join() : run(check, users);
}
