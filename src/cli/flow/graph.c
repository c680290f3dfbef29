/*
 * The graph of a flow file: names to steps, no cycles, matrices multiplied, all of it within what one flow can hold.
 */
#include "graph.h"

#include "cli/args.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { CYCLE_SHOWN = 20 };
enum { UNSEEN, ON_PATH, SEEN };

static int compare(struct ff_str a, struct ff_str b) {
  int order = memcmp(a.ptr, b.ptr, a.len < b.len ? a.len : b.len);
  return order ? order : (a.len > b.len) - (a.len < b.len);
}

static int by_name(const void *a, const void *b) {
  return compare((*(struct flow_step *const *)a)->name, (*(struct flow_step *const *)b)->name);
}

static int to_name(const void *name, const void *step) {
  return compare(*(const struct ff_str *)name, (*(struct flow_step *const *)step)->name);
}

static void resolve(struct run_reader *r, struct flow_plan *plan) {
  struct flow_step **sorted = cli_alloc((plan->step_count + 1) * sizeof(*sorted));
  for (size_t i = 0; i < plan->step_count; i++) sorted[i] = &plan->steps[i];
  if (plan->step_count) qsort(sorted, plan->step_count, sizeof(*sorted), by_name);
  for (size_t i = 0; i < plan->step_count; i++)
    for (size_t n = 0; n < plan->steps[i].need_count; n++) {
      struct flow_need *need = &plan->steps[i].needs[n];
      struct flow_step **found =
          bsearch(&need->name, sorted, plan->step_count, sizeof(*sorted), to_name);
      if (found) need->step = *found;
      else
        run_wrong(r, need->offset, "unknown step \"%.*s\"",
                  need->name.len > 64 ? 64 : (int)need->name.len, need->name.ptr);
    }
  free(sorted);
}

/* ---- cycles ---- */

struct path {
  struct run_reader *reader;
  struct flow_plan *plan;
  struct flow_step **steps;
  size_t length;
};

/* "a needs b needs a": from the step that is needed again to the one that needs it. */
static void name_cycle(const struct path *path, const struct flow_need *need) {
  char text[CYCLE_SHOWN * (FLOW_NAME_MAX + 8) + 64];
  size_t first = path->length, used = 0, shown = 0;
  while (path->steps[--first] != need->step) {}
  for (size_t i = first; i < path->length && shown < CYCLE_SHOWN; i++, shown++)
    used += (size_t)snprintf(text + used, sizeof(text) - used, "%.*s needs ",
                             (int)path->steps[i]->name.len, path->steps[i]->name.ptr);
  run_wrong(path->reader, need->offset, "dependency cycle: %s%s%.*s", text,
            shown < path->length - first ? "... needs " : "", (int)need->name.len, need->name.ptr);
}

/* As deep as there are steps, at most 1,000. */
static void visit(struct path *path, struct flow_step *step) {
  step->mark = ON_PATH;
  path->steps[path->length++] = step;
  for (size_t i = 0; i < step->need_count; i++) {
    const struct flow_need *need = &step->needs[i];
    if (!need->step) continue;
    struct flow_step *next = &path->plan->steps[need->step - path->plan->steps];
    if (next->mark == ON_PATH) name_cycle(path, need);
    else if (next->mark == UNSEEN) visit(path, next);
  }
  path->length--;
  step->mark = SEEN;
}

void flow_graph_check(struct run_reader *r, struct flow_plan *plan) {
  struct path path = {.reader = r, .plan = plan};
  resolve(r, plan);
  path.steps = cli_alloc((plan->step_count + 1) * sizeof(*path.steps));
  for (size_t i = 0; i < plan->step_count; i++)
    if (plan->steps[i].name.len <= FLOW_NAME_MAX && plan->steps[i].mark == UNSEEN)
      visit(&path, &plan->steps[i]);
  free(path.steps);
}

/* ---- members ---- */

static struct ff_str scalar_text(const struct json *value) {
  if (value->type == JSON_TRUE) return (struct ff_str){"true", 4};
  if (value->type == JSON_FALSE) return (struct ff_str){"false", 5};
  return value->text;
}

/* The values of one member: the last variable changes fastest. */
static void take_values(struct run_file *file, const struct flow_step *step, size_t index,
                        struct run_job *job) {
  size_t count = step->matrix->count, at = count;
  struct ff_pair *items = arena_zalloc(&file->arena, count * sizeof(*items));
  const struct json *variable = step->matrix->first;
  for (size_t i = 0; i < count; i++, variable = variable->next) items[i].key = variable->key;
  while (at-- > 0) {
    variable = step->matrix->first;
    for (size_t i = 0; i < at; i++) variable = variable->next;
    const struct json *value = variable->first;
    for (size_t skip = index % variable->count; skip; skip--) value = value->next;
    index /= variable->count;
    items[at].value = scalar_text(value);
  }
  job->values = (struct ff_pairs){items, count};
}

/* "build (arm, debug)" */
static struct ff_str name_of(struct run_file *file, const struct flow_step *step,
                             const struct run_job *job) {
  char text[256];
  if (!job->values.count) return step->name;
  int used = snprintf(text, sizeof(text), "%.*s (", (int)step->name.len, step->name.ptr);
  for (size_t i = 0; i < job->values.count && used < 200; i++) {
    struct ff_str value = job->values.items[i].value;
    int room = 200 - used;
    used += snprintf(text + used, sizeof(text) - (size_t)used, "%s%.*s", i ? ", " : "",
                     (int)value.len < room ? (int)value.len : room, value.ptr);
  }
  used += snprintf(text + used, sizeof(text) - (size_t)used, ")");
  char *out = arena_zalloc(&file->arena, (size_t)used + 1);
  memcpy(out, text, (size_t)used);
  return (struct ff_str){out, (size_t)used};
}

static void add_members(struct run_file *file, struct flow_step *step) {
  step->first = file->job_count;
  for (size_t i = 0; i < step->count; i++) {
    struct run_job job = step->job;
    job.step = step;
    job.line = (uint32_t)file->job_count + 1;
    job.command = step->run.ptr ? step->run : step->approve;
    if (step->matrix) take_values(file, step, i, &job);
    job.name = name_of(file, step, &job);
    run_file_add(file, &job);
  }
}

static bool check_needs(struct run_reader *r, const struct flow_step *step, size_t *edges) {
  size_t upstream = 0;
  for (size_t i = 0; i < step->need_count; i++) upstream += step->needs[i].step->count;
  *edges += upstream * step->count;
  if (*edges > FLOW_EDGES_MAX)
    return run_wrong(r, step->needs_offset,
                     "the flow has more than %d dependencies after expanding matrices; put a "
                     "single step between two large matrices",
                     FLOW_EDGES_MAX);
  if (step->policy != FLOW_QUORUM || (step->quorum && (size_t)step->quorum <= upstream))
    return true;
  return run_wrong(r, step->needs_offset,
                   "\"quorum\" expects a number from 1 to %zu (the number of steps in \"of\"), "
                   "got %" PRId32, upstream,
                   step->quorum);
}

void flow_graph_expand(struct run_reader *r, struct flow_plan *plan) {
  size_t members = 0, edges = 0, bytes = 0;
  for (size_t i = 0; i < plan->step_count; i++) {
    struct flow_step *step = &plan->steps[i];
    step->count = 1;
    for (const struct json *m = step->matrix ? step->matrix->first : NULL; m; m = m->next)
      step->count *= m->count;
    members += step->count;
    bytes += step->count * (step->run.len + step->approve.len);
    if (members > FLOW_MEMBERS_MAX || bytes > FLOW_COMMANDS_MAX) {
      run_wrong(r, step->offset,
                "the flow is too large; the limits are %d steps and %d MiB of commands, after "
                "expanding matrices",
                FLOW_MEMBERS_MAX, FLOW_COMMANDS_MAX >> 20);
      return;
    }
  }
  for (size_t i = 0; i < plan->step_count; i++)
    if (!check_needs(r, &plan->steps[i], &edges)) return;
  for (size_t i = 0; i < plan->step_count; i++) add_members(r->file, &plan->steps[i]);
}
