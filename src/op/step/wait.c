/*
 * Opens and ends a step that waits for a time, a signal or an answer.
 *
 * The step stores its condition and its deadline when it opens. The commit that resumes the run also saves the outcome
 * there, so every later invocation sees the same outcome.
 */
#include "op/hooks.h"
#include "op/step/approvers.h"
#include "op/step/open_steps.h"
#include "op/step/phase.h"
#include "op/step/warnings.h"

enum { SIGNAL_MAX_BYTES = 128, QUESTION_MAX_BYTES = 4096 };

static const struct ff_str absent;

/* ---- late answers ---- */

/* The key of a marker that exists once a question with that name is closed. A step can't record this, because
 * begin_again deletes steps. */
static struct mail lapse_of(const struct execution *x, struct ff_str signal) {
  return (struct mail){.partition = x->partition, .execution_id = x->id, .name = signal};
}

enum ff_rc step_note_lapse(struct tx *tx, struct execution *x, const struct step *over) {
  struct mail at = lapse_of(x, over->signal);
  const struct mail *lapse = NULL;
  if (!text_nonempty(over->question)) return FF_OK;
  TRY(tx_get_mail(tx, &at, &lapse));
  if (lapse) return FF_OK;
  tx_insert_mail(tx, &at)->sent_at = tx_now(tx);
  x->mail_seq++; /* a purge expects this many records */
  return FF_OK;
}

/* Whether a buffered answer may have been meant for an earlier question. */
static enum ff_rc is_late(struct tx *tx, const struct execution *x, struct ff_str signal,
                          bool *late) {
  struct mail at = lapse_of(x, signal);
  const struct mail *lapse = NULL;
  TRY(tx_get_mail(tx, &at, &lapse));
  *late = lapse != NULL;
  return FF_OK;
}

static enum ff_rc count_open_waits(struct tx *tx, const struct execution *x, struct ff_str signal,
                                   uint32_t *count) {
  struct step from = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  struct tx_scan scan;
  if (x->steps_tracked) return FF_OK; /* an open wait would have taken the answer */
  TRY(tx_scan_open(tx, INDEX_step_by_execution, &from, false, x->step_count + 1, &scan));
  for (const void *record;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->generation != x->generation) return FF_OK;
    *count += s->state == FF_step_state_waiting && text_equal(s->signal, signal);
  }
}

enum ff_rc step_reject_late_answer(struct tx *tx, const struct execution *x, struct ff_str signal,
                                   struct ff_error *e) {
  struct mail from = lapse_of(x, signal);
  struct tx_scan unread;
  uint32_t open = 0;
  bool late = false;
  if (x->mail_seq) TRY(is_late(tx, x, signal, &late));
  if (!late) return FF_OK;
  TRY(count_open_waits(tx, x, signal, &open));
  TRY(tx_scan_open(tx, INDEX_mail_by_name, &from, true, open + 1, &unread));
  for (const void *record; open; open--) { /* each unread answer will serve one of them */
    TRY(tx_scan_next(&unread, &record));
    if (!record) return FF_OK;
  }
  return error_field(e, FF_CODE_waitpoint_closed, "name",
                     "the question \"" TEXT_FMT
                     "\" was already answered or has timed out; answer "
                     "when the run asks again",
                     TEXT_ARG(signal));
}

enum ff_rc step_drop_mail(struct tx *tx, struct execution *x, struct ff_str name) {
  struct mail from = lapse_of(x, name.ptr ? name : TEXT_LIT(""));
  struct tx_scan scan;
  if (!x->mail_count) return FF_OK;
  TRY(tx_scan_open(tx, name.ptr ? INDEX_mail_by_name : INDEX_mail_by_execution, &from, false,
                   x->mail_count + 2, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct mail *m = record;
    if (!m) return FF_OK;
    if (!m->seq) continue;
    tx_delete_mail(tx, m);
    x->mail_count--;
  }
}

/* ---- the end of a wait ---- */

enum ff_rc step_awaited(struct tx *tx, const struct execution *x, const struct step **out) {
  *out = NULL;
  if (!text_nonempty(x->awaited_step)) return FF_OK;
  struct step at = step_key_of(x, x->awaited_step, x->awaited_key);
  TRY(tx_get_step(tx, &at, out));
  if (*out && (*out)->state != FF_step_state_waiting) *out = NULL;
  return FF_OK;
}

static void await_nothing(struct execution *x) {
  x->awaited_step = x->awaited_key = x->awaited_signal = absent;
  x->awaits_any = 0;
}

void step_wake_any(struct tx *tx, struct execution *x) {
  if (!x->awaits_any) return;
  await_nothing(x);
  x->awaited_children = 0;
  execution_wake(tx, x);
}

static bool is_sleep(const struct step *s) { return !text_nonempty(s->signal); }

static void stop_waiting_for_children(struct tx *tx, struct execution *x, struct step *record) {
  struct ff_run_warnings added = {0};
  warning_append(tx_arena(tx), x, WARNING_child_outlasted_wait, NULL, &added);
  warning_store(tx_arena(tx), x, added.items);
  cancel_record_end(tx, x, record);
}

enum ff_rc step_time_is_over(struct tx *tx, struct execution *x, struct step *s) {
  if (s->listens) {
    TRY(listener_take_at_timeout(tx, x, s));
    if (s->saved) return FF_OK;
  }
  if (s->asked_children) stop_waiting_for_children(tx, x, s);
  else step_end(tx, x, s, is_sleep(s) ? FF_step_state_done : FF_step_state_timed_out);
  return step_note_lapse(tx, x, s);
}

enum ff_rc step_wait_over(struct tx *tx, struct execution *x, const struct step *read) {
  await_nothing(x);
  return step_time_is_over(tx, x, tx_edit_step(tx, read));
}

void step_forget_wait(struct tx *tx, struct execution *x, const struct step *read) {
  tx_edit_step(tx, read)->asked_at = 0;
  await_nothing(x);
}

enum ff_rc step_take(struct tx *tx, struct execution *x, struct step *s, const struct mail *m) {
  if (s->inbox.len) s->signal = m->name;
  s->sender = m->sender;
  s->actor = m->actor;
  s->comment = m->comment;
  s->mail_seq = m->seq;
  s->starts_run = m->starts_run;
  step_put_result(tx, x, s, m->payload, m->encoding);
  step_end(tx, x, s, FF_step_state_done);
  await_nothing(x);
  return step_note_lapse(tx, x, s);
}

/* ---- opening a wait ---- */

static struct ff_str signal_of(const struct ff_await_step_args *a) {
  return a->approvers.count && !a->signal.len ? a->name : a->signal;
}

enum ff_rc step_check_wait(const struct op_config *config, const struct ff_await_step_args *a,
                           struct handle_body *handle, struct ff_error *e) {
  TRY(text_check(a->signal, "signal", SIGNAL_MAX_BYTES, e));
  TRY(text_check(a->question, "question", QUESTION_MAX_BYTES, e));
  TRY(approvers_check(a, e));
  if (text_nonempty(a->question) && !text_nonempty(signal_of(a)))
    return error_field(e, FF_CODE_invalid_input, "signal",
                       "is required with a question, to carry the answer");
  if (a->wait_ms && a->until)
    return error_field(e, FF_CODE_invalid_input, "until", "cannot be combined with wait_ms");
  if (a->until < 0)
    return error_field(e, FF_CODE_invalid_input, "until",
                       "must be a Unix time in milliseconds, got %lld", (long long)a->until);
  if (!a->wait_ms && !a->until && !text_nonempty(signal_of(a)))
    return error_field(e, FF_CODE_invalid_input, "wait_ms",
                       "a sleep needs a duration (wait_ms) or an end time (until)");
  return step_call_prepare(config, &a->handle, a->name, a->key, handle, e);
}

/* The oldest unread signal with that name. */
enum ff_rc step_find_mail(struct tx *tx, const struct execution *x, struct ff_str signal,
                          const struct mail **out) {
  struct mail from = lapse_of(x, signal); /* signals sort after the marker */
  struct tx_scan scan;
  const void *record = NULL;
  *out = NULL;
  if (!x->mail_count || !text_nonempty(signal)) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_mail_by_name, &from, true, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  const struct mail *first = record;
  if (first && text_equal(first->name, signal)) *out = first;
  return FF_OK;
}

static void begin_wait(struct tx *tx, struct step *s, const struct ff_await_step_args *a) {
  int64_t now = tx_now(tx);
  int64_t length = a->wait_ms > INT64_MAX ? INT64_MAX : (int64_t)a->wait_ms;
  s->state = FF_step_state_waiting;
  s->signal = signal_of(a);
  s->approvers = approvers_encode(tx_arena(tx), a->approvers);
  s->question = a->question;
  s->due_at = a->until ? a->until : length ? add_saturating(now, length) : 0;
  s->due_is_date = a->until > now;
}

enum ff_rc step_open_wait(struct step_call *c, const struct ff_await_step_args *a) {
  struct tx *tx = c->tx;
  const struct mail *mail = NULL;
  bool is_open = c->stored && c->stored->state == FF_step_state_waiting, late = false;
  bool has_approvers = is_open ? step_has_approvers(c->stored) : a->approvers.count > 0;
  if (!has_approvers)
    TRY(step_find_mail(tx, c->read, is_open ? c->stored->signal : a->signal, &mail));
  if (mail && !c->stored && text_nonempty(a->question)) TRY(is_late(tx, c->read, a->signal, &late));
  step_call_write(c, a->name, a->key, a->behind, 0);
  if (late) TRY(step_drop_mail(tx, c->x, a->signal));
  struct step *s = c->step;
  if (!s) return FF_OK;
  if (!is_open) begin_wait(tx, s, a);
  if (has_approvers) TRY(approvers_set_aside_early(tx, c->x, s));
  if (mail && !late) {
    TRY(step_take(tx, c->x, s, mail));
    c->x->mail_count--;
    tx_delete_mail(tx, mail);
  } else if (s->due_at && s->due_at <= tx_now(tx)) {
    TRY(step_time_is_over(tx, c->x, s));
  } else if (!is_sleep(s) && !s->asked_at) {
    s->asked_at = tx_now(tx);
  }
  step_track(c->x, s);
  return FF_OK;
}
