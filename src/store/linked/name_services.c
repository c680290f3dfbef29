/*
 * Restricts the static `ff` to the name services that are built into glibc. Any other source in /etc/nsswitch.conf is
 * a shared library that loads the system's glibc, which crashes the program if that is a different version.
 */
#include <stdlib.h> /* defines __GLIBC__ */

#ifdef __GLIBC__
#include <nss.h>

__attribute__((constructor)) static void restrict_name_services(void) {
  (void)__nss_configure_lookup("hosts", "files dns");
  (void)__nss_configure_lookup("services", "files");
  (void)__nss_configure_lookup("passwd", "files"); /* libpq looks up the current user */
}
#endif
