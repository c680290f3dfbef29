/*
 * ff limit: how much work of a name runs at once, is open, or starts in a span of time.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/style.h"

#include <string.h>

enum { RUNNING, OPEN, PER, EACH };
static const struct cli_option options[] = {
    [RUNNING] = {"running", 'r', "N",
                 "maximum runs running at once; a sleeping run releases its slot"},
    [OPEN] = {"open", 0, "N", "maximum runs that have started and not finished; 1 makes a mutex"},
    [PER] = {"per", 0, "WINDOW=N", "maximum starts per window, such as 1m=500 (repeatable)"},
    [EACH] = {"each", 'e', NULL, "apply the limit to each key separately"},
    {NULL, 0, NULL, NULL},
};

struct wishes {
  int64_t running, open;
  char per[256];
  bool each;
  unsigned given, removed; /* a bit for each option; removed: its value was `none` */
};

static int answer(const struct cli *cli, const char *operation, const void *result,
                  const char *name, uint8_t outcome) {
  if (cli->format != CLI_TABLE) {
    cli_json_struct(stdout, ff_operation_find(ff_text(operation))->result, result);
    putchar('\n');
    return CLI_OK;
  }
  const char *done =
      outcome == FF_outcome_already_satisfied ? "unchanged" : ff_word(FF_WORD_outcome, outcome);
  cli_print_line("%s  %s", name, done);
  return CLI_OK;
}

/* With --each `tenant` is `tenant:*`. */
static const char *name_of(const char *word, const struct wishes *w, char out[256]) {
  snprintf(out, 256, "%s%s", word, w->each ? ":*" : "");
  return out;
}

/* The bounds that apply to the name: its own, or those of its pattern. */
static int read_bounds(struct cli *cli, const char *name, struct wishes *out) {
  struct ff_list_limits_args call = FF_ARGS(list_limits);
  struct ff_error error = {0};
  char cursor[256] = "", pattern[260];
  bool is_own = false;
  snprintf(pattern, sizeof(pattern), "%.*s:*", (int)strcspn(name, ":"), name);
  *out = (struct wishes){0};
  call.limit = 1000;
  do {
    struct ff_list_limits_result page;
    call.cursor = ff_text(cursor);
    if (ff_list_limits(cli->engine, &call, &page, &error) != FF_OK) return cli_fail(cli, &error);
    for (size_t i = 0; i < page.limits.count && !is_own; i++) {
      const struct ff_limit *l = &page.limits.items[i];
      is_own = text_equal(l->limit, ff_text(name));
      if (!is_own && !(strchr(name, ':') && text_equal(l->limit, ff_text(pattern)))) continue;
      *out = (struct wishes){.running = l->max_running, .open = l->max_open};
      cli_str(l->per, out->per, sizeof(out->per));
    }
    cli_str(page.next_cursor, cursor, sizeof(cursor));
    ff_clear(&page);
  } while (cursor[0] && !is_own);
  return CLI_OK;
}

static bool has_bounds(const struct wishes *w) { return w->running || w->open || w->per[0]; }

static void show_bounds(const char *name, const struct wishes *w) {
  char text[400] = "";
  size_t len = 0;
  if (w->running) len += (size_t)snprintf(text, 40, " --running %lld", (long long)w->running);
  if (w->open) len += (size_t)snprintf(text + len, 40, " --open %lld", (long long)w->open);
  if (w->per[0]) snprintf(text + len, sizeof(text) - len, " --per %s", w->per);
  cli_show(stdout, name, has_bounds(w) ? text + 1 : "no limit");
}

static int set(struct cli *cli, const char *word, const struct wishes *w) {
  struct ff_error error = {0};
  struct ff_set_limit_args call = FF_ARGS(set_limit);
  struct ff_set_limit_result result;
  char name[256];
  call.limit = ff_text(name_of(word, w, name));
  call.running = (uint32_t)w->running;
  call.open = (uint32_t)w->open;
  call.per = ff_text(w->per);
  if (!w->running && !w->open && !w->per[0])
    return cli_usage(cli, "limit set requires at least one of --running, --open and --per");
  struct wishes old;
  bool compares = cli_for_people() && read_bounds(cli, name, &old) == CLI_OK;
  if (ff_set_limit(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, name, &error);
  int code = answer(cli, "set_limit", &result, name, result.outcome);
  if (compares) show_bounds("before", &old), show_bounds("after", w);
  ff_clear(&result);
  return code;
}

static int update(struct cli *cli, const char *word, const struct wishes *w) {
  struct wishes merged;
  char name[256];
  if (!w->given)
    return cli_usage(cli, "limit update requires at least one of --running, --open and --per");
  int code = read_bounds(cli, name_of(word, w, name), &merged);
  if (code != CLI_OK) return code;
  if (!has_bounds(&merged))
    return cli_error(CLI_MISSING, "limit %s is not defined; use `ff limit set`", name);
  if (w->given & 1U << RUNNING) merged.running = w->running;
  if (w->given & 1U << OPEN) merged.open = w->open;
  if (w->given & 1U << PER) memcpy(merged.per, w->per, sizeof(merged.per));
  if (!has_bounds(&merged))
    return cli_usage(cli, "this would remove every bound; use `ff limit delete`");
  cli->wide = true; /* a pipe gets the comparison too */
  return set(cli, name, &merged);
}

static int delete(struct cli *cli, const char *word, const struct wishes *w) {
  struct ff_error error = {0};
  struct ff_delete_limit_args call = FF_ARGS(delete_limit);
  struct ff_delete_limit_result result;
  char name[256];
  call.limit = ff_text(name_of(word, w, name));
  if (ff_delete_limit(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, name, &error);
  int code = answer(cli, "delete_limit", &result, name, result.outcome);
  ff_clear(&result);
  return code;
}

/* ---- list ---- */

static const char *taken(uint32_t n, uint32_t max, char out[32]) {
  if (max) snprintf(out, 32, "%u of %u", n, max);
  else snprintf(out, 32, "%u", n);
  return out;
}

static const char *detail(const struct ff_limit *l, char line[400]) {
  char lane[80], share[140], room[32];
  bool full = l->waits || (l->max_running && l->running >= l->max_running) ||
              (l->max_open && l->open >= l->max_open);
  if (!l->defined) return "not defined, so it has no effect";
  if (!full) return l->inherited && cli_for_people() ? "inherited from the pattern" : "";
  int len = snprintf(line, 400, "full");
  if (l->room_at)
    len += snprintf(line + len, 60, "; next slot at %s", cli_time_text(l->room_at, room));
  if (l->waiting_lane_id.len)
    snprintf(line + len, (size_t)(400 - len), "; runs are waiting in queue %s%s%s",
             cli_line(l->waiting_lane_id, lane, sizeof(lane)),
             l->waiting_share.len ? ", share " : "",
             cli_line(l->waiting_share, share, sizeof(share)));
  return line;
}

static void add_row(struct cli_table *table, const struct ff_limit *l) {
  char name[256], running[32], open[32], per[256], line[400];
  const char *cells[] = {
      cli_line(l->limit, name, sizeof(name)), taken(l->running, l->max_running, running),
      taken(l->open, l->max_open, open), cli_line(l->per, per, sizeof(per)), detail(l, line)};
  cli_table_add(table, cells);
}

static int list_pages(struct cli *cli, struct cli_table *table, struct cli_list *items) {
  struct ff_error error = {0};
  struct ff_list_limits_args call = FF_ARGS(list_limits);
  char cursor[256] = "";
  call.limit = 1000;
  do {
    struct ff_list_limits_result page;
    call.cursor = ff_text(cursor);
    if (ff_list_limits(cli->engine, &call, &page, &error) != FF_OK) return cli_fail(cli, &error);
    for (size_t i = 0; i < page.limits.count; i++)
      if (cli->format == CLI_TABLE) add_row(table, &page.limits.items[i]);
      else cli_list_item(items, cli_described("list_limits", "limits"), &page.limits.items[i]);
    cli_str(page.next_cursor, cursor, sizeof(cursor));
    ff_clear(&page);
  } while (cursor[0]);
  return CLI_OK;
}

static int list(struct cli *cli, const char *word, const struct wishes *w) {
  static const char *const headings[] = {"LIMIT", "RUNNING", "OPEN", "STARTS", "DETAIL"};
  struct cli_table table = {0};
  struct cli_list items;
  (void)word, (void)w;
  if (cli->format == CLI_TABLE) cli_table_init(&table, headings, CLI_COUNT(headings));
  else cli_list_begin(&items, cli);
  int code = list_pages(cli, &table, &items);
  return cli_end_rows(cli, code, &table, &items, "limits");
}

/* ---- share ---- */

static int share(struct cli *cli, char **words) {
  struct ff_error error = {0};
  struct ff_set_share_args call = FF_ARGS(set_share);
  struct ff_set_share_result result;
  int64_t weight;
  if (!cli_parse_number(words[2], 1, 1000, &weight))
    return cli_usage(cli, "the weight must be a number from 1 to 1000, got '%s'", words[2]);
  call.lane_id = ff_text(words[0]);
  call.share = ff_text(words[1]);
  call.weight = (uint32_t)weight;
  if (ff_set_share(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, words[1], &error);
  int code = answer(cli, "set_share", &result, words[1], result.outcome);
  ff_clear(&result);
  return code;
}

/* ---- the verb ---- */

static const struct action {
  const char *name;
  int words;
  bool writes;
  int (*run)(struct cli *, const char *word, const struct wishes *);
} actions[] = {{"list", 0, false, list},
               {"set", 1, true, set},
               {"update", 1, true, update},
               {"delete", 1, true, delete},
               {"share", 3, true, NULL}};

static int run_words(struct cli *cli, const struct cli_args *args, const struct wishes *w) {
  const char *name = args->word_count ? args->words[0] : "list";
  const struct action *a = NULL;
  for (size_t i = 0; i < CLI_COUNT(actions); i++)
    if (strcmp(actions[i].name, name) == 0) a = &actions[i];
  int given = args->word_count ? args->word_count - 1 : 0;
  if (!a) return cli_unknown_subcommand(cli, name);
  if (given != a->words) return cli_usage(cli, "wrong number of arguments for `ff limit %s`", name);
  if (w->removed && a->run != update)
    return cli_usage(cli, "the value `none` applies only to `ff limit update`");
  if (w->each && given && strchr(args->words[1], ':'))
    return cli_usage(cli, "--each expects a limit name without a key, got '%s'", args->words[1]);
  int code = cli_open(cli, a->writes ? CLI_WRITE : CLI_READ);
  if (code != CLI_OK) return code;
  return a->run ? a->run(cli, given ? args->words[1] : NULL, w) : share(cli, args->words + 1);
}

static int take(struct cli *cli, struct wishes *w, int option, const char *value) {
  size_t used = strlen(w->per);
  if (option != EACH) w->given |= 1U << option;
  if (option == EACH) {
    w->each = true;
  } else if (strcmp(value, "none") == 0) {
    w->removed |= 1U << option;
  } else if (option == PER) {
    if (used + strlen(value) + 2 > sizeof(w->per))
      return cli_usage(cli, "--per accepts at most 4 windows");
    snprintf(w->per + used, sizeof(w->per) - used, "%s%s", used ? "," : "", value);
  } else if (!cli_parse_number(value, 1, UINT32_MAX, option == OPEN ? &w->open : &w->running)) {
    return cli_usage(
        cli,
        "--%s expects a number of at least 1, got '%s'; to remove a limit, use `ff limit delete`",
        options[option].name, value);
  }
  return CLI_OK;
}

static int run_limit(struct cli *cli, int argc, char **argv) {
  struct wishes w = {0};
  struct cli_args args;
  int option, code = CLI_OK;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0)
    if ((code = take(cli, &w, option, args.value)) != CLI_OK) return code;
  return option == CLI_ARGS_END ? run_words(cli, &args, &w) : cli_args_stop(option);
}

const struct cli_verb cli_verb_limit = {
    .name = "limit",
    .summary = "manage concurrency limits, rate limits and fair shares",
    .usage =
        "limit list\n"
        "       ff limit set NAME[:KEY] [--each] [--running N] [--open N] [--per WINDOW=N]\n"
        "       ff limit update NAME[:KEY] [the options of set]\n"
        "       ff limit delete NAME[:KEY] [--each]\n"
        "       ff limit share QUEUE SHARE WEIGHT",
    .examples =
        "ff limit set openai --running 20 --per 1m=500\n"
        "ff limit update openai --running 30\n"
        "ff limit set tenant --each --running 2\n"
        "ff submit chat --limit openai --limit tenant:acme --share acme\n"
        "ff limit list",
    .notes =
        "A run names its limits when it is submitted. A limit has no effect until you\n"
        "define it with `limit set`.\n"
        "\n"
        "`limit set` replaces the whole definition, so any option that you leave out is\n"
        "removed. `limit update` changes only the options that you give, and the value\n"
        "`none` removes one. Setting or updating NAME:KEY overrides NAME:* for that key\n"
        "until you delete it. `limit update` reads the limit and then writes it, so don't\n"
        "run two updates of one limit at the same time.\n"
        "\n"
        "`limit share` sets the weight of a share, from 1 to 1000. See\n"
        "doc/guides/concurrency.md.",
    .options = options,
    .words = "list set update delete share",
    .run = run_limit,
};
