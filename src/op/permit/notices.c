/*
 * Budgets on a sharded store: see notices.h.
 *
 * Both sides keep the notice of a budget for as long as the budget is exhausted, so that an audit finds it.
 */
#include "op/permit/notices.h"

#include "op/budget/budget.h"
#include "op/flow/cancel.h"
#include "op/limit/admission.h"
#include "op/limit/limit.h"
#include "op/permit/notice_state.h"

/* ---- names: PREFIX BUDGET/SUBJECT/PARTITION ---- */

enum {
  UUID_CHARS = 36,
  BUDGET_AT = 8,
  SUBJECT_AT = BUDGET_AT + UUID_CHARS + 1,
  PARTITION_AT = SUBJECT_AT + UUID_CHARS + 1
};
static const char prefixes[NOTICE_KINDS][BUDGET_AT + 1] = {"#budget/", "#ledger/", "#breach/",
                                                           "#cancel/"};

static struct ff_str format_name(struct arena *arena, struct notice n) {
  char budget[UUID_CHARS + 1], subject[UUID_CHARS + 1];
  uuid_format(n.budget_id, budget);
  uuid_format(n.subject.uuid, subject);
  return arena_printf(arena, "%s%s/%s/%u", prefixes[n.kind], budget, subject, n.subject.partition);
}

/* The kind is NOTICE_KINDS if the name is not that of a notice. */
static struct notice parse_name(struct ff_str name) {
  struct notice n = {.kind = name.len > PARTITION_AT ? NOTICE_BUDGET : NOTICE_KINDS};
  while (n.kind < NOTICE_KINDS && memcmp(name.ptr, prefixes[n.kind], BUDGET_AT) != 0) n.kind++;
  if (n.kind == NOTICE_KINDS ||
      !uuid_parse(text_of(name.ptr + BUDGET_AT, UUID_CHARS), &n.budget_id) ||
      !uuid_parse(text_of(name.ptr + SUBJECT_AT, UUID_CHARS), &n.subject.uuid))
    return (struct notice){.kind = NOTICE_KINDS};
  for (size_t at = PARTITION_AT; at < name.len; at++)
    n.subject.partition = (uint16_t)(n.subject.partition * 10 + (name.ptr[at] - '0'));
  return n;
}

bool is_notice_name(struct ff_str name) { return parse_name(name).kind != NOTICE_KINDS; }

static bool is_exhausted(struct tx *tx, const struct budget *b) {
  struct budget_dimensions d;
  return b && budget_decode(b, tx_arena(tx), &d, NULL) == FF_OK && budget_stops(b, &d);
}

/* One corrupt record must not fail the exchange, and with it all limits of the shard. */
static enum ff_rc ignore_unreadable(enum ff_rc rc) { return rc == FF_UNREADABLE ? FF_OK : rc; }

/* ---- at home ---- */

enum ff_rc notice_post(struct tx *tx, struct notice n) {
  uint32_t shards = tx_config(tx)->shard_count;
  uint32_t recipients =
      n.kind == NOTICE_BUDGET ? (1u << shards) - 1 : 1u << n.subject.partition % shards;
  struct notice_state state;
  TRY(notice_state_load(tx, format_name(tx_arena(tx), n), &state));
  state.delivery = (struct notice_delivery){.pending = recipients};
  notice_state_due_by(&state, tx_now(tx));
  notice_state_save(tx, &state);
  return FF_OK;
}

enum ff_rc notice_follow_budget(struct tx *tx, const struct budget *before,
                                const struct budget *after) {
  const struct budget *exhausted = is_exhausted(tx, before) ? before : after;
  if (!is_exhausted(tx, exhausted)) return FF_OK;
  return notice_post(tx, (struct notice){.kind = NOTICE_BUDGET, .budget_id = exhausted->budget_id});
}

static enum ff_rc delete_ledger(struct tx *tx, struct notice n) {
  struct budget_ledger key = {.partition = budget_key(tx_config(tx), n.budget_id).partition,
                              .budget_id = n.budget_id,
                              .execution_partition = n.subject.partition,
                              .execution_id = n.subject.uuid};
  const struct budget_ledger *ledger = NULL;
  TRY(ignore_unreadable(tx_get_budget_ledger(tx, &key, &ledger)));
  if (ledger) tx_delete_budget_ledger(tx, ledger);
  return FF_OK;
}

/* BU-83: cancels the flow of the run that reported, or else the flow that is the budget's scope. */
static enum ff_rc post_cancel(struct tx *tx, struct notice n, const struct budget *b,
                              struct uuid flow_of_run) {
  n.kind = NOTICE_CANCEL;
  n.subject.uuid = flow_of_run;
  if (!uuid_is_nil(flow_of_run)) return notice_post(tx, n);
  if (!b || !text_equal_c(b->scope_type, "flow") || !uuid_parse(b->scope_id, &n.subject.uuid))
    return FF_OK;
  n.subject.partition = partition_of_uuid(n.subject.uuid, tx_config(tx)->flow_partitions);
  return notice_post(tx, n);
}

enum ff_rc notice_reply(struct tx *tx, const struct permit_message *report,
                        struct permit_item *item) {
  struct notice n = parse_name(item->name);
  struct budget key = budget_key(tx_config(tx), n.budget_id);
  const struct budget *b = NULL;
  struct notice_state state;
  struct notice_delivery *d = &state.delivery;
  TRY(ignore_unreadable(tx_get_budget(tx, &key, &b)));
  TRY(notice_state_load(tx, item->name, &state));
  int64_t recipient = INT64_C(1) << report->shard, *sent_in = &d->sent_in[report->shard];
  if (d->pending & recipient) {
    if (n.kind == NOTICE_LEDGER && !item->run_exists) TRY(delete_ledger(tx, n));
    if (n.kind == NOTICE_BREACH) TRY(post_cancel(tx, n, b, item->flow_id));
    if (!*sent_in) *sent_in = report->sequence;
    bool is_question = n.kind == NOTICE_LEDGER || n.kind == NOTICE_BREACH;
    if (is_question || item->acknowledged >= *sent_in) d->pending &= ~recipient;
  }
  if (n.kind == NOTICE_BUDGET && is_exhausted(tx, b)) item->budget = b;
  item->has_loan = (d->pending & recipient) != 0;
  if (!d->pending) state.next_due_at = 0;
  if (d->pending || item->budget) notice_state_save(tx, &state);
  else notice_state_delete(tx, &state);
  return FF_OK;
}

enum ff_rc notice_review(struct tx *tx, bool resends, struct permit_item *item) {
  struct notice_state state;
  struct notice_delivery *d = &state.delivery;
  if (resends) TRY(notice_post(tx, parse_name(item->name)));
  TRY(notice_state_load(tx, item->name, &state));
  item->prompt_mask = (uint32_t)d->pending;
  state.next_due_at = d->pending ? tx_now(tx) + PROMPT_AGAIN_MS : 0;
  notice_state_save(tx, &state);
  return FF_OK;
}

/* ---- on a shard ---- */

enum ff_rc notice_prompt(struct tx *tx, struct ff_str name) {
  struct notice_state state;
  TRY(notice_state_load(tx, name, &state));
  notice_state_due_by(&state, tx_now(tx));
  notice_state_save(tx, &state);
  return FF_OK;
}

enum ff_rc notice_report(struct tx *tx, struct ff_str name, int64_t retry_at,
                         struct permit_message *report) {
  struct notice n = parse_name(name);
  struct notice_state state;
  TRY(notice_state_load(tx, name, &state));
  struct permit_item item = {.name = state.name, .acknowledged = state.acknowledged};
  state.next_due_at = retry_at;
  notice_state_save(tx, &state);
  if (n.kind == NOTICE_LEDGER || n.kind == NOTICE_BREACH) {
    struct execution key = {.partition = n.subject.partition, .id = n.subject.uuid};
    const struct execution *x = NULL;
    enum ff_rc rc = tx_get_execution(tx, &key, &x);
    TRY(ignore_unreadable(rc));
    item.run_exists = x || rc == FF_UNREADABLE;
    if (x) item.flow_id = x->flow_id;
  }
  report->items[report->count++] = item;
  return FF_OK;
}

static enum ff_rc enable_flow_budgets(struct tx *tx) {
  struct setting key = {.name = TEXT_LIT(ADMISSION_FLOW_SETTING)};
  const struct setting *stored = NULL;
  TRY(tx_get_setting(tx, &key, &stored));
  if (!stored) tx_insert_setting(tx, &key)->value = TEXT_LIT("1");
  return FF_OK;
}

/* A copy that is no longer exhausted becomes a deleted budget, which unblocks its runs and is then removed. */
static enum ff_rc copy_budget(struct tx *tx, struct uuid id, const struct budget *exhausted) {
  struct budget key = budget_key(tx_config(tx), id);
  const struct budget *stored = NULL;
  TRY(tx_get_budget(tx, &key, &stored));
  if (!exhausted && (!stored || !stored->created_at)) return FF_OK;
  struct budget *copy = stored ? tx_edit_budget(tx, stored) : tx_insert_budget(tx, &key);
  struct record_head head = copy->head;
  *copy = exhausted ? *exhausted : key;
  copy->head = head;
  copy->unblock_at = exhausted ? 0 : tx_now(tx);
  if (!exhausted) copy->next_reset_at = tx_now(tx) + LIMIT_KEPT_IDLE_MS;
  budget_schedule(copy);
  return text_equal_c(copy->scope_type, "flow") ? enable_flow_budgets(tx) : FF_OK;
}

static enum ff_rc cancel_flow(struct tx *tx, struct notice n) {
  struct flow_id flow = {.partition = n.subject.partition, .uuid = n.subject.uuid};
  char id[UUID_CHARS + 1];
  uuid_format(n.budget_id, id);
  return flow_cancel_begin(tx, flow, arena_printf(tx_arena(tx), "budget %s: hard limit", id));
}

enum ff_rc notice_accept(struct tx *tx, const struct permit_item *reply, int64_t sequence) {
  struct notice n = parse_name(reply->name);
  struct notice_state state;
  TRY(notice_state_load(tx, reply->name, &state));
  if (n.kind == NOTICE_BUDGET) TRY(ignore_unreadable(copy_budget(tx, n.budget_id, reply->budget)));
  if (n.kind == NOTICE_CANCEL && reply->has_loan) TRY(ignore_unreadable(cancel_flow(tx, n)));
  bool reports_again = reply->has_loan || state.next_due_at <= tx_now(tx);
  state.next_due_at = reports_again ? tx_now(tx) : 0;
  state.acknowledged = sequence;
  if (reports_again || reply->budget) notice_state_save(tx, &state);
  else notice_state_delete(tx, &state);
  return FF_OK;
}
