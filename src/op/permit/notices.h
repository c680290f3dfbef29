/*
 * Budgets on a sharded store. They live at home, which tells the shards about them in *notices*.
 *
 * Home stores a notice (notice_state.h) in the same commit as its cause. It travels in exchanges of permits,
 * which deliver it in order, and home repeats it until each recipient has acknowledged it.
 */
#ifndef OP_PERMIT_NOTICES_H
#define OP_PERMIT_NOTICES_H

#include "op/args/permit.h"

enum notice_kind {
  NOTICE_BUDGET, /* every shard keeps a copy of the budget while it is exhausted */
  NOTICE_LEDGER, /* asks whether a run still exists, and deletes its ledger otherwise */
  NOTICE_BREACH, /* asks for the flow of the run that breached a budget, in order to cancel it */
  NOTICE_CANCEL, /* cancels a flow */
  NOTICE_KINDS
};

struct notice {
  enum notice_kind kind;
  struct uuid budget_id;
  struct exec_id subject; /* the run or flow, whose shard is the recipient */
};

bool is_notice_name(struct ff_str name);

/* ---- at home ---- */

enum ff_rc notice_post(struct tx *, struct notice) MUST_USE;
/* Runs after each operation that changed a budget. Either record can be NULL. */
enum ff_rc notice_follow_budget(struct tx *, const struct budget *before,
                                const struct budget *after) MUST_USE;
enum ff_rc notice_reply(struct tx *, const struct permit_message *report,
                        struct permit_item *) MUST_USE;
/* Sets the item's prompt_mask. `resends` sends an exhausted budget to every shard again. */
enum ff_rc notice_review(struct tx *, bool resends, struct permit_item *) MUST_USE;

/* ---- on a shard ---- */

enum ff_rc notice_prompt(struct tx *, struct ff_str name) MUST_USE;
enum ff_rc notice_report(struct tx *, struct ff_str name, int64_t retry_at,
                         struct permit_message *report) MUST_USE;
enum ff_rc notice_accept(struct tx *, const struct permit_item *, int64_t sequence) MUST_USE;

#endif
