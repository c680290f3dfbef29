/*
 * The commands that report on a running task: log, emit and progress.
 */
#include "op/command/command.h"

static enum ff_rc log_check(struct command_check *k) {
  const struct command *a = k->args;
  struct ff_append_frame_args *append = ARENA_NEW(k->arena, struct ff_append_frame_args);
  append->handle = a->handle;
  append->bytes = (struct ff_bytes){a->log.text.ptr ? a->log.text.ptr : "", a->log.text.len};
  append->kind = FF_frame_kind_stdout;
  append->request_id = a->log.id;
  return command_delegate(k, OP_append_frame, append);
}

static enum ff_rc log_run(struct command_call *c) {
  struct ff_append_frame_result appended = {0};
  return command_run_delegate(c, NULL, &appended);
}

const struct command_code command_log = {log_check, log_run};

static enum ff_rc emit_check(struct command_check *k) {
  const struct command *a = k->args;
  struct ff_emit_events_args *emit = ARENA_NEW(k->arena, struct ff_emit_events_args);
  *emit = (struct ff_emit_events_args){.handle = a->handle,
                                       .values = a->emit.values,
                                       .position = a->emit.position,
                                       .name = a->name,
                                       .key = a->key,
                                       .attempt = a->emit.attempt};
  return command_delegate(k, OP_emit_events, emit);
}

static enum ff_rc emit_run(struct command_call *c) {
  struct ff_emit_events_result emitted = {0};
  return command_run_delegate(c, NULL, &emitted);
}

const struct command_code command_emit = {emit_check, emit_run};

static enum ff_rc progress_check(struct command_check *k) {
  const struct command *a = k->args;
  struct ff_progress_args *progress = ARENA_NEW(k->arena, struct ff_progress_args);
  progress->handle = a->handle;
  progress->has_percent = a->progress.has_percent;
  progress->percent = a->progress.percent;
  progress->message = a->progress.message;
  return command_delegate(k, OP_progress, progress);
}

/* A task function that hasn't received all finished steps repeats reports that the run has passed. */
static bool is_outdated(const struct command *a, const struct execution *x) {
  return a->has_started_after && a->started_after < x->steps_saved && a->progress.has_percent &&
         a->progress.percent < x->progress_pct;
}

static enum ff_rc progress_run(struct command_call *c) {
  struct ff_progress_result updated = {0};
  const struct execution *x = NULL;
  TRY(execution_load(c->tx, c->prep->handle.execution, &x, c->e));
  struct ff_progress_args unchanged = {.handle = c->args->handle};
  TRY(command_run_delegate(c, is_outdated(c->args, x) ? &unchanged : NULL, &updated));
  TRY(execution_load(c->tx, c->prep->handle.execution, &x, c->e));
  uint64_t epoch = c->args->progress.blocked_ms ? x->current_lease_epoch : 0;
  if (x->blocked_epoch != epoch) tx_edit_execution(c->tx, x)->blocked_epoch = epoch;
  return FF_OK;
}

const struct command_code command_progress = {progress_check, progress_run};
