/*
 * worker_events: checks the watched runs once. The engine repeats it when a commit may have produced an event.
 */
#include "op/command/watch.h"

#include "op/access/access.h"
#include "op/invocation/history.h"

#include <stdlib.h>

enum { EVENTS_MAX = 2000, INVITED_EXPECTED = 4 };

struct watch_prep {
  struct handle_body *leases; /* lease_epoch 0 = the handle is invalid */
};

static enum ff_rc check_names(struct ff_step_names names, const char *field, struct ff_error *e) {
  if (names.count > FF_STEPS_MAX)
    return error_field(e, FF_CODE_invalid_input, field, "must list at most %d steps, got %zu",
                       FF_STEPS_MAX, names.count);
  for (size_t i = 0; i < names.count; i++)
    TRY(step_check_name(names.items[i].name, names.items[i].key, e));
  return FF_OK;
}

enum ff_rc watch_decode(const struct op_config *config, const struct worker_events_args *a,
                        struct arena *arena, struct handle_body **leases, struct ff_error *e) {
  struct ff_error ignored;
  if (a->runs.count > FF_WATCHED_RUNS_MAX)
    return error_field(e, FF_CODE_invalid_input, "runs", "must list at most %d runs, got %zu",
                       FF_WATCHED_RUNS_MAX, a->runs.count);
  *leases = ARENA_ARRAY(arena, struct handle_body, a->runs.count + 1);
  for (size_t i = 0; i < a->runs.count; i++) {
    struct handle_body *lease = &(*leases)[i];
    TRY(check_names(a->runs.items[i].retrying, "retrying", e));
    TRY(check_names(a->runs.items[i].ready, "ready", e));
    if (handle_decode(&a->runs.items[i].handle, config->backend, config->flow_partitions, lease,
                      &ignored) != FF_OK)
      *lease = (struct handle_body){.lease_epoch = 0};
  }
  return FF_OK;
}

static bool is_held(const struct execution *x, uint64_t lease_epoch) {
  return x->ownership_state == FF_ownership_state_leased && x->current_lease_epoch == lease_epoch;
}

bool watch_may_have_events(const struct watched_run *w, uint64_t lease_epoch,
                           const struct execution *x) {
  return !is_held(x, lease_epoch) || x->last_wait_seq > w->after || w->retrying.count ||
         w->throttled || (text_nonempty(x->cancel_asked) && !w->cancel_seen);
}

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  return watch_decode(config, args, arena, &((struct watch_prep *)prep)->leases, e);
}

static void declare(struct declare *d, const void *args, const void *prep) {
  const struct worker_events_args *a = args;
  const struct watch_prep *p = prep;
  for (size_t i = 0; i < a->runs.count; i++)
    if (p->leases[i].lease_epoch) declare_execution(d, p->leases[i].execution);
}

struct look {
  struct history_reader reader;
  struct watch_event *events;
  size_t count, capacity;
  uint32_t run;
};

static bool has_room(const struct look *l) {
  return l->count < EVENTS_MAX && history_has_room(&l->reader);
}

static struct watch_event *add_event(struct look *l, enum ff_run_event_type type) {
  if (l->count == l->capacity) {
    l->capacity = l->capacity ? 4 * l->capacity : 8;
    struct watch_event *grown = arena_alloc(tx_arena(l->reader.tx), l->capacity * sizeof *grown);
    if (l->count) memcpy(grown, l->events, l->count * sizeof *grown);
    l->events = grown;
  }
  l->events[l->count] = (struct watch_event){.run = l->run, .type = (uint8_t)type};
  return &l->events[l->count++];
}

static enum ff_rc add_step(struct look *l, const struct execution *x, const struct step *s) {
  struct watch_event *event = add_event(l, FF_run_event_type_step);
  event->paused = x->paused_at != 0;
  return history_view_step(&l->reader, x, s, &event->step);
}

static enum ff_rc add_finished_waits(struct look *l, const struct execution *x, uint64_t after) {
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  if (x->last_wait_seq <= after) return FF_OK;
  uint64_t unseen = x->last_wait_seq - after;
  uint32_t expected = unseen < EVENTS_MAX ? (uint32_t)unseen : EVENTS_MAX;
  TRY(steps_open_finished(l->reader.tx, x, after, expected, &scan));
  for (const void *record; after < x->last_wait_seq && has_room(l);) {
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->saved > x->last_wait_seq) break;
    after = s->saved;
    if (step_kind_of(s) != FF_step_kind_step || s->saved_late) tx_note(add_step(l, x, s), &worst);
  }
  return worst;
}

static enum ff_rc add_ready_steps(struct look *l, const struct execution *x,
                                  struct ff_step_names names) {
  enum ff_rc worst = FF_OK;
  for (size_t i = 0; i < names.count && has_room(l); i++) {
    struct step key = step_key_of(x, names.items[i].name, names.items[i].key);
    const struct step *s = NULL;
    tx_note(tx_get_step(l->reader.tx, &key, &s), &worst);
    if (s && step_history_state(l->reader.tx, x, s) == FF_history_state_ready)
      tx_note(add_step(l, x, s), &worst);
  }
  return worst;
}

static int by_name_and_key(const void *left, const void *right) {
  const struct ff_step_name *a = left, *b = right;
  int order = text_compare(a->name, b->name);
  return order ? order : text_compare(a->key, b->key);
}

/* Reads only the steps that have become ready, however many are still throttled. */
static enum ff_rc add_invited_steps(struct look *l, const struct execution *x,
                                    struct ff_step_names known) {
  struct step from = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  struct tx_scan scan;
  from.wake_at = STEP_INVITED;
  TRY(tx_scan_open(l->reader.tx, INDEX_step_open, &from, true, INVITED_EXPECTED, &scan));
  struct ff_step_name *sorted =
      ARENA_ARRAY(tx_arena(l->reader.tx), struct ff_step_name, known.count + 1);
  for (size_t i = 0; i < known.count; i++) {
    sorted[i] = known.items[i];
    if (!text_present(sorted[i].key)) sorted[i].key = TEXT_LIT("");
  }
  qsort(sorted, known.count, sizeof *sorted, by_name_and_key);
  for (const void *record; has_room(l);) {
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->wake_at != STEP_INVITED) break;
    struct ff_step_name name = {s->name, s->step_key};
    if (step_history_state(l->reader.tx, x, s) == FF_history_state_ready &&
        !bsearch(&name, sorted, known.count, sizeof *sorted, by_name_and_key))
      TRY(add_step(l, x, s));
  }
  return FF_OK;
}

/* Leaves *reason absent unless a time limit ended the lease's attempt. */
static enum ff_rc explain_loss(struct tx *tx, const struct execution *x,
                               const struct handle_body *lease, struct ff_str *reason) {
  struct ff_str failure = x->attempt_failure_reason;
  bool is_last = x->attempt_index == lease->attempt_index;
  if (!is_last) {
    struct attempt key = {
        .partition = x->partition, .execution_id = x->id, .attempt_index = lease->attempt_index};
    const struct attempt *archived = NULL;
    TRY(tx_get_attempt(tx, &key, &archived));
    if (!archived) return FF_OK;
    failure = archived->failure_reason;
  }
  bool is_final = is_last && x->lifecycle_phase == FF_lifecycle_phase_terminal;
  if (text_equal_c(failure, "execution_deadline")) *reason = TEXT_LIT("deadline");
  if (text_equal_c(failure, "attempt_timeout"))
    *reason = is_final ? TEXT_LIT("timeout") : TEXT_LIT("timeout_retrying");
  return FF_OK;
}

/* A lease that is overdue counts as held until it is marked as expired, which wakes the watch. */
static enum ff_rc check_run(struct look *l, const struct watched_run *w,
                            const struct handle_body *lease) {
  struct execution key = {.partition = lease->execution.partition, .id = lease->execution.uuid};
  struct fence fence = fence_of_handle(lease);
  const struct execution *x = NULL;
  if (lease->lease_epoch) TRY(tx_get_execution(l->reader.tx, &key, &x));
  if (!access_sees_run(l->reader.tx, x) || !is_held(x, lease->lease_epoch) ||
      !fence_holds(x, &fence)) {
    struct watch_event *lost = add_event(l, FF_run_event_type_lost);
    if (!access_sees_run(l->reader.tx, x)) return FF_OK;
    return explain_loss(l->reader.tx, x, lease, &lost->reason);
  }
  enum ff_rc worst = add_finished_waits(l, x, w->after);
  tx_note(add_ready_steps(l, x, w->retrying), &worst);
  if (w->throttled) tx_note(add_invited_steps(l, x, w->ready), &worst);
  if (text_nonempty(x->cancel_asked) && !w->cancel_seen)
    add_event(l, FF_run_event_type_cancel)->reason = x->cancel_asked;
  return worst;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct worker_events_args *a = args;
  const struct watch_prep *p = prep;
  struct look l = {.reader.tx = tx};
  enum ff_rc worst = FF_OK;
  (void)e;
  for (; l.run < a->runs.count && has_room(&l); l.run++) {
    size_t before = l.count;
    const struct watched_run *w = &a->runs.items[l.run];
    enum ff_rc rc = check_run(&l, w, &p->leases[l.run]);
    if (rc == FF_UNREADABLE)
      l.count = before; /* a corrupt run must not hide the events of others */
    else tx_note(rc, &worst);
  }
  ((struct worker_events_result *)result)->events = (struct watch_events){l.events, l.count};
  return worst;
}

const struct op_code op_code_worker_events = {sizeof(struct watch_prep), prepare, declare, run};
