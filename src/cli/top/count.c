/*
 * The runs that `ff top` shows: the engine's count of the unfinished ones, those of each worker, and recent failures.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/run_view.h"
#include "cli/output/style.h"
#include "top.h"

#include <string.h>

enum { PAGE = 1000, OLDER_FAILURES = 100, MINUTE_MS = 60000, HOUR_MS = 3600000 };

static bool count_unfinished(struct top *top) {
  struct ff_count_runs_result counted;
  if (cli_count_unfinished(top->cli, &counted, &top->error) != FF_OK) return false;
  top->unfinished = 0;
  memset(top->is_lower_bound, 0, sizeof top->is_lower_bound);
  for (size_t i = 0; i < top->lane_count; i++)
    memset(top->lanes[i].counts, 0, sizeof top->lanes[i].counts);
  for (size_t i = 0; i < counted.groups.count; i++) {
    const struct ff_run_group *g = &counted.groups.items[i];
    top_lane(top, g->queue)->counts[g->status < FF_run_status_COUNT ? g->status : 0] += g->count;
    top->unfinished += g->count;
  }
  for (size_t i = 0; i < counted.more.count; i++) {
    int status = ff_word_parse(FF_WORD_run_status, counted.more.items[i]);
    top->is_lower_bound[status < 0 ? 0 : status] = true;
  }
  top->has_lower_bounds = counted.more.count > 0;
  ff_clear(&counted);
  return true;
}

static bool count_by_worker(struct top *top) {
  struct ff_query_executions_args args =
      *FF_WITH(query_executions, .namespace_ = ff_text(top->cli->namespace_),
               .public_state = ff_text("active"), .limit = PAGE);
  struct ff_query_executions_result page = {0};
  enum ff_rc rc;
  for (size_t i = 0; i < top->worker_count; i++) top->workers[i].running = 0;
  do {
    struct ff_query_executions_result before = page;
    rc = ff_query_executions(top->cli->engine, &args, &page, &top->error);
    ff_clear(&before);
    for (size_t i = 0; i < page.executions.count; i++) {
      const struct ff_execution *run = &page.executions.items[i];
      if (run->leased) top_worker(top, run->worker_instance_id)->running++;
    }
    args.cursor = page.next_cursor;
  } while (rc == FF_OK && args.cursor.len);
  ff_clear(&page);
  return rc == FF_OK;
}

static void add_failure(struct top_failures *all, const struct ff_execution *run,
                        const struct ff_run_details *details) {
  size_t at = all->count;
  while (at > 0 && all->items[at - 1].at < run->completed_at) at--;
  if (at == TOP_FAILURES) return;
  if (all->count < TOP_FAILURES) all->count++;
  struct top_failure *f = &all->items[at];
  memmove(f + 1, f, (all->count - 1 - at) * sizeof *f);
  *f = (struct top_failure){.id = run->execution_id, .at = run->completed_at};
  cli_line(details->queue, f->lane, sizeof f->lane);
  cli_line(run->execution_kind, f->kind, sizeof f->kind);
  struct ff_str reason = details->cause_message.len ? details->cause_message : run->failure_reason;
  cli_first_line(cli_reason(reason), f->reason, sizeof f->reason);
}

/* A list is sorted by creation. Periods that grow backwards also find an old run that has just failed. */
static bool read_failures(struct top *top) {
  const int64_t starts[] = {top->at - MINUTE_MS, top->at - HOUR_MS, 0};
  struct ff_query_executions_args args = *FF_WITH(
      query_executions, .namespace_ = ff_text(top->cli->namespace_),
      .public_state = ff_text("failed,expired"), .newest_first = true, .with_details = true);
  top->failures.count = 0;
  for (size_t i = 0; i < CLI_COUNT(starts) && top->failures.count < TOP_FAILURES; i++) {
    struct ff_query_executions_result page;
    if (starts[i] < 0) continue;
    args.ended_from = starts[i];
    args.limit = starts[i] ? PAGE : OLDER_FAILURES;
    if (ff_query_executions(top->cli->engine, &args, &page, &top->error) != FF_OK) return false;
    for (size_t k = 0; k < page.details.count; k++)
      add_failure(&top->failures, &page.executions.items[k], &page.details.items[k]);
    ff_clear(&page);
    args.ended_to = starts[i];
  }
  return true;
}

/* The count comes first, because it can wait for the engine's sweep. */
bool top_count(struct top *top) {
  return count_unfinished(top) && count_by_worker(top) && read_failures(top);
}
