/*
 * The records that home owns and that each shard has a copy of (doc/internals/shards.md).
 *
 * Home has a stamp for each kind, and replaces it in every commit that changes a definition. A
 * shard saves the stamps with its copies. Stamps are random instead of counted, so the copies also
 * follow a home that has lost its latest writes in a failover.
 */
#ifndef OP_SHARD_DEFINITIONS_H
#define OP_SHARD_DEFINITIONS_H

#include "op/op.h"

/* Its value has a line `KIND<tab>STAMP` for each kind that has ever changed. */
#define DEFINITION_STAMPS_SETTING "shards.definitions"

struct definition_kind {
  enum record_kind kind;
  /* Whether this row counts as a definition in that member. NULL means that every row does. */
  bool (*includes)(const struct op_config *config, const void *row);
  /* Compares the fields that are copied. NULL compares all fields. */
  bool (*equals)(const void *a, const void *b);
  /* Updates the shard's row. One of `copy` and `original` may be NULL. Without this function, the
   * whole row is replaced or deleted. */
  enum ff_rc (*apply)(struct tx *tx, const void *copy, const void *original,
                      struct ff_error *error);
};
extern const struct definition_kind definition_kinds[];
extern const size_t definition_kind_count;
/* Precedes the other kinds in a shard's first copy, so that a recreated shard regains its schedules. */
extern const struct definition_kind definition_lost_schedules;

/* Either row may be NULL. */
bool definition_differs(const struct definition_kind *type, const struct op_config *config,
                        const void *a, const void *b);
/* Replaces or deletes a whole row. Returns the staged row, or NULL. */
void *definition_replace(struct tx *tx, enum record_kind kind, const void *copy,
                         const void *original);
/* Returns the line of a kind, which is absent if the kind has no stamp. */
struct ff_str definition_stamp(struct ff_str stamps, enum record_kind kind);
/* Runs after each operation at home. */
enum ff_rc definitions_stamp(struct tx *tx) MUST_USE;

#endif
