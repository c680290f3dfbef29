/*
 * Returns saved steps together with a claim. It includes enough of them that most handlers need no further call.
 */
#include "op/step/step.h"

enum {
  BROUGHT_BYTES = 64 * 1024,
  ROW_BYTES = 288 /* a step without its strings, as a struct or as JSON */
};
enum { STEPS_BROUGHT_MAX = BROUGHT_BYTES / ROW_BYTES, FORESEEN_MAX = 16 };

bool steps_are_kept(const struct execution *x) {
  return x->step_count || x->generation || text_nonempty(x->cancel_asked);
}

static size_t size_of(const struct step *s) {
  return ROW_BYTES + s->name.len + s->step_key.len + s->result.len + s->result_encoding.len +
         s->reason.len + s->category.len + s->signal.len + s->question.len + s->sender.len;
}

/* How many will probably fit, and one more. */
static uint32_t expected(const struct execution *x) {
  uint64_t fit = BROUGHT_BYTES / (ROW_BYTES + x->step_bytes / x->step_count) + 1;
  return fit < x->step_count ? (uint32_t)fit : x->step_count;
}

static enum ff_rc load_steps(struct tx *tx, const struct execution *x, struct ff_kept_steps *out) {
  struct step from = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  uint32_t room = x->step_count < STEPS_BROUGHT_MAX ? x->step_count : STEPS_BROUGHT_MAX;
  struct ff_step *items = ARENA_ARRAY(tx_arena(tx), struct ff_step, room);
  size_t bytes = 0;
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_step_by_execution, &from, false, expected(x), &scan));
  out->steps.items = items;
  while (out->steps.count < x->step_count) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->generation != x->generation) return FF_OK;
    bytes += size_of(s);
    out->more = bytes > BROUGHT_BYTES;
    if (out->more) return FF_OK;
    step_view(s, &items[out->steps.count++]);
  }
  return FF_OK;
}

enum ff_rc steps_foresee(struct tx *tx, const struct execution *x) {
  struct step from = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  struct tx_scan scan;
  if (!x->step_count || x->step_count > FORESEEN_MAX) return FF_OK;
  return tx_scan_open(tx, INDEX_step_by_execution, &from, false, x->step_count, &scan);
}

enum ff_rc steps_bring(struct tx *tx, const struct execution *x, struct ff_kept_steps *out) {
  *out = (struct ff_kept_steps){
      .saved = x->steps_saved, .generation = x->generation, .cancel_asked = x->cancel_asked};
  exec_id_format(execution_id_of(x), &out->execution_id);
  return x->step_count ? load_steps(tx, x, out) : FF_OK;
}
