/*
 * The trusted root certificates of Windows.
 */
#include "base/os/os.h"
#include "base/os/windows/win32.h"

#include <wincrypt.h>

void os_each_trusted_root(void (*add)(void *user, const uint8_t *der, size_t size), void *user) {
  HCERTSTORE store = CertOpenSystemStoreW(0, L"ROOT");
  if (!store) return;
  for (const CERT_CONTEXT *root = NULL; (root = CertEnumCertificatesInStore(store, root));)
    add(user, root->pbCertEncoded, root->cbCertEncoded);
  CertCloseStore(store, 0);
}
