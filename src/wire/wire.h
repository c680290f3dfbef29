/*
 * What an operation's arguments, answer and errors look like in HTTP (U-78).
 *
 * Made from the descriptions of ff_operations(): names no operation.
 */
#ifndef WIRE_WIRE_H
#define WIRE_WIRE_H

#include "base/base.h"
#include "base/error.h"
#include "base/json/json.h"
#include "flowfabric/engine.h"

/* ---- arguments ---- */

enum wire_fault {
  WIRE_FINE,
  WIRE_SYNTAX, /* no JSON: 400 (HT-5) */
  WIRE_SHAPE   /* JSON, but not these arguments: 422, error->field is the path (HT-6) */
};
/* Reads the JSON of arguments into a struct of the arena, its size set; members point into the arena
 * and into `body`. Unknown fields are rejected. */
enum wire_fault wire_args_read(const struct ff_struct *, struct ff_str body, struct arena *,
                               void **args, struct ff_error *) MUST_USE;
/* The first half of it: JSON that is an object. */
enum wire_fault wire_object_read(struct ff_str body, struct arena *, const struct json **object,
                                 struct ff_error *) MUST_USE;
/* Appends the JSON of arguments; false when a text is not UTF-8, which JSON cannot say: then the
 * error names it. */
bool wire_args_write(const struct ff_struct *, const void *args, struct buffer *,
                     struct ff_error *) MUST_USE;

/* ---- answers ---- */

/* Appends an answer: {"Created":{…}}, "NotDue" when there is nothing but the outcome, and a plain
 * object when there is no outcome to tell, or it is ok (WT-10). */
void wire_result_write(const struct ff_struct *, const void *result, struct buffer *);
/* Reads it back into a zeroed struct; what it points to lives in the arena. False when it is none. */
bool wire_result_read(const struct ff_struct *, struct ff_str body, struct arena *, void *result)
    MUST_USE;
/* Makes absent what proves ownership: handles, lease ids, waitpoint tokens, grants. The
 * lists of a result are the caller's, whatever their pointers say. */
void wire_hide_credentials(const struct ff_struct *, void *result);

/* ---- errors ---- */

int wire_error_status(const struct ff_error *);
/* Returns the detail that a client may see, or "". A store's own text can name hosts and files. */
const char *wire_error_detail(const struct ff_error *);
/* Appends {"error","kind","retryable","code","detail","context"}. */
void wire_error_write(const struct ff_error *, struct buffer *);
/* The body of a 400 or 422 of wire_args_read. */
void wire_fault_write(enum wire_fault, const struct ff_error *, struct buffer *);
/* What an answer that is no success says, as the engine would have said it; *e is filled in any
 * case. retry_after_ms is what the head says, -1 for nothing: it counts when the answer is none of ours. */
void wire_error_read(int status, struct ff_str body, int64_t retry_after_ms, struct arena *,
                     struct ff_error *e);

/* `lease_conflict` <-> `LeaseConflict`. false: too long, or not of that form. */
bool wire_pascal(const char *snake, char *out, size_t size);
bool wire_snake(struct ff_str pascal, char *out, size_t size) MUST_USE;

#endif
