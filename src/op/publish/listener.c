/*
 * The functions of listener.h, and the step check_listener.
 */
#include "op/publish/listener.h"

#include "op/hooks.h"
#include "op/publish/subject.h"
#include "op/publish/wait_name.h"
#include "op/step/open_steps.h"

enum { RECHECK_MS = 1000, LISTENERS_EXPECTED = 4 };
/* A run needs its position until the events that it has taken are deleted, which is usually by then. */
#define IDLE_MS (EVENT_RETENTION_MS + 3600000)

/* ---- the record ---- */

/* The stored listener of a wait, or else a new one at the run's own position. */
static enum ff_rc load_listener(struct tx *tx, const struct execution *x, const struct step *wait,
                                struct event_listener *out) {
  struct awaited_event event = awaited_event_of(wait->signal);
  struct arena *arena = tx_arena(tx);
  const struct event_listener *stored = NULL;
  *out = (struct event_listener){.partition = x->partition,
                                 .execution_id = x->id,
                                 .channel = event_channel_id(arena, event.name, event.subject)};
  TRY(tx_get_event_listener(tx, out, &stored));
  if (stored) *out = *stored;
  else out->position = run_position_in(x, event_topic_id(arena, event.name, event.subject));
  return FF_OK;
}

static enum ff_rc edit_listener(struct tx *tx, const struct event_listener *loaded,
                                struct event_listener **out) {
  const struct event_listener *stored = NULL;
  TRY(tx_get_event_listener(tx, loaded, &stored));
  *out = stored ? tx_edit_event_listener(tx, stored) : tx_insert_event_listener(tx, loaded);
  if (!stored) (*out)->position = loaded->position;
  return FF_OK;
}

static enum ff_rc find_run(struct tx *tx, uint16_t partition, struct uuid id,
                           const struct execution **out) {
  return tx_get_execution(tx, &(struct execution){.partition = partition, .id = id}, out);
}

enum ff_rc listener_follow(struct tx *tx, const struct step *before, const struct step *after) {
  bool was_open = before && before->listens && before->wake_at;
  bool is_open = after && after->listens && after->wake_at;
  if (was_open == is_open) return FF_OK;
  const struct step *wait = is_open ? after : before;
  const struct execution *x = NULL;
  struct event_listener loaded;
  struct event_listener *listener = NULL;
  TRY(find_run(tx, wait->partition, wait->execution_id, &x));
  if (!x) return FF_OK;
  TRY(load_listener(tx, x, wait, &loaded));
  if (was_open && !loaded.open_waits) return FF_OK;
  TRY(edit_listener(tx, &loaded, &listener));
  if (is_open) {
    listener->open_waits++;
    listener->check_at = tx_now(tx);
  } else if (--listener->open_waits == 0) {
    listener->check_at = add_saturating(tx_now(tx), IDLE_MS);
    if (!listener->has_taken) tx_delete_event_listener(tx, listener);
  }
  return FF_OK;
}

enum ff_rc listeners_inherit(struct tx *tx, const struct execution *x, struct execution *next) {
  struct event_listener from = {.partition = x->partition, .execution_id = x->id};
  struct tx_scan scan;
  if (!x->has_listened) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_listener_by_execution, &from, false, LISTENERS_EXPECTED, &scan));
  for (const void *record = NULL;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct event_listener *old = record;
    if (!old) return FF_OK;
    if (old->position <= next->event_position) continue;
    struct event_listener key = {
        .partition = next->partition, .execution_id = next->id, .channel = old->channel};
    struct event_listener *copy = tx_insert_new_event_listener(tx, &key);
    copy->position = old->position;
    copy->check_at = add_saturating(tx_now(tx), IDLE_MS);
    copy->has_taken = next->has_listened = 1;
  }
}

enum ff_rc listeners_delete(struct tx *tx, const struct execution *x) {
  struct event_listener from = {.partition = x->partition, .execution_id = x->id};
  struct tx_scan scan;
  if (!x->has_listened) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_listener_by_execution, &from, false, LISTENERS_EXPECTED, &scan));
  for (const void *record = NULL;;) {
    TRY(tx_scan_next(&scan, &record));
    if (!record) return FF_OK;
    tx_delete_event_listener(tx, record);
  }
}

/* ---- taking events ---- */

static enum ff_rc find_next_event(struct tx *tx, struct uuid channel, int64_t after,
                                  const struct published_event **out) {
  struct tx_scan scan;
  const void *record = NULL;
  TRY(event_open_channel(tx, channel, after, &scan));
  TRY(tx_scan_next(&scan, &record));
  *out = record;
  return FF_OK;
}

/* A run must not take an event before the earlier events of the topic have had their effects. */
static enum ff_rc check_ready(struct tx *tx, const struct published_event *event, bool *is_ready) {
  const struct event_delivery *delivery = NULL;
  TRY(event_find_delivery(tx, event, &delivery));
  *is_ready = !delivery || delivery->stage == DELIVERY_WAKES;
  return FF_OK;
}

static enum ff_rc take_event(struct tx *tx, struct execution *x, struct step *wait,
                             const struct event_listener *loaded,
                             const struct published_event *event) {
  struct event_listener *listener = NULL;
  struct ff_id id;
  TRY(edit_listener(tx, loaded, &listener));
  listener->position = event->position;
  listener->has_taken = 1;
  if (!listener->open_waits) listener->check_at = add_saturating(tx_now(tx), IDLE_MS);
  x->last_event_partition = event->partition;
  x->last_event = event->id;
  exec_id_format_plain(event_id_of(event), &id);
  struct mail mail = {.seq = ++x->mail_seq,
                      .payload = event->value,
                      .encoding = event->encoding,
                      .sender = arena_text(tx_arena(tx), ff_text(id.text))};
  execution_wake_for_step(tx, x);
  TRY(step_take(tx, x, wait, &mail));
  return event_record_receipt(tx, event, EFFECT_WOKEN, execution_id_of(x), x->execution_kind);
}

enum ff_rc listener_take_ready(struct tx *tx, struct execution *x, struct step *wait) {
  struct event_listener listener;
  const struct published_event *event = NULL;
  bool is_ready = false;
  TRY(load_listener(tx, x, wait, &listener));
  if (listener.open_waits) return FF_OK; /* older waits come first */
  TRY(find_next_event(tx, listener.channel, listener.position, &event));
  if (event) TRY(check_ready(tx, event, &is_ready));
  return is_ready ? take_event(tx, x, wait, &listener, event) : FF_OK;
}

enum ff_rc listener_take_at_timeout(struct tx *tx, struct execution *x, struct step *wait) {
  struct event_listener listener;
  const struct published_event *event = NULL;
  TRY(load_listener(tx, x, wait, &listener));
  TRY(find_next_event(tx, listener.channel, listener.position, &event));
  if (!event || event->published_at > wait->due_at) return FF_OK;
  return take_event(tx, x, wait, &listener, event);
}

/* Completes the run's oldest open wait for the event, unless the run has already taken it. */
static enum ff_rc offer_event(struct tx *tx, const struct event_listener *listener,
                              const struct published_event *event) {
  struct awaited_event awaited = {event->name, event->subject};
  const struct execution *x = NULL;
  const struct step *wait = NULL;
  enum ff_rc rc = find_run(tx, listener->partition, listener->execution_id, &x);
  if (!x) return rc == FF_UNREADABLE ? FF_OK : rc; /* a corrupt run must not block the others */
  TRY(steps_fire_due_timers(tx, &x));
  TRY(tx_get_event_listener(tx, listener, &listener));
  if (listener->position >= event->position) return FF_OK;
  TRY(step_find_listener(tx, x, awaited_event_signal(tx_arena(tx), awaited), &wait));
  if (!wait) return FF_OK;
  return take_event(tx, tx_edit_execution(tx, x), tx_edit_step(tx, wait), listener, event);
}

/* Offers one event for each open wait. Events up to `ready_through` are known to be ready.
 * *is_blocked: the next event is not ready yet. */
static enum ff_rc catch_up(struct tx *tx, const struct event_listener *listener,
                           int64_t ready_through, bool *is_blocked) {
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  TRY(event_open_channel(tx, listener->channel, listener->position, &scan));
  for (uint32_t i = 0; i < listener->open_waits && !*is_blocked; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct published_event *event = record;
    bool is_ready = true;
    if (!event) break;
    if (event->position > ready_through) tx_note(check_ready(tx, event, &is_ready), &worst);
    if (is_ready) tx_note(offer_event(tx, listener, event), &worst);
    *is_blocked = !is_ready;
  }
  return worst;
}

enum ff_rc listener_deliver(struct tx *tx, const struct event_listener *listener,
                            const struct published_event *event) {
  bool is_blocked = false;
  /* A listener that has been checked has missed no earlier event. */
  if (!listener->check_at) return offer_event(tx, listener, event);
  return catch_up(tx, listener, event->position, &is_blocked);
}

/* ---- check_listener ---- */

static enum ff_rc expire_idle(struct tx *tx, const struct event_listener *listener) {
  const struct published_event *oldest = NULL;
  TRY(find_next_event(tx, listener->channel, 0, &oldest));
  if (!oldest || oldest->position > listener->position) tx_delete_event_listener(tx, listener);
  else tx_edit_event_listener(tx, listener)->check_at = add_saturating(tx_now(tx), IDLE_MS);
  return FF_OK;
}

static void declare(struct declare *d, const void *args, const void *prep) {
  const struct check_listener_args *a = args;
  (void)prep;
  declare_get(d, RECORD_KIND_event_listener, a->item.listed);
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct event_listener *listed = ((const struct check_listener_args *)args)->item.listed;
  const struct event_listener *listener = NULL;
  bool is_blocked = false;
  (void)prep, (void)result, (void)e;
  TRY(tx_get_event_listener(tx, listed, &listener));
  /* Only the version that was listed is known to have been committed before this batch began. */
  if (!listener || listener->head.version != listed->head.version ||
      listener->check_at != listed->check_at)
    return FF_OK;
  if (!listener->open_waits) return expire_idle(tx, listener);
  TRY(catch_up(tx, listener, 0, &is_blocked));
  tx_edit_event_listener(tx, listener)->check_at =
      is_blocked ? add_saturating(tx_now(tx), RECHECK_MS) : 0;
  return FF_OK;
}

const struct op_code op_code_check_listener = {0, NULL, declare, run};
