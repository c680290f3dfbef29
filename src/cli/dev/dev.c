/*
 * ff dev: everything one needs to try things out, with one command: a server, a worker, a flow that runs.
 */
#include "dev.h"

#include "base/base.h"
#include "base/os/peer_user.h"
#include "base/os/wakeup.h"
#include "cli/args.h"
#include "cli/child/guard.h"
#include "cli/output/out.h"
#include "cli/child/signals.h"
#include "cli/connect/store.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PORT_USUAL = 9090, LOOK_MS = 50, GREET_MS = 200 };

/* What verbs that name no store find in this directory. */
static bool is_found(const struct cli *cli, const struct dev_options *options) {
  struct cli other = {.quiet = true};
  cli_choose_store(&other, NULL, CLI_TO_READ);
  bool found = other.url && (strcmp(other.url, options->store_url) == 0 ||
                             strcmp(other.url, cli->url) == 0);
  free(other.token);
  return found;
}

static void say_commands(const struct cli *cli, const struct dev_options *options, bool demo) {
  char folder[4096], quoted[4200], named[64] = "", header[120] = "";
  bool is_windows = strcmp(OS_NAME, "Windows") == 0; /* its Command Prompt has no single quotes */
  bool found = is_found(cli, options) && getcwd(folder, sizeof folder);
  puts("Try in another terminal:");
  if (found && is_windows) printf("  cd /d \"%s\"\n", cli_clean(folder));
  else if (found) printf("  cd %s\n", cli_quoted(folder, quoted, sizeof quoted));
  else snprintf(named, sizeof named, " --url %s", cli->url);
  if (!found && options->token[0])
    printf("  %s FF_API_TOKEN=%s\n", is_windows ? "set" : "export", options->token);
  if (options->token[0])
    snprintf(header, sizeof header, " -H \"Authorization: Bearer %s\"", options->token);
  printf("  ff%s submit greet -p Ada%s\n"
         "  ff%s top\n"
         "  curl %s/v1/runs%s -d %c",
         named, demo ? " --wait" : "", named, cli->url, header, is_windows ? '"' : '\'');
  const char *body = demo ? "{\"task\": \"greet\", \"input\": \"Lin\", \"wait\": \"20s\"}"
                          : "{\"task\": \"greet\", \"input\": \"Lin\"}";
  for (; *body; body++) printf("%s%c", is_windows && *body == '"' ? "\\" : "", *body);
  puts(is_windows ? "\"" : "'");
}

static void say_hello(const struct cli *cli, const struct dev_options *options, bool demo) {
  char url[120];
  snprintf(url, sizeof url, "%s%s%s", cli->url, options->token[0] ? "/#token=" : "",
           options->token);
  if (cli->format != CLI_TABLE) {
    printf("{\"url\":\"%s\",\"store\":", url);
    cli_json_text(stdout, options->store_url, strlen(options->store_url));
    puts("}");
  } else {
    char *store = cli_clean_copy(options->store_url);
    printf("FlowFabric is at %s\n"
           "Open this URL in a browser to see the console.\n"
           "The store is %s. Press Ctrl-C to stop.\n"
           "\n",
           url, store);
    free(store);
    say_commands(cli, options, demo);
  }
  fflush(stdout);
}

/* What is in memory is reached through the server alone. */
static struct cli_announced announce(const struct cli *cli, const struct dev_options *options) {
  bool memory = strcmp(options->store_url, "memory:") == 0;
  return cli_announce(memory ? cli->url : options->store_url, cli->url, options->token);
}

/* Until a signal comes (0) or the server has ended. */
static int attend(struct dev_server *server, struct dev_demo *demo, int stop_fd) {
  int pause_ms = demo->runtime ? GREET_MS : -1;
  for (;;) {
    struct pollfd fds[] = {{stop_fd, POLLIN, 0}, {server->log_fd, POLLIN, 0}};
    (void)os_poll(fds, CLI_COUNT(fds), demo->over ? pause_ms : LOOK_MS);
    if (fds[0].revents) return CLI_OK;
    if (fds[1].revents && !dev_server_relay(server))
      return cli_error(CLI_UNREACHABLE,
                       "ff-server exited unexpectedly; run ff dev -v to see its log");
    if (!demo->over) dev_demo_look(demo);
    if (demo->runtime) dev_demo_greet(demo);
  }
}

static int serve(struct cli *cli, const struct dev_options *options, bool with_demo,
                 const struct guard *guard, int stop_fd) {
  struct dev_server server = {.cli = cli, .log_fd = -1};
  struct dev_demo demo = {.cli = cli, .over = !with_demo};
  struct cli_announced announced = {-1, -1, 0};
  int code = dev_server_start(&server, options, guard, stop_fd);
  if (code == CLI_OK) {
    cli->url = server.url;
    announced = announce(cli, options);
    say_hello(cli, options, with_demo);
    if (with_demo) code = cli_open(cli, CLI_WRITE);
    if (with_demo && code == CLI_OK) code = dev_demo_start(&demo);
    if (code == CLI_OK) code = attend(&server, &demo, stop_fd);
  }
  cli_withdraw(&announced);
  (void)cli_signals_take(stop_fd); /* another one ends the server at once */
  dev_demo_stop(&demo);
  cli_close(cli);
  dev_server_stop(&server, stop_fd);
  cli->url = NULL;
  return code == CLI_INTERRUPTED ? CLI_OK : code;
}

/* The server needs a token on a system that can't identify the user of a connection. */
static int choose_token(struct dev_options *options) {
  uint8_t random[CLI_SERVED_TOKEN_SIZE / 2];
  const char *admits_all = getenv("FF_ALLOW_UNAUTHENTICATED");
  if ((admits_all && *admits_all) || os_peer_lookup_works()) return CLI_OK;
  if (!os_random(random, sizeof random))
    return cli_error(CLI_UNREACHABLE, "cannot get random bytes from the operating system");
  hex_encode(random, sizeof random, options->token);
  return CLI_OK;
}

/* The guard is forked before there are threads. */
static int start(struct cli *cli, const struct dev_options *options, bool with_demo) {
  struct guard guard;
  if (!guard_start(&guard, "")) return cli_error(CLI_UNREACHABLE, "cannot start a process");
  int stop_fd = cli_signals_open();
  int code = CLI_OK;
  if (!dev_join(cli, options, stop_fd, &code))
    code = serve(cli, options, with_demo, &guard, stop_fd);
  os_wakeup_close(stop_fd);
  guard_stop(&guard);
  return code;
}

/* ---- the command line ---- */

enum { PORT, PATH, MEMORY, LANES, NO_DEMO };
static const struct cli_option options_of_dev[] = {
    [PORT] = {"port", 'p', "N", "port to listen on (default: 9090, or a free port if in use)"},
    [PATH] = {"file", 'f', "FILE", "the SQLite file (default " CLI_RUN_PATH ")"},
    [MEMORY] = {"memory", 0, NULL, "use an in-memory store, which is lost on exit"},
    [LANES] = {"queues", 0, "A,B", "queues to create at startup"},
    [NO_DEMO] = {"no-demo", 0, NULL, "start only the server, without the demo worker and flow"},
    {NULL, 0, NULL, NULL},
};

/* The store's URL. That of this directory, where none can be the default one: both are made here. */
static int choose_store(const char *file, bool memory, char *url, size_t size) {
  struct cli usual = {.url = cli_own_store(), .quiet = true, .timeout_ms = -1};
  int code = CLI_OK;
  if (memory) snprintf(url, size, "memory:");
  else if (file) snprintf(url, size, "sqlite:%s", file);
  else {
    if (!usual.url) code = cli_open(&usual, CLI_WRITE);
    cli_close(&usual);
    int failed = code == CLI_OK && strcmp(usual.url, CLI_RUN_URL) == 0 ? cli_make_own_store() : 0;
    if (failed)
      code = cli_error(CLI_UNREACHABLE, "cannot create %s: %s",
                       CLI_RUN_DIRECTORY, strerror(failed));
    else if (code == CLI_OK) snprintf(url, size, "%s", usual.url);
  }
  return code;
}

static int run_dev(struct cli *cli, int argc, char **argv) {
  struct dev_options options = {.port = PORT_USUAL};
  const char *file = NULL;
  bool memory = false, demo = true;
  char store_url[4200];
  struct cli_args args;
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == PATH) file = args.value;
    if (option == MEMORY) memory = true;
    if (option == LANES) options.lanes = args.value;
    if (option == NO_DEMO) demo = false;
    if (option != PORT) continue;
    options.port_given = true;
    if (!cli_parse_number(args.value, 0, 65535, &options.port))
      return cli_usage(cli, "--port expects a number from 0 to 65535, got '%s'", args.value);
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count) return cli_usage(cli, "dev takes no arguments, got '%s'", args.words[0]);
  const char *keys = getenv("FF_ENCRYPTION_KEYS");
  if (demo && keys && *keys) {
    cli_note(cli, "ff: note: FF_ENCRYPTION_KEYS is set and the demo can't encrypt, so it is off");
    demo = false;
  }
  if (file && memory) return cli_usage(cli, "--file and --memory cannot be used together");
  if (file && strlen(file) > 4000)
    return cli_usage(cli, "--file expects a path of at most 4000 bytes");
  if (cli->url_from == CLI_URL_OPTION || cli->profile)
    return cli_usage(cli,
                     "dev starts its own server, so --url and --profile do not apply; use "
                     "--file to choose the store");
  int code = choose_store(file, memory, store_url, sizeof store_url);
  options.store_url = store_url;
  if (code == CLI_OK) code = choose_token(&options);
  return code == CLI_OK ? start(cli, &options, demo) : code;
}

const struct cli_verb cli_verb_dev = {
    .name = "dev",
    .summary = "start a local server with the console and a demo worker",
    .usage = "dev [--port N] [--file FILE | --memory] [--queues A,B] [--no-demo]",
    .examples = "ff dev                        prints commands to try in another terminal\n"
                "ff dev --memory --port 0      save nothing and use any free port\n"
                "ff dev --no-demo --queues mail,thumbs",
    .notes = "Only you and root can use the server. On Linux it needs no token, and on other\n"
             "systems the printed URL contains one. While the server is running, other ff\n"
             "commands in this directory use its store without --url. Runs persist across\n"
             "restarts unless you use --memory.\n"
             "\n"
             "If another process, such as a Python App, is using the file, ff dev prints the URL\n"
             "of a console that this process serves. That URL contains an access token.\n"
             "\n"
             "The demo worker runs the tasks `greet` and `step` from the queue `demo`. It also\n"
             "runs them when they are submitted without a queue, unless your own worker serves\n"
             "`default`, `greet` or `step`.\n"
             "\n"
             "Ctrl-C lets work in progress finish. Press it again to stop immediately.",
    .options = options_of_dev,
    .storeless = true,
    .run = run_dev,
};
