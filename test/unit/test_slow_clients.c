/*
 * Many clients that say nothing, say or read an octet now and then, must not block the others (HT-13). Each is
 * cut off when its time is over, and not before. FF_SOAK=1 also measures that they at most double the p99 latency.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "test/lib/server_world.h"

enum { SLOW = 1000, CALLS = 2000, ROUNDS = 8, OCTET_EVERY_MS = 500, NOISE_US = 2000,
       ANSWERS = 40 /* more than the kernel keeps; their requests are read at once */,
       ROUNDED_MS = 1 /* the server's clock has whole ms */ };

static atomic_bool over;

enum kind { SILENT, IN_HEAD, IN_BODY, READING };

/* Few read slowly: what they ask for is work for the server whoever reads it. */
static enum kind kind_of(int number) {
  return number % 50 == 3 ? READING : (enum kind)(number % 3);
}

#define ASKS_FOR_MUCH "GET /v1/openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n"

/* One of them: silent, in the middle of a head or of a body, or not reading what it has asked for. */
static int begin(int number) {
  static const char *const beginnings[] = {
      [SILENT] = "",
      [IN_HEAD] = "GET /healthz HTTP/1.1\r\nHost: localhost\r\nX-Slow: ",
      [IN_BODY] = "POST /v1/ops/ping HTTP/1.1\r\nHost: localhost\r\n" JSON
               "Content-Length: 60000\r\n\r\n",
      [READING] = ASKS_FOR_MUCH};
  const char *text = beginnings[kind_of(number)];
  int fd = wire_connect(world.port);
  wire_send(fd, text, strlen(text));
  return fd;
}

/* Says or reads an octet; false when the server has ended it. */
static bool go_on(int number, int fd) {
  char octet;
  if (kind_of(number) == READING) return recv(fd, &octet, 1, MSG_DONTWAIT) != 0;
  if (wire_has_input(fd, 0)) return false;
  if (kind_of(number) != SILENT) wire_send(fd, "x", 1);
  return true;
}

/* Who is closed comes back. */
static void *attack(void *user) {
  int *fds = user;
  while (!over) {
    for (int i = 0; i < SLOW && !over; i++) {
      if (i % 20 == 0) usleep(OCTET_EVERY_MS * 1000 / (SLOW / 20));
      if (go_on(i, fds[i])) continue;
      wire_close(fds[i]);
      fds[i] = begin(i);
    }
  }
  return NULL;
}

static int compare(const void *a, const void *b) {
  const int64_t *x = a, *y = b;
  return (*x > *y) - (*x < *y);
}

static int64_t p99_us(void) {
  static const char call[] = "POST /v1/ops/server_time_ms HTTP/1.1\r\nHost: localhost\r\n" JSON
                             "Content-Length: 2\r\n\r\n{}";
  static int64_t took[CALLS];
  char answer[2048];
  int fd = wire_connect(world.port);
  for (int i = 0; i < CALLS; i++) {
    int64_t since = clock_monotonic_us();
    wire_send(fd, call, sizeof call - 1);
    ssize_t n = recv(fd, answer, sizeof answer, 0); /* small: it comes as a whole */
    took[i] = clock_monotonic_us() - since;
    assert_true(n > 20 && memcmp(answer, "HTTP/1.1 200 ", 13) == 0 && answer[n - 1] == '}');
  }
  wire_close(fd);
  qsort(took, CALLS, sizeof took[0], compare);
  return took[CALLS * 99 / 100];
}

static int64_t p99_under_attack_us(void) {
  static int fds[SLOW];
  pthread_t attacker;
  over = false;
  for (int i = 0; i < SLOW; i++) fds[i] = begin(i);
  assert_int_equal(pthread_create(&attacker, NULL, attack, fds), 0);
  int64_t us = p99_us();
  over = true;
  pthread_join(attacker, NULL);
  for (int i = 0; i < SLOW; i++) wire_close(fds[i]);
  return us;
}

/* No slow client times out here, so a server that waits for one of them hangs the test. */
static void others_are_served(void **state) {
  (void)state;
  struct server_options o = SERVER_OPTIONS_INIT;
  o.head_ms = o.body_ms = o.write_ms = o.idle_ms = 3600000;
  world_start(false, &o);
  (void)p99_under_attack_us();
  world_stop();
}

/* A machine that does other things as well spoils a round now and then, a server that is slowed down
 * spoils them all. */
static void honest_clients(void **state) {
  (void)state;
  struct server_options o = SERVER_OPTIONS_INIT;
  o.head_ms = o.body_ms = 1000;
  world_start(false, &o);
  int64_t calm, attacked, allowed;
  int rounds = 0;
  do {
    calm = p99_us();
    attacked = p99_under_attack_us();
    printf("p99 %lld us, with %d slow clients %lld us\n", (long long)calm, SLOW,
           (long long)attacked);
    allowed = 2 * calm > NOISE_US ? 2 * calm : NOISE_US;
  } while (attacked > allowed && ++rounds < ROUNDS);
  world_stop();
  assert_true(attacked <= allowed);
}

/* ---- how long they may ---- */

static int64_t longer(int64_t a, int64_t b) { return a > b ? a : b; }

/* How long a connection lasted, and the longest time in it without an octet. */
struct life {
  int64_t ms, silent_ms;
};

/* Until the server ends this connection, which says `octets` more, 100 ms apart. A machine that stops for a
 * while makes it silent for longer, and may so end it before it has said all. */
static struct life life_of(int number, int octets) {
  int64_t since = clock_monotonic_us(), said_at = since, silent = 0;
  int fd = begin(number);
  for (; octets; octets--) {
    usleep(100000);
    int64_t now = clock_monotonic_us();
    if (!go_on(number, fd)) break;
    silent = longer(silent, clock_monotonic_us() - said_at);
    said_at = now;
  }
  static struct wire_reply said;
  wire_read(fd, &said);
  assert_int_equal(said.status, 408);
  assert_true(wire_is_closed(fd));
  wire_close(fd);
  int64_t now = clock_monotonic_us();
  return (struct life){(now - since) / 1000, longer(silent, now - said_at) / 1000};
}

/* For how many clients octets are kept that they have not read. */
static int kept(void) {
  char line[256];
  unsigned port, unsent;
  int count = 0;
  FILE *f = fopen("/proc/net/tcp", "re");
  assert_non_null(f);
  while (fgets(line, sizeof line, f))
    if (sscanf(line, "%*d: %*x:%x %*x:%*x %*x %x", &port, &unsent) == 2 && port == world.port)
      count += unsent != 0;
  fclose(f);
  return count;
}

static bool wait_until_kept(int count, int64_t timeout_s) {
  int64_t since = clock_monotonic_us();
  while (kept() != count) {
    if (clock_monotonic_us() - since > timeout_s * 1000000) return false;
    usleep(10000);
  }
  return true;
}

/* ms until nothing more is kept for a client that sends these requests and reads nothing. A closed socket would keep
 * the response for minutes. On a busy machine, reading /proc/net/tcp can take longer than the server's timeout, so
 * an attempt that never sees the unsent response is repeated. */
static int64_t ms_until_forgotten(const char *requests, size_t len) {
  for (int attempt = 0;; attempt++) {
    assert_true(attempt < 5);
    int64_t since = clock_monotonic_us();
    int fd = wire_connect(world.port);
    wire_send(fd, requests, len);
    bool was_seen = wait_until_kept(1, 10);
    assert_true(wait_until_kept(0, 30));
    wire_close(fd);
    if (was_seen) return (clock_monotonic_us() - since) / 1000;
  }
}

static void cut_in_time(void **state) {
  (void)state;
  const struct server_options usual = SERVER_OPTIONS_INIT; /* as doc/reference/configuration.md says */
  assert_int_equal(usual.head_ms, 10000);
  assert_int_equal(usual.body_ms, 30000);
  assert_int_equal(usual.write_ms, 60000);
  assert_int_equal(usual.idle_ms, 75000);
  struct server_options o = SERVER_OPTIONS_INIT;
  o.head_ms = 1000;
  o.body_ms = 700;
  o.write_ms = 2500;
  world_start(false, &o);
  assert_true(life_of(IN_HEAD, 5).ms >= 1000 - ROUNDED_MS); /* all of the head */
  assert_true(life_of(IN_BODY, 5).silent_ms >= 700 - ROUNDED_MS); /* since the last octet */
  /* One client asks for more than the kernel takes. The other's response leaves the server, which closes at once. */
  static const char last[] =
      "GET /v1/openapi.json HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
  enum { LEN = sizeof ASKS_FOR_MUCH - 1 };
  char much[ANSWERS * LEN];
  for (int i = 0; i < ANSWERS; i++) memcpy(much + i * LEN, ASKS_FOR_MUCH, LEN);
  assert_true(ms_until_forgotten(much, sizeof much) >= 2500 - ROUNDED_MS);
  assert_true(ms_until_forgotten(last, sizeof last - 1) >= 2500 - ROUNDED_MS);
  world_stop();
}

int main(void) {
  struct rlimit files;
  const struct CMUnitTest tests[] = {cmocka_unit_test(others_are_served),
                                     cmocka_unit_test(cut_in_time)};
  const struct CMUnitTest benchmarks[] = {cmocka_unit_test(honest_clients)};
  getrlimit(RLIMIT_NOFILE, &files); /* both ends are here */
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  if (getenv("FF_SOAK") && cmocka_run_group_tests(benchmarks, NULL, NULL)) return 1;
  return cmocka_run_group_tests(tests, NULL, NULL);
}
