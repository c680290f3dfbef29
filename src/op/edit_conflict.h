/*
 * Rejects an edit that would overwrite a change that its sender has not seen.
 */
#ifndef OP_EDIT_CONFLICT_H
#define OP_EDIT_CONFLICT_H

#include "op/op.h"

/* The values are in the form of an edit's `expected`, where an empty string means that the field is not set. */
struct edited_field {
  struct ff_str name, before, after;
};

/* 0 is not set. */
struct ff_str edited_number(struct arena *, uint64_t);
/* A field that the edit leaves as it is has no conflict, so a repeated request succeeds. */
enum ff_rc edit_check_conflicts(const char *subject, struct ff_pairs expected,
                                const struct edited_field *, size_t count,
                                struct ff_error *) MUST_USE;
/* Rejects the end of a pause that began after the one that its sender saw. 0 is no pause, or any pause. */
enum ff_rc edit_check_pause(const char *subject, int64_t seen_paused_at, int64_t paused_at,
                            struct ff_str reason, struct ff_error *) MUST_USE;

#endif
