/*
 * The one walk over what a lane offers, in claim order: every claim form and the
 * listing of eligible work go through it.
 *
 * It merges the heads of the lane's requirement sets, so that unmatchable work at the
 * head hides nothing, and passes over executions with a live grant (S-6).
 */
#ifndef OP_CLAIM_CANDIDATES_H
#define OP_CLAIM_CANDIDATES_H

#include "op/claim/candidate_head.h"
#include "op/claim/reserve.h"
#include "op/limit/admission.h"
#include "op/task/claim.h"
#include "op/tx/vec.h"

struct candidates {
  struct tx *tx;
  struct candidate_head *heads;
  uint32_t count, capacity;
  uint32_t latest_head; /* of the run that candidates_next returned last */
  VEC(const struct execution *) returned; /* by heads with several tasks */
  uint32_t returned_before_split;         /* the lines that replace such a head have these runs again */
  uint32_t expect;
  bool tasks; /* whoever takes one answers it as a task */
  bool in_company; /* who asks has some already: what must run alone ends the walk */
  bool apart;      /* what it gets runs apart from other work anyway */
  bool alone;      /* the last one it gave must run alone (trial.h) */
  uint32_t waiting; /* stepped over, because another one is tried first */
  bool missing; /* a head is not loaded yet: the walk cannot start */
  struct admission admission;
  struct task_claim *by_task; /* set by whoever calls candidates_next_admitted */
  struct isolation_claim *isolation; /* set together with `tasks` */
  struct claim_pass *pass;    /* NULL: runs are taken without a reservation */
  struct worker_walk *worker; /* chooses the order for the worker protocol; else NULL */
  struct queue_walk *queues;  /* NULL: the lane has none */
  struct queue_walk *offered; /* those of the lane "default", for who claims by kind; NULL likewise */
  int64_t slot_check_at; /* whoever takes one gets a grant that dies then; 0 = a lease */
  uint32_t hidden, hidden_max; /* runs that a limited caller has skipped; the walk ends above the maximum */
  uint32_t held_back; /* blocked so far */
  bool cut;           /* it ended because it has blocked, or looked into, as many as it may: there may be more */
};

/* What a walk reads, as far as the arguments tell: the lane, its requirement sets unless the worker
 * offers nothing, and the head of work that requires nothing. capabilities NULL = a listing. */
void candidates_declare(struct declare *, struct ff_str lane_id, const struct ff_str *capabilities,
                        uint32_t expect);

/* Prefetches the admission tree of a lane: all of it, or the runs of `kinds` that have no queue. */
void candidates_declare_tree(struct declare *, struct ff_str lane_id, struct ff_strs kinds,
                             uint32_t expect);
struct queue_walk *candidates_new_tree(struct candidates *, struct ff_str lane_id,
                                       struct let_in **let_in);

/* For a worker: a paused or disabled lane gives an empty walk. capabilities is sorted CSV.
 * let_in: NULL when this is the only walk of the operation. FF_MISS only after everything the walk begins
 * with has been asked for. */
enum ff_rc candidates_open(struct tx *, struct ff_str lane_id, struct ff_str capabilities,
                           uint32_t expect, struct let_in **let_in,
                           struct candidates *) MUST_USE;
/* Adds to an open walk what was submitted without a lane for one of these kinds, which must be distinct. */
void candidates_declare_kinds(struct declare *, struct ff_strs kinds,
                              const struct ff_str *capabilities, uint32_t expect);
enum ff_rc candidates_add_kinds(struct tx *, struct ff_strs kinds, struct ff_str capabilities,
                                struct let_in **let_in, struct candidates *) MUST_USE;
/* For a listing: every requirement set, whatever the lane's state. */
enum ff_rc candidates_open_all(struct tx *, struct ff_str lane_id, uint32_t expect,
                               struct candidates *) MUST_USE;

/* candidates_open_all without the runs of paused tasks and queues, where they can be skipped. */
enum ff_rc candidates_open_unpaused(struct tx *, struct ff_str lane_id, uint32_t expect,
                                    struct candidates *) MUST_USE;

/* The next eligible, ungranted execution, NULL at the end. */
enum ff_rc candidates_next(struct candidates *, const struct execution **) MUST_USE;
/* The same, with admission (S-40 … S-48): what a worker may get. Who may not be claimed now is
 * blocked on the way. Work of which something cannot be read is passed over; a budget that cannot
 * be read fails the walk (S-45). */
enum ff_rc candidates_next_admitted(struct candidates *, const struct execution **,
                                    struct ff_error *) MUST_USE;
/* Asks for more of every head, and for the way to the first work in queues. Before an operation over several walks
 * hands up FF_MISS, for those it has not begun: all of them grow in the same round. */
void candidates_foresee(struct candidates *);
/* Loads what a claim of this candidate needs beside its row, as below. FF_UNREADABLE when that is
 * known to be spoiled. */
enum ff_rc candidate_load(struct tx *, const struct execution *, bool task) MUST_USE;
/* Asks for what a claim of each loaded candidate needs beside its row: dead grants and, for a task,
 * large payloads and the signals that resumed it. Before an operation hands up FF_MISS over one of
 * them: the other claims of its batch will want the next candidates, and would otherwise cost a round
 * each. Ends the walk. */
void candidates_prefetch(struct candidates *, bool tasks);

#endif
