/*
 * Profiles: named targets in a file of the user, chosen by --profile or $FF_PROFILE.
 */
#ifndef CLI_CONNECT_PROFILE_H
#define CLI_CONNECT_PROFILE_H

#include "cli/cli.h"
#include "cli/input/json.h"

/* One entry of the file. Absent texts are NULL. */
struct cli_profile {
  const char *name, *url, *namespace_, *output;
  const char *token_file, *token_env; /* where the token is; the file never holds one itself */
};

/* All of them. Zero it; fini it. */
struct cli_profiles {
  char path[4096]; /* of the file */
  bool there;      /* there is such a file */
  struct cli_profile *items;
  size_t count;
  struct arena arena;
};

/* Reads and checks the whole file; that there is none is no error. CLI_OK, or the exit code after every problem was
 * printed. */
int cli_profiles_load(struct cli_profiles *profiles);
void cli_profiles_fini(struct cli_profiles *profiles);

#endif
