/*
 * Home's steps in the permit protocol: lend_permits answers a report, and review_loans handles the limits that are due.
 *
 * An *audit* rebuilds the loans in a new or restored store, and after either side has lost commits. First every shard
 * reports all its limits, and home lends nothing. Then home asks for a report on each loan, which removes the loans
 * that no shard remembers.
 */
#include "op/tx/contention.h"
#include "op/limit/permit.h"
#include "op/limit/undefined.h"
#include "op/op.h"
#include "op/permit/loans.h"
#include "op/permit/notices.h"
#include "op/permit/pages.h"

enum {
  AUDIT_WAIT_MS = 10000
}; /* without progress; an unreachable shard must not stop the others */

/* The record's settled_to is the cursor of the second phase. */
struct audit {
  int64_t id;
  int64_t pending; /* the shards that have yet to report all their limits */
  int64_t wait_until;
  int64_t checks_loans; /* the second phase is not finished */
};

static enum ff_rc load_audit(struct tx *tx, const struct named_limit **row, struct audit *audit) {
  TRY(tx_get_named_limit(tx, &(struct named_limit){.name = TEXT_LIT(PERMIT_AUDIT)}, row));
  permit_state_decode(*row, audit, sizeof *audit);
  return FF_OK;
}

static bool may_lend(const struct tx *tx, const struct audit *audit) {
  return !audit->pending || audit->wait_until <= tx_now(tx);
}

static enum ff_rc store_audit(struct tx *tx, const struct audit *audit, struct ff_str cursor) {
  struct named_limit *row = NULL;
  TRY(permit_edit_limit(tx, TEXT_LIT(PERMIT_AUDIT), &row));
  permit_state_encode(tx, row, audit, sizeof *audit);
  row->settled_to = cursor;
  row->next_due_at = audit->pending ? tx_now(tx) + PROMPT_AGAIN_MS : 0;
  if (audit->checks_loans && may_lend(tx, audit)) row->next_due_at = tx_now(tx);
  return FF_OK;
}

/* ---- lend_permits ---- */

static struct ff_str channel_name(struct arena *arena, uint32_t shard) {
  return arena_printf(arena, PERMIT_CHANNEL "/%u", shard);
}

static void lend_declare(struct declare *d, const void *args, const void *prep) {
  const struct permit_message *report = args;
  struct named_limit channel = {.name = channel_name(declare_arena(d), report->shard)};
  (void)prep;
  declare_get(d, RECORD_KIND_named_limit, &channel);
  declare_get(d, RECORD_KIND_named_limit, &(struct named_limit){.name = TEXT_LIT(PERMIT_AUDIT)});
  for (uint32_t i = 0; i < report->count; i++) permit_declare_item(d, report->items[i].name);
}

static enum ff_rc update_audit(struct tx *tx, bool lost_commits, struct audit *audit,
                               struct permit_message *m) {
  uint32_t reporter = 1u << m->shard;
  if (lost_commits || !audit->id) {
    audit->id = (int64_t)(tx_random(tx) >> 2) + 1;
    audit->pending = (1u << tx_config(tx)->shard_count) - 1;
    m->audit_mask = (uint32_t)audit->pending & ~reporter;
  }
  if (!(audit->pending & reporter)) return FF_OK;
  if (m->audit == audit->id && !m->audit_cursor.len) audit->pending &= ~(int64_t)reporter;
  audit->wait_until = tx_now(tx) + AUDIT_WAIT_MS;
  audit->checks_loans = true;
  return store_audit(tx, audit, (struct ff_str){NULL, 0});
}

static enum ff_rc lend_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct permit_message *report = args;
  struct permit_message *reply = result;
  const struct named_limit *audit_row = NULL;
  struct named_limit *channel = NULL;
  struct audit audit;
  int64_t seen;
  enum ff_rc worst = FF_OK;
  (void)prep, (void)e;
  TRY(load_audit(tx, &audit_row, &audit));
  TRY(permit_edit_limit(tx, channel_name(tx_arena(tx), report->shard), &channel));
  permit_state_decode(channel, &seen, sizeof seen);
  if (report->sequence <= seen) {
    *reply = (struct permit_message){.sequence = report->sequence, .superseded_by = seen};
    return FF_OK;
  }
  permit_state_encode(tx, channel, &report->sequence, sizeof report->sequence);
  *reply = *report;
  bool lost_commits = seen != report->accepted && seen < report->first_unanswered;
  TRY(update_audit(tx, lost_commits, &audit, reply));
  reply->audit = audit.id;
  reply->items = ARENA_ARRAY(tx_arena(tx), struct permit_item, report->count + 1);
  for (uint32_t i = 0; i < report->count; i++) {
    struct permit_item *item = &reply->items[i];
    *item = report->items[i];
    tx_note(limit_adopt_during_grace(tx, item->name), &worst);
    if (is_notice_name(item->name)) tx_note(notice_reply(tx, report, item), &worst);
    else tx_note(loans_apply_report(tx, report->shard, may_lend(tx, &audit), item), &worst);
  }
  return worst;
}

const struct op_code op_code_lend_permits = {0, NULL, lend_declare, lend_run};

/* ---- review_loans ---- */

static bool is_protocol_record(struct ff_str name) {
  return text_equal_c(name, PERMIT_AUDIT) || text_starts_with(name, PERMIT_CHANNEL "/");
}

static enum ff_rc review_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  struct permit_message *prompts = result;
  struct permit_page page = {.count = 0};
  const struct named_limit *row = NULL;
  struct audit audit = {0};
  (void)args, (void)prep, (void)e;
  enum ff_rc worst = load_audit(tx, &row, &audit);
  TRY(permit_page_add_due(tx, &page, &prompts->next_due_at));
  TRY(worst);
  bool lends = may_lend(tx, &audit), checks_loans = lends && audit.checks_loans;
  if (row && row->next_due_at && row->next_due_at <= tx_now(tx)) {
    struct ff_str cursor = row->settled_to;
    if (checks_loans) TRY(permit_page_add_next(tx, &page, &cursor));
    if (checks_loans) audit.checks_loans = cursor.len > 0;
    prompts->audit_mask = (uint32_t)audit.pending;
    TRY(store_audit(tx, &audit, cursor));
  }
  prompts->items = ARENA_ARRAY(tx_arena(tx), struct permit_item, page.count + 1);
  for (uint32_t i = 0; i < page.count; i++) {
    if (is_protocol_record(page.names[i])) continue;
    struct permit_item *item = &prompts->items[prompts->count++];
    *item = (struct permit_item){.name = page.names[i]};
    if (is_notice_name(item->name)) tx_note(notice_review(tx, checks_loans, item), &worst);
    else tx_note(loans_review(tx, lends, checks_loans, item), &worst);
  }
  return worst;
}

const struct op_code op_code_review_loans = {0, NULL, NULL, review_run};
