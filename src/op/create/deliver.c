/*
 * deliver_event: cancels, starts and wakes the next receivers of one event.
 *
 * The effects and the delivery's cursor change in the same commit. Each receiver therefore gets the
 * event exactly once, however many engines deliver it and whenever they crash.
 */
#include "base/lines.h"
#include "op/create/run_create.h"
#include "op/execution/tag_rows.h"
#include "op/publish/cancel_on.h"
#include "op/publish/listener.h"
#include "op/task/task.h"

enum { FORMAT_NOTICED_MS = 60000 }; /* engines don't all notice a raised format at once */

struct pass {
  struct tx *tx;
  const struct published_event *event;
  struct event_delivery *delivery;
  uint32_t budget; /* receivers that this commit can still handle */
  struct ff_error *error;
};

static void move_cursor(struct pass *p, int64_t position, uint16_t partition, struct uuid id) {
  p->delivery->after_position = position;
  p->delivery->after_partition = partition;
  p->delivery->after_id = id;
}

static void finish_stage(struct pass *p) {
  p->delivery->stage++;
  move_cursor(p, 0, 0, (struct uuid){{0}});
}

/* ---- cancel_on ---- */

static enum ff_rc cancel_run(struct pass *p, const struct subject_run *entry) {
  struct execution key = {.partition = entry->partition, .id = entry->execution_id};
  const struct execution *x = NULL;
  enum ff_rc rc = tx_get_execution(p->tx, &key, &x);
  if (!x) return rc == FF_UNREADABLE ? FF_OK : rc; /* a corrupt run must not block the others */
  return cancel_on_apply(p->tx, x, p->event);
}

/* Any change to a run indexes its subject. Scans omit the new entry, so a new pass has to follow. */
static enum ff_rc index_tagged_run(struct tx *tx, const struct tag_row *tag, bool *needs_pass) {
  struct execution key = {.partition = tag->partition, .id = tag->execution_id};
  const struct execution *x = NULL;
  enum ff_rc rc = tx_get_execution(tx, &key, &x);
  if (!x) return rc == FF_UNREADABLE ? FF_OK : rc;
  if (x->has_subject_run || x->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  (void)tx_edit_execution(tx, x);
  *needs_pass = true;
  return FF_OK;
}

/* A run from before the store's format had events has its subject only as a tag. Subscribing needs
 * that format, so runs that are newer than the subscription need not be read. */
static enum ff_rc index_tagged_runs(struct pass *p, bool *needs_pass) {
  struct event_delivery *d = p->delivery;
  struct event_subscription key = {.name = p->event->name};
  struct tag_row from = {.pair_mark = tag_mark(TEXT_LIT(FF_SUBJECT_TAG), p->event->subject),
                         .created_at = d->tagged_at,
                         .partition = d->tagged_partition,
                         .execution_id = d->tagged_id,
                         .position = INT32_MAX};
  const struct event_subscription *subscription = NULL;
  struct tx_scan scan;
  enum ff_rc worst = tx_get_event_subscription(p->tx, &key, &subscription);
  tx_note(tx_scan_open(p->tx, INDEX_tag_row_by_pair, &from, true, p->budget, &scan), &worst);
  TRY(worst);
  int64_t until = subscription ? subscription->cancels_since + FORMAT_NOTICED_MS : 0;
  for (uint32_t seen = 0; seen < p->budget; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct tag_row *tag = record;
    if (!tag || tag->created_at > until) return worst;
    d->tagged_at = tag->created_at;
    d->tagged_partition = tag->partition;
    d->tagged_id = tag->execution_id;
    tx_note(index_tagged_run(p->tx, tag, needs_pass), &worst);
  }
  *needs_pass = true;
  return worst;
}

static enum ff_rc cancel_runs(struct pass *p) {
  const struct event_delivery *d = p->delivery;
  struct subject_run from = {.topic = d->topic,
                             .position = d->after_position,
                             .partition = d->after_partition,
                             .execution_id = d->after_id};
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  bool has_cancelled = false;
  bool needs_pass = false;
  if (uuid_is_nil(d->after_id)) TRY(index_tagged_runs(p, &needs_pass));
  if (needs_pass) return FF_OK;
  TRY(tx_scan_open(p->tx, INDEX_subject_run_by_topic, &from, true, p->budget, &scan));
  for (const void *record = NULL; p->budget; p->budget--) {
    TRY(tx_scan_next(&scan, &record));
    const struct subject_run *entry = record;
    if (!entry || entry->position >= d->position) {
      finish_stage(p);
      break;
    }
    move_cursor(p, entry->position, entry->partition, entry->execution_id);
    if (!lines_contain(d->cancels, entry->task) || entry->requested_again >= d->position) continue;
    tx_note(cancel_run(p, entry), &worst);
    has_cancelled = true;
  }
  /* Scans omit the steps that this operation has changed, so the later stages need a new pass. */
  if (has_cancelled) p->budget = 0;
  return worst;
}

/* ---- on ---- */

static enum ff_rc start_run(struct pass *p, struct ff_str task) {
  struct tx *tx = p->tx;
  const struct published_event *event = p->event;
  struct ff_pair tags[] = {{TEXT_LIT("event"), event->name},
                           {TEXT_LIT(FF_SUBJECT_TAG), event->subject}};
  struct ff_create_execution_args args = {.size = sizeof args,
                                          .execution_kind = task,
                                          .input_payload = event->value,
                                          .payload_encoding = event->encoding,
                                          .tags = {tags, event->subject.len ? 2 : 1}};
  struct create_prep prep;
  TRY(run_prepare(ORIGIN_EVENT, &args, &prep, tx_arena(tx)));
  /* A submit without a key uses the same partition, which keeps ties in the order of creation. */
  struct exec_id id = {partition_of_lane(prep.lane, tx_config(tx)->flow_partitions),
                       tx_mint_uuid(tx)};
  if (tx_config(tx)->shard_count) id.partition = event->partition;
  struct new_run run = {.id = id, .args = &args, .prep = &prep, .event = event};
  struct execution *x;
  TRY(run_create(tx, &run, &x, p->error));
  return event_record_receipt(tx, event, EFFECT_STARTED, id, task);
}

static enum ff_rc start_runs(struct pass *p) {
  enum ff_rc worst = FF_OK;
  for (struct ff_str task; p->budget && lines_next(&p->delivery->starts, &task); p->budget--)
    tx_note(start_run(p, task), &worst);
  if (!p->delivery->starts.len) finish_stage(p);
  return worst;
}

/* ---- listen ---- */

static enum ff_rc wake_runs(struct pass *p) {
  const struct event_delivery *d = p->delivery;
  struct event_listener from = {.channel = p->event->channel,
                                .position = d->after_position,
                                .partition = d->after_partition,
                                .execution_id = d->after_id};
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  TRY(tx_scan_open(p->tx, INDEX_listener_open, &from, true, p->budget, &scan));
  for (const void *record = NULL; p->budget; p->budget--) {
    TRY(tx_scan_next(&scan, &record));
    const struct event_listener *listener = record;
    if (!listener || listener->position >= d->position) {
      finish_stage(p);
      break;
    }
    move_cursor(p, listener->position, listener->partition, listener->execution_id);
    tx_note(listener_deliver(p->tx, listener, p->event), &worst);
  }
  return worst;
}

/* ---- the operation ---- */

static struct event_delivery previous_key(const struct event_delivery *d) {
  return (struct event_delivery){
      .partition = d->partition, .topic = d->topic, .position = d->previous};
}

/* The ranges are not declared, because they must be read after the previous delivery has finished. */
static void declare(struct declare *d, const void *args, const void *prep) {
  const struct event_delivery *listed = ((const struct deliver_event_args *)args)->item.listed;
  struct event_delivery previous = previous_key(listed);
  struct published_event event = {.partition = listed->partition, .id = listed->event};
  (void)prep;
  declare_get(d, RECORD_KIND_event_delivery, listed);
  declare_get(d, RECORD_KIND_event_delivery, &previous);
  declare_get(d, RECORD_KIND_published_event, &event);
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct event_work_item *item = &((const struct deliver_event_args *)args)->item;
  struct event_delivery before = previous_key(item->listed);
  const struct event_delivery *stored = NULL;
  const struct event_delivery *previous = NULL;
  struct pass p = {.tx = tx, .budget = item->limit, .error = e};
  (void)prep, (void)result;
  TRY(tx_get_event_delivery(tx, item->listed, &stored));
  TRY(tx_get_event_delivery(tx, &before, &previous));
  if (!stored || previous) return FF_OK;
  TRY(event_find(tx, (struct exec_id){stored->partition, stored->event}, &p.event));
  if (!p.event) {
    tx_delete_event_delivery(tx, stored);
    return FF_OK;
  }
  struct event_delivery *d = p.delivery = tx_edit_event_delivery(tx, stored);
  if (d->stage == DELIVERY_CANCELS && !d->cancels.len) finish_stage(&p);
  if (d->stage == DELIVERY_CANCELS) TRY(cancel_runs(&p));
  if (d->stage == DELIVERY_STARTS && p.budget) TRY(start_runs(&p));
  if (d->stage == DELIVERY_WAKES && p.budget) TRY(wake_runs(&p));
  if (d->stage >= DELIVERY_DONE) tx_delete_event_delivery(tx, d);
  return FF_OK;
}

const struct op_code op_code_deliver_event = {0, NULL, declare, run};
