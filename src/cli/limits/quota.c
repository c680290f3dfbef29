/*
 * ff quota: the quotas of a store: defining, reading, changing and deleting them, and asking for
 * admission.
 */
#include "cli/args.h"
#include "cli/output/out.h"

#include <inttypes.h>
#include <string.h>

enum { RATE, WINDOW, CONCURRENT, JITTER, DIMENSION };
static const struct cli_option options[] = {
    [RATE] = {"rate", 'r', "N", "maximum starts per window, or 0 for no limit"},
    [WINDOW] = {"window", 'w', "DURATION", "rate window, in whole seconds (default: 60s)"},
    [CONCURRENT] = {"concurrent", 'c', "N", "maximum runs running at once, or 0 for no limit"},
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

static int answer(struct cli *cli, const char *operation, const void *result, const char *id,
                  const char *text) {
  if (cli->format == CLI_TABLE) {
    cli_print_line("%s  %s", id, text);
    return CLI_OK;
  }
  cli_json_struct(stdout, ff_operation_find(ff_text(operation))->result, result);
  putchar('\n');
  return CLI_OK;
}

/* ---- the verbs ---- */

static int create(struct cli *cli, char **words, const struct wishes *w) {
  struct ff_error error = {0};
  struct ff_create_quota_policy_args call = FF_ARGS(create_quota_policy);
  struct ff_create_quota_policy_result result;
  call.quota_policy_id = ff_text(words[0]);
  call.window_seconds = (uint64_t)(w->window_ms / 1000);
  call.max_requests_per_window = (uint64_t)w->rate;
  call.max_concurrent = (uint64_t)w->concurrent;
  call.jitter_ms = (uint64_t)w->jitter_ms;
  if (ff_create_quota_policy(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, words[0], &error);
  int code = answer(cli, "create_quota_policy", &result, words[0],
                    result.outcome == FF_outcome_created
                        ? "created"
                        : "already exists and was not changed; use `ff quota set` to change it");
  ff_clear(&result);
  return code;
}

static int set(struct cli *cli, char **words, const struct wishes *w) {
  struct ff_error error = {0};
  struct ff_update_quota_policy_args call = FF_ARGS(update_quota_policy);
  struct ff_update_quota_policy_result result;
  call.quota_policy_id = ff_text(words[0]);
  call.window_seconds = (uint64_t)(w->window_ms / 1000);
  call.max_requests_per_window = (uint64_t)w->rate;
  call.max_concurrent = (uint64_t)w->concurrent;
  call.jitter_ms = (uint64_t)w->jitter_ms;
  if (ff_update_quota_policy(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, words[0], &error);
  int code = answer(cli, "update_quota_policy", &result, words[0], "updated");
  ff_clear(&result);
  return code;
}

static int delete(struct cli *cli, char **words, const struct wishes *w) {
  struct ff_error error = {0};
  struct ff_delete_quota_policy_args call = FF_ARGS(delete_quota_policy);
  struct ff_delete_quota_policy_result result;
  (void)w;
  call.quota_policy_id = ff_text(words[0]);
  if (ff_delete_quota_policy(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, words[0], &error);
  int code = answer(cli, "delete_quota_policy", &result, words[0],
                    result.outcome == FF_outcome_deleted ? "deleted" : "not found");
  ff_clear(&result);
  return code;
}

static int get(struct cli *cli, char **words, const struct wishes *w) {
  struct ff_error error = {0};
  struct ff_read_quota_policy_limits_args call = FF_ARGS(read_quota_policy_limits);
  struct ff_read_quota_policy_limits_result r;
  char line[160], at[32];
  int code = CLI_OK;
  (void)w;
  call.quota_policy_id = ff_text(words[0]);
  if (ff_read_quota_policy_limits(cli->engine, &call, &r, &error) != FF_OK)
    return cli_fail_about(cli, words[0], &error);
  if (r.outcome == FF_outcome_none) {
    code = cli_error(CLI_MISSING, "quota %s was not found", words[0]);
  } else if (cli->format != CLI_TABLE) {
    (void)answer(cli, "read_quota_policy_limits", &r, words[0], NULL);
  } else {
    cli_show(stdout, "quota", words[0]);
    cli_show(stdout, "limits",
             limits_line(r.max_requests_per_window, r.requests_per_window_seconds,
                         r.active_concurrency_cap, line, sizeof(line)));
    cli_show(stdout, "created", cli_time_text(r.created_at, at));
    snprintf(line, sizeof(line), "%" PRIu64, r.active_concurrency);
    cli_show(stdout, "running", line);
  }
  ff_clear(&r);
  return code;
}

static int admit(struct cli *cli, char **words, const struct wishes *w) {
  struct ff_error error = {0};
  struct ff_check_admission_args call = FF_ARGS(check_admission);
  struct ff_check_admission_result r;
  char text[120], span[32];
  call.quota_policy_id = ff_text(words[0]);
  call.execution_id = ff_text(words[1]);
  call.dimension = w->dimension;
  if (ff_check_admission(cli->engine, &call, &r, &error) != FF_OK)
    return cli_fail_about(cli, words[0], &error);
  bool admitted = r.outcome == FF_outcome_admitted || r.outcome == FF_outcome_already_admitted;
  if (r.outcome == FF_outcome_rate_exceeded)
    snprintf(text, sizeof(text), "rate_exceeded: retry in %s",
             cli_span_text((int64_t)r.retry_after_ms, span));
  else
    snprintf(text, sizeof(text), "%s", ff_word(FF_WORD_outcome, r.outcome));
  (void)answer(cli, "check_admission", &r, words[1], text);
  ff_clear(&r);
  return admitted ? CLI_OK : CLI_REFUSED;
}

static int release(struct cli *cli, char **words, const struct wishes *w) {
  struct ff_error error = {0};
  struct ff_release_admission_args call = FF_ARGS(release_admission);
  struct ff_release_admission_result result;
  (void)w;
  call.quota_policy_id = ff_text(words[0]);
  call.execution_id = ff_text(words[1]);
  if (ff_release_admission(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, words[0], &error);
  int code = answer(cli, "release_admission", &result, words[1], "released");
  ff_clear(&result);
  return code;
}

static int list_pages(struct cli *cli, struct cli_table *table, struct cli_list *items) {
  struct ff_error error = {0};
  struct ff_list_quota_policies_args call = FF_ARGS(list_quota_policies);
  struct ff_id cursor = {{0}};
  call.limit = 1000;
  do {
    struct ff_list_quota_policies_result page;
    call.cursor = ff_text(cursor.text);
    if (ff_list_quota_policies(cli->engine, &call, &page, &error) != FF_OK)
      return cli_fail(cli, &error);
    for (size_t i = 0; i < page.quota_policies.count; i++) {
      const struct ff_quota_entry *q = &page.quota_policies.items[i];
      char line[160], running[24];
      if (cli->format != CLI_TABLE) {
        cli_list_item(items, cli_described("list_quota_policies", "quota_policies"), q);
        continue;
      }
      snprintf(running, sizeof(running), "%" PRIu64, q->active_concurrency);
      const char *cells[] = {q->quota_policy_id.text, running,
                             limits_line(q->max_requests_per_window,
                                         q->requests_per_window_seconds,
                                         q->active_concurrency_cap, line, sizeof(line))};
      cli_table_add(table, cells);
    }
    cli_str(page.next_cursor, cursor.text, sizeof(cursor.text));
    ff_clear(&page);
  } while (cursor.text[0]);
  return CLI_OK;
}

static int list(struct cli *cli, char **words, const struct wishes *w) {
  static const char *const headings[] = {"QUOTA", "RUNNING", "LIMITS"};
  struct cli_table table = {0};
  struct cli_list items;
  (void)words, (void)w;
  if (cli->format == CLI_TABLE) cli_table_init(&table, headings, CLI_COUNT(headings));
  else cli_list_begin(&items, cli);
  int code = list_pages(cli, &table, &items);
  return cli_end_rows(cli, code, &table, &items, "quotas");
}

static const struct action {
  const char *name;
  int words;
  bool writes;
  int (*run)(struct cli *, char **words, const struct wishes *);
} actions[] = {
    {"list", 0, false, list}, {"get", 1, false, get},    {"create", 1, true, create},
    {"set", 1, true, set},    {"delete", 1, true, delete}, {"admit", 2, true, admit},
    {"release", 2, true, release},
};

static int run_words(struct cli *cli, const struct cli_args *args, const struct wishes *w) {
  const char *name = args->word_count ? args->words[0] : "list";
  const struct action *a = NULL;
  for (size_t i = 0; i < CLI_COUNT(actions); i++)
    if (strcmp(actions[i].name, name) == 0) a = &actions[i];
  int given = args->word_count ? args->word_count - 1 : 0;
  if (!a) return cli_unknown_subcommand(cli, name);
  if (given != a->words) return cli_usage(cli, "wrong number of arguments for `ff quota %s`", name);
  int code = cli_open(cli, a->writes ? CLI_WRITE : CLI_READ);
  return code == CLI_OK ? a->run(cli, args->words + 1, w) : code;
}

static int take(struct cli *cli, struct wishes *w, int option, const char *value) {
  if (option == DIMENSION) {
    w->dimension = ff_text(value);
    return CLI_OK;
  }
  if (option == RATE || option == CONCURRENT) {
    int64_t *out = option == RATE ? &w->rate : &w->concurrent;
    return cli_parse_number(value, 0, INT64_MAX, out)
               ? CLI_OK
               : cli_usage(cli, "--%s expects a number, got '%s'", options[option].name, value);
  }
  int64_t *out = option == WINDOW ? &w->window_ms : &w->jitter_ms;
  if (cli_parse_duration(value, out) && (option != WINDOW || *out % 1000 == 0)) return CLI_OK;
  return cli_usage(cli, "--%s expects a duration%s, got '%s'", options[option].name,
                   option == WINDOW ? " in whole seconds" : "", value);
}

static int run_quota(struct cli *cli, int argc, char **argv) {
  struct wishes w = {.window_ms = 60000};
  struct cli_args args;
  int option, code = CLI_OK;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0)
    if ((code = take(cli, &w, option, args.value)) != CLI_OK) return code;
  return option == CLI_ARGS_END ? run_words(cli, &args, &w) : cli_args_stop(option);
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
