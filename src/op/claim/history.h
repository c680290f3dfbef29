/*
 * What an engine remembers of its workers' claims: where they found runs, and whose turn is next.
 *
 * Nothing here is stored. Wrong or lost hints cost a round trip, and a lost turn lets one run start early.
 * A claim copies what it reads, so that it stays repeatable, and the executor saves its notes. Any thread.
 */
#ifndef OP_CLAIM_HISTORY_H
#define OP_CLAIM_HISTORY_H

#include "op/tx/vec.h"
#include "record/ready.h"

enum source_type {
  SOURCE_LINE,
  SOURCE_LANE, /* all lines of a lane, which execution_eligible has merged */
  SOURCE_TREE, /* some children of a root of the admission tree */
  SOURCE_ROOT, /* only a hint: the claim read this root */
  SOURCE_TASK, /* only a hint: the claim read the definition of this line's task */
  SOURCE_PAUSED /* only a hint: the claim skipped the runs of this line's task */
};

struct source_hint {
  struct ready_line line;
  struct ff_str queue; /* under which the claim serves the line */
  enum source_type type;
  bool is_empty;
  uint8_t misses; /* of a root: consecutive claims that got runs while it had no nodes */
};

struct claim_hints {
  VEC(struct source_hint) sources;
  uint32_t runs_per_queue; /* an estimate; 0 if one queue filled the claim */
  bool was_full;           /* the claim got all that it asked for */
  bool read_worker;
};

enum turn { TURN_OLDEST, TURN_FIRST_SIDE, TURN_SECOND_SIDE, TURN_FORGOTTEN };
struct claim_turn {
  uint64_t key;
  enum turn next;
  uint8_t since_first_start, since_retry; /* how many other runs have won a contest of stages */
};
struct claim_turns {
  struct claim_turn *items;
  uint32_t count, capacity;
};

/* Since when a share's first run in a queue has waited: see worker_overdue.c. */
struct share_wait {
  uint64_t key; /* a hash of the queue and the share */
  uint64_t run; /* a hash, or 0 if no run is known to wait */
  int64_t turn; /* the share's turn when a claim first saw the run */
};
struct share_waits {
  struct share_wait *items;
  uint32_t count, capacity;
};

struct claim_notes {
  uint64_t identity; /* a hash of the claim's queues, tasks and capabilities */
  struct claim_hints hints;
  struct claim_turns turns;
  struct share_waits waits;
};

/* engine/executor/claim_history.c implements it. */
struct claim_history {
  struct claim_hints (*copy_hints)(struct claim_history *, uint64_t identity, struct arena *);
  struct claim_turn (*next_turn)(struct claim_history *, uint64_t key);
  struct share_wait (*share_wait)(struct claim_history *, uint64_t key);
  /* The hashes of a claim's queues, sorted by name (names.c). */
  bool (*copy_order)(struct claim_history *, uint64_t identity, uint64_t *hashes, uint32_t count);
  void (*save_order)(struct claim_history *, uint64_t identity, const uint64_t *hashes,
                     uint32_t count);
};

#endif
