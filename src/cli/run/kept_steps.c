/*
 * Decides which results an edited flow file keeps: see versions.h.
 *
 * A step is unchanged if it has the same definition and the same inputs as in the previous version. A step is kept if
 * it is unchanged and has a result. A step that has lost a race is unchanged, but has no result. An
 * unchanged step without a result is resumed if its inputs are kept.
 */
#include "versions.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { NEEDS_SHOWN = 1000, NAMES_SHOWN = 50 };
enum step_verdict { UNDECIDED, CHANGED, UNCHANGED, RESUMED, KEPT };

struct comparison {
  struct run *run;
  struct stored_steps previous;
  struct stored_step **earlier; /* for each job; NULL = the step is new */
  uint8_t *verdicts;            /* enum step_verdict, for each job */
};

/* ---- definitions, which are stored, so their digest must never change ---- */

static uint64_t digest_pair(struct ff_str key, struct ff_str value) {
  return hash_mix64(hash_mix64(run_hash(key.ptr, key.len)) + run_hash(value.ptr, value.len));
}

/* The digests are added, so that reordering the file changes nothing. Later scopes override earlier ones. */
static uint64_t digest_environment(const struct run *run, const struct run_job *job) {
  const struct ff_pairs scopes[] = {run->plan->env, job->step->env, job->values};
  uint64_t sum = 0;
  for (size_t scope = 0; scope < CLI_COUNT(scopes); scope++)
    for (size_t i = 0; i < scopes[scope].count; i++) {
      const struct ff_pair *variable = &scopes[scope].items[i];
      bool is_overridden = false;
      for (size_t later = scope + 1; later < CLI_COUNT(scopes); later++)
        for (size_t k = 0; k < scopes[later].count; k++)
          is_overridden |= text_equal(scopes[later].items[k].key, variable->key);
      if (!is_overridden) sum += digest_pair(variable->key, variable->value);
    }
  return sum;
}

void flow_step_definition(const struct run *run, const struct run_job *job,
                          char out[DEFINITION_SIZE]) {
  const struct flow_step *step = job->step;
  char kind[64];
  snprintf(kind, sizeof kind, "%s %" PRId32 " %zu", step->approve.ptr ? "approve" : "run",
           step->approvals, step->policy == FLOW_ALL_OF ? 0 : flow_needed_count(step));
  uint64_t sum = digest_pair(ff_text(kind), job->command);
  if (!step->approve.ptr) sum += digest_environment(run, job);
  for (size_t i = 0; i < step->need_count; i++)
    sum += digest_pair(ff_text("needs step"), step->needs[i].name);
  snprintf(out, DEFINITION_SIZE, "%016" PRIx64, sum);
}

struct ff_str flow_needs_text(struct run *run, const struct flow_step *step) {
  char text[NEEDS_SHOWN + FLOW_NAME_MAX + 8] = "";
  size_t used = 0;
  for (size_t i = 0; i < step->need_count && used < NEEDS_SHOWN; i++)
    used += (size_t)snprintf(text + used, sizeof text - used, "%s" TEXT_FMT, i ? " " : "",
                             TEXT_ARG(step->needs[i].name));
  return arena_text(&run->file.arena, ff_text(text));
}

/* ---- comparing ---- */

/* A matrix can have the same name several times. */
static struct comparison pair_by_name(struct run *run, struct stored_steps previous) {
  struct arena *arena = &run->file.arena;
  size_t count = run->file.job_count;
  struct comparison c = {run, previous, ARENA_ARRAY(arena, struct stored_step *, count),
                         ARENA_ARRAY(arena, uint8_t, count)};
  bool *is_taken = arena_zalloc(arena, previous.count + 1);
  for (size_t i = 0; i < count; i++)
    for (size_t k = 0; k < previous.count && !c.earlier[i]; k++) {
      if (is_taken[k] || !text_equal(previous.items[k].name, run->file.jobs[i].name)) continue;
      c.earlier[i] = &previous.items[k];
      is_taken[k] = true;
    }
  return c;
}

static bool is_run_of(const struct stored_step *s, const struct flow_step *step) {
  return text_equal(text_cut(s->name, step->name.len), step->name) &&
         (s->name.len == step->name.len || s->name.ptr[step->name.len] == ' ');
}

/* Whether the step's result file has the same parts in the same order. */
static bool has_same_matrix(const struct comparison *c, const struct flow_step *step) {
  size_t count = 0;
  for (size_t k = 0; k < c->previous.count; k++) {
    const struct stored_step *s = &c->previous.items[k];
    if (is_run_of(s, step) && (count == step->count || c->earlier[step->first + count++] != s))
      return false;
  }
  return count == step->count;
}

/* Whether the reader saw an earlier result of the input, or would not wait for the next one. */
static bool was_replaced(const struct stored_step *input, const struct stored_step *reader) {
  if (!input->was_rerun) return false;
  return !input->is_completed ||
         (reader->inputs_read_at && input->completed_at > reader->inputs_read_at);
}

/* Returns NULL if there is none. Reruns that 0.6.0 completed don't count, because an upgrade must repeat nothing. */
static const struct stored_step *find_replaced_input(const struct comparison *c, size_t index) {
  const struct flow_step *step = c->run->file.jobs[index].step;
  for (size_t n = 0; c->earlier[index] && n < step->need_count; n++)
    for (size_t i = 0; i < step->needs[n].step->count; i++) {
      const struct stored_step *input = c->earlier[step->needs[n].step->first + i];
      if (!input || (input->is_completed && !input->definition.len)) continue;
      if (was_replaced(input, c->earlier[index])) return input;
    }
  return NULL;
}

bool flow_advance_if_stale(struct run *run, struct flow_versions *versions) {
  if (!versions->is_stored) return false;
  struct comparison c = pair_by_name(run, versions->newest);
  const struct stored_step *input = NULL;
  char name[256];
  for (size_t i = 0; i < run->file.job_count && !input; i++) input = find_replaced_input(&c, i);
  if (!input) return false;
  cli_note(run->cli, "step \"%s\" was rerun, so the steps that depend on it run again",
           cli_line(input->name, name, sizeof name));
  flow_versions_advance(run, versions);
  return true;
}

static enum step_verdict verdict_of(struct comparison *c, size_t index);

static enum step_verdict compare_step(struct comparison *c, size_t index) {
  const struct run_job *job = &c->run->file.jobs[index];
  const struct stored_step *earlier = c->earlier[index];
  char definition[DEFINITION_SIZE];
  size_t kept_inputs = 0;
  flow_step_definition(c->run, job, definition);
  if (!earlier || !text_equal_c(earlier->definition, definition)) return CHANGED;
  for (size_t n = 0; n < job->step->need_count; n++) {
    const struct flow_step *need = job->step->needs[n].step;
    if (!has_same_matrix(c, need)) return CHANGED;
    for (size_t i = need->first; i < need->first + need->count; i++) {
      if (verdict_of(c, i) == CHANGED || was_replaced(c->earlier[i], earlier)) return CHANGED;
      kept_inputs += c->verdicts[i] == KEPT;
    }
  }
  if (kept_inputs < flow_needed_count(job->step)) return UNCHANGED;
  return earlier->result_id.text[0] ? KEPT : RESUMED;
}

/* The graph has no cycles, and at most FLOW_MEMBERS_MAX levels. */
static enum step_verdict verdict_of(struct comparison *c, size_t index) {
  if (c->verdicts[index] == UNDECIDED) c->verdicts[index] = (uint8_t)compare_step(c, index);
  return (enum step_verdict)c->verdicts[index];
}

static void announce_kept(const struct run *run, const struct kept_work *kept) {
  size_t count = 0, shown = 0;
  if (run->cli->quiet) return;
  for (size_t i = 0; i < run->file.job_count; i++) count += kept[i].result_in.len > 0;
  fprintf(stderr, "keeping %zu of %zu steps from the previous run of the file", count,
          run->file.job_count);
  for (size_t i = 0; i < run->plan->step_count; i++) {
    const struct flow_step *step = &run->plan->steps[i];
    size_t members = 0;
    for (size_t k = 0; k < step->count; k++) members += kept[step->first + k].result_in.len > 0;
    if (!members || shown++ >= NAMES_SHOWN) continue;
    fprintf(stderr, "%s" TEXT_FMT, shown == 1 ? ": " : ", ", TEXT_ARG(step->name));
    if (step->count > 1) fprintf(stderr, " (%zu of %zu)", members, step->count);
  }
  if (shown > NAMES_SHOWN) fprintf(stderr, " and %zu more", shown - NAMES_SHOWN);
  fputc('\n', stderr);
}

int flow_choose_kept(struct run *run, const struct flow_versions *versions,
                     struct kept_work **out) {
  struct arena *arena = &run->file.arena;
  size_t count = run->file.job_count;
  *out = ARENA_ARRAY(arena, struct kept_work, count);
  if (versions->is_stored || !versions->newest.count) return CLI_OK;
  struct comparison c = pair_by_name(run, versions->newest);
  int code = flow_recover_definitions(run, c.previous, c.earlier);
  for (size_t i = 0; i < count && code == CLI_OK; i++) {
    enum step_verdict verdict = verdict_of(&c, i);
    if (verdict == KEPT) (*out)[i].result_in = ff_text(c.earlier[i]->result_id.text);
    if (verdict == RESUMED) code = flow_keep_progress(run, c.earlier[i], &(*out)[i]);
  }
  if (code == CLI_OK) announce_kept(run, *out);
  return code;
}
