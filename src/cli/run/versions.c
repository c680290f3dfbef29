/*
 * Finds the stored versions of a flow file: see versions.h.
 */
#include "versions.h"

#include "cli/flow/build.h"
#include "cli/operation.h"

#include <stdlib.h>
#include <string.h>

struct collector {
  struct run *run;
  struct stored_steps steps;
  size_t capacity;
};

static void collect_step(void *user, const struct ff_execution *e, struct ff_str key) {
  struct collector *c = user;
  struct arena *arena = &c->run->file.arena;
  (void)key;
  if (!e->flow_id.text[0]) return;
  if (c->steps.count == c->capacity) {
    c->capacity = c->capacity ? 2 * c->capacity : 64;
    c->steps.items = cli_grow(c->steps.items, c->capacity * sizeof *c->steps.items);
  }
  struct stored_step *s = &c->steps.items[c->steps.count++];
  *s = (struct stored_step){
      .id = e->execution_id,
      .flow_id = e->flow_id,
      .name = arena_text(arena, run_tag(e->tags, TAG_STEP)),
      .needs = arena_text(arena, run_tag(e->tags, TAG_NEEDS)),
      .definition = arena_text(arena, run_tag(e->tags, TAG_DEFINITION)),
      .saved_in = arena_text(arena, run_tag(e->tags, TAG_SAVED_IN)),
      .keys_of = arena_text(arena, run_tag(e->tags, TAG_KEYS_OF)),
      .completed_at = e->completed_at,
      .inputs_read_at = e->started_at,
      .is_finished = e->lifecycle_phase == FF_lifecycle_phase_terminal,
      .is_completed = e->public_state == FF_public_state_completed,
      .has_failed =
          e->public_state == FF_public_state_failed || e->public_state == FF_public_state_expired,
      .was_restarted = e->replay_count > 0,
      .worker = e->leased ? arena_text(arena, e->worker_instance_id) : (struct ff_str){0}};
  if (!parse_i64(run_tag(e->tags, TAG_VERSION), &s->version)) s->version = 0;
  if (run_tag(e->tags, TAG_KEPT).len || s->keys_of.len) s->inputs_read_at = e->created_at;
  if (s->is_completed) s->result_id = s->id;
  else if (!s->was_restarted)
    cli_str(run_tag(e->tags, TAG_KEPT), s->result_id.text, sizeof s->result_id.text);
}

/* An earlier version may have named other queues, whose names start with that of the first. */
static int collect_queues(struct collector *c) {
  const char *first = c->run->file.lanes[0];
  struct ff_query_executions_args query = FF_ARGS(query_executions);
  struct ff_list_lanes_args list = FF_ARGS(list_lanes);
  struct cli_pager pager = {c->run->cli, "list_lanes", "lanes", &list};
  int code = run_walk_queue(c->run, ff_text(first), &query, collect_step, c);
  list.cursor = ff_text(first);
  list.limit = RUN_LANES_MAX;
  for (const struct ff_lane *lane;
       code == CLI_OK && (lane = cli_pager_next(&pager)) && text_starts_with(lane->lane_id, first);)
    code = run_walk_queue(c->run, lane->lane_id, &query, collect_step, c);
  int listed = cli_pager_end(&pager);
  return code == CLI_OK ? listed : code;
}

/* The IDs of a flow's runs ascend in the order of its file. */
static int compare_steps(const void *left, const void *right) {
  const struct stored_step *a = left;
  const struct stored_step *b = right;
  int order = strcmp(a->flow_id.text, b->flow_id.text);
  return order ? order : strcmp(a->id.text, b->id.text);
}

static struct stored_steps steps_of_flow(struct stored_steps all, const char *flow_id) {
  struct stored_steps steps = {0};
  for (size_t i = 0; i < all.count; i++)
    if (strcmp(all.items[i].flow_id.text, flow_id) == 0 && !steps.count++)
      steps.items = &all.items[i];
  return steps;
}

/* All flows of 0.6.0 have the number 0, so the latest completion decides between them. */
static bool is_newer(const struct stored_step *a, const struct stored_step *b) {
  if (a->version != b->version) return a->version > b->version;
  if (a->is_completed != b->is_completed) return a->is_completed;
  return a->completed_at > b->completed_at;
}

static void set_flow_id(struct run *run, int64_t version) {
  struct run_file salted = run->file;
  if (version) salted.hash ^= hash_mix64((uint64_t)version);
  flow_file_id(&salted, run->flow_key, run->flow_id);
}

/* Retention deletes the runs that did not complete. They can't be retried, so they need a new flow. */
static int check_resumable(struct run *run, struct flow_versions *versions) {
  struct ff_describe_flow_result found;
  size_t unsuccessful = 0;
  if (versions->newest.count >= run->file.job_count) return CLI_OK;
  int code = cli_flow_find(run->cli, run->flow_id, &found);
  if (code != CLI_OK) return code;
  const struct ff_flow *f = &found.flow;
  for (size_t i = 0; i < versions->newest.count; i++)
    unsuccessful += !versions->newest.items[i].is_completed;
  bool only_lost_races = !f->members_failed && !f->members_expired && f->members_cancelled &&
                         f->members_cancelled == f->members_cancelled_quorum;
  versions->is_stored = only_lost_races || f->members_completed + unsuccessful >= f->node_count;
  ff_clear(&found);
  return CLI_OK;
}

/* Only the attempts distinguish a rerun from the retry of a failure. */
static int read_attempts(struct run *run, struct stored_step *s) {
  struct ff_list_attempts_args args = FF_ARGS(list_attempts);
  struct ff_list_attempts_result found;
  struct ff_error error = {0};
  size_t successes = 0;
  args.execution_id = ff_text(s->id.text);
  if (ff_list_attempts(run->cli->engine, &args, &found, &error) != FF_OK)
    return cli_fail_about(run->cli, s->id.text, &error);
  for (size_t i = 0; i < found.attempts.count; i++) {
    const struct ff_attempt *attempt = &found.attempts.items[i];
    successes += attempt->attempt_state == FF_attempt_lifecycle_ended_success;
    if (attempt->attempt_type == FF_attempt_type_replay) s->inputs_read_at = attempt->started_at;
  }
  s->was_rerun = successes > (s->is_completed ? 1U : 0U);
  ff_clear(&found);
  return CLI_OK;
}

void flow_versions_advance(struct run *run, struct flow_versions *versions) {
  versions->is_stored = false;
  set_flow_id(run, ++versions->number);
}

int flow_versions_find(struct run *run, struct flow_versions *out) {
  struct collector c = {.run = run};
  int code = collect_queues(&c);
  *out = (struct flow_versions){0};
  set_flow_id(run, 0);
  if (c.steps.count) {
    qsort(c.steps.items, c.steps.count, sizeof *c.steps.items, compare_steps);
    out->all.items =
        arena_copy(&run->file.arena, c.steps.items, c.steps.count * sizeof *c.steps.items);
    out->all.count = c.steps.count;
  }
  free(c.steps.items);
  if (code != CLI_OK || !out->all.count) return code;
  const struct stored_step *newest = out->all.items;
  for (size_t i = 1; i < out->all.count; i++)
    if (is_newer(&out->all.items[i], newest)) newest = &out->all.items[i];
  out->number = newest->version;
  set_flow_id(run, out->number);
  out->newest = steps_of_flow(out->all, run->flow_id);
  out->is_stored = out->newest.count > 0;
  if (out->is_stored) code = check_resumable(run, out);
  else out->newest = steps_of_flow(out->all, newest->flow_id.text);
  if (!out->is_stored) flow_versions_advance(run, out);
  for (size_t i = 0; i < out->newest.count && code == CLI_OK; i++)
    if (out->newest.items[i].was_restarted) code = read_attempts(run, &out->newest.items[i]);
  return code;
}
