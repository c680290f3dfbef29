/*
 * delete_budget against each operation that reads or writes a budget, either one held up by the
 * other at every step: what was charged counts once or not at all, nobody stays blocked, the new budget
 * knows nothing of the old, and two days later no usage is left (QP-6 … QP-10).
 *
 * Two manual engines on one store, as two processes would be.
 */
#include "engine/engine.h"
#include "op/values/values.h"
#include "test/lib/script.h"

#include <stdio.h>
#include <stdlib.h>

#define URL "memory:budget-races"
#define START INT64_C(1700000000000)
#define DAY INT64_C(86400000)
#define BUDGET "11111111-1111-4111-8111-111111111111"
#define EXECUTION "{fp:7}:01234567-89ab-7cde-8f00-000000000001"

enum { STEPS = 4 }; /* none; load, apply, reply */
enum rival { SPEND, REPORT, RELEASE, CLAIM, RESET, LIMITS, CREATE, DELETE, RIVALS };

static int64_t clock_now;
static struct engine *ours, *theirs;
static struct store *keeper;
static const char *scene = "";
static unsigned held_up;

static int64_t read_clock(void *user) {
  (void)user;
  return clock_now;
}

static void quiet(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)level, (void)message;
}

static void stop(const char *what, const char *detail) {
  printf("%s held up after %u steps: %s: %s\n", scene, held_up, what, detail);
  exit(1);
}

static struct engine *boot(uint64_t seed) {
  struct engine_options options = {.manual = true, .open = FF_OPEN_OPTIONS_INIT};
  struct engine *e = NULL;
  struct ff_error error;
  options.open.clock_ms = read_clock;
  options.open.log = quiet;
  options.open.seed = seed;
  options.open.dev_mode = true;
  options.open.no_scanners = true;
  if (engine_open(ff_text(URL), &options, &e, &error) != FF_OK) stop("open", error.detail);
  return e;
}

/* ---- calls ---- */

struct answer {
  bool given;
  enum ff_rc rc;
  uint8_t outcome;
};

/* Every operation here answers `memory, outcome` first. */
static void take(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  struct answer *a = user;
  const struct ff_reset_budget_result *r = result;
  (void)error;
  *a = (struct answer){true, rc, rc == FF_OK ? r->outcome : 0};
}

static void begin_call(struct engine *e, enum op_id op, const void *args, struct answer *a) {
  struct ff_error error;
  *a = (struct answer){.given = false};
  if (engine_call_async(e, op, args, take, a, &error) != FF_OK) stop("refused", error.detail);
}

static void end_call(struct engine *e, struct answer *a) {
  for (int i = 0; i < 1000 && !a->given; i++) (void)engine_step(e, clock_now);
  if (!a->given) stop("no answer", "");
  if (a->rc != FF_OK && a->rc != FF_NOT_FOUND) stop("failed", "");
}

static uint8_t call(enum op_id op, const void *args) {
  struct answer a;
  begin_call(ours, op, args, &a);
  end_call(ours, &a);
  return a.outcome;
}

static const struct ff_budget_amount one = {{"t", 1}, 1};
static const struct ff_budget_limit limit = {{"t", 1}, 1, 0};

static void call_rival(struct engine *e, enum rival rival, struct answer *a) {
  struct ff_record_spend_args spend = FF_ARGS(record_spend);
  struct ff_report_usage_admin_args report = FF_ARGS(report_usage_admin);
  struct ff_release_budget_args release = FF_ARGS(release_budget);
  struct ff_claim_args claim = FF_ARGS(claim);
  struct ff_reset_budget_args reset = FF_ARGS(reset_budget);
  struct ff_update_budget_limits_args limits = FF_ARGS(update_budget_limits);
  struct ff_create_budget_args create = FF_ARGS(create_budget);
  struct ff_delete_budget_args gone = FF_ARGS(delete_budget);
  struct ff_str id = ff_text(BUDGET);
  spend.budget_id = report.budget_id = release.budget_id = reset.budget_id = id;
  limits.budget_id = create.budget_id = gone.budget_id = id;
  spend.execution_id = release.execution_id = ff_text(EXECUTION);
  spend.deltas = report.deltas = (struct ff_budget_amounts){&one, 1};
  spend.idempotency_key = report.dedup_key = ff_text("race");
  limits.limits = create.limits = (struct ff_budget_limits){&limit, 1};
  claim.lane_id = ff_text("l");
  claim.worker_id = claim.worker_instance_id = ff_text("w");
  claim.lease_ttl_ms = 1000;
  switch (rival) {
    case SPEND: begin_call(e, OP_record_spend, &spend, a); return;
    case REPORT: begin_call(e, OP_report_usage_admin, &report, a); return;
    case RELEASE: begin_call(e, OP_release_budget, &release, a); return;
    case CLAIM: begin_call(e, OP_claim, &claim, a); return;
    case RESET: begin_call(e, OP_reset_budget, &reset, a); return;
    case LIMITS: begin_call(e, OP_update_budget_limits, &limits, a); return;
    case CREATE: begin_call(e, OP_create_budget, &create, a); return;
    case DELETE:
    case RIVALS: break;
  }
  begin_call(e, OP_delete_budget, &gone, a);
}

static uint8_t run(enum rival rival) {
  struct answer a;
  call_rival(ours, rival, &a);
  end_call(ours, &a);
  return a.outcome;
}

/* ---- one race ---- */

/* A budget that is used up under `block`, with a ledger, and work that waits for it or will. */
static void begin(bool blocked) {
  struct store_options so = {.clock_ms = read_clock, .dev_mode = true};
  struct ff_error error;
  clock_now = START;
  if (store_open(ff_text(URL), &so, &keeper, &error) != FF_OK) stop("store", error.detail);
  ours = boot(1);
  theirs = boot(2);
  struct ff_create_budget_args create = FF_ARGS(create_budget);
  create.budget_id = ff_text(BUDGET);
  create.on_hard_limit = ff_text("block");
  create.limits = (struct ff_budget_limits){&limit, 1};
  (void)call(OP_create_budget, &create);
  struct ff_record_spend_args spend = FF_ARGS(record_spend);
  spend.budget_id = ff_text(BUDGET);
  spend.execution_id = ff_text(EXECUTION);
  spend.deltas = (struct ff_budget_amounts){&one, 1};
  (void)call(OP_record_spend, &spend);
  struct ff_create_execution_args work = FF_ARGS(create_execution);
  work.execution_id = ff_text(EXECUTION);
  work.lane_id = ff_text("l");
  work.policy = ff_text("{\"budget_ids\":[\"" BUDGET "\"]}");
  (void)call(OP_create_execution, &work);
  if (blocked && run(CLAIM) == FF_outcome_claimed) stop("claimed what must wait", "");
}

static void tick(void) {
  struct ff_run_scanner_args scan = FF_ARGS(run_scanner);
  (void)call(OP_run_scanner, &scan);
}

static uint64_t usage(void) {
  struct ff_get_budget_status_args args = FF_ARGS(get_budget_status);
  struct ff_get_budget_status_result r;
  struct ff_error error;
  args.budget_id = ff_text(BUDGET);
  if (engine_call(ours, OP_get_budget_status, &args, &r, &error) != FF_OK)
    stop("status", error.detail);
  uint64_t used = r.usage.count ? r.usage.items[0].amount : 0;
  values_free(r.memory);
  return used;
}

static void check_dump(const char *what, const char *text, bool expected) {
  struct buffer dump;
  buffer_init(&dump);
  engine_dump(ours, &dump);
  bool there = strstr(buffer_text(&dump).ptr, text) != NULL;
  if (there != expected) stop(what, buffer_text(&dump).ptr);
  buffer_fini(&dump);
}

static void end(void) {
  engine_close(theirs);
  engine_close(ours);
  store_close(keeper);
}

static void check_end(enum rival rival, const struct answer *answer) {
  bool charged = rival == SPEND || rival == REPORT;
  if (rival == CREATE) (void)run(DELETE); /* it may have come second */
  if (charged && run(rival) != FF_outcome_already_applied) stop("counted twice", "");
  tick();
  if ((rival != CLAIM || answer->outcome != FF_outcome_claimed) &&
      run(CLAIM) != FF_outcome_claimed)
    stop("work waits for a budget that is gone", "");
  if (run(CREATE) != FF_outcome_created) stop("not gone", "");
  uint64_t used = usage();
  if (used > charged) stop("the new budget has usage of the old one", "");
  (void)run(RELEASE);
  if (rival != SPEND && usage() != used) stop("a share of the old budget is given back", "");
  check_dump("no budget in the dump", "\nbudget ", true);
  (void)run(DELETE);
  for (int day = 1; day <= 2; day++) {
    clock_now = START + day * (DAY + 1);
    tick();
  }
  check_dump("usage is left", "\nbudget_", false);
  check_dump("the budget has no definition without bounds", " unbounded_at=", true);
}

enum { BLOCKED = 1, SWEPT = 2, VARIANTS = 4 }; /* work waits already; due work is done in between */

static void race(enum rival first, enum rival second, int variant) {
  struct answer a, b;
  begin(variant & BLOCKED);
  call_rival(theirs, first, &a);
  for (unsigned i = 0; i < held_up; i++) (void)engine_step(theirs, clock_now);
  call_rival(ours, second, &b);
  end_call(ours, &b);
  if (variant & SWEPT) tick();
  end_call(theirs, &a);
  check_end(first == DELETE ? second : first, first == DELETE ? &b : &a);
  end();
}

int main(void) {
  static const char *const names[] = {"record_spend", "report_usage_admin", "release_budget",
                                      "claim",        "reset_budget",       "update_budget_limits",
                                      "create_budget", "delete_budget"};
  int races = 0;
  for (int rival = 0; rival < RIVALS; rival++)
    for (held_up = 0; held_up < STEPS; held_up++)
      for (int variant = 0; variant < VARIANTS; variant++, races += 2) {
        scene = names[rival];
        race((enum rival)rival, DELETE, variant);
        scene = "delete_budget";
        race(DELETE, (enum rival)rival, variant);
      }
  printf("budget_races: %d races\n", races);
  return 0;
}
