/*
 * The thin wrapper of the crypto library: digests, constant-time comparison, wiping.
 *
 * That library is Nettle: OpenSSL's, which base/net/tls.c needs, takes a megabyte and a half of every process that
 * is linked with it. The macOS and Windows programs contain OpenSSL anyway, and use that.
 * Nothing here keeps, logs or formats a secret.
 */
#define _DEFAULT_SOURCE /* explicit_bzero */
#include "base/hash/hmac.h"

#include "base/hash/md5.h"

#ifdef FF_BUNDLED
#include <openssl/evp.h>

/* OpenSSL must not clean up at exit, while other threads still use it. */
__attribute__((constructor)) static void start_openssl(void) {
  (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}

bool hmac_sha256(struct ff_bytes key, struct ff_bytes message, uint8_t out[HMAC_SIZE]) {
  memset(out, 0, HMAC_SIZE);
  if (key.len == 0) return false;
  INVARIANT(EVP_Q_mac(NULL, "HMAC", NULL, "SHA256", NULL, key.ptr, key.len,
                      (const uint8_t *)message.ptr, message.len, out, HMAC_SIZE, NULL));
  return true;
}

void sha256(struct ff_bytes message, uint8_t out[HMAC_SIZE]) {
  INVARIANT(EVP_Digest(message.ptr, message.len, out, NULL, EVP_sha256(), NULL));
}

void hash_md5(struct ff_bytes message, uint8_t out[16]) {
  INVARIANT(EVP_Digest(message.ptr, message.len, out, NULL, EVP_md5(), NULL));
}

bool secret_equal(const void *a, const void *b, size_t len) {
  return CRYPTO_memcmp(a, b, len) == 0;
}
#else
#include <nettle/hmac.h>
#include <nettle/md5.h>
#include <nettle/memops.h>
#include <nettle/sha2.h>
#include <nettle/version.h>
#include <string.h>

#if NETTLE_VERSION_MAJOR >= 4 /* a digest is always whole */
#define WHOLE(size, out) out
#else
#define WHOLE(size, out) size, out
#endif

static_assert(HMAC_SIZE == SHA256_DIGEST_SIZE, "the digest");

bool hmac_sha256(struct ff_bytes key, struct ff_bytes message, uint8_t out[HMAC_SIZE]) {
  struct hmac_sha256_ctx c;
  memset(out, 0, HMAC_SIZE);
  if (key.len == 0) return false;
  hmac_sha256_set_key(&c, key.len, (const uint8_t *)key.ptr);
  hmac_sha256_update(&c, message.len, (const uint8_t *)message.ptr);
  hmac_sha256_digest(&c, WHOLE(HMAC_SIZE, out));
  secret_wipe(&c, sizeof c);
  return true;
}

void sha256(struct ff_bytes message, uint8_t out[HMAC_SIZE]) {
  struct sha256_ctx c;
  sha256_init(&c);
  sha256_update(&c, message.len, (const uint8_t *)message.ptr);
  sha256_digest(&c, WHOLE(HMAC_SIZE, out));
  secret_wipe(&c, sizeof c);
}

void hash_md5(struct ff_bytes message, uint8_t out[16]) {
  struct md5_ctx c;
  md5_init(&c);
  md5_update(&c, message.len, (const uint8_t *)message.ptr);
  md5_digest(&c, WHOLE(MD5_DIGEST_SIZE, out));
}

bool secret_equal(const void *a, const void *b, size_t len) { return memeql_sec(a, b, len) != 0; }
#endif

void secret_wipe(void *ptr, size_t len) { explicit_bzero(ptr, len); }

bool hex_decode(struct ff_str text, uint8_t *out) {
  if (text.len % 2 != 0) return false;
  for (size_t i = 0; i < text.len; i += 2) {
    int high = hex_digit_value(text.ptr[i]), low = hex_digit_value(text.ptr[i + 1]);
    if (high < 0 || low < 0) return false;
    out[i / 2] = (uint8_t)(high << 4 | low);
  }
  return true;
}
