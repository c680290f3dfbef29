/*
 * The overview's lanes. Waiting and running counts come from the engine's metrics, whose cost doesn't depend on the
 * number of runs. Finished attempts are those that this process has counted.
 */
#include "server/overview.h"

#define MINUTE_MS 60000
#define FOLLOWED_RUNS_MIN 100

/* ---- curves ---- */

static uint64_t count_ended(unsigned lane) { return metric_get(METRIC_claim_to_end, lane, 0); }

void curves_begin(struct lane_curves *c, int64_t now_ms) {
  memset(c, 0, sizeof *c);
  c->minute = now_ms / MINUTE_MS;
  for (unsigned i = 0; i < METRIC_NAMES; i++) c->ended[i] = count_ended(i);
}

static void note_wait(uint32_t *longest_ms, unsigned lane) {
  uint64_t ms = metric_take_most_us(METRIC_wait_to_claim, lane) / 1000;
  if (ms > *longest_ms) *longest_ms = ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
}

/* After a late wakeup, everything since the last call is attributed to the minute of that call. */
void curves_advance(struct lane_curves *c, int64_t now_ms) {
  int64_t minute = now_ms / MINUTE_MS, behind = minute - c->minute;
  for (unsigned i = 0; i < METRIC_NAMES; i++) {
    uint64_t ended = count_ended(i);
    c->past[i][c->minute % CURVE_MINUTES] = (uint32_t)(ended - c->ended[i]);
    note_wait(&c->waited_ms[i][c->minute % CURVE_MINUTES], i);
    if (!behind) continue;
    c->ended[i] = ended;
    for (int64_t k = 1; k <= behind && k <= CURVE_MINUTES; k++) {
      int64_t next = (c->minute + k) % CURVE_MINUTES;
      c->past[i][next] = c->waited_ms[i][next] = 0;
    }
  }
  c->minute = minute;
}

static int64_t column(const struct lane_curves *c, int minutes_ago) {
  return (c->minute + CURVE_MINUTES - minutes_ago) % CURVE_MINUTES;
}

static uint32_t ended_in(const struct lane_curves *c, unsigned lane, int minutes_ago) {
  return c->past[lane][column(c, minutes_ago)];
}

/* Infers the age of the oldest waiting run in each past minute. For example, a run that has waited ten minutes now
 * had waited nine a minute ago. */
static void find_oldest(const struct lane_curves *c, unsigned lane, uint64_t now_ms,
                        uint64_t oldest_ms[CURVE_MINUTES]) {
  uint64_t ms = now_ms;
  for (int ago = 0; ago < CURVE_MINUTES; ago++) {
    uint32_t begun = c->waited_ms[lane][column(c, ago)];
    oldest_ms[ago] = ms > begun ? ms : begun;
    ms = oldest_ms[ago] > MINUTE_MS ? oldest_ms[ago] - MINUTE_MS : 0;
  }
}

/* ---- lanes ---- */

struct lane_look {
  struct ff_str name;
  uint64_t waiting, running, oldest_ms;
};

static struct lane_look read_lane(unsigned lane, struct ff_str name) {
  struct lane_look l = {.name = name,
                        .waiting = metric_get(METRIC_executions, lane, METRIC_state_waiting) +
                                   metric_get(METRIC_executions, lane, METRIC_state_resumable),
                        .running = metric_get(METRIC_executions, lane, METRIC_state_active)};
  if (l.waiting) l.oldest_ms = metric_get(METRIC_oldest_waiting, lane, 0);
  return l;
}

bool lanes_have_backlog(void) {
  uint64_t runs = 0;
  for (unsigned lane = 0; lane < METRIC_NAMES; lane++)
    runs += metric_get(METRIC_executions, lane, METRIC_state_waiting) +
            metric_get(METRIC_executions, lane, METRIC_state_rate_limited);
  return runs >= FOLLOWED_RUNS_MIN;
}

static void write_lane(const struct lane_curves *c, unsigned lane, const struct lane_look *l,
                       bool ages, struct buffer *out) {
  uint64_t now_ms = ages ? l->oldest_ms : 0, oldest_ms[CURVE_MINUTES];
  buffer_append_c(out, out->len ? ",{\"lane\":" : "{\"lane\":");
  json_write_text(out, l->name);
  buffer_printf(out, ",\"waiting\":%llu,\"running\":%llu,\"oldest_ms\":%llu,\"per_minute\":[",
                (unsigned long long)l->waiting, (unsigned long long)l->running,
                (unsigned long long)now_ms);
  for (int i = CURVE_MINUTES - 1; i >= 0; i--)
    buffer_printf(out, i ? "%u," : "%u", ended_in(c, lane, i));
  buffer_append_c(out, "],\"oldest_per_minute\":[");
  find_oldest(c, lane, now_ms, oldest_ms);
  for (int i = CURVE_MINUTES - 1; i >= 0; i--)
    buffer_printf(out, i ? "%llu," : "%llu", (unsigned long long)oldest_ms[i]);
  buffer_append_c(out, "]}");
}

static void write_unserved(const struct lane_look *l, bool ages, struct buffer *out) {
  buffer_append_c(out, out->len ? ",{\"lane\":" : "{\"lane\":");
  json_write_text(out, l->name);
  buffer_printf(out, ",\"waiting\":%llu,\"oldest_ms\":%llu}", (unsigned long long)l->waiting,
                (unsigned long long)(ages ? l->oldest_ms : 0));
}

/* Sorts by name, so that lanes keep their positions. */
static unsigned order_lanes(unsigned lanes[METRIC_NAMES]) {
  unsigned count = 0;
  for (unsigned i = 0; i < METRIC_NAMES; i++) {
    struct ff_str name = metric_name_text(METRIC_LABEL_lane, i);
    unsigned at = count;
    if (!name.ptr) continue;
    for (; at && text_compare(metric_name_text(METRIC_LABEL_lane, lanes[at - 1]), name) > 0; at--)
      lanes[at] = lanes[at - 1];
    lanes[at] = i;
    count++;
  }
  return count;
}

void lanes_write(const struct lane_curves *c, const struct overview_parts *parts, bool ages,
                 struct buffer *lanes, struct buffer *without) {
  unsigned order[METRIC_NAMES], count = order_lanes(order);
  for (unsigned i = 0; i < count; i++) {
    struct lane_look l = read_lane(order[i], metric_name_text(METRIC_LABEL_lane, order[i]));
    if (!caller_owns_queue(parts->caller, l.name)) continue; /* the counts include every task */
    write_lane(c, order[i], &l, ages, lanes);
    if (l.waiting && incidents_queue_lacks_worker(parts, l.name)) write_unserved(&l, ages, without);
  }
}
