/*
 * send_signal: delivers a named signal to the step that waits for it, now or later.
 *
 * No waitpoint or token is needed, because the caller's permissions decide whether it may send. Signals that no step is
 * waiting for are buffered in order of arrival.
 */
#include "op/message/send_signal.h"
#include "op/access/access.h"
#include "op/audit/audit.h"
#include "op/publish/cancel_on.h"
#include "op/publish/subject.h"
#include "op/step/approvers.h"
#include "op/step/open_steps.h"
#include "op/step/race_warnings.h"
#include "op/values/value_types.h"

enum { PAYLOAD_MAX_BYTES = 65536, WORD_MAX_BYTES = 256, MAIL_MAX = 10000 };
enum { COMMENT_MAX_BYTES = 1024, OPEN_WAITS_EXPECTED = 4 };

enum ff_rc signal_check_texts(const struct ff_send_signal_args *a, struct ff_error *e) {
  TRY(text_check(a->name, "name", STEP_NAME_MAX_BYTES, e));
  TRY(encoding_check(a->payload_encoding, "payload_encoding", e));
  TRY(text_check(a->sender, "sender", WORD_MAX_BYTES, e));
  TRY(text_check(a->comment, "comment", COMMENT_MAX_BYTES, e));
  return text_check(a->idempotency_key, "idempotency_key", WORD_MAX_BYTES, e);
}

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_send_signal_args *a = args;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e));
  if (!text_nonempty(a->name))
    return error_field(e, FF_CODE_invalid_input, "name", "must not be empty");
  TRY(signal_check_texts(a, e));
  if (a->payload.len <= PAYLOAD_MAX_BYTES) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "payload",
                     "%zu bytes exceeds the limit of %d; store the data elsewhere and send a "
                     "reference to it",
                     a->payload.len, PAYLOAD_MAX_BYTES);
}

enum ff_rc signal_was_sent(struct tx *tx, const struct execution *x, struct ff_str key,
                           bool *was_sent) {
  struct sent_key at = {.partition = x->partition, .execution_id = x->id, .idempotency_key = key};
  const struct sent_key *sent = NULL;
  if (text_nonempty(key)) tx_expect_absent(tx, RECORD_KIND_sent_key, &at);
  if (text_nonempty(key)) TRY(tx_get_sent_key(tx, &at, &sent));
  *was_sent = sent != NULL;
  return FF_OK;
}

static void remember(struct tx *tx, const struct execution *x, struct ff_str key) {
  struct sent_key at = {.partition = x->partition, .execution_id = x->id, .idempotency_key = key};
  if (text_nonempty(key)) tx_insert_sent_key(tx, &at)->seq = x->mail_seq;
}

void step_buffer_signal(struct tx *tx, struct execution *x, const struct mail *m) {
  struct mail *kept = tx_insert_new_mail(tx, m);
  kept->payload = m->payload;
  kept->encoding = m->encoding;
  kept->sender = m->sender;
  kept->actor = m->actor;
  kept->comment = m->comment;
  kept->sent_at = m->sent_at;
  kept->event_position = m->event_position;
  kept->starts_run = m->starts_run;
  unread_reset_if_empty(x);
  unread_add(tx, x, (struct message_name){m->name, false}, m->seq);
  x->mail_count++;
}

void message_count_start(struct execution *x, uint64_t position) {
  x->predates_signals |= !x->start_signals;
  x->start_signals++;
  if (x->cancel_asked.len && !x->cancel_mail_seq) x->cancel_mail_seq = position;
}

/* A submission is not audited, but its signal is if it answers a question. */
static enum ff_rc audit_answer(struct tx *tx, struct exec_id run, struct ff_str signal) {
  struct audit_action answer = {.op = OP_send_signal, .subject_field = "execution_id", .run = run};
  audit_add_detail(&answer, "name", signal);
  return audit_record(tx, &answer, NULL);
}

enum ff_rc signal_reject_closed_question(struct ff_error *e) {
  return error_set(e, FF_CODE_waitpoint_closed,
                   "this approval is no longer pending; it was already answered or has timed out");
}

/* Loads the question again, because a timer or a cancellation in this transaction may have closed it. An untracked run
 * listens to one wait only, and its other waits read their signals from the mailbox. */
static enum ff_rc select_question(struct tx *tx, const struct execution *x,
                                  const struct step *question, const struct step **listener,
                                  struct ff_error *e) {
  const struct step *current = NULL;
  TRY(tx_get_step(tx, question, &current));
  if (!current || current->state != FF_step_state_waiting) return signal_reject_closed_question(e);
  if (x->steps_tracked) *listener = current;
  if (!*listener || *listener == current) return FF_OK;
  return error_set(e, FF_CODE_target_not_signalable,
                   "another approval of the run has the same signal; answer that one first");
}

enum ff_rc signal_send(struct tx *tx, struct exec_id id, const struct ff_send_signal_args *a,
                       struct signal_origin origin, struct ff_send_signal_result *r,
                       struct ff_error *e) {
  bool starts_run = origin.starts_run;
  const struct execution *read = NULL;
  bool is_repeat = false;
  const struct step *awaited = NULL;
  TRY(execution_load(tx, id, &read, e));
  TRY(signal_was_sent(tx, read, a->idempotency_key, &is_repeat));
  r->outcome = FF_outcome_duplicate;
  if (is_repeat) return FF_OK;
  if (!starts_run && !origin.moved) TRY(cancel_on_apply_pending(tx, &read));
  /* A finished run gets a signal with start only if it still holds its key, for its retry. */
  bool is_finished = read->lifecycle_phase == FF_lifecycle_phase_terminal;
  if (is_finished && !starts_run)
    return error_set(e, FF_CODE_target_not_signalable, "the run has already finished");
  TRY(steps_fire_due_timers(tx, &read));
  if (!is_finished) TRY(step_find_listener(tx, read, a->name, &awaited));
  if (origin.question) TRY(select_question(tx, read, origin.question, &awaited, e));
  if (awaited && origin.moved && step_has_approvers(awaited)) awaited = NULL;
  if (awaited) TRY(approvers_authorize(tx, awaited, e));
  bool is_held = false;
  TRY(step_should_hold_signal(tx, read, awaited, starts_run, &is_held));
  bool waits = awaited && !is_held;
  /* Any other signal may be meant for a plain wait that the run has yet to reach. */
  if (a->answer && !waits) TRY(step_reject_late_answer(tx, read, a->name, e));
  if (!waits && read->mail_count >= MAIL_MAX)
    return error_field(
        e, FF_CODE_signal_limit_exceeded, "name",
        "the run has %u unread signals, and the limit is %d; send again after it has read some",
        read->mail_count, MAIL_MAX);
  struct execution *x = tx_edit_execution(tx, read);
  struct mail mail = {.partition = x->partition,
                      .execution_id = x->id,
                      .name = a->name,
                      .seq = message_next_position(x, false),
                      .payload = a->payload,
                      .encoding = a->payload_encoding,
                      .sender = a->sender,
                      .actor = origin.moved ? origin.moved->actor : tx_actor(tx),
                      .comment = a->comment,
                      .starts_run = starts_run,
                      .sent_at = tx_now(tx)};
  if (starts_run) message_count_start(x, mail.seq);
  remember(tx, x, a->idempotency_key);
  r->outcome = waits ? FF_outcome_resumed : FF_outcome_accepted;
  if (waits) {
    execution_wake_for_step(tx, x);
    struct step *wait = tx_edit_step(tx, awaited);
    TRY(step_take(tx, x, wait, &mail));
    if (!origin.moved) TRY(race_mark_outranked_waits(tx, x, wait));
    if (starts_run && !origin.moved && awaited->question.len) TRY(audit_answer(tx, id, a->name));
  } else {
    if (starts_run) TRY(subject_current_position(tx, x, &mail.event_position));
    step_buffer_signal(tx, x, &mail);
    if (!x->awaits_open_steps) step_wake_any(tx, x);
    execution_touch(tx, x);
  }
  return FF_OK;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  return signal_send(tx, *(const struct exec_id *)prep, args, (struct signal_origin){0}, result, e);
}

/* Most runs are in their first generation, so their open waits can be loaded together with the run. */
static void declare(struct declare *d, const void *args, const void *prep) {
  const struct exec_id *id = prep;
  struct step first = {.partition = id->partition, .execution_id = id->uuid};
  struct sent_key sent = {
      .partition = id->partition,
      .execution_id = id->uuid,
      .idempotency_key = ((const struct ff_send_signal_args *)args)->idempotency_key};
  declare_prepared_execution(d, args, prep);
  if (sent.idempotency_key.len) declare_get_absent(d, RECORD_KIND_sent_key, &sent);
  declare_scan(d, INDEX_step_open, &first, false, OPEN_WAITS_EXPECTED);
}

const struct op_code op_code_send_signal = {sizeof(struct exec_id), prepare, declare, run};
