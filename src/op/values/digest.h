/*
 * Digests that stand in for names which are too long or have forbidden characters.
 */
#ifndef OP_VALUES_DIGEST_H
#define OP_VALUES_DIGEST_H

#include "base/base.h"

/* 64 lowercase hex digits. */
struct ff_str sha256_hex(struct arena *, struct ff_str text);
/* The first 128 bits, as a version 8 UUID. */
struct uuid sha256_uuid(struct ff_str text);

#endif
