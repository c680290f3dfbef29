/*
 * The SDKs use one string as both worker_id and worker_instance_id. From format 8 on, a store saves a placeholder
 * instead of the second copy, and restores the ID when it loads the row.
 */
#ifndef RECORD_WORKER_INSTANCE_H
#define RECORD_WORKER_INSTANCE_H

#include "record/record.h"

/* A worker's ID can't contain white space. */
#define SAME_AS_WORKER_ID " "
#define SQL_WORKER_INSTANCE_ID                        \
  "CASE worker_instance_id WHEN '" SAME_AS_WORKER_ID \
  "' THEN worker_id ELSE worker_instance_id END"

static inline bool field_is_worker_instance(const struct field *f) {
  return f->name[0] == 'w' && (f->flags & (FIELD_OPT | FIELD_COLD)) == FIELD_OPT &&
         strcmp(f->name, "worker_instance_id") == 0 && strcmp(f[-1].name, "worker_id") == 0;
}

static inline struct ff_str worker_id_before(const struct field *f, const void *value) {
  struct ff_str id;
  memcpy(&id, (const char *)value - (f->offset - f[-1].offset), sizeof id);
  return id;
}

/* Returns the value to store for any field. `value` points to the field inside its record. */
static inline const void *worker_instance_shorten(const struct field *f, const void *value) {
  static const struct ff_str placeholder = {SAME_AS_WORKER_ID, 1};
  if (!field_is_worker_instance(f)) return value;
  const struct ff_str *instance = value;
  return instance->len && text_equal(*instance, worker_id_before(f, value)) ? &placeholder : value;
}

/* Call this for each string that was loaded into a record. worker_id must be loaded first. */
static inline void worker_instance_restore(const struct field *f, struct ff_str *value) {
  if (value->len == 1 && *value->ptr == *SAME_AS_WORKER_ID && field_is_worker_instance(f))
    *value = worker_id_before(f, value);
}

#endif
