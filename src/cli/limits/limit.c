/*
 * ff limit: limits how many runs execute concurrently, are open, or start in a time window.
 */
#include "cli/limits/subcommand.h"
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

static const struct cli_reply reply = {NULL, FF_outcome_already_satisfied, "unchanged"};

/* With --each, `tenant` means `tenant:*`. */
static const char *name_of(const char *word, const struct wishes *w, char out[256]) {
  snprintf(out, 256, "%s%s", word, w->each ? ":*" : "");
  return out;
}

/* The bounds that apply to the name: its own, or those of its pattern. */
static int read_bounds(struct cli *cli, const char *name, struct wishes *out) {
  struct ff_list_limits_args call = FF_ARGS(list_limits);
  struct cli_pager pager = {cli, "list_limits", "limits", &call};
  char pattern[260];
  bool is_own = false;
  snprintf(pattern, sizeof(pattern), "%.*s:*", (int)strcspn(name, ":"), name);
  *out = (struct wishes){0};
  call.limit = 1000;
  for (const struct ff_limit *l; !is_own && (l = cli_pager_next(&pager));) {
    is_own = text_equal_c(l->limit, name);
    if (!is_own && !(strchr(name, ':') && text_equal_c(l->limit, pattern))) continue;
    *out = (struct wishes){.running = l->max_running, .open = l->max_open};
    cli_str(l->per, out->per, sizeof(out->per));
  }
  return cli_pager_end(&pager);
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

static struct ff_set_limit_args set_args(const char *name, const struct wishes *w) {
  return *FF_WITH(set_limit, .limit = ff_text(name), .running = (uint32_t)w->running,
                  .open = (uint32_t)w->open, .per = ff_text(w->per));
}

static int set(const struct cli_request *r) {
  const struct wishes *w = r->options;
  struct wishes old;
  char name[256];
  struct ff_set_limit_args call = set_args(name_of(r->words[0], w, name), w);
  if (!has_bounds(w))
    return cli_usage(r->cli, "limit set requires at least one of --running, --open and --per");
  bool compares = r->cli->format == CLI_TABLE && read_bounds(r->cli, name, &old) == CLI_OK;
  int code = cli_apply(r->cli, "set_limit", &call, name, reply);
  if (code == CLI_OK && compares) show_bounds("before", &old), show_bounds("after", w);
  return code;
}

static void show_limit(const char *label, const struct ff_limit *limit) {
  struct wishes bounds = {.running = limit->max_running, .open = limit->max_open};
  cli_str(limit->per, bounds.per, sizeof(bounds.per));
  show_bounds(label, &bounds);
}

static int update(const struct cli_request *r) {
  const struct wishes *w = r->options;
  struct ff_str removed[EACH];
  char name[256];
  struct ff_edit_limit_args call =
      *FF_WITH(edit_limit, .limit = ff_text(name_of(r->words[0], w, name)),
               .has_running = w->running, .running = (uint32_t)w->running, .has_open = w->open,
               .open = (uint32_t)w->open, .per = ff_text(w->per), .remove = {removed, 0});
  struct ff_edit_limit_result result;
  struct ff_error error = {0};
  if (!w->given)
    return cli_usage(r->cli, "limit update requires at least one of --running, --open and --per");
  for (int i = 0; i < EACH; i++)
    if (w->removed & 1U << i) removed[call.remove.count++] = ff_text(options[i].name);
  if (ff_edit_limit(r->cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(r->cli, name, &error);
  bool unchanged = result.outcome == reply.if_outcome;
  /* The JSON is only the outcome, as for `set` and `delete`. */
  cli_print_outcome(r->cli, result.outcome == FF_outcome_deleted ? "delete_limit" : "set_limit",
                    &(struct ff_set_limit_result){.outcome = result.outcome}, name,
                    unchanged ? reply.then : ff_word(FF_WORD_outcome, result.outcome));
  if (r->cli->format == CLI_TABLE) {
    show_limit("before", &result.before);
    show_limit("after", &result.after);
  }
  ff_clear(&result);
  return CLI_OK;
}

static int delete(const struct cli_request *r) {
  struct ff_delete_limit_args call = FF_ARGS(delete_limit);
  char name[256];
  call.limit = ff_text(name_of(r->words[0], r->options, name));
  return cli_apply(r->cli, "delete_limit", &call, name, CLI_DELETED);
}

/* ---- list ---- */

static const char *format_usage(uint32_t n, uint32_t max, char out[32]) {
  if (max) snprintf(out, 32, "%u of %u", n, max);
  else snprintf(out, 32, "%u", n);
  return out;
}

static const char *detail(const struct ff_limit *l, char line[400]) {
  char lane[80], share[140], room[32];
  bool full = l->waits || (l->max_running && l->running >= l->max_running) ||
              (l->max_open && l->open >= l->max_open);
  if (!l->defined) return l->waits ? "not defined, so its runs wait" : "no bounds";
  if (!full) return l->inherited ? "inherited from the pattern" : "";
  int len = snprintf(line, 400, "full");
  if (l->room_at)
    len += snprintf(line + len, 60, "; next slot at %s", cli_time_text(l->room_at, room));
  /* `default` also stores the runs that wait in their tasks' queues. */
  bool names_queue = !text_equal_c(l->waiting_lane_id, "default");
  if (l->waiting_lane_id.len)
    snprintf(line + len, (size_t)(400 - len), "; runs are waiting%s%s%s%s",
             names_queue ? " in queue " : "",
             names_queue ? cli_line(l->waiting_lane_id, lane, sizeof(lane)) : "",
             l->waiting_share.len ? ", share " : "",
             cli_line(l->waiting_share, share, sizeof(share)));
  return line;
}

static void add_row(struct cli_table *table, const struct ff_limit *l, struct ff_str label) {
  char name[256], value[800], running[32], open[32], per[256], line[400];
  const char *cells[] = {cli_line(l->limit, name, sizeof(name)),
                         format_usage(l->running, l->max_running, running),
                         format_usage(l->open, l->max_open, open),
                         cli_line(l->per, per, sizeof(per)), detail(l, line)};
  if (label.len) { /* the name stays, because other commands need it */
    snprintf(value, sizeof(value), TEXT_FMT "%s%s", TEXT_ARG(label), *cells[4] ? "; " : "",
             cells[4]);
    cells[4] = value;
  }
  cli_table_add(table, cells);
}

static int list(const struct cli_request *r) {
  static const char *const headings[] = {"LIMIT", "RUNNING", "OPEN", "STARTS", "DETAIL"};
  struct ff_list_limits_args call = FF_ARGS(list_limits);
  struct cli_pager pager = {r->cli, "list_limits", "limits", &call};
  call.limit = 1000;
  cli_listing_begin(&pager, headings, CLI_COUNT(headings));
  for (const struct ff_limit *item; (item = cli_listing_next(&pager));) {
    const struct ff_list_limits_result *page = pager.page;
    size_t at = (size_t)(item - page->limits.items);
    add_row(&pager.table, item, at < page->labels.count ? page->labels.items[at] : ff_text(""));
  }
  return cli_listing_end(&pager, "limits");
}

/* ---- share ---- */

static int share(const struct cli_request *r) {
  struct ff_set_share_args call = FF_ARGS(set_share);
  int64_t weight;
  if (!cli_parse_number(r->words[2], 1, 1000, &weight))
    return cli_usage(r->cli, "the weight must be a number from 1 to 1000, got '%s'", r->words[2]);
  call.lane_id = ff_text(r->words[0]);
  call.share = ff_text(r->words[1]);
  call.weight = (uint32_t)weight;
  return cli_apply(r->cli, "set_share", &call, r->words[1], reply);
}

/* ---- the command ---- */

static const struct cli_subcommand subcommands[] = {
    {"list", 0, CLI_READ, list},      {"set", 1, CLI_WRITE, set},
    {"update", 1, CLI_WRITE, update}, {"delete", 1, CLI_WRITE, delete},
    {"share", 3, CLI_WRITE, share},   {NULL},
};

static int validate(const struct cli_request *r) {
  const struct wishes *w = r->options;
  if (w->removed && strcmp(r->subcommand, "update") != 0)
    return cli_usage(r->cli, "the value `none` applies only to `ff limit update`");
  if (w->each && r->word_count && strchr(r->words[0], ':'))
    return cli_usage(r->cli, "--each expects a limit name without a key, got '%s'", r->words[0]);
  return CLI_OK;
}

static int parse_option(struct cli *cli, void *wishes, int option, const char *value) {
  struct wishes *w = wishes;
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
  struct cli_command command = {subcommands, parse_option, validate};
  return cli_run_subcommand(cli, argc, argv, command, &(struct wishes){0});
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
        "A run names its limits when it is submitted. If a limit has never been defined,\n"
        "its runs wait until you define it with `limit set`, or release them with\n"
        "`limit delete`.\n"
        "\n"
        "`limit set` replaces the whole definition, so any option that you leave out is\n"
        "removed. `limit update` changes only the options that you give, and the value\n"
        "`none` removes one. Setting or updating NAME:KEY overrides NAME:* for that key\n"
        "until you delete it.\n"
        "\n"
        "`limit share` sets the weight of a share, from 1 to 1000. See\n"
        "doc/guides/concurrency.md.",
    .options = options,
    .words = "list set update delete share",
    .run = run_limit,
};
