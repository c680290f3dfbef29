/*
 * ff steps: lists the steps of a run.
 */
#include "cli/args.h"
#include "cli/output/actor.h"
#include "cli/output/agent_steps.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/step_time.h"
#include "cli/output/style.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* Bytes of steps that ff get and ff why show. Output stops after the step that exceeds this. */
enum { SHOWN_BYTES = 300 };

/* The stored state doesn't show whether an attempt has started, so that comes from the page's details. */
struct listed_step {
  const struct ff_step *step;
  const char *started; /* "running", "interrupted" or NULL */
  struct ff_wait_access access;
  struct ff_str undo;
};

static struct listed_step listed_step(const struct ff_list_steps_result *page, size_t index) {
  uint8_t state = index < page->details.count ? page->details.items[index].state : 0;
  bool started = state == FF_history_state_running || state == FF_history_state_interrupted;
  return (struct listed_step){&page->steps.items[index],
                              started ? ff_word(FF_WORD_history_state, state) : NULL,
                              cli_access_at(page->access, index),
                              index < page->undo.count ? page->undo.items[index] : ff_text("")};
}

static const char *status_of(struct listed_step listed) {
  const struct ff_step *s = listed.step;
  if (listed.started) return listed.started;
  if (s->state == FF_step_state_done) return "completed";
  if (s->state == FF_step_state_trying) return s->tries ? "retrying" : "queued";
  return ff_word(FF_WORD_step_state, s->state);
}

static const char *state_suffix(struct listed_step listed) {
  if (listed.undo.len)
    return text_equal_c(listed.undo, "completed") ? ", undone" : ", undo started";
  return listed.step->unused ? ", unused" : "";
}

/* The step's result or error, or what it is waiting for. A list includes only the size of a large result. */
static const char *result_text(const struct ff_step *s, char *out, size_t out_size) {
  bool whole = s->result.len == s->result_size;
  char until[32];
  if (s->child_execution_id.text[0] && s->state != FF_step_state_failed) {
    snprintf(out, out_size, "child %s", s->child_execution_id.text);
    return out;
  }
  if (s->state == FF_step_state_waiting) {
    struct ff_str what = s->question.len ? s->question : s->signal;
    if (what.len) return cli_line(what, out, out_size);
    snprintf(out, out_size, "until %s", cli_time_text(s->due_at, until));
    return out;
  }
  if (s->state != FF_step_state_done) return cli_first_line(cli_reason(s->reason), out, out_size);
  if (whole && cli_is_text(s->result.ptr, s->result.len))
    return cli_first_line((struct ff_str){s->result.ptr, s->result.len}, out, out_size);
  snprintf(out, out_size, "%" PRIu64 " bytes", s->result_size);
  return out;
}

/* Also names the child that failed, and who answered. */
static const char *outcome_text(struct listed_step listed, char *out, size_t out_size) {
  const struct ff_step *s = listed.step;
  char result[512], names[260];
  result_text(s, result, sizeof result);
  if (s->child_execution_id.text[0] && s->state == FF_step_state_failed)
    snprintf(out, out_size, "child %s: %s", s->child_execution_id.text, result);
  else if (*cli_sender(s->sender, listed.access.actor, names, sizeof names))
    snprintf(out, out_size, "%s (by %s)", result, names);
  else if (s->state == FF_step_state_waiting && listed.access.approvers.count)
    snprintf(out, out_size, "%s (needs %s)", result,
             cli_approvers(listed.access.approvers, names, sizeof names));
  else snprintf(out, out_size, "%s", result);
  return out;
}

/* `-o wide` shows the stored names, which other commands take as arguments. */
static bool shows_labels(const struct cli *cli) { return cli->format == CLI_TABLE && !cli->wide; }

/* Returns whether the row has an agent's label in place of the stored name and key. */
static bool add_step(struct cli_table *table, struct cli_step_times *times,
                     struct listed_step listed) {
  const struct ff_step *s = listed.step;
  char name[160], key[300], tries[16], at[32], took[96] = "", result[800], state[32];
  snprintf(state, sizeof state, "%s%s", status_of(listed), state_suffix(listed));
  if (s->ended_at && s->began_at) cli_span_text(s->ended_at - s->began_at, took);
  cli_step_time_text(times, s, took, sizeof took);
  snprintf(tries, sizeof tries, "%" PRIu32, s->tries);
  cli_line(s->name, name, sizeof name);
  bool has_label = shows_labels(times->cli) && cli_agent_step_label(s, name, sizeof name);
  const char *cells[] = {name,
                         s->key.len && !has_label ? cli_line(s->key, key, sizeof key) : NULL,
                         state,
                         s->child_execution_id.text[0] ? NULL : tries,
                         cli_time_text(s->ended_at ? s->ended_at : s->began_at, at),
                         took,
                         outcome_text(listed, result, sizeof result)};
  cli_table_add(table, cells);
  return has_label;
}

/* Sorts saved steps in the order in which they were saved, followed by unsaved steps. */
static int compare(const void *a, const void *b) {
  uint64_t left = ((const struct listed_step *)a)->step->saved - 1;
  uint64_t right = ((const struct listed_step *)b)->step->saved - 1;
  return (left > right) - (left < right);
}

static void print_steps(struct cli *cli, const char *id, struct listed_step *steps, size_t count) {
  struct cli_step_times times = {.cli = cli, .run_id = id};
  static const char *const headings[] = {"STEP", "KEY",      "STATUS", "ATTEMPTS",
                                         "TIME", "DURATION", "RESULT"};
  struct cli_table table;
  struct cli_list list;
  bool as_table = cli->format == CLI_TABLE, is_abridged = false;
  if (count) qsort(steps, count, sizeof *steps, compare);
  if (as_table) cli_table_init(&table, headings, CLI_COUNT(headings));
  else cli_list_begin(&list, cli);
  for (size_t i = 0; i < count; i++)
    if (shows_labels(cli) && cli_is_agent_bookkeeping(steps[i].step)) is_abridged = true;
    else if (as_table) is_abridged |= add_step(&table, &times, steps[i]);
    else
      cli_list_item_with_status(&list, cli_described("list_steps", "steps"), steps[i].step,
                                status_of(steps[i]));
  if (as_table) cli_table_print(&table, stdout);
  else cli_list_end(&list);
  if (is_abridged) puts("Add `-o wide` for the stored names and the bookkeeping steps.");
  cli_step_times_fini(&times);
}

/* Reads all pages, because a run has at most 10,000 steps. */
static int list_steps(struct cli *cli, const char *id) {
  struct ff_list_steps_args call = FF_ARGS(list_steps);
  struct ff_list_steps_result *pages = NULL;
  struct listed_step *steps = NULL;
  struct ff_error error = {0};
  size_t page_count = 0, count = 0;
  int code = CLI_OK;
  call.execution_id = ff_text(id);
  call.limit = 1000;
  for (bool more = true; more;) {
    pages = cli_grow(pages, (page_count + 1) * sizeof *pages);
    struct ff_list_steps_result *page = &pages[page_count];
    if (ff_list_steps(cli->engine, &call, page, &error) != FF_OK) {
      code = cli_fail_about(cli, id, &error);
      break;
    }
    page_count++;
    steps = cli_grow(steps, (count + page->steps.count + 1) * sizeof *steps);
    for (size_t i = 0; i < page->steps.count; i++) steps[count++] = listed_step(page, i);
    more = page->more;
    if (!more) break;
    call.after_name = steps[count - 1].step->name;
    call.after_key = steps[count - 1].step->key;
  }
  if (code == CLI_OK) print_steps(cli, id, steps, count);
  for (size_t i = 0; i < page_count; i++) ff_clear(&pages[i]);
  free(pages);
  free(steps);
  return code;
}

void cli_show_steps(const struct cli *cli, const char *id) {
  struct ff_list_steps_args call = FF_ARGS(list_steps);
  struct ff_list_steps_result page;
  struct ff_error error = {0};
  size_t done = 0, len = 0;
  char text[1000], name[160], key[100], what[200];
  call.execution_id = ff_text(id);
  call.limit = 1000;
  if (ff_list_steps(cli->engine, &call, &page, &error) != FF_OK) {
    ff_error_format(&error, text, sizeof text);
    cli_partial(cli, false, "ff: warning: cannot list the run's steps: %s", text);
    return;
  }
  for (size_t i = 0; i < page.steps.count; i++) done += page.steps.items[i].saved != 0;
  len = (size_t)snprintf(text, sizeof text, "%zu%s saved", done, page.more ? " or more" : "");
  for (size_t i = 0; i < page.steps.count && len < SHOWN_BYTES; i++) {
    struct listed_step listed = listed_step(&page, i);
    const struct ff_step *s = listed.step;
    bool over = s->state == FF_step_state_done || s->state == FF_step_state_timed_out ||
                (s->state == FF_step_state_withdrawn && !s->reason.len);
    if (over && !s->unused && !listed.started) continue;
    bool failed_child = s->child_execution_id.text[0] && s->state == FF_step_state_failed;
    if (s->unused || failed_child) *what = '\0';
    else result_text(s, what, sizeof what);
    cli_line(s->name, name, sizeof name);
    bool has_label = shows_labels(cli) && cli_agent_step_label(s, name, sizeof name);
    bool has_key = s->key.len && !has_label;
    len += (size_t)snprintf(text + len, sizeof text - len, "; %s%s%s %s%s%s", name,
                            has_key ? " " : "", has_key ? cli_line(s->key, key, sizeof key) : "",
                            s->unused ? "unused" : status_of(listed), *what ? ": " : "", what);
  }
  if (page.steps.count) cli_show(stdout, "steps", text);
  ff_clear(&page);
}

static int run_steps(struct cli *cli, int argc, char **argv) {
  const char *id;
  int code = cli_open_for_one(cli, argc, argv, &id);
  return code == CLI_OK && id ? list_steps(cli, id) : code;
}

const struct cli_verb cli_verb_steps = {
    .name = "steps",
    .summary = "list the steps of a run and their saved results",
    .usage = "steps RUN",
    .examples =
        "ff steps RUN\n"
        "ff steps RUN -o jsonl | jq -r 'select(.state == \"failed\").name'",
    .notes =
        "Scripts create steps with `ff step`. Task functions create them through an SDK\n"
        "or the C library. A step is `interrupted` if it started and its outcome was not\n"
        "saved, so its side effects may have happened. In JSON, the field `status` shows\n"
        "whether a step is `running` or `interrupted`.\n"
        "An agent's model calls, tools and approvals appear by name. Add `-o wide` to\n"
        "see their stored names and the agent's bookkeeping steps.",
    .run = run_steps,
    .watches = true,
};
