/*
 * The stored state of a notice (notices.h), which is a shard_notice record.
 */
#ifndef OP_PERMIT_NOTICE_STATE_H
#define OP_PERMIT_NOTICE_STATE_H

#include "op/permit/loans.h"

struct notice_delivery {
  int64_t pending;            /* the shards that have not acknowledged the notice */
  int64_t sent_in[LOANS_MAX]; /* for each shard, the first exchange that carried it */
};

struct notice_state {
  struct ff_str name;
  struct notice_delivery delivery; /* at home */
  int64_t acknowledged;            /* on a shard: the sequence number of the last reply */
  int64_t next_due_at;
  const struct shard_notice *row;
};

/* A notice that is not stored has a state of zeros. Save or delete a loaded state at most once. */
enum ff_rc notice_state_load(struct tx *, struct ff_str name, struct notice_state *) MUST_USE;
void notice_state_save(struct tx *, const struct notice_state *);
void notice_state_delete(struct tx *, const struct notice_state *);

static inline void notice_state_due_by(struct notice_state *s, int64_t at) {
  if (!s->next_due_at || at < s->next_due_at) s->next_due_at = at;
}

#endif
