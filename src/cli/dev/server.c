/*
 * The server of `ff dev`: the program ff-server, found beside this one, started, listened to and ended.
 *
 * It has a process group of its own, so that Ctrl-C reaches only us and it is told to end once. The guard of `ff run`
 * kills it when we are gone without a word.
 */
#include "dev.h"

#include "base/os/process.h"
#include "cli/output/out.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SERVER "ff-server" OS_PROGRAM_SUFFIX

enum { DRAIN_MS = 20000 }; /* it has bounds of its own, which are shorter */

/* ---- the port ---- */

/* 0, or errno of why nobody can listen there. */
static int try_port(int64_t port) {
  int fd = os_loopback_listen((uint16_t)port);
  if (fd < 0) return errno;
  os_socket_close(fd);
  return 0;
}

static int choose_port(const struct cli *cli, const struct dev_options *options, int64_t *port) {
  int failed = options->port ? try_port(options->port) : 0;
  *port = failed ? 0 : options->port;
  if (!failed) return CLI_OK;
  const char *why = failed == EADDRINUSE ? "another program is using it" : strerror(failed);
  if (options->port_given)
    return cli_error(CLI_UNREACHABLE,
                     "cannot listen on port %d: %s; omit --port to use a free port",
                     (int)options->port, why);
  cli_note(cli, "ff: note: cannot listen on port %d: %s; using a free port instead",
           (int)options->port, why);
  return CLI_OK;
}

/* ---- starting ---- */

/* "…/ff-server" where this program is, else the bare name, which $PATH finds. */
static const char *program(char *path, size_t size) {
  size_t len = os_executable_path(path, size - sizeof SERVER) ? strlen(path) : 0;
  while (len > 0 && path[len - 1] != '/') len--;
  if (len == 0) return "ff-server";
  memcpy(path + len, SERVER, sizeof SERVER);
  return access(path, X_OK) == 0 ? path : "ff-server";
}

/* What our caller has set for other servers must not reach this one, nor its client here. */
static void set_environment(const struct dev_options *options) {
  static const char *const others[] = {"FF_API_TOKEN", "FF_API_TOKEN_HASHES", "FF_BACKEND",
                                       "FF_TLS_CERT", "FF_TLS_KEY", "FF_ACCESS_FILE"};
  for (size_t i = 0; i < CLI_COUNT(others); i++) unsetenv(others[i]);
  if (options->token[0]) setenv("FF_API_TOKEN", options->token, 1);
  if (options->lanes) setenv("FF_LANES", options->lanes, 1);
  if (strcmp(options->store_url, "memory:") == 0) setenv("FF_DEV_MODE", "1", 1);
  setenv("FF_LOG", "info", 1); /* its port is told there */
  setenv("FF_LOG_FORMAT", "text", 1);
  setenv("FF_SHUTDOWN_GRACE_MS", "3000", 0);
}

/* 0, or errno. */
static int spawn(struct dev_server *server, const struct guard *guard, const char *listen,
                 const char *store_url, int theirs) {
  extern char **environ;
  char path[4096];
  const char *name = program(path, sizeof path);
  char *const argv[] = {(char[]){"ff-server"}, (char[]){"--listen"},    (char *)(uintptr_t)listen,
                        (char[]){"--store-url"}, (char *)(uintptr_t)store_url, NULL};
  struct child_program program = {name, argv, environ, {-1, theirs, theirs, -1}};
  int failed = child_start(&server->child, guard, &program);
  if (failed) server->child.pid = 0;
  return failed;
}

static bool is_readable(int fd, int fd_too, int wait_ms) {
  struct pollfd fds[] = {{fd, POLLIN, 0}, {fd_too, POLLIN, 0}};
  (void)os_poll(fds, CLI_COUNT(fds), wait_ms);
  return fds[0].revents != 0;
}

int dev_server_start(struct dev_server *server, const struct dev_options *options,
                     const struct guard *guard, int stop_fd) {
  int theirs;
  int64_t port;
  char listen[32];
  int code = choose_port(server->cli, options, &port);
  if (code != CLI_OK) return code;
  snprintf(listen, sizeof listen, "127.0.0.1:%d", (int)port);
  set_environment(options);
  if (!child_pipe(&server->log_fd, &theirs, true))
    return cli_error(CLI_UNREACHABLE, "cannot create a pipe: %s", strerror(errno));
  int failed = spawn(server, guard, listen, options->store_url, theirs);
  child_close(&theirs);
  if (failed == ENOENT)
    return cli_error(CLI_UNREACHABLE,
                     "cannot find ff-server; install it in the same directory as ff, or in $PATH");
  if (failed) return cli_error(CLI_UNREACHABLE, "cannot start ff-server: %s", strerror(failed));
  while (!server->url[0]) {
    if (is_readable(stop_fd, server->log_fd, -1)) return CLI_INTERRUPTED;
    if (!dev_server_relay(server))
      return cli_error(CLI_UNREACHABLE, "ff-server failed to start; see the errors above");
  }
  return CLI_OK;
}

/* ---- what it says ---- */

/* Lines of its log begin with a time and a level, anything else is said to people. */
static bool is_shown(const struct dev_server *server, const char *line) {
  const char *level = strchr(line, ' ');
  bool logged = line[0] >= '0' && line[0] <= '9' && level;
  if (!logged || server->cli->verbose) return true;
  return strncmp(level, " warn", 5) == 0 || strncmp(level, " error", 6) == 0;
}

static void take_line(struct dev_server *server, const char *line) {
  const char *port = strstr(line, " port=");
  if (!server->url[0] && strstr(line, " listening ") && port)
    snprintf(server->url, sizeof server->url, "http://127.0.0.1:%ld", strtol(port + 6, NULL, 10));
  if (!is_shown(server, line)) return;
  char *clean = cli_clean_copy(line);
  fprintf(stderr, "%s\n", clean);
  free(clean);
}

/* What does not fit a line is left out. */
bool dev_server_relay(struct dev_server *server) {
  char text[4096];
  ssize_t got = child_read(server->log_fd, text, sizeof text);
  for (ssize_t i = 0; i < got; i++) {
    if (text[i] != '\n') {
      if (server->len + 1 < sizeof server->line) server->line[server->len++] = text[i];
      continue;
    }
    server->line[server->len] = '\0';
    server->len = 0;
    take_line(server, server->line);
  }
  return got > 0 || (got < 0 && (errno == EINTR || errno == EAGAIN));
}

/* ---- its end ---- */

struct stop {
  struct dev_server *server;
  int stop_fd;
};

static void take_log(void *user) {
  struct dev_server *server = ((struct stop *)user)->server;
  if (!dev_server_relay(server)) child_close(&server->log_fd);
}

static int64_t look(void *user) {
  const struct stop *stop = user;
  if (is_readable(stop->stop_fd, -1, 0)) child_end(&stop->server->child, 0);
  return INT64_MAX;
}

void dev_server_stop(struct dev_server *server, int stop_fd) {
  struct stop stop = {server, stop_fd};
  struct child_stream log = {&server->log_fd, POLLIN, take_log};
  struct child_care care = {&log, 1, {-1, -1}, look, &stop};
  if (server->child.pid) {
    child_end(&server->child, DRAIN_MS);
    (void)child_watch(&server->child, &care);
  }
  child_close(&server->log_fd);
  server->child.pid = 0;
}
