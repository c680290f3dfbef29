/*
 * Helpers for the operations that create a single execution or a whole graph.
 */
#ifndef OP_CREATE_CREATE_H
#define OP_CREATE_CREATE_H

#include "op/create/idempotency.h"
#include "op/execution/execution.h"
#include "op/execution/origin.h"

#define DEDUP_WINDOW_DEFAULT_MS INT64_C(86400000)

#include "flowfabric/lifecycle.h"

/* L-50 … L-52 without the id. */
enum ff_rc create_check(const struct op_config *, enum run_origin,
                        const struct ff_create_execution_args *, struct create_prep *,
                        struct arena *, struct ff_error *) MUST_USE;
/* L-54: lane_not_accepting. FF_MISS. */
enum ff_rc create_check_lane(struct tx *, struct ff_str lane, struct ff_error *) MUST_USE;
/* L-55 … L-60 of a new record, for run_create. FF_MISS. */
enum ff_rc create_fill(struct tx *, struct execution *, const struct ff_create_execution_args *,
                       const struct create_prep *) MUST_USE;
/* Declares what create_check_lane and a new execution of that lane read. */
void create_declare_lane(struct declare *, const struct create_prep *);
/* L-59: maps the key to this execution. A window_ms of 0 selects the default. */
void create_remember_key(struct tx *, const struct execution *, const struct key_name *,
                         const struct key_entry *found, int64_t window_ms);

/* ---- composites declare what the caller's engine needs to know before a create (OC-1) ---- */
/* The lane that must be registered before this create_execution or submit runs. It points into args. A request with an
 * invalid ID, lane or policy needs no lane. */
enum ff_rc op_create_needs(enum op_id op, const void *args, struct arena *arena,
                           struct ff_str *lane, struct ff_error *e);
/* The same, without validation. */
struct ff_str op_create_lane(enum op_id op, const void *args);

#endif
