/*
 * See race_warnings.h.
 */
#include "op/step/race_warnings.h"

#include "op/step/warnings.h"

/* A warning doesn't justify reading a long history or a full mailbox. */
enum { EXAMINED_MAX = 100 };

static void store_warning(struct tx *tx, struct execution *x, enum warning_code code,
                          const struct step *s) {
  struct ff_run_warnings added = {0};
  warning_append(tx_arena(tx), x, code, s, &added);
  warning_store(tx_arena(tx), x, added.items);
}

struct ff_run_warnings race_stored_warning(struct arena *arena, const struct execution *x) {
  struct ff_run_warnings stored = warnings_view(arena, x);
  for (size_t i = 0; i < stored.count; i++) {
    const struct ff_run_warning *warning = &stored.items[i];
    if (text_equal_c(warning->code, "message_overtaken") ||
        text_equal_c(warning->code, "message_taken_by_older_wait"))
      return (struct ff_run_warnings){warning, 1};
  }
  return (struct ff_run_warnings){0};
}

/* ---- message_taken_by_older_wait ---- */

/* Waits that started together are meant to share the messages. */
enum ff_rc race_mark_outranked_waits(struct tx *tx, const struct execution *x,
                                     const struct step *taker) {
  struct step_list open;
  TRY(steps_load_open(tx, x, false, &open));
  for (uint32_t i = 0; i < open.count; i++) {
    const struct step *s = open.items[i];
    if (s->was_outranked || s->behind == taker->behind) continue;
    if (wait_accepts(tx_arena(tx), s, step_message_name(taker)))
      tx_edit_step(tx, s)->was_outranked = 1;
  }
  return FF_OK;
}

void race_warn_of_outranked_wait(struct tx *tx, struct execution *x, const struct step *s) {
  store_warning(tx, x, WARNING_message_taken_by_older_wait, s);
}

/* ---- message_overtaken ---- */

/* The waits that have a message, among the latest steps up to the seq `through`. */
static enum ff_rc load_receivers(struct tx *tx, const struct execution *x, uint64_t through,
                                 struct step_list *out) {
  uint64_t after = through > EXAMINED_MAX ? through - EXAMINED_MAX : 0;
  struct tx_scan scan;
  if (!through) return FF_OK;
  TRY(steps_open_finished(tx, x, after, (uint32_t)(through - after), &scan));
  out->items = ARENA_ARRAY(tx_arena(tx), const struct step *, EXAMINED_MAX);
  for (const void *record; after < through && out->count < EXAMINED_MAX;) {
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->saved > through) break;
    after = s->saved;
    if (s->state == FF_step_state_done && s->mail_seq && !s->listens) out->items[out->count++] = s;
  }
  return FF_OK;
}

static bool warn_if_overtaken(struct tx *tx, struct execution *x, struct step_list receivers,
                              struct message_name name, uint64_t position) {
  for (uint32_t i = 0; position && i < receivers.count; i++) {
    const struct step *s = receivers.items[i];
    if (s->mail_seq <= position || message_name_equal(step_message_name(s), name)) continue;
    store_warning(tx, x, WARNING_message_overtaken, s);
    return true;
  }
  return false;
}

/* Waits that finished later don't count, because they have lost the race too. */
enum ff_rc race_check_returned_message(struct tx *tx, struct execution *x, const struct step *s) {
  struct step_list receivers = {0};
  if (s->listens || s->mail_seq >= x->mail_seq) return FF_OK;
  TRY(load_receivers(tx, x, s->saved - 1, &receivers));
  warn_if_overtaken(tx, x, receivers, step_message_name(s), s->mail_seq);
  return FF_OK;
}

/* What answer_approval sends. An early answer is meant to stay unread unless the run asks for it. */
static bool is_answer(const struct mail *m) {
  struct ff_str value = text_of(m->payload.ptr, m->payload.len);
  return text_equal_c(m->encoding, "text") &&
         (text_equal_c(value, "yes") || text_equal_c(value, "no"));
}

static enum ff_rc check_signals(struct tx *tx, struct execution *x, struct step_list receivers) {
  struct mail from = {.partition = x->partition, .execution_id = x->id};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_mail_by_execution, &from, false, EXAMINED_MAX, &scan));
  for (uint32_t i = 0; i < EXAMINED_MAX; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct mail *m = record;
    if (!m) break;
    if (is_answer(m) || (x->has_listened && text_starts_with(m->name, "event:"))) continue;
    if (warn_if_overtaken(tx, x, receivers, (struct message_name){m->name, false}, m->seq)) break;
  }
  return FF_OK;
}

static enum ff_rc check_requests(struct tx *tx, struct execution *x, struct step_list receivers) {
  struct tx_scan scan;
  TRY(requests_scan_open(tx, x, false, TEXT_LIT(""), EXAMINED_MAX, &scan));
  for (uint32_t i = 0; i < EXAMINED_MAX; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct inbound_request *request = record;
    if (!request || request->taken) break;
    struct message_name name = {request->name, true};
    if (warn_if_overtaken(tx, x, receivers, name, request->open_seq)) break;
  }
  return FF_OK;
}

enum ff_rc race_check_unread_messages(struct tx *tx, struct execution *x) {
  struct step_list receivers = {0};
  enum ff_rc rc = load_receivers(tx, x, x->last_wait_seq, &receivers);
  if (receivers.count && x->mail_count) tx_note(check_signals(tx, x, receivers), &rc);
  if (receivers.count && x->open_requests) tx_note(check_requests(tx, x, receivers), &rc);
  return rc == FF_MISS ? FF_MISS : FF_OK; /* a corrupt row must not keep the run from finishing */
}
