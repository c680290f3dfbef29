/*
 * Converts the old rows of one member, a page at a time (op/migrate/old_rows.c).
 */
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/migrate/migrate.h"

static enum ff_rc convert_page(struct engine *e, enum old_rows kind,
                               const struct list_old_rows_result *page, struct ff_error *error) {
  struct call call = {.op = OP_prepare};
  arena_init(&call.arena);
  call_reserve(&call, page->count);
  for (uint32_t i = 0; i < page->count; i++) {
    struct convert_old_row_args *args = ARENA_NEW(&call.arena, struct convert_old_row_args);
    *args = (struct convert_old_row_args){sizeof *args, kind, page->rows[i]};
    call_request(e, &call, OP_convert_old_row, args);
  }
  enum ff_rc rc = internal_run_all(e, &call, error);
  arena_fini(&call.arena);
  return rc;
}

static enum ff_rc convert_all(struct engine *e, enum old_rows kind, struct ff_error *error) {
  struct list_old_rows_args args = {sizeof args, kind, NULL};
  struct arena arenas[2]; /* a page begins at a position in the previous page's arena */
  enum ff_rc rc;
  unsigned turn = 0;
  arena_init(&arenas[0]);
  arena_init(&arenas[1]);
  do {
    struct list_old_rows_result page;
    turn ^= 1;
    arena_reset(&arenas[turn]);
    rc = read_step(e, OP_list_old_rows, &args, &page, &arenas[turn], error);
    if (rc == FF_OK && page.count) rc = convert_page(e, kind, &page, error);
    args.after = rc == FF_OK ? page.next : NULL;
  } while (args.after);
  arena_fini(&arenas[0]);
  arena_fini(&arenas[1]);
  return rc;
}

enum ff_rc migrate_convert_rows(struct engine *e, bool adopts_names, struct ff_error *error) {
  enum old_rows end = adopts_names ? OLD_ROW_KINDS : OLD_DEFINED_KEYS;
  for (enum old_rows kind = 0; kind < end; kind++) TRY(convert_all(e, kind, error));
  return FF_OK;
}
