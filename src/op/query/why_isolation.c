/*
 * See why_isolation.h.
 */
#include "op/query/why_isolation.h"

#include "op/access/access.h"
#include "op/claim/reserved_workers.h"
#include "op/claim/trial.h"
#include "op/execution/read.h"
#include "op/limit/run_status.h"

static struct ff_str describe_worker(struct tx *tx, const struct worker *w) {
  if (!access_controls_worker(tx, w)) return TEXT_LIT("a worker");
  return arena_printf(tx_arena(tx), "worker " TEXT_FMT, TEXT_ARG(w->worker_instance_id));
}

static struct ff_str describe_own(struct tx *tx, const struct execution *x,
                                  const struct reserved_worker *own) {
  struct arena *arena = tx_arena(tx);
  struct ff_str text =
      arena_printf(arena, "in isolation after %u worker crash%s", x->lease_reclaim_count,
                   x->lease_reclaim_count == 1 ? "" : "es");
  if (!own || own->is_isolating) return text;
  struct ff_str worker = describe_worker(tx, own->worker);
  return arena_printf(arena, TEXT_FMT "; " TEXT_FMT " is finishing its other runs first",
                      TEXT_ARG(text), TEXT_ARG(worker));
}

/* A worker in the process of `reserved` that could execute the run, or NULL. */
static const struct worker *find_blocked_worker(const struct roster *roster,
                                                const struct worker *reserved,
                                                const struct execution *x, struct ff_str queue) {
  if (worker_is_registered_for(reserved, x, queue)) return reserved;
  for (size_t i = 0; i < roster->count; i++) {
    const struct worker *w = roster->items[i].worker;
    if (workers_share_process(w, reserved) && worker_is_registered_for(w, x, queue)) return w;
  }
  return NULL;
}

static enum ff_rc describe_blocker(struct tx *tx, const struct execution *x,
                                   const struct reserved_workers *all, struct ff_str *text) {
  struct ff_str queue;
  struct roster roster = {0};
  TRY(run_queue(tx, x, &queue));
  if (all->count) TRY(roster_load(tx, (struct ff_str){0}, &roster));
  for (const struct reserved_worker *r = all->items; r < all->items + all->count; r++) {
    const struct worker *blocked = find_blocked_worker(&roster, r->worker, x, queue);
    if (tx_now(tx) >= r->until || !blocked) continue;
    struct ff_str worker = describe_worker(tx, blocked);
    struct ff_str run = access_sees_run(tx, r->run) ? execution_id_text(r->run, tx_arena(tx))
                                                    : TEXT_LIT("another run");
    *text = arena_printf(tx_arena(tx),
                         TEXT_FMT " takes no new runs, because %s %s " TEXT_FMT
                                  " in isolation after a worker crash",
                         TEXT_ARG(worker), blocked == r->worker ? "it" : "its process",
                         r->is_isolating ? "is running" : "is about to run", TEXT_ARG(run));
    break;
  }
  return FF_OK;
}

enum ff_rc mention_isolation(struct tx *tx, const struct execution *x, struct ff_why_result *why) {
  bool is_queued =
      why->reason == FF_why_reason_claimable || why->reason == FF_why_reason_behind_others;
  struct reserved_workers all;
  struct ff_str text = {0};
  if (!is_queued && !trial_is_running(tx, x)) return FF_OK;
  TRY(reserved_workers_load(tx, &all));
  const struct reserved_worker *own = reserved_workers_find(&all, x);
  if (is_queued && trial_is_needed(x) && !x->has_own_process) {
    text = describe_own(tx, x, own);
    why->sentence =
        arena_printf(tx_arena(tx), "waiting for an idle worker, to run " TEXT_FMT, TEXT_ARG(text));
    return FF_OK;
  }
  if (is_queued) TRY(describe_blocker(tx, x, &all, &text));
  else if (own) text = describe_own(tx, x, own);
  if (text.len)
    why->sentence = arena_printf(tx_arena(tx), TEXT_FMT "; %s" TEXT_FMT, TEXT_ARG(why->sentence),
                                 is_queued ? "" : "the run is ", TEXT_ARG(text));
  return FF_OK;
}
