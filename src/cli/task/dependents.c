/*
 * Finds the running steps that depend on a failed step. Their results must not be saved, because a retry would reuse
 * them.
 *
 * A step depends on the steps inside it, and on those that write to its input. Other programs may sit between two steps
 * of a pipeline. A step that reads a pipe therefore counts as dependent unless it is known to be independent.
 */
#include "cli/args.h"
#include "server.h"

#include <string.h>

enum { FILES_EXAMINED = 8 * GUARD_GROUPS_MAX };

/* Whether the pipe leads to this process, as the output of a command does. */
static bool is_own_pipe(int64_t pipe_id) {
  for (int fd = 0; fd < FILES_EXAMINED; fd++)
    if (task_pipe_id(fd) == pipe_id) return true;
  return false;
}

static bool is_sibling(const struct task_call *call, const struct task_call *other) {
  return other != call && other->task == call->task;
}

static bool encloses(const struct task_call *outer, const struct task_call *inner) {
  return outer->runs && strcmp(outer->step->effect_key, inner->within) == 0;
}

static bool has_step_as_reader(const struct task_call *writer) {
  for (const struct task_call *other = writer->server->calls; other; other = other->next)
    if (is_sibling(writer, other) && other->input_pipe == writer->output_pipe) return true;
  return false;
}

static bool has_step_as_writer(const struct task_call *reader) {
  for (const struct task_call *other = reader->server->calls; other; other = other->next)
    if (is_sibling(reader, other) && other->output_pipe == reader->input_pipe) return true;
  return false;
}

static bool may_feed(const struct task_call *writer, const struct task_call *reader) {
  if (!writer->output_pipe || !reader->input_pipe) return false;
  if (writer->output_pipe == reader->input_pipe) return true;
  return !has_step_as_reader(writer) && !has_step_as_writer(reader) &&
         !is_own_pipe(writer->output_pipe);
}

/* Call with the lock held. */
static void mark_dependent(struct task_call *other, const struct task_call *failed, int code,
                           int64_t failed_at) {
  struct task_dependency *known = &other->failed_dependency;
  bool is_outer = encloses(other, failed);
  if (is_outer) failed_at = 0;
  if (known->code && known->failed_at <= failed_at) return;
  if (!is_outer && !may_feed(failed, other)) return;
  *known = (struct task_dependency){.code = code, .failed_at = failed_at};
  snprintf(known->name, sizeof known->name, "%s", failed->name);
}

/* A client that is still connected holds its output open. */
void task_mark_dependents(const struct task_call *call, int code) {
  int64_t failed_at = os_peek(call->fd) == 0 ? 0 : cli_monotonic_ms();
  pthread_mutex_lock(&call->server->lock);
  for (struct task_call *other = call->server->calls; other; other = other->next)
    if (is_sibling(call, other)) mark_dependent(other, call, code, failed_at);
  pthread_mutex_unlock(&call->server->lock);
}

struct task_dependency task_find_failed_dependency(struct task_call *call, int64_t input_ended_at) {
  pthread_mutex_lock(&call->server->lock);
  /* The thread of a killed step may not have noticed yet. */
  for (const struct task_call *other = call->server->calls; other; other = other->next)
    if (is_sibling(call, other) && other->runs && !other->may_fail &&
        (call->input_pipe || *other->within) && os_peek(other->fd) == 0)
      mark_dependent(call, other, TASK_KILLED, 0);
  struct task_dependency found = call->failed_dependency;
  pthread_mutex_unlock(&call->server->lock);
  if (input_ended_at && input_ended_at < found.failed_at) found.code = 0;
  return found;
}

bool task_has_nested_step(const struct task_call *call) {
  pthread_mutex_lock(&call->server->lock);
  const struct task_call *other = call->server->calls;
  while (other && !(is_sibling(call, other) && encloses(call, other))) other = other->next;
  pthread_mutex_unlock(&call->server->lock);
  return other != NULL;
}
