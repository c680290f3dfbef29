/*
 * See history.h.
 */
#include "history.h"

#include "cli/args.h"
#include "cli/output/actor.h"
#include "cli/output/agent_steps.h"
#include "out.h"
#include "cli/output/reasons.h"
#include "run_details.h"
#include "style.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { PAGE = 1000, TEXT_BYTES = 400 };

struct entry {
  int64_t at;
  size_t position; /* orders the entries of one millisecond */
  char what[200], by[TEXT_BYTES], detail[TEXT_BYTES];
};

/* If several steps were open, the last of these explains the wait, as it does in the run's status. */
enum wait_kind { SLEEP, THROTTLED, RETRY, CHILD, SIGNAL, APPROVAL };

/* Events don't record what a suspended run was waiting for, so that is derived from its steps. */
struct step_wait {
  int64_t from, until;
  enum wait_kind kind;
  char name[200];
};

struct history {
  struct entry *entries;
  struct step_wait *waits;
  size_t count, wait_count;
  const struct ff_execution *run;
  char worker[TEXT_BYTES]; /* of the last start */
  struct ff_list_approvals_result answers;
  bool has_read_answers;
};

static struct entry *add(struct history *h, int64_t at, const char *what) {
  if (h->count % PAGE == 0)
    h->entries = cli_grow(h->entries, (h->count + PAGE) * sizeof *h->entries);
  struct entry *entry = &h->entries[h->count];
  *entry = (struct entry){.at = at, .position = h->count++};
  snprintf(entry->what, sizeof entry->what, "%s", what);
  return entry;
}

/* ---- events ---- */

static const char *release_label(struct ff_str reason) {
  static const char *const labels[][2] = {{"failed_retry_scheduled", "Attempt failed"},
                                          {"suspend", "Awaiting signal or approval"},
                                          {"worker_delay", "Suspended"},
                                          {"waiting_children", "Waiting for child runs"},
                                          {"begin_again", "Continued as new"},
                                          {"auto_reclaimed", "Worker lost"}};
  for (size_t i = 0; i < CLI_COUNT(labels); i++)
    if (text_equal(reason, ff_text(labels[i][0]))) return labels[i][1];
  return "Released by the worker";
}

/* NULL for an event that is of no interest to people. */
static const char *label_of(const struct ff_event *e) {
  static const char *const outcomes[FF_terminal_outcome_COUNT] = {
      [FF_terminal_outcome_success] = "Completed",
      [FF_terminal_outcome_failed] = "Failed",
      [FF_terminal_outcome_cancelled] = "Cancelled",
      [FF_terminal_outcome_expired] = "Timed out",
      [FF_terminal_outcome_skipped] = "Skipped"};
  if (e->completion && e->completion < CLI_COUNT(outcomes)) return outcomes[e->completion];
  if (e->operator_event == FF_operator_event_priority_changed) return "Priority changed";
  if (e->operator_event == FF_operator_event_replayed) return "Retry or rerun";
  if (e->signal_delivery == FF_signal_delivery_deduped) return "Duplicate signal ignored";
  if (e->signal_delivery) return "Signal received";
  if (e->tag_key.ptr) return "Tagged";
  switch (e->lease_event) {
    case FF_lease_event_acquired:
      return text_equal(e->reason, ff_text("claim_resumed")) ? "Resumed" : "Started";
    case FF_lease_event_released: return release_label(e->reason);
    case FF_lease_event_expired: return "Worker lost";
    case FF_lease_event_revoked: return "Lease revoked";
    case FF_lease_event_reclaimed: return "Taken over by another worker";
    case FF_lease_event_replay_initiated: return "Retry or rerun";
    default: return NULL;
  }
}

/* A reason that is one identifier only repeats the event. */
static bool is_code(struct ff_str reason) {
  for (size_t i = 0; i < reason.len; i++)
    if (reason.ptr[i] != '_' && (reason.ptr[i] < 'a' || reason.ptr[i] > 'z')) return false;
  return true;
}

static void describe_priority(struct ff_str details, struct entry *entry) {
  char json[TEXT_BYTES], before[16], after[16];
  if (sscanf(cli_line(details, json, sizeof json),
             "{\"old_priority\":%15[-0-9],\"new_priority\":%15[-0-9]", before, after) == 2)
    snprintf(entry->detail, sizeof entry->detail, "from %s to %s", before, after);
}

/* An event doesn't name its signal, so the answer to a flow's approval is looked up among the run's answers. */
static void describe_answer(struct cli *cli, struct history *h, const struct ff_event *e,
                            struct entry *entry) {
  struct ff_list_approvals_args args = FF_ARGS(list_approvals);
  args.state = ff_text("answered");
  args.execution_id = ff_text(h->run->execution_id.text);
  args.limit = PAGE;
  if (!h->has_read_answers && ff_list_approvals(cli->engine, &args, &h->answers, NULL) != FF_OK)
    h->answers.approvals.count = 0;
  h->has_read_answers = true;
  for (size_t i = 0; i < h->answers.approvals.count; i++) {
    const struct ff_approval *a = &h->answers.approvals.items[i];
    if (a->answered_at != e->at || !text_equal(a->by, e->source_identity)) continue;
    bool yes = text_equal_c(a->answer, "approved");
    snprintf(entry->what, sizeof entry->what, "%s", yes ? "Approved" : "Rejected");
    cli_first_line(a->comment, entry->detail, sizeof entry->detail);
    cli_sender(a->by, cli_access_at(h->answers.access, i).actor, entry->by, sizeof entry->by);
  }
}

static void describe_suspension(const struct history *h, struct entry *entry) {
  static const char *const labels[] = {"Sleeping",        "Throttled",
                                       "Retrying",        "Waiting for child runs",
                                       "Awaiting signal", "Awaiting approval"};
  const struct step_wait *best = NULL;
  for (size_t i = 0; i < h->wait_count; i++) {
    const struct step_wait *w = &h->waits[i];
    if (w->from <= entry->at && entry->at <= w->until && (!best || w->kind > best->kind)) best = w;
  }
  if (!best) return;
  snprintf(entry->what, sizeof entry->what, "%s", labels[best->kind]);
  snprintf(entry->detail, sizeof entry->detail, "%s %s", best->kind == SIGNAL ? "signal" : "step",
           best->name);
}

static void add_event(struct cli *cli, struct history *h, const struct ff_event *e) {
  const char *label = label_of(e);
  char key[150], value[200];
  if (!label) return;
  struct entry *entry = add(h, e->at, label);
  cli_line(cli_reason(e->source_identity), entry->by, sizeof entry->by);
  if (!is_code(e->reason))
    cli_first_line(cli_reason(e->reason), entry->detail, sizeof entry->detail);
  if (e->lease_event == FF_lease_event_acquired || e->lease_event == FF_lease_event_reclaimed) {
    cli_line(e->worker_instance_id, entry->by, sizeof entry->by);
    if (strcmp(entry->by, h->worker) == 0) *entry->by = '\0';
    else memcpy(h->worker, entry->by, sizeof h->worker);
    snprintf(entry->detail, sizeof entry->detail, "attempt %" PRIu32, e->attempt_index + 1);
  } else if (e->lease_event && text_equal_c(e->reason, "worker_delay")) {
    describe_suspension(h, entry);
  } else if (e->operator_event == FF_operator_event_priority_changed) {
    describe_priority(e->details, entry);
  } else if (e->signal_delivery && e->signal_delivery != FF_signal_delivery_deduped) {
    describe_answer(cli, h, e, entry);
  } else if (e->tag_key.ptr) {
    snprintf(entry->detail, sizeof entry->detail, "%s=%s", cli_line(e->tag_key, key, sizeof key),
             cli_line(e->tag_value, value, sizeof value));
  } else if (e->completion > FF_terminal_outcome_success && e->at == h->run->completed_at) {
    bool cancelled = e->completion == FF_terminal_outcome_cancelled;
    if (cancelled) cli_line(cli_reason(h->run->cancelled_by), entry->by, sizeof entry->by);
    cli_first_line(cli_reason(cancelled ? h->run->cancellation_reason : h->run->failure_reason),
                   entry->detail, sizeof entry->detail);
  }
}

static enum ff_rc add_events(struct cli *cli, struct history *h, struct ff_error *error) {
  struct ff_list_events_args args = FF_ARGS(list_events);
  struct ff_list_events_result page;
  args.execution_id = ff_text(h->run->execution_id.text);
  args.limit = PAGE;
  for (bool more = true; more; ff_clear(&page)) {
    enum ff_rc rc = ff_list_events(cli->engine, &args, &page, error);
    if (rc != FF_OK) return rc;
    for (size_t i = 0; i < page.events.count; i++) {
      add_event(cli, h, &page.events.items[i]);
      args.after = page.events.items[i].event_id;
    }
    more = page.more && page.events.count;
  }
  return FF_OK;
}

/* ---- steps ---- */

static void add_wait(struct history *h, const struct ff_step *s, struct ff_str comment,
                     struct ff_str actor) {
  bool is_approval = s->question.len > 0, timed_out = s->state == FF_step_state_timed_out;
  bool yes = text_is_yes(text_of(s->result.ptr, s->result.len));
  struct entry *entry;
  if (is_approval) {
    entry = add(h, s->began_at, "Approval requested");
    cli_first_line(s->question, entry->detail, sizeof entry->detail);
  }
  if (s->state != FF_step_state_done && !timed_out) return;
  const char *timeout = is_approval ? "Approval timed out" : "Signal timed out";
  const char *answer = !is_approval ? "Signal received" : yes ? "Approved" : "Rejected";
  entry = add(h, s->ended_at, timed_out ? timeout : answer);
  cli_sender(s->sender, actor, entry->by, sizeof entry->by);
  cli_first_line(is_approval ? comment : s->signal, entry->detail, sizeof entry->detail);
}

static void note_wait(struct history *h, const struct ff_step *s, enum wait_kind kind, int64_t from,
                      int64_t until) {
  if (h->wait_count % PAGE == 0)
    h->waits = cli_grow(h->waits, (h->wait_count + PAGE) * sizeof *h->waits);
  struct step_wait *w = &h->waits[h->wait_count++];
  *w = (struct step_wait){.from = from, .until = until ? until : INT64_MAX, .kind = kind};
  cli_line(kind == SIGNAL ? s->signal : s->name, w->name, sizeof w->name);
  cli_agent_step_label(s, w->name, sizeof w->name);
}

/* A retry of the run clears the failed step, so its earlier backoffs are only in the step's log. */
static void note_cleared_backoffs(struct cli *cli, struct history *h, const struct ff_step *s) {
  struct ff_list_step_attempts_args args = FF_ARGS(list_step_attempts);
  struct ff_list_step_attempts_result log;
  if (!h->run->replay_count || !s->attempt_index) return;
  args.execution_id = ff_text(h->run->execution_id.text);
  args.name = s->name;
  args.key = s->key;
  if (ff_list_step_attempts(cli->engine, &args, &log, NULL) != FF_OK) return;
  for (size_t i = 1; i < log.attempts.count; i++) {
    const struct ff_step_attempt *a = &log.attempts.items[i - 1];
    if (!a->superseded) note_wait(h, s, RETRY, a->finished_at, a[1].finished_at);
  }
  ff_clear(&log);
}

static void note_waits(struct cli *cli, struct history *h, const struct ff_step *s) {
  bool is_trying = s->state == FF_step_state_trying;
  int64_t from = s->began_at, until = s->ended_at;
  if (s->signal.len) note_wait(h, s, s->question.len ? APPROVAL : SIGNAL, from, until);
  else if (s->child_execution_id.text[0]) note_wait(h, s, CHILD, from, until);
  else if (s->due_at || s->state == FF_step_state_waiting) note_wait(h, s, SLEEP, from, until);
  else {
    if (is_trying || s->tries > 1) note_wait(h, s, s->tries ? RETRY : THROTTLED, from, until);
    note_cleared_backoffs(cli, h, s);
  }
}

static enum ff_rc add_waits(struct cli *cli, struct history *h, struct ff_error *error) {
  struct ff_list_steps_args args = FF_ARGS(list_steps);
  struct ff_list_steps_result page;
  char name[300], key[300];
  args.execution_id = ff_text(h->run->execution_id.text);
  args.limit = PAGE;
  for (bool more = true; more; ff_clear(&page)) {
    enum ff_rc rc = ff_list_steps(cli->engine, &args, &page, error);
    if (rc != FF_OK) return rc;
    for (size_t i = 0; i < page.steps.count; i++) {
      const struct ff_step *s = &page.steps.items[i];
      uint8_t state = page.details.count ? page.details.items[i].state : 0;
      bool has_started = state == FF_history_state_running || state == FF_history_state_interrupted;
      if (s->tries || !has_started) note_waits(cli, h, s); /* a first attempt is not a wait */
      if (s->signal.len)
        add_wait(h, s, page.details.count ? page.details.items[i].comment : ff_text(""),
                 cli_access_at(page.access, i).actor);
      args.after_name = ff_text(cli_str(s->name, name, sizeof name));
      args.after_key = ff_text(cli_str(s->key, key, sizeof key));
    }
    more = page.more;
  }
  return FF_OK;
}

/* ---- queued, running and waiting time ---- */

/* Returns -1 if the first events have been deleted, or if there are too many to read. */
static int64_t read_running_ms(struct cli *cli, const struct ff_execution *x, int64_t end) {
  struct ff_list_events_args args = FF_ARGS(list_events);
  struct ff_list_events_result page;
  int64_t total = 0, since = 0;
  bool has_first_start = false;
  args.execution_id = ff_text(x->execution_id.text);
  args.limit = PAGE;
  if (ff_list_events(cli->engine, &args, &page, NULL) != FF_OK) return -1;
  for (size_t i = 0; i < page.events.count; i++) {
    const struct ff_event *e = &page.events.items[i];
    if ((!e->lease_event && !e->completion) || e->lease_event == FF_lease_event_renewed) continue;
    bool acquired = e->lease_event == FF_lease_event_acquired;
    has_first_start |= acquired && e->lease_epoch == 1;
    if (since) total += e->at - since;
    since = acquired || e->lease_event == FF_lease_event_reclaimed ? e->at : 0;
  }
  if (since && end > since) total += end - since;
  bool is_complete = has_first_start && !page.more;
  ff_clear(&page);
  return is_complete ? total : -1;
}

static void append_time(char line[TEXT_BYTES], int64_t ms, const char *label) {
  size_t used = strlen(line);
  char text[32];
  cli_span_text(ms, text);
  snprintf(line + used, TEXT_BYTES - used, "%s%s %s", used ? ", " : "", text, label);
}

void cli_show_time_spent(struct cli *cli, const struct ff_execution *x) {
  int64_t end = x->completed_at ? x->completed_at : cli_now_ms();
  char line[TEXT_BYTES] = "";
  append_time(line, (x->started_at ? x->started_at : end) - x->created_at, "queued");
  if (x->started_at) {
    int64_t started_ms = end - x->started_at, running_ms = read_running_ms(cli, x, end);
    if (running_ms < 0) append_time(line, started_ms, "running or waiting");
    else append_time(line, running_ms, "running");
    if (running_ms >= 0 && started_ms > running_ms)
      append_time(line, started_ms - running_ms, "waiting");
  }
  cli_show(stdout, "time", line);
}

/* ---- together ---- */

/* Within a millisecond, an answer comes before the event that resumes the run. */
static int compare(const void *left, const void *right) {
  const struct entry *a = left, *b = right;
  return a->at != b->at ? (a->at < b->at ? -1 : 1) : a->position < b->position ? -1 : 1;
}

static void print_history(const struct history *h) {
  static const char *const headings[] = {"TIME", "EVENT", "BY", "DETAIL"};
  struct cli_table table;
  char time[32];
  cli_table_init(&table, headings, CLI_COUNT(headings));
  for (const struct entry *e = h->entries; e < h->entries + h->count; e++)
    cli_table_add(&table, (const char *[]){cli_time_text(e->at, time), e->what, e->by, e->detail});
  cli_table_print(&table, stdout);
}

int cli_show_history(struct cli *cli, const char *id) {
  struct ff_describe_run_result run;
  struct ff_error error = {0};
  struct history h = {.run = &run.execution};
  if (cli_describe_run(cli, id, false, &run, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  int code = run.outcome == FF_outcome_none ? cli_missing(cli, id) : CLI_OK;
  if (code == CLI_OK) {
    snprintf(add(&h, run.execution.created_at, "Created")->by, TEXT_BYTES, "%s",
             run.details.parent.text);
    if (add_waits(cli, &h, &error) != FF_OK || add_events(cli, &h, &error) != FF_OK)
      code = cli_fail_about(cli, id, &error);
    qsort(h.entries, h.count, sizeof *h.entries, compare);
  }
  if (code == CLI_OK) print_history(&h);
  free(h.entries);
  free(h.waits);
  ff_clear(&h.answers);
  ff_clear(&run);
  return code;
}
