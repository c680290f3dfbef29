/*
 * Generates arguments for limits and shares. Few names and small bounds make runs reach the limits (history_pick.c).
 */
#include "test/lib/history_impl.h"

static const char *const names[] = {"api", "tenant:a", "tenant:b", "tenant", "tenant:*", "other"};

static struct ff_str pick_limit(struct history *h) {
  return ff_text(names[dice(h, ARRAY_LEN(names))]);
}

DRAW(set_limit) {
  static const char *const spans[] = {"1s=1", "3s=2,60s=9", "2s=3"};
  UNUSED;
  x->limit = pick_limit(h);
  x->running = dice(h, 4);
  x->open = chance(h, 25) ? 1 + dice(h, 3) : 0;
  if (chance(h, 25)) x->per = ff_text(spans[dice(h, ARRAY_LEN(spans))]);
  note_time(h, now + 3200);
}

DRAW(edit_limit) {
  static const struct ff_str bounds[] = {{"open", 4}, {"per", 3}, {"running", 7}};
  UNUSED;
  x->limit = pick_limit(h);
  x->has_running = chance(h, 60);
  x->running = x->has_running ? dice(h, 4) : 0;
  x->remove = (struct ff_strs){bounds, dice(h, x->has_running ? 3 : 4)};
}

DRAW(delete_limit) {
  UNUSED;
  x->limit = pick_limit(h);
}

DRAW(list_limits) {
  UNUSED;
  x->limit = dice(h, 4);
  if (chance(h, 50)) x->cursor = pick_limit(h);
}

DRAW(set_share) {
  UNUSED;
  x->lane_id = TEXT_LIT("a");
  x->share = chance(h, 30)   ? (struct ff_str){NULL, 0}
             : chance(h, 50) ? TEXT_LIT("s")
                             : TEXT_LIT("t");
  x->weight = 1 + dice(h, 5);
}

static const struct draw draws[] = {
    {OP_set_limit, 3, DRAW_ANY, draw_set_limit},
    {OP_edit_limit, 1, DRAW_ANY, draw_edit_limit},
    {OP_delete_limit, 1, DRAW_ANY, draw_delete_limit},
    {OP_set_share, 1, DRAW_ANY, draw_set_share},
    {OP_list_limits, 1, DRAW_READ, draw_list_limits},
};
const struct draw_table history_limit_draws = {draws, ARRAY_LEN(draws)};
