/*
 * Signal with start: the signal of a submission goes to the unfinished run with its key, or to a new run (RN-30 …
 * RN-33).
 *
 * A signal can arrive after the task function has last read its mailbox. The commit that completes such a run therefore
 * starts the next one, from the latest submission, and moves the unread signals to it.
 *
 * A request with start follows the same rules, and is handled here as a signal that has a request key.
 */
#include "op/access/access.h"
#include "op/create/submit.h"
#include "op/message/requests.h"
#include "op/message/send_signal.h"
#include "op/publish/cancel_on.h"
#include "op/publish/listener.h"
#include "op/publish/subject.h"
#include "op/step/incomplete_undo.h"
#include "op/step/phase.h"
#include "op/step/unread.h"
#include "op/values/values.h"

#include <stdlib.h>

/* ---- sending ---- */

static struct inbound_request request_in(struct exec_id run, struct ff_str name,
                                         struct ff_str key) {
  return (struct inbound_request){
      .partition = run.partition, .execution_id = run.uuid, .name = name, .request_key = key};
}

static enum ff_rc add_to_new_run(struct tx *tx, struct execution *x, struct mail message,
                                 struct ff_str request_key) {
  x->start_signals++;
  if (request_key.len) {
    struct inbound_request key = request_in(execution_id_of(x), message.name, request_key);
    return request_send(tx, x, tx_insert_new_inbound_request(tx, &key), &message);
  }
  message.partition = x->partition;
  message.execution_id = x->id;
  message.seq = message_next_position(x, false);
  step_buffer_signal(tx, x, &message);
  return FF_OK;
}

static struct mail signal_of(const struct submit *s) {
  return (struct mail){.name = s->args->signal_name,
                       .payload = s->args->signal_payload,
                       .encoding = s->args->signal_encoding,
                       .sender = s->args->signal_sender,
                       .actor = tx_actor(s->tx),
                       .starts_run = 1,
                       .sent_at = tx_now(s->tx)};
}

enum ff_rc signal_start_new(const struct submit *s, struct execution *x) {
  return add_to_new_run(s->tx, x, signal_of(s), submit_request_key(s->args));
}

static enum ff_rc send_request_to(struct tx *tx, struct exec_id id, struct mail message,
                                  struct ff_str request_key, struct ff_error *e) {
  struct inbound_request key = request_in(id, message.name, request_key);
  const struct inbound_request *stored = NULL;
  const struct execution *read = NULL;
  TRY(execution_load(tx, id, &read, e));
  TRY(tx_get_inbound_request(tx, &key, &stored));
  /* A request can move back to a run that it has left, if that run was started again. */
  if (stored && !(stored->moved_to.len && message.seq)) return FF_OK;
  TRY(request_check_capacity(read, e));
  TRY(steps_fire_due_timers(tx, &read));
  struct execution *x = tx_edit_execution(tx, read);
  TRY(subject_current_position(tx, x, &message.event_position));
  struct inbound_request *request =
      stored ? tx_edit_inbound_request(tx, stored) : tx_insert_inbound_request(tx, &key);
  if (stored) {
    request->moved_to = (struct ff_str){0};
    message.sender = stored->sender;
    message.actor = stored->actor;
  }
  TRY(request_send(tx, x, request, &message));
  message_count_start(x, request->open_seq);
  return FF_OK;
}

static enum ff_rc send_to(struct tx *tx, struct exec_id id, const struct mail *signal,
                          struct ff_str idempotency_key, struct ff_error *e) {
  struct ff_send_signal_args send = {.name = signal->name,
                                     .payload = signal->payload,
                                     .payload_encoding = signal->encoding,
                                     .sender = signal->sender,
                                     .idempotency_key = idempotency_key};
  struct ff_send_signal_result sent = {0};
  /* Only a stored signal has a position. */
  struct signal_origin origin = {.starts_run = true, .moved = signal->seq ? signal : NULL};
  return signal_send(tx, id, &send, origin, &sent, e);
}

/* The arguments for a later run. Dates would be out of date by then, and the signal is in the mailbox. */
static struct ff_str encode_arguments(struct arena *arena, struct ff_submit_args later) {
  struct buffer json;
  later.input_payload = later.signal_payload = (struct ff_bytes){0};
  later.signal_name = later.signal_encoding = later.signal_sender = (struct ff_str){0};
  later.request_id = (struct ff_str){0};
  later.delay_until = later.deadline_at = 0;
  if (!later.unique_until) later.unique_until = FF_unique_until_resolved;
  buffer_init(&json);
  values_json(op_infos[OP_submit].args, &later, &json);
  struct ff_str text = arena_text(arena, buffer_text(&json));
  buffer_fini(&json);
  return text;
}

static enum ff_rc save_restart(struct tx *tx, struct execution *x, struct ff_str arguments,
                               struct ff_bytes input) {
  struct restart *key = EXECUTION_KEY(restart, execution_id_of(x));
  const struct restart *stored = NULL;
  if (x->has_restart) TRY(tx_get_restart(tx, key, &stored));
  if (stored && text_equal(stored->arguments, arguments) && bytes_equal(stored->input, input))
    return FF_OK;
  struct restart *restart = stored ? tx_edit_restart(tx, stored) : tx_insert_new_restart(tx, key);
  restart->arguments = arguments;
  restart->input = input;
  x->has_restart = 1;
  return FF_OK;
}

enum ff_rc signal_start_existing(const struct submit *s, struct exec_id holder) {
  struct mail signal = signal_of(s);
  const struct execution *x = NULL;
  /* request_id_remember cannot name a run in another partition, so the run remembers the request. */
  bool foreign =
      holder.partition != s->prep->key.partition && s->prep->request_memory != REQUEST_SIGNAL_KEY;
  struct ff_str signal_key =
      foreign || submit_is_redirected(s) ? s->prep->request_name : (struct ff_str){0};
  struct ff_str request_key = submit_request_key(s->args);
  if (request_key.len) TRY(send_request_to(s->tx, holder, signal, request_key, s->error));
  else TRY(send_to(s->tx, holder, &signal, signal_key, s->error));
  TRY(execution_load(s->tx, holder, &x, s->error));
  if (x->terminal_outcome) TRY(stuck_signals_decide(s->tx, x));
  return save_restart(s->tx, tx_edit_execution(s->tx, x),
                      encode_arguments(tx_arena(s->tx), *s->args), s->args->input_payload);
}

/* ---- handing over ---- */

struct unread_message {
  const struct mail *mail;
  const struct inbound_request *request; /* NULL for a signal */
};

struct unread {
  struct unread_message *items;
  uint32_t count;
};

static int by_arrival(const void *a, const void *b) {
  uint64_t first = ((const struct unread_message *)a)->mail->seq;
  uint64_t second = ((const struct unread_message *)b)->mail->seq;
  return (first > second) - (first < second);
}

static bool has_completed(const struct execution *x) {
  return x->terminal_outcome == FF_terminal_outcome_success;
}

static bool should_move(const struct execution *x, const struct mail *m) {
  bool follows_cancellation = x->cancel_mail_seq && m->seq >= x->cancel_mail_seq;
  return m->starts_run && (has_completed(x) || follows_cancellation);
}

static enum ff_rc list_signals(struct tx *tx, const struct execution *x, struct unread *out) {
  struct mail from = {.partition = x->partition, .execution_id = x->id};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_mail_by_execution, &from, false, x->mail_count + 2, &scan));
  while (out->count < x->mail_count) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    if (should_move(x, record)) out->items[out->count++].mail = record;
  }
  return FF_OK;
}

static enum ff_rc list_requests(struct tx *tx, const struct execution *x, struct unread *out) {
  struct tx_scan scan;
  TRY(requests_scan_open(tx, x, false, TEXT_LIT(""), x->open_requests, &scan));
  for (uint32_t i = 0; i < x->open_requests; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct inbound_request *request = record;
    if (!request || request->taken) break;
    struct mail m = request_as_mail(request);
    if (!should_move(x, &m)) continue;
    out->items[out->count++] =
        (struct unread_message){arena_copy(tx_arena(tx), &m, sizeof m), request};
  }
  return FF_OK;
}

static enum ff_rc list_unread(struct tx *tx, const struct execution *x, struct unread *out) {
  size_t capacity = (size_t)x->mail_count + x->open_requests;
  enum ff_rc worst = FF_OK;
  out->items = ARENA_ARRAY(tx_arena(tx), struct unread_message, capacity);
  if (x->mail_count) tx_note(list_signals(tx, x, out), &worst);
  if (x->open_requests) tx_note(list_requests(tx, x, out), &worst);
  qsort(out->items, out->count, sizeof *out->items, by_arrival);
  return worst;
}

static enum ff_rc decode_submit(struct tx *tx, const struct restart *restart, struct submit *out) {
  struct arena *arena = tx_arena(tx);
  struct ff_submit_args *args = ARENA_NEW(arena, struct ff_submit_args);
  struct submit_prep *prep = ARENA_NEW(arena, struct submit_prep);
  const struct json *json;
  struct json_error problem;
  *out = (struct submit){tx, args, prep, NULL};
  if (!json_parse(restart->arguments, arena, &json, &problem)) return FF_VALIDATION;
  TRY(values_parse_json(op_infos[OP_submit].args, args, json, arena, &(struct ff_error){0}));
  args->input_payload = restart->input;
  TRY(submit_prepare(tx_config(tx), args, prep, arena, NULL));
  prep->create.origin = ORIGIN_SUCCESSOR;
  prep->create.policy.start_by = 0; /* the date was meant for an earlier run */
  if (!submit_is_redirected(out)) return FF_OK;
  /* The task's key is in another shard, so the next run takes over the moved run's key of a queue. */
  prep->key = prep->other;
  prep->other = (struct key_name){0};
  prep->create.key_by_kind = false;
  prep->create.id.partition = restart->partition;
  return FF_OK;
}

/* The next run gets the events that followed its first signal. A signal that a wait has returned has only a time. */
static enum ff_rc position_next_run(struct tx *tx, const struct execution *x,
                                    const struct mail *first, struct execution *next) {
  next->event_position = later_position(first->event_position, event_position_at(first->sent_at));
  return listeners_inherit(tx, x, next);
}

/* Retention may delete the earlier run first, so a repeated submission must return the run that has the reply. */
static enum ff_rc redirect_repeats(const struct submit *s, const struct inbound_request *request,
                                   struct exec_id next) {
  struct arena *arena = tx_arena(s->tx);
  struct ff_submit_args args = *s->args;
  struct submit_prep prep = *s->prep;
  if (!prep.key.of_kind) return FF_OK; /* another shard has the request's key */
  args.signal_name = request->name;
  args.request_id =
      arena_printf(arena, FF_REQUEST_KEY_PREFIX TEXT_FMT, TEXT_ARG(request->request_key));
  request_id_prepare(&args, &prep, arena);
  return request_id_remember(&(struct submit){s->tx, &args, &prep, NULL}, next);
}

static enum ff_rc move_message(const struct submit *s, struct execution *x,
                               struct unread_message message, struct execution *next, bool is_new) {
  struct exec_id next_id = execution_id_of(next);
  struct ff_str key = message.request ? message.request->request_key : (struct ff_str){0};
  if (is_new) TRY(add_to_new_run(s->tx, next, *message.mail, key));
  else if (message.request) TRY(send_request_to(s->tx, next_id, *message.mail, key, NULL));
  else TRY(send_to(s->tx, next_id, message.mail, key, NULL));
  x->start_signals--;
  if (message.request) {
    request_close_as_moved(s->tx, x, message.request, next_id);
    return redirect_repeats(s, message.request, next_id);
  }
  tx_delete_mail(s->tx, message.mail);
  x->mail_count--;
  return FF_OK;
}

/* The signals were acknowledged, so the next run is created even if its queue is draining. Another run holds the key
 * only if this one failed and was retried. */
static enum ff_rc move_to_next_run(struct tx *tx, struct execution *x,
                                   const struct restart *restart, struct unread unread) {
  struct submit s;
  struct exec_id holder = {0};
  struct execution *next = NULL;
  TRY(decode_submit(tx, restart, &s));
  TRY(submit_find_holder(&s, &holder));
  if (uuid_equal(holder.uuid, x->id)) return FF_OK; /* it failed, and is not resolved */
  if (uuid_is_nil(holder.uuid)) {
    struct execution key = {.partition = s.prep->create.id.partition, .id = tx_mint_uuid(tx)};
    const struct execution *absent = NULL;
    /* This operation can only cancel a new run whose ID it has read. */
    if (x->has_subject_run) TRY(tx_get_execution(tx, &key, &absent));
    TRY(submit_create(&s, key.id, &next));
    TRY(position_next_run(tx, x, unread.items[0].mail, next));
  } else {
    const struct execution *read = NULL;
    TRY(execution_load(tx, holder, &read, NULL));
    next = tx_edit_execution(tx, read);
  }
  if (!next->has_restart) TRY(save_restart(tx, next, restart->arguments, restart->input));
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < unread.count; i++) {
    enum ff_rc rc = move_message(&s, x, unread.items[i], next, uuid_is_nil(holder.uuid));
    if (rc != FF_OK && rc != FF_MISS) return worst == FF_MISS ? worst : rc;
    tx_note(rc, &worst);
  }
  TRY(worst);
  return uuid_is_nil(holder.uuid) ? cancel_on_apply_to_successor(tx, x, next) : FF_OK;
}

/* A run that has cleaned up can't be resumed, so no retry would read the signals that came after the request. */
enum ff_rc signal_start_should_hand_over(struct tx *tx, const struct execution *x,
                                         enum ff_terminal_outcome outcome, bool *should) {
  struct run_phase phase;
  *should = outcome == FF_terminal_outcome_success;
  bool has_messages = x->mail_count || x->open_requests;
  if (*should || !has_messages || x->erasing || text_equal_c(x->cancelled_by, "replace"))
    return FF_OK;
  if (run_phase_of(tx, x, &phase) == FF_MISS) return FF_MISS;
  *should = phase.has_followers;
  return FF_OK;
}

enum ff_rc signal_start_hand_over(struct tx *tx, struct execution *x) {
  const struct restart *restart = NULL;
  struct unread unread = {0};
  if (!x->mail_count && !x->open_requests) return FF_OK;
  enum ff_rc rc = tx_get_restart(tx, EXECUTION_KEY(restart, execution_id_of(x)), &restart);
  tx_note(list_unread(tx, x, &unread), &rc);
  /* If such a signal started the run and it read none, its task would restart forever. */
  bool may_restart = !has_completed(x) || x->predates_signals || unread.count < x->start_signals;
  if (rc == FF_OK && restart && unread.count && may_restart)
    rc = move_to_next_run(tx, x, restart, unread);
  /* No error may keep the run from finishing. Signals that were not moved stay in its mailbox. */
  return rc == FF_MISS ? FF_MISS : FF_OK;
}
