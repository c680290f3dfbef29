/*
 * `http.idle`: what an ff-server costs that has nothing to do, alone and with 10,000 connections
 * that wait for events or for work.
 */
#include "cli/args.h"
#include "bench.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#define SETTLE_NS 1000000000
#define CONNECTIONS 10000
#define SPARE 100 /* descriptors for everything else */
#define EVENTS "GET /v1/events/completions"
#define CLAIMS "POST /v1/ops/claim" /* answered after half a minute: the figures are taken before */

static const char claim[] =
    "{\"lane_id\":\"idle\",\"worker_id\":\"w\",\"worker_instance_id\":\"w\","
    "\"lease_ttl_ms\":30000,\"max_wait_ms\":30000}";

/* ---- connections ---- */

/* As many as this process may hold, at most `wanted`. */
static unsigned make_room(unsigned wanted) {
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
  limit.rlim_cur = limit.rlim_max;
  (void)setrlimit(RLIMIT_NOFILE, &limit);
  return limit.rlim_cur > wanted + SPARE ? wanted : (unsigned)limit.rlim_cur - SPARE;
}

static int ask(uint16_t port, const char *line, const char *body) {
  char request[512];
  int fd = bench_connect(port);
  int len = snprintf(request, sizeof(request),
                     "%s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                     "Content-Length: %zu\r\n\r\n%s",
                     line, strlen(body), body);
  if (fd >= 0 && send(fd, request, (size_t)len, MSG_NOSIGNAL) == len) return fd;
  if (fd >= 0) close(fd);
  return -1;
}

/* ---- figures ---- */

/* Some seconds of the server's life, `connections` waiting. */
static void watch(struct bench *b, const struct bench_store *store, const char *work,
                  unsigned connections, int64_t seconds) {
  struct bench_line line;
  pid_t pid = bench_server_pid(store->server);
  bench_sleep_until_ns(bench_now_ns() + SETTLE_NS);
  struct bench_usage before = bench_usage_of(pid);
  int64_t end = bench_now_ns() + seconds * 1000000000;
  while (bench_now_ns() < end && !bench_stopped()) bench_sleep_until_ns(end);
  if (bench_stopped()) return;
  struct bench_usage now = bench_usage_of(pid);
  bench_line_init(&line, work, store->durability, connections);
  bench_line_note(&line, "%lld s, %u waiting connections", (long long)seconds, connections);
  bench_line_note(&line, "RSS %.1f MiB", (double)bench_resident_bytes(pid) / 1048576);
  bench_line_note(&line, "%.4f%% of a core", 100 * (double)(now.cpu_ns - before.cpu_ns) /
                                                 (double)(now.wall_ns - before.wall_ns));
  bench_line_note(&line, "%llu B written to files",
                  (unsigned long long)(now.written_bytes - before.written_bytes));
  bench_print(b, &line);
}

static int connect_all(const struct bench_store *store, const char *line, const char *body,
                       int *fds, unsigned count, unsigned *open) {
  uint16_t port = bench_server_port(store->server);
  while (*open < count && !bench_stopped()) {
    if ((fds[*open] = ask(port, line, body)) < 0)
      return cli_error(CLI_UNREACHABLE, "connection %u: %s", *open + 1, strerror(errno));
    ++*open;
  }
  return CLI_OK;
}

/* A server of its own: what others have left behind in its memory is not counted. */
static int measure(struct bench *b, const char *work, const char *line, const char *body,
                   unsigned count, int64_t seconds) {
  struct bench_store store;
  unsigned open = 0;
  b->served = true;
  int code = bench_store_open(b, false, &store);
  b->served = false;
  if (code != CLI_OK) return code;
  int *fds = cli_alloc((count + 1) * sizeof(*fds));
  code = connect_all(&store, line, body, fds, count, &open);
  if (code == CLI_OK) watch(b, &store, work, open, seconds);
  while (open) close(fds[--open]);
  free(fds);
  bench_store_close(&store);
  return bench_stopped() ? CLI_INTERRUPTED : code;
}

int bench_http_idle(struct bench *b) {
  unsigned count = make_room(b->n ? (unsigned)b->n : CONNECTIONS);
  int64_t seconds = b->seconds ? b->seconds : 60, some = seconds < 10 ? seconds : 10;
  int code = measure(b, "http.idle", "", "", 0, seconds);
  if (code == CLI_OK) code = measure(b, "http.idle.events", EVENTS, "", count, some);
  return code == CLI_OK ? measure(b, "http.idle.claims", CLAIMS, claim, count, some) : code;
}
