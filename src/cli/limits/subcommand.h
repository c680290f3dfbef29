/*
 * The structure that `ff budget`, `ff quota` and `ff limit` share: options, then a subcommand that
 * defaults to `list`, then a fixed number of arguments.
 */
#ifndef CLI_LIMITS_SUBCOMMAND_H
#define CLI_LIMITS_SUBCOMMAND_H

#include "cli/args.h"
#include "cli/operation.h"

struct cli_request {
  struct cli *cli;
  void *options; /* the command's own struct */
  const char *subcommand;
  char **words; /* the arguments after the subcommand */
  int word_count;
};

struct cli_subcommand {
  const char *name;
  int word_count;
  enum cli_access access;
  int (*run)(const struct cli_request *);
  /* If set, more words may follow. It parses them before the store is opened. */
  int (*parse_rest)(const struct cli_request *, char **words, int count);
};

/* Every callback returns an exit code. */
struct cli_command {
  const struct cli_subcommand *subcommands; /* ends with a row that has no name */
  int (*parse_option)(struct cli *, void *options, int option, const char *value);
  int (*validate)(const struct cli_request *); /* optional; called before the store is opened */
};

int cli_run_subcommand(struct cli *, int argc, char **argv, struct cli_command, void *options);

#endif
