/*
 * trim_retention: removing ended executions on demand. The background purge is due work
 * like any other (scan.c).
 *
 * Walks by creation through the public query in pages; each purge is an operation of its own that
 * re-checks its condition.
 */
#include "engine/composite/retention.h"

#include "engine/common/clock.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/settings.h"

/* Other writes wait for each commit. A large trim commits continuously, so its commits are much smaller than the
 * usual budget of background work. */
enum { DELETIONS_AT_ONCE = 32 };

struct trim {
  const struct ff_trim_retention_args *args;
  int64_t retention_ms;
  uint32_t limit, purged;
  uint16_t partition;
  bool one_partition;
};

static enum ff_rc trim_arguments(struct engine *e, const struct ff_trim_retention_args *a,
                                 struct trim *t, struct ff_error *error) {
  *t = (struct trim){.args = a, .retention_ms = a->retention_ms ? a->retention_ms : -1};
  t->limit = a->batch_size ? a->batch_size : TRIM_BATCH_DEFAULT;
  if (t->limit > 1000)
    return error_field(error, FF_CODE_invalid_input, "batch_size", "must be at most 1000, got %u",
                       t->limit);
  if (a->retention_ms < 0)
    return error_field(error, FF_CODE_invalid_input, "retention_ms", "must not be negative");
  t->one_partition = text_nonempty(a->partition);
  if (t->one_partition)
    TRY(partition_parse(a->partition, "partition", e->config.flow_partitions, &t->partition,
                        error));
  return FF_OK;
}

/* Of the page behind *at as many as are still wanted: some may have to stay. */
static enum ff_rc purge_some(struct engine *e, struct trim *t, const struct ff_executions *page,
                             size_t *at, struct ff_error *error) {
  struct call call = {.op = OP_run_scanner};
  arena_init(&call.arena);
  call.requests = ARENA_ARRAY(&call.arena, struct request, DELETIONS_AT_ONCE);
  enum ff_rc rc = FF_OK;
  uint32_t wanted = t->limit - t->purged;
  if (wanted > DELETIONS_AT_ONCE) wanted = DELETIONS_AT_ONCE;
  for (; *at < page->count && call.request_count < wanted && rc == FF_OK; ++*at) {
    const struct ff_execution *x = &page->items[*at];
    struct purge_execution_args *args = ARENA_NEW(&call.arena, struct purge_execution_args);
    args->size = sizeof *args;
    args->retention_ms = t->retention_ms;
    rc = exec_id_parse(ff_text(x->execution_id.text), "execution_id", e->config.flow_partitions,
                       &args->execution, error);
    if (rc == FF_OK && (!t->one_partition || args->execution.partition == t->partition))
      call_request(e, &call, OP_purge_execution, args);
  }
  /* The answers live in the batch; what was purged is seen by which requests wrote. */
  if (rc == FF_OK && call.request_count) rc = internal_run(e, &call, error);
  for (uint32_t i = 0; i < call.request_count && rc == FF_OK; i++) {
    const struct request *r = &call.requests[i];
    if (r->rc == FF_OK) t->purged += r->wrote;
    if (r->rc == FF_OK || r->error.code == FF_CODE_corruption) continue; /* a spoiled row stops nobody else's */
    if (error) *error = r->error;
    rc = r->rc;
  }
  arena_fini(&call.arena);
  return rc;
}

static enum ff_rc purge_page(struct engine *e, struct trim *t, const struct ff_executions *page,
                             struct ff_error *error) {
  enum ff_rc rc = FF_OK;
  for (size_t at = 0; at < page->count && t->purged < t->limit && rc == FF_OK;) {
    if (at) internal_pace(e);
    rc = purge_some(e, t, page, &at, error);
  }
  return rc;
}

enum ff_rc trim_retention_run(struct engine *e, const void *args, void *result,
                              struct ff_error *error) {
  struct ff_trim_retention_result *out = result;
  struct trim t;
  struct arena cursors;
  TRY(engine_check_writable(e, error));
  TRY(trim_arguments(e, args, &t, error));
  TRY(settings_refresh(e, error));
  struct ff_query_executions_args q = {
      .size = sizeof q,
      .namespace_ = t.args->namespace_,
      .lane_id = text_nonempty(t.args->lane_id) ? t.args->lane_id : (struct ff_str){NULL, 0},
      .public_state = TEXT_LIT("completed,failed,cancelled,expired,skipped"),
      .tag_key = t.args->tag_key,
      .tag_value = t.args->tag_value,
      .limit = 1000};
  int64_t retention_ms = t.retention_ms < 0 ? e->config.retention_ms : t.retention_ms;
  if (retention_ms <= store_now(e)) q.ended_to = store_now(e) - retention_ms + 1;
  enum ff_rc rc = FF_OK;
  arena_init(&cursors);
  for (bool more = true; more && rc == FF_OK && t.purged < t.limit;) {
    struct ff_query_executions_result page;
    rc = read_call(e, OP_query_executions, &q, &page, error);
    if (rc != FF_OK) break;
    rc = purge_page(e, &t, &page.executions, error);
    q.cursor = arena_text(&cursors, page.next_cursor);
    more = text_nonempty(page.next_cursor);
    values_free(page.memory);
  }
  arena_fini(&cursors);
  out->outcome = FF_outcome_ok;
  out->count = t.purged;
  return rc;
}
