/*
 * The shell that runs the commands of a file, and the check that it will read them as their author meant.
 */
#ifndef CLI_RUN_INTERPRETER_H
#define CLI_RUN_INTERPRETER_H

#include "bashism.h"
#include "cli/cli.h"

#include <limits.h>

#define INTERPRETER_DEFAULT "/bin/sh"

enum { INTERPRETER_OPTIONS_MAX = 8 };

struct run_reader;

struct interpreter {
  const char *chosen; /* the value of --shell; NULL = the default */
  const char *remedy; /* how to select bash, for messages; NULL = "use --shell bash" */
  char path[PATH_MAX];
  char words[PATH_MAX]; /* the storage of `options` */
  char *options[INTERPRETER_OPTIONS_MAX];
  size_t option_count;
  enum { FEATURE_UNKNOWN, FEATURE_PRESENT, FEATURE_MISSING } features[BASHISM_COUNT];
};

/* Handles --shell: finds the program in $PATH, and checks any options after its name. Returns the exit code. */
int interpreter_choose(const struct cli *cli, struct interpreter *shell, const char *name);
/* Makes a failed command or pipeline fail a flow's step, unless --shell named options or a shell other than bash.
 * Returns the exit code. */
int interpreter_choose_for_flow(const struct cli *cli, struct interpreter *shell);
/* Reports the bash syntax in `command` that the default shell would misread. The command is written at `offset` in the
 * reader's text, possibly quoted or indented. Returns false if it reported an error. */
bool interpreter_check(struct interpreter *shell, struct run_reader *reader, struct ff_str command,
                       size_t offset);

#endif
