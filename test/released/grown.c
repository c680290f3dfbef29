/*
 * Compiled with the headers of a release (programs.sh). A result struct that has grown since then must be written only
 * up to its released size, with the released fields filled in.
 */
#include <flowfabric/flowfabric.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { BEHIND = 256, UNTOUCHED = 0xa5 };

static struct ff_engine *engine;
static struct ff_error error;
static _Alignas(16) unsigned char room[8192];

static void need(bool holds, const char *what) {
  if (holds) return;
  fprintf(stderr, "%s: %s\n", what, error.detail);
  exit(1);
}

static void check_behind(size_t size, const char *op) {
  for (size_t i = size; i < size + BEHIND; i++) need(room[i] == UNTOUCHED, op);
}

/* The outcome doesn't matter, because an error also clears the result. */
#define CALL(op, args)                                                      \
  do {                                                                      \
    _Static_assert(sizeof(struct ff_##op##_result) + BEHIND <= sizeof room, #op); \
    memset(room, UNTOUCHED, sizeof room);                                   \
    rc = ff_##op(engine, &(args), (void *)room, &error);                    \
    check_behind(sizeof(struct ff_##op##_result), #op " writes behind its result"); \
  } while (0)

#define REFUSED(op)                           \
  do {                                        \
    struct ff_##op##_args none = FF_ARGS(op); \
    CALL(op, none);                           \
    ff_clear((void *)room);                   \
  } while (0)

int main(void) {
  enum ff_rc rc;
  need(ff_open("memory:", NULL, &engine, &error) == FF_OK, "open");

  struct ff_create_quota_policy_args quota = FF_ARGS(create_quota_policy);
  quota.quota_policy_id = ff_text("7c9e6679-7425-40de-944b-e07fc1f90ae7");
  quota.window_seconds = 60;
  quota.max_requests_per_window = 7;
  need(ff_create_quota_policy(engine, &quota, NULL, &error) == FF_OK, "create_quota_policy");

  struct ff_list_quota_policies_args list = FF_ARGS(list_quota_policies);
  struct ff_list_quota_policies_result *listed = (void *)room;
  list.limit = 10;
  CALL(list_quota_policies, list);
  need(rc == FF_OK && listed->quota_policies.count == 1 && !listed->next_cursor.len &&
           listed->quota_policies.items[0].max_requests_per_window == 7,
       "list_quota_policies");
  ff_clear(listed);

  REFUSED(claim_task);
  REFUSED(claim_tasks);
  REFUSED(claim_execution);
  REFUSED(claim_resumed_execution);
  REFUSED(complete_and_claim);
  REFUSED(renew);
  REFUSED(renew_many);
  REFUSED(observe_signals);
  ff_close(engine);
  return 0;
}
