/*
 * MD5, only to reproduce the IDs that PostgreSQL derives from keys. It is defined in hmac.c, with the other hashes.
 */
#ifndef BASE_HASH_MD5_H
#define BASE_HASH_MD5_H

#include "base/base.h"

void hash_md5(struct ff_bytes message, uint8_t out[16]);

#endif
