/*
 * A shard's steps in the permit protocol. An exchange begins with report_permits and ends with accept_permits.
 *
 * The shard accepts only the reply to its latest report, and only once. A newer report states what the shard holds
 * without the earlier grant, so home takes that grant back.
 */
#include "op/limit/holding.h"
#include "op/limit/permit.h"
#include "op/op.h"
#include "op/permit/notices.h"
#include "op/permit/pages.h"

enum { EXCHANGE_MS = 1000, BACKOFF_DOUBLINGS = 3, SEQUENCES_PER_MS = 1000 };

/* The record's settled_to is the cursor of the audit. */
struct channel {
  int64_t sequence, accepted;
  int64_t home_sequence; /* a number that home has seen although this shard has lost it */
  int64_t busy_until;    /* other engines leave the exchange this much time */
  int64_t unanswered;    /* consecutive reports without a reply */
  int64_t audit, auditing;
  int64_t first_unanswered;
};

static enum ff_rc load_channel(struct tx *tx, const struct named_limit **row, struct channel *c) {
  TRY(tx_get_named_limit(tx, &(struct named_limit){.name = TEXT_LIT(PERMIT_CHANNEL)}, row));
  permit_state_decode(*row, c, sizeof *c);
  return FF_OK;
}

static void declare_channel(struct declare *d) {
  declare_get(d, RECORD_KIND_named_limit, &(struct named_limit){.name = TEXT_LIT(PERMIT_CHANNEL)});
}

/* ---- report_permits ---- */

static void report_declare(struct declare *d, const void *args, const void *prep) {
  const struct report_permits_args *a = args;
  (void)prep;
  declare_channel(d);
  permit_declare_due(d);
  for (size_t i = 0; i < a->prompted.count; i++) permit_declare_item(d, a->prompted.items[i]);
}

static enum ff_rc prompt_limit(struct tx *tx, struct ff_str name) {
  return is_notice_name(name) ? notice_prompt(tx, name) : holding_prompt(tx, name);
}

static enum ff_rc report_limit(struct tx *tx, struct ff_str name, const struct channel *c,
                               struct permit_message *report) {
  if (text_equal_c(name, PERMIT_CHANNEL)) return FF_OK;
  if (is_notice_name(name)) return notice_report(tx, name, c->busy_until, report);
  return holding_report(tx, name, c->auditing, c->busy_until, report);
}

static enum ff_rc report_limits(struct tx *tx, const struct permit_page *page,
                                struct ff_strs prompted, const struct channel *c,
                                struct permit_message *report) {
  enum ff_rc worst = FF_OK;
  report->items = ARENA_ARRAY(tx_arena(tx), struct permit_item, page->count + prompted.count + 1);
  for (uint32_t i = 0; i < page->count; i++)
    tx_note(report_limit(tx, page->names[i], c, report), &worst);
  for (size_t i = 0; i < prompted.count; i++)
    if (!permit_page_has(page, prompted.items[i]))
      tx_note(report_limit(tx, prompted.items[i], c, report), &worst);
  return worst;
}

/* Sequence numbers follow the clock, so that a shard that has lost commits doesn't use a number again. */
static enum ff_rc begin_exchange(struct tx *tx, struct channel *c, struct permit_message *report) {
  struct named_limit *row = NULL;
  TRY(permit_edit_limit(tx, TEXT_LIT(PERMIT_CHANNEL), &row));
  report->shard = tx_config(tx)->shard_index;
  report->accepted = c->accepted;
  report->audit = c->audit;
  if (c->sequence < c->home_sequence) c->sequence = c->home_sequence;
  if (c->sequence < tx_now(tx) * SEQUENCES_PER_MS) c->sequence = tx_now(tx) * SEQUENCES_PER_MS;
  report->sequence = ++c->sequence;
  if (!c->unanswered) c->first_unanswered = c->sequence;
  report->first_unanswered = c->first_unanswered;
  c->unanswered += c->unanswered < BACKOFF_DOUBLINGS;
  row->next_due_at = c->busy_until;
  permit_state_encode(tx, row, c, sizeof *c);
  return FF_OK;
}

static enum ff_rc report_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct report_permits_args *a = args;
  struct permit_message *report = result;
  struct permit_page page = {.count = 0};
  const struct named_limit *row = NULL;
  struct channel c;
  enum ff_rc worst = FF_OK;
  (void)prep, (void)e;
  TRY(load_channel(tx, &row, &c));
  report->busy = c.busy_until > tx_now(tx);
  report->next_due_at = c.busy_until;
  if (!report->busy) TRY(permit_page_add_due(tx, &page, &report->next_due_at));
  if (!report->busy && c.auditing) {
    report->audit_cursor = row->settled_to;
    TRY(permit_page_add_next(tx, &page, &report->audit_cursor));
  }
  for (size_t i = 0; i < a->prompted.count; i++)
    tx_note(prompt_limit(tx, a->prompted.items[i]), &worst);
  if (report->busy || worst != FF_OK) return worst;
  c.busy_until = tx_now(tx) + ((int64_t)EXCHANGE_MS << c.unanswered);
  TRY(report_limits(tx, &page, a->prompted, &c, report));
  bool heartbeat = a->heartbeat && row;
  bool sends = report->count || a->for_audit || heartbeat || (row && row->next_due_at);
  return sends ? begin_exchange(tx, &c, report) : FF_OK;
}

const struct op_code op_code_report_permits = {0, NULL, report_declare, report_run};

/* ---- accept_permits ---- */

static void accept_declare(struct declare *d, const void *args, const void *prep) {
  const struct permit_message *reply = args;
  (void)prep;
  declare_channel(d);
  for (uint32_t i = 0; i < reply->count; i++) permit_declare_item(d, reply->items[i].name);
}

static void advance_audit(struct tx *tx, struct named_limit *row, struct channel *c,
                          const struct permit_message *reply) {
  bool continues = reply->audit == c->audit && reply->audit_cursor.len;
  row->settled_to =
      continues ? arena_text(tx_arena(tx), reply->audit_cursor) : (struct ff_str){NULL, 0};
  c->auditing = continues || reply->audit != c->audit;
  c->audit = reply->audit;
}

static enum ff_rc accept_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct permit_message *reply = args;
  const struct named_limit *read = NULL;
  struct channel c;
  enum ff_rc worst = FF_OK;
  (void)prep, (void)result, (void)e;
  TRY(load_channel(tx, &read, &c));
  if (reply->sequence != c.sequence || reply->sequence == c.accepted) return FF_OK;
  struct named_limit *row = tx_edit_named_limit(tx, read);
  c.home_sequence = reply->superseded_by;
  c.busy_until = c.unanswered = 0;
  if (!reply->superseded_by) {
    c.accepted = reply->sequence;
    advance_audit(tx, row, &c, reply);
  }
  row->next_due_at = c.auditing || reply->superseded_by ? tx_now(tx) : 0;
  permit_state_encode(tx, row, &c, sizeof c);
  for (uint32_t i = 0; i < reply->count; i++) {
    const struct permit_item *item = &reply->items[i];
    if (is_notice_name(item->name)) tx_note(notice_accept(tx, item, reply->sequence), &worst);
    else tx_note(holding_accept(tx, item, reply->sequence), &worst);
  }
  return worst;
}

const struct op_code op_code_accept_permits = {0, NULL, accept_declare, accept_run};

/* ---- end_reservations ---- */

static enum ff_rc end_run(struct tx *tx, const void *args, const void *prep, void *result,
                          struct ff_error *e) {
  (void)args, (void)prep, (void)result, (void)e;
  return holdings_end_reservations(tx);
}

const struct op_code op_code_end_reservations = {0, NULL, NULL, end_run};
