/*
 * What `ff top` asks for at each look: the lanes, the workers, and what has ended since the last one.
 *
 * Events of ends do not name the lane. It is read of the first SAMPLES, then of fewer and fewer, which stand for the
 * others.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/run_details.h"
#include "cli/output/style.h"
#include "top.h"

#include <stdlib.h>
#include <string.h>

enum { PAGE = 1000, PAGES = 500, SAMPLES = 50 };

static void *grown(void *items, size_t *room, size_t count, size_t size) {
  if (count < *room) return items;
  *room = *room ? 2 * *room : 32;
  return cli_grow(items, *room * size);
}

static int by_name(const void *a, const void *b) {
  return strcmp(((const struct top_lane *)a)->name, ((const struct top_lane *)b)->name);
}

/* With thousands of lanes an execution must not go through all of them: they are kept in the order of their names, and
 * put there again after they were shown in another. */
struct top_lane *top_lane(struct top *top, struct ff_str name) {
  struct top_lane new = {.state = FF_lane_state_active};
  size_t low = 0, high = top->lane_count;
  cli_line(name, new.name, sizeof new.name);
  if (!top->lanes_by_name && high) qsort(top->lanes, high, sizeof *top->lanes, by_name);
  top->lanes_by_name = true;
  while (low < high) {
    size_t middle = (low + high) / 2;
    int order = by_name(&top->lanes[middle], &new);
    if (order == 0) return &top->lanes[middle];
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  top->lanes = grown(top->lanes, &top->lane_room, top->lane_count, sizeof *top->lanes);
  struct top_lane *lane = &top->lanes[low];
  memmove(lane + 1, lane, (top->lane_count++ - low) * sizeof *lane);
  *lane = new;
  return lane;
}

struct top_worker *top_worker(struct top *top, struct ff_str instance) {
  char text[257];
  cli_line(instance, text, sizeof text);
  for (size_t i = 0; i < top->worker_count; i++)
    if (strcmp(top->workers[i].instance, text) == 0) return &top->workers[i];
  top->workers = grown(top->workers, &top->worker_room, top->worker_count, sizeof *top->workers);
  struct top_worker *worker = &top->workers[top->worker_count++];
  *worker = (struct top_worker){0};
  memcpy(worker->instance, text, sizeof text);
  return worker;
}

static bool look_at_clock(struct top *top) {
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result found;
  if (ff_server_time_ms(top->cli->engine, &args, &found, &top->error) != FF_OK) return false;
  top->at = found.now_ms;
  ff_clear(&found);
  return true;
}

static bool look_at_lanes(struct top *top) {
  struct ff_list_lanes_args args = FF_ARGS(list_lanes);
  struct ff_list_lanes_result found;
  char cursor[256];
  args.limit = PAGE;
  do {
    if (ff_list_lanes(top->cli->engine, &args, &found, &top->error) != FF_OK) return false;
    for (size_t i = 0; i < found.lanes.count; i++)
      top_lane(top, found.lanes.items[i].lane_id)->state = found.lanes.items[i].state;
    snprintf(cursor, sizeof cursor, "%.*s", FF_SHOW(found.next_cursor));
    args.cursor = ff_text(cursor);
    ff_clear(&found);
  } while (*cursor);
  return true;
}

static void take_worker(struct top *top, const struct ff_worker *w) {
  struct top_worker *worker = top_worker(top, w->worker_instance_id);
  char lane[65];
  worker->heard_ms = w->last_heartbeat_ms;
  for (size_t i = 0, used = 0; i < w->lanes.count && used + 70 < sizeof worker->lanes; i++)
    used += (size_t)snprintf(worker->lanes + used, sizeof worker->lanes - used, "%s%s",
                             i ? "," : "", cli_line(w->lanes.items[i], lane, sizeof lane));
}

static bool look_at_workers(struct top *top) {
  struct ff_list_workers_args args = FF_ARGS(list_workers);
  struct ff_list_workers_result found = {0};
  enum ff_rc rc;
  args.limit = PAGE;
  args.namespace_ = ff_text(top->cli->namespace_);
  for (size_t i = 0; i < top->worker_count; i++) top->workers[i].heard_ms = 0;
  do {
    struct ff_list_workers_result before = found;
    rc = ff_list_workers(top->cli->engine, &args, &found, &top->error);
    ff_clear(&before);
    for (size_t i = 0; i < found.workers.count; i++) take_worker(top, &found.workers.items[i]);
    args.after = found.cursor;
  } while (rc == FF_OK && args.after.len);
  ff_clear(&found);
  return rc == FF_OK;
}

/* ---- what has ended ---- */

struct ends {
  size_t seen, taken;
  size_t next, step; /* the next one to be taken; how many it stands for */
};

/* One execution that stands for `weight` of them. One that is gone already is left out. */
static void take_end(struct top *top, const char *execution_id, size_t weight) {
  struct ff_describe_run_result found;
  if (cli_describe_run(top->cli, execution_id, false, &found, &(struct ff_error){0}) != FF_OK)
    return;
  bool by_queue = found.details.queue.len;
  if (found.outcome == FF_outcome_ok)
    top_lane(top, by_queue ? found.details.queue : found.execution.lane_id)->ended += weight;
  ff_clear(&found);
}

/* False: it is where it was, there was nothing more to read. */
static bool move_cursor(struct top *top, struct ff_bytes cursor) {
  if (cursor.len == top->cursor_size && memcmp(cursor.ptr, top->cursor, cursor.len) == 0)
    return false;
  free(top->cursor);
  top->cursor = cli_alloc(cursor.len);
  memcpy(top->cursor, cursor.ptr, cursor.len);
  top->cursor_size = cursor.len;
  return true;
}

/* The events of one page: each that is taken stands for `step` of them, and the more there are the fewer are taken. */
static void take_ends(struct top *top, const struct ff_completion_events *events,
                      struct ends *ends) {
  for (size_t i = 0; i < events->count; i++, ends->seen++) {
    if (ends->seen < ends->next) continue;
    take_end(top, events->items[i].execution_id.text, ends->step);
    ends->next = ends->seen + ends->step;
    if (++ends->taken % SAMPLES == 0) ends->step *= 2;
  }
}

/* The first look only learns where the events end. A page may be short, or empty: other events lie between. */
static bool look_at_ends(struct top *top) {
  struct ends ends = {.step = 1};
  bool more = true;
  for (size_t i = 0; i < top->lane_count; i++) top->lanes[i].ended = 0;
  for (size_t page = 0; page < PAGES && more; page++) {
    struct ff_subscribe_completion_args args = FF_ARGS(subscribe_completion);
    struct ff_subscribe_completion_result found;
    args.cursor = (struct ff_bytes){top->cursor, top->cursor_size};
    args.limit = PAGE;
    if (top->cli->namespace_) args.filter.namespace_ = ff_text(top->cli->namespace_);
    if (ff_subscribe_completion(top->cli->engine, &args, &found, &top->error) != FF_OK)
      return top->error.code == FF_CODE_store_read_only; /* a replica has none: the rest is shown */
    take_ends(top, &found.events, &ends);
    more = move_cursor(top, found.next_cursor);
    ff_clear(&found);
  }
  int64_t now = cli_monotonic_ms();
  top->span_ms = top->ended_at ? now - top->ended_at : 0;
  top->ended_at = now;
  return true;
}

bool top_look(struct top *top) {
  return look_at_clock(top) && look_at_lanes(top) && look_at_workers(top) && look_at_ends(top);
}

void top_fini(struct top *top) {
  free(top->lanes);
  free(top->workers);
  free(top->cursor);
}
