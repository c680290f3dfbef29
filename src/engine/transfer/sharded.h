/*
 * Backups, restores and moves in which the source or the target is a sharded store.
 */
#ifndef ENGINE_TRANSFER_SHARDED_H
#define ENGINE_TRANSFER_SHARDED_H

#include "engine/transfer/transfer.h"
#include "store/dump.h"

/* A store, or else a portable backup. */
struct record_source {
  struct transfer_side *side;
  FILE *file;
  const char *path;
};

/* Inserts the records that the target lacks, and then compares them all. */
enum ff_rc sharded_copy(struct record_source from, struct transfer_side *to,
                        const struct ff_transfer_options *options,
                        uint64_t source_counts[RECORD_KIND_COUNT], struct ff_error *e) MUST_USE;
/* Writes the records of the equivalent ordinary store. */
enum ff_rc sharded_dump(struct transfer_side *from, struct dump_writer *to,
                        const struct ff_transfer_options *options, struct ff_error *e) MUST_USE;

#endif
