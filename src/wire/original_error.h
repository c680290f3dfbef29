/*
 * The error that task code raised, as an SDK shows it in its own exceptions.
 *
 * The SDKs store an error as `Type: message` followed by a stack trace, and each parent run adds `StepFailed: step: `
 * in front. The server takes that apart, so that no SDK has to know the stack traces of the others.
 */
#ifndef WIRE_ORIGINAL_ERROR_H
#define WIRE_ORIGINAL_ERROR_H

#include "base/base.h"

/* Appends the field `original` to an error object, unless it would equal the error's own type and message. */
void original_error_write(struct buffer *out, struct ff_str type, struct ff_str message);

#endif
