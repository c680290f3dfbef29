/*
 * A run's unread signals: the take_signals command, and the functions of mailbox.h.
 */
#include "op/command/mailbox.h"

#include "base/json/json_scan.h"
#include "op/command/command.h"
#include "op/message/requests.h"
#include "op/message/send_signal.h"
#include "op/step/approvers.h"
#include "op/step/race_warnings.h"
#include "op/values/values.h"

enum { SIGNALS_EXPECTED = 64, TAKEN_BYTES_MAX = 4 << 20 };

/* ---- taking a signal away from a wait ---- */

static struct mail remove_signal(struct execution *x, struct step *s) {
  /* Waits that finished before format 6 don't know the signal's position. */
  struct mail m = {.partition = x->partition,
                   .execution_id = x->id,
                   .name = s->signal,
                   .seq = s->mail_seq ? s->mail_seq : ++x->mail_seq,
                   .payload = s->result,
                   .encoding = s->result_encoding,
                   .sender = s->sender,
                   .actor = s->actor,
                   .comment = s->comment,
                   .starts_run = s->starts_run,
                   .sent_at = s->ended_at};
  x->step_bytes -= s->result_size < x->step_bytes ? s->result_size : x->step_bytes;
  x->history_revision++;
  x->history_epoch = x->current_lease_epoch - 1;
  s->result = (struct ff_bytes){NULL, 0};
  s->result_size = s->mail_seq = 0;
  s->starts_run = 0;
  s->result_encoding = s->sender = s->actor = s->comment = (struct ff_str){NULL, 0};
  s->answered_at = 0;
  return m;
}

enum ff_rc mailbox_put_back(struct tx *tx, struct execution *x, struct step *s) {
  TRY(race_check_returned_message(tx, x, s));
  struct mail m = remove_signal(x, s);
  const struct step *next = NULL;
  if (s->takes_request) return request_put_back(tx, x, s);
  TRY(step_find_listener(tx, x, m.name, &next));
  if (next && !step_has_approvers(next)) return step_take(tx, x, tx_edit_step(tx, next), &m);
  step_buffer_signal(tx, x, &m);
  return FF_OK;
}

enum ff_rc mailbox_set_aside(struct tx *tx, struct execution *x, struct step *s,
                             struct ff_str reason) {
  struct mail m = remove_signal(x, s);
  struct request_answer rejected = {.outcome = FF_outcome_rejected, .reason = reason};
  if (s->takes_request) TRY(request_answer(tx, x, s, rejected));
  else TRY(mailbox_record_rejected(tx, x, s, &m, reason));
  s->request_key = (struct ff_str){NULL, 0};
  if (s->inbox.len) inbox_set_label(tx_arena(tx), s);
  s->state = FF_step_state_waiting;
  s->saved = 0;
  s->ended_at = 0;
  s->asked_at = tx_now(tx);
  step_track(x, s);
  return step_take_buffered(tx, x, s);
}

/* ---- take_signals ---- */

static enum ff_rc take_check(struct command_check *k) {
  const struct command *a = k->args;
  struct ff_save_step_args *save = ARENA_NEW(k->arena, struct ff_save_step_args);
  if (!text_nonempty(a->take_signals.signal))
    return error_field(k->e, FF_CODE_invalid_input, "signal", "must not be empty");
  TRY(text_check(a->take_signals.signal, "signal", STEP_NAME_MAX_BYTES, k->e));
  *save = (struct ff_save_step_args){
      .handle = a->handle, .name = a->name, .key = a->key, .result_encoding = TEXT_LIT("json")};
  return command_delegate(k, OP_save_step, save);
}

/* A payload that is not JSON becomes a string: its text, or else its base64. */
static void append_payload(struct buffer *list, struct ff_bytes payload) {
  struct ff_str text = text_of(payload.ptr, payload.len);
  struct ff_str value;
  if (!text.len) {
    buffer_printf(list, "null");
  } else if (json_scan_all(text, &value, NULL)) {
    buffer_append_text(list, value);
  } else if (text_is_utf8(text)) {
    json_write_text(list, text);
  } else {
    buffer_printf(list, "\"");
    base64_append(list, payload);
    buffer_printf(list, "\"");
  }
}

struct unread {
  const struct mail **items;
  uint32_t count;
};

static enum ff_rc load_unread(struct command_call *c, struct unread *out) {
  const struct execution *x = c->x;
  struct mail from = {
      .partition = x->partition, .execution_id = x->id, .name = c->args->take_signals.signal};
  uint64_t room = tx_config(c->tx)->max_result_payload_bytes / 2, bytes = 0;
  struct tx_scan scan;
  if (!x->mail_count) return FF_OK;
  if (room > TAKEN_BYTES_MAX) room = TAKEN_BYTES_MAX;
  out->items = ARENA_ARRAY(tx_arena(c->tx), const struct mail *, x->mail_count);
  TRY(tx_scan_open(c->tx, INDEX_mail_by_name, &from, true, SIGNALS_EXPECTED, &scan));
  for (const void *record; out->count < x->mail_count;) {
    TRY(tx_scan_next(&scan, &record));
    const struct mail *m = record;
    if (!m || ((bytes += m->payload.len) > room && out->count)) break;
    out->items[out->count++] = m;
  }
  return FF_OK;
}

static struct ff_bytes list_of(struct arena *arena, struct unread unread) {
  struct buffer list;
  buffer_init(&list);
  buffer_printf(&list, "[");
  for (uint32_t i = 0; i < unread.count; i++) {
    if (i) buffer_printf(&list, ",");
    append_payload(&list, unread.items[i]->payload);
  }
  buffer_printf(&list, "]");
  struct ff_str text = arena_text(arena, buffer_text(&list));
  buffer_fini(&list);
  return (struct ff_bytes){text.ptr, text.len};
}

static enum ff_rc take_unread(struct command_call *c) {
  struct ff_save_step_args save = *(const struct ff_save_step_args *)c->prep->delegate_args;
  struct ff_save_step_result saved = {0};
  struct unread unread = {0};
  TRY(load_unread(c, &unread));
  save.result = list_of(tx_arena(c->tx), unread);
  save.behind = command_started_after(c);
  TRY(command_run_delegate(c, &save, &saved));
  if (saved.outcome != FF_outcome_created) return FF_OK;
  for (uint32_t i = 0; i < unread.count; i++) tx_delete_mail(c->tx, unread.items[i]);
  c->x->mail_count -= unread.count;
  return FF_OK;
}

static enum ff_rc take_run(struct command_call *c) {
  TRY(command_begin_step(c, c->args->name, FF_step_kind_step));
  if (!c->step.stored || !c->step.stored->saved) TRY(take_unread(c));
  return command_report_step(c, c->args->name);
}

const struct command_code command_take_signals = {take_check, take_run};
