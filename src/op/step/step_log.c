/*
 * Writes the step log (step_log.h), and reads it for list_step_attempts.
 */
#include "op/step/step_log.h"

#include "op/values/encrypted.h"
#include "op/execution/read.h"
#include "op/step/cause.h"
#include "op/step/recorded_calls.h"

enum {
  LOG_MAX_BYTES = 32 << 20,
  ENTRY_OVERHEAD_BYTES = 1024, /* also bounds the number of entries */
  MESSAGE_MAX_BYTES = 4096,
  ATTEMPTS_MAX = 100,
  DELETE_AT_ONCE = 1000
};

READ_TAKES_ID(list_step_attempts);

/* An entry's position is the size of the log before it, so it needs no read to be unique. */
static struct step_log *insert(struct tx *tx, struct execution *x, const struct step *s,
                               size_t growth) {
  struct step_log key = {.partition = s->partition,
                         .execution_id = s->execution_id,
                         .name = s->name,
                         .step_key = s->step_key,
                         .position = x->step_log_bytes};
  x->step_log_bytes += (uint32_t)growth;
  return tx_insert_new_step_log(tx, &key);
}

/* NULL if the log is full. */
static struct step_log *append(struct tx *tx, struct execution *x, const struct step *s,
                               size_t bytes) {
  return x->step_log_bytes < LOG_MAX_BYTES ? insert(tx, x, s, ENTRY_OVERHEAD_BYTES + bytes) : NULL;
}

void step_log_input(struct tx *tx, struct execution *x, const struct step *s,
                    struct ff_bytes input) {
  struct step_log *entry = input.len ? append(tx, x, s, input.len) : NULL;
  if (entry) entry->data = input;
}

static struct step_log *append_outcome(struct tx *tx, struct execution *x, const struct step *s) {
  /* A part of an encrypted message could not be decrypted. */
  struct ff_str message =
      value_is_encrypted(s->reason) ? s->reason : text_cut(s->reason, MESSAGE_MAX_BYTES);
  struct step_log *entry = append(tx, x, s, message.len + s->result.len);
  if (!entry) return NULL;
  entry->attempt = s->tries ? s->tries - 1 : 0;
  entry->category = s->category;
  entry->reason = message;
  return entry;
}

void step_log_failure(struct tx *tx, struct execution *x, const struct step *s, uint64_t took_ms) {
  struct step_log *entry = s->tries <= ATTEMPTS_MAX ? append_outcome(tx, x, s) : NULL;
  if (!entry) return;
  entry->state = FF_history_state_failed;
  entry->ended_at = tx_now(tx);
  entry->began_at = entry->ended_at - (took_ms < (uint64_t)entry->ended_at ? (int64_t)took_ms : 0);
}

void step_log_superseded(struct tx *tx, struct execution *x, const struct step *s) {
  if (!s->saved || s->state == FF_step_state_withdrawn || step_is_recorded_calls(s->name)) return;
  struct step_log *entry = append_outcome(tx, x, s);
  if (!entry) return;
  entry->state = (uint8_t)step_history_state(tx, x, s);
  entry->superseded = 1;
  entry->began_at = s->tries > 1 ? 0 : s->began_at; /* a step stores when its first attempt began */
  entry->ended_at = s->ended_at;
  entry->data = s->result;
  entry->result_encoding = s->result_encoding;
  entry->result_size = s->result_size;
}

/* Deletes the run's oldest results until they have freed `bytes` or none is left. */
static enum ff_rc evict_results(struct tx *tx, const struct execution *x, size_t bytes) {
  struct step_log from = {.partition = x->partition,
                          .execution_id = x->id,
                          .name = TEXT_LIT(""),
                          .step_key = TEXT_LIT("")};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_step_log_by_step, &from, false, 1, &scan));
  for (size_t freed = 0; freed < ENTRY_OVERHEAD_BYTES + bytes;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct step_log *entry = record;
    if (!entry) break;
    freed += ENTRY_OVERHEAD_BYTES + entry->data.len;
    tx_delete_step_log(tx, entry);
  }
  return FF_OK;
}

/* No step has an empty name, so that name stands for the run. */
enum ff_rc step_log_result(struct tx *tx, struct execution *x, struct ff_bytes result) {
  struct step run = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  if (!result.len) return FF_OK;
  struct step_log *entry = append(tx, x, &run, result.len);
  if (!entry) {
    TRY(evict_results(tx, x, result.len));
    entry = insert(tx, x, &run, 1); /* the log has not grown, but the next position must differ */
  }
  entry->state = FF_history_state_completed;
  entry->superseded = 1;
  entry->attempt = x->attempt_index;
  entry->began_at = x->attempt_started_at;
  entry->ended_at = x->completed_at;
  entry->data = result;
  entry->result_encoding = x->result_encoding;
  entry->result_size = result.len;
  return FF_OK;
}

enum ff_rc step_log_delete(struct tx *tx, const struct execution *x) {
  struct step_log from = {.partition = x->partition, .execution_id = x->id};
  struct tx_scan scan;
  if (!x->step_log_bytes) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_step_log_by_execution, &from, false, DELETE_AT_ONCE, &scan));
  for (const void *record;;) {
    TRY(tx_scan_next(&scan, &record));
    if (!record) return FF_OK;
    tx_delete_step_log(tx, record);
  }
}

/* ---- list_step_attempts ---- */

static enum ff_rc list_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_list_step_attempts_args *a = args;
  if (a->name.ptr || a->key.len) TRY(step_check_name(a->name, a->key, e));
  return read_prepare_id(config, args, prep, arena, e);
}

static struct ff_step_attempt view_attempt(const struct step_log *entry) {
  return (struct ff_step_attempt){.attempt = entry->attempt,
                                  .status = entry->state,
                                  .superseded = entry->superseded,
                                  .started_at = entry->began_at,
                                  .finished_at = entry->ended_at,
                                  .error_type = entry->category,
                                  .error_message = entry->reason,
                                  .result = entry->data,
                                  .result_encoding = entry->result_encoding,
                                  .result_size = entry->result_size};
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_list_step_attempts_args *a = args;
  struct ff_list_step_attempts_result *r = result;
  struct ff_step_attempt *items = ARENA_ARRAY(tx_arena(tx), struct ff_step_attempt, ATTEMPTS_MAX);
  const struct execution *x;
  struct tx_scan scan;
  size_t count = 0;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &x, e));
  if (!x->step_log_bytes) return FF_OK;
  struct step_log from = {.partition = x->partition,
                          .execution_id = x->id,
                          .name = a->name.len ? a->name : TEXT_LIT(""),
                          .step_key = a->key.len ? a->key : TEXT_LIT("")};
  TRY(tx_scan_open(tx, INDEX_step_log_by_step, &from, false, ATTEMPTS_MAX, &scan));
  for (const void *record;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct step_log *entry = record;
    if (!entry) break;
    if (!entry->state) {
      r->input = entry->data;
      continue;
    }
    if (count == ATTEMPTS_MAX) memmove(items, items + 1, --count * sizeof *items);
    items[count++] = view_attempt(entry);
  }
  r->attempts = (struct ff_step_attempts){items, count};
  return FF_OK;
}

const struct op_code op_code_list_step_attempts = {sizeof(struct exec_id), list_prepare,
                                                   declare_prepared_execution, list_run};
