/*
 * See unfair_wait.h.
 */
#include "op/query/unfair_wait.h"

#include "op/limit/queue.h"
#include "op/limit/run_status.h"
#include "op/limit/turns.h"
#include "op/values/place.h"

enum { LONG_WAIT_MS = 60000 };

static enum ff_rc mention_bypassed_queue(struct tx *tx, const struct execution *x,
                                         struct ff_str *sentence) {
  struct ff_str queue;
  TRY(run_queue(tx, x, &queue));
  for (struct ff_str rest = x->place, part; place_next(&rest, &part);) {
    const struct named_limit *l = NULL;
    if (!part_is_limit(part)) continue;
    TRY(tx_get_named_limit(tx, &(struct named_limit){.name = part_name(part)}, &l));
    if (!turns_was_bypassed(tx, l, party_of_queue(queue)) &&
        !turns_was_bypassed(tx, l, party_of_queue(x->lane_id)))
      continue;
    *sentence = arena_printf(tx_arena(tx),
                             TEXT_FMT
                             "; `ff work` or a low-level claim of another queue has taken "
                             "this queue's turn at limit " TEXT_FMT
                             ", so put the limit's runs in one queue or use SDK workers",
                             TEXT_ARG(*sentence), TEXT_ARG(part_name(part)));
    break;
  }
  return FF_OK;
}

/* The store doesn't record which claims have overtaken the run, so only a long wait counts. */
static enum ff_rc mention_shared_turns(struct tx *tx, const struct execution *x,
                                       struct ff_str *sentence) {
  struct lane_share key = {.lane_id = x->lane_id, .name = place_share(x->place)};
  const struct lane_share *share = NULL;
  if (x->kind_offer && key.name.len && tx_now(tx) - x->last_transition_at >= LONG_WAIT_MS)
    TRY(tx_get_lane_share(tx, &key, &share));
  if (share && share->queues > 1)
    *sentence =
        arena_printf(tx_arena(tx),
                     TEXT_FMT "; other tasks may be using the turns of share " TEXT_FMT
                              ", so name a queue when you submit to keep their turns separate",
                     TEXT_ARG(*sentence), TEXT_ARG(key.name));
  return FF_OK;
}

/* A free slot is not held while another limit of the run is full. */
static enum ff_rc mention_several_limits(struct tx *tx, const struct execution *x,
                                         struct ff_str *sentence) {
  struct queue_blocker refusal;
  if (tx_now(tx) - x->last_transition_at < LONG_WAIT_MS) return FF_OK;
  TRY(queue_blocker(tx, x, &refusal));
  if (refusal.name.len && place_limits(x->place, tx_arena(tx)).count > 1)
    *sentence = arena_printf(tx_arena(tx),
                             TEXT_FMT
                             "; runs with fewer limits can overtake this run, so give "
                             "competing runs the same limits or raise a limit",
                             TEXT_ARG(*sentence));
  return FF_OK;
}

enum ff_rc mention_unfair_wait(struct tx *tx, const struct execution *x, struct ff_str *sentence) {
  TRY(mention_bypassed_queue(tx, x, sentence));
  TRY(mention_several_limits(tx, x, sentence));
  return mention_shared_turns(tx, x, sentence);
}
