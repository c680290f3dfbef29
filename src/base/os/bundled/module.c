/*
 * Replaces base/module.c on macOS and Windows, where TLS is linked in and the stores that are modules
 * are not supported.
 */
#include "base/module.h"

#include "base/os/os.h"

enum ff_rc module_load(const struct module_name *name, uint64_t fingerprint, const void **table,
                       struct ff_error *e) {
  (void)fingerprint, (void)table;
  enum ff_rc rc = error_set(e, FF_CODE_unavailable,
                            "%s is not available on " OS_NAME
                            "; use a SQLite file, or run "
                            "ff-server on Linux and connect to its http:// or https:// URL",
                            name->product);
  error_context(e, "module", "%s", name->module);
  return rc;
}
