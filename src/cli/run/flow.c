/*
 * The graph of `ff flow run` in the store: created as a whole, found again by its id; and the steps that ask people.
 */
#include "flow.h"

#include "place.h"
#include "versions.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

/* ---- creating ---- */

static struct ff_str copy(struct arena *arena, const char *text) {
  size_t len = strlen(text);
  return (struct ff_str){memcpy(arena_zalloc(arena, len + 1), text, len), len};
}

static struct ff_str policy_text(struct run *run, const struct flow_step *step) {
  char text[128];
  const char *rest = step->cancel_rest ? "cancel_remaining" : "let_run";
  if (step->policy == FLOW_ALL_OF) return (struct ff_str){0};
  if (step->policy == FLOW_ANY_OF)
    snprintf(text, sizeof(text), "{\"kind\":\"any_of\",\"on_satisfied\":\"%s\"}", rest);
  else
    snprintf(text, sizeof(text), "{\"kind\":\"quorum\",\"k\":%" PRId32 ",\"on_satisfied\":\"%s\"}",
             step->quorum, rest);
  return copy(&run->file.arena, text);
}

static struct ff_pairs make_tags(struct run *run, const struct run_job *job, int64_t version,
                                 const struct kept_work *kept) {
  struct arena *arena = &run->file.arena;
  struct ff_pair *tags = ARENA_ARRAY(arena, struct ff_pair, 7);
  char definition[DEFINITION_SIZE];
  size_t count = 0;
  flow_step_definition(run, job, definition);
  tags[count++] = (struct ff_pair){ff_text(TAG_STEP), job->name};
  tags[count++] = (struct ff_pair){ff_text(TAG_DEFINITION), copy(arena, definition)};
  if (job->step->need_count)
    tags[count++] = (struct ff_pair){ff_text(TAG_NEEDS), flow_needs_text(run, job->step)};
  if (version)
    tags[count++] =
        (struct ff_pair){ff_text(TAG_VERSION), arena_printf(arena, "%" PRId64, version)};
  if (kept->result_in.len) tags[count++] = (struct ff_pair){ff_text(TAG_KEPT), kept->result_in};
  if (kept->saved_in.len) tags[count++] = (struct ff_pair){ff_text(TAG_SAVED_IN), kept->saved_in};
  if (kept->keys_of.len) tags[count++] = (struct ff_pair){ff_text(TAG_KEYS_OF), kept->keys_of};
  return (struct ff_pairs){tags, count};
}

static void set_member(struct run *run, size_t index, int64_t version, const struct kept_work *kept,
                       struct ff_graph_member *m) {
  struct run_job *job = &run->file.jobs[index];
  struct arena *arena = &run->file.arena;
  char number[24];
  snprintf(number, sizeof(number), "%zu", index);
  run->lines[index].is_kept = kept->result_in.len > 0;
  if (kept->result_in.len) job->limits.count = 0; /* copying a result must not use up a rate limit */
  m->name = copy(arena, number);
  m->lane_id = ff_text(run->file.lanes[job->lane]);
  m->execution_kind = ff_text(job->step->approve.ptr ? "ff-approval" : "ff-flow");
  m->input_payload = (struct ff_bytes){job->command.ptr, job->command.len};
  m->payload_encoding = ff_text(job->step->approve.ptr ? "text" : "shell");
  m->priority = job->priority;
  m->tags = make_tags(run, job, version, kept);
  m->policy = run_policy(run, job, arena);
  m->edge_policy = policy_text(run, job->step);
}

static size_t set_edges(const struct run *run, const struct ff_graph_member *members,
                        struct ff_graph_edge *edges) {
  size_t count = 0;
  for (size_t i = 0; i < run->file.job_count; i++) {
    const struct flow_step *step = run->file.jobs[i].step;
    for (size_t n = 0; n < step->need_count; n++)
      for (size_t u = 0; u < step->needs[n].step->count; u++)
        edges[count++] =
            (struct ff_graph_edge){.upstream = members[step->needs[n].step->first + u].name,
                                   .downstream = members[i].name};
  }
  return count;
}

static void take_ids(struct run *run, const struct ff_create_flow_graph_result *made) {
  for (size_t i = 0; i < made->execution_ids.count && i < run->file.job_count; i++) {
    run->lines[i].id = made->execution_ids.items[i].id;
    run->lines[i].duplicate = made->outcome == FF_outcome_already_satisfied;
    run_remember(run, (uint32_t)i);
  }
}

static int create_flow(struct run *run, int64_t version, const struct kept_work *kept) {
  struct ff_create_flow_graph_args args = FF_ARGS(create_flow_graph);
  struct ff_create_flow_graph_result made;
  struct ff_error error = {0};
  size_t count = run->file.job_count;
  struct ff_graph_member *members = cli_alloc(count * sizeof(*members));
  struct ff_graph_edge *edges = cli_alloc(FLOW_EDGES_MAX * sizeof(*edges));
  memset(members, 0, count * sizeof(*members));
  for (size_t i = 0; i < count; i++) set_member(run, i, version, &kept[i], &members[i]);
  args.flow_id = ff_text(run->flow_id);
  args.flow_kind = run->plan->name.len ? run->plan->name : ff_text("ff-flow");
  args.namespace_ = ff_text(run->cli->namespace_ ? run->cli->namespace_ : "default");
  args.creator_identity = ff_text("ff-flow");
  args.members = (struct ff_graph_members){members, count};
  args.edges = (struct ff_graph_edges){edges, set_edges(run, members, edges)};
  enum ff_rc rc = ff_create_flow_graph(run->cli->engine, &args, &made, &error);
  free(members);
  free(edges);
  if (rc != FF_OK) return cli_fail_about(run->cli, run->file.name, &error);
  take_ids(run, &made);
  ff_clear(&made);
  return CLI_OK;
}

int run_flow_submit(struct run *run) {
  struct flow_versions versions;
  struct kept_work *kept;
  int code = flow_versions_find(run, &versions);
  if (code == CLI_OK) flow_advance_if_stale(run, &versions);
  if (code == CLI_OK) code = flow_versions_check_idle(run, &versions);
  if (code == CLI_OK) code = flow_choose_kept(run, &versions, &kept);
  if (code == CLI_OK) code = create_flow(run, versions.number, kept);
  if (code == CLI_OK) code = flow_record_definitions(run, &versions);
  if (code == CLI_OK) code = flow_versions_cancel_earlier(run, &versions);
  if (code == CLI_OK) code = flow_versions_dismiss_failures(run, &versions);
  /* A new key is meant to run every step again. */
  if (code == CLI_OK && !versions.all.count && !run->flow_key) run_place_note(run);
  return code;
}

bool run_flow_is_stranded(const struct run *run, const struct run_line *line) {
  const struct flow_step *step = line->job->step;
  size_t possible = 0;
  if (!step || line->state != RUN_SKIPPED || line->lost_race) return false;
  for (size_t n = 0; n < step->need_count; n++)
    for (size_t i = 0; i < step->needs[n].step->count; i++) {
      uint8_t state = run->lines[step->needs[n].step->first + i].state;
      possible += state != RUN_FAILED && state != RUN_SKIPPED && state != RUN_FORGOTTEN;
    }
  return possible >= flow_needed_count(step);
}

/* ---- asking people ---- */

/* Who said what; one rejection is enough. */
static enum run_answer read_answer(const struct ff_resume_signals *signals, char **names) {
  bool rejected = false;
  size_t size = 1;
  for (size_t i = 0; i < signals->count; i++) {
    rejected = rejected || text_equal_c(signals->items[i].signal_name, "rejected");
    size += signals->items[i].source_identity.len + 1;
  }
  char *out = *names = cli_alloc(size);
  for (size_t i = 0; i < signals->count; i++) {
    const struct ff_resume_signal *s = &signals->items[i];
    if (!text_equal_c(s->signal_name, rejected ? "rejected" : "approved")) continue;
    if (s->source_identity.len) memcpy(out, s->source_identity.ptr, s->source_identity.len);
    out += s->source_identity.len;
    *out++ = '\n';
  }
  *out = '\0';
  return rejected ? RUN_REJECTED : RUN_APPROVED;
}

static bool suspend(const struct run_line *line, struct ff_job *job, struct ff_error *error) {
  struct ff_suspend_args args = FF_ARGS(suspend);
  char condition[512];
  struct ff_waitpoint_binding binding = {.waitpoint_key = ff_text("approval")};
  snprintf(condition, sizeof(condition),
           "{\"Composite\":{\"kind\":\"AnyOf\",\"members\":["
           "{\"Single\":{\"waitpoint_key\":\"approval\",\"matcher\":{\"ByName\":\"rejected\"}}},"
           "{\"Composite\":{\"kind\":\"Count\",\"n\":%" PRId32
           ",\"count_kind\":\"DistinctSources\","
           "\"matcher\":{\"ByName\":\"approved\"},\"waitpoints\":[\"approval\"]}}]}}",
           line->job->step->approvals);
  args.waitpoints = (struct ff_waitpoint_bindings){&binding, 1};
  args.resume_condition = ff_text(condition);
  args.reason_code = ff_text("waiting_for_approval");
  if (line->job->timeout_ms) args.timeout_at = cli_now_ms() + line->job->timeout_ms;
  return ff_job_suspend(job, &args, NULL, error) == FF_OK;
}

enum run_answer run_flow_ask(const struct run_line *line, struct ff_job *job, char **names,
                             struct ff_error *error) {
  const struct ff_task *task = ff_job_task(job);
  *names = NULL;
  if (task->resume_signals.count) return read_answer(&task->resume_signals, names);
  return suspend(line, job, error) ? RUN_ASKED : RUN_NO_ANSWER;
}

const char *run_url(const struct run *run, char *out, size_t out_size) {
  char path[PATH_MAX], url[PATH_MAX + 16];
  char *real = cli_store_path(run->cli, path, sizeof(path)) ? realpath(path, NULL) : NULL;
  if (real) snprintf(url, sizeof(url), "sqlite:%s", real);
  else cli_url_shown(run->cli, url, sizeof(url));
  free(real);
  return cli_quoted(url, out, out_size);
}

void run_flow_show_question(struct run *run, const struct run_line *line) {
  char text[300], url[2 * PATH_MAX];
  run_show_event(run, line, "asks: %s\n  ff approve %s --url %s",
                 cli_line(line->job->step->approve, text, sizeof(text)), line->id.text,
                 run_url(run, url, sizeof(url)));
}
