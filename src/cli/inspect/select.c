/*
 * The filters of list, cancel, replay and priority.
 */
#include "select.h"

#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/run/file.h"

#include <stdlib.h>
#include <string.h>

enum { NOTE_FIRST_MS = 2000, NOTE_EACH_MS = 10000 };

/* The states must be words: the engine would refuse them too, but not say which there are. */
static int check_states(struct cli *cli, const char *value) {
  for (const char *at = value; *at;) {
    size_t len = strcspn(at, ",");
    if (ff_word_parse(FF_WORD_public_state, (struct ff_str){at, len}) < 0)
      return cli_usage(cli,
                       "--state: unknown state '%.*s'; expected waiting, delayed, rate_limited, "
                       "waiting_children, active, suspended, resumable, completed, failed, "
                       "cancelled, expired or skipped",
                       (int)len, at);
    at += len + (at[len] == ',');
  }
  return CLI_OK;
}

/* The first word of the list that is not of this kind; NULL if all are. */
static const char *first_other(const char *value, enum ff_word_enum kind) {
  for (const char *at = value; *at;) {
    size_t len = strcspn(at, ",");
    if (ff_word_parse(kind, (struct ff_str){at, len}) < (kind == FF_WORD_run_status)) return at;
    at += len + (at[len] == ',');
  }
  return NULL;
}

/* An explicit status replaces the states that the command selects by default. */
static int select_statuses(struct cli *cli, struct cli_selection *selection, const char *value) {
  const char *unknown = first_other(value, FF_WORD_run_status);
  if (!(selection->given & 1U << CLI_SELECT_STATE))
    selection->args.public_state = (struct ff_str){NULL, 0};
  selection->args.status = ff_text(value);
  if (!unknown) return CLI_OK;
  if (!first_other(value, FF_WORD_public_state))
    return cli_usage(cli, "--status: unknown status '%.*s'; it is a state, so use --state %s",
                     (int)strcspn(unknown, ","), unknown, value);
  return cli_usage(cli,
                   "--status: unknown status '%.*s'; expected scheduled, queued, throttled, "
                   "paused, running, sleeping, retrying, awaiting_signal, awaiting_approval, "
                   "awaiting_children, completed, failed, cancelled, timed_out or skipped",
                   (int)strcspn(unknown, ","), unknown);
}

/* The store and lane of a job file. */
static int select_run(struct cli *cli, struct cli_selection *selection, const char *path) {
  int code = cli_run_lane(cli, path, selection->run, sizeof(selection->run));
  if (code != CLI_OK) return code;
  cli_choose_run_store(cli);
  return CLI_OK;
}

/* A run that names no queue belongs to its task's queue, but is stored in `default`, which has an index. */
static void select_queue(struct ff_query_executions_args *args, const char *name) {
  args->queue = ff_text(name);
  if (strcmp(name, "default") == 0) args->lane_id = args->queue;
}

static int take_age(struct cli *cli, const char *option, const char *value, bool *given,
                    int64_t *out_ms) {
  *given = true;
  if (cli_parse_duration(value, out_ms)) return CLI_OK;
  return cli_usage(cli, "--%s expects a duration such as 90s, 2h or 7d, got '%s'", option, value);
}

/* A second value would replace the first, and other executions be changed than were meant. The verb's table of options
 * begins with our rows. */
static int check_given(struct cli *cli, struct cli_selection *selection, int option) {
  const unsigned lanes = 1U << CLI_SELECT_LANE | 1U << CLI_SELECT_RUN;
  if (selection->given & 1U << option)
    return cli_usage(cli, "--%s was given twice%s", cli_option_name(&cli->verb->options[option]),
                     option == CLI_SELECT_STATUS ? "; separate statuses with commas"
                     : option == CLI_SELECT_STATE
                         ? "; separate states with commas, as in waiting,delayed"
                         : "; each filter takes one value");
  selection->given |= 1U << option;
  if ((selection->given & lanes) == lanes)
    return cli_usage(
        cli, "--run cannot be combined with --queue, because a job file has its own queues");
  return CLI_OK;
}

int cli_select_option(struct cli *cli, struct cli_selection *selection, int option,
                      const char *value) {
  if (option == CLI_SELECT_TASK_QUEUE) return CLI_OK;
  if (option == CLI_SELECT_STATE && first_other(value, FF_WORD_public_state) &&
      !first_other(value, FF_WORD_run_status))
    option = CLI_SELECT_STATUS; /* as in --state running */
  int code = check_given(cli, selection, option);
  if (code != CLI_OK) return code;
  /* an unset variable of a script must not widen what is cancelled */
  if (!*value)
    return cli_usage(cli, "--%s must not be empty", cli_option_name(&cli->verb->options[option]));
  switch (option) {
    case CLI_SELECT_LANE: select_queue(&selection->args, value); return CLI_OK;
    case CLI_SELECT_STATE:
      selection->args.public_state = ff_text(value);
      return check_states(cli, value);
    case CLI_SELECT_KIND: selection->args.execution_kind = ff_text(value); return CLI_OK;
    case CLI_SELECT_STATUS: return select_statuses(cli, selection, value);
    case CLI_SELECT_PARENT: selection->args.parent = ff_text(value); return CLI_OK;
    case CLI_SELECT_KEY: selection->args.idempotency_key = ff_text(value); return CLI_OK;
    case CLI_SELECT_ERROR_TYPE: selection->args.error_type = ff_text(value); return CLI_OK;
    case CLI_SELECT_THROTTLED_BY: selection->args.throttled_by = ff_text(value); return CLI_OK;
    case CLI_SELECT_WORKER: selection->args.worker = ff_text(value); return CLI_OK;
    case CLI_SELECT_DISMISSED:
      if (strcmp(value, "yes") != 0 && strcmp(value, "no") != 0)
        return cli_usage(cli, "--dismissed expects yes or no, got '%s'", value);
      selection->dismissed = *value == 'y' ? "dismissed" : "not_dismissed";
      return CLI_OK;
    case CLI_SELECT_SEARCH: selection->args.search = ff_text(value); return CLI_OK;
    case CLI_SELECT_RUN: return select_run(cli, selection, value);
    case CLI_SELECT_FLOW: selection->args.flow_id = ff_text(value); return CLI_OK;
    case CLI_SELECT_OLDER:
      return take_age(cli, "older", value, &selection->by_older, &selection->older_ms);
    case CLI_SELECT_NEWER:
      return take_age(cli, "newer", value, &selection->by_newer, &selection->newer_ms);
    case CLI_SELECT_ENDED:
      return take_age(cli, "ended", value, &selection->by_ended, &selection->ended_ms);
    default: break;
  }
  const char *equals = strchr(value, '=');
  if (!equals || equals == value || (size_t)(equals - value) >= sizeof(selection->key))
    return cli_usage(cli, "--tag expects KEY=VALUE, got '%s'", value);
  memcpy(selection->key, value, (size_t)(equals - value));
  selection->args.tag_key = (struct ff_str){selection->key, (size_t)(equals - value)};
  selection->args.tag_value = ff_text(equals + 1);
  return CLI_OK;
}

static bool allows(struct ff_str states, const char *word) {
  size_t len = strlen(word);
  for (size_t at = 0; at < states.len;) {
    const char *comma = memchr(states.ptr + at, ',', states.len - at);
    size_t end = comma ? (size_t)(comma - states.ptr) : states.len;
    if (end - at == len && memcmp(states.ptr + at, word, len) == 0) return true;
    at = end + 1;
  }
  return !states.len;
}

bool cli_select_has_state(const struct cli_selection *selection, uint8_t public_state) {
  return allows(selection->args.public_state, ff_word(FF_WORD_public_state, public_state));
}

bool cli_select_has_completed(const struct cli_selection *selection) {
  return allows(selection->args.public_state, "completed") &&
         allows(selection->args.status, "completed");
}

enum ff_rc cli_select_lost_status(struct cli *cli, const struct cli_selection *selection,
                                  const char *id, bool *lost, struct ff_error *error) {
  struct ff_describe_run_args args = {.size = FF_SIZES(describe_run), .execution_id = ff_text(id)};
  struct ff_describe_run_result run;
  if (!selection->args.status.ptr) return FF_OK;
  enum ff_rc rc = ff_describe_run(cli->engine, &args, &run, error);
  if (rc != FF_OK) return rc;
  *lost = !allows(selection->args.status, ff_word(FF_WORD_run_status, run.details.status));
  ff_clear(&run);
  return FF_OK;
}

static bool needs_details(const struct ff_query_executions_args *args) {
  return args->status.ptr || args->parent.ptr || args->idempotency_key.ptr ||
         args->error_type.ptr || args->throttled_by.ptr || args->search.ptr;
}

void cli_select_fini(struct cli_selection *selection) {
  *selection = (struct cli_selection){0};
}

/* A walk under way. */
struct walk {
  struct cli *cli;
  struct ff_query_executions_args *args;
  const struct ff_run_details **details;
  bool (*each)(void *user, const struct ff_execution *execution);
  void *user;
  int64_t left;
  char *cursor;
  int64_t note_at; /* monotonic ms, when people hear that it goes on */
  int64_t until;   /* monotonic ms; INT64_MAX = to the end */
  int64_t until_found; /* the same while there is nothing to show */
  bool stopped;    /* before its end, because of that */
  bool ignores_arrivals;
  bool has_noted_search;
};

/* Not every filter has an index, nor have all together: then all executions are looked through. */
static void note_progress(struct walk *walk) {
  char time[32];
  int64_t now = cli_monotonic_ms();
  if (!walk->note_at) walk->note_at = now + NOTE_FIRST_MS;
  if (!walk->cursor || walk->stopped || now < walk->note_at) return;
  walk->note_at = now + NOTE_EACH_MS;
  cli_note(walk->cli, "ff: note: still scanning; reached runs created at %s",
           cli_time_text(strtoll(walk->cursor, NULL, 10), time));
}

static void note_partial_search(struct walk *walk, const struct ff_query_executions_result *page) {
  bool only_keys = text_equal_c(page->searched, "keys");
  if (walk->has_noted_search || !(only_keys || page->search_behind_ms)) return;
  walk->has_noted_search = true;
  if (only_keys)
    cli_partial(walk->cli, false,
                "ff: note: searched only keys and IDs, because FF_SEARCH is off or the text has "
                "no letter or digit");
  else
    cli_partial(walk->cli, false,
                "ff: note: the search index is %s behind, so some runs may be missing",
                cli_span_text((int64_t)page->search_behind_ms, (char[32]){0}));
}

/* Leaves out the runs that are created from now on. After the clock was set back, or on a shard whose clock is
 * ahead, the newest run can be later than the store's time. */
static int exclude_later_runs(struct walk *walk) {
  struct ff_error error = {0};
  struct ff_server_time_ms_args clock = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result now;
  struct ff_query_executions_args query = *FF_WITH(
      query_executions, .namespace_ = walk->args->namespace_, .limit = 1, .newest_first = true);
  struct ff_query_executions_result newest;
  if (ff_server_time_ms(walk->cli->engine, &clock, &now, &error) != FF_OK)
    return cli_fail(walk->cli, &error);
  int64_t latest = now.now_ms;
  ff_clear(&now);
  if (ff_query_executions(walk->cli->engine, &query, &newest, &error) != FF_OK)
    return cli_fail(walk->cli, &error);
  if (newest.executions.count && newest.executions.items[0].created_at > latest)
    latest = newest.executions.items[0].created_at;
  ff_clear(&newest);
  walk->args->created_to = latest + 1;
  return CLI_OK;
}

/* Walks what args->lane_id and the other filters name. */
static int walk_pages(struct walk *walk) {
  for (bool more = true; more && walk->left > 0 && !walk->stopped;) {
    struct ff_error error = {0};
    struct ff_query_executions_result page;
    bool needs_end = walk->ignores_arrivals && walk->cursor && !walk->args->created_to;
    int code = needs_end ? exclude_later_runs(walk) : CLI_OK;
    if (code != CLI_OK) return code;
    walk->args->limit = walk->left < 1000 ? (uint32_t)walk->left : 1000;
    if (ff_query_executions(walk->cli->engine, walk->args, &page, &error) != FF_OK)
      return cli_fail(walk->cli, &error);
    note_partial_search(walk, &page);
    if (page.executions.count) walk->until_found = walk->until;
    for (size_t i = 0; i < page.executions.count && more; i++, walk->left--) {
      *walk->details = i < page.details.count ? &page.details.items[i] : NULL;
      more = walk->each(walk->user, &page.executions.items[i]);
    }
    if (!more) walk->left = 0;
    more = more && page.next_cursor.len > 0;
    free(walk->cursor);
    walk->cursor =
        page.next_cursor.len ? cli_copy(page.next_cursor.ptr, page.next_cursor.len) : NULL;
    walk->args->cursor = ff_text(walk->cursor);
    ff_clear(&page);
    walk->stopped = more && cli_monotonic_ms() >= walk->until_found;
    note_progress(walk);
  }
  return CLI_OK;
}

static bool is_of_run(const struct ff_str *lane, const char *run) {
  size_t len = strlen(run);
  return lane->len >= len && memcmp(lane->ptr, run, len) == 0 &&
         (lane->len == len || lane->ptr[len] == ':');
}

/* Where a walk over several lanes goes on: the cursor in the lane, '@', the lane. */
static void stop_in(struct walk *walk, struct ff_str lane) {
  size_t len = walk->cursor ? strlen(walk->cursor) : 0;
  char *whole = cli_alloc(len + lane.len + 2);
  if (len) memcpy(whole, walk->cursor, len);
  whole[len] = '@';
  memcpy(whole + len + 1, lane.ptr, lane.len);
  whole[len + 1 + lane.len] = '\0';
  free(walk->cursor);
  walk->cursor = whole;
}

static bool is_at(const struct ff_str *lane, const char *at) {
  return lane->len == strlen(at) && memcmp(lane->ptr, at, lane->len) == 0;
}

/* One walk for every lane of a job file, from the given cursor on. */
static int walk_run(struct walk *walk, const char *run) {
  struct ff_error error = {0};
  struct ff_list_lanes_args args = FF_ARGS(list_lanes);
  struct ff_list_lanes_result found;
  struct ff_str cursor = walk->args->cursor;
  const char *at = cursor.len ? strchr(cursor.ptr, '@') : NULL;
  bool begun = !cursor.len;
  int code = CLI_OK;
  args.limit = 10000;
  args.cursor = (struct ff_str){run, strlen(run) - 1}; /* just before the file's queues */
  if (ff_list_lanes(walk->cli->engine, &args, &found, &error) != FF_OK)
    return cli_fail(walk->cli, &error);
  for (size_t i = 0; i < found.lanes.count && code == CLI_OK && !walk->cursor; i++) {
    const struct ff_str *lane = &found.lanes.items[i].lane_id;
    if (!is_of_run(lane, run) || (!begun && !(at && is_at(lane, at + 1)))) continue;
    walk->args->cursor =
        begun ? (struct ff_str){0} : (struct ff_str){cursor.ptr, (size_t)(at - cursor.ptr)};
    begun = true;
    walk->args->lane_id = *lane;
    bool full = walk->left <= 0;
    if (!full) code = walk_pages(walk);
    if (full || walk->cursor) stop_in(walk, *lane);
  }
  if (!begun && code == CLI_OK)
    code =
        cli_usage(walk->cli, "--cursor expects a cursor printed by `ff list --run` for this file");
  walk->args->lane_id = (struct ff_str){0};
  ff_clear(&found);
  return code;
}

/* Ages become times of creation. 0 is no bound to the engine, so an age from before the epoch is 1. */
static int bound_ages(struct cli *cli, struct cli_selection *selection) {
  struct ff_error error = {0};
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result now;
  if (!selection->by_older && !selection->by_newer && !selection->by_ended) return CLI_OK;
  if (ff_server_time_ms(cli->engine, &args, &now, &error) != FF_OK) return cli_fail(cli, &error);
  int64_t latest = now.now_ms - selection->older_ms, earliest = now.now_ms - selection->newer_ms;
  if (selection->by_older) selection->args.created_to = latest > 0 ? latest + 1 : 1;
  if (selection->by_newer) selection->args.created_from = earliest > 0 ? earliest : 1;
  int64_t ended = now.now_ms - selection->ended_ms;
  if (selection->by_ended) selection->args.ended_from = ended > 0 ? ended : 1;
  ff_clear(&now);
  return CLI_OK;
}

int cli_select(struct cli *cli, struct cli_selection *selection, int64_t limit,
               bool (*each)(void *user, const struct ff_execution *execution), void *user,
               char **next) {
  struct walk walk = {
      .cli = cli, .args = &selection->args, .each = each, .user = user, .left = limit};
  walk.details = &selection->details;
  walk.ignores_arrivals = selection->is_for_change;
  int64_t patience_ms = selection->patience_ms;
  walk.until = patience_ms ? cli_monotonic_ms() + patience_ms : INT64_MAX;
  walk.until_found = patience_ms ? walk.until - patience_ms * 3 / 4 : INT64_MAX;
  if (cli->namespace_) selection->args.namespace_ = ff_text(cli->namespace_);
  const char *parent = selection->args.parent.ptr;
  int code = bound_ages(cli, selection);
  if (code == CLI_OK && parent && strcmp(parent, "none") != 0) code = cli_take_key(cli, &parent);
  selection->args.parent = ff_text(parent);
  struct ff_str statuses = selection->args.status;
  struct buffer words;
  buffer_init(&words);
  if (selection->dismissed) {
    buffer_printf(&words, TEXT_FMT "%s%s", TEXT_ARG(statuses), statuses.len ? "," : "",
                  selection->dismissed);
    selection->args.status = buffer_text(&words);
  }
  selection->args.with_details |= needs_details(&selection->args) || selection->args.queue.len;
  if (code == CLI_OK)
    code = selection->run[0] ? walk_run(&walk, selection->run) : walk_pages(&walk);
  selection->args.cursor = (struct ff_str){0};
  selection->args.status = statuses;
  buffer_fini(&words);
  selection->stopped = walk.stopped;
  if (next && code == CLI_OK) *next = walk.cursor;
  else free(walk.cursor);
  return code;
}
