/*
 * The rows that index executions by tag (query/walk.c). Row N holds the marks of tag N, in key order. Only a debounced
 * submission removes tags.
 *
 * A mark is a hash, so a query must confirm each match against the execution. An execution that was tagged before these
 * rows were introduced has none until one of its tags is set. The index execution_by_tag_rows lists such executions
 * separately.
 */
#ifndef OP_EXECUTION_TAG_ROWS_H
#define OP_EXECUTION_TAG_ROWS_H

#include "op/execution/execution.h"

/* Hashes only the key if the value is absent. Marks are stored, so this function must never change. */
uint64_t tag_mark(struct ff_str key, struct ff_str value);
/* `tags` is the execution's complete new list, unique and sorted. tag_rows_renew updates the existing rows, and
 * tag_rows_add inserts the missing ones. */
enum ff_rc tag_rows_renew(struct tx *, const struct execution *, struct ff_pairs tags) MUST_USE;
void tag_rows_add(struct tx *, struct execution *, struct ff_pairs tags);
/* Replaces all tags of a staged run, and their rows (set_tags.c). */
enum ff_rc tags_replace(struct tx *, struct execution *, struct ff_pairs tags) MUST_USE;

#endif
