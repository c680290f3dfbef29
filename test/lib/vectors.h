/*
 * test/vectors.json: what every client and server of the protocol agrees on.
 */
#ifndef TEST_LIB_VECTORS_H
#define TEST_LIB_VECTORS_H

#include "base/base.h"
#include "base/json/json.h"

/* The first vector of a list; the others follow. Fails the test when there is none. */
const struct json *vector_list(const char *name);
/* A member of one; absent when it is missing or null. */
struct ff_str vector_text(const struct json *, const char *name);
int64_t vector_number(const struct json *, const char *name);

#endif
