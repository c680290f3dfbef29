/*
 * emit_events: the holder of a lease appends events to the stream of its run.
 *
 * Positions make the operation idempotent. Outside steps they are counted on the run, and inside a
 * step in its step_output record, which also identifies the call of the step's function.
 */
#include "base/json/json_scan.h"
#include "op/hooks.h"
#include "op/step/step.h"
#include "op/stream/unconfirmed.h"

#define FRAME_TARGET_BYTES 32768 /* a frame ends with the event that reaches this size */
#define OUTPUTS_AT_ONCE 1000

/* ---- appending ---- */

static struct step_output output_key(struct exec_id run, struct ff_str name, struct ff_str key) {
  return (struct step_output){.partition = run.partition,
                              .execution_id = run.uuid,
                              .name = name,
                              .step_key = text_nonempty(key) ? key : TEXT_LIT("")};
}

static enum ff_rc open_stream(struct tx *tx, const struct execution *x, struct stream **out) {
  struct stream key = run_stream_key(execution_id_of(x));
  const struct stream *stored = NULL;
  TRY(tx_get_stream(tx, &key, &stored));
  *out = stored ? tx_edit_stream(tx, stored) : tx_insert_stream(tx, &key);
  if (!stored) (*out)->created_at = tx_now(tx);
  return FF_OK;
}

static struct frame *append_frame(struct tx *tx, struct stream *s, struct ff_str name,
                                  struct ff_str key, size_t events) {
  s->last_n += events;
  s->retained++;
  s->last_frame_at = tx_now(tx);
  struct frame *f = tx_insert_new_frame(tx, &(struct frame){.partition = s->partition,
                                                            .execution_id = s->execution_id,
                                                            .attempt_index = RUN_STREAM_ATTEMPT,
                                                            .n = s->last_n});
  f->appended_at = tx_now(tx);
  f->frame_type = text_nonempty(name) ? name : TEXT_LIT("");
  if (text_nonempty(key)) f->correlation_id = key;
  f->has_seq = true;
  f->seq = s->last_n - events + 1;
  return f;
}

/* A reset doesn't count against the stream's limits, so that saving a step never fails on one. */
static void append_reset(struct tx *tx, struct stream *s, const struct step_output *output) {
  append_frame(tx, s, output->name, output->step_key, 1)->seq = output->first_id;
}

static void reset_unconfirmed(struct tx *tx, struct execution *x, struct stream *s,
                              uint64_t first_id) {
  append_reset(tx, s, &(struct step_output){.first_id = first_id});
  s->outside_reset_id = s->last_n;
  x->emitted -= x->emits_unconfirmed;
  x->emits_unconfirmed = 0;
}

static void append_values(struct tx *tx, struct stream *s, const struct ff_emit_events_args *a,
                          struct ff_strs values) {
  for (size_t first = 0, end = 0; first < values.count; first = end) {
    size_t size = 0;
    while (end < values.count && size < FRAME_TARGET_BYTES) size += values.items[end++].len + 1;
    char *payload = arena_alloc(tx_arena(tx), size), *at = payload;
    for (size_t i = first; i < end; i++) {
      memcpy(at, values.items[i].ptr, values.items[i].len);
      at += values.items[i].len;
      *at++ = EVENT_SEPARATOR;
    }
    append_frame(tx, s, a->name, a->key, end - first)->payload =
        (struct ff_bytes){payload, size - 1};
    s->frame_count += end - first;
    s->total_bytes += size - (end - first);
  }
}

/* A rejected call still commits the flag that tells readers about the loss. */
static enum ff_rc check_capacity(struct tx *tx, const struct execution *x, struct stream *s,
                                 struct ff_strs values, struct ff_error *e) {
  uint64_t bytes = s->total_bytes, events = s->frame_count + values.count;
  for (size_t i = 0; i < values.count; i++) bytes += values.items[i].len;
  bool too_many = events > FF_RUN_STREAM_MAX_EVENTS;
  if (!too_many && bytes <= FF_RUN_STREAM_MAX_BYTES) return FF_OK;
  s->truncated = true;
  if (!x->has_stream) tx_edit_execution(tx, x)->has_stream = true;
  tx_commit_on_error(tx);
  return error_field(e, FF_CODE_retention_limit_exceeded, "values",
                     "the stream would have %llu %s, which exceeds the limit of %u; continue in "
                     "a new run",
                     (unsigned long long)(too_many ? events : bytes), too_many ? "events" : "bytes",
                     too_many ? FF_RUN_STREAM_MAX_EVENTS : FF_RUN_STREAM_MAX_BYTES);
}

/* The values that follow the `stored` ones. */
static enum ff_rc new_values(const struct ff_emit_events_args *a, uint64_t stored,
                             struct ff_strs *out, struct ff_error *e) {
  *out = (struct ff_strs){NULL, 0};
  if (a->position > stored)
    return error_field(e, FF_CODE_invalid_input, "position",
                       "must be at most %llu, the number of stored events, got %llu",
                       (unsigned long long)stored, (unsigned long long)a->position);
  size_t known = (size_t)(stored - a->position);
  if (known < a->values.count)
    *out = (struct ff_strs){a->values.items + known, a->values.count - known};
  return FF_OK;
}

/* ---- emit_events ---- */

enum ff_rc run_stream_check_values(struct ff_strs values, struct ff_error *e) {
  if (values.count > FF_EMIT_MAX_EVENTS)
    return error_field(e, FF_CODE_invalid_input, "values", "must have at most %d items, got %zu",
                       FF_EMIT_MAX_EVENTS, values.count);
  for (size_t i = 0; i < values.count; i++) {
    struct ff_str value;
    struct json_error problem;
    if (values.items[i].len > FF_EVENT_MAX_BYTES)
      return error_field(e, FF_CODE_payload_too_large, "values",
                         "an event must be at most %d bytes, got %zu in item %zu",
                         FF_EVENT_MAX_BYTES, values.items[i].len, i);
    if (!values.items[i].len)
      return error_field(e, FF_CODE_invalid_input, "values", "item %zu is empty", i);
    if (!json_scan_all(values.items[i], &value, &problem))
      return error_field(e, FF_CODE_invalid_input, "values", "item %zu is not valid JSON: %s", i,
                         problem.message);
  }
  return FF_OK;
}

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_emit_events_args *a = args;
  (void)arena;
  TRY(handle_check_tag(config, &a->handle, e));
  if (a->name.len || a->key.len) TRY(step_check_name(a->name, a->key, e));
  TRY(run_stream_check_values(a->values, e));
  return handle_decode(&a->handle, config->backend, config->flow_partitions, prep, e);
}

static void declare(struct declare *d, const void *args, const void *prep) {
  const struct ff_emit_events_args *a = args;
  const struct handle_body *handle = prep;
  struct stream stream = run_stream_key(handle->execution);
  struct step_output output = output_key(handle->execution, a->name, a->key);
  declare_prepared_execution(d, args, prep);
  declare_get(d, RECORD_KIND_stream, &stream);
  if (a->name.len) declare_get(d, RECORD_KIND_step_output, &output);
}

static enum ff_rc emit_outside_step(struct tx *tx, const struct execution *read,
                                    const struct ff_emit_events_args *a, struct ff_strs *values,
                                    struct ff_error *e) {
  struct stream *s;
  read = run_stream_begin_attempt(tx, read);
  if (read->emits_unconfirmed && a->position <= read->emitted) {
    struct execution *x = tx_edit_execution(tx, read);
    uint64_t differing_id;
    TRY(open_stream(tx, x, &s));
    TRY(unconfirmed_compare(tx, x, s, a->position, a->values, &differing_id));
    if (differing_id) reset_unconfirmed(tx, x, s, differing_id);
    read = x;
  }
  TRY(new_values(a, read->emitted, values, e));
  if (!values->count) return FF_OK;
  TRY(open_stream(tx, read, &s));
  TRY(check_capacity(tx, read, s, *values, e));
  struct execution *x = tx_edit_execution(tx, read);
  if (!x->emitted) s->outside_first_id = s->last_n + 1;
  x->has_stream = true;
  x->emit_attempt = x->attempt_index;
  x->emitted += values->count;
  append_values(tx, s, a, *values);
  return FF_OK;
}

/* The run is written with the first events of each call. That makes this commit conflict with a
 * takeover, after which another worker could save the step without seeing these events. */
static void begin_call(struct tx *tx, const struct execution *read, const struct stream *s,
                       struct step_output *output, uint32_t attempt) {
  struct execution *x = tx_edit_execution(tx, read);
  x->has_stream = x->has_step_output = true;
  output->generation = x->generation;
  output->lease_epoch = x->current_lease_epoch;
  output->attempt = attempt;
  output->first_id = s->last_n + 1;
  output->emitted = 0;
}

static enum ff_rc emit_in_step(struct tx *tx, const struct execution *x,
                               const struct ff_emit_events_args *a, struct ff_strs *values,
                               struct ff_error *e) {
  struct step step_key = step_key_of(x, a->name, a->key);
  struct step_output key = output_key(execution_id_of(x), a->name, a->key);
  const struct step *step = NULL;
  const struct step_output *stored = NULL;
  struct stream *s;
  if (!x->open_steps) tx_expect_absent(tx, RECORD_KIND_step, &step_key);
  TRY(tx_get_step(tx, &step_key, &step));
  TRY(tx_get_step_output(tx, &key, &stored));
  bool same_step = stored && stored->generation == x->generation;
  bool same_lease = same_step && stored->lease_epoch == x->current_lease_epoch;
  bool same_call = same_lease && stored->attempt == a->attempt;
  if (step && (step->saved || a->attempt < step->tries)) return FF_OK;
  if (same_lease && a->attempt < stored->attempt) return FF_OK;
  TRY(new_values(a, same_call ? stored->emitted : 0, values, e));
  if (!values->count) return FF_OK;
  TRY(open_stream(tx, x, &s));
  TRY(check_capacity(tx, x, s, *values, e));
  if (same_step && !same_call) append_reset(tx, s, stored);
  struct step_output *output =
      stored ? tx_edit_step_output(tx, stored) : tx_insert_step_output(tx, &key);
  if (!same_call) begin_call(tx, x, s, output, a->attempt);
  output->emitted += values->count;
  append_values(tx, s, a, *values);
  return FF_OK;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_emit_events_args *a = args;
  const struct handle_body *handle = prep;
  struct ff_emit_events_result *r = result;
  struct fence fence = fence_of_handle(handle);
  const struct execution *x = NULL;
  struct ff_strs values = {NULL, 0};
  TRY(execution_load(tx, handle->execution, &x, e));
  TRY(fence_check(tx, x, &fence, FENCE_LIGHT, e));
  TRY(a->name.len ? emit_in_step(tx, x, a, &values, e) : emit_outside_step(tx, x, a, &values, e));
  r->appended = (uint32_t)values.count;
  r->cancel_asked = x->cancel_asked;
  return FF_OK;
}

const struct op_code op_code_emit_events = {sizeof(struct handle_body), prepare, declare, run};

/* ---- when a step finishes ---- */

enum ff_rc run_stream_replace_step_events(struct tx *tx, const struct execution *x,
                                          const struct step *step, struct ff_strs values) {
  struct ff_emit_events_args source = {.name = step->name, .key = step->step_key};
  struct step_output key = output_key(execution_id_of(x), step->name, step->step_key);
  const struct step_output *stored = NULL;
  struct stream *s;
  if (!x->has_step_output && !values.count) return FF_OK;
  TRY(tx_get_step_output(tx, &key, &stored));
  bool has_events = stored && stored->generation == x->generation;
  if (!has_events && !values.count) return FF_OK;
  TRY(open_stream(tx, x, &s));
  if (has_events) append_reset(tx, s, stored);
  struct step_output *output =
      stored ? tx_edit_step_output(tx, stored) : tx_insert_step_output(tx, &key);
  begin_call(tx, x, s, output, step->tries);
  /* A full stream drops events, but never fails their step. */
  if (check_capacity(tx, x, s, values, NULL) != FF_OK) return FF_OK;
  output->emitted = values.count;
  append_values(tx, s, &source, values);
  return FF_OK;
}

enum ff_rc run_stream_complete_step_events(struct tx *tx, const struct execution *x,
                                           const struct ff_emit_events_args *all,
                                           struct ff_error *e) {
  struct ff_strs added;
  struct ff_error problem = {0};
  enum ff_rc rc = emit_in_step(tx, x, all, &added, &problem);
  if (rc == FF_OK || problem.code == FF_CODE_retention_limit_exceeded) return FF_OK;
  if (e) *e = problem;
  return rc;
}

static enum ff_rc mark_truncated(struct tx *tx, const struct execution *x) {
  struct stream *s;
  TRY(open_stream(tx, x, &s));
  s->truncated = true;
  tx_edit_execution(tx, x)->has_stream = true;
  return FF_OK;
}

enum ff_rc run_stream_expect_step_events(struct tx *tx, const struct execution *x,
                                         struct ff_step_name step, uint64_t emitted) {
  struct step_output key = output_key(execution_id_of(x), step.name, step.key);
  const struct step_output *output = NULL;
  if (!emitted) return FF_OK;
  TRY(tx_get_step_output(tx, &key, &output));
  if (output && output->generation == x->generation && output->emitted >= emitted) return FF_OK;
  return mark_truncated(tx, x);
}

enum ff_rc run_stream_expect_task_events(struct tx *tx, const struct execution *x,
                                         uint64_t emitted) {
  return emitted > x->emitted - x->emits_unconfirmed ? mark_truncated(tx, x) : FF_OK;
}

enum ff_rc run_stream_step_finished(struct tx *tx, const struct execution *x,
                                    const struct step *step) {
  struct step_output key = output_key(execution_id_of(x), step->name, step->step_key);
  const struct step_output *output = NULL;
  struct stream *s;
  if (!x->has_step_output || !step->saved) return FF_OK;
  TRY(tx_get_step_output(tx, &key, &output));
  if (!output || output->generation != x->generation) return FF_OK;
  bool has_outcome = step->state == FF_step_state_done || step->state == FF_step_state_failed;
  bool is_last_call =
      output->lease_epoch == x->current_lease_epoch && output->attempt + UINT64_C(1) >= step->tries;
  if (has_outcome && is_last_call) return FF_OK;
  TRY(open_stream(tx, x, &s));
  append_reset(tx, s, output);
  tx_delete_step_output(tx, output);
  return FF_OK;
}

/* ---- when the task function returns or the run restarts ---- */

enum ff_rc run_stream_task_returned(struct tx *tx, const struct execution *read) {
  struct stream *s;
  uint64_t first_id;
  if (!read->emits_unconfirmed) return FF_OK;
  struct execution *x = tx_edit_execution(tx, read);
  TRY(open_stream(tx, x, &s));
  TRY(unconfirmed_first_id(tx, x, s, &first_id));
  if (first_id) reset_unconfirmed(tx, x, s, first_id);
  x->emits_unconfirmed = 0;
  return FF_OK;
}

enum ff_rc run_stream_reset_generation(struct tx *tx, struct execution *x) {
  struct step_output from = {.partition = x->partition, .execution_id = x->id};
  struct tx_scan scan;
  struct stream *s;
  x->emits_unconfirmed = (uint32_t)x->emitted;
  TRY(run_stream_task_returned(tx, x));
  if (!x->has_step_output) return FF_OK;
  TRY(open_stream(tx, x, &s));
  TRY(tx_scan_open(tx, INDEX_step_output_by_execution, &from, false, OUTPUTS_AT_ONCE, &scan));
  for (const void *record;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct step_output *output = record;
    if (!output) return FF_OK;
    if (output->generation == x->generation) append_reset(tx, s, output);
  }
}
