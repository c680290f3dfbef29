/*
 * Nettle's MD5 functions on top of OpenSSL, which the macOS and Windows programs contain anyway.
 */
#ifndef BASE_OS_BUNDLED_INCLUDE_NETTLE_MD5_H
#define BASE_OS_BUNDLED_INCLUDE_NETTLE_MD5_H

#include "base/base.h"

#include <openssl/evp.h>

struct md5_ctx {
  EVP_MD_CTX *digest;
};

static inline void md5_init(struct md5_ctx *md5) {
  md5->digest = EVP_MD_CTX_new();
  INVARIANT(md5->digest && EVP_DigestInit_ex(md5->digest, EVP_md5(), NULL));
}

static inline void md5_update(struct md5_ctx *md5, size_t size, const uint8_t *bytes) {
  INVARIANT(EVP_DigestUpdate(md5->digest, bytes, size));
}

/* Ends the use of the context. */
static inline void md5_digest(struct md5_ctx *md5, size_t size, uint8_t *out) {
  INVARIANT(size == 16 && EVP_DigestFinal_ex(md5->digest, out, NULL));
  EVP_MD_CTX_free(md5->digest);
}

#endif
