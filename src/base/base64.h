/*
 * Base64, for JSON and the command line.
 */
#ifndef BASE_BASE64_H
#define BASE_BASE64_H

#include "base/base.h"

/* Standard alphabet with padding. */
void base64_append(struct buffer *out, struct ff_bytes bytes);
/* Padding is optional; false for anything outside the alphabet. */
bool base64_decode(struct ff_str text, struct arena *, struct ff_bytes *out) MUST_USE;

#endif
