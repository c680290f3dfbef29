/*
 * Adopts the undefined limits, budgets and quotas that the rows of an upgraded store use (op/limit/undefined.h).
 *
 * Each function takes a row of its kind. old_rows.c lists the rows, and calls the function for those that use a name.
 */
#ifndef OP_MIGRATE_UNDEFINED_NAMES_H
#define OP_MIGRATE_UNDEFINED_NAMES_H

#include "op/tx/tx.h"

/* A name of which only single keys are defined. */
enum ff_rc is_defined_key(struct tx *, const void *row, bool *is_old) MUST_USE;
enum ff_rc define_name_of_key(struct tx *, const void *row) MUST_USE;

/* A limit's counters, a task, a schedule, a run or a node of the admission tree. */
enum ff_rc row_uses_undefined_name(struct tx *, enum record_kind, const void *row,
                                   bool *uses) MUST_USE;
enum ff_rc row_adopt_names(struct tx *, enum record_kind, const void *row) MUST_USE;

#endif
