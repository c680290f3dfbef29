/*
 * Finds the child runs that a bulk retry can leave to their parents.
 */
#ifndef CLI_CONTROL_FAMILY_H
#define CLI_CONTROL_FAMILY_H

#include "flowfabric/flowfabric.h"
#include "spool.h"

/* The IDs of the selected runs, as a hash table with linear probing. It is empty if only one run is selected. */
struct cli_family {
  struct cli_spool slots;
};

void cli_family_init(struct cli_family *, const struct cli_spool *ids);
void cli_family_fini(struct cli_family *);
/* Sets *covered if the run's parent is selected too, so that retrying the parent takes care of the
 * run. A fresh retry also covers completed children and all deeper descendants.
 * Safe to call from several threads. */
enum ff_rc cli_family_covers(const struct cli_family *, struct ff_engine *, const char *id,
                             bool fresh, bool *covered, struct ff_error *);

#endif
