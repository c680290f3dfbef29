/*
 * Finds the system's bundle of root certificates: see system_roots.h.
 */
#include "base/net/system_roots.h"

#include "base/base.h"
#include "base/os/os.h"

#include <stdlib.h>

const char *system_roots_file(void) {
  static const char *const bundles[] = {
      "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine, Arch */
      "/etc/pki/tls/certs/ca-bundle.crt",                  /* RHEL, Amazon Linux */
      "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
      "/etc/ssl/ca-bundle.pem",                            /* SUSE */
      "/etc/ssl/cert.pem"};
  const char *chosen = getenv("SSL_CERT_FILE");
  if (chosen && *chosen) return chosen;
  if (strcmp(OS_NAME, "Windows") == 0) return NULL; /* any user can create /etc there */
  for (size_t i = 0; i < ARRAY_LEN(bundles); i++) {
    FILE *file = fopen(bundles[i], "re");
    if (!file) continue;
    fclose(file);
    return bundles[i];
  }
  return NULL;
}
