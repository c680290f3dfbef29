/*
 * Asks Windows for the root of a certificate chain. Windows downloads most roots on first use, so they are missing
 * from os_each_trusted_root() on a new machine.
 */
#ifndef BASE_OS_WINDOWS_ROOTS_H
#define BASE_OS_WINDOWS_ROOTS_H

#include <stddef.h>
#include <stdint.h>

struct os_certificate {
  uint8_t *der;
  size_t size;
};

/* Calls `add` with the root if Windows trusts the chain for a TLS server. The chain starts with the server's own
 * certificate. The host name isn't checked. The call can block during a download. */
void os_find_trusted_root(const struct os_certificate *chain, size_t count,
                          void (*add)(void *user, const uint8_t *der, size_t size), void *user);

#endif
