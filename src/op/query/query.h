/*
 * What query_executions is asked for, once its arguments are checked (query.c), and the walk that
 * finds it (walk.c).
 */
#ifndef OP_QUERY_QUERY_H
#define OP_QUERY_QUERY_H

#include "op/flow/flow.h"
#include "op/query/page.h"
#include "op/query/run_filter.h"

enum { QUERY_ROWS_MAX = 10000 }; /* looked at per call */
enum { QUERY_ROWS_SHORT = 256 }; /* a walk of this length needs only a few rounds of loads */

struct query_prep {
  uint32_t limit, rows_max;
  uint32_t states; /* bit per public state; all when not filtered */
  struct run_filter filter;
  bool by_flow;
  struct flow_id flow;
  bool newest_first;
  bool skips_ready; /* no ready run can match, so the indexes of held runs have every match */
  bool walks_ready; /* the indexes of ready runs are one of the ways */
  bool walks_finished; /* the scan that skips unfinished runs is one of the ways */
  uint64_t queue_parts; /* from queue_find_kind_parts; if set, they are one of the ways */
  bool after; /* start strictly behind (start_at, start), in the direction of the walk */
  int64_t start_at;
  struct exec_id start;
};

void query_declare(struct declare *, const void *args, const void *prep);
/* Fills the page; *last is the last row looked at when more lie behind it, else NULL. */
enum ff_rc query_walk(struct tx *, const struct ff_query_executions_args *,
                      const struct query_prep *, struct read_page *page,
                      const struct execution **last, struct ff_error *) MUST_USE;

/* match.c */
bool query_is_created_within(const struct ff_query_executions_args *, const struct execution *);
/* The filters that need no run_filter, except for the creation time. *guessed gets FF_MISS if *match is a guess. */
enum ff_rc query_row_matches(struct tx *, const struct ff_query_executions_args *,
                             const struct query_prep *, const struct execution *, bool *match,
                             enum ff_rc *guessed, struct ff_error *) MUST_USE;
/* Applies all filters except those of the shortlist. With FF_MISS, *match is a guess. */
enum ff_rc query_matches(struct tx *, const struct ff_query_executions_args *,
                         const struct query_prep *, const struct execution *, bool *match,
                         struct ff_error *) MUST_USE;

/* shortlist.c. The candidates can include a run twice. If they are not complete, walk an index instead. */
enum ff_rc shortlist_check(const struct op_config *, const struct ff_query_executions_args *,
                           struct ff_error *) MUST_USE;
bool shortlist_applies(const struct ff_query_executions_args *, const struct query_prep *);
enum ff_rc shortlist_load(struct tx *, const struct ff_query_executions_args *,
                          const struct query_prep *, struct run_candidates *) MUST_USE;

/* queue_runs.c */
enum counted_place run_place_of(const struct execution *);
/* Only the fields that say in which index ranges the run is. */
struct counted_runs run_position_of(const struct execution *);
struct ff_str run_error_summary(const struct execution *);
/* count.c. Whether the shared count of the backlog knows everything that the filter asks about. */
bool count_can_share(const struct ff_count_runs_args *);
/* Makes the counts of these statuses (a bit for each) the lower bounds of the result. */
void count_mark_partial(struct ff_count_runs_result *, uint32_t statuses, struct arena *);
/* query.c. A cursor is a time and the run's ID. */
struct ff_str query_cursor(int64_t at, const struct execution *, struct arena *);

/* queue_tasks.c. Sets a bit for each part of execution_created that can have runs of this queue
 * which are stored in `default`. The result is 0 if there are too many tasks to check. */
enum ff_rc queue_find_kind_parts(struct tx *, struct ff_str queue, uint64_t *parts) MUST_USE;

/* ready_groups.c. The indexes of ready runs are sorted by queue, capabilities and priority. Runs that share those form
 * a group, which is in creation order. */
enum { READY_GROUPS_MAX = 16 }; /* finding each takes a round of loads */
struct ready_groups {
  const struct execution *first[READY_GROUPS_MAX];
  uint32_t count;
  bool complete; /* false: the index has more groups */
};
enum ff_rc ready_groups_find(struct tx *, enum index_id, struct ready_groups *) MUST_USE;
/* Starts after `start`, or at one end of the group if it is NULL. The scan continues into other groups. */
enum ff_rc ready_group_open(struct tx *, enum index_id, const struct execution *group,
                            const struct execution *start, bool backwards, uint32_t expect,
                            struct tx_scan *) MUST_USE;
bool ready_group_has(const struct execution *group, const struct execution *);

/* Whether a member of the flow is in one of the states (a bit each; not waiting, not completed), as far as that can be
 * told without looking at the members: *known. */
enum ff_rc query_flow_has(struct tx *, struct flow_id, uint32_t states, bool *known, bool *has,
                          struct ff_error *) MUST_USE;

#endif
