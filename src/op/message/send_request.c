/*
 * send_request and read_reply: the caller's side of a request.
 */
#include "op/access/access.h"
#include "op/message/requests.h"
#include "op/publish/cancel_on.h"
#include "op/values/value_types.h"

enum { KEY_MAX_BYTES = 256, SENDER_MAX_BYTES = 256 };

static enum ff_rc check_key(struct ff_str key, struct ff_error *e) {
  if (!key.len)
    return error_field(e, FF_CODE_invalid_input, "idempotency_key", "must not be empty");
  return text_check(key, "idempotency_key", KEY_MAX_BYTES, e);
}

static struct inbound_request key_of(struct exec_id run, struct ff_str name, struct ff_str key) {
  return (struct inbound_request){
      .partition = run.partition, .execution_id = run.uuid, .name = name, .request_key = key};
}

/* ---- send_request ---- */

static enum ff_rc send_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_send_request_args *a = args;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e));
  TRY(message_check_name(a->name, "name", e));
  if (text_present(a->idempotency_key)) TRY(check_key(a->idempotency_key, e));
  TRY(encoding_check(a->payload_encoding, "payload_encoding", e));
  TRY(text_check(a->sender, "sender", SENDER_MAX_BYTES, e));
  return message_check_size(a->payload, "payload", e);
}

/* Most runs are in their first generation, so their open waits are loaded together with the run. */
static void send_declare(struct declare *d, const void *args, const void *prep) {
  enum { OPEN_WAITS_EXPECTED = 4 };
  const struct ff_send_request_args *a = args;
  const struct exec_id *id = prep;
  struct inbound_request request = key_of(*id, a->name, a->idempotency_key);
  struct step first = {.partition = id->partition, .execution_id = id->uuid};
  declare_prepared_execution(d, args, prep);
  declare_scan(d, INDEX_step_open, &first, false, OPEN_WAITS_EXPECTED);
  if (a->idempotency_key.len) declare_get_absent(d, RECORD_KIND_inbound_request, &request);
}

static struct ff_str generate_key(struct tx *tx) {
  char text[37];
  uuid_format(tx_mint_uuid(tx), text);
  return arena_text(tx_arena(tx), ff_text(text));
}

static enum ff_rc send_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_send_request_args *a = args;
  const struct exec_id *id = prep;
  struct ff_send_request_result *r = result;
  const struct execution *read = NULL;
  const struct inbound_request *stored = NULL;
  bool has_key = text_present(a->idempotency_key);
  r->idempotency_key = has_key ? a->idempotency_key : generate_key(tx);
  struct inbound_request key = key_of(*id, a->name, r->idempotency_key);
  TRY(execution_load(tx, *id, &read, e));
  if (has_key) TRY(tx_get_inbound_request(tx, &key, &stored));
  if (!stored) TRY(cancel_on_apply_pending(tx, &read));
  if (stored || read->lifecycle_phase == FF_lifecycle_phase_terminal) {
    r->outcome = stored ? FF_outcome_duplicate : FF_outcome_already_terminal;
    return FF_OK;
  }
  TRY(request_check_capacity(read, e));
  TRY(steps_fire_due_timers(tx, &read));
  struct execution *x = tx_edit_execution(tx, read);
  struct inbound_request *request =
      has_key ? tx_insert_inbound_request(tx, &key) : tx_insert_new_inbound_request(tx, &key);
  struct mail message = {.payload = a->payload,
                         .encoding = a->payload_encoding,
                         .sender = a->sender,
                         .actor = tx_actor(tx)};
  TRY(request_send(tx, x, request, &message));
  r->outcome = request->taken ? FF_outcome_resumed : FF_outcome_accepted;
  return FF_OK;
}

const struct op_code op_code_send_request = {sizeof(struct exec_id), send_prepare, send_declare,
                                             send_run};

/* ---- read_reply ---- */

static enum ff_rc read_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_read_reply_args *a = args;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e));
  TRY(message_check_name(a->name, "name", e));
  return check_key(a->idempotency_key, e);
}

static void read_declare(struct declare *d, const void *args, const void *prep) {
  const struct ff_read_reply_args *a = args;
  struct inbound_request key = key_of(*(const struct exec_id *)prep, a->name, a->idempotency_key);
  declare_prepared_execution(d, args, prep);
  declare_get(d, RECORD_KIND_inbound_request, &key);
}

static enum ff_rc read_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_read_reply_args *a = args;
  const struct exec_id *id = prep;
  struct ff_read_reply_result *r = result;
  struct inbound_request key = key_of(*id, a->name, a->idempotency_key);
  const struct inbound_request *request = NULL;
  const struct execution *x = NULL;
  TRY(execution_load(tx, *id, &x, e));
  if (x->request_count) TRY(tx_get_inbound_request(tx, &key, &request));
  if (request && !request->open_seq) {
    r->outcome = request->outcome;
    r->value = text_of(request->data.ptr, request->data.len);
    r->value_encoding = request->encoding;
    r->reason = request->reason;
    r->moved_to = request->moved_to;
  } else if (x->lifecycle_phase == FF_lifecycle_phase_terminal) {
    r->outcome = FF_outcome_closed;
    r->reason = arena_printf(tx_arena(tx), "the run has finished (%s) without replying",
                             ff_word(FF_WORD_public_state, execution_public_state(x)));
  } else {
    r->outcome = request ? FF_outcome_timed_out : FF_outcome_not_found;
  }
  return FF_OK;
}

const struct op_code op_code_read_reply = {sizeof(struct exec_id), read_prepare, read_declare,
                                           read_run};
