/*
 * The arguments and results of the internal steps of a migration (engine/migrate/).
 */
#ifndef OP_ARGS_MIGRATE_H
#define OP_ARGS_MIGRATE_H

#include "record/record.h"

/* The kinds of rows that an earlier release left in a form that engines can't use. */
enum old_rows { OLD_NOTICES, OLD_MOVED_KEYS, OLD_STRANDED_RUNS, OLD_ROW_KINDS };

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
