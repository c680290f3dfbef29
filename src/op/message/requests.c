/*
 * See requests.h.
 */
#include "op/message/requests.h"

#include "op/hooks.h"
#include "op/step/race_warnings.h"

#define RETRIED "the run was retried without replying"

/* ---- taking ---- */

struct mail request_as_mail(const struct inbound_request *request) {
  return (struct mail){.name = request->name,
                       .seq = request->open_seq,
                       .payload = request->data,
                       .encoding = request->encoding,
                       .sender = request->sender,
                       .actor = request->actor,
                       .starts_run = request->starts_run,
                       .sent_at = request->sent_at,
                       .event_position = request->event_position};
}

static enum ff_rc complete_wait(struct tx *tx, struct execution *x, struct step *wait,
                                struct inbound_request *request) {
  struct mail signal = request_as_mail(request);
  request->taken = wait->takes_request = true;
  wait->request_key = request->request_key;
  return step_take(tx, x, wait, &signal);
}

/* Leaves the request unread if `wait` is NULL. */
static enum ff_rc deliver(struct tx *tx, struct execution *x, struct inbound_request *request,
                          const struct step *wait) {
  if (!wait) {
    request->taken = false;
    unread_add(tx, x, (struct message_name){request->name, true}, request->open_seq);
    return FF_OK;
  }
  execution_wake_for_step(tx, x);
  return complete_wait(tx, x, tx_edit_step(tx, wait), request);
}

enum ff_rc request_check_capacity(const struct execution *x, struct ff_error *e) {
  if (x->open_requests < FF_OPEN_REQUESTS_MAX) return FF_OK;
  return error_field(e, FF_CODE_signal_limit_exceeded, "name",
                     "the run has %u requests without a reply, and the limit is %d; send again "
                     "after it has replied to some",
                     x->open_requests, FF_OPEN_REQUESTS_MAX);
}

enum ff_rc request_send(struct tx *tx, struct execution *x, struct inbound_request *request,
                        const struct mail *message) {
  const struct step *wait = NULL;
  bool is_held = false;
  TRY(step_find_open_wait(tx, x, request->name, true, &wait));
  TRY(step_should_hold_signal(tx, x, wait, message->starts_run, &is_held));
  request->open_seq = message_next_position(x, true);
  request->data = message->payload;
  request->encoding = message->encoding;
  request->sender = message->sender;
  request->actor = message->actor;
  request->starts_run = message->starts_run;
  request->sent_at = message->sent_at;
  request->event_position = message->event_position;
  unread_reset_if_empty(x);
  x->open_requests++;
  execution_touch(tx, x);
  TRY(deliver(tx, x, request, is_held ? NULL : wait));
  if (!request->taken || message->seq) return FF_OK;
  return race_mark_outranked_waits(tx, x, tx_edit_step(tx, wait));
}

enum ff_rc request_take_unread(struct tx *tx, struct execution *x, struct step *wait) {
  struct tx_scan scan;
  const void *record = NULL;
  if (!x->open_requests) return FF_OK;
  TRY(requests_scan_open(tx, x, false, wait->signal, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  const struct inbound_request *oldest = record;
  if (!oldest || oldest->taken || !text_equal(oldest->name, wait->signal)) return FF_OK;
  return complete_wait(tx, x, wait, tx_edit_inbound_request(tx, oldest));
}

enum ff_rc request_taken_by(struct tx *tx, const struct step *s,
                            const struct inbound_request **out) {
  *out = NULL;
  if (!s->request_key.len) return FF_OK;
  struct inbound_request key = {.partition = s->partition,
                                .execution_id = s->execution_id,
                                .name = s->signal,
                                .request_key = s->request_key};
  TRY(tx_get_inbound_request(tx, &key, out));
  if (*out && !(*out)->open_seq) *out = NULL;
  return FF_OK;
}

enum ff_rc request_put_back(struct tx *tx, struct execution *x, struct step *wait) {
  const struct inbound_request *request = NULL;
  TRY(request_taken_by(tx, wait, &request));
  wait->request_key = (struct ff_str){NULL, 0};
  if (!request) return FF_OK;
  const struct step *next = NULL;
  TRY(step_find_open_wait(tx, x, request->name, true, &next));
  return deliver(tx, x, tx_edit_inbound_request(tx, request), next);
}

/* ---- answering ---- */

static void store_answer(struct tx *tx, struct execution *x, const struct inbound_request *open,
                         struct request_answer answer) {
  struct inbound_request *request = tx_edit_inbound_request(tx, open);
  request->open_seq = 0;
  request->outcome = (uint8_t)answer.outcome;
  request->data = answer.value;
  request->encoding = answer.encoding;
  request->reason = answer.reason;
  x->open_requests--;
}

enum ff_rc request_answer(struct tx *tx, struct execution *x, const struct step *s,
                          struct request_answer answer) {
  const struct inbound_request *request = NULL;
  TRY(request_taken_by(tx, s, &request));
  if (request) store_answer(tx, x, request, answer);
  return FF_OK;
}

void request_close_as_moved(struct tx *tx, struct execution *x, const struct inbound_request *open,
                            struct exec_id next) {
  struct request_answer closed = {.outcome = FF_outcome_closed,
                                  .reason = TEXT_LIT("the request has moved to the next run")};
  struct ff_id id;
  exec_id_format(next, &id);
  store_answer(tx, x, open, closed);
  tx_edit_inbound_request(tx, open)->moved_to = arena_text(tx_arena(tx), ff_text(id.text));
}

enum ff_rc requests_close_for_restart(struct tx *tx, struct execution *x) {
  if (!x->open_requests) return FF_OK;
  bool is_retry = x->lifecycle_phase == FF_lifecycle_phase_terminal;
  struct request_answer closed = {
      .outcome = FF_outcome_closed,
      .reason = ff_text(is_retry ? RETRIED : "the run continued as new without replying")};
  struct tx_scan scan;
  TRY(requests_scan_open(tx, x, !is_retry, TEXT_LIT(""), x->open_requests + 1, &scan));
  for (const void *record;;) {
    TRY(tx_scan_next(&scan, &record));
    if (!record) return FF_OK;
    store_answer(tx, x, record, closed);
  }
}

enum ff_rc request_close_for_retry(struct tx *tx, struct execution *x, const struct step *s) {
  struct request_answer closed = {.outcome = FF_outcome_closed, .reason = TEXT_LIT(RETRIED)};
  return x->open_requests ? request_answer(tx, x, s, closed) : FF_OK;
}
