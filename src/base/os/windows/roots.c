/*
 * The trusted root certificates of Windows.
 */
#include "base/os/windows/roots.h"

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

void os_find_trusted_root(const struct os_certificate *chain, size_t count,
                          void (*add)(void *user, const uint8_t *der, size_t size), void *user) {
  char server_auth[] = szOID_PKIX_KP_SERVER_AUTH, *usages[] = {server_auth};
  CERT_CHAIN_PARA wanted = {.cbSize = sizeof wanted,
                            .RequestedUsage = {USAGE_MATCH_TYPE_AND, {1, usages}}};
  const CERT_CONTEXT *leaf = NULL;
  const CERT_CHAIN_CONTEXT *built = NULL;
  HCERTSTORE sent = CertOpenStore(CERT_STORE_PROV_MEMORY, 0, 0, 0, NULL);
  if (!sent) return;
  for (size_t i = 0; i < count; i++)
    CertAddEncodedCertificateToStore(sent, X509_ASN_ENCODING, chain[i].der, (DWORD)chain[i].size,
                                     CERT_STORE_ADD_ALWAYS, i == 0 ? &leaf : NULL);
  if (leaf && CertGetCertificateChain(NULL, leaf, NULL, sent, &wanted, 0, NULL, &built)) {
    if (built->TrustStatus.dwErrorStatus == CERT_TRUST_NO_ERROR) {
      const CERT_SIMPLE_CHAIN *path = built->rgpChain[0];
      const CERT_CONTEXT *root = path->rgpElement[path->cElement - 1]->pCertContext;
      add(user, root->pbCertEncoded, root->cbCertEncoded);
    }
    CertFreeCertificateChain(built);
  }
  if (leaf) CertFreeCertificateContext(leaf);
  CertCloseStore(sent, 0);
}
