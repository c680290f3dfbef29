/*
 * Signal with start: the signal of a submission goes to the unfinished run with its key, or to a new run (RN-30 …
 * RN-33).
 *
 * A signal can arrive after the task function has last read its mailbox. The commit that completes such a run therefore
 * starts the next one, from the latest submission, and moves the unread signals to it.
 */
#include "op/access/access.h"
#include "op/create/submit.h"
#include "op/message/send_signal.h"
#include "op/publish/cancel_on.h"
#include "op/publish/listener.h"
#include "op/step/phase.h"
#include "op/step/step.h"
#include "op/values.h"

#include <stdlib.h>

/* ---- sending ---- */

static void add_to_new_run(struct tx *tx, struct execution *x, const struct mail *signal) {
  struct mail at = {
      .partition = x->partition, .execution_id = x->id, .name = signal->name, .seq = ++x->mail_seq};
  struct mail *m = tx_insert_new_mail(tx, &at);
  m->payload = signal->payload;
  m->encoding = signal->encoding;
  m->sender = signal->sender;
  m->actor = signal->actor;
  m->sent_at = signal->sent_at;
  m->event_position = signal->event_position;
  m->starts_run = 1;
  x->mail_count++;
  x->start_signals++;
}

static struct mail signal_of(const struct submit *s) {
  return (struct mail){.name = s->args->signal_name,
                       .payload = s->args->signal_payload,
                       .encoding = s->args->signal_encoding,
                       .sender = s->args->signal_sender,
                       .actor = tx_actor(s->tx),
                       .sent_at = tx_now(s->tx)};
}

void signal_start_new(const struct submit *s, struct execution *x) {
  struct mail signal = signal_of(s);
  add_to_new_run(s->tx, x, &signal);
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
  later.unique_until = FF_unique_until_finished;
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
  TRY(send_to(s->tx, holder, &signal, signal_key, s->error));
  TRY(execution_load(s->tx, holder, &x, s->error));
  return save_restart(s->tx, tx_edit_execution(s->tx, x),
                      encode_arguments(tx_arena(s->tx), *s->args), s->args->input_payload);
}

/* ---- handing over ---- */

struct unread {
  const struct mail **items;
  uint32_t count;
};

static int by_arrival(const void *a, const void *b) {
  uint64_t first = (*(const struct mail *const *)a)->seq;
  uint64_t second = (*(const struct mail *const *)b)->seq;
  return (first > second) - (first < second);
}

static bool has_completed(const struct execution *x) {
  return x->terminal_outcome == FF_terminal_outcome_success;
}

static enum ff_rc list_unread(struct tx *tx, const struct execution *x, struct unread *out) {
  struct mail from = {.partition = x->partition, .execution_id = x->id};
  struct tx_scan scan;
  out->items = ARENA_ARRAY(tx_arena(tx), const struct mail *, x->mail_count);
  TRY(tx_scan_open(tx, INDEX_mail_by_execution, &from, false, x->mail_count + 2, &scan));
  while (out->count < x->mail_count) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    const struct mail *m = record;
    bool follows_request = x->cancel_mail_seq && m->seq >= x->cancel_mail_seq;
    if (m->starts_run && (has_completed(x) || follows_request)) out->items[out->count++] = m;
  }
  qsort(out->items, out->count, sizeof *out->items, by_arrival);
  return FF_OK;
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
  if (!tx_has_feature(tx, FEATURE_signal_positions)) return FF_OK;
  next->event_position = later_position(first->event_position, event_position_at(first->sent_at));
  return listeners_inherit(tx, x, next);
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
  if (uuid_is_nil(holder.uuid)) {
    struct execution key = {.partition = s.prep->create.id.partition, .id = tx_mint_uuid(tx)};
    const struct execution *absent = NULL;
    /* This operation can only cancel a new run whose ID it has read. */
    if (x->has_subject_run) TRY(tx_get_execution(tx, &key, &absent));
    TRY(submit_create(&s, key.id, &next));
    TRY(position_next_run(tx, x, unread.items[0], next));
  } else {
    const struct execution *read = NULL;
    TRY(execution_load(tx, holder, &read, NULL));
    next = tx_edit_execution(tx, read);
  }
  if (!next->has_restart) TRY(save_restart(tx, next, restart->arguments, restart->input));
  for (uint32_t i = 0; i < unread.count; i++) {
    if (uuid_is_nil(holder.uuid)) add_to_new_run(tx, next, unread.items[i]);
    else TRY(send_to(tx, holder, unread.items[i], (struct ff_str){0}, NULL));
    tx_delete_mail(tx, unread.items[i]);
    x->mail_count--;
    x->start_signals--;
  }
  return uuid_is_nil(holder.uuid) ? cancel_on_apply_to_successor(tx, x, next) : FF_OK;
}

/* A run that has cleaned up can't be resumed, so no retry would read the signals that came after the request. */
enum ff_rc signal_start_should_hand_over(struct tx *tx, const struct execution *x,
                                         enum ff_terminal_outcome outcome, bool *should) {
  struct run_phase phase;
  *should = outcome == FF_terminal_outcome_success;
  if (*should || !x->mail_count || x->erasing || text_equal_c(x->cancelled_by, "replace"))
    return FF_OK;
  if (run_phase_of(tx, x, &phase) == FF_MISS) return FF_MISS;
  *should = phase.has_followers && tx_has_feature(tx, FEATURE_compensation);
  return FF_OK;
}

enum ff_rc signal_start_hand_over(struct tx *tx, struct execution *x) {
  const struct restart *restart = NULL;
  struct unread unread = {0};
  if (!x->mail_count) return FF_OK;
  enum ff_rc rc = tx_get_restart(tx, EXECUTION_KEY(restart, execution_id_of(x)), &restart);
  tx_note(list_unread(tx, x, &unread), &rc);
  /* If such a signal started the run and it read none, its task would restart forever. */
  bool may_restart = !has_completed(x) || x->predates_signals || unread.count < x->start_signals;
  if (rc == FF_OK && restart && unread.count && may_restart)
    rc = move_to_next_run(tx, x, restart, unread);
  /* No error may keep the run from finishing. Signals that were not moved stay in its mailbox. */
  return rc == FF_MISS ? FF_MISS : FF_OK;
}
