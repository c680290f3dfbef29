/*
 * The arguments and results of the internal steps of a migration (engine/migrate/).
 */
#ifndef OP_ARGS_MIGRATE_H
#define OP_ARGS_MIGRATE_H

#include "record/record.h"

/* The kinds of rows that an earlier release left in a form that engines can't use. */
enum old_rows {
  OLD_NOTICES,
  OLD_MOVED_KEYS,
  OLD_STRANDED_RUNS,
  /* The rest are converted only during the grace period (op/limit/undefined.h). */
  OLD_DEFINED_KEYS,
  OLD_LIMITS_IN_USE,
  OLD_TASKS,
  OLD_SCHEDULES,
  OLD_NODES,
  OLD_HELD_RUNS, /* one kind for each reason to wait */
  OLD_ROW_KINDS =
      OLD_HELD_RUNS + FF_blocking_reason_COUNT - FF_blocking_reason_waiting_for_worker - 1
};

/* This setting exists once all old rows are converted. Backups include it, so it stays with the rows. */
#define ROWS_CONVERTED_SETTING "migration.rows_converted"

struct list_old_rows_args {
  uint32_t size;
  enum old_rows kind;
  const void *after; /* `next` of the previous page, or NULL */
};
struct list_old_rows_result {
  struct ff_memory *memory;
  const void **rows; /* in the arena of the read, like `next` */
  uint32_t count;
  const void *next; /* NULL after the last page */
};

struct convert_old_row_args {
  uint32_t size;
  enum old_rows kind;
  const void *row; /* as it was listed */
};
struct convert_old_row_result {
  struct ff_memory *memory;
};

struct check_grace_period_args {
  uint32_t size;
};
struct check_grace_period_result {
  struct ff_memory *memory;
  bool is_due; /* an earlier release has used the store, and its rows are not converted yet */
  bool is_active;
};

struct begin_grace_period_args {
  uint32_t size;
};
struct begin_grace_period_result {
  struct ff_memory *memory;
  bool is_active;
};

struct list_adopted_names_args {
  uint32_t size;
};
struct list_adopted_names_result {
  struct ff_memory *memory;
  struct ff_str names; /* those that still have no bounds, with commas between them */
  bool is_partial, has_grace;
};

/* The time that users have to roll back, before engines raise the format. */
struct rollback_window {
  int64_t started_at; /* 0 until an engine of this format has connected */
  int64_t checked_at; /* when such an engine last looked for older ones */
};

/* Every engine of this format checks once a minute, so a much later write was made by an older one. */
static inline bool rollback_window_has_missed(struct rollback_window window, int64_t write_at) {
  enum { UNCHECKED_WRITE_MS = 3600 * 1000 };
  return write_at > window.checked_at + UNCHECKED_WRITE_MS;
}

struct read_rollback_window_args {
  uint32_t size;
};
struct read_rollback_window_result {
  struct ff_memory *memory;
  struct rollback_window window;
};

struct update_rollback_window_args {
  uint32_t size;
  bool has_older_engine;
  int64_t last_write_at; /* before this engine opened the store; 0 after its first check */
};
struct update_rollback_window_result {
  struct ff_memory *memory;
  struct rollback_window window;
};

#endif
