/*
 * Retention can delete a run long before its failed or detached children. If the run or an ancestor has tags, it leaves
 * a deleted_parent record, through which an erasure by tag still reaches those children. Only erasure reads these
 * records (engine/composite/orphans.c). A daily check deletes each one once it leads to no stored run.
 */
#ifndef OP_ERASE_DELETED_PARENT_H
#define OP_ERASE_DELETED_PARENT_H

#include "op/tx/tx.h"

/* Retention is about to delete this run. */
enum ff_rc deleted_parent_record(struct tx *, const struct execution *) MUST_USE;
/* A line of tag_digests. It depends on the run, so that the records of one customer can't be correlated. */
struct ff_str deleted_parent_digest(struct arena *, struct uuid run, struct ff_pair tag);

#endif
