/*
 * Makes the schedules of a task match its current definition.
 *
 * They are ordinary schedules named `TASK`, `TASK#2` and so on, with the source `task`. A schedule keeps its name, its
 * pause and its history for as long as its expression stays in the definition. Schedules from other sources are left
 * alone, except for those of the released Python SDK, which are adopted.
 *
 * A restart of the newest workers looks like a rollback. Their schedules are therefore only withdrawn: they are hidden
 * and don't fire, but keep their state. A later change of workers deletes those that can no longer return.
 */
#ifndef OP_WORKER_SCHEDULES_H
#define OP_WORKER_SCHEDULES_H

#include "op/op.h"

/* The engine's result for a schedule that is being registered, because operations cannot read time zones. */
struct schedule_start {
  struct ff_str task;
  struct ff_task_schedule schedule;
  int64_t next_at;
};
struct schedule_starts {
  const struct schedule_start *items;
  size_t count;
};

/* What one change of workers has done to the schedules of all its tasks. */
struct schedule_changes {
  struct ff_str withdrawn; /* names, one on each line */
  bool has_added;
};

/* `wanted` has the lines of task_definition.schedules. Updates task->schedule_slots. */
enum ff_rc schedules_follow(struct tx *, struct registered_task *task, struct ff_str wanted,
                            struct schedule_starts, bool is_fallback, struct schedule_changes *,
                            struct ff_error *) MUST_USE;
/* Call after schedules_follow for all tasks, so that a renamed task doesn't get a time under both names. */
enum ff_rc schedules_mark_substitutes(struct tx *, const struct schedule_changes *) MUST_USE;

#endif
