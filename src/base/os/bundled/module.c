/*
 * Replaces base/module.c on macOS and Windows, where every module is linked into the program.
 */
#include "base/module.h"

/* Written only before main(), so it needs no lock. */
static struct linked {
  struct linked *next;
  const char *name;
  const void *table;
} *all;

void module_register(const char *module, const void *table) {
  struct linked *entry = heap_alloc(sizeof *entry);
  *entry = (struct linked){all, module, table};
  all = entry;
}

enum ff_rc module_load(const struct module_name *name, uint64_t fingerprint, const void **table,
                       struct ff_error *e) {
  (void)fingerprint, (void)e;
  const struct linked *entry = all;
  while (entry && strcmp(entry->name, name->module) != 0) entry = entry->next;
  INVARIANT(entry);
  *table = entry->table;
  return FF_OK;
}
