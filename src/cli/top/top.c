/*
 * ff top: the store at a glance, again each second on a terminal, once elsewhere.
 *
 * The terminal is given back as it was, however this ends but by SIGKILL.
 */
#include "top.h"

#include "base/os/terminal.h"
#include "cli/args.h"
#include "cli/child/signals.h"
#include "cli/inspect/watch.h"

#include <unistd.h>

enum { EACH_MS = 1000 };

static volatile sig_atomic_t stopped;

static void stop(int number) {
  (void)number;
  stopped = 1;
}

/* ---- the terminal ---- */

static void screen_open(void) {
  static const int ends[] = {SIGINT, SIGTERM, SIGHUP};
  for (size_t i = 0; i < CLI_COUNT(ends); i++) cli_signal_catch(ends[i], stop, false);
  (void)os_keys_begin();
  fputs("\033[?1049h\033[?25l\033[?7l", stdout); /* another screen, no cursor, no wrapped lines */
}

static void screen_close(void) {
  fputs("\033[?7h\033[?25h\033[?1049l", stdout);
  fflush(stdout);
  os_keys_end();
}

static size_t rows_now(void) {
  size_t rows = os_terminal_size(STDOUT_FILENO).rows;
  return rows ? rows : 24;
}

/* Sleeps; true when q was pressed or a signal came. */
static bool wait_for_end(int64_t ms) {
  int64_t until = cli_monotonic_ms() + ms;
  for (int64_t left = ms; left > 0 && !stopped; left = until - cli_monotonic_ms()) {
    int key = os_keys_read((int)left);
    if (key == OS_KEY_END || key == 'q' || key == 'Q') return true;
  }
  return stopped;
}

/* ---- looking ---- */

static int watch(struct top *top) {
  static char buffer[65536]; /* a picture is written at once, or it would flicker */
  bool seen;
  int64_t took;
  setvbuf(stdout, buffer, _IOFBF, sizeof buffer);
  screen_open();
  do {
    int64_t begun = cli_monotonic_ms();
    seen = top_look(top) && top_count(top);
    if (!seen && !cli_outlast(top->cli, INT64_MAX, &top->error)) break;
    if (seen) {
      fputs("\033[H\033[J", stdout);
      top_show(top, rows_now());
      fflush(stdout);
    }
    took = cli_monotonic_ms() - begun;
  } while (!wait_for_end(took < EACH_MS / 2 ? EACH_MS - took : EACH_MS / 2));
  screen_close();
  return seen ? CLI_OK : cli_fail(top->cli, &top->error);
}

/* A table is printed at once. JSON also has rates, which take a second to measure if any run is unfinished. */
static int look_once(struct top *top) {
  bool table = top->cli->format == CLI_TABLE;
  int64_t begun = cli_monotonic_ms();
  bool seen = top_look(top) && top_count(top);
  bool over = table || (seen && !top->unfinished);
  int64_t left = over ? 0 : begun + EACH_MS - cli_monotonic_ms();
  if (seen && left > 0) cli_sleep_ms(left);
  if (!seen || (!over && !top_look(top))) return cli_fail(top->cli, &top->error);
  if (table) top_show(top, 0);
  else top_show_json(top);
  return CLI_OK;
}

enum { ONCE };
static const struct cli_option options[] = {
    [ONCE] = {"once", '1', NULL, "print once and exit (default if output is not a terminal)"},
    {NULL, 0, NULL, NULL},
};

static int run_top(struct cli *cli, int argc, char **argv) {
  struct top top = {.cli = cli};
  struct cli_args args;
  bool once = false;
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) once = true;
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count) return cli_usage(cli, "top takes no arguments, got '%s'", args.words[0]);
  once = once || cli->format != CLI_TABLE || !isatty(STDOUT_FILENO);
  int code = cli_open_of(cli, once ? CLI_READ : CLI_WATCH, NULL);
  if (code == CLI_OK) code = once ? look_once(&top) : watch(&top);
  top_fini(&top);
  return code;
}

const struct cli_verb cli_verb_top = {
    .name = "top",
    .summary = "watch queues, workers and recent failures",
    .usage = "top [--once]",
    .examples =
        "ff top                                 press q to quit\n"
        "ff top --url http://127.0.0.1:9090\n"
        "ff top --once -o json | jq '.lanes[] | select(.waiting > 100)'",
    .notes =
        "The display refreshes every second. Large counts are those of the metrics, and\n"
        "can be some seconds old. A + marks a lower bound.\n"
        "\n"
        "WAITING counts the other unfinished runs by status, such as retrying.\n"
        "\n"
        "DONE/S counts runs that finish with any outcome. Above 50 per second, its split\n"
        "by queue is estimated from a sample.\n"
        "\n"
        "--once omits rates. -o json takes a second and includes them. There, `waiting`\n"
        "counts queued and paused runs, `blocked` those that await a signal, an approval\n"
        "or other runs, and `delayed` the rest. `counted_all` is false if a count is a\n"
        "lower bound.",
    .options = options,
    .run = run_top,
};
