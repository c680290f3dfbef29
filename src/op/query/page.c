/*
 * A page of runs in a listing: see page.h.
 */
#include "op/query/page.h"

#include "op/limit/queue.h"

struct read_page read_page_new(const char *op, uint32_t limit, struct arena *arena) {
  return (struct read_page){
      .op = op, .limit = limit, .rows = ARENA_ARRAY(arena, const struct execution *, limit)};
}

enum ff_rc read_page_view(struct tx *tx, const struct read_page *page, struct ff_executions *out,
                          struct ff_error *e) {
  struct ff_execution *items = ARENA_ARRAY(tx_arena(tx), struct ff_execution, page->count);
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < page->count; i++) {
    TRY(read_view(page->op, page->rows[i], tx_arena(tx), &items[i], e));
    enum ff_rc rc = queue_shown_state(tx, page->rows[i], &items[i].public_state);
    if (rc != FF_OK) worst = rc; /* continue, so that all missing limits load in one round */
  }
  *out = (struct ff_executions){items, page->count};
  return worst;
}
