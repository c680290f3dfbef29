/*
 * What an idempotency key stands for: the first execution that was created under it in a partition (RC-18) or, when
 * it names one of a kind, in the namespace.
 */
#ifndef OP_CREATE_IDEMPOTENCY_H
#define OP_CREATE_IDEMPOTENCY_H

#include "op/key_name.h"
#include "op/tx.h"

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

/* Where all kinds of a key are. */
uint16_t key_partition(struct ff_str key, const struct op_config *);
void key_declare(struct declare *, const struct key_name *);
enum ff_rc key_find(struct tx *, const struct key_name *, struct key_entry *) MUST_USE;
/* Whether it still stands: for its window and, where the policy names none, until its execution has ended. */
enum ff_rc key_holds(struct tx *, const struct key_name *, const struct key_entry *,
                     bool *holds) MUST_USE;
/* found: as key_find has answered. A dead entry is taken over, so that its row is never removed and inserted in one
 * step. */
void key_put(struct tx *, const struct key_name *, const struct key_entry *found,
             struct uuid execution_id, int64_t expires_at);
/* After key_put, for a queue's key whose run is in another partition. */
void key_set_run_partition(struct tx *, const struct key_name *, uint16_t partition);

#endif
