/*
 * Which members of a sharded store hold each kind of record, and how their rows combine into the
 * row that an ordinary store would have.
 *
 * With n shards, members 0 to n - 1 are the shards and member n is home.
 */
#ifndef ENGINE_SHARDS_RESIDENCE_H
#define ENGINE_SHARDS_RESIDENCE_H

#include "record/record.h"

enum residence_rule {
  RESIDES_BY_TAG,      /* in one shard if it has a run's partition, and otherwise at home */
  RESIDES_IN_SHARD,    /* in the shard of its partition */
  RESIDES_REPLICATED,  /* the same, with a copy in every other shard */
  RESIDES_MIRRORED,    /* in the shard of its partition, with an inactive copy at home */
  RESIDES_AT_HOME,     /* only at home */
  RESIDES_DEFINED,     /* at home, with a copy in every shard */
  RESIDES_IN_SHARDS,   /* each shard can have its own row */
  RESIDES_EVERYWHERE,  /* each member can have its own row */
  RESIDES_IN_ANY       /* the same, but no row needs to be in a particular member */
};

struct residence {
  enum residence_rule rule;
  uint16_t partition_offset; /* of the field that chooses the shard; 0 = `partition` */
  /* Adds a shard's row to a copy of the first row with that key, which is home's if home has one.
   * NULL = the first row counts. */
  void (*combine)(void *into, const void *row, struct arena *arena);
};

/* Never returns RESIDES_BY_TAG. */
struct residence residence_of(enum record_kind kind);
uint32_t residence_shard(enum record_kind kind, const void *record, uint32_t shards);

/* The members that a read must ask, as one bit for each. */
uint32_t residence_members_of_key(enum record_kind kind, const void *key, uint32_t shards);
uint32_t residence_members_of_range(enum index_id index, const void *from, uint32_t shards);
/* The members that a copy of the whole store writes the record to. */
uint32_t residence_holders(enum record_kind kind, const void *record, uint32_t shards);

#endif
