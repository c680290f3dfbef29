/*
 * Parses and runs a subcommand (subcommand.h).
 */
#include "cli/limits/subcommand.h"

int cli_run_subcommand(struct cli *cli, int argc, char **argv, struct cli_command command,
                       void *options) {
  struct cli_args args;
  int option, code = CLI_OK;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0)
    if ((code = command.parse_option(cli, options, option, args.value)) != CLI_OK) return code;
  if (option != CLI_ARGS_END) return cli_args_stop(option);

  struct cli_request request = {cli, options, args.word_count ? args.words[0] : "list",
                                args.words + 1, args.word_count ? args.word_count - 1 : 0};
  const struct cli_subcommand *s = command.subcommands;
  while (s->name && strcmp(s->name, request.subcommand) != 0) s++;
  if (!s->name) return cli_unknown_subcommand(cli, request.subcommand);
  int extra = request.word_count - s->word_count;
  if (extra < 0 || (extra > 0 && !s->parse_rest))
    return cli_usage(cli, "wrong number of arguments for `ff %s %s`", cli->verb->name, s->name);

  if (s->parse_rest) code = s->parse_rest(&request, request.words + s->word_count, extra);
  if (code == CLI_OK && command.validate) code = command.validate(&request);
  if (code == CLI_OK) code = cli_open(cli, s->access);
  return code == CLI_OK ? s->run(&request) : code;
}
