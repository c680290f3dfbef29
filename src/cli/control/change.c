/*
 * ff cancel, priority, block, unblock, revoke and resume: one or several executions by id,
 * or all that a filter names, after showing how many and asking.
 */
#include "cli/args.h"
#include "base/json/json.h"
#include "base/os/wait.h"
#include "change_options.h"
#include "cli/output/out.h"
#include "cli/output/status.h"
#include "cli/inspect/select.h"
#include "cli/output/style.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define STDIN_MAX_BYTES (256 << 20)

enum { EACH_AT_LEAST = 16 }; /* runs for each thread */

struct run_name {
  char text[256 + 1];
};

/* A run as the user saw it. */
struct seen_run {
  int64_t finished_at; /* 0 = unknown */
  bool is_unstarted;
  int64_t last_transition_at; /* 0 = unknown */
};

/* Begun with the first item, so that a question answered with no leaves no document. */
static struct cli_list *list_of(struct change *change) {
  if (!change->listing) cli_list_begin(&change->list, change->cli);
  change->listing = true;
  return &change->list;
}

static void end_list(struct change *change, int code) {
  if (change->cli->format == CLI_TABLE || (!change->listing && code != CLI_OK)) return;
  cli_list_end(list_of(change));
}

/* ---- what one execution gets ---- */

const char *cli_change_id(const struct change *change, size_t index) {
  return change->current[index % CALLERS_MAX].text;
}

static struct seen_run seen_run_at(const struct change *change, size_t index) {
  struct seen_run seen = {0};
  cli_spool_get(&change->seen, index, &seen);
  return seen;
}

int64_t cli_change_finished_at(const struct change *change, size_t index) {
  int64_t seen = seen_run_at(change, index).finished_at;
  return seen ? seen : change->named_at;
}

int64_t cli_change_last_transition_at(const struct change *change, size_t index) {
  int64_t seen = seen_run_at(change, index).last_transition_at;
  return seen ? seen : change->named_at;
}

/* Everything is told in the order of the ids. What belongs to no caller alone is touched in its turn only. */
void cli_change_await_turn(struct change *change, size_t index) {
  pthread_mutex_lock(&change->lock);
  while (change->turn != index)
    pthread_cond_wait(&change->turns[index % CALLERS_MAX], &change->lock);
  pthread_mutex_unlock(&change->lock);
}

/* One line of a table, or the operation's result as JSON. */
void cli_change_print(struct change *change, const char *operation, size_t index,
                      const char *now, const void *result) {
  cli_change_await_turn(change, index);
  if (change->cli->format == CLI_TABLE)
    printf("%s  %s\n", cli_id(cli_change_id(change, index), (char[FF_ID_MAX]){0}), now);
  else cli_list_item(list_of(change), ff_operation_find(ff_text(operation))->result, result);
}

static enum ff_rc apply_cancel(struct change *change, size_t index, struct ff_error *error) {
  struct ff_cancel_execution_args args = FF_ARGS(cancel_execution);
  struct ff_cancel_execution_result result;
  args.execution_id = ff_text(cli_change_id(change, index));
  args.reason = ff_text(change->reason);
  args.ask = change->ask;
  args.expected_status = seen_run_at(change, index).is_unstarted
                             ? TEXT_LIT("scheduled,queued,throttled,paused,awaiting_children")
                             : change->selection.args.status;
  enum ff_rc rc = ff_cancel_execution(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_change_print(change, "cancel_execution", index,
                   cli_read_status(change->cli, args.execution_id.ptr, result.public_state),
                   &result);
  ff_clear(&result);
  return rc;
}

/* A refusal that the engine answers as an outcome. */
static enum ff_rc refuse(struct ff_error *error, struct ff_str code) {
  *error = (struct ff_error){.code = ff_code_parse(code)};
  return error->rc = ff_code_family(error->code);
}

static enum ff_rc apply_priority(struct change *change, size_t index, struct ff_error *error) {
  struct ff_change_priority_args args =
      *FF_WITH(change_priority, .execution_id = ff_text(cli_change_id(change, index)),
               .new_priority = change->priority, .source_identity = ff_text(change->by));
  struct ff_change_priority_result result;
  char now[32];
  enum ff_rc rc = ff_change_priority(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  snprintf(now, sizeof(now), "priority %d", (int)change->priority);
  cli_change_print(change, "change_priority", index, now, &result);
  ff_clear(&result);
  return rc;
}

static enum ff_rc apply_block(struct change *change, size_t index, struct ff_error *error) {
  struct ff_block_execution_for_admission_args args = FF_ARGS(block_execution_for_admission);
  struct ff_block_execution_for_admission_result result;
  args.execution_id = ff_text(cli_change_id(change, index));
  args.reason = ff_text(change->waits_for);
  args.reason_detail = ff_text(change->reason);
  enum ff_rc rc = ff_block_execution_for_admission(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  if (result.outcome == FF_outcome_rejected) rc = refuse(error, result.message);
  else
    cli_change_print(change, "block_execution_for_admission", index, change->waits_for, &result);
  ff_clear(&result);
  return rc;
}

/* The engine wants to be told which block is meant: the one there is. */
static enum ff_rc apply_unblock(struct change *change, size_t index, struct ff_error *error) {
  struct ff_describe_execution_args look = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  struct ff_unblock_execution_args args = FF_ARGS(unblock_execution);
  struct ff_unblock_execution_result result;
  look.execution_id = args.execution_id = ff_text(cli_change_id(change, index));
  enum ff_rc rc = ff_describe_execution(change->cli->engine, &look, &found, error);
  if (rc != FF_OK) return rc;
  bool missing = found.outcome == FF_outcome_none;
  int blocked_by = found.execution.blocking_reason;
  ff_clear(&found);
  if (missing) return refuse(error, ff_text("execution_not_found"));
  args.expected_blocking_reason = ff_text(ff_word(FF_WORD_blocking_reason, blocked_by));
  rc = ff_unblock_execution(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_change_print(change, "unblock_execution", index, "unblocked", &result);
  ff_clear(&result);
  return rc;
}

static enum ff_rc apply_revoke(struct change *change, size_t index, struct ff_error *error) {
  struct ff_revoke_lease_args args = FF_ARGS(revoke_lease);
  struct ff_revoke_lease_result result;
  args.execution_id = ff_text(cli_change_id(change, index));
  args.reason = ff_text(change->reason);
  enum ff_rc rc = ff_revoke_lease(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  bool had = result.outcome == FF_outcome_revoked;
  cli_change_print(change, "revoke_lease", index, had ? "revoked" : "not leased", &result);
  ff_clear(&result);
  return rc;
}

static enum ff_rc apply_resume(struct change *change, size_t index, struct ff_error *error) {
  struct ff_resume_execution_args args = FF_ARGS(resume_execution);
  struct ff_resume_execution_result result;
  args.execution_id = ff_text(cli_change_id(change, index));
  args.trigger_type = ff_text("operator");
  enum ff_rc rc = ff_resume_execution(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_change_print(change, "resume_execution", index, "resumed", &result);
  ff_clear(&result);
  return rc;
}

/* ---- which ones ---- */

static void add_id(struct change *change, const char *text, struct seen_run seen) {
  struct ff_id id = {0};
  snprintf(id.text, sizeof id.text, "%s", text);
  cli_spool_append(&change->ids, &id);
  cli_spool_append(&change->seen, &seen);
  change->count++;
}

/* A key can be longer than an ID. take_key replaces it with the run's ID. */
static int add_name(struct change *change, const char *text, struct seen_run seen) {
  struct run_name name = {0};
  if (strlen(text) >= sizeof name.text)
    return cli_error(CLI_USAGE, "a run's key has at most %zu bytes, got %zu",
                     sizeof name.text - 1, strlen(text));
  memcpy(name.text, text, strlen(text));
  cli_spool_append(&change->names, &name);
  add_id(change, "", seen);
  return CLI_OK;
}

void cli_change_repeat(struct change *change, size_t index) {
  struct ff_id id;
  cli_spool_get(&change->ids, index, &id);
  cli_spool_append(&change->ids, &id);
  struct seen_run seen = seen_run_at(change, index);
  cli_spool_append(&change->seen, &seen);
}

static void show_chosen(struct change *change, const struct ff_execution *e) {
  if (change->cli->format == CLI_TABLE)
    printf("%s  %s\n", cli_id(e->execution_id.text, (char[FF_ID_MAX]){0}),
           change->selection.details
               ? cli_status_word(e, change->selection.details)
               : cli_read_status(change->cli, e->execution_id.text, e->public_state));
  else cli_list_item(list_of(change), cli_described("query_executions", "executions"), e);
}

bool cli_is_handler_task(struct ff_str task) {
  struct ff_str suffix = TEXT_LIT(".after_failure");
  return task.len > suffix.len &&
         text_equal(text_of(task.ptr + task.len - suffix.len, suffix.len), suffix);
}

/* Cancelling a handler or its descendant leaves the failed run's effects in place, so a filter must name the handler's
 * task to select it. The console's spared.ts has the same rule. Sets change->code if it cannot read the ancestors. */
static bool is_part_of_handler(struct change *change, const struct ff_execution *execution) {
  if (cli_is_handler_task(execution->execution_kind))
    return !(change->selection.given & 1U << CLI_SELECT_KIND);
  const struct ff_run_details *details = change->selection.details;
  if (!details || !details->parent.text[0]) return false;
  if (strcmp(details->parent.text, change->last_parent.text) == 0)
    return change->last_parent_is_in_handler;
  struct ff_describe_run_args args = *FF_WITH(
      describe_run, .execution_id = ff_text(execution->execution_id.text), .with_ancestors = true);
  struct ff_describe_run_result run;
  struct ff_error error = {0};
  if (ff_describe_run(change->cli->engine, &args, &run, &error) != FF_OK) {
    change->code = cli_fail_about(change->cli, execution->execution_id.text, &error);
    return true;
  }
  bool found = false;
  for (size_t i = 0; i < run.ancestors.count; i++)
    found |= cli_is_handler_task(run.ancestors.items[i].task);
  if (run.outcome == FF_outcome_ok) {
    change->last_parent = details->parent;
    change->last_parent_is_in_handler = found;
  }
  ff_clear(&run);
  return found;
}

static bool collect(void *user, const struct ff_execution *execution) {
  struct change *change = user;
  if (change->apply == apply_cancel && is_part_of_handler(change, execution)) {
    change->spared_handlers++;
    return change->code == CLI_OK;
  }
  if (change->dry_run && !change->previews) show_chosen(change, execution);
  if (change->count_selected) change->count_selected(change, execution);
  add_id(change, execution->execution_id.text,
         (struct seen_run){.finished_at = execution->completed_at,
                           .last_transition_at = execution->last_transition_at});
  return true;
}

/* A line of `ff list -o jsonl` also has the state that the user selected. */
static int add_listed_run(struct change *change, const char *line) {
  const struct json *run = NULL;
  struct arena arena;
  struct seen_run seen = {0};
  arena_init(&arena);
  bool is_json = json_parse_nul(ff_text(line), &arena, &run, NULL);
  const struct json *id = is_json ? json_member(run, "execution_id") : NULL;
  const struct json *completed_at = is_json ? json_member(run, "completed_at") : NULL;
  bool has_id = id && id->type == JSON_STRING;
  if (completed_at && !json_i64(completed_at, &seen.finished_at)) seen.finished_at = 0;
  const struct json *changed_at = is_json ? json_member(run, "last_transition_at") : NULL;
  if (changed_at && !json_i64(changed_at, &seen.last_transition_at)) seen.last_transition_at = 0;
  seen.is_unstarted = has_id && json_member(run, "created_at") && !json_member(run, "started_at") &&
                      !completed_at;
  int code = has_id ? add_name(change, arena_text(&arena, id->text).ptr, seen) : CLI_OK;
  arena_fini(&arena);
  if (has_id) return code;
  return cli_error(CLI_USAGE, "expected a run ID or a line of `ff list -o jsonl`, got %.60s", line);
}

/* A line can have several IDs, but only one key, because a key can contain spaces. */
static int read_line(struct change *change, char *line) {
  char *rest = NULL, first[FF_ID_MAX];
  int code = CLI_OK;
  line += strspn(line, " \t");
  if (text_starts_with(ff_text(line), "{\"")) return add_listed_run(change, line);
  snprintf(first, sizeof first, "%.*s", (int)strcspn(line, " \t"), line);
  if (*line && !cli_is_id(first)) {
    for (char *end = line + strlen(line); strchr(" \t", end[-1]);) *--end = '\0';
    return add_name(change, line, (struct seen_run){0});
  }
  for (char *id = strtok_r(line, " \t", &rest); id && code == CLI_OK;
       id = strtok_r(NULL, " \t", &rest))
    code = add_name(change, id, (struct seen_run){0});
  return code;
}

static int read_ids(struct change *change) {
  char *text, *rest;
  size_t size;
  const char *problem = cli_read_text("-", STDIN_MAX_BYTES, &text, &size);
  if (problem) return cli_error(CLI_USAGE, "cannot read run IDs from standard input: %s", problem);
  int code = CLI_OK;
  for (char *line = strtok_r(text, "\r\n", &rest); line && code == CLI_OK;
       line = strtok_r(NULL, "\r\n", &rest))
    code = read_line(change, line);
  free(text);
  return code;
}

/* Of ids there is nothing but the ids: the engine is asked what they are. */
static void show_ids(struct change *change) {
  for (size_t i = 0; i < change->count; i++) {
    struct ff_error error = {0};
    struct ff_describe_execution_args args = FF_ARGS(describe_execution);
    struct ff_describe_execution_result found;
    int code = CLI_OK;
    struct ff_id id;
    cli_spool_get(&change->ids, i, &id);
    args.execution_id = ff_text(id.text);
    if (ff_describe_execution(change->cli->engine, &args, &found, &error) != FF_OK) {
      code = cli_fail_about(change->cli, id.text, &error);
    } else {
      if (found.outcome == FF_outcome_none) code = cli_missing(change->cli, id.text);
      else show_chosen(change, &found.execution);
      ff_clear(&found);
    }
    if (change->code == CLI_OK) change->code = code;
    if (code == CLI_UNREACHABLE) return;
  }
}

/* ---- all of them ---- */

/* What a filter found may have moved on while a person read the question, to a state in which it can be changed too but
 * was not meant. A look, not a lock: it can move right after. Ids that were given are meant whatever their state. */
static enum ff_rc look_again(struct change *change, const char *execution_id, bool *moved,
                             struct ff_error *error) {
  struct ff_read_execution_state_args args = FF_ARGS(read_execution_state);
  struct ff_read_execution_state_result now;
  if (!change->selection.given) return FF_OK;
  args.execution_id = ff_text(execution_id);
  enum ff_rc rc = ff_read_execution_state(change->cli->engine, &args, &now, error);
  if (rc != FF_OK) return rc;
  *moved = now.outcome == FF_outcome_none ||
           !cli_select_has_state(&change->selection, now.public_state);
  ff_clear(&now);
  if (*moved || change->apply == apply_cancel) return rc; /* which checks the status itself */
  return cli_select_lost_status(change->cli, &change->selection, execution_id, moved, error);
}

static void print_outcome(struct change *change, size_t index, bool moved, enum ff_rc rc,
                          const struct ff_error *error) {
  if (rc == FF_OK) {
    if (moved) change->moved++;
    else change->changed++;
  } else if (change->selection.given && error->code == FF_CODE_state_changed) {
    change->moved++;
  } else if (change->selection.given &&
             (error->code == change->moot || error->code == FF_CODE_execution_not_found)) {
    change->passed++;
  } else if (!change->stopped) {
    int code = cli_fail_about(change->cli, cli_change_id(change, index), error);
    if (change->code == CLI_OK) change->code = code;
    change->stopped = code == CLI_UNREACHABLE;
  }
}

static bool take(struct change *change, size_t *index) {
  pthread_mutex_lock(&change->lock);
  bool any = !change->stopped && change->next < change->ids.count;
  if (any) {
    *index = change->next++;
    cli_spool_get(&change->ids, *index, &change->current[*index % CALLERS_MAX]);
  }
  pthread_mutex_unlock(&change->lock);
  return any;
}

static void print_progress(const struct change *change) {
  if (change->turn % CLI_PROGRESS_RUNS || change->turn >= change->count) return;
  fflush(stdout);
  cli_note(change->cli, "ff: note: %zu of %zu processed (%zu%%)", change->turn, change->count,
           change->turn * 100 / change->count);
}

static void *apply_some(void *user) {
  struct change *change = user;
  size_t index;
  while (take(change, &index)) {
    struct ff_error error = {0};
    bool moved = false;
    enum ff_rc rc = look_again(change, cli_change_id(change, index), &moved, &error);
    if (rc == FF_OK && !moved) rc = change->apply(change, index, &error);
    cli_change_await_turn(change, index);
    pthread_mutex_lock(&change->lock);
    print_outcome(change, index, moved, rc, &error);
    change->turn++;
    print_progress(change);
    pthread_cond_signal(&change->turns[change->turn % CALLERS_MAX]);
    pthread_mutex_unlock(&change->lock);
  }
  return NULL;
}

/* The calls of other queues wait behind ours, so a long command keeps few calls at the store. A distant store gets
 * more callers, because most of their calls are on the network. */
static size_t choose_caller_count(const struct change *change) {
  enum { LONG_COMMAND_RUNS = 5000, CALLS_AT_STORE = 16, CALLS_PER_MS = 4, PROBES = 3 };
  struct ff_id first;
  int64_t round_trip_ms = CALLERS_MAX;
  if (change->count <= LONG_COMMAND_RUNS) return CALLERS_MAX;
  cli_spool_get(&change->ids, 0, &first);
  struct ff_read_execution_state_args args =
      *FF_WITH(read_execution_state, .execution_id = ff_text(first.text));
  for (int i = 0; i < PROBES; i++) {
    int64_t began = cli_monotonic_ms();
    if (ff_read_execution_state(change->cli->engine, &args, NULL, NULL) != FF_OK) break;
    int64_t elapsed_ms = cli_monotonic_ms() - began;
    if (elapsed_ms < round_trip_ms) round_trip_ms = elapsed_ms;
  }
  size_t callers = CALLS_AT_STORE + CALLS_PER_MS * (size_t)round_trip_ms;
  return callers < CALLERS_MAX ? callers : CALLERS_MAX;
}

/* This thread is one of the callers, and the only one when others cannot be had. */
static void apply_remaining(struct change *change) {
  pthread_t others[CALLERS_MAX];
  size_t count = 0, wanted = (change->ids.count - change->next) / EACH_AT_LEAST;
  size_t callers = choose_caller_count(change);
  if (wanted >= callers) wanted = callers - 1;
  while (count < wanted && !os_thread_create(&others[count], NULL, apply_some, change)) count++;
  apply_some(change);
  while (count) pthread_join(others[--count], NULL);
}

static void apply_all(struct change *change) {
  pthread_mutex_init(&change->lock, NULL);
  for (int i = 0; i < CALLERS_MAX; i++) pthread_cond_init(&change->turns[i], NULL);
  if (change->before_applying) change->before_applying(change);
  apply_remaining(change);
  if (change->add_second_pass && !change->stopped) {
    change->add_second_pass(change);
    apply_remaining(change);
  }
  for (int i = 0; i < CALLERS_MAX; i++) pthread_cond_destroy(&change->turns[i]);
  pthread_mutex_destroy(&change->lock);
  change->changed -= change->unchanged;
}

static void say_how_many(const struct change *change) {
  if (change->dry_run)
    cli_note(change->cli, "ff: note: %zu would be %s; nothing was changed",
             change->previews ? change->changed : change->count, change->done);
  else if (change->count > 1 || change->passed || change->moved)
    cli_note(change->cli, "ff: note: %zu of %zu %s", change->changed, change->count, change->done);
  if (change->print_summary) change->print_summary(change);
  if (change->passed)
    cli_note(change->cli, "ff: note: %zu skipped because %s", change->passed, change->why);
  if (change->moved)
    cli_note(change->cli,
             "ff: note: %zu skipped because their state changed after they were selected, or "
             "because they were deleted",
             change->moved);
}

static int confirm(struct change *change) {
  const char *action = change->action ? change->action : change->cli->verb->name;
  struct buffer details;
  if (change->dry_run || !change->count) return CLI_OK;
  buffer_init(&details);
  if (change->describe_selection) change->describe_selection(change, &details);
  int code = cli_confirm(change->cli, "%s %zu run%s" TEXT_FMT, action, change->count,
                         change->count == 1 ? "" : "s", TEXT_ARG(buffer_text(&details)));
  buffer_fini(&details);
  return code;
}

/* Nobody's store is held while a person thinks: who owns a file keeps others from writing. */
static int confirm_found(struct change *change) {
  struct cli *cli = change->cli;
  if (cli->yes || change->dry_run || !change->count) return CLI_OK;
  cli_close(cli);
  int code = confirm(change);
  return code == CLI_OK ? cli_open(cli, CLI_WRITE) : code;
}

static bool find_undismissed(void *user, const struct ff_execution *execution) {
  struct change *change = user;
  (void)execution;
  if (!change->selection.details || change->selection.details->dismissed) return true;
  cli_note(change->cli, "ff: note: the filter also matches failed runs, which a bulk retry would "
                        "restart; to prevent that, run `ff dismiss` with the same filter");
  return false;
}

/* A tag or a key usually names a customer's work, and cancelling by filter misses its failed runs. */
static void warn_about_failed_runs(struct change *change) {
  struct cli_selection *selection = &change->selection;
  if (!(selection->given & (1U << CLI_SELECT_TAG | 1U << CLI_SELECT_KEY)) ||
      selection->given & (1U << CLI_SELECT_STATE | 1U << CLI_SELECT_STATUS))
    return;
  selection->args.public_state = ff_text("failed,expired");
  selection->args.with_details = true;
  (void)cli_select(change->cli, selection, INT64_MAX, find_undismissed, change, NULL);
}

/* The user cannot have seen an outcome or a pause from after the runs were selected. */
static int read_named_at(struct change *change, int64_t asked_at) {
  int64_t confirming_ms = change->cli->yes ? 0 : cli_monotonic_ms() - asked_at;
  struct ff_server_time_ms_result time;
  struct ff_error error = {0};
  if (ff_server_time_ms(change->cli->engine,
                        &(struct ff_server_time_ms_args)FF_ARGS(server_time_ms), &time,
                        &error) != FF_OK)
    return cli_fail(change->cli, &error);
  change->named_at = time.now_ms - confirming_ms;
  ff_clear(&time);
  return CLI_OK;
}

/* The store is open, and the ids are known unless a filter finds them. */
static int change_open(struct change *change) {
  bool filter = change->selection.given;
  if (filter) {
    change->selection.args.with_details |= change->dry_run && change->cli->format == CLI_TABLE;
    change->selection.args.with_details |= change->apply == apply_cancel; /* for the parents */
    int code = cli_select(change->cli, &change->selection, INT64_MAX, collect, change, NULL);
    if (code == CLI_OK) code = change->code;
    if (code == CLI_OK && change->spared_handlers)
      cli_note(change->cli,
               "ff: note: %zu skipped because they are failure handlers or their descendants; to "
               "cancel them, pass their IDs, or select handlers with --task NAME.after_failure",
               change->spared_handlers);
    if (code == CLI_OK && change->checks_pause) code = read_named_at(change, cli_monotonic_ms());
    if (code == CLI_OK) code = confirm_found(change);
    if (code != CLI_OK) return code;
  }
  if (!change->count && !change->spared_handlers) {
    char url[4200];
    cli_note(change->cli, "ff: note: no matching runs in %s",
             cli_url_shown(change->cli, url, sizeof(url)));
  }
  if (!change->count) return CLI_OK;
  if (!change->dry_run || change->previews) apply_all(change);
  else if (!filter) show_ids(change);
  say_how_many(change);
  return change->code;
}

static int take_key(struct change *change, size_t index) {
  struct run_name given;
  struct ff_id found = {0};
  cli_spool_get(&change->names, index, &given);
  const char *id = given.text;
  int code = cli_take_key(change->cli, &id);
  snprintf(found.text, sizeof found.text, "%.*s", FF_ID_MAX - 1, id);
  cli_spool_set(&change->ids, index, &found);
  return code;
}

/* Ids as given, or what the filter finds; more than one thing is asked about first. */
static int change_selected(struct change *change, struct cli_args *args) {
  struct cli *cli = change->cli;
  bool filter = change->selection.given;
  int given = (args->word_count > 0) + filter + change->from_stdin, code = CLI_OK;
  if (!given)
    return cli_usage(cli, "%s expects run IDs, --stdin, or a filter such as --queue",
                     cli->verb->name);
  if (given > 1)
    return cli_usage(cli, "%s expects only one of run IDs, --stdin and a filter", cli->verb->name);
  for (int i = 0; i < args->word_count && code == CLI_OK; i++)
    code = add_name(change, args->words[i], (struct seen_run){0});
  if (change->from_stdin) code = read_ids(change);
  int64_t asked_at = cli_monotonic_ms();
  if (code == CLI_OK && change->count > 1) code = confirm(change);
  if (code != CLI_OK) return code;
  enum cli_access access = change->dry_run ? CLI_READ : CLI_WRITE;
  struct run_name first;
  if (change->count) cli_spool_get(&change->names, 0, &first);
  code = change->count ? cli_open_of(cli, access, first.text) : cli_open(cli, access);
  if (code == CLI_OK && (change->checks_outcome || change->checks_pause) && change->count > 1)
    code = read_named_at(change, asked_at);
  for (size_t i = 0; i < change->count && code == CLI_OK; i++) code = take_key(change, i);
  if (code != CLI_OK) return code;
  code = change_open(change);
  if (code == CLI_OK && change->apply == apply_cancel) warn_about_failed_runs(change);
  end_list(change, code);
  return code;
}

/* The last word of `ff priority`. */
static int take_priority(struct change *change, struct cli_args *args) {
  int64_t number;
  const char *last = args->word_count ? args->words[args->word_count - 1] : "";
  if (!cli_parse_number(last, 0, 9000, &number))
    return cli_usage(change->cli,
                     "priority expects a number from 0 to 9000 as its last argument, got '%s'",
                     last);
  change->priority = (int32_t)number;
  args->word_count--;
  return CLI_OK;
}

static int take_waits_for(struct change *change, const char *word) {
  if (strcmp(word, "worker") == 0) change->waits_for = "waiting_for_capable_worker";
  else if (strcmp(word, "budget") == 0) change->waits_for = "waiting_for_budget";
  else if (strcmp(word, "quota") == 0) change->waits_for = "waiting_for_quota";
  else return cli_usage(change->cli, "--for expects worker, budget or quota, got '%s'", word);
  return CLI_OK;
}

static int take_own(struct change *change, const char *name, const char *value) {
  if (strcmp(name, "for") == 0) return take_waits_for(change, value);
  if (strcmp(name, "reason") == 0) change->reason = value;
  else if (change->take_option) return change->take_option(change, name, value);
  else change->ask = true;
  return CLI_OK;
}

/* `states`: those a filter without --state means. */
int cli_change_run(struct change *change, const char *states, int argc, char **argv) {
  struct cli_args args;
  cli_line(ff_text(cli_own_name((char[32]){0})), change->by, sizeof change->by);
  if (!text_is_utf8(ff_text(change->by))) change->by[0] = '\0';
  cli_args_init(&args, change->cli, argc, argv);
  change->selection =
      (struct cli_selection){.args = FF_ARGS(query_executions), .is_for_change = true};
  change->ids.record_size = sizeof(struct ff_id);
  change->names.record_size = sizeof(struct run_name);
  change->seen.record_size = sizeof(struct seen_run);
  change->selection.args.public_state = ff_text(states);
  int option, code = CLI_OK;
  while (code == CLI_OK && (option = cli_args_next(&args)) >= 0) {
    if (option >= OWN) code = take_own(change, change->cli->verb->options[option].name, args.value);
    else if (option == STDIN) change->from_stdin = true;
    else if (option == DRY_RUN) change->dry_run = true;
    else code = cli_select_option(change->cli, &change->selection, option, args.value);
  }
  if (code == CLI_OK && option != CLI_ARGS_END) return cli_args_stop(option);
  if (code == CLI_OK && change->apply == apply_priority) code = take_priority(change, &args);
  if (code == CLI_OK && change->check_options) code = change->check_options(change);
  if (code == CLI_OK) code = change_selected(change, &args);
  cli_spool_fini(&change->names);
  cli_spool_fini(&change->ids);
  cli_spool_fini(&change->seen);
  return code;
}

/* ---- the verbs ---- */

static int run_cancel(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_cancel,
                          .done = "cancelled",
                          .moot = FF_CODE_execution_not_active,
                          .why = "they have already finished",
                          .reason = "cancelled by ff"};
  return cli_change_run(&change,
                        "waiting,delayed,rate_limited,waiting_children,active,suspended,resumable",
                        argc, argv);
}

const struct cli_verb cli_verb_cancel = {
    .name = "cancel",
    .summary = "cancel unfinished runs",
    .usage = "cancel RUN... | --stdin | FILTER [--reason TEXT] [--ask] [--dry-run]",
    .examples =
        "ff cancel RUN --reason 'wrong input'\n"
        "ff cancel --queue images --older 2h --dry-run   list the matching runs\n"
        "ff cancel --queue images --older 2h             confirm, then cancel them",
    .notes =
        "Cancelling a run twice is harmless. The run of a registered task is also\n"
        "dismissed, even if it has already failed. See `ff help dismiss`. Without\n"
        "--status, a filter selects only unfinished runs. It skips failure handlers\n"
        "and their descendants, so that undos still run. To cancel those runs, pass\n"
        "their IDs, or select the handlers with --task NAME.after_failure.\n"
        "\n"
        "With --ask, the run's next step reports the cancellation, so the task can run\n"
        "cleanup steps before it stops. See `ff help step`." BULK_NOTES,
    .options = end_options,
    .run = run_cancel,
};

static int run_priority(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_priority,
                          .action = "change the priority of",
                          .done = "changed",
                          .moot = FF_CODE_execution_not_eligible,
                          .why = "they are not waiting for a worker"};
  return cli_change_run(&change, "waiting,rate_limited", argc, argv);
}

const struct cli_verb cli_verb_priority = {
    .name = "priority",
    .summary = "change the priority of queued runs",
    .usage = "priority RUN... N | --stdin N | FILTER N [--dry-run]",
    .examples = "ff priority RUN 100\n"
                "ff priority --queue images --tag customer=acme 100 --yes",
    .notes = "N is from 0 to 9000, and runs with a higher priority start first. You can\n"
             "change the priority only while a run is waiting for a worker." BULK_NOTES,
    .options = options,
    .run = run_priority,
};

static int run_block(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_block,
                          .done = "blocked",
                          .moot = FF_CODE_execution_not_eligible,
                          .why = "they are not waiting for a worker",
                          .waits_for = "waiting_for_capable_worker"};
  return cli_change_run(&change, "waiting", argc, argv);
}

const struct cli_verb cli_verb_block = {
    .name = "block",
    .summary = "block runs until a worker, budget or quota is available",
    .usage = "block RUN... | --stdin | FILTER [--for WHAT] [--reason TEXT] [--dry-run]",
    .examples = "ff block RUN --reason 'no model'\n"
                "ff block --queue images --for quota",
    .notes = "The engine removes the block automatically when a capable worker registers, or\n"
             "when no budget or quota limits the run. To stop a run from starting until you\n"
             "release it, use `ff hold`." BULK_NOTES,
    .options = block_options,
    .run = run_block,
};

static int run_unblock(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_unblock,
                          .done = "unblocked",
                          .moot = FF_CODE_invalid_blocking_reason,
                          .why = "they are not blocked by a budget, a quota or a missing worker"};
  return cli_change_run(&change, "waiting,rate_limited", argc, argv);
}

const struct cli_verb cli_verb_unblock = {
    .name = "unblock",
    .summary = "return blocked runs to their queue",
    .usage = "unblock RUN... | --stdin | FILTER [--dry-run]",
    .examples = "ff unblock RUN",
    .notes = "Budgets and quotas still apply when a worker claims the run. To release a run\n"
             "that was held with `ff hold`, use `ff release-hold`." BULK_NOTES,
    .options = options,
    .run = run_unblock,
};

static int run_revoke(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_revoke,
                          .action = "revoke the leases of",
                          .done = "revoked",
                          .reason = "operator_revoke"};
  return cli_change_run(&change, "active", argc, argv);
}

const struct cli_verb cli_verb_revoke = {
    .name = "revoke",
    .summary = "take running runs away from their workers",
    .usage = "revoke RUN... | --stdin | FILTER [--reason TEXT] [--dry-run]",
    .examples = "ff revoke RUN",
    .notes = "Revokes the lease of each run, so that another worker can claim it. Any later\n"
             "call that the previous worker makes for that run is rejected." BULK_NOTES,
    .options = cancel_options,
    .run = run_revoke,
};

static int run_resume(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_resume,
                          .done = "resumed",
                          .moot = FF_CODE_execution_not_suspended,
                          .why = "they are not suspended"};
  return cli_change_run(&change, "suspended", argc, argv);
}

const struct cli_verb cli_verb_resume = {
    .name = "resume",
    .summary = "resume suspended runs without waiting for their signals",
    .usage = "resume RUN... | --stdin | FILTER [--dry-run]",
    .examples = "ff resume RUN",
    .notes = "Applies to runs in the suspended state. To resume a paused queue, use\n"
             "`ff queues resume`." BULK_NOTES,
    .options = options,
    .run = run_resume,
};
