/*
 * `ff access new`: creates a token, and prints it with its entry for the access file.
 */
#include "cli/args.h"

#include "base/json/json.h"
#include "server/access/policy.h"
#include "server/server.h"

enum { OPTION_TASK, OPTION_QUEUE, OPTION_EVENT, LIST_COUNT, OPTION_SCOPES = LIST_COUNT };
enum { TOKEN_WORDS = 4 };
#define TOKEN_PREFIX "fft_" /* so that a token is never mistaken for its hash */

static const struct cli_option options[] = {
    {"task", 0, "NAME", "limit the token to this task, or to a prefix with *; repeatable"},
    {"queue", 0, "NAME", "limit the token to this queue; repeatable"},
    {"event", 0, "NAME", "allow a limited token to publish and receive this event; repeatable"},
    {"scopes", 0, "SCOPES", "scopes joined with +, or a role (default read+submit+work)"},
    {0}};

struct new_token {
  const char *name, *scopes;
  struct buffer lists[LIST_COUNT]; /* JSON strings, separated by commas */
  char secret[sizeof TOKEN_PREFIX + sizeof(uint64_t) * TOKEN_WORDS * 2];
  struct buffer entry;
};

static void generate_secret(struct new_token *token) {
  uint64_t words[TOKEN_WORDS];
  for (size_t i = 0; i < TOKEN_WORDS; i++) words[i] = random_u64();
  memcpy(token->secret, TOKEN_PREFIX, sizeof TOKEN_PREFIX);
  hex_encode(words, sizeof words, token->secret + strlen(TOKEN_PREFIX));
}

static void write_entry(struct new_token *token) {
  static const char *const fields[LIST_COUNT] = {"tasks", "queues", "events"};
  struct buffer *out = &token->entry;
  uint8_t digest[ACCESS_HASH_BYTES];
  char hash[2 * sizeof digest + 1];
  token_digest(ff_text(token->secret), digest);
  hex_encode(digest, sizeof digest, hash);
  buffer_append_c(out, "{\"name\": ");
  json_write_text(out, ff_text(token->name));
  buffer_printf(out, ", \"hashes\": [\"%s\"], \"scopes\": ", hash);
  json_write_text(out, ff_text(token->scopes));
  for (size_t i = 0; i < LIST_COUNT; i++)
    if (token->lists[i].len)
      buffer_printf(out, ", \"%s\": [%s]", fields[i], buffer_text(&token->lists[i]).ptr);
  buffer_append_char(out, '}');
}

static int validate_entry(const struct cli *cli, const char *entry) {
  struct buffer file;
  struct ff_error error;
  buffer_init(&file);
  buffer_printf(&file, "{\"tokens\": [%s]}", entry);
  struct access_policy *policy = access_policy_parse(buffer_text(&file), &error);
  int code = policy ? CLI_OK : cli_usage(cli, "invalid entry: %s", error.detail);
  access_policy_release(policy);
  buffer_fini(&file);
  return code;
}

static int print_token(const struct cli *cli, const char *secret, const char *entry) {
  int code = validate_entry(cli, entry);
  if (code != CLI_OK) return code;
  if (cli->format != CLI_TABLE) printf("{\"token\": \"%s\", \"entry\": %s}\n", secret, entry);
  else if (cli->quiet) printf("%s\n%s\n", secret, entry);
  else
    printf(
        "Give this token to the program as FF_API_TOKEN. It is not stored anywhere:\n\n%s\n\n"
        "Add this entry to \"tokens\" in the server's FF_ACCESS_FILE:\n\n%s\n",
        secret, entry);
  return CLI_OK;
}

static int create_token(struct cli *cli, struct cli_args *args, struct new_token *token) {
  for (int option; (option = cli_args_next(args)) != CLI_ARGS_END;) {
    if (option < 0) return cli_args_stop(option);
    if (option >= OPTION_SCOPES) {
      token->scopes = args->value;
      continue;
    }
    if (token->lists[option].len) buffer_append_c(&token->lists[option], ", ");
    json_write_text(&token->lists[option], ff_text(args->value));
  }
  if (args->word_count && strcmp(args->words[0], "new") != 0)
    return cli_unknown_subcommand(cli, args->words[0]);
  if (args->word_count != 2) return cli_usage(cli, "access expects `new NAME`");
  token->name = args->words[1];
  generate_secret(token);
  write_entry(token);
  return print_token(cli, token->secret, buffer_text(&token->entry).ptr);
}

static int run_access(struct cli *cli, int argc, char **argv) {
  struct new_token token = {.scopes = "read+submit+work"};
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int code = create_token(cli, &args, &token);
  for (size_t i = 0; i < LIST_COUNT; i++) buffer_fini(&token.lists[i]);
  buffer_fini(&token.entry);
  return code;
}

const struct cli_verb cli_verb_access = {
    .name = "access",
    .summary = "create an API token and its entry for the access file",
    .usage = "access new NAME [OPTIONS]",
    .examples =
        "ff access new billing --task 'billing.*'\n"
        "ff access new dashboard --scopes viewer -o json",
    .notes =
        "The command changes no file and contacts no server. The token works once its\n"
        "entry is in the file that the server's FF_ACCESS_FILE names. To rotate a token,\n"
        "add the new hash to the existing entry, deploy, and then remove the old hash.\n"
        "\n"
        "With -q, the output is two lines: the token and the entry.",
    .options = options,
    .words = "new",
    .run = run_access,
    .storeless = true,
};
