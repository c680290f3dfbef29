/*
 * The query of GET /v1/audit, a list of approvers, and the arguments of an audited call, on any
 * bytes.
 */
#include "fuzz.h"
#include "op/audit/audit.h"
#include "op/step/approvers.h"
#include "wire/audit.h"

const struct ff_str fuzz_seeds[] = {
    SEED("run=7.01a2b237-42a1-7000-8194-d3a84068558c&actor=user%3Aada&limit=5"),
    SEED("after=01a2b237-42a1-7000-8194-d3a84068558c"),
    SEED("group:finance"),
    {NULL, 0}};

static void check_approver(struct ff_str text, struct arena *arena) {
  struct ff_await_step_args wait = {.question = TEXT_LIT("?"), .approvers = {&text, 1}};
  struct ff_error e;
  if (approvers_check(&wait, &e) != FF_OK) return;
  struct step step = {.approvers = approvers_encode(arena, wait.approvers)};
  struct ff_strs stored = step_view_access(arena, &step).approvers;
  INVARIANT(stored.count == 1 && text_equal(stored.items[0], text));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct ff_str text = text_of((const char *)data, size);
  struct ff_list_audit_entries_args list = {0};
  struct ff_send_signal_args signal = {.execution_id = text, .name = text};
  struct audit_action action;
  struct ff_error e;
  struct arena arena;
  arena_init(&arena);
  INVARIANT(audit_read_query(text, &arena, &list, &e) == FF_OK || e.field[0]);
  check_approver(text, &arena);
  audit_describe(OP_send_signal, &signal, &arena, &action);
  INVARIANT(text_check(audit_subject(&action, &arena), "subject", 256, &e) == FF_OK);
  arena_fini(&arena);
  return 0;
}
