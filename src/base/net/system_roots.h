/*
 * Where this system keeps its trusted root certificates. A statically linked OpenSSL only knows the place that the
 * system it was built on uses.
 */
#ifndef BASE_NET_SYSTEM_ROOTS_H
#define BASE_NET_SYSTEM_ROOTS_H

/* $SSL_CERT_FILE, or the first readable bundle of the common distributions. NULL if there is none. */
const char *system_roots_file(void);

#endif
