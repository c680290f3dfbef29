/*
 * Who may be claimed: the budgets and the quota an execution is bound to.
 *
 * Reads budgets as they are: a charge landing between the judgement and the claim is not seen
 * (S-41).
 */
#include "op/limit/admission.h"

#include "op/budget/budget.h"
#include "op/limit/quota.h"
#include "op/limit/undefined_ids.h"

enum { FLOW_BUDGETS_EXPECTED = 8 };

/* ---- one budget ---- */

static struct admission_budget *slot_for(struct admission *a) {
  if (a->count == a->capacity) {
    uint32_t capacity = a->capacity ? a->capacity * 2 : 8;
    struct admission_budget *grown =
        ARENA_ARRAY(tx_arena(a->tx), struct admission_budget, capacity);
    if (a->count) memcpy(grown, a->budgets, a->count * sizeof *grown);
    a->budgets = grown;
    a->capacity = capacity;
  }
  return &a->budgets[a->count++];
}

static struct verdict exhaustion(struct tx *tx, const struct budget *b,
                                 const struct budget_dimensions *d,
                                 const struct budget_dimension *at) {
  struct verdict v = {.reason = FF_blocking_reason_waiting_for_budget,
                      .on = b->budget_id,
                      .until = b->next_reset_at,
                      .ends_flow = text_equal_c(b->on_hard_limit, "cancel_flow"),
                      .of_flow = text_equal_c(b->scope_type, "flow")};
  char id[37];
  uuid_format(b->budget_id, id);
  if (!at) at = budget_find(d, b->last_breach_dim);
  if (!at) {
    v.detail = arena_printf(tx_arena(tx), "budget %s: exhausted", id);
    return v;
  }
  v.dimension = at->name;
  v.used = at->usage;
  v.limit = at->hard;
  v.detail = arena_printf(tx_arena(tx), "budget %s: " TEXT_FMT " %llu/%llu", id, TEXT_ARG(at->name),
                          (unsigned long long)at->usage, (unsigned long long)at->hard);
  return v;
}

static enum ff_rc judge_budget(struct tx *tx, const struct budget *b, struct verdict *v,
                               struct ff_error *e) {
  const struct budget_dimension *at = NULL;
  struct budget_dimensions d;
  TRY(budget_decode(b, tx_arena(tx), &d, e));
  *v = (struct verdict){.admitted = true};
  if (b && budget_is_exhausted(b, &d, &at)) *v = exhaustion(tx, b, &d, at);
  return FF_OK;
}

static struct verdict undefined(struct tx *tx, enum ff_blocking_reason reason, struct uuid id) {
  char text[37];
  uuid_format(id, text);
  const char *kind = reason == FF_blocking_reason_waiting_for_quota ? "quota" : "budget";
  return (struct verdict){.reason = reason,
                          .on = id,
                          .detail = arena_printf(tx_arena(tx), "%s %s: not defined", kind, text),
                          .is_undefined = true};
}

static bool find_verdict(const struct admission *a, struct uuid id, bool is_flow,
                         struct verdict *v) {
  for (uint32_t i = 0; i < a->count; i++) {
    if (a->budgets[i].is_flow != is_flow || !uuid_equal(a->budgets[i].id, id)) continue;
    *v = a->budgets[i].verdict;
    return true;
  }
  return false;
}

static enum ff_rc judge_named_budget(struct admission *a, struct uuid id, struct verdict *v,
                                     struct ff_error *e) {
  const struct budget *b = NULL;
  if (find_verdict(a, id, false, v)) return FF_OK;
  struct budget key = budget_key(tx_config(a->tx), id);
  TRY(tx_get_budget(a->tx, &key, &b));
  TRY(judge_budget(a->tx, b, v, e));
  *slot_for(a) = (struct admission_budget){.id = id, .verdict = *v};
  return FF_OK;
}

/* Every budget of the flow counts, however many it has. They are read once for all members (BU-81). */
static enum ff_rc judge_flow_budgets(struct admission *a, struct uuid flow_id, struct tx_scan *scan,
                                     struct verdict *v, struct ff_error *e) {
  if (find_verdict(a, flow_id, true, v)) return FF_OK;
  for (*v = (struct verdict){.admitted = true}; v->admitted;) {
    const void *budget = NULL;
    TRY(tx_scan_next(scan, &budget));
    if (!budget) break;
    TRY(judge_budget(a->tx, budget, v, e));
  }
  *slot_for(a) = (struct admission_budget){.id = flow_id, .is_flow = true, .verdict = *v};
  return FF_OK;
}

/* ---- those of an execution ---- */

bool budget_ids_next(struct ff_str *list, struct uuid *id) {
  enum { LENGTH = 36 };
  if (list->len < LENGTH || !uuid_parse(text_of(list->ptr, LENGTH), id)) return false;
  size_t step = list->len > LENGTH ? LENGTH + 1 : LENGTH;
  *list = text_of(list->ptr + step, list->len - step);
  return true;
}

bool admission_names(const struct execution *x, struct uuid budget_id) {
  struct ff_str list = x->budget_ids;
  for (struct uuid id; budget_ids_next(&list, &id);)
    if (uuid_equal(id, budget_id)) return true;
  return false;
}

static enum ff_rc load_listed(struct admission *a, const struct execution *x) {
  struct ff_str list = x->budget_ids;
  enum ff_rc worst = FF_OK;
  for (struct uuid id; budget_ids_next(&list, &id);) {
    const struct budget *ignored = NULL;
    struct budget key = budget_key(tx_config(a->tx), id);
    tx_note(tx_get_budget(a->tx, &key, &ignored), &worst);
  }
  return worst;
}

/* BU-81. *open false: the execution is in no flow, or no flow has a budget. */
static enum ff_rc open_flow(struct admission *a, const struct execution *x, struct tx_scan *scan,
                            bool *open) {
  const struct setting *set = NULL;
  struct ff_id id;
  *open = false;
  if (uuid_is_nil(x->flow_id)) return FF_OK;
  TRY(tx_get_setting(a->tx, &(struct setting){.name = TEXT_LIT(ADMISSION_FLOW_SETTING)}, &set));
  if (!set) return FF_OK;
  uuid_format_id(x->flow_id, &id);
  struct budget from = {.scope_type = TEXT_LIT("flow"),
                        .scope_id = arena_text(tx_arena(a->tx), ff_text(id.text))};
  TRY(tx_scan_open(a->tx, INDEX_budget_by_scope, &from, false, FLOW_BUDGETS_EXPECTED, scan));
  *open = true;
  return FF_OK;
}

void admission_want(struct admission *a, const struct execution *x) {
  struct verdict ignored;
  struct tx_scan scan;
  bool open;
  if (admission_is_free(x)) return;
  (void)!admission_ask_quota(a->tx, x, &ignored);
  (void)!load_listed(a, x);
  (void)!open_flow(a, x, &scan, &open);
}

enum ff_rc admission_judge(struct admission *a, const struct execution *x, struct verdict *v,
                           struct ff_error *e) {
  struct tx_scan scan;
  bool open = false;
  *v = (struct verdict){.admitted = true};
  if (admission_is_free(x)) return FF_OK;
  enum ff_rc worst = load_listed(a, x);
  tx_note(open_flow(a, x, &scan, &open), &worst);
  TRY(worst);
  struct ff_str list = x->budget_ids;
  for (struct uuid id; budget_ids_next(&list, &id);) {
    bool awaits_definition = false;
    TRY(judge_named_budget(a, id, v, e));
    TRY(budget_awaits_definition(a->tx, x, id, &awaits_definition));
    if (awaits_definition) *v = undefined(a->tx, FF_blocking_reason_waiting_for_budget, id);
    if (!v->admitted) return FF_OK;
  }
  return open ? judge_flow_budgets(a, x->flow_id, &scan, v, e) : FF_OK;
}

/* ---- the quota ---- */

/* S-42 */
static void refuse(struct tx *tx, const struct quota_request *r, const struct quota_answer *a,
                   struct verdict *v) {
  char id[37];
  uuid_format(r->policy.quota_policy_id, id);
  *v = (struct verdict){.reason = FF_blocking_reason_waiting_for_quota,
                        .on = r->policy.quota_policy_id,
                        .until = a->free_at};
  if (a->word == QUOTA_RATE) {
    v->detail = arena_printf(tx_arena(tx), "quota %s: rate retry_after_ms=%llu", id,
                             (unsigned long long)a->retry_after_ms);
    return;
  }
  v->used = a->active;
  v->limit = r->limits.cap;
  v->detail = arena_printf(tx_arena(tx), "quota %s: concurrency %llu/%llu", id,
                           (unsigned long long)a->active, (unsigned long long)r->limits.cap);
}

static enum ff_rc ask(struct tx *tx, const struct execution *x, bool take, int64_t slot_check_at,
                      struct verdict *v) {
  struct quota_request r;
  struct quota_answer a;
  bool bound = false, awaits_definition = false;
  *v = (struct verdict){.admitted = true};
  TRY(quota_of(tx, x, &r, &bound));
  TRY(quota_awaits_definition(tx, x, &awaits_definition));
  if (awaits_definition)
    *v = undefined(tx, FF_blocking_reason_waiting_for_quota, x->quota_policy_id);
  if (!bound) return FF_OK;
  r.slot_check_at = slot_check_at;
  TRY(take ? quota_admit(tx, &r, &a) : quota_judge(tx, &r, &a));
  if (a.word == QUOTA_RATE || a.word == QUOTA_CONCURRENCY) refuse(tx, &r, &a, v);
  return FF_OK;
}

enum ff_rc admission_enter(struct admission *a, const struct execution *x, int64_t slot_check_at,
                           struct verdict *v) {
  if (x->requires_definitions)
    TRY(budgets_and_quota_adopt(a->tx, x->budget_ids, x->quota_policy_id));
  return ask(a->tx, x, true, slot_check_at, v);
}

enum ff_rc admission_ask_quota(struct tx *tx, const struct execution *x, struct verdict *v) {
  return ask(tx, x, false, 0, v);
}
