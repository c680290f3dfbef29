/*
 * ff quota: the quotas of a store: defining, reading, changing and deleting them, and asking for
 * admission.
 */
#include "cli/limits/subcommand.h"

#include <inttypes.h>
#include <string.h>

enum { RATE, WINDOW, CONCURRENT, JITTER, DIMENSION };
static const struct cli_option options[] = {
    [RATE] = {"rate", 'r', "N", "maximum starts per window, or none for no limit"},
    [WINDOW] = {"window", 'w', "DURATION", "rate window, in whole seconds (default: 60s)"},
    [CONCURRENT] = {"concurrent", 'c', "N", "maximum runs running at once, or none for no limit"},
    [JITTER] = {"jitter", 0, "DURATION",
                "maximum random delay added before a rejected caller retries"},
    [DIMENSION] = {"dimension", 'd', "NAME", "for admit: the rate window to count against"},
    {NULL, 0, NULL, NULL},
};

struct wishes {
  int64_t rate, window_ms, concurrent, jitter_ms;
  struct ff_str dimension;
};

/* ---- answers ---- */

/* "10 in 60 s, 4 at once" */
static const char *limits_line(uint64_t rate, uint64_t seconds, uint64_t cap, char *line,
                               size_t size) {
  char starts[80] = "", at_once[40] = "";
  if (rate)
    snprintf(starts, sizeof(starts), "%" PRIu64 " in %" PRIu64 " s", rate,
             seconds ? seconds : (uint64_t)60);
  if (cap) snprintf(at_once, sizeof(at_once), "%" PRIu64 " at once", cap);
  snprintf(line, size, "%s%s%s", starts, rate && cap ? ", " : "",
           rate || cap ? at_once : "no limits");
  return line;
}

/* ---- the verbs ---- */

static int create(const struct cli_request *r) {
  const struct wishes *w = r->options;
  struct ff_create_quota_policy_args call = FF_ARGS(create_quota_policy);
  call.quota_policy_id = ff_text(r->words[0]);
  call.window_seconds = (uint64_t)(w->window_ms / 1000);
  call.max_requests_per_window = (uint64_t)w->rate;
  call.max_concurrent = (uint64_t)w->concurrent;
  call.jitter_ms = (uint64_t)w->jitter_ms;
  struct cli_reply reply = {
      "already exists and was not changed; use `ff quota set` to change it",
      FF_outcome_created, "created"};
  return cli_apply(r->cli, "create_quota_policy", &call, r->words[0], reply);
}

static int set(const struct cli_request *r) {
  const struct wishes *w = r->options;
  struct ff_update_quota_policy_args call = FF_ARGS(update_quota_policy);
  call.quota_policy_id = ff_text(r->words[0]);
  call.window_seconds = (uint64_t)(w->window_ms / 1000);
  call.max_requests_per_window = (uint64_t)w->rate;
  call.max_concurrent = (uint64_t)w->concurrent;
  call.jitter_ms = (uint64_t)w->jitter_ms;
  struct cli_reply reply = {"updated"};
  return cli_apply(r->cli, "update_quota_policy", &call, r->words[0], reply);
}

static int delete(const struct cli_request *r) {
  struct ff_delete_quota_policy_args call = FF_ARGS(delete_quota_policy);
  call.quota_policy_id = ff_text(r->words[0]);
  return cli_apply(r->cli, "delete_quota_policy", &call, r->words[0], CLI_DELETED);
}

static int get(const struct cli_request *r) {
  struct ff_error error = {0};
  struct ff_read_quota_policy_limits_args call = FF_ARGS(read_quota_policy_limits);
  struct ff_read_quota_policy_limits_result result;
  char line[160], at[32];
  int code = CLI_OK;
  call.quota_policy_id = ff_text(r->words[0]);
  if (ff_read_quota_policy_limits(r->cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(r->cli, r->words[0], &error);
  if (result.outcome == FF_outcome_none) {
    code = cli_error(CLI_MISSING, "quota %s was not found", r->words[0]);
  } else if (r->cli->format != CLI_TABLE) {
    cli_print_json("read_quota_policy_limits", &result);
  } else {
    cli_show(stdout, "quota", r->words[0]);
    cli_show(stdout, "limits",
             limits_line(result.max_requests_per_window, result.requests_per_window_seconds,
                         result.active_concurrency_cap, line, sizeof(line)));
    cli_show(stdout, "created", cli_time_text(result.created_at, at));
    snprintf(line, sizeof(line), "%" PRIu64, result.active_concurrency);
    cli_show(stdout, "running", line);
  }
  ff_clear(&result);
  return code;
}

static int admit(const struct cli_request *r) {
  const struct wishes *w = r->options;
  struct ff_error error = {0};
  struct ff_check_admission_args call = FF_ARGS(check_admission);
  struct ff_check_admission_result result;
  char text[120], span[32];
  call.quota_policy_id = ff_text(r->words[0]);
  call.execution_id = ff_text(r->words[1]);
  call.dimension = w->dimension;
  if (ff_check_admission(r->cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(r->cli, r->words[0], &error);
  bool admitted =
      result.outcome == FF_outcome_admitted || result.outcome == FF_outcome_already_admitted;
  if (result.outcome == FF_outcome_rate_exceeded)
    snprintf(text, sizeof(text), "rate_exceeded: retry in %s",
             cli_span_text((int64_t)result.retry_after_ms, span));
  else
    snprintf(text, sizeof(text), "%s", ff_word(FF_WORD_outcome, result.outcome));
  cli_print_outcome(r->cli, "check_admission", &result, r->words[1], text);
  ff_clear(&result);
  return admitted ? CLI_OK : CLI_REFUSED;
}

static int release(const struct cli_request *r) {
  struct ff_release_admission_args call = FF_ARGS(release_admission);
  call.quota_policy_id = ff_text(r->words[0]);
  call.execution_id = ff_text(r->words[1]);
  struct cli_reply reply = {"released", .subject = r->words[1]};
  return cli_apply(r->cli, "release_admission", &call, r->words[0], reply);
}

static void add_row(struct cli_table *table, const struct ff_quota_entry *q) {
  char line[160], running[24];
  snprintf(running, sizeof(running), "%" PRIu64, q->active_concurrency);
  const char *cells[] = {q->quota_policy_id.text, running,
                         limits_line(q->max_requests_per_window, q->requests_per_window_seconds,
                                     q->active_concurrency_cap, line, sizeof(line))};
  cli_table_add(table, cells);
}

static int list(const struct cli_request *r) {
  static const char *const headings[] = {"QUOTA", "RUNNING", "LIMITS"};
  struct ff_list_quota_policies_args call = FF_ARGS(list_quota_policies);
  struct cli_pager pager = {r->cli, "list_quota_policies", "quota_policies", &call};
  call.limit = 1000;
  cli_listing_begin(&pager, headings, CLI_COUNT(headings));
  for (const struct ff_quota_entry *item; (item = cli_listing_next(&pager));)
    add_row(&pager.table, item);
  return cli_listing_end(&pager, "quotas");
}

static const struct cli_subcommand subcommands[] = {
    {"list", 0, CLI_READ, list},
    {"get", 1, CLI_READ, get},
    {"create", 1, CLI_WRITE, create},
    {"set", 1, CLI_WRITE, set},
    {"delete", 1, CLI_WRITE, delete},
    {"admit", 2, CLI_WRITE, admit},
    {"release", 2, CLI_WRITE, release},
    {NULL},
};

static int parse_option(struct cli *cli, void *wishes, int option, const char *value) {
  struct wishes *w = wishes;
  if (option == DIMENSION) {
    w->dimension = ff_text(value);
    return CLI_OK;
  }
  if (option == RATE || option == CONCURRENT) {
    int64_t *out = option == RATE ? &w->rate : &w->concurrent;
    *out = 0;
    if (strcmp(value, "none") == 0 || cli_parse_number(value, 1, INT64_MAX, out)) return CLI_OK;
    return cli_usage(cli, "--%s expects a number of at least 1, or none for no limit, got '%s'",
                     options[option].name, value);
  }
  int64_t *out = option == WINDOW ? &w->window_ms : &w->jitter_ms;
  if (cli_parse_duration(value, out) && (option != WINDOW || *out % 1000 == 0)) return CLI_OK;
  return cli_usage(cli, "--%s expects a duration%s, got '%s'", options[option].name,
                   option == WINDOW ? " in whole seconds" : "", value);
}

static int run_quota(struct cli *cli, int argc, char **argv) {
  struct cli_command command = {subcommands, parse_option};
  return cli_run_subcommand(cli, argc, argv, command, &(struct wishes){.window_ms = 60000});
}

const struct cli_verb cli_verb_quota = {
    .name = "quota",
    .summary = "manage quotas on start rate and concurrency",
    .usage = "quota list\n"
             "       ff quota create|set ID [--rate N] [--window DURATION] [--concurrent N]\n"
             "       ff quota get|delete ID\n"
             "       ff quota admit|release ID RUN",
    .examples = "ff quota create 22222222-2222-4222-8222-222222222222 --concurrent 4\n"
                "ff quota create 33333333-3333-4333-8333-333333333333 --rate 100 --window 1m\n"
                "ff quota set 22222222-2222-4222-8222-222222222222 --concurrent 8\n"
                "ff submit chat --policy "
                "'{\"quota_policy_id\":\"22222222-2222-4222-8222-222222222222\"}'",
    .notes = "`quota set` replaces the whole definition, so any limit that you leave out is\n"
             "removed.\n"
             "\n"
             "Quotas are checked automatically when a worker claims a run. You need `admit`\n"
             "and `release` only if you use an external scheduler.",
    .options = options,
    .words = "list get create set delete admit release",
    .run = run_quota,
};
