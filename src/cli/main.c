/*
 * The `ff` program: global options, the verb, its exit code.
 *
 * It owns the table of verbs and nothing else.
 */
#include "args.h"
#include "cli/output/style.h"
#include "program/program.h"
#include "cli/child/shield.h"
#include "cli/child/signals.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct cli_group groups[] = {
    {"Everyday commands",
     {&cli_verb_dev, &cli_verb_run, &cli_verb_submit, &cli_verb_work, &cli_verb_list, &cli_verb_get,
      &cli_verb_why, &cli_verb_logs, &cli_verb_retry, &cli_verb_rerun, &cli_verb_cancel,
      &cli_verb_doctor}},
    {"Inspect runs",
     {&cli_verb_open, &cli_verb_search, &cli_verb_stats, &cli_verb_top, &cli_verb_wait,
      &cli_verb_result,
      &cli_verb_input, &cli_verb_state, &cli_verb_steps, &cli_verb_attempts, &cli_verb_events,
      &cli_verb_summary, &cli_verb_stream, &cli_verb_value, &cli_verb_tags}},
    {"Control runs",
     {&cli_verb_pause, &cli_verb_unpause, &cli_verb_edit,
      &cli_verb_dismiss, &cli_verb_priority, &cli_verb_revoke, &cli_verb_reclaim, &cli_verb_discard,
      &cli_verb_erase}},
    {"Signals and approvals",
     {&cli_verb_suspended, &cli_verb_approve, &cli_verb_send, &cli_verb_request,
      &cli_verb_resume, &cli_verb_publish, &cli_verb_published, &cli_verb_token, &cli_verb_secret}},
    {"Steps in shell scripts",
     {&cli_verb_step, &cli_verb_sleep, &cli_verb_ask, &cli_verb_receive}},
    {"Flows and schedules",
     {&cli_verb_flow, &cli_verb_edge, &cli_verb_schedule}},
    {"Queues, workers and limits",
     {&cli_verb_tasks, &cli_verb_lanes, &cli_verb_workers, &cli_verb_leases, &cli_verb_claim_test,
      &cli_verb_limit, &cli_verb_quota, &cli_verb_budget}},
    {"Manage the store",
     {&cli_verb_backup, &cli_verb_restore, &cli_verb_move, &cli_verb_export,
      &cli_verb_import, &cli_verb_compact, &cli_verb_schema, &cli_verb_config, &cli_verb_scanners,
      &cli_verb_audit, &cli_verb_ready}},
    {"Low-level tools",
     {&cli_verb_tail, &cli_verb_replay, &cli_verb_hold, &cli_verb_release_hold, &cli_verb_block,
      &cli_verb_unblock, &cli_verb_signal, &cli_verb_ops, &cli_verb_call,
      &cli_verb_capabilities, &cli_verb_bench}},
    {"Setup and help",
     {&cli_verb_init, &cli_verb_profiles, &cli_verb_access, &cli_verb_mcp, &cli_verb_completion,
      &cli_verb_version, &cli_verb_help}},
};

const struct cli_group *cli_groups(size_t *count) {
  *count = CLI_COUNT(groups);
  return groups;
}

const struct cli_verb *const *cli_verbs(size_t *count) {
  static const struct cli_verb *verbs[CLI_COUNT(groups) * CLI_COUNT(groups[0].verbs)];
  *count = 0;
  for (size_t i = 0; i < CLI_COUNT(groups); i++)
    for (const struct cli_verb *const *verb = groups[i].verbs; *verb; verb++)
      verbs[(*count)++] = *verb;
  return verbs;
}

const struct cli_verb *cli_verb_find(const char *name) {
  size_t count;
  const struct cli_verb *const *verbs = cli_verbs(&count);
  for (size_t i = 0; i < count; i++)
    if (strcmp(verbs[i]->name, name) == 0 ||
        (verbs[i]->alias && strcmp(verbs[i]->alias, name) == 0))
      return verbs[i];
  return NULL;
}

/* What other tools call it. */
static const char *other_name(const char *name) {
  static const char *const names[][2] = {
      {"ps", "top"},        {"status", "list"}, {"log", "logs"},      {"console", "open"},
      {"server", "dev"},    {"serve", "dev"},   {"start", "dev"},     {"show", "get"},
      {"describe", "get"},  {"stop", "cancel"}, {"kill", "cancel"},   {"add", "submit"},
      {"enqueue", "submit"}, {"jobs", "list"},  {"delete", "cancel"}, {"rm", "cancel"},
      {"remove", "cancel"}, {"runs", "list"},
      {"reschedule", "edit"},
      {"approvals", "list --status awaiting_approval"}};
  for (size_t i = 0; i < CLI_COUNT(names); i++)
    if (strcmp(name, names[i][0]) == 0) return names[i][1];
  return NULL;
}

static int unknown_verb(const struct cli *cli, const char *name) {
  const char *near = other_name(name);
  size_t best = near ? 0 : 3;
  size_t count;
  const struct cli_verb *const *verbs = cli_verbs(&count);
  for (size_t i = 0; i < count; i++) {
    const char *const spellings[] = {verbs[i]->name, verbs[i]->alias};
    for (size_t k = 0; k < CLI_COUNT(spellings) && spellings[k]; k++) {
      size_t distance = text_edit_distance(ff_text(name), ff_text(spellings[k]), false);
      if (distance < best) best = distance, near = verbs[i]->name;
    }
  }
  if (near) return cli_usage(cli, "unknown command '%s'; did you mean %s?", name, near);
  return cli_usage(cli, "unknown command '%s'", name);
}

/* Looks once, or again and again until it fails or is interrupted. On a terminal a look replaces the one before. A
 * server that was there once is asked on: it is back soon (cli_outlast). */
static int look(struct cli *cli, int argc, char **argv) {
  char **words = cli_alloc(((size_t)argc + 1) * sizeof(*words)), path[4096];
  bool seen = false;
  int code;
  do {
    memcpy(words, argv, ((size_t)argc + 1) * sizeof(*words)); /* a verb sorts its words; NULL ends them */
    code = cli->verb->run(cli, argc, words);
    cli_close(cli);
    seen |= code == CLI_OK;
    bool away = seen && code == CLI_UNREACHABLE && !cli_store_path(cli, path, sizeof(path));
    if (!cli->watch || (code != CLI_OK && !away) || fflush(stdout) != 0) break;
    cli_sleep_ms(1000);
    if (cli->format == CLI_TABLE && isatty(STDOUT_FILENO)) fputs("\033[H\033[J", stdout);
  } while (true);
  free(words);
  return code;
}

static int run_verb(struct cli *cli, int argc, char **argv) {
  cli->verb = cli_verb_find(argv[0]);
  if (!cli->verb) return unknown_verb(cli, argv[0]);
  if (cli->watch && !cli->verb->watches)
    return cli_usage(cli, "%s does not support --watch", cli->verb->name);
  int code = look(cli, argc, argv);
  cli_profile_release(cli);
  if ((fflush(stdout) != 0 || ferror(stdout)) && code == CLI_OK && errno != EPIPE)
    code = cli_error(CLI_UNREACHABLE, "cannot write to standard output: %s", strerror(errno));
  return code;
}

/* Started with standard files closed, the next file opened would become one of them. */
static void open_standard_files(void) {
  int fd;
  do {
    fd = open("/dev/null", O_RDWR);
  } while (fd >= 0 && fd <= 2);
  if (fd > 2) close(fd);
}

#ifdef FF_HAS_SERVER
int ff_server_main(int argc, char **argv);
#endif

int main(int argc, char **argv) {
  if (shield_is_meant(argc, argv)) return shield_run(argv);
#ifdef FF_HAS_SERVER
  if (argc > 1 && strcmp(argv[1], "ff-server") == 0) return ff_server_main(argc - 1, argv + 1);
#endif
  program_begin();
  heap_failure_status = CLI_UNREACHABLE;
  struct cli cli = {.commit = program_commit, .timeout_ms = -1};
  bool help = false, version = false;
  open_standard_files();
  cli_hide_secrets(argc, argv);
  cli_style_begin(&cli);
  cli_signals_begin();
  int verb = cli_args_global(&cli, argc, argv, &help, &version);
  if (verb < 0) return CLI_USAGE;
  if (!cli.url) {
    const char *url = getenv("FF_URL");
    if (url) {
      cli.url = url;
      cli.url_from = CLI_URL_ENVIRONMENT;
    }
  }
  (void)ff_trace_set(getenv("TRACEPARENT"), NULL); /* one that is none is nobody's mistake here */
  if (version) return cli_verb_version.run(&cli, 1, argv);
  if (help) {
    cli_print_overview(stdout);
    return CLI_OK;
  }
  if (verb >= argc) {
    cli_print_overview(stderr);
    return CLI_USAGE;
  }
  return run_verb(&cli, argc - verb, argv + verb);
}
