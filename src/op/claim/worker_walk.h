/*
 * The order in which a claim of the worker protocol meets runs (doc/internals/claiming.md).
 *
 * worker_sources.c finds the lines and tree nodes that the worker can use, worker_order.c chooses among their first
 * runs, and worker_prefetch.c decides how much to load. candidates.c admits the chosen runs, as for any claim.
 */
#ifndef OP_CLAIM_WORKER_WALK_H
#define OP_CLAIM_WORKER_WALK_H

#include "op/claim/candidates.h"
#include "op/claim/history.h"
#include "op/claim/names.h"
#include "op/tx/listing.h"

/* What a claim keeps from one round of its batch to the next. */
struct claim_scope {
  const struct acquire_args *args;
  struct name_table queues, tasks; /* the position of each in the arguments */
  struct ff_strs sorted_queues;
  uint64_t identity;
  uint32_t listed_queues; /* during a backlog, the first few queues are enough */
  struct claim_hints hints;
  struct claim_turns turns; /* as the history had them */
  struct share_waits waits; /* likewise */
};

struct source {
  struct source_hint hint;
  uint32_t position; /* of its queue in the claim */
  uint32_t sequence; /* breaks ties when sources are sorted */
  uint32_t expect;   /* how many runs to load */
  enum queue_stage stage; /* a line of resumed runs also has the snoozed ones, and the retries of steps */
  bool is_stored, has_shares;
  bool is_of_other_queue;          /* failure handlers of a task whose queue the claim doesn't serve */
  uint32_t skipped_handlers;
  VEC(const struct queue *) nodes; /* of a tree; none means the whole root */
  struct candidate_head *head;     /* once a line is open */
  struct queue_walk *tree;         /* once a tree is open */
  const struct execution *run;     /* its first run, or NULL if that is not known */
  struct queue_rank rank;          /* of `run`, or a bound */
};

struct sources {
  struct source *items;
  uint32_t count, capacity;
};

/* First starts take turns with returning runs, and a queue's own lane with `default`. */
enum contest { CONTEST_STAGES, CONTEST_LANES, CONTESTS };

/* What changes if the claim takes the latest candidate. */
struct worker_choice {
  struct claim_turn turns[CONTESTS]; /* a key is 0 if the candidate had no rival */
  /* The same share is next in the queue's other lane. It uses that turn too, or it would block the shares after it. */
  const struct source *twin;
  /* All queues count their turns together in `default`. A share that is alone in one queue uses no turn, or it would
   * never be next in the others. */
  bool keeps_share_turn;
  uint64_t ends_wait; /* the key of a share_wait, or 0 */
};

struct worker_walk {
  struct tx *tx;
  struct candidates *candidates;
  struct claim_scope *scope;
  struct sources sources; /* by position and rank */
  uint32_t current;       /* the first source of the queue that is being served */
  uint32_t queues_finished;
  struct source *latest; /* of the latest candidate */
  struct let_in *let_in;
  struct ff_str only_tasks;     /* see acquire_result */
  struct ff_str registered;     /* the worker's tasks, if it has been read and belongs to one of the SDKs */
  struct name_table known_tasks; /* those that a worker of the SDKs has registered or names, once they are loaded */
  struct worker_choice choice;
  struct share_heads heads; /* memory that worker_overdue.c reuses */
  bool has_shares; /* the latest candidate, if it is in a line, uses the turn of the unnamed share */
  struct claim_notes notes;
};

/* The end of the sources that have the same queue as sources.items[first]. */
static inline uint32_t sources_queue_end(struct sources sources, uint32_t first) {
  uint32_t end = first;
  while (end < sources.count && sources.items[end].position == sources.items[first].position) end++;
  return end;
}

static inline bool is_in_default(const struct source *s) {
  return text_equal_c(s->hint.line.lane_id, "default");
}

static inline enum queue_stage line_stage(const struct ready_line *line) {
  if (line->attempt_state == FF_attempt_state_attempt_interrupted) return QUEUE_RESUMED;
  return line->attempt_state == FF_attempt_state_pending_retry_attempt ? QUEUE_RETRY : QUEUE_FIRST;
}

/* ---- worker_prefetch.c ---- */
void worker_walk_declare(struct declare *, const struct acquire_args *, const struct claim_names *);
struct claim_scope *claim_scope_of(struct declare *, const struct acquire_args *,
                                   const struct claim_names *);
/* Requests the lines of the listed queues. Returns false if the batch already has them all. */
bool claim_scope_declare_queues(struct declare *, const struct claim_scope *);
/* The position of a queue in the claim, or NAME_ABSENT. */
uint32_t claim_scope_position(const struct claim_scope *, struct ff_str queue);
/* Requests what a walk from this root of the admission tree will probably read. */
void claim_scope_declare_root(struct declare *, const struct claim_scope *,
                              const struct ready_line *root);
void sources_sort(struct sources);
/* Opens a line or a tree. */
enum ff_rc source_open(struct worker_walk *, struct source *) MUST_USE;
/* Before FF_MISS is returned, requests the sources that the claim will probably need next. */
void worker_walk_foresee(struct worker_walk *);
/* Requests the lines of the queues that are not listed yet, and returns FF_MISS. */
enum ff_rc worker_walk_list_all(struct worker_walk *) MUST_USE;
const struct claim_notes *worker_walk_finish(struct worker_walk *);

/* ---- worker_sources.c ---- */
/* Makes `candidates` a walk over all queues of the claim. Its `by_task` must be set. */
enum ff_rc worker_walk_open(struct candidates *, struct claim_scope *) MUST_USE;

/* ---- worker_pauses.c ---- */
/* Removes the paused nodes from a source that is not open yet, and marks it as empty if all its runs are paused. */
enum ff_rc source_skip_paused(struct worker_walk *, struct source *) MUST_USE;

/* ---- worker_overdue.c ---- */
/* Notes how long the shares of one queue have waited in `default`, where `leader` is next. If a share is overdue,
 * replaces *chosen with the source of its first run. The sources [from, end) in `default` must have been read. */
enum ff_rc worker_walk_prefer_overdue(struct worker_walk *, uint32_t from, uint32_t end,
                                      const struct source *leader, struct source **chosen) MUST_USE;
void worker_walk_end_wait(struct worker_walk *, uint64_t key);

/* ---- worker_order.c ---- */
/* The next candidate, or NULL at the end. *in is its tree, or NULL if it is in a line. */
enum ff_rc worker_walk_next(struct worker_walk *, const struct execution **,
                            struct queue_walk **in) MUST_USE;
/* The claim skips the remaining runs in the line of the latest candidate. */
void worker_walk_skip_line(struct worker_walk *);
/* The claim takes the latest candidate. */
enum ff_rc worker_walk_take(struct worker_walk *) MUST_USE;

#endif
