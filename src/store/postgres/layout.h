/*
 * The columns of each kind of record, and which of them each statement sends.
 */
#ifndef STORE_POSTGRES_LAYOUT_H
#define STORE_POSTGRES_LAYOUT_H

#include "store/postgres/url.h"

#define POSTGRES_HOT_MAX 61
/* The composite types for whole rows: all columns for an insert, and those that can change for an update. */
enum postgres_shape_id { POSTGRES_ROW, POSTGRES_CHANGE, POSTGRES_TYPES };
static inline bool postgres_shape_changes(enum postgres_shape_id s) { return s == POSTGRES_CHANGE; }
struct postgres_shape {
  uint16_t count; /* 0: this kind has no such shape */
  bool cold;
  const struct field *fields[POSTGRES_HOT_MAX]; /* keys first; the store assigns a log's key */
};
struct postgres_layout {
  uint16_t hot_count;
  unsigned since; /* the format that added its newest field */
  bool log;   /* append-only: it has no version, and the store assigns its key */
  bool locks; /* rows of this kind can change, so writers lock them when they load them */
  const struct field *hot[POSTGRES_HOT_MAX]; /* keys first */
  uint64_t fresh; /* bits of the columns that an execution uses before its first claim */
  uint64_t fixed, change_times, worker_instance; /* bits of the columns that columns.c treats specially */
  uint8_t column_of_field[RECORD_FIELDS_MAX];    /* the position in `hot`, or POSTGRES_HOT_MAX if it is cold */
  struct postgres_shape shapes[POSTGRES_TYPES];
  const void *blank; /* a record with every field at its default */
};
const struct postgres_layout *postgres_layout(enum record_kind kind);
extern const char *const postgres_shape_types[POSTGRES_TYPES]; /* the suffixes of the type names */
void postgres_type_name(enum record_kind kind, unsigned type, char out[POSTGRES_NAME_MAX + 1]);
/* Every state change of an execution moves it in some index, and PostgreSQL then adds entries to all indexes of the
 * table. Indexes on immutable fields are therefore on a separate table, `execution_fixed`, which is written once. */
#define POSTGRES_ASIDE_KIND RECORD_KIND_execution
bool postgres_index_is_aside(enum index_id index);
bool postgres_field_is_aside(const struct field *f);

#endif
