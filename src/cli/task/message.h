/*
 * Messages between a runner and the programs in its commands: named strings, followed by bytes.
 *
 * A message is two 32-bit lengths in native byte order, `name=value` and a NUL for each string, and the bytes.
 */
#ifndef CLI_TASK_MESSAGE_H
#define CLI_TASK_MESSAGE_H

#include "cli/cli.h"

enum { TASK_TEXTS_MAX = 64 * 1024, TASK_BYTES_MAX = 16 << 20 };
enum { TASK_TRY_LATER = 75 };  /* the exit code of a step that lacked the resources to start */
enum { TASK_IS_TO_END = 143 }; /* the exit code of a step that may not start, as after SIGTERM */
enum { TASK_KILLED = 137 };    /* the exit code of a step whose client has vanished, as after SIGKILL */

/* Initialize to zero, and free with task_message_fini. */
struct task_message {
  char *texts;
  size_t texts_len;
  char *bytes; /* NULL when there are none */
  size_t size;
};

void task_message_fini(struct task_message *message);
void task_message_add(struct task_message *message, const char *name, const char *value);
void task_message_add_number(struct task_message *message, const char *name, int64_t value);
/* Returns "" if the field is missing. */
const char *task_message_text(const struct task_message *message, const char *name);
/* Returns 0 if the field is missing. */
int64_t task_message_number(const struct task_message *message, const char *name);

/* Identifies a pipe in a message. Returns 0 for any other file. Some shells use sockets for pipelines. */
int64_t task_pipe_id(int fd);

/* False when the other end is gone. */
bool task_message_send(int fd, const struct task_message *message);
/* `message` must be empty. Returns false if the peer is gone or sends a malformed message. */
bool task_message_receive(int fd, struct task_message *message);

#endif
