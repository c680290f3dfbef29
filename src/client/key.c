/*
 * What makes two opens of a server the same: the URL and, when one was given, the token, of which a digest is kept.
 */
#include "base/hash/hmac.h"
#include "client/client.h"

#include <stdio.h>

void client_key(const char *url, const char *token, char *out, size_t size) {
  uint8_t digest[HMAC_SIZE];
  size_t used = (size_t)snprintf(out, size, "%s%s", url, token ? " " : "");
  if (!token) return;
  if (!hmac_sha256((struct ff_bytes){url, strlen(url)}, (struct ff_bytes){token, strlen(token)},
                   digest)) {
    uint64_t nobody = random_u64(); /* without a digest nothing is shared */
    memcpy(digest, &nobody, sizeof nobody);
  }
  for (size_t i = 0; i < sizeof digest && used + 2 < size; i++, used += 2)
    snprintf(out + used, size - used, "%02x", digest[i]);
}
