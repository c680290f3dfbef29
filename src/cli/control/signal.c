/*
 * ff suspended, signal, token and secret: what waits for the outside world, and the outside
 * world's part, by hand.
 *
 * Who can open the store is an operator: a waitpoint's token is read from it when none is given. No
 * secret is taken from or put on a command line.
 */
#include "cli/args.h"
#include "base/os/os.h"
#include "cli/output/children.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/status.h"
#include "question.h"
#include "cli/output/run_details.h"
#include "cli/output/style.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- shared ---- */

struct target {
  char waitpoint[FF_ID_MAX];
};

static int reject_not_suspended(struct cli *cli, const char *id, uint8_t public_state) {
  const char *status = cli_read_status(cli, id, public_state);
  if (public_state >= FF_public_state_completed)
    return cli_error(CLI_REFUSED, "%s is %s, and no longer accepts signals", id, status);
  return cli_error(CLI_REFUSED,
                   "%s is %s; use `ff send` to signal a waiting step, or choose a "
                   "waitpoint with --waitpoint (`ff token RUN` lists them)",
                   id, status);
}

/* The given waitpoint, or else the one at which the run is suspended. */
static int find_target(struct cli *cli, const char *id, const char *waitpoint,
                       struct target *target) {
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  struct ff_error error;
  args.execution_id = ff_text(id);
  if (ff_describe_execution(cli->engine, &args, &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  int code = found.outcome == FF_outcome_none ? cli_missing(cli, id) : CLI_OK;
  const char *current = found.execution.current_waitpoint_id.text;
  snprintf(target->waitpoint, sizeof(target->waitpoint), "%s", waitpoint ? waitpoint : current);
  if (code == CLI_OK && !target->waitpoint[0])
    code = reject_not_suspended(cli, id, found.execution.public_state);
  ff_clear(&found);
  return code;
}

/* Containers and services have no $USER, and some users no name. */
const char *cli_own_name(char out[32]) {
  const char *name = getenv("USER");
  if (name && *name) return name;
  name = os_user_name();
  if (name) return name;
  snprintf(out, 32, "uid-%lu", (unsigned long)geteuid());
  return out;
}

/* `{fp:N}` of an execution id, which begins with that or with `N.`. */
static struct ff_str partition_of(const char *id, char out[32]) {
  const char *end = strpbrk(id, "}.");
  if (!end || end - id > 16) return ff_text(id);
  if (*end == '}') return (struct ff_str){id, (size_t)(end + 1 - id)};
  snprintf(out, 32, "{fp:%.*s}", (int)(end - id), id);
  return ff_text(out);
}

static int read_token(struct cli *cli, const char *id, const char *waitpoint, char out[512]) {
  struct ff_read_waitpoint_token_args args = FF_ARGS(read_waitpoint_token);
  struct ff_read_waitpoint_token_result found;
  struct ff_error error;
  char partition[32];
  args.partition = partition_of(id, partition);
  args.waitpoint_id = ff_text(waitpoint);
  if (ff_read_waitpoint_token(cli->engine, &args, &found, &error) != FF_OK)
    return cli_fail_about(cli, waitpoint, &error);
  cli_str(found.token, out, 512);
  ff_clear(&found);
  if (out[0]) return CLI_OK;
  return cli_error(CLI_MISSING, "waitpoint %s does not exist or no longer accepts signals",
                   waitpoint);
}

/* A first line of a file, of standard input for "-"; free it. */
static int read_line(const char *what, const char *path, char **out) {
  size_t size;
  const char *problem = cli_read_text(path, 4096, out, &size);
  if (problem) return cli_error(CLI_USAGE, "cannot read the %s from %s: %s", what, path, problem);
  (*out)[strcspn(*out, "\r\n")] = '\0';
  return CLI_OK;
}

/* ---- suspended ---- */

static bool show_suspended(struct cli *cli, struct cli_list *list, struct cli_table *table,
                           const struct ff_suspended_entry *entry) {
  char since[32], until[32], reason[64];
  if (cli->format != CLI_TABLE) {
    cli_list_item(list, cli_described("list_suspended", "entries"), entry);
    return true;
  }
  struct ff_describe_run_result run = {0};
  const char *id = entry->execution_id.text;
  char key[300] = "", task[300] = "";
  if (cli_describe_run(cli, id, false, &run, &(struct ff_error){0}) == FF_OK) {
    cli_run_label(cli, id, run.details.key, run.details.parent.text, key, sizeof key);
    cli_line(run.execution.execution_kind, task, sizeof task);
    ff_clear(&run);
  }
  const char *cells[] = {key, task, id, cli_line(cli_reason(entry->reason), reason, sizeof reason),
                         cli_time_text(entry->suspended_since, since),
                         entry->timeout_at ? cli_time_text(entry->timeout_at, until) : NULL};
  cli_table_add(table, cells);
  return true;
}

static int list_partition(struct cli *cli, unsigned partition, struct cli_list *list,
                          struct cli_table *table) {
  struct ff_list_suspended_args args = FF_ARGS(list_suspended);
  struct cli_pager pager = {cli, "list_suspended", "entries", &args};
  char name[16];
  snprintf(name, sizeof(name), "{fp:%u}", partition);
  args.partition = ff_text(name);
  args.limit = 1000;
  for (const void *entry; (entry = cli_pager_next(&pager));)
    show_suspended(cli, list, table, entry);
  return cli_pager_end(&pager);
}

static int count_partitions(struct cli *cli, unsigned *count) {
  struct ff_read_config_args args = FF_ARGS(read_config);
  struct ff_read_config_result config;
  struct ff_error error;
  char text[32];
  *count = 0; /* for a limited token, which may not scan partitions */
  if (ff_read_config(cli->engine, &args, &config, &error) != FF_OK)
    return error.code == FF_CODE_forbidden ? CLI_OK : cli_fail(cli, &error);
  *count = 256;
  for (size_t i = 0; i < config.config.count; i++)
    if (!strcmp(cli_str(config.config.items[i].key, text, sizeof(text)), "num_flow_partitions")) {
      cli_str(config.config.items[i].value, text, sizeof(text));
      *count = (unsigned)strtoul(text, NULL, 10);
    }
  ff_clear(&config);
  return CLI_OK;
}

struct rows {
  struct cli *cli;
  struct cli_list *list;
  struct cli_table *table;
};

static void show_wait(void *user, const struct ff_suspended_entry *entry) {
  const struct rows *r = user;
  show_suspended(r->cli, r->list, r->table, entry);
}

static int run_suspended(struct cli *cli, int argc, char **argv) {
  static const char *const headings[] = {"KEY", "TASK", "RUN", "REASON", "SINCE", "UNTIL"};
  struct cli_list list;
  struct cli_table table;
  struct cli_args args;
  unsigned partitions;
  cli_args_init(&args, cli, argc, argv);
  int option = cli_args_next(&args);
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count) return cli_usage(cli, "suspended takes no arguments");
  int code = cli_open(cli, CLI_READ);
  if (code == CLI_OK) code = count_partitions(cli, &partitions);
  if (code != CLI_OK) return code;
  if (cli->format == CLI_TABLE) cli_table_init(&table, headings, CLI_COUNT(headings));
  else cli_list_begin(&list, cli);
  for (unsigned p = 0; p < partitions && code == CLI_OK; p++)
    code = list_partition(cli, p, &list, &table);
  if (code == CLI_OK) code = cli_list_waits(cli, show_wait, &(struct rows){cli, &list, &table});
  return cli_end_rows(cli, code, &table, &list, "suspended runs");
}

const struct cli_verb cli_verb_suspended = {
    .name = "suspended",
    .summary = "list the runs that are waiting for a signal or an approval",
    .usage = "suspended",
    .examples = "ff suspended\nff suspended -o jsonl",
    .notes = "`ff list --status awaiting_signal,awaiting_approval` selects such runs too. The\n"
             "low-level state `suspended` covers only runs that wait at a waitpoint. With a\n"
             "limited token, only `ff list` shows those runs.",
    .run = run_suspended,
    .watches = true,
};

/* ---- signal ---- */

enum { TOKEN_FILE, PAYLOAD, SOURCE, KEY, CORRELATION, WAITPOINT };

static const struct cli_option signal_options[] = {
    [TOKEN_FILE] = {"token-file", 0, "FILE",
                    "read the waitpoint's token from FILE (- for standard input)"},
    [PAYLOAD] = {"payload", 0, "VALUE", "payload: a string, @FILE, or - for standard input"},
    [SOURCE] = {"source", 0, "TYPE:NAME", "sender of the signal"},
    [KEY] = {"key", 0, "TEXT", "idempotency key; a repeat is ignored as a duplicate"},
    [CORRELATION] = {"correlation", 0, "TEXT", "correlation ID"},
    [WAITPOINT] = {"waitpoint", 0, "UUID",
                   "waitpoint to signal (default: the run's current waitpoint)"},
    {NULL, 0, NULL, NULL},
};

/* Random, of version 4: nobody needs its order. */
static bool random_uuid(char out[37]) {
  unsigned char b[16];
  if (!os_random(b, sizeof(b))) return false;
  b[6] = (unsigned char)((b[6] & 0x0f) | 0x40);
  b[8] = (unsigned char)((b[8] & 0x3f) | 0x80);
  for (size_t i = 0, at = 0; i < sizeof(b); i++) {
    if (i == 4 || i == 6 || i == 8 || i == 10) out[at++] = '-';
    at += (size_t)snprintf(out + at, 3, "%02x", b[i]);
  }
  return true;
}

struct sending {
  const char *token_file, *payload, *source, *key, *correlation, *waitpoint;
};

static void split_source(const char *source, struct ff_deliver_signal_args *args) {
  const char *colon = source ? strchr(source, ':') : NULL;
  if (!source) return;
  args->source_type = (struct ff_str){source, colon ? (size_t)(colon - source) : strlen(source)};
  if (colon) args->source_identity = ff_text(colon + 1);
}

static int send_signal(struct cli *cli, const char *id, const char *name,
                       const struct sending *s, const struct target *target, const char *token,
                       struct ff_bytes payload) {
  struct ff_deliver_signal_args args = FF_ARGS(deliver_signal);
  struct ff_deliver_signal_result sent;
  struct ff_error error;
  char signal_id[37];
  if (!random_uuid(signal_id))
    return cli_error(CLI_UNREACHABLE, "cannot get random bytes from the operating system");
  args.execution_id = ff_text(id);
  args.waitpoint_id = ff_text(target->waitpoint);
  args.signal_id = ff_text(signal_id);
  args.signal_name = ff_text(name);
  args.waitpoint_token = ff_text(token);
  args.payload = payload;
  args.idempotency_key = ff_text(s->key);
  args.correlation_id = ff_text(s->correlation);
  split_source(s->source, &args);
  if (ff_deliver_signal(cli->engine, &args, &sent, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (cli->format != CLI_TABLE) cli_print_json("deliver_signal", &sent);
  else
    printf("%s  %s\n", ff_word(FF_WORD_outcome, sent.outcome),
           sent.outcome == FF_outcome_accepted
               ? cli_reason_c(ff_word(FF_WORD_signal_effect, sent.effect))
               : sent.existing_signal_id.text);
  ff_clear(&sent);
  return CLI_OK;
}

static int signal_step(struct cli *cli, const char *id, const char *name, const struct sending *s) {
  struct ff_send_signal_args args = FF_ARGS(send_signal);
  struct ff_send_signal_result sent;
  struct ff_error error;
  char *payload = NULL, own[32];
  size_t size = 0;
  int code = s->payload ? cli_read_value(cli, "payload", s->payload, &payload, &size) : CLI_OK;
  args.execution_id = ff_text(id);
  args.name = ff_text(name);
  args.payload = (struct ff_bytes){payload, size};
  args.sender = ff_text(s->source ? s->source : cli_own_name(own));
  args.idempotency_key = ff_text(s->key);
  if (code == CLI_OK && ff_send_signal(cli->engine, &args, &sent, &error) != FF_OK)
    code = cli_fail_about(cli, id, &error);
  free(payload);
  if (code != CLI_OK) return code;
  if (cli->format == CLI_TABLE) puts(ff_word(FF_WORD_outcome, sent.outcome));
  else cli_print_json("send_signal", &sent);
  ff_clear(&sent);
  return CLI_OK;
}

static bool is_for_step(struct cli *cli, const char *id, const char *name,
                        const struct sending *s) {
  struct ff_read_execution_state_args args = {FF_SIZES(read_execution_state), ff_text(id)};
  struct ff_read_execution_state_result found;
  if (s->waitpoint || s->token_file || s->correlation) return false;
  if (ff_read_execution_state(cli->engine, &args, &found, NULL) != FF_OK) return false;
  bool suspended = found.public_state == FF_public_state_suspended;
  ff_clear(&found);
  return !suspended && cli_step_waits_for(cli, id, name);
}

static int run_sending(struct cli *cli, const char *id, const char *name,
                       const struct sending *s) {
  struct target target = {0};
  char token[512], *line = NULL, *payload = NULL;
  size_t size = 0;
  /* Who has been sent a waitpoint and its token may ask for nothing else (AU-2). */
  bool told = s->waitpoint && s->token_file;
  if (told) snprintf(target.waitpoint, sizeof(target.waitpoint), "%s", s->waitpoint);
  int code = told ? CLI_OK : find_target(cli, id, s->waitpoint, &target);
  if (code == CLI_OK && s->token_file) {
    code = read_line("token", s->token_file, &line);
    if (code == CLI_OK) snprintf(token, sizeof(token), "%s", line);
  } else if (code == CLI_OK) {
    code = read_token(cli, id, target.waitpoint, token);
  }
  if (code == CLI_OK && s->payload)
    code = cli_read_value(cli, "payload", s->payload, &payload, &size);
  if (code == CLI_OK)
    code = send_signal(cli, id, name, s, &target, token, (struct ff_bytes){payload, size});
  free(line);
  free(payload);
  return code;
}

static int run_signal(struct cli *cli, int argc, char **argv) {
  struct sending s = {0};
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  const char **values[] = {&s.token_file, &s.payload,     &s.source,
                           &s.key,        &s.correlation, &s.waitpoint};
  int option;
  while ((option = cli_args_next(&args)) >= 0) *values[option] = args.value;
  int code = cli_args_stop(option);
  if (code != CLI_OK || option != CLI_ARGS_END) return code;
  if (args.word_count != 2)
    return cli_usage(cli, "signal expects a run ID or key, and a signal name");
  const char *id = args.words[0];
  code = cli_open_execution(cli, CLI_WRITE, &id);
  if (code != CLI_OK) return code;
  const char *name = args.words[1];
  return (is_for_step(cli, id, name, &s) ? signal_step : run_sending)(cli, id, name, &s);
}

const struct cli_verb cli_verb_signal = {
    .name = "signal",
    .summary = "deliver a signal to a run that is waiting for it",
    .usage = "signal RUN NAME [OPTIONS]",
    .examples = "ff signal RUN paid --payload '{\"eur\":7}'\n"
                "ff signal RUN ok --token-file - < token",
    .notes = "The signal goes to the waitpoint that the run is suspended on, or to the step\n"
             "that is waiting for NAME, such as `ff receive` or task.signal in Python. To send\n"
             "a signal before a step waits for it, use `ff send`.\n"
             "\n"
             "Without --token-file, ff reads the waitpoint's token from the store.",
    .options = signal_options,
    .run = run_signal,
};

/* ---- token ---- */

static void add_waitpoint(struct cli_table *table, const struct ff_pending_waitpoint *w) {
  char key[300], kid[140], print[40];
  const char *cells[] = {w->waitpoint_id.text, cli_line(w->waitpoint_key, key, sizeof(key)),
                         ff_word(FF_WORD_waitpoint_state, w->state),
                         cli_line(w->token_kid, kid, sizeof(kid)),
                         cli_line(w->token_fingerprint, print, sizeof(print))};
  cli_table_add(table, cells);
}

static int list_waitpoints(struct cli *cli, const char *id) {
  static const char *const headings[] = {"WAITPOINT", "KEY", "STATE", "KID", "FINGERPRINT"};
  struct ff_list_pending_waitpoints_args args = FF_ARGS(list_pending_waitpoints);
  struct ff_list_pending_waitpoints_result found;
  struct ff_error error;
  struct cli_table table;
  struct cli_list list;
  args.execution_id = ff_text(id);
  args.limit = 1000;
  if (ff_list_pending_waitpoints(cli->engine, &args, &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  const struct ff_pending_waitpoint *items = found.entries.items;
  if (cli->format == CLI_TABLE) {
    cli_table_init(&table, headings, CLI_COUNT(headings));
    for (size_t i = 0; i < found.entries.count; i++) add_waitpoint(&table, &items[i]);
    cli_table_print(&table, stdout);
  } else {
    cli_list_begin(&list, cli);
    for (size_t i = 0; i < found.entries.count; i++)
      cli_list_item(&list, cli_described("list_pending_waitpoints", "entries"), &items[i]);
    cli_list_end(&list);
  }
  if (found.next_cursor.len)
    cli_partial(cli, false, "ff: note: showing only the first %u waitpoints", args.limit);
  ff_clear(&found);
  return CLI_OK;
}

static int run_token(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  char token[512];
  cli_args_init(&args, cli, argc, argv);
  int option = cli_args_next(&args), code = cli_args_stop(option);
  if (code != CLI_OK || option != CLI_ARGS_END) return code;
  if (args.word_count < 1 || args.word_count > 2)
    return cli_usage(cli, "token expects a run ID or key, and optionally a waitpoint ID");
  const char *id = args.words[0];
  code = cli_open_execution(cli, CLI_READ, &id);
  if (code != CLI_OK) return code;
  if (args.word_count == 1) return list_waitpoints(cli, id);
  code = read_token(cli, id, args.words[1], token);
  if (code != CLI_OK) return code;
  if (cli->format == CLI_TABLE) {
    cli_print_line("%s", token);
    return CLI_OK;
  }
  fputs("{\"token\":", stdout);
  cli_json_text(stdout, token, strlen(token));
  puts("}");
  return CLI_OK;
}

const struct cli_verb cli_verb_token = {
    .name = "token",
    .summary = "list the waitpoints of a run, or print a waitpoint's token",
    .usage = "token RUN [WAITPOINT]",
    .examples = "ff token RUN",
    .notes = "A token authorizes its holder to signal that waitpoint. Treat it as a secret,\n"
             "and don't write it to logs.",
    .run = run_token,
};

/* ---- secret ---- */

enum { SECRET_FILE, GRACE };

static const struct cli_option secret_options[] = {
    [SECRET_FILE] = {"secret-file", 0, "FILE",
                     "read the secret, in hex, from FILE (- for standard input)"},
    [GRACE] = {"grace", 0, "DURATION",
               "how long tokens signed with the old secret stay valid (default: "
               "$FF_WAITPOINT_HMAC_GRACE_MS, or 24h)"},
    {NULL, 0, NULL, NULL},
};

static int random_secret(char out[65]) {
  unsigned char b[32];
  if (!os_random(b, sizeof(b)))
    return cli_error(CLI_UNREACHABLE, "cannot get random bytes from the operating system");
  for (size_t i = 0; i < sizeof(b); i++) snprintf(out + 2 * i, 3, "%02x", b[i]);
  explicit_bzero(b, sizeof(b));
  return CLI_OK;
}

static int list_kids(struct cli *cli) {
  struct ff_list_waitpoint_hmac_kids_args args = FF_ARGS(list_waitpoint_hmac_kids);
  struct ff_list_waitpoint_hmac_kids_result kids;
  struct ff_error error;
  char kid[140], until[32];
  if (ff_list_waitpoint_hmac_kids(cli->engine, &args, &kids, &error) != FF_OK)
    return cli_fail(cli, &error);
  if (cli->format != CLI_TABLE) {
    cli_print_json("list_waitpoint_hmac_kids", &kids);
  } else {
    printf("%s  current\n", cli_line(kids.current_kid, kid, sizeof(kid)));
    for (size_t i = 0; i < kids.verifying.count; i++)
      printf("%s  until %s\n", cli_line(kids.verifying.items[i].kid, kid, sizeof(kid)),
             cli_time_text(kids.verifying.items[i].expires_at_ms, until));
  }
  ff_clear(&kids);
  return CLI_OK;
}

static int rotate(struct cli *cli, const char *kid, const char *secret, int64_t grace_ms) {
  struct ff_rotate_waitpoint_hmac_secret_all_args args = FF_ARGS(rotate_waitpoint_hmac_secret_all);
  struct ff_rotate_waitpoint_hmac_secret_all_result rotated;
  struct ff_error error;
  int code = CLI_OK;
  args.new_kid = ff_text(kid);
  args.new_secret_hex = ff_text(secret);
  args.grace_ms = (uint64_t)grace_ms;
  if (ff_rotate_waitpoint_hmac_secret_all(cli->engine, &args, &rotated, &error) != FF_OK)
    return cli_fail(cli, &error);
  if (rotated.weak_secret)
    cli_note(cli, "ff: note: this secret is weak; use at least 64 hex digits");
  const struct ff_rotation *entry = &rotated.entries.items[0];
  if (entry->error.rc != FF_OK) code = cli_fail_about(cli, kid, &entry->error);
  else if (cli->format != CLI_TABLE) cli_print_json("rotate_waitpoint_hmac_secret_all", &rotated);
  else cli_print_line("%s  %s", kid, ff_word(FF_WORD_outcome, entry->outcome));
  ff_clear(&rotated);
  return code;
}

static int seed(struct cli *cli, const char *kid, const char *secret) {
  struct ff_seed_waitpoint_hmac_secret_args args = FF_ARGS(seed_waitpoint_hmac_secret);
  struct ff_seed_waitpoint_hmac_secret_result seeded;
  struct ff_error error;
  args.kid = ff_text(kid);
  args.secret_hex = ff_text(secret);
  if (ff_seed_waitpoint_hmac_secret(cli->engine, &args, &seeded, &error) != FF_OK)
    return cli_fail_about(cli, kid, &error);
  if (cli->format != CLI_TABLE) cli_print_json("seed_waitpoint_hmac_secret", &seeded);
  else
    cli_print_line("%s  %s%s", kid, ff_word(FF_WORD_outcome, seeded.outcome),
                   seeded.same_secret ? "" : ", with a different secret");
  ff_clear(&seeded);
  return CLI_OK;
}

#define GRACE_VARIABLE "FF_WAITPOINT_HMAC_GRACE_MS"
#define GRACE_MS_MAX 9007199254740991

/* K-12 */
static int usual_grace(struct cli *cli, int64_t *grace_ms) {
  const char *text = getenv(GRACE_VARIABLE);
  *grace_ms = 86400000;
  if (!text || !*text || cli_parse_number(text, 0, GRACE_MS_MAX, grace_ms)) return CLI_OK;
  return cli_usage(cli, GRACE_VARIABLE " must be a number of milliseconds, got '%s'", text);
}

/* grace_ms < 0: none was given. */
static int change_secret(struct cli *cli, const struct cli_args *args, const char *file,
                         int64_t grace_ms) {
  bool rotates = strcmp(args->words[0], "rotate") == 0;
  char *given = NULL, made[65];
  if (args->word_count != 2) return cli_usage(cli, "secret %s expects one key ID", args->words[0]);
  if (!rotates && !file) return cli_usage(cli, "secret seed requires --secret-file");
  int code = rotates && grace_ms < 0 ? usual_grace(cli, &grace_ms) : CLI_OK;
  if (code == CLI_OK) code = file ? read_line("secret", file, &given) : random_secret(made);
  if (code == CLI_OK) code = cli_open(cli, CLI_WRITE);
  const char *secret = given ? given : made;
  if (code == CLI_OK)
    code = rotates ? rotate(cli, args->words[1], secret, grace_ms)
                   : seed(cli, args->words[1], secret);
  if (given) explicit_bzero(given, strlen(given));
  explicit_bzero(made, sizeof(made));
  free(given);
  return code;
}

static int run_secret(struct cli *cli, int argc, char **argv) {
  const char *file = NULL;
  int64_t grace_ms = -1;
  struct cli_args args;
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == SECRET_FILE) file = args.value;
    else if (!cli_parse_duration(args.value, &grace_ms))
      return cli_usage(cli, "--grace expects a duration such as 12h or 2d, got '%s'", args.value);
  }
  int code = cli_args_stop(option);
  if (code != CLI_OK || option != CLI_ARGS_END) return code;
  if (!args.word_count) return cli_usage(cli, "secret expects kids, rotate or seed");
  if (strcmp(args.words[0], "rotate") == 0 || strcmp(args.words[0], "seed") == 0)
    return change_secret(cli, &args, file, grace_ms);
  if (strcmp(args.words[0], "kids") != 0)
    return cli_usage(cli, "secret expects kids, rotate or seed, got '%s'", args.words[0]);
  code = cli_open(cli, CLI_READ);
  return code == CLI_OK ? list_kids(cli) : code;
}

const struct cli_verb cli_verb_secret = {
    .name = "secret",
    .summary = "list, rotate or seed the keys that sign waitpoint tokens",
    .usage = "secret kids\n"
             "       ff secret rotate KID [--grace DURATION] [--secret-file FILE]\n"
             "       ff secret seed KID --secret-file FILE",
    .examples = "ff secret kids\n"
                "ff secret rotate 2026-11 --grace 2d\n"
                "ff secret seed k1 --secret-file - < secret.hex",
    .notes = "KID is a key ID, the name that you give to a secret. `kids` lists the key IDs\n"
             "in use, `rotate` switches to a new secret, and `seed` sets the first secret.\n"
             "\n"
             "Without --secret-file, `rotate` generates a random secret. ff never prints a\n"
             "secret.",
    .options = secret_options,
    .words = "kids rotate seed",
    .run = run_secret,
};
