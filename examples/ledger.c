/*
 * A budget as a ledger: executions record what they spend, each entry once, and give their share
 * back.
 *
 *   cc ledger.c $(pkg-config --cflags --libs flowfabric) -o ledger && ./ledger
 */
#include "example.h"

static struct ff_id budget;
static struct ff_id work[2]; /* two executions */

/* The key of an entry makes it safe to send again. */
static uint8_t spend(int who, uint64_t cents, const char *key) {
  struct ff_budget_amount amount = {ff_text("cents"), cents};
  struct ff_record_spend_result result;
  call(ff_record_spend, &result, .budget_id = ff_text(budget.text),
       .execution_id = ff_text(work[who].text), .deltas = {&amount, 1},
       .idempotency_key = ff_text(key));
  uint8_t outcome = result.outcome;
  ff_clear(&result);
  return outcome;
}

static void release(int who) {
  call(ff_release_budget, NULL, .budget_id = ff_text(budget.text),
       .execution_id = ff_text(work[who].text));
}

static uint64_t usage(void) {
  struct ff_get_budget_status_result status;
  call(ff_get_budget_status, &status, .budget_id = ff_text(budget.text));
  uint64_t cents = status.usage.count ? status.usage.items[0].amount : 0;
  ff_clear(&status);
  return cents;
}

int main(void) {
  struct ff_budget_limit limit = {ff_text("cents"), .hard_limit = 10000};
  open_store("sqlite:ledger.db");
  for (int i = 0; i < 2; i++) {
    struct ff_submit_result submitted;
    call(ff_submit, &submitted, .lane_id = ff_text("ledger"));
    work[i] = submitted.execution_id;
    ff_clear(&submitted);
  }
  ff_new_uuid(&budget);
  call(ff_create_budget, NULL, .budget_id = ff_text(budget.text), .limits = {&limit, 1});

  step(spend(0, 250, "invoice 1") == FF_outcome_ok, "the first run spends 250");
  step(spend(1, 4200, "invoice 2") == FF_outcome_ok, "the second run spends 4200");
  step(usage() == 4450, "together 4450");
  step(spend(1, 4200, "invoice 2") == FF_outcome_already_applied && usage() == 4450,
       "invoice 2 is reported again: a duplicate, so usage stays at 4450");
  step(spend(0, 9000, "invoice 3") == FF_outcome_hard_breach && usage() == 4450,
       "9000 more would exceed the limit: rejected and not recorded");
  release(1);
  step(usage() == 250, "the second run's spending is released: usage is 250");
  release(1);
  step(usage() == 250, "releasing it again changes nothing");
  release(0);
  step(usage() == 0, "the first run's spending is released: usage is 0");
  ff_close(engine);
  return 0;
}
