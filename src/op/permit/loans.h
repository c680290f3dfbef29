/*
 * Home's account of one limit: what each shard has borrowed, and which shard gets free permits next.
 */
#ifndef OP_PERMIT_LOANS_H
#define OP_PERMIT_LOANS_H

#include "op/args/permit.h"

/* Stored in this order, for each shard that holds or needs permits. */
struct loan {
  int64_t shard;
  int64_t lent[PERMIT_KINDS];    /* at least what the shard holds */
  int64_t started, acknowledged; /* as last reported, so that a repeated report counts no start twice */
  int64_t needs;
  int64_t sharers;     /* as last sent to the shard */
  int64_t prompted_at; /* since when home has wanted a report; 0 if it doesn't */
};

enum { LOANS_MAX = 16, PROMPT_AGAIN_MS = 1000 };

/* Applies a shard's report, and fills in the reply. Grants nothing unless `lends` is set. */
enum ff_rc loans_apply_report(struct tx *, uint32_t shard, bool lends,
                              struct permit_item *) MUST_USE;
/* Sets the item's prompt_mask. `prompts_all` includes every shard that has a loan. */
enum ff_rc loans_review(struct tx *, bool lends, bool prompts_all, struct permit_item *) MUST_USE;

#endif
