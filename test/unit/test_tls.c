/*
 * TLS over real sockets: the server with slow, hasty, half-closed and mistaken clients, a certificate that is
 * replaced, pairs of files that are none (HT-1); and the remote client, which believes no stranger (LB-21)
 * and survives a restart (N-11).
 */
#include <netinet/tcp.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/net/channel.h"
#include "client/client.h"
#include "test/lib/certificates.h"
#include "test/lib/server_world.h"

static char folder[CERTIFICATES_FOLDER];
static struct ff_error error;

static const char *file(const char *name) {
  static char paths[4][64];
  static int next;
  char *path = paths[next++ % 4];
  snprintf(path, sizeof paths[0], "%s/%s", folder, name);
  return path;
}

static int make_certificates(void **state) {
  (void)state;
  certificates_open(folder);
  certificates_issue(folder, "renewed", "IP:127.0.0.1,DNS:localhost", 2);
  certificates_issue(folder, "elsewhere", "DNS:elsewhere.example", 2);
  certificates_issue(folder, "expired", "IP:127.0.0.1", -1);
  assert_int_equal(tls_load(&error), FF_OK);
  return 0;
}

static int remove_certificates(void **state) {
  (void)state;
  certificates_close(folder);
  return 0;
}

static struct tls_context *identity(const char *name) {
  struct buffer problems;
  char certificate[32], key[32];
  buffer_init(&problems);
  snprintf(certificate, sizeof certificate, "%s.pem", name);
  snprintf(key, sizeof key, "%s.key", name);
  struct tls_context *c = tls_server_context(file(certificate), file(key), &problems);
  if (!c) fail_msg("%s", buffer_text(&problems).ptr);
  buffer_fini(&problems);
  return c;
}

static struct tls_context *server_tls;

static void serve_as(const char *name, struct server_options o) {
  o.tls = server_tls = identity(name);
  world_start(false, &o);
}

static void stop(void) {
  world_stop();
  tls_context_free(server_tls);
}

static int serve(void **state) {
  (void)state;
  serve_as("server", (struct server_options)SERVER_OPTIONS_INIT);
  return 0;
}

static int end(void **state) {
  (void)state;
  stop();
  return 0;
}

/* ---- a client of octets ---- */

/* Connected; the answer of the handshake in *rc. */
static struct channel dial(const char *host, long *rc) {
  const struct tls_trust trust = {file("ca.pem"), "", "", false};
  struct buffer problems;
  buffer_init(&problems);
  struct tls_context *context = tls_client_context(&trust, &problems);
  assert_non_null(context);
  buffer_fini(&problems);
  struct channel ch = {wire_connect(world.port), NULL};
  ch.tls = tls_connect(context, ch.fd, host);
  tls_context_free(context);
  *rc = tls_handshake(ch.tls);
  return ch;
}

static struct channel greet(void) {
  long rc;
  struct channel ch = dial("127.0.0.1", &rc);
  assert_int_equal(rc, 1);
  return ch;
}

static void say(const struct channel *ch, const char *text) {
  for (size_t len = strlen(text); len;) {
    long n = channel_write(ch, text, len);
    assert_true(n > 0);
    text += n;
    len -= (size_t)n;
  }
}

/* One answer, and nothing of the next; its body. */
static struct ff_str hear(const struct channel *ch, struct buffer *in) {
  char octets[16384];
  size_t head = 0, left = 1;
  buffer_clear(in);
  while (left) {
    size_t want = !head ? 1 : left < sizeof octets ? left : sizeof octets;
    long n = channel_read(ch, octets, want);
    if (n <= 0) fail_msg("ended after %s", buffer_text(in).ptr);
    buffer_append(in, octets, (size_t)n);
    if (head) left -= (size_t)n;
    if (head || in->len < 4 || memcmp(in->ptr + in->len - 4, "\r\n\r\n", 4) != 0) continue;
    head = in->len;
    const char *header = strstr(in->ptr, "Content-Length: ");
    left = header ? strtoul(header + 16, NULL, 10) : 0;
  }
  return text_of(in->ptr + head, in->len - head);
}

#define HEALTH "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"

static void assert_healthy(const struct channel *ch) {
  struct buffer in;
  buffer_init(&in);
  say(ch, HEALTH);
  assert_true(text_equal_c(hear(ch, &in), "{\"status\":\"ok\"}"));
  buffer_fini(&in);
}

/* ---- the server ---- */

/* Also octet by octet, each a record of its own; and a farewell instead of a cut. */
static void requests(void **state) {
  (void)state;
  struct buffer in;
  struct channel ch = greet();
  char octet[2] = "";
  buffer_init(&in);
  for (int i = 0; i < 3; i++) assert_healthy(&ch);
  for (const char *p = HEALTH; *p; p++) {
    octet[0] = *p;
    say(&ch, octet);
  }
  (void)hear(&ch, &in);
  say(&ch, "GET /healthz HTTP/1.0\r\nHost: localhost\r\n\r\n");
  (void)hear(&ch, &in);
  assert_int_equal(channel_read(&ch, octet, 1), IO_END);
  buffer_fini(&in);
  channel_close(&ch);
}

/* The server cannot send all at once, and waits without holding up anybody. */
static void slow_readers(void **state) {
  (void)state;
  enum { OCTETS = 700000, ANSWERS = 12 };
  static const char ask_for[] =
      "POST /v1/ops/read_execution_context HTTP/1.1\r\nHost: localhost\r\n" JSON
      "Content-Length: 62\r\n\r\n{\"execution_id\":\"" EID "\"}";
  struct ff_create_execution_args args = FF_ARGS(create_execution);
  struct ff_create_execution_result created;
  struct buffer in, payload;
  buffer_init(&in);
  buffer_init(&payload);
  for (int i = 0; i < OCTETS; i++) buffer_append_char(&payload, 'a' + i % 23);
  args.execution_id = ff_text(EID);
  args.lane_id = ff_text("a");
  args.input_payload = (struct ff_bytes){payload.ptr, payload.len};
  assert_int_equal(ff_create_execution(world.engine, &args, &created, &error), FF_OK);
  ff_clear(&created);
  struct channel slow = greet(), other = greet();
  for (int i = 0; i < ANSWERS; i++) say(&slow, ask_for);
  usleep(300000);
  assert_healthy(&other);
  size_t length = 0;
  for (int i = 0; i < ANSWERS; i++) {
    struct ff_str body = hear(&slow, &in);
    if (i == 0) length = body.len;
    assert_true(body.len > OCTETS / 3 * 4);
    assert_int_equal(body.len, length);
    assert_int_equal(body.ptr[body.len - 1], '}');
  }
  channel_close(&slow);
  channel_close(&other);
  buffer_fini(&payload);
  buffer_fini(&in);
}

/* Who has said that nothing more comes still gets its answer. */
static void half_closed(void **state) {
  (void)state;
  struct buffer in;
  struct channel ch = greet();
  buffer_init(&in);
  say(&ch, "POST /v1/ops/ping HTTP/1.1\r\nHost: localhost\r\n" JSON "Content-Length: 2\r\n\r\n{}");
  assert_int_equal(channel_end(&ch), IO_END);
  assert_true(hear(&ch, &in).len > 0);
  assert_non_null(strstr(in.ptr, "HTTP/1.1 200 "));
  buffer_fini(&in);
  channel_close(&ch);
}

/* A handshake has the time of a head, whether nothing comes or half of it; others are served meanwhile. */
static void slow_handshakes(void **state) {
  (void)state;
  static const char hello[] = "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03";
  struct server_options o = SERVER_OPTIONS_INIT;
  o.head_ms = 1000;
  o.body_ms = o.write_ms = o.idle_ms = 3600000; /* no other timeout closes the connections */
  serve_as("server", o);
  int silent = wire_connect(world.port), half = wire_connect(world.port);
  wire_send(half, hello, sizeof hello - 1);
  struct channel honest = greet();
  assert_healthy(&honest);
  assert_true(wire_is_closed(silent));
  assert_true(wire_is_closed(half));
  wire_close(silent);
  wire_close(half);
  channel_close(&honest);
  stop();
}

static void not_tls(void **state) {
  (void)state;
  assert_ask("GET /healthz", "", NULL, 400, "{\"error\":\"this port requires TLS; use https://\"}");
  static const char noise[] = "\x01\x02\x03 nothing that anybody speaks";
  int fd = wire_connect(world.port);
  wire_send(fd, noise, sizeof noise - 1);
  wire_read(fd, &reply); /* an alert, or nothing */
  assert_int_equal(reply.status, 0);
  wire_close(fd);
}

/* Connections that are there go on. */
static void another_certificate(void **state) {
  (void)state;
  long rc;
  struct channel before = greet(), named = dial("localhost", &rc);
  assert_int_equal(rc, IO_BROKEN); /* the first one is for the address alone */
  channel_close(&named);
  struct tls_context *renewed = identity("renewed");
  tls_context_free(httpd_use_tls(world.server, renewed));
  server_tls = renewed;
  named = dial("localhost", &rc);
  assert_int_equal(rc, 1);
  assert_healthy(&named);
  assert_healthy(&before);
  channel_close(&named);
  channel_close(&before);
}

/* Every mistake is told, each with its file. */
static void bad_pairs(void **state) {
  (void)state;
  static const struct {
    const char *certificate, *key, *problems[2];
  } cases[] = {{"none.pem", "none.key", {"none.pem: cannot be read", "none.key: cannot be read"}},
               {"server.key", "server.pem", {"server.key: not a", "server.pem: not a"}},
               {"server.pem", "other.key", {"other.key: the key does not match", NULL}},
               {"expired.pem", "expired.key", {"expired.pem: the certificate expired on", NULL}},
               {"expired.pem", "none.key", {"expired on", "none.key: cannot be read"}},
               {"server.pem", "locked.key", {"locked.key: not a private key", NULL}}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct buffer problems;
    buffer_init(&problems);
    assert_null(tls_server_context(file(cases[i].certificate), file(cases[i].key), &problems));
    size_t lines = 0;
    for (size_t k = 0; k < problems.len; k++) lines += problems.ptr[k] == '\n';
    for (int k = 0; k < 2; k++)
      if (cases[i].problems[k] && !strstr(problems.ptr, cases[i].problems[k]))
        fail_msg("no `%s` in %s", cases[i].problems[k], problems.ptr);
    assert_int_equal(lines, 1 + (cases[i].problems[1] != NULL));
    buffer_fini(&problems);
  }
}

/* ---- the remote client ---- */

static enum ff_rc open_as(const char *scheme, const char *ca, struct ff_engine **engine) {
  char url[128];
  snprintf(url, sizeof url, "%s://127.0.0.1:%u?timeout_ms=20000%s%s", scheme, world.port,
           ca ? "&tls_ca=" : "", ca ? file(ca) : "");
  memset(&error, 0, sizeof error);
  return ff_open(url, NULL, engine, &error);
}

/* `why`: the context `tls`, NULL when there is none. */
static void assert_refused(const char *scheme, const char *ca, const char *why, const char *part) {
  struct ff_engine *engine;
  enum ff_rc rc = open_as(scheme, ca, &engine);
  const char *word = ff_error_context_get(&error, "tls");
  bool same = why && word ? strcmp(why, word) == 0 : why == word;
  if (rc == FF_OK || !same || !strstr(error.detail, part))
    fail_msg("%s %s: wanted %s: %s, got %s: %s", scheme, ca, why, part, word, error.detail);
  assert_int_equal(rc, strcmp(scheme, "http") == 0 ? FF_VALIDATION : FF_CONFIG);
}

static void whom_to_believe(void **state) {
  (void)state;
  struct ff_engine *engine;
  serve_as("server", (struct server_options)SERVER_OPTIONS_INIT);
  assert_int_equal(open_as("https", "ca.pem", &engine), FF_OK);
  ff_close(engine);
  setenv("FF_TLS_CA", file("ca.pem"), 1);
  assert_int_equal(open_as("https", NULL, &engine), FF_OK);
  ff_close(engine);
  assert_refused("https", "other.pem", "unknown_authority", "tls_ca"); /* the URL wins */
  unsetenv("FF_TLS_CA");
  assert_refused("https", NULL, "unknown_authority", "tls_ca");
  assert_refused("https", "none.pem", NULL, "none.pem: cannot be read");
  assert_refused("https", "ca.key", NULL, "ca.key: contains no CA certificates");
  assert_refused("http", NULL, NULL, "this port requires TLS");
  stop();
  serve_as("elsewhere", (struct server_options)SERVER_OPTIONS_INIT);
  assert_refused("https", "ca.pem", "wrong_name", "mismatch");
  stop();
  world_start(false, &(struct server_options)SERVER_OPTIONS_INIT);
  assert_refused("https", "ca.pem", "not_tls", "does not use TLS");
  world_stop();
}

/* No server of ours begins with a certificate that has expired, but it may expire while it serves. */
static void expired(void **state) {
  (void)state;
  char command[300];
  struct ff_engine *engine;
  int pid = 0;
  snprintf(command, sizeof command,
           "cd %s && { openssl s_server -www -accept 127.0.0.1:0 -cert expired.pem "
           "-key expired.key >said 2>&1 & echo $!; } && until grep -q ACCEPT said; do sleep 0.05; "
           "done && sed -n 's/^ACCEPT.*:\\([0-9]*\\).*/\\1/p' said",
           folder);
  FILE *out = popen(command, "r");
  assert_true(out && fscanf(out, "%d %hu", &pid, &world.port) == 2);
  enum ff_rc rc = open_as("https", "ca.pem", &engine);
  kill(pid, SIGTERM);
  pclose(out);
  assert_int_equal(rc, FF_CONFIG);
  assert_string_equal(ff_error_context_get(&error, "tls"), "expired");
}

static void *restart(void *user) {
  struct server_options *o = user;
  usleep(300000);
  serve_as("server", *o);
  return NULL;
}

/* What was not sent has done nothing: it is tried again, whatever it is. */
static void a_restart(void **state) {
  (void)state;
  struct server_options o = SERVER_OPTIONS_INIT;
  struct ff_engine *engine;
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_submit_result submitted;
  pthread_t thread;
  serve_as("server", o);
  assert_int_equal(open_as("https", "ca.pem", &engine), FF_OK);
  ((struct sockaddr_in *)&o.address)->sin_port = htons(world.port);
  stop();
  assert_int_equal(pthread_create(&thread, NULL, restart, &o), 0);
  submit.lane_id = ff_text("a");
  enum ff_rc rc = ff_submit(engine, &submit, &submitted, &error);
  pthread_join(thread, NULL);
  if (rc != FF_OK) fail_msg("%s", error.detail);
  ff_clear(&submitted);
  ff_close(engine);
  stop();
}

/* ---- who refuses an upload and hangs up ---- */

struct refuser {
  int listener;
  struct tls_context *context;
};

static void *refuse_upload(void *user) {
  const struct refuser *r = user;
  static const char answer[] = "HTTP/1.1 413 Content Too Large\r\nContent-Length: 2\r\n\r\n{}";
  struct channel ch = {accept(r->listener, NULL, NULL), NULL};
  char octet;
  close(r->listener); /* nobody may try twice */
  ch.tls = tls_accept(r->context, ch.fd);
  assert_int_equal(channel_read(&ch, &octet, 1), 1);
  say(&ch, answer);
  channel_close(&ch); /* with a reset: the upload lies there unread */
  return NULL;
}

/* The answer is what counts, not that the rest of the request could not be sent. */
static void refused_while_sending(void **state) {
  (void)state;
  enum { MORE_THAN_THE_KERNEL_TAKES = 16 << 20 };
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t size = sizeof at;
  int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
  struct client_response response;
  struct refuser refuser = {listener, identity("server")};
  pthread_t thread;
  struct client *client;
  char url[64];
  (void)setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes); /* the answer leaves */
  assert_int_equal(bind(listener, (struct sockaddr *)&at, size), 0);
  assert_int_equal(listen(listener, 1), 0);
  assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &size), 0);
  assert_int_equal(pthread_create(&thread, NULL, refuse_upload, &refuser), 0);
  snprintf(url, sizeof url, "https://127.0.0.1:%u", ntohs(at.sin_port));
  struct client_other other = {.url = ff_text(url), .headers = TEXT_LIT(""), .ca = file("ca.pem")};
  assert_int_equal(client_open_other(&other, &client, &error), FF_OK);
  char *upload = heap_zalloc(MORE_THAN_THE_KERNEL_TAKES);
  enum ff_rc rc = client_post(client, "/", text_of(upload, MORE_THAN_THE_KERNEL_TAKES), 60000,
                              &response, &error);
  pthread_join(thread, NULL);
  tls_context_free(refuser.context);
  if (rc != FF_OK) fail_msg("%s", error.detail);
  assert_int_equal(response.status, 413);
  buffer_fini(&response.body);
  free(upload);
  client_close(client);
}

/* As the destructor of a global object would: behind main, and behind what it has left to be done then. OpenSSL is
 * still there, which a new context shows. */
static struct ff_engine *of_the_program;
__attribute__((destructor)) static void close_behind_main(void) {
  const struct tls_trust trust = {"", "", "", true};
  struct buffer problems;
  if (!of_the_program) return;
  buffer_init(&problems);
  tls_context_free(tls_client_context(&trust, &problems));
  buffer_fini(&problems);
  ff_close(of_the_program);
}

static void an_engine_outlives_main(void **state) {
  (void)state;
  if (open_as("https", "ca.pem", &of_the_program) != FF_OK) fail_msg("%s", error.detail);
}

int main(void) {
#define WITH_SERVER(name) cmocka_unit_test_setup_teardown(name, serve, end)
  const struct CMUnitTest tests[] = {WITH_SERVER(requests),
                                     WITH_SERVER(slow_readers),
                                     WITH_SERVER(half_closed),
                                     cmocka_unit_test(slow_handshakes),
                                     WITH_SERVER(not_tls),
                                     WITH_SERVER(another_certificate),
                                     cmocka_unit_test(bad_pairs),
                                     cmocka_unit_test(whom_to_believe),
                                     cmocka_unit_test(expired),
                                     cmocka_unit_test(a_restart),
                                     cmocka_unit_test(refused_while_sending),
                                     WITH_SERVER(an_engine_outlives_main)};
  int missing = certificates_missing();
  return missing ? missing : cmocka_run_group_tests(tests, make_certificates, remove_certificates);
}
