/*
 * The filters of query_executions for status, parent, key and several tags (RN-5).
 */
#ifndef OP_QUERY_RUN_FILTER_H
#define OP_QUERY_RUN_FILTER_H

#include "op/query/id_prefix.h"

struct run_filter {
  uint32_t statuses; /* a bit for each status; 0 = any */
  bool only_dismissed, omits_dismissed;
  bool by_parent;
  struct exec_id parent; /* nil selects the runs that have none */
  bool by_id_prefix;
  struct id_prefix id_prefix;
};

/* Runs that were found without a walk, in no order. The caller still filters them. */
struct run_candidates {
  const struct execution **items;
  uint32_t count;
  bool complete; /* false: there were too many, or no filter names them */
};

enum ff_rc run_filter_parse(const struct op_config *, const struct ff_query_executions_args *,
                            struct run_filter *, struct ff_error *) MUST_USE;
/* With FF_MISS, *match is a guess, so that the caller can load what a whole page needs at once. */
enum ff_rc run_filter_matches(struct tx *, const struct ff_query_executions_args *,
                              const struct run_filter *, const struct execution *,
                              bool *match) MUST_USE;
/* The runs that may be children of the parent. */
enum ff_rc run_filter_family(struct tx *, const struct run_filter *,
                             struct run_candidates *) MUST_USE;
/* The runs that find_executions returns for the key (find_executions.c). They are incomplete if none was found among
 * the newest runs with the key. */
enum ff_rc key_find_runs(struct tx *, const struct ff_find_executions_args *,
                         struct run_candidates *) MUST_USE;
/* False if no queue and no task is paused. */
enum ff_rc store_may_have_pause(struct tx *, bool *may) MUST_USE;
/* False if no queue or task is paused. */
enum ff_rc pause_may_exist(struct tx *, bool *may) MUST_USE;
/* A ready run is paused only by its queue or task. So if none of those is paused, `paused` matches no ready run. */
enum ff_rc run_filter_skips_ready(struct tx *, const struct run_filter *, bool *skips) MUST_USE;

#endif
