/*
 * Messages between a runner and the programs in its commands: see message.h.
 */
#include "message.h"

#include "base/os/socket.h"
#include "cli/args.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

void task_message_fini(struct task_message *m) {
  free(m->texts);
  free(m->bytes);
  *m = (struct task_message){0};
}

void task_message_add(struct task_message *m, const char *name, const char *value) {
  size_t name_len = strlen(name), value_len = strlen(value);
  m->texts = cli_grow(m->texts, m->texts_len + name_len + value_len + 2);
  memcpy(m->texts + m->texts_len, name, name_len);
  m->texts[m->texts_len + name_len] = '=';
  memcpy(m->texts + m->texts_len + name_len + 1, value, value_len + 1);
  m->texts_len += name_len + value_len + 2;
}

void task_message_add_number(struct task_message *m, const char *name, int64_t value) {
  char text[24];
  snprintf(text, sizeof text, "%" PRId64, value);
  task_message_add(m, name, text);
}

const char *task_message_text(const struct task_message *m, const char *name) {
  size_t len = strlen(name);
  for (size_t at = 0; at < m->texts_len; at += strlen(m->texts + at) + 1)
    if (strncmp(m->texts + at, name, len) == 0 && m->texts[at + len] == '=')
      return m->texts + at + len + 1;
  return "";
}

int64_t task_message_number(const struct task_message *m, const char *name) {
  int64_t value;
  return cli_parse_number(task_message_text(m, name), 0, INT64_MAX, &value) ? value : 0;
}

int64_t task_pipe_id(int fd) {
  struct stat file;
  if (fstat(fd, &file) != 0 || !(S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode))) return 0;
  return (int64_t)(file.st_ino % INT64_MAX) + 1;
}

/* ---- on a socket ---- */

static bool send_all(int fd, const void *data, size_t size) {
  for (const char *at = data; size;) {
    ssize_t sent = os_send(fd, at, size);
    if (sent <= 0) return false;
    at += sent;
    size -= (size_t)sent;
  }
  return true;
}

static bool receive_all(int fd, void *data, size_t size) {
  for (char *at = data; size;) {
    ssize_t got = os_recv(fd, at, size);
    if (got <= 0) return false;
    at += got;
    size -= (size_t)got;
  }
  return true;
}

bool task_message_send(int fd, const struct task_message *m) {
  uint32_t lengths[2] = {(uint32_t)m->texts_len, (uint32_t)m->size};
  return send_all(fd, lengths, sizeof lengths) && send_all(fd, m->texts, m->texts_len) &&
         send_all(fd, m->bytes, m->size);
}

bool task_message_receive(int fd, struct task_message *m) {
  uint32_t lengths[2];
  if (!receive_all(fd, lengths, sizeof lengths) || !lengths[0] || lengths[0] > TASK_TEXTS_MAX ||
      lengths[1] > TASK_BYTES_MAX)
    return false;
  m->texts = cli_alloc(m->texts_len = lengths[0]);
  if (lengths[1]) m->bytes = cli_alloc(m->size = lengths[1]);
  return receive_all(fd, m->texts, m->texts_len) && m->texts[m->texts_len - 1] == '\0' &&
         receive_all(fd, m->bytes, m->size);
}
