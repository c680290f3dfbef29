/*
 * The world of one batch: what was loaded, what its operations have changed so far, and what must
 * be loaded next.
 *
 * Driven by the executor (src/engine/executor/batch.c); operations see it only through tx.h. Everything
 * lives in the batch arena.
 */
#ifndef OP_TX_OVERLAY_H
#define OP_TX_OVERLAY_H

#include "base/caller.h"
#include "op/tx/commit_budget.h"
#include "op/op.h"
#include "op/tx/sample.h"
#include "record/access.h"

struct overlay;

struct overlay *overlay_new(struct arena *arena, const struct op_config *config);

/* What is still to be loaded. The executor fetches these and hands the answers back. */
void overlay_wants(struct overlay *, struct record_get **gets, uint32_t *get_count,
                   struct record_scan **scans, uint32_t *scan_count);
/* Where loading is no trip: what an operation misses is loaded at once, and it runs on. One of both is asked for, the
 * other NULL. False: not now; the next round of loading says why. */
struct overlay_source {
  void *user;
  bool (*load)(void *user, struct record_get *, struct record_scan *);
};
void overlay_load_from(struct overlay *, const struct overlay_source *);
/* A period in which lease owners may have been unable to renew. Both fields are 0 if there was none. */
struct standstill {
  int64_t duration_ms, ended_at;
};
/* When it was loaded. Only the first counts. */
struct overlay_time {
  int64_t now;
  int64_t ahead_ms; /* of `now` is the store's clock */
  struct standstill latest, longest;
  struct standstill downtime;    /* before a standalone server started */
  struct standstill before_open; /* the outage that may have preceded this engine's start */
};
void overlay_loaded(struct overlay *, const struct overlay_time *);
/* What could not be read since this was last asked, for the log. */
const struct ff_error *const *overlay_unreadable(struct overlay *, uint32_t *count);

/* Declares what `code` can read off its arguments. */
void overlay_declare(struct overlay *, const struct op_code *code, const void *args,
                     const void *prep);

/* Runs one operation to its end: FF_MISS (nothing staged stands; overlay_wants has grown), or its
 * answer with its edits taken over (success, tx_commit_on_error) or dropped. result is zeroed
 * first. */
struct overlay_run {
  const struct op_code *code;
  const void *args, *prep;
  void *result;
  const struct caller *caller;
  enum op_id op;     /* selects the rule for a limited caller */
  uint64_t seed;     /* the same for every run of this call */
  uint32_t sequence; /* orders what is minted within a ms */
  uint32_t company;  /* operations of the batch that are to run, this one included */
  bool read_only;
  bool contended; /* it has lost a race, or loads without end */
  bool hurried;   /* it has few loads left */
  bool dry; /* only finds out what it reads: nothing is taken over, the answer is FF_MISS */
  const struct audit_action *audit; /* recorded if the operation writes; NULL = not audited */
  struct commit_cost *cost;         /* out, also with FF_MISS; NULL = not measured */
};
enum ff_rc overlay_run(struct overlay *, const struct overlay_run *, uint32_t result_size,
                       bool *wrote, struct ff_error *);

/* What changed, for the executor's wake-ups: called after each operation whose edits were taken
 * over. */
struct overlay_watch {
  void *user;
  void (*changed)(void *user, const struct execution *before,
                  const struct execution *after); /* either may be NULL */
  void (*opened)(void *user, const struct queue *); /* work in it may be claimed again */
  void (*left)(void *user); /* what remains to be done of a cascade was written down */
  void (*falls_due)(void *user, int64_t at);      /* a budget, a quota, a flow */
  void (*owes)(void *user, int64_t at);           /* a flow owes its members a cancel, from then on */
  void (*schedules)(void *user, int64_t at);      /* a schedule is due then, by the clock */
  void (*events)(void *user, int64_t at);         /* the scanner of published events has work then */
};
void overlay_watch(struct overlay *, const struct overlay_watch *);

/* What the operations have counted, to be added when their writes have taken effect. */
struct overlay_count {
  enum metric metric;
  unsigned word;
  struct ff_str name;
  uint64_t n;
};
const struct overlay_count *overlay_counts(const struct overlay *, uint32_t *count);
const struct stats_sample *overlay_samples(const struct overlay *, uint32_t *count);

/* The net writes and events of the batch. False: no operation has written anything. `ids_repeat`:
 * minted ids may be in the store already. */
bool overlay_collect(struct overlay *, bool ids_repeat, struct record_changes *out);

#endif
