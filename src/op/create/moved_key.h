/*
 * The task of a moved key's run (engine/shards/moved_keys.h).
 *
 * The key's shard can't read the run, but a submission must know whether the run belongs to its own
 * task. That shard's row therefore has a hash of the task in `task_hash`.
 */
#ifndef OP_CREATE_MOVED_KEY_H
#define OP_CREATE_MOVED_KEY_H

#include "record/record.h"

/* Never 0. */
static inline uint32_t moved_key_hash_task(struct ff_str task) {
  return (uint32_t)(hash_mix64(hash_fnv1a64(task.ptr, task.len)) % UINT32_MAX) + 1;
}

static inline uint16_t moved_key_run_partition(const struct idempotency *key) {
  return key->run_partition < 0 ? key->partition : (uint16_t)key->run_partition;
}

/* A `task_hash` of 0 removes the hash. */
static inline void moved_key_set_task(struct idempotency *key, uint32_t task_hash) {
  key->task_hash = task_hash;
  key->run_partition = moved_key_run_partition(key);
  if (key->run_partition == key->partition) key->run_partition = -1;
}

/* False if the row has no hash. */
static inline bool moved_key_has_other_task(const struct idempotency *key, struct ff_str task) {
  return key->task_hash && key->task_hash != moved_key_hash_task(task);
}

#endif
