/*
 * The counts of `ff top`: executions are read page by page in the order they were made, a part of them at each look,
 * and what was counted is shown when the end is reached. So a store of any size is read at the same pace.
 *
 * What has ended does not change, so the next sweep begins at the oldest that had not. Only an ended one that was
 * replayed is missed that way: now and then everything is read again.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/status.h"
#include "cli/output/style.h"
#include "top.h"

#include <stdlib.h>
#include <string.h>

enum { PAGE = 1000, FAILURES_READ = 100, LATE_MS = 10000, WHOLE_EACH_MS = 30000, WHOLE_SHARE = 20 };
#define STATES \
  "waiting,delayed,rate_limited,waiting_children,active,suspended,resumable,failed,expired"

/* Details are read only for people. */
static const struct ff_run_details *details_at(const struct ff_query_executions_result *page,
                                               size_t i) {
  static const struct ff_run_details none;
  return i < page->details.count ? &page->details.items[i] : &none;
}

static size_t status_of(const struct ff_execution *e, const struct ff_run_details *details) {
  const char *word = cli_status_word(e, details);
  if (strcmp(word, CLI_AWAITING_DEPENDENCIES) == 0) return TOP_DEPENDENCIES;
  int status = ff_word_parse(FF_WORD_run_status, ff_text(word));
  return status < 0 ? FF_run_status_none : (size_t)status;
}

/* Kept in order; one that is known already is not kept twice. */
static void keep_failure(struct top_failures *all, const struct ff_execution *e,
                         const struct ff_run_details *details) {
  size_t at = all->count;
  for (size_t i = 0; i < all->count; i++)
    if (strcmp(all->items[i].id.text, e->execution_id.text) == 0) return;
  while (at > 0 && all->items[at - 1].at < e->completed_at) at--;
  if (at == TOP_FAILURES) return;
  if (all->count < TOP_FAILURES) all->count++;
  struct top_failure *place = &all->items[at];
  memmove(place + 1, place, (all->count - 1 - at) * sizeof *place);
  *place = (struct top_failure){.id = e->execution_id, .at = e->completed_at};
  cli_line(details->queue.len ? details->queue : e->lane_id, place->lane, sizeof place->lane);
  cli_line(e->execution_kind, place->kind, sizeof place->kind);
  struct ff_str reason = details->cause_message.len ? details->cause_message : e->failure_reason;
  reason = cli_reason(reason);
  (true ? cli_first_line : cli_line)(reason, place->reason, sizeof place->reason);
}

static void count(struct top *top, const struct ff_execution *e,
                  const struct ff_run_details *details) {
  if (e->lifecycle_phase == FF_lifecycle_phase_terminal) {
    keep_failure(&top->sweep.failures, e, details);
    return;
  }
  struct top_counts *lane = &top_lane(top, details->queue.len ? details->queue : e->lane_id)->next;
  lane->statuses[status_of(e, details)]++;
  switch (e->public_state) {
  case FF_public_state_waiting:
  case FF_public_state_resumable: lane->waiting++; break;
  case FF_public_state_delayed:
  case FF_public_state_rate_limited: lane->delayed++; break;
  case FF_public_state_active: lane->running++; break;
  default: lane->blocked++; break;
  }
  if (e->leased) top_worker(top, e->worker_instance_id)->next++;
  if (e->created_at < top->sweep.oldest) top->sweep.oldest = e->created_at;
  top->sweep.seen++;
}

/* Failures have an index: the newest are there at once, however long the sweep takes to the others. */
static bool read_failures(struct top *top) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  args.public_state = ff_text("failed,expired");
  args.newest_first = true;
  args.limit = FAILURES_READ;
  args.with_details = true;
  if (top->cli->namespace_) args.namespace_ = ff_text(top->cli->namespace_);
  if (ff_query_executions(top->cli->engine, &args, &page, &top->error) != FF_OK) return false;
  for (size_t i = 0; i < page.executions.count; i++)
    keep_failure(&top->sweep.failures, &page.executions.items[i], details_at(&page, i));
  ff_clear(&page);
  return true;
}

/* LATE_MS: what was made a moment ago may not be seen yet beside the owner of a file. */
static void begin(struct top *top) {
  struct top_sweep *s = &top->sweep;
  int64_t rest = s->whole_took * WHOLE_SHARE;
  s->begun = cli_monotonic_ms();
  s->whole = !s->whole_at || s->begun - s->whole_at > (rest > WHOLE_EACH_MS ? rest : WHOLE_EACH_MS);
  s->from = s->whole ? 0 : s->oldest;
  s->oldest = top->at - LATE_MS;
  s->seen = 0;
  s->failures = s->whole ? (struct top_failures){0} : top->failures;
  for (size_t i = 0; i < top->lane_count; i++) top->lanes[i].next = (struct top_counts){0};
  for (size_t i = 0; i < top->worker_count; i++) top->workers[i].next = 0;
}

static void show_counts(struct top *top) {
  top->failures = top->sweep.failures;
  for (size_t i = 0; i < top->lane_count; i++) top->lanes[i].counts = top->lanes[i].next;
  for (size_t i = 0; i < top->worker_count; i++) top->workers[i].running = top->workers[i].next;
}

static void end(struct top *top) {
  top->counted_at = cli_monotonic_ms();
  if (!top->sweep.whole) return;
  top->sweep.whole_at = top->counted_at;
  top->sweep.whole_took = top->counted_at - top->sweep.begun;
}

/* One page; the cursor is NULL behind the last one. */
static bool read_page(struct top *top) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  args.public_state = ff_text(STATES);
  args.created_from = top->sweep.from;
  args.cursor = ff_text(top->sweep.cursor);
  args.limit = PAGE;
  args.with_details = true;
  if (top->cli->namespace_) args.namespace_ = ff_text(top->cli->namespace_);
  if (ff_query_executions(top->cli->engine, &args, &page, &top->error) != FF_OK) return false;
  for (size_t i = 0; i < page.executions.count; i++)
    count(top, &page.executions.items[i], details_at(&page, i));
  free(top->sweep.cursor);
  top->sweep.cursor =
      page.next_cursor.len ? cli_copy(page.next_cursor.ptr, page.next_cursor.len) : NULL;
  ff_clear(&page);
  return true;
}

bool top_sweep(struct top *top, int64_t most_ms) {
  int64_t until = cli_monotonic_ms() + most_ms;
  if (!top->sweep.cursor) begin(top);
  if (!read_failures(top)) return false;
  do
    if (!read_page(top)) return false;
  while (top->sweep.cursor && cli_monotonic_ms() < until);
  if (!top->sweep.cursor) end(top);
  if (!top->sweep.cursor || !top->counted_at) show_counts(top); /* the first time as they come */
  top->has_indexed_counts = false;
  if (top->sweep.cursor) top_count_from_indexes(top);
  return true;
}
