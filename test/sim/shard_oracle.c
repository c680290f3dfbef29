/*
 * Checks the records of a simulated sharded store: see shard_world.h.
 *
 * The use of each limit is recounted from the runs, so these checks don't rely on the counters or the permits.
 */
#include "op/budget/budget.h"
#include "op/limit/holding.h"
#include "op/limit/permit.h"
#include "op/limit/queue.h"
#include "op/permit/loans.h"
#include "test/sim/shard_world.h"

struct runs {
  const struct execution *items[WORLD_RUNS + WORLD_EVENTS];
  uint32_t count;
};

static struct runs all_runs(struct world *w) {
  struct runs runs = {.count = 0};
  for (uint32_t shard = 0; shard < w->shards; shard++) {
    struct record_scan rows = world_rows(w, shard, RECORD_KIND_execution);
    world_require(w, runs.count + rows.count <= ARRAY_LEN(runs.items), "a run was created twice");
    for (uint32_t i = 0; i < rows.count; i++) runs.items[runs.count++] = rows.records[i];
  }
  return runs;
}

static bool lists(struct ff_str names, const char *limit) {
  for (struct ff_str part; place_next(&names, &part);)
    if (text_equal_c(part, limit)) return true;
  return false;
}

static const struct named_limit *find_limit(const struct record_scan *rows, struct ff_str name) {
  for (uint32_t i = 0; i < rows->count; i++)
    if (text_equal(((const struct named_limit *)rows->records[i])->name, name))
      return rows->records[i];
  return NULL;
}

static bool is_protocol_record(const struct named_limit *l) {
  size_t length = strlen(PERMIT_CHANNEL);
  return text_equal_c(l->name, PERMIT_AUDIT) ||
         (l->name.len >= length && !memcmp(l->name.ptr, PERMIT_CHANNEL, length));
}

/* ---- between any two commits ---- */

static void check_slots(struct world *w) {
  struct runs runs = all_runs(w);
  uint32_t shared = 0, key_a = 0, key_b = 0, steps = 0, quota = 0;
  for (uint32_t i = 0; i < runs.count; i++) {
    const struct execution *x = runs.items[i];
    if (!execution_is_open(x)) continue;
    shared += execution_runs(x) && lists(x->place, "shared");
    quota += execution_runs(x) && !uuid_is_nil(x->quota_policy_id);
    key_a += lists(x->place, "key:a");
    key_b += lists(x->place, "key:b");
    steps += lists(x->step_slots, "step");
  }
  world_require(w, shared <= w->max_running, "%u runs exceed their limit", shared);
  world_require(w, key_a <= 1 && key_b <= 1, "two runs of one key are open");
  world_require(w, steps <= 1, "%u steps exceed their limit", steps);
  world_require(w, quota <= WORLD_QUOTA_SLOTS, "%u runs exceed their quota", quota);
}

static void check_holding(struct world *w, uint32_t shard, const struct named_limit *l,
                          const struct named_limit *at_home) {
  struct loan loans[LOANS_MAX], own = {0};
  struct holding h;
  size_t count = permit_state_decode(at_home, loans, sizeof loans) / sizeof *loans;
  permit_state_decode(l, &h, sizeof h.held);
  for (size_t i = 0; i < count; i++)
    if (loans[i].shard == shard) own = loans[i];
  for (int kind = 0; kind < PERMIT_KINDS; kind++)
    world_require(w, h.held[kind] <= own.lent[kind],
                  "shard %u holds a permit of %.*s that home has not lent", shard, (int)l->name.len,
                  l->name.ptr);
}

void oracle_check_permits(struct world *w) {
  struct record_scan home = world_rows(w, w->shards, RECORD_KIND_named_limit);
  check_slots(w);
  for (uint32_t shard = 0; shard < w->shards; shard++) {
    struct record_scan rows = world_rows(w, shard, RECORD_KIND_named_limit);
    for (uint32_t i = 0; i < rows.count; i++) {
      const struct named_limit *l = rows.records[i];
      if (l->permits.len && !is_protocol_record(l))
        check_holding(w, shard, l, find_limit(&home, l->name));
    }
  }
}

/* ---- at the end ---- */

static uint32_t event_count(const struct world *w) {
  return w->features & FEATURE_EVENTS ? WORLD_EVENTS : 0;
}

bool oracle_all_runs_finished(struct world *w) {
  struct runs runs = all_runs(w);
  for (uint32_t i = 0; i < runs.count; i++)
    if (runs.items[i]->lifecycle_phase != FF_lifecycle_phase_terminal) return false;
  return runs.count == WORLD_RUNS + event_count(w);
}

static void check_rates(struct world *w) {
  struct runs runs = all_runs(w);
  for (uint32_t first = 0; first < runs.count; first++) {
    uint32_t of_limit = 0, of_quota = 0;
    for (uint32_t i = 0; i < runs.count; i++) {
      int64_t later_ms = runs.items[i]->started_at - runs.items[first]->started_at;
      if (later_ms < 0 || later_ms >= WORLD_WINDOW_MS) continue;
      of_limit += lists(runs.items[i]->place, "rate");
      of_quota += !uuid_is_nil(runs.items[i]->quota_policy_id);
    }
    world_require(w, of_limit <= WORLD_RATE && of_quota <= WORLD_RATE, "a rate was exceeded");
  }
}

/* A loan that remains at home is a lost permit. */
static void check_limits_are_idle(struct world *w, uint32_t member) {
  struct record_scan home = world_rows(w, w->shards, RECORD_KIND_named_limit);
  struct record_scan rows = world_rows(w, member, RECORD_KIND_named_limit);
  world_require(w, !world_rows(w, member, RECORD_KIND_shard_notice).count,
                "member %u still has a notice", member);
  for (uint32_t i = 0; i < rows.count; i++) {
    const struct named_limit *l = rows.records[i], *original = find_limit(&home, l->name);
    int length = (int)l->name.len;
    world_require(w, !l->next_due_at, "%.*s is still due", length, l->name.ptr);
    if (is_protocol_record(l)) continue;
    world_require(w, l->defined_at && !l->permits.len && !l->running && !l->open,
                  "member %u still has state for %.*s", member, length, l->name.ptr);
    world_require(w, original && original->max_running == l->max_running,
                  "shard %u has an old definition of %.*s", member, length, l->name.ptr);
  }
}

static void check_charges(struct world *w) {
  struct budget_dimensions d;
  const struct budget *b = world_rows(w, w->shards, RECORD_KIND_budget).records[0];
  INVARIANT(budget_decode(b, &w->arena, &d, NULL) == FF_OK);
  world_require(w, d.items[0].usage == (uint64_t)__builtin_popcount(w->charged_runs),
                "a charge was lost or counted twice");
}

void oracle_check_idle_store(struct world *w) {
  world_require(w, oracle_all_runs_finished(w), "a run has appeared or restarted");
  if (!w->forgot_permits) check_rates(w);
  check_charges(w);
  for (uint32_t member = 0; member <= w->shards; member++) check_limits_are_idle(w, member);
  for (uint32_t shard = 0; shard < w->shards; shard++) {
    uint32_t events = world_rows(w, shard, RECORD_KIND_published_event).count;
    uint32_t undelivered = world_rows(w, shard, RECORD_KIND_event_delivery).count +
                           world_rows(w, shard, RECORD_KIND_event_relay).count;
    world_require(w, events == event_count(w) && !undelivered,
                  "shard %u has %u events, and %u deliveries are pending", shard, events,
                  undelivered);
    world_require(w, !world_rows(w, shard, RECORD_KIND_budget).count,
                  "shard %u still has a copy of the budget", shard);
  }
}
