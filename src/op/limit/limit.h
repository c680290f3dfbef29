/*
 * The records of named limits: their capacity, the slots in use, and the queues that they close.
 *
 * The operation that changes a run also updates the slot counts (queue.h), so the counts never need repair.
 */
#ifndef OP_LIMIT_LIMIT_H
#define OP_LIMIT_LIMIT_H

#include "op/op.h"
#include "op/values/place.h"
#include "op/tx/tx.h"

/* A definition can also have no bounds (undefined.h). */
static inline bool limit_is_bounded(const struct named_limit *l) {
  return l && l->defined_at && (l->max_running >= 0 || l->max_open >= 0 || l->per.len);
}

/* A claim needs a `running` slot of each limit, and possibly more. */
struct limit_want {
  bool opens;                      /* it needs an `open` slot, which a run holds from its start until it finishes */
  bool starts;                     /* it counts as a start in the rate windows */
  uint32_t running, open, started; /* already taken by the same operation */
  bool has_slot;                   /* it needs only the start */
  int64_t party;                   /* whose turn it uses (turns.h) */
  bool yields;                     /* it leaves a slot that is held for another party */
};
/* The set of bounds (enum permit_kind) that have no capacity for it, regardless of turns. */
unsigned limit_lacks(const struct tx *, const struct named_limit *own,
                     const struct named_limit *bounds, const struct limit_want *);
/* *free_at is the time when the limit has capacity. It is 0 for now, and INT64_MAX if a slot must
 * first be released, or the limit raised or defined. */
enum ff_rc limit_ask(struct tx *, struct ff_str name, const struct limit_want *,
                     int64_t *free_at) MUST_USE;
/* The same, with an explanation for users in *words, which is absent if the limit has capacity. */
enum ff_rc limit_explain(struct tx *, struct ff_str name, const struct limit_want *,
                         int64_t *free_at, struct ff_str *words) MUST_USE;
/* *own is the record with that name. *bounds is the definition that applies: its own, or that of
 * `name:*`, if it has bounds. Either can be NULL. */
enum ff_rc limit_find(struct tx *, struct ff_str name, const struct named_limit **own,
                      const struct named_limit **bounds) MUST_USE;
/* Stages the record, and creates it if `read` is NULL. */
struct named_limit *limit_edit(struct tx *, struct ff_str name, const struct named_limit *read);

/* Records that a claim found the limit full, and is closing a queue until free_at. */
enum ff_rc limit_closes(struct tx *, struct ff_str name, const struct limit_want *,
                        int64_t free_at) MUST_USE;
struct limit_change {
  int running, open; /* 1, 0 or -1 */
  bool starts;
};
/* Reopens up to QUEUES_OPENED_MAX queues that the limit has closed and now has capacity for. */
enum ff_rc limit_opens(struct tx *, struct named_limit *staged) MUST_USE;
/* Updates the counters. Releasing a slot reopens queues. */
enum ff_rc limit_count(struct tx *, struct ff_str name, struct limit_change) MUST_USE;
/* `prep` is the output of set_limit's prepare function for these arguments. */
struct ff_set_limit_args;
bool limit_is_defined_as(const struct named_limit *, const struct ff_set_limit_args *,
                         const void *prep);
/* Call this after the definition has changed. */
enum ff_rc limit_reconsider(struct tx *, struct named_limit *staged) MUST_USE;
/* Does what has become due, and computes the next due time. */
enum ff_rc limit_settle(struct tx *, struct named_limit *staged) MUST_USE;
/* Makes the limit due no later than `at`. */
void limit_due_by(struct named_limit *, int64_t at);
/* Deletes a record that holds no state. A record that has only recent starts is checked again at this interval. */
#define LIMIT_KEPT_IDLE_MS 60000
bool limit_drop_if_unused(struct tx *, struct named_limit *staged);

extern const struct op_code op_code_set_limit, op_code_delete_limit;

#endif
