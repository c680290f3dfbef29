/*
 * The static `ff` and the programs for macOS and Windows cannot load modules, so their stores are registered here.
 * The build gives each store's table a name of its own.
 */
#include "base/module.h"
#include "store/module.h"

extern const struct store_module ff_store_postgres, ff_store_valkey;

__attribute__((constructor)) static void register_stores(void) {
#ifdef FF_LINKS_postgres
  module_register("postgres", &ff_store_postgres);
#endif
#ifdef FF_LINKS_valkey
  module_register("valkey", &ff_store_valkey);
#endif
}
