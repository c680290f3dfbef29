/*
 * The messages of the permit protocol, as the arguments and results of its steps.
 *
 * An exchange is report_permits on a shard, lend_permits at home, and accept_permits on the shard.
 */
#ifndef OP_ARGS_PERMIT_H
#define OP_ARGS_PERMIT_H

#include "op/tx/tx.h"

/* One kind for each bound of a limit. A *set* of kinds has the bit 1 << kind for each of them. A waiting run needs all
 * kinds of a set at once, and a list of *needs* has the bit 1 << set for each such set. */
enum permit_kind { PERMIT_RUNNING, PERMIT_OPEN, PERMIT_START, PERMIT_KINDS };
enum { PERMIT_SETS = 1 << PERMIT_KINDS };

/* One limit in an exchange. */
struct permit_item {
  struct ff_str name;
  /* The shard's report. The fields are those of struct holding. */
  int64_t held[PERMIT_KINDS], started, acknowledged, needs;
  int64_t max_running; /* with `per`, the bounds of a quota */
  struct ff_str per;
  /* Home's reply. */
  int64_t granted[PERMIT_KINDS], bounds_hash, unmet_needs, exhausted, start_at, sharers;
  bool has_loan;        /* home still has an entry for this shard */
  bool is_small;        /* the limit has fewer slots than the store has shards */
  uint32_t prompt_mask; /* the shards that home wants a report from */
  /* For notices (notices.h). */
  bool run_exists;
  struct uuid flow_id;
  const struct budget *budget; /* NULL unless it is exhausted */
};

struct permit_message {
  struct ff_memory *memory;
  struct permit_item *items;
  uint32_t count, shard;
  int64_t sequence;           /* of the report; 0 if there is nothing to send */
  int64_t accepted; /* of the last report whose reply the shard has applied */
  int64_t first_unanswered; /* of the first report after that */
  int64_t audit;              /* the shard's current audit in a report, and home's in a reply */
  struct ff_str audit_cursor; /* the last limit that the audit has covered; absent once it has covered all */
  int64_t superseded_by;      /* home ignored the report, because it has seen this sequence number */
  uint32_t audit_mask;        /* the shards that have yet to finish home's audit */
  int64_t next_due_at;        /* when to run report_permits or review_loans again; INT64_MAX means never */
  bool busy;                  /* another exchange of this shard is in progress */
};

struct report_permits_args {
  struct ff_strs prompted; /* limits that home wants a report on */
  bool for_audit;          /* send a report even if no limit needs one */
  bool heartbeat;          /* the same, if the shard has ever reported */
};
struct report_permits_result {
  struct permit_message report;
};
struct lend_permits_args {
  struct permit_message report;
};
struct lend_permits_result {
  struct permit_message reply;
};
struct accept_permits_args {
  struct permit_message reply;
};
struct accept_permits_result {
  struct ff_memory *memory;
};
struct end_reservations_args {
  uint32_t size;
};
struct end_reservations_result {
  struct ff_memory *memory;
};
struct review_loans_args {
  uint32_t size;
};
struct review_loans_result {
  struct permit_message prompts;
};

#endif
