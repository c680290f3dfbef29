/*
 * See stranded.h.
 */
#include "engine/composite/stranded.h"

#include "engine/executor/internal.h"
#include "engine/executor/read.h"

static enum ff_rc requeue_page(struct engine *e, struct call *call,
                               const struct list_stranded_runs_result *page,
                               struct ff_error *error) {
  call_reserve(call, page->count);
  for (uint32_t i = 0; i < page->count; i++) {
    struct requeue_stranded_run_args *args =
        ARENA_NEW(&call->arena, struct requeue_stranded_run_args);
    *args = (struct requeue_stranded_run_args){sizeof *args, page->items[i]};
    call_request(e, call, OP_requeue_stranded_run, args);
  }
  return internal_run_all(e, call, error);
}

enum ff_rc stranded_runs_repair(struct engine *e, struct ff_error *error) {
  struct list_stranded_runs_args args = {sizeof args, NULL};
  struct execution position;
  enum ff_rc rc;
  do {
    struct list_stranded_runs_result page;
    struct call call = {.op = OP_run_scanner};
    arena_init(&call.arena);
    rc = read_step(e, OP_list_stranded_runs, &args, &page, &call.arena, error);
    if (rc == FF_OK && page.count) rc = requeue_page(e, &call, &page, error);
    args.after = rc == FF_OK && page.next ? &position : NULL;
    if (args.after) position = *page.next; /* only its numbers and IDs are used */
    arena_fini(&call.arena);
  } while (args.after);
  return rc;
}
