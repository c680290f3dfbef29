/*
 * The locale of a thread. On Linux, the library can be part of a program that has selected another language.
 */
#include "base/os/os.h"

#ifdef __linux__
#include <locale.h>

void *os_use_c_locale(void) {
  locale_t plain = newlocale(LC_ALL_MASK, "C", (locale_t)0);
  return plain ? uselocale(plain) : NULL;
}

void os_restore_locale(void *previous) {
  if (previous) freelocale(uselocale(previous));
}
#else
void *os_use_c_locale(void) { return NULL; }
void os_restore_locale(void *previous) { (void)previous; }
#endif
