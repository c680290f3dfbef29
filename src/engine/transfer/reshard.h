/*
 * Converts the records of a whole store to another number of shards. It does no I/O.
 *
 * The input is always in the form of an ordinary store, which the union provides for a sharded one.
 * Counters and admission trees depend on the runs that a shard holds, so all records are observed
 * before any is converted. The conversion is deterministic, so an interrupted copy can resume.
 */
#ifndef ENGINE_TRANSFER_RESHARD_H
#define ENGINE_TRANSFER_RESHARD_H

#include "engine/shards/union.h"
#include "engine/transfer/tally.h"

struct reshard {
  uint32_t shards; /* of the target; 0 = an ordinary store, whose only member is 0 */
  uint32_t partitions;
  struct tally tally;
  uint64_t last_event[UNION_MEMBERS_MAX]; /* zero these before a pass over the records */
};

/* Kinds must come in their declared order. The arena is for temporary use. */
void reshard_observe(struct reshard *r, enum record_kind kind, const void *record,
                     struct arena *arena);
/* Returns the row that a member of the target gets for the record, or NULL. */
const void *reshard_convert(struct reshard *r, uint32_t member, enum record_kind kind,
                            const void *record, struct arena *arena);

#endif
