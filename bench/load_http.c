/*
 * The load of `throughput` as octets on kept connections, all of one thread: what a server does is measured, not what
 * its client costs on the same processors.
 *
 * Answers are read as far as the next request needs them: the status, the length, the handle of a claim.
 */
#include "drive.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define ANSWER_MAX 16384 /* without its payload */
#define EVENTS 64

/* A caller. */
struct line {
  int fd;
  bool completes; /* what is asked: the claim's completion, else a creation or a claim */
  int64_t asked_ns;
  size_t len;
  char *answer;
};
struct traffic {
  struct drive *drive;
  struct member *member; /* whose times these are */
  bool drains;
  char *first; /* the request that begins: to submit, or to claim */
  int epoll;
  size_t answer_size; /* of each line: a claim's answer has the payload, in base64 */
  unsigned busy; /* lines that wait for an answer */
};

int bench_connect(uint16_t port) {
  struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
  int yes = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (fd < 0) return -1;
  (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
  if (connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0) return fd;
  close(fd);
  return -1;
}

/* ---- requests ---- */

static char *request_new(const char *operation, const char *body) {
  size_t size = strlen(body) + 256;
  char *request = cli_alloc(size);
  snprintf(request, size,
           "POST /v1/ops/%s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
           "Content-Length: %zu\r\n\r\n%s",
           operation, strlen(body), body);
  return request;
}

/* Base64 of so many times `a`. */
static char *payload_new(size_t bytes) {
  static const char rest[][5] = {"", "YQ==", "YWE="};
  char *text = cli_alloc(bytes / 3 * 4 + sizeof(rest[0]));
  for (size_t i = 0; i < bytes / 3; i++) memcpy(text + 4 * i, "YWFh", 4);
  memcpy(text + bytes / 3 * 4, rest[bytes % 3], sizeof(rest[0]));
  return text;
}

static char *submission_new(const struct bench_load *load) {
  char *payload = payload_new(load->payload_bytes);
  size_t size = strlen(payload) + 256;
  char *body = cli_alloc(size);
  snprintf(body, size,
           "{\"lane_id\":\"%s\",\"execution_kind\":\"bench\",\"creator_identity\":\"ff bench\","
           "\"input_payload\":\"%s\"}",
           load->lane, payload);
  char *request = request_new("submit", body);
  free(body);
  free(payload);
  return request;
}

static char *claim_new(const struct bench_load *load) {
  char body[300];
  snprintf(body, sizeof(body),
           "{\"lane_ids\":[\"%s\"],\"worker_id\":\"bench\",\"worker_instance_id\":\"bench\","
           "\"lease_ttl_ms\":%d,\"max_wait_ms\":%d}",
           load->lane, DRIVE_LEASE_MS, DRIVE_PATIENCE_MS);
  return request_new("claim_task", body);
}

/* ---- one line ---- */

static bool send_request(struct traffic *t, struct line *l, const char *request) {
  ssize_t len = (ssize_t)strlen(request);
  l->len = 0;
  l->asked_ns = bench_now_ns();
  return send(l->fd, request, (size_t)len, MSG_NOSIGNAL) == len ||
         drive_give_up_saying(t->drive, "the server closed a connection");
}

/* The next of the phase; one line less when there is none. */
static void begin(struct traffic *t, struct line *l) {
  l->completes = false;
  if (!drive_take(t->drive, 1) || !send_request(t, l, t->first)) t->busy--;
}

/* The claim's handle goes back as it came. */
static bool complete(struct traffic *t, struct line *l) {
  char *handle = strstr(l->answer, "\"handle\":{"), *end = handle ? strchr(handle, '}') : NULL;
  if (!end) return drive_give_up_saying(t->drive, DRIVE_LOST);
  char body[2048];
  snprintf(body, sizeof(body), "{%.*s}", (int)(end + 1 - handle), handle);
  char *request = request_new("complete", body);
  bool sent = send_request(t, l, request);
  free(request);
  l->completes = true;
  return sent;
}

static void answered(struct traffic *t, struct line *l) {
  int64_t took = bench_now_ns() - l->asked_ns;
  bench_times_add(!t->drains     ? &t->member->creates
                  : l->completes ? &t->member->completes
                                 : &t->member->claims,
                  took);
  if (!t->drains || l->completes) begin(t, l);
  else if (!complete(t, l)) t->busy--;
}

/* Has all of the answer come? A refusal ends the phase. */
static bool is_whole(struct traffic *t, struct line *l) {
  l->answer[l->len] = '\0';
  const char *body = strstr(l->answer, "\r\n\r\n"), *length = strstr(l->answer, "Content-Length: ");
  if (!body || !length) return false;
  if (strncmp(l->answer, "HTTP/1.1 200 ", 13) != 0) drive_give_up_saying(t->drive, body + 4);
  return l->len >= (size_t)(body + 4 - l->answer) + strtoul(length + 16, NULL, 10);
}

static void hear(struct traffic *t, struct line *l) {
  ssize_t n = recv(l->fd, l->answer + l->len, t->answer_size - 1 - l->len, 0);
  if (n <= 0) {
    drive_give_up_saying(t->drive, "the server closed a connection");
    t->busy--;
    return;
  }
  l->len += (size_t)n;
  if (is_whole(t, l)) answered(t, l);
}

/* ---- a phase ---- */

static bool connect_all(struct traffic *t, struct line *lines, unsigned count) {
  for (unsigned i = 0; i < count; i++) {
    struct epoll_event wanted = {.events = EPOLLIN, .data.ptr = &lines[i]};
    lines[i].fd = bench_connect(t->drive->load->port);
    if (lines[i].fd < 0 || epoll_ctl(t->epoll, EPOLL_CTL_ADD, lines[i].fd, &wanted) != 0)
      return drive_give_up_saying(t->drive, strerror(errno));
  }
  return true;
}

static void run(struct drive *d, bool drains) {
  unsigned count = d->load->callers;
  struct traffic t = {.drive = d,
                      .member = d->members,
                      .drains = drains,
                      .first = drains ? claim_new(d->load) : submission_new(d->load),
                      .epoll = epoll_create1(EPOLL_CLOEXEC),
                      .answer_size = ANSWER_MAX + (d->load->payload_bytes + 2) / 3 * 4,
                      .busy = count};
  struct line *lines = cli_alloc(count * sizeof(*lines));
  char *answers = cli_alloc(count * t.answer_size);
  struct epoll_event events[EVENTS];
  for (unsigned i = 0; i < count; i++)
    lines[i] = (struct line){.fd = -1, .answer = answers + i * t.answer_size};
  if (!connect_all(&t, lines, count)) t.busy = 0;
  for (unsigned i = 0; i < count && t.busy; i++) begin(&t, &lines[i]);
  while (t.busy && !d->failed) {
    int n = epoll_wait(t.epoll, events, EVENTS, 1000);
    for (int i = 0; i < n; i++) hear(&t, events[i].data.ptr);
  }
  for (unsigned i = 0; i < count; i++)
    if (lines[i].fd >= 0) close(lines[i].fd);
  close(t.epoll);
  free(answers);
  free(lines);
  free(t.first);
}

void drive_create_http(void *drive, unsigned index) {
  if (index == 0) run(drive, false);
}

void drive_drain_http(void *drive, unsigned index) {
  if (index == 0) run(drive, true);
}
