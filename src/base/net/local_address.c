/*
 * See local_address.h.
 */
#include "base/net/local_address.h"

#include "base/descriptor.h"
#include "base/hash/hmac.h"
#include "base/os/socket.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_START "{\"port\":"
enum { RENAME_ATTEMPTS = 100, RENAME_DELAY_US = 10000, RESPONSE_MAX = 1024 };

/* Writes `size` - 1 hex digits. */
static void random_hex(char *out, size_t size) {
  uint64_t words[4];
  for (size_t i = 0; i < ARRAY_LEN(words); i++) words[i] = random_u64();
  INVARIANT(size / 2 <= sizeof words);
  hex_encode(words, size / 2, out);
}

void local_address_prove(const char *token, struct ff_str challenge, char out[LOCAL_PROOF_SIZE]) {
  uint8_t digest[HMAC_SIZE];
  char hex[2 * HMAC_SIZE + 1];
  INVARIANT(hmac_sha256((struct ff_bytes){token, strlen(token)},
                        (struct ff_bytes){challenge.ptr, challenge.len}, digest));
  hex_encode(digest, sizeof digest, hex);
  snprintf(out, LOCAL_PROOF_SIZE, "{\"proof\":\"%s\"}", hex);
}

bool local_address_is_token(const char *token, struct ff_str given) {
  return given.len == strlen(token) && secret_equal(token, given.ptr, given.len);
}

/* ---- the file ---- */

static bool read_start(const char *path, char *text, size_t size) {
  int fd = descriptor_above(open(path, O_RDONLY | O_CLOEXEC));
  if (fd < 0) return false;
  ssize_t len = read(fd, text, (unsigned)size - 1);
  close(fd);
  text[len > 0 ? len : 0] = '\0';
  return len >= 0;
}

bool local_address_read(const char *path, struct local_address *out) {
  char text[160];
  unsigned port = 0;
  if (!read_start(path, text, sizeof text)) return false;
  errno = ECONNREFUSED;
  int fields = sscanf(text, FILE_START "%5u,\"token\":\"%64[0-9a-f]", &port, out->token);
  out->port = (uint16_t)port;
  return fields == 2 && port && port <= UINT16_MAX && strlen(out->token) == LOCAL_TOKEN_SIZE - 1;
}

/* A file that a server has left can be replaced. After a power failure it may be empty or zeroed. */
static bool is_replaceable(const char *path) {
  char text[sizeof FILE_START];
  struct stat found;
  if (stat(path, &found) != 0) return errno == ENOENT;
  if (!S_ISREG(found.st_mode) && !S_ISDIR(found.st_mode)) return true; /* a Unix socket */
  if (read_start(path, text, sizeof text) && (!text[0] || strstr(text, FILE_START))) return true;
  errno = EEXIST;
  return false;
}

/* Windows cannot replace a file while a client is reading it. */
static bool rename_patiently(const char *from, const char *to) {
  for (int attempt = 1; rename(from, to) != 0; attempt++) {
    if ((errno != EACCES && errno != EBUSY) || attempt == RENAME_ATTEMPTS) return false;
    usleep(RENAME_DELAY_US);
  }
  return true;
}

static bool write_address(const char *path, uint16_t port, const char *token) {
  char temporary[PATH_MAX + 32], suffix[9], text[160];
  random_hex(suffix, sizeof suffix);
  snprintf(temporary, sizeof temporary, "%s.%s", path, suffix);
  int len = snprintf(text, sizeof text, FILE_START "%u,\"token\":\"%s\"}\n", port, token);
  int fd = descriptor_above(open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (fd < 0) return false;
  bool is_written = write(fd, text, (unsigned)len) == len;
  if (close(fd) == 0 && is_written && rename_patiently(temporary, path)) return true;
  int problem = errno;
  (void)unlink(temporary);
  errno = problem;
  return false;
}

static int close_with(int fd, int problem) {
  os_socket_close(fd);
  errno = problem;
  return -1;
}

int local_address_listen(const char *path, char token[LOCAL_TOKEN_SIZE]) {
  int fd = is_replaceable(path) ? os_loopback_listen(0) : -1;
  if (fd < 0) return -1;
  random_hex(token, LOCAL_TOKEN_SIZE);
  return write_address(path, os_socket_port(fd), token) ? fd : close_with(fd, errno);
}

/* ---- connecting ---- */

/* Both responses of the handshake have a JSON object as their body. Returns that body, or NULL with errno. */
static const char *exchange(int fd, const char *request, int64_t until_us,
                            char response[RESPONSE_MAX]) {
  size_t len = 0;
  if (os_send(fd, request, strlen(request)) != (ssize_t)strlen(request)) return NULL;
  while (len < RESPONSE_MAX - 1) {
    struct pollfd readable = {.fd = fd, .events = POLLIN};
    int64_t left_ms = (until_us - clock_monotonic_us()) / 1000;
    errno = ETIMEDOUT;
    if (left_ms <= 0) return NULL;
    if (os_poll(&readable, 1, (int)left_ms) <= 0) continue;
    ssize_t got = os_recv(fd, response + len, RESPONSE_MAX - 1 - len);
    if (got < 0 && errno == EAGAIN) continue;
    if (got <= 0) break;
    response[len += (size_t)got] = '\0';
    const char *body = strstr(response, "\r\n\r\n");
    if (body && response[len - 1] == '}') return body + 4;
  }
  errno = ECONNREFUSED;
  return NULL;
}

int local_address_connect(const char *path, int timeout_ms) {
  struct local_address address;
  char challenge[LOCAL_CHALLENGE_BYTES + 1], proof[LOCAL_PROOF_SIZE];
  char request[256], response[RESPONSE_MAX];
  int64_t until_us = clock_monotonic_us() + (int64_t)timeout_ms * 1000;
  int fd = local_address_read(path, &address) ? os_loopback_connect(address.port, timeout_ms) : -1;
  if (fd < 0) return -1;
  os_tcp_no_delay(fd);
  random_hex(challenge, sizeof challenge);
  local_address_prove(address.token, ff_text(challenge), proof);
  snprintf(request, sizeof request,
           "GET " LOCAL_PROOF_PATH "%s HTTP/1.1\r\nHost: localhost\r\n\r\n", challenge);
  const char *body = exchange(fd, request, until_us, response);
  if (!body) return close_with(fd, errno);
  if (!local_address_is_token(proof, ff_text(body))) return close_with(fd, ECONNREFUSED);
  snprintf(request, sizeof request,
           "GET /healthz HTTP/1.1\r\nHost: localhost\r\n" LOCAL_TOKEN_HEADER ": %s\r\n\r\n",
           address.token);
  return exchange(fd, request, until_us, response) ? fd : close_with(fd, errno);
}
