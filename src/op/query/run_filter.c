/*
 * Parses and applies the filters of run_filter.h.
 */
#include "op/query/run_filter.h"

#include "op/claim/candidates.h"
#include "op/execution/internal_queue.h"
#include "op/execution/status.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/run_status.h"
#include "op/step/cause.h"
#include "op/step/dismissal.h"
#include "op/task/task.h"

enum { TAGS_MAX = 16, FAMILY_EXPECTED = 256, FAMILY_MAX = 30000, SHOWN_MAX = 40 };
enum { PAUSES_EXPECTED = 64, PAUSES_MAX = 1000 }; /* queues, and tasks */

static enum ff_rc reject_status(struct ff_str word, struct ff_error *e) {
  bool shown = word.len <= SHOWN_MAX && text_is_utf8(word);
  return error_field(e, FF_CODE_invalid_input, "status",
                     "unknown status `%.*s`; use a status such as queued, running, sleeping, "
                     "awaiting_approval, completed or failed",
                     TEXT_ARG(shown ? word : TEXT_LIT("…")));
}

static enum ff_rc parse_statuses(struct ff_str words, struct run_filter *f, struct ff_error *e) {
  for (size_t start = 0, end; text_present(words) && start <= words.len; start = end + 1) {
    for (end = start; end < words.len && words.ptr[end] != ',';) end++;
    struct ff_str word = text_of(words.ptr + start, end - start);
    int status = ff_word_parse(FF_WORD_run_status, word);
    if (status > FF_run_status_none) f->statuses |= UINT32_C(1) << status;
    else if (text_equal_c(word, "dismissed")) f->only_dismissed = true;
    else if (text_equal_c(word, "not_dismissed")) f->omits_dismissed = true;
    else return reject_status(word, e);
  }
  return FF_OK;
}

enum ff_rc run_filter_parse(const struct op_config *config,
                            const struct ff_query_executions_args *a, struct run_filter *f,
                            struct ff_error *e) {
  TRY(parse_statuses(a->status, f, e));
  f->by_id_prefix = id_prefix_parse(a->id_prefix, config->flow_partitions, &f->id_prefix);
  f->by_parent = text_present(a->parent);
  if (f->by_parent && !text_equal_c(a->parent, "none") &&
      (exec_id_parse(a->parent, "parent", config->flow_partitions, &f->parent, NULL) != FF_OK ||
       uuid_is_nil(f->parent.uuid)))
    return error_field(e, FF_CODE_invalid_input, "parent",
                       "must be the ID of a run, or `none` for runs without a parent");
  if (text_present(a->idempotency_key) && !a->idempotency_key.len)
    return error_field(e, FF_CODE_invalid_input, "idempotency_key", "must not be empty");
  TRY(text_check(a->idempotency_key, "idempotency_key", NAME_MAX_BYTES, e));
  if (text_present(a->queue)) TRY(lane_check(a->queue, "queue", e));
  TRY(text_check(a->error_type, "error_type", NAME_MAX_BYTES, e));
  TRY(text_check(a->throttled_by, "throttled_by", NAME_MAX_BYTES, e));
  TRY(text_check(a->worker, "worker", NAME_MAX_BYTES, e));
  /* These filters imply statuses, which have indexes. */
  if (a->throttled_by.len && !f->statuses) f->statuses = STATUS_BIT(throttled);
  if (a->error_type.len && !f->statuses)
    f->statuses = STATUS_BIT(failed) | STATUS_BIT(timed_out) | STATUS_BIT(retrying);
  if (f->only_dismissed && !f->statuses)
    f->statuses =
        STATUS_BIT(failed) | STATUS_BIT(timed_out) | STATUS_BIT(cancelled) | STATUS_BIT(skipped);
  if (a->tags.count > TAGS_MAX)
    return error_field(e, FF_CODE_invalid_input, "tags", "must have at most %d tags, got %zu",
                       TAGS_MAX, a->tags.count);
  for (size_t i = 0; i < a->tags.count; i++) {
    TRY(text_check(a->tags.items[i].key, "tags", TAG_KEY_MAX_BYTES, e));
    TRY(text_check(a->tags.items[i].value, "tags", TAG_VALUE_MAX_BYTES, e));
  }
  return FF_OK;
}

static bool has_tags(struct arena *arena, const struct execution *x, struct ff_pairs wanted) {
  struct ff_pairs tags = tags_decode(arena, x->tags);
  size_t found = 0;
  for (size_t i = 0; i < wanted.count; i++)
    for (size_t k = 0; k < tags.count; k++)
      found += text_equal(tags.items[k].key, wanted.items[i].key) &&
               text_equal(tags.items[k].value, wanted.items[i].value);
  return found == wanted.count;
}

static bool has_parent(const struct run_filter *f, const struct execution *x) {
  return uuid_equal(run_parent(x), f->parent.uuid) &&
         (uuid_is_nil(f->parent.uuid) || x->partition == f->parent.partition);
}

/* After a lost lease, the next claim archives the attempt. A retry by hand resets the count of such losses. */
static enum ff_rc has_worker(struct tx *tx, const struct execution *x, struct ff_str worker,
                             bool *has) {
  enum { ATTEMPTS_EXPECTED = 8 };
  struct attempt first = {.partition = x->partition, .execution_id = x->id};
  struct tx_scan scan;
  *has = text_equal(x->worker_instance_id, worker) &&
         (x->lifecycle_phase == FF_lifecycle_phase_active ||
          x->attempt_lifecycle == FF_attempt_lifecycle_interrupted_reclaimed);
  if (*has || x->total_attempt_count < 2 || !(x->lease_reclaim_count || x->replay_count))
    return FF_OK;
  TRY(tx_scan_open(tx, INDEX_attempt_by_execution, &first, false, ATTEMPTS_EXPECTED, &scan));
  while (!*has) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct attempt *attempt = record;
    if (!attempt) break;
    *has = attempt->attempt_lifecycle == FF_attempt_lifecycle_interrupted_reclaimed &&
           text_equal(attempt->worker_instance_id, worker);
  }
  return FF_OK;
}

static bool has_error_type(const struct execution *x, struct ff_str wanted) {
  struct ff_str type = run_error_type(x);
  return text_equal(wanted, type.len ? type : TEXT_LIT("none"));
}

enum ff_rc run_filter_matches(struct tx *tx, const struct ff_query_executions_args *a,
                              const struct run_filter *f, const struct execution *x, bool *match) {
  bool may_be_internal = a->queue.len || a->lane_id.len || a->execution_kind.len;
  *match = (may_be_internal || !queue_is_internal(x->lane_id)) &&
           (!f->by_parent || has_parent(f, x)) &&
           (!f->by_id_prefix || id_prefix_matches(&f->id_prefix, x)) &&
           (!a->idempotency_key.len || text_equal(a->idempotency_key, x->idempotency_key)) &&
           (!a->error_type.len || has_error_type(x, a->error_type)) &&
           (!a->tags.count || has_tags(tx_arena(tx), x, a->tags));
  enum ff_rc rc = FF_OK;
  if (*match && a->worker.len) rc = has_worker(tx, x, a->worker, match);
  if (*match && a->queue.len) {
    struct ff_str queue;
    tx_note(run_queue(tx, x, &queue), &rc);
    *match = text_equal(a->queue, queue);
  }
  if (*match && (f->only_dismissed || f->omits_dismissed)) {
    struct run_dismissal dismissal = {0};
    if (run_is_unsuccessful(x)) tx_note(run_dismissal_of(tx, x, &dismissal), &rc);
    /* Guessing a match would fill the page, so that each load advances by only one page. */
    *match = rc == FF_OK && (dismissal.reason ? !f->omits_dismissed : !f->only_dismissed);
  }
  if (!*match || !f->statuses) return rc;
  uint8_t status = (uint8_t)run_stored_status(x);
  if (f->statuses & STATUSES_READY) tx_note(run_status(tx, x, &status), &rc);
  *match = f->statuses >> status & 1;
  if (!a->throttled_by.len) return rc;
  struct ff_str limit;
  tx_note(run_throttled_by(tx, x, &limit), &rc);
  *match &= status == FF_run_status_throttled && text_equal(limit, a->throttled_by);
  return rc;
}

static bool is_paused(enum index_id index, const void *record) {
  if (index != INDEX_lane_by_id) return ((const struct registered_task *)record)->paused_at != 0;
  return !lane_state_gives_work((enum ff_lane_state)((const struct lane *)record)->lane_state);
}

/* Also true if there are too many rows to check. */
static enum ff_rc has_paused_row(struct tx *tx, enum index_id index, const void *from, bool *has) {
  struct tx_scan scan;
  *has = true;
  TRY(tx_scan_open(tx, index, from, false, PAUSES_EXPECTED, &scan));
  for (uint32_t seen = 0; seen < PAUSES_MAX && *has; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (record && is_paused(index, record)) break;
    *has = record != NULL;
  }
  return FF_OK;
}

enum ff_rc store_may_have_pause(struct tx *tx, bool *may) {
  bool queue, task;
  enum ff_rc worst = has_paused_row(tx, INDEX_lane_by_id, &(struct lane){0}, &queue);
  tx_note(has_paused_row(tx, INDEX_walk_registered_task, &(struct registered_task){0}, &task),
          &worst);
  *may = queue || task;
  return worst;
}

enum ff_rc pause_may_exist(struct tx *tx, bool *may) {
  bool queue, task;
  enum ff_rc worst = has_paused_row(tx, INDEX_lane_by_id, &(struct lane){0}, &queue);
  tx_note(has_paused_row(tx, INDEX_walk_registered_task, &(struct registered_task){0}, &task),
          &worst);
  *may = queue || task;
  return worst;
}

enum ff_rc run_filter_skips_ready(struct tx *tx, const struct run_filter *f, bool *skips) {
  bool has_pause = true;
  enum ff_rc rc = f->statuses == STATUS_BIT(paused) ? pause_may_exist(tx, &has_pause) : FF_OK;
  *skips = !has_pause;
  return rc;
}

/* A child has its parent's partition and the first half of its id (child_id.c). So the primary key holds a family in
 * one range, also if an earlier release created it, and children need no index of their own. */
enum ff_rc run_filter_family(struct tx *tx, const struct run_filter *f,
                             struct run_candidates *out) {
  enum { SHARED_BYTES = 8 };
  struct execution from = {.partition = f->parent.partition};
  struct tx_scan scan;
  if (uuid_is_nil(f->parent.uuid)) return FF_OK;
  memcpy(from.id.b, f->parent.uuid.b, SHARED_BYTES);
  TRY(tx_scan_open(tx, INDEX_execution_by_id, &from, true, FAMILY_EXPECTED, &scan));
  out->items = arena_alloc(tx_arena(tx), FAMILY_MAX * sizeof *out->items);
  for (uint32_t seen = 0; seen < FAMILY_MAX && !out->complete; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    out->complete = !x || memcmp(x->id.b, from.id.b, SHARED_BYTES) != 0;
    if (!out->complete && has_parent(f, x)) out->items[out->count++] = x;
  }
  return FF_OK;
}
