/*
 * Who may be claimed: the budgets and the quota an execution is bound to.
 *
 * One predicate for every claim form, for unblocking and for whoever asks why something waits.
 * Blocking is the caller's.
 */
#ifndef OP_LIMIT_ADMISSION_H
#define OP_LIMIT_ADMISSION_H

#include "op/execution/execution.h"

struct verdict {
  bool admitted;
  enum ff_blocking_reason reason; /* else: why, on account of what, in words */
  struct uuid on;
  struct ff_str detail;
  struct ff_str dimension; /* of a budget: the one that is used up */
  uint64_t used, limit;    /* limit 0 = not a number of that kind */
  int64_t until;           /* when time ends it; 0 = somebody must act */
  bool ends_flow; /* of a budget: its end is that of the flow, too (BU-83) */
  bool of_flow;   /* of a budget: its scope is a flow */
  bool is_undefined; /* see undefined_ids.h */
};

/* What one operation has found out about budgets so far: each is looked at once (S-41). */
struct admission_budget {
  struct uuid id;
  bool is_flow; /* id is that of a flow, and the verdict covers all of its budgets */
  struct verdict verdict;
};
struct admission {
  struct tx *tx;
  struct admission_budget *budgets;
  uint32_t count, capacity;
};

/* True for work that nothing can hold back: asked of every candidate, so it must cost nothing. */
static inline bool admission_is_free(const struct execution *x) {
  return !text_present(x->budget_ids) && uuid_is_nil(x->flow_id) &&
         uuid_is_nil(x->quota_policy_id);
}
/* The budgets. FF_MISS after everything it needs has been asked for; corruption: nothing may be granted
 * (S-45). */
enum ff_rc admission_judge(struct admission *, const struct execution *, struct verdict *,
                           struct ff_error *) MUST_USE;
/* The quota, of who has passed the budgets: taken, for a lease or (slot_check_at) a grant that dies then
 * (S-42, S-48). */
enum ff_rc admission_enter(struct admission *, const struct execution *, int64_t slot_check_at,
                           struct verdict *) MUST_USE;
/* The same question; nothing is taken. */
enum ff_rc admission_ask_quota(struct tx *, const struct execution *, struct verdict *) MUST_USE;
/* Takes the first ID off a list such as execution.budget_ids. */
bool budget_ids_next(struct ff_str *list, struct uuid *id);
/* Is that one among the budgets of its policy? */
bool admission_names(const struct execution *, struct uuid budget_id);
/* Asks for what a judgement of this one would read. */
void admission_want(struct admission *, const struct execution *);

/* Set when the first budget of a flow is defined: until then members of flows look for none. */
#define ADMISSION_FLOW_SETTING "flow_budgets"

#endif
