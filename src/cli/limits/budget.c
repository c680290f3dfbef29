/*
 * ff budget: the budgets of a store: defining, reading, charging, raising, resetting and deleting them.
 */
#include "cli/limits/subcommand.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { LIMIT, SCOPE, EVERY, HARD, KEY };
static const struct cli_option options[] = {
    [LIMIT] = {"limit", 'l', "NAME=HARD[:SOFT]",
               "hard and soft limit for a dimension, or none for no limit (repeatable)"},
    [SCOPE] = {"scope", 's', "TYPE:ID",
               "flow:FLOW applies the budget to every run in a flow; other types are only labels"},
    [EVERY] = {"every", 'e', "DURATION", "reset usage at this interval, such as 1d"},
    [HARD] = {"on-hard-limit", 0, "ACTION", "reject (default), block or cancel_flow"},
    [KEY] = {"key", 'k', "KEY", "idempotency key for a charge"},
    {NULL, 0, NULL, NULL},
};

enum { ITEMS_MAX = 64 };
struct wishes {
  struct ff_budget_limit limits[ITEMS_MAX];
  struct ff_budget_amount amounts[ITEMS_MAX];
  size_t limit_count, amount_count;
  struct ff_str scope_type, scope_id, on_hard_limit, key;
  int64_t every_ms;
};

/* ---- words of the command line ---- */

/* NAME=NUMBER[:NUMBER]; the name points into the text. */
static bool parse_item(char *text, struct ff_str *name, int64_t *first, int64_t *second) {
  char *equals = strrchr(text, '=');
  if (!equals || equals == text) return false;
  *name = (struct ff_str){text, (size_t)(equals - text)};
  char *colon = second ? strchr(equals + 1, ':') : NULL;
  if (colon) *colon = '\0';
  bool is_unlimited = second && strcmp(equals + 1, "none") == 0;
  bool valid = (is_unlimited || cli_parse_number(equals + 1, second ? 1 : 0, INT64_MAX, first)) &&
               (!colon || cli_parse_number(colon + 1, 0, INT64_MAX, second));
  if (colon) *colon = ':'; /* an error shows the whole text */
  return valid;
}

static int add_limit(struct cli *cli, struct wishes *w, char *text) {
  int64_t hard = 0, soft = 0;
  struct ff_str name;
  if (w->limit_count == ITEMS_MAX)
    return cli_usage(cli, "a budget can have at most %d limits", ITEMS_MAX);
  if (!parse_item(text, &name, &hard, &soft))
    return cli_usage(cli,
                     "--limit expects NAME=HARD or NAME=HARD:SOFT, such as tokens=1000000, got "
                     "'%s'; HARD is at least 1, or none for no limit",
                     text);
  w->limits[w->limit_count++] = (struct ff_budget_limit){name, (uint64_t)hard, (uint64_t)soft};
  return CLI_OK;
}

static int add_amounts(const struct cli_request *r, char **words, int count) {
  struct cli *cli = r->cli;
  struct wishes *w = r->options;
  for (int i = 0; i < count; i++) {
    int64_t amount = 0;
    struct ff_str name;
    if (w->amount_count == ITEMS_MAX)
      return cli_usage(cli, "a charge can have at most %d amounts", ITEMS_MAX);
    if (!parse_item(words[i], &name, &amount, NULL))
      return cli_usage(cli, "expected an amount as NAME=NUMBER, such as tokens=250, got '%s'",
                       words[i]);
    w->amounts[w->amount_count++] = (struct ff_budget_amount){name, (uint64_t)amount};
  }
  return count ? CLI_OK
               : cli_usage(cli, "expected at least one amount to charge, such as tokens=250");
}

static int take_scope(struct cli *cli, struct wishes *w, char *text) {
  char *colon = strchr(text, ':');
  if (!colon) return cli_usage(cli, "--scope expects TYPE:ID, such as flow:FLOW, got '%s'", text);
  *colon = '\0';
  w->scope_type = ff_text(text);
  w->scope_id = ff_text(colon + 1);
  return CLI_OK;
}

/* ---- answers ---- */

static size_t add_usage(char *line, size_t size, size_t len, struct ff_str dimension, uint64_t used,
                        uint64_t hard_limit) {
  char name[140];
  if (len >= size) return len;
  int n = snprintf(line + len, size - len, "%s%s %" PRIu64, len ? ", " : "",
                   cli_line(dimension, name, sizeof(name)), used);
  len += n > 0 ? (size_t)n : 0;
  if (!hard_limit || len >= size) return len;
  n = snprintf(line + len, size - len, "/%" PRIu64, hard_limit);
  return len + (n > 0 ? (size_t)n : 0);
}

/* tokens 250/1000, cost 3: what has a limit, then what is only counted */
static const char *usage_line(const struct ff_budget_amounts *usage,
                              const struct ff_budget_limits *limits, char *line, size_t size) {
  size_t len = 0;
  line[0] = '\0';
  for (size_t i = 0; i < limits->count; i++) {
    const struct ff_budget_limit *l = &limits->items[i];
    uint64_t used = 0;
    for (size_t k = 0; k < usage->count; k++)
      if (text_equal(usage->items[k].dimension, l->dimension)) used = usage->items[k].amount;
    len = add_usage(line, size, len, l->dimension, used, l->hard_limit);
  }
  for (size_t k = 0; k < usage->count; k++) {
    size_t i = 0;
    while (i < limits->count && !text_equal(usage->items[k].dimension, limits->items[i].dimension))
      i++;
    if (i == limits->count)
      len = add_usage(line, size, len, usage->items[k].dimension, usage->items[k].amount, 0);
  }
  return line;
}

static int answer_charge(struct cli *cli, const char *operation, const void *result,
                         const char *id, uint8_t outcome, struct ff_str dimension, uint64_t usage,
                         uint64_t limit) {
  char text[300], name[140];
  bool breach = outcome == FF_outcome_hard_breach, soft = outcome == FF_outcome_soft_breach;
  if (breach || soft)
    snprintf(text, sizeof(text), "%s: %s %" PRIu64 "/%" PRIu64, ff_word(FF_WORD_outcome, outcome),
             cli_line(dimension, name, sizeof(name)), usage, limit);
  else
    snprintf(text, sizeof(text), "%s", ff_word(FF_WORD_outcome, outcome));
  cli_print_outcome(cli, operation, result, id, text);
  return breach ? CLI_REFUSED : CLI_OK;
}

/* ---- the verbs ---- */

static int create(const struct cli_request *r) {
  const struct wishes *w = r->options;
  struct ff_create_budget_args call = FF_ARGS(create_budget);
  call.budget_id = ff_text(r->words[0]);
  call.scope_type = w->scope_type;
  call.scope_id = w->scope_id;
  call.on_hard_limit = w->on_hard_limit;
  call.reset_interval_ms = (uint64_t)w->every_ms;
  call.limits = (struct ff_budget_limits){w->limits, w->limit_count};
  struct cli_reply reply = {
      "already exists and was not changed; use `ff budget raise` to change its limits",
      FF_outcome_created, "created"};
  return cli_apply(r->cli, "create_budget", &call, r->words[0], reply);
}

static int raise_limits(const struct cli_request *r) {
  const struct wishes *w = r->options;
  struct ff_update_budget_limits_args call = FF_ARGS(update_budget_limits);
  call.budget_id = ff_text(r->words[0]);
  call.limits = (struct ff_budget_limits){w->limits, w->limit_count};
  struct cli_reply reply = {"updated"};
  return cli_apply(r->cli, "update_budget_limits", &call, r->words[0], reply);
}

static int reset(const struct cli_request *r) {
  struct ff_reset_budget_args call = FF_ARGS(reset_budget);
  call.budget_id = ff_text(r->words[0]);
  return cli_apply(r->cli, "reset_budget", &call, r->words[0], (struct cli_reply){"reset"});
}

static int delete(const struct cli_request *r) {
  struct ff_delete_budget_args call = FF_ARGS(delete_budget);
  call.budget_id = ff_text(r->words[0]);
  return cli_apply(r->cli, "delete_budget", &call, r->words[0], CLI_DELETED);
}

static void print_status(const struct ff_get_budget_status_result *b) {
  char line[4000], text[300], at[32];
  cli_show(stdout, "budget", b->budget_id.text);
  cli_show(stdout, "used", usage_line(&b->usage, &b->limits, line, sizeof(line)));
  cli_show(stdout, "claims", b->exhausted ? "stopped: exhausted until reset or raised" : "allowed");
  cli_show(stdout, "scope", cli_line(b->scope_type, text, sizeof(text)));
  cli_show(stdout, "scope id", cli_line(b->scope_id, text, sizeof(text)));
  cli_show(stdout, "on limit", cli_line(b->on_hard_limit, text, sizeof(text)));
  cli_show(stdout, "created", cli_time_text(b->created_at, at));
  cli_show(stdout, "last reset", cli_time_text(b->last_reset_at, at));
  cli_show(stdout, "next reset", cli_time_text(b->next_reset_at, at));
  cli_show(stdout, "last breach", cli_time_text(b->last_breach_at, at));
}

static int get(const struct cli_request *r) {
  struct ff_error error = {0};
  struct ff_get_budget_status_args call = FF_ARGS(get_budget_status);
  struct ff_get_budget_status_result result;
  call.budget_id = ff_text(r->words[0]);
  if (ff_get_budget_status(r->cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(r->cli, r->words[0], &error);
  if (r->cli->format == CLI_TABLE) print_status(&result);
  else cli_print_json("get_budget_status", &result);
  ff_clear(&result);
  return CLI_OK;
}

static int charge(const struct cli_request *r) {
  const struct wishes *w = r->options;
  struct ff_error error = {0};
  struct ff_report_usage_admin_args call = FF_ARGS(report_usage_admin);
  struct ff_report_usage_admin_result result;
  call.budget_id = ff_text(r->words[0]);
  call.deltas = (struct ff_budget_amounts){w->amounts, w->amount_count};
  call.dedup_key = w->key;
  if (ff_report_usage_admin(r->cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(r->cli, r->words[0], &error);
  int code = answer_charge(r->cli, "report_usage_admin", &result, r->words[0], result.outcome,
                           result.dimension, result.current_usage,
                           result.hard_limit ? result.hard_limit : result.soft_limit);
  ff_clear(&result);
  return code;
}

static int spend(const struct cli_request *r) {
  const struct wishes *w = r->options;
  struct ff_error error = {0};
  struct ff_record_spend_args call = FF_ARGS(record_spend);
  struct ff_record_spend_result result;
  call.budget_id = ff_text(r->words[0]);
  call.execution_id = ff_text(r->words[1]);
  call.deltas = (struct ff_budget_amounts){w->amounts, w->amount_count};
  call.idempotency_key = w->key;
  if (ff_record_spend(r->cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(r->cli, r->words[0], &error);
  int code = answer_charge(r->cli, "record_spend", &result, r->words[0], result.outcome,
                           result.dimension, result.current_usage,
                           result.hard_limit ? result.hard_limit : result.soft_limit);
  ff_clear(&result);
  return code;
}

static int release(const struct cli_request *r) {
  struct ff_release_budget_args call = FF_ARGS(release_budget);
  call.budget_id = ff_text(r->words[0]);
  call.execution_id = ff_text(r->words[1]);
  return cli_apply(r->cli, "release_budget", &call, r->words[0], (struct cli_reply){"released"});
}

/* As --scope takes it. */
static const char *scope_text(struct ff_str scope_type, struct ff_str scope_id, char *out,
                              size_t size) {
  char type[300], id[300];
  snprintf(out, size, "%s%s%s", cli_line(scope_type, type, sizeof(type)), scope_id.len ? ":" : "",
           cli_line(scope_id, id, sizeof(id)));
  return out;
}

/* What one execution has used. */
static int spent(const struct cli_request *r) {
  static const char *const headings[] = {"BUDGET", "SCOPE", "USED"};
  const struct ff_budget_limits none = {NULL, 0};
  struct ff_error error = {0};
  struct ff_list_spend_args call = FF_ARGS(list_spend);
  struct ff_list_spend_result result;
  struct cli_table table = {0};
  struct cli_list items;
  const char *id = r->words[0];
  int code = cli_take_key(r->cli, &id);
  if (code != CLI_OK) return code;
  call.execution_id = ff_text(id);
  if (ff_list_spend(r->cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(r->cli, r->words[0], &error);
  if (r->cli->format == CLI_TABLE) cli_table_init(&table, headings, CLI_COUNT(headings));
  else cli_list_begin(&items, r->cli);
  for (size_t i = 0; i < result.spends.count; i++) {
    const struct ff_spend *s = &result.spends.items[i];
    char scope[600], line[4000];
    if (r->cli->format != CLI_TABLE) {
      cli_list_item(&items, cli_described("list_spend", "spends"), s);
      continue;
    }
    const char *cells[] = {s->budget_id.text,
                           scope_text(s->scope_type, s->scope_id, scope, sizeof(scope)),
                           usage_line(&s->used, &none, line, sizeof(line))};
    cli_table_add(&table, cells);
  }
  ff_clear(&result);
  return cli_end_rows(r->cli, CLI_OK, &table, &items, "charges for this run");
}

static void add_row(struct cli_table *table, const struct ff_budget_entry *b) {
  char line[4000], scope[600], at[32];
  const char *cells[] = {b->budget_id.text, b->exhausted ? "exhausted" : "open",
                         scope_text(b->scope_type, b->scope_id, scope, sizeof(scope)),
                         cli_time_text(b->next_reset_at, at),
                         usage_line(&b->usage, &b->limits, line, sizeof(line))};
  cli_table_add(table, cells);
}

static int list(const struct cli_request *r) {
  static const char *const headings[] = {"BUDGET", "STATE", "SCOPE", "NEXT RESET", "USED"};
  struct ff_list_budgets_args call = FF_ARGS(list_budgets);
  struct cli_pager pager = {r->cli, "list_budgets", "budgets", &call};
  call.limit = 1000;
  cli_listing_begin(&pager, headings, CLI_COUNT(headings));
  for (const struct ff_budget_entry *item; (item = cli_listing_next(&pager));)
    add_row(&pager.table, item);
  return cli_listing_end(&pager, "budgets");
}

static const struct cli_subcommand subcommands[] = {
    {"list", 0, CLI_READ, list},
    {"get", 1, CLI_READ, get},
    {"create", 1, CLI_WRITE, create},
    {"raise", 1, CLI_WRITE, raise_limits},
    {"reset", 1, CLI_WRITE, reset},
    {"delete", 1, CLI_WRITE, delete},
    {"usage", 1, CLI_WRITE, charge, add_amounts},
    {"spend", 2, CLI_WRITE, spend, add_amounts},
    {"release", 2, CLI_WRITE, release},
    {"spent", 1, CLI_READ, spent},
    {NULL},
};

/* Engines keep any word and act on these (BU-83): a misspelt one would do nothing when it matters. */
static int take_hard(struct cli *cli, struct wishes *w, const char *word) {
  w->on_hard_limit = ff_text(word);
  if (!strcmp(word, "reject") || !strcmp(word, "block") || !strcmp(word, "cancel_flow"))
    return CLI_OK;
  return cli_usage(cli, "--on-hard-limit expects reject, block or cancel_flow, got '%s'", word);
}

static int parse_option(struct cli *cli, void *wishes, int option, const char *text) {
  struct wishes *w = wishes;
  char *value = (char *)(uintptr_t)text; /* points into argv, which may be changed */
  if (option == LIMIT) return add_limit(cli, w, value);
  if (option == SCOPE) return take_scope(cli, w, value);
  if (option == HARD) return take_hard(cli, w, value);
  if (option == KEY) w->key = ff_text(value);
  else if (!cli_parse_duration(value, &w->every_ms))
    return cli_usage(cli, "--every expects a duration such as 1d, got '%s'", value);
  return CLI_OK;
}

static int run_budget(struct cli *cli, int argc, char **argv) {
  struct cli_command command = {subcommands, parse_option};
  return cli_run_subcommand(cli, argc, argv, command, &(struct wishes){.every_ms = 0});
}

const struct cli_verb cli_verb_budget = {
    .name = "budget",
    .summary = "manage budgets that cap usage, such as tokens or cost",
    .usage = "budget list\n"
             "       ff budget create ID [--limit NAME=HARD[:SOFT]]... [OPTIONS]\n"
             "       ff budget raise ID --limit NAME=HARD[:SOFT]...\n"
             "       ff budget get|reset|delete ID\n"
             "       ff budget usage ID NAME=N... [--key KEY]\n"
             "       ff budget spend ID RUN NAME=N... [--key KEY]\n"
             "       ff budget release ID RUN\n"
             "       ff budget spent RUN",
    .examples = "ff budget create 11111111-1111-4111-8111-111111111111 "
                "--limit tokens=1000000 --every 1d\n"
                "ff budget get 11111111-1111-4111-8111-111111111111\n"
                "ff budget raise 11111111-1111-4111-8111-111111111111 --limit tokens=2000000\n"
                "ff submit chat --policy "
                "'{\"budget_ids\":[\"11111111-1111-4111-8111-111111111111\"]}'",
    .notes = "When a budget is exhausted, workers cannot claim the runs that use it until\n"
             "you reset the budget or raise its limits.\n"
             "\n"
             "`usage` charges a budget. `spend` charges it for a specific run, and `release`\n"
             "reverses that run's charges. `spent` shows what a run was charged.",
    .options = options,
    .words = "list get create raise reset delete usage spend release spent",
    .run = run_budget,
};
