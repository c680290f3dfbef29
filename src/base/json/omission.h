/*
 * Recognizes a result from which an SDK omitted a part that JSON cannot hold. See doc/reference/http.md.
 */
#ifndef BASE_JSON_OMISSION_H
#define BASE_JSON_OMISSION_H

#include "base/base.h"

/* Always false for an encrypted result. */
bool json_has_omission(struct ff_bytes value, struct ff_str encoding);

#endif
