/*
 * Cancelling one run for an event: see cancel_on.h.
 */
#include "op/publish/cancel_on.h"

#include "base/lines.h"
#include "op/execution/task_and_queue.h"
#include "op/publish/subject.h"
#include "op/publish/subscriptions.h"
#include "op/step/dismissal.h"
#include "op/step/phase.h"
#include "op/task/task.h"

/* A request would invoke a retrying job, so the event would cause the effect that it should prevent. */
static enum ff_rc cancel_for_event(struct tx *tx, const struct execution *x, struct ff_str name) {
  if (run_has_nothing_to_undo(x))
    return execution_cancel(tx, x, name, TEXT_LIT("event"), FF_revoked_by_operator);
  return execution_ask_to_cancel(tx, x, name, TEXT_LIT("event"), FF_revoked_by_operator);
}

/* An event reaches a run twice if a later call has applied the event before its delivery. */
static enum ff_rc warn_if_ignored(struct tx *tx, const struct execution *x,
                                  const struct published_event *event) {
  struct event_receipt key = {.partition = event->partition,
                              .event = event->id,
                              .effect = EFFECT_CANCELLED,
                              .run_partition = x->partition,
                              .run_id = x->id};
  const struct event_receipt *applied = NULL;
  TRY(tx_get_event_receipt(tx, &key, &applied));
  return applied ? FF_OK : cancel_request_warn_if_ignored(tx, x);
}

enum ff_rc cancel_on_apply(struct tx *tx, const struct execution *x,
                           const struct published_event *event) {
  const struct registered_task *task = NULL;
  if (run_has_failed(x)) return dismissal_mark_cancelled(tx, x);
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  enum ff_rc worst = task_find(tx, x->execution_kind, &task);
  if (lines_contain(subscribed_events(tx, task, "on"), event->name))
    tx_edit_execution(tx, x)->replaced = 1;
  if (x->cancel_asked.len) return worst == FF_OK ? warn_if_ignored(tx, x, event) : worst;
  dismissal_mark(tx, x, FF_dismissal_cancelled);
  tx_edit_execution(tx, x)->timers_held_until = 0;
  tx_note(event_record_receipt(tx, event, EFFECT_CANCELLED, execution_id_of(x), x->execution_kind),
          &worst);
  tx_note(cancel_for_event(tx, x, event->name), &worst);
  return worst;
}

/* ---- finding the event ---- */

struct search {
  struct tx *tx;
  const struct execution *x;
  bool includes_delivered;
  int64_t after; /* the position to search from, or 0 for the run's own */
  struct ff_str subject, names;
  struct cancelling_events found;
};

static enum ff_rc begin_search(struct search *s) {
  struct arena *arena = tx_arena(s->tx);
  const struct registered_task *task = NULL;
  s->subject = subject_of_run(arena, s->x);
  if (!s->subject.len || s->x->cancel_asked.len) return FF_OK;
  TRY(task_find(s->tx, s->x->execution_kind, &task));
  s->names = subscribed_events(s->tx, task, "cancel_on");
  if (s->names.len) s->found.topic = event_topic_id(arena, TEXT_LIT(""), s->subject);
  return FF_OK;
}

static enum ff_rc will_cancel(const struct search *s, const struct published_event *event,
                              bool *cancels) {
  struct subject_run key = {.partition = s->x->partition, .execution_id = s->x->id};
  const struct subject_run *entry = NULL;
  const struct event_delivery *delivery = NULL;
  TRY(event_find_delivery(s->tx, event, &delivery));
  TRY(tx_get_subject_run(s->tx, &key, &entry));
  if (delivery && delivery->stage == DELIVERY_CANCELS) {
    *cancels = lines_contain(delivery->cancels, s->x->execution_kind) &&
               (!entry || entry->requested_again < event->position);
    return FF_OK;
  }
  /* Another engine may have finished the run since it was read. Cancelling it again makes this
   * operation conflict and start over. */
  *cancels = s->x->has_subject_run && !entry;
  return FF_OK;
}

/* An unfinished run has delivered events only if it was retried, or if its task subscribed later. */
static enum ff_rc search_channel(struct search *s, struct ff_str name) {
  struct uuid channel = event_channel_id(tx_arena(s->tx), name, s->subject);
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  int64_t after = s->after ? s->after : run_position_in(s->x, s->found.topic);
  TRY(event_open_channel(s->tx, channel, after, &scan));
  for (const void *record = NULL;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct published_event *event = record;
    bool cancels = s->includes_delivered;
    if (!event || (s->found.first && s->found.first->position < event->position)) return worst;
    if (!cancels) tx_note(will_cancel(s, event, &cancels), &worst);
    if (cancels) {
      s->found.first = event;
      return worst;
    }
  }
}

static enum ff_rc search_channels(struct search *s) {
  enum ff_rc worst = FF_OK;
  for (struct ff_str rest = s->names, name; lines_next(&rest, &name);)
    tx_note(search_channel(s, name), &worst);
  return worst;
}

enum ff_rc cancel_on_find_pending(struct tx *tx, const struct execution *x,
                                  struct cancelling_events *out) {
  struct search s = {.tx = tx, .x = x};
  TRY(begin_search(&s));
  TRY(search_channels(&s));
  *out = s.found;
  return FF_OK;
}

/* An earlier event of the subject that is still being delivered may have to wake the run first. */
static enum ff_rc find_previous_delivery(struct tx *tx, const struct published_event *event,
                                         const struct event_delivery **out) {
  TRY(event_find_delivery(tx, event, out));
  if (!*out) return FF_OK;
  struct event_delivery key = {
      .partition = event->partition, .topic = event->topic, .position = (*out)->previous};
  return tx_get_event_delivery(tx, &key, out);
}

enum ff_rc cancel_on_apply_pending(struct tx *tx, const struct execution **x) {
  struct cancelling_events events = {0};
  const struct event_delivery *previous = NULL;
  enum ff_rc rc = cancel_on_find_pending(tx, *x, &events);
  if (!events.first) return rc == FF_UNREADABLE ? FF_OK : rc;
  if ((*x)->has_listened) TRY(find_previous_delivery(tx, events.first, &previous));
  if (previous) return FF_OK;
  TRY(cancel_on_apply(tx, *x, events.first));
  return tx_get_execution(tx, *x, x);
}

enum ff_rc cancel_on_catch_up(struct tx *tx, struct execution *x) {
  struct search s = {.tx = tx, .x = x, .includes_delivered = true};
  TRY(begin_search(&s));
  if (!s.names.len) return FF_OK;
  /* The topic is read first, so an event that the search misses makes this commit conflict. */
  TRY(subject_guard_topic(tx, x, s.found.topic));
  TRY(search_channels(&s));
  return s.found.first ? cancel_on_apply(tx, x, s.found.first) : FF_OK;
}

enum ff_rc cancel_on_apply_to_successor(struct tx *tx, const struct execution *x,
                                        const struct execution *next) {
  struct subject_run key = {.partition = x->partition, .execution_id = x->id};
  const struct subject_run *entry = NULL;
  if (x->has_subject_run) TRY(tx_get_subject_run(tx, &key, &entry));
  if (!entry) return FF_OK;
  bool was_asked = text_nonempty(x->cancel_asked);
  const struct step *declined = NULL;
  if (was_asked && x->terminal_outcome == FF_terminal_outcome_success)
    TRY(cancel_record_find(tx, x, &declined));
  /* If no event has reached `x`, only one that is still being delivered can apply. */
  struct search s = {.tx = tx,
                     .x = was_asked ? next : x,
                     .includes_delivered = was_asked,
                     .after = later_position(entry->position, entry->requested_again)};
  struct arena *arena = tx_arena(tx);
  if (declined || !text_equal(subject_of_run(arena, x), subject_of_run(arena, next))) return FF_OK;
  TRY(begin_search(&s));
  TRY(search_channels(&s));
  return s.found.first ? cancel_on_apply(tx, next, s.found.first) : FF_OK;
}
