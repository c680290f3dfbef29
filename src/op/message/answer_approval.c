/*
 * answer_approval: chooses a pending approval and answers it, in one transaction.
 *
 * A step's question takes the signal "yes" or "no", and a waitpoint takes "approved" or "rejected".
 */
#include "flowfabric/control.h"
#include "op/message/send_signal.h"
#include "op/signal/approval.h"

enum { OPEN_WAITS_EXPECTED = 4, LISTED_MAX_BYTES = 150, SHOWN_MAX_BYTES = 60 };

struct answer_prep {
  struct exec_id run; /* first, for declare_prepared_execution */
  struct uuid waitpoint;
};

/* The run's pending questions, compared with the one that the caller has described. */
struct choice {
  const struct step *oldest_match;
  uint32_t pending;
  struct ff_str names; /* of the pending questions, for messages */
};

static struct ff_send_signal_args signal_of(const struct ff_answer_approval_args *a,
                                            struct ff_str name) {
  return (struct ff_send_signal_args){
      .name = name,
      .payload = a->reject ? (struct ff_bytes){"no", 2} : (struct ff_bytes){"yes", 3},
      .payload_encoding = TEXT_LIT("text"),
      .sender = a->sender,
      .idempotency_key = a->idempotency_key,
      .answer = true,
      .comment = a->comment};
}

static bool names_one_question(const struct ff_answer_approval_args *a) {
  return a->key.len || a->asked_at;
}

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_answer_approval_args *a = args;
  struct answer_prep *p = prep;
  struct ff_send_signal_args signal = signal_of(a, a->name);
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->run, e));
  TRY(signal_check_texts(&signal, e));
  TRY(text_check(a->key, "key", NAME_MAX_BYTES, e));
  if (!a->waitpoint_id.len) return FF_OK;
  TRY(own_uuid_parse(a->waitpoint_id, "waitpoint_id", &p->waitpoint, e));
  if (!a->name.len && !names_one_question(a)) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "waitpoint_id",
                     "a waitpoint cannot be combined with a name, a key or asked_at");
}

/* ---- choosing ---- */

static bool matches(const struct ff_answer_approval_args *a, const struct step *s) {
  if (a->name.len && !text_equal(a->name, s->name) && !text_equal(a->name, s->signal)) return false;
  if (a->asked_at && a->asked_at != s->asked_at) return false;
  return !names_one_question(a) || text_equal(a->key, s->step_key);
}

static void add_pending(struct arena *arena, struct choice *choice, struct ff_str name,
                        struct ff_str key) {
  struct ff_str names = choice->names;
  choice->pending++;
  if (names.len > LISTED_MAX_BYTES) return;
  key = text_cut(key, SHOWN_MAX_BYTES);
  name = text_cut(name, SHOWN_MAX_BYTES);
  choice->names = arena_printf(arena, TEXT_FMT "%s'" TEXT_FMT "'%s" TEXT_FMT "%s", TEXT_ARG(names),
                               names.len ? ", " : "", TEXT_ARG(name), key.len ? " (key '" : "",
                               TEXT_ARG(key), key.len ? "')" : "");
}

static enum ff_rc choose_question(struct tx *tx, const struct execution *x,
                                  const struct ff_answer_approval_args *a, struct choice *choice) {
  struct step from = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  struct tx_scan scan;
  if (!x->step_count || x->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_step_asked_by_run, &from, false, OPEN_WAITS_EXPECTED, &scan));
  for (const void *record = NULL;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s) return FF_OK;
    if (s->state != FF_step_state_waiting || !s->question.len) continue;
    add_pending(tx_arena(tx), choice, s->name, s->step_key);
    if (!choice->oldest_match && matches(a, s)) choice->oldest_match = s;
  }
}

static bool matches_waitpoint(const struct ff_answer_approval_args *a, const struct execution *x,
                              struct ff_str name) {
  return !a->key.len && (!a->name.len || text_equal(a->name, name)) &&
         (!a->asked_at || a->asked_at == x->last_transition_at);
}

static enum ff_rc reject_unmatched(const struct ff_answer_approval_args *a,
                                   const struct execution *x, const struct choice *choice,
                                   struct ff_error *e) {
  struct ff_str name = text_cut(a->name, SHOWN_MAX_BYTES);
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal)
    return error_set(e, FF_CODE_target_not_signalable,
                     "the run has already finished, and has no pending approval");
  if (names_one_question(a)) return signal_reject_closed_question(e);
  if (!choice->pending)
    return error_set(e, FF_CODE_target_not_signalable, "the run has no pending approval");
  return error_set(e, FF_CODE_target_not_signalable,
                   "the run has no pending approval named '" TEXT_FMT
                   "'; it is waiting for " TEXT_FMT,
                   TEXT_ARG(name), TEXT_ARG(choice->names));
}

/* ---- answering ---- */

/* Without `question`, the run has not asked yet. */
static enum ff_rc answer_step(struct tx *tx, struct exec_id id,
                              const struct ff_answer_approval_args *a, const struct step *question,
                              struct ff_answer_approval_result *r, struct ff_error *e) {
  struct ff_send_signal_args signal = signal_of(a, question ? question->signal : a->name);
  struct ff_send_signal_result sent = {0};
  TRY(signal_send(tx, id, &signal, (struct signal_origin){.question = question}, &sent, e));
  r->outcome = sent.outcome;
  r->name = question ? question->name : a->name;
  r->is_early = !question && sent.outcome == FF_outcome_accepted;
  return FF_OK;
}

static enum ff_rc answer_waitpoint(struct tx *tx, const struct execution *x, struct uuid waitpoint,
                                   const struct ff_answer_approval_args *a,
                                   struct ff_answer_approval_result *r, struct ff_error *e) {
  if (a->steps_only)
    return error_field(e, FF_CODE_forbidden, "steps_only",
                       "the approval of a flow or a waitpoint requires the scope operate");
  r->name = approval_name_at_waitpoint(tx_arena(tx), x);
  return approval_answer_waitpoint(tx, x, waitpoint, a, r, e);
}

static enum ff_rc answer_approval(struct tx *tx, const void *args, const void *prep, void *result,
                                  struct ff_error *e) {
  const struct ff_answer_approval_args *a = args;
  const struct answer_prep *p = prep;
  struct ff_answer_approval_result *r = result;
  const struct execution *x = NULL;
  struct choice choice = {0};
  bool is_repeat = false;
  TRY(execution_load(tx, p->run, &x, e));
  if (a->waitpoint_id.len) return answer_waitpoint(tx, x, p->waitpoint, a, r, e);
  TRY(signal_was_sent(tx, x, a->idempotency_key, &is_repeat));
  r->outcome = FF_outcome_duplicate;
  if (is_repeat) return FF_OK;

  TRY(choose_question(tx, x, a, &choice));
  struct uuid waitpoint = x->current_waitpoint_id;
  struct ff_str waitpoint_name = approval_name_at_waitpoint(tx_arena(tx), x);
  bool is_suspended = !uuid_is_nil(waitpoint);
  if (is_suspended) add_pending(tx_arena(tx), &choice, waitpoint_name, text_of(NULL, 0));
  if (choice.pending > 1 && !a->name.len)
    return error_field(e, FF_CODE_invalid_input, "name",
                       "the run is waiting for %u approvals, so name one of them: " TEXT_FMT,
                       choice.pending, TEXT_ARG(choice.names));
  if (choice.oldest_match) return answer_step(tx, p->run, a, choice.oldest_match, r, e);
  if (is_suspended && matches_waitpoint(a, x, waitpoint_name))
    return answer_waitpoint(tx, x, waitpoint, a, r, e);
  if (is_suspended) return reject_unmatched(a, x, &choice, e);

  /* The caller's earlier answer may be what has resumed the run. */
  if (!choice.pending) TRY(approval_find_answered_waitpoint(tx, x, a, &waitpoint));
  if (!uuid_is_nil(waitpoint)) return answer_waitpoint(tx, x, waitpoint, a, r, e);
  if (a->allow_early && a->name.len && !names_one_question(a))
    return answer_step(tx, p->run, a, NULL, r, e);
  return reject_unmatched(a, x, &choice, e);
}

const struct op_code op_code_answer_approval = {sizeof(struct answer_prep), prepare,
                                                declare_prepared_execution, answer_approval};
