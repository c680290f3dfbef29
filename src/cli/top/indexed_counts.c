/*
 * The counts that `ff top` takes from the store's indexes while its sweep is still in progress. The sweep reads runs in
 * the order of their creation, so one flooded queue would otherwise hide the running and queued runs of the others.
 */
#include "cli/args.h"
#include "cli/output/style.h"
#include "top.h"

enum { RUNNING_MAX = 1000 };

static void replace_running(struct top *top, const struct ff_query_executions_result *page) {
  for (size_t i = 0; i < top->lane_count; i++) {
    struct top_counts *counts = &top->lanes[i].counts;
    counts->running = counts->statuses[FF_run_status_running] = 0;
  }
  for (size_t i = 0; i < top->worker_count; i++) top->workers[i].running = 0;
  for (size_t i = 0; i < page->executions.count; i++) {
    const struct ff_execution *run = &page->executions.items[i];
    bool has_queue = i < page->details.count && page->details.items[i].queue.len;
    struct top_counts *counts =
        &top_lane(top, has_queue ? page->details.items[i].queue : run->lane_id)->counts;
    counts->statuses[FF_run_status_running] = ++counts->running;
    if (run->leased) top_worker(top, run->worker_instance_id)->running++;
  }
}

static bool count_running(struct top *top) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  args.public_state = ff_text("active");
  args.limit = RUNNING_MAX;
  args.with_details = true;
  if (top->cli->namespace_) args.namespace_ = ff_text(top->cli->namespace_);
  if (ff_query_executions(top->cli->engine, &args, &page, NULL) != FF_OK) return false;
  bool is_complete = !page.next_cursor.len;
  if (is_complete) replace_running(top, &page);
  ff_clear(&page);
  return is_complete;
}

static void replace_backlog(struct top *top, const struct ff_run_groups *groups) {
  for (size_t i = 0; i < top->lane_count; i++) {
    struct top_counts *counts = &top->lanes[i].counts;
    counts->waiting = counts->statuses[FF_run_status_queued] = 0;
    counts->statuses[FF_run_status_throttled] = counts->statuses[FF_run_status_paused] = 0;
  }
  for (const struct ff_run_group *g = groups->items; g < groups->items + groups->count; g++) {
    if (g->status >= FF_run_status_COUNT) continue;
    struct top_counts *counts = &top_lane(top, g->queue)->counts;
    counts->statuses[g->status] += g->count;
    if (g->status != FF_run_status_throttled) counts->waiting += g->count;
  }
}

static bool count_backlog(struct top *top) {
  struct ff_count_runs_args args = FF_ARGS(count_runs);
  struct ff_count_runs_result counted;
  args.filter = *FF_WITH(query_executions, .status = ff_text("queued,throttled,paused"));
  if (top->cli->namespace_) args.filter.namespace_ = ff_text(top->cli->namespace_);
  if (ff_count_runs(top->cli->engine, &args, &counted, NULL) != FF_OK) return false;
  bool is_complete = !counted.more.count;
  if (is_complete) replace_backlog(top, &counted.groups);
  ff_clear(&counted);
  return is_complete;
}

void top_count_from_indexes(struct top *top) {
  bool has_backlog = count_backlog(top); /* first, because it can wait for the engine's count */
  top->has_indexed_counts = count_running(top) && has_backlog;
}
