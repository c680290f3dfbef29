/*
 * An idempotency key maps to the first execution that was created with it. Its scope is a partition (RC-18) or, for a
 * key by kind, that kind within the namespace.
 */
#ifndef OP_CREATE_IDEMPOTENCY_H
#define OP_CREATE_IDEMPOTENCY_H

#include "op/tx/key_name.h"
#include "op/tx/tx.h"

struct key_entry {
  const void *record; /* NULL = there is none */
  struct uuid execution_id;
  int64_t expires_at;
  uint8_t unique_until; /* of keys by kind: the run's own rule, if it has one */
  int64_t unique_at;
  uint16_t run_partition; /* that of the key, except for a queue's key that a shard has stored */
};
/* Request ids are stored as keys in this namespace (op/create/request_id.c). */
#define KEY_NAMESPACE_OF_REQUESTS "ff.request_id"

/* The value of execution.key_mark for this key; never 0. */
uint64_t key_mark(struct ff_str key);
/* Whether a run holds its key until it has started, or finished. NULL is a run that was deleted. */
bool key_is_held_by(const struct execution *, enum ff_unique_until);
/* The same, but with `resolved`, a run that has failed or timed out holds its key until it is dismissed. */
enum ff_rc key_check_holder(struct tx *, const struct execution *, enum ff_unique_until,
                            bool *holds) MUST_USE;

/* The partition that stores this key for all kinds. */
uint16_t key_partition(struct ff_str key, const struct op_config *);
void key_declare(struct declare *, const struct key_name *);
enum ff_rc key_find(struct tx *, const struct key_name *, struct key_entry *) MUST_USE;
/* Whether the key is still in force. It holds for its window and, if the policy sets no window,
 * until its run finishes. The key of a task then holds for another day. */
enum ff_rc key_holds(struct tx *, const struct key_name *, const struct key_entry *,
                     bool *holds) MUST_USE;
/* `found` is the result of key_find. An expired entry is overwritten, so that one operation never
 * deletes and inserts the same row. */
void key_put(struct tx *, const struct key_name *, const struct key_entry *found,
             struct uuid execution_id, int64_t expires_at);
/* After key_put, for a queue's key whose run is in another partition. */
void key_set_run_partition(struct tx *, const struct key_name *, uint16_t partition);

#endif
