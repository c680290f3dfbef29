/*
 * Matches the lines of a job file with their stored runs, so that a moved line doesn't run again.
 *
 * A key contains the number that its line had when it was first submitted. A completed run outlasts
 * its key and its output. Matching stores nothing, so a crash can't leave it half done.
 */
#include "run.h"

#include <stdlib.h>
#include <string.h>

enum progress { NOT_STARTED, STARTED, COMPLETED };

/* A line of the file, or a stored run. */
struct entry {
  uint64_t hash;
  uint32_t number;
  struct run_job *job; /* NULL for a stored run */
  int64_t created_at;
  enum progress progress;
  bool was_removed; /* the run is on hold because an earlier version of the file lacked its line */
  const struct ff_id *id; /* of the run */
  bool is_matched;
};

struct entries {
  struct entry *items;
  size_t count;
};

struct collector {
  struct run *run;
  struct entries stored;
  size_t capacity;
};

static int compare_keys(const void *left, const void *right) {
  const struct entry *a = left;
  const struct entry *b = right;
  if (a->hash != b->hash) return a->hash < b->hash ? -1 : 1;
  return (a->number > b->number) - (a->number < b->number);
}

/* Unmatched runs come first, starting with those that have made the most progress. */
static int compare_candidates(const void *left, const void *right) {
  const struct entry *a = left;
  const struct entry *b = right;
  if (a->is_matched != b->is_matched) return a->is_matched ? 1 : -1;
  if (a->progress != b->progress) return a->progress > b->progress ? -1 : 1;
  return compare_keys(a, b);
}

/* The inverse of run_file_key. Returns false if the key is not from this file. */
static bool parse_key(const struct run_file *file, struct ff_str key, struct run_job *job) {
  char text[257];
  cli_str(key, text, sizeof text);
  char *hash = strrchr(text, ':');
  if (!hash) return false;
  *hash = '\0';
  const char *number = strrchr(text, ':');
  if (!number) return false;
  job->hash = strtoull(hash + 1, NULL, 16);
  job->key_line = (uint32_t)strtoul(number + 1, NULL, 10);
  run_file_key(file, job, text);
  return text_equal_c(key, text);
}

static enum progress progress_of(const struct ff_execution *e) {
  if (e->public_state == FF_public_state_completed) return COMPLETED;
  return e->total_attempt_count ? STARTED : NOT_STARTED;
}

static void collect_run(void *user, const struct ff_execution *e, struct ff_str key) {
  struct collector *c = user;
  struct run_job job = {0};
  struct ff_str namespace_ = ff_text(c->run->cli->namespace_);
  if ((e->namespace_.len || namespace_.len) && !text_equal(e->namespace_, namespace_)) return;
  if (!key.len || !parse_key(&c->run->file, key, &job)) return;
  if (c->stored.count == c->capacity) {
    c->capacity = c->capacity ? 2 * c->capacity : 256;
    c->stored.items = cli_grow(c->stored.items, c->capacity * sizeof *c->stored.items);
  }
  c->stored.items[c->stored.count++] = (struct entry){.hash = job.hash,
                                                      .number = job.key_line,
                                                      .created_at = e->created_at,
                                                      .progress = progress_of(e),
                                                      .was_removed = run_is_held_as_removed(e)};
  c->stored.items[c->stored.count - 1].id =
      arena_copy(&c->run->file.arena, &e->execution_id, sizeof e->execution_id);
}

/* Two lines must never get the same key, so only the newest run of a key remains. */
static void sort_unique(struct entries *list) {
  size_t count = 0;
  qsort(list->items, list->count, sizeof *list->items, compare_keys);
  for (size_t i = 0; i < list->count; i++)
    if (!count || compare_keys(&list->items[count - 1], &list->items[i]) != 0)
      list->items[count++] = list->items[i];
    else if (list->items[i].created_at > list->items[count - 1].created_at)
      list->items[count - 1] = list->items[i];
  list->count = count;
}

/* Advances a sorted list past the entries with this hash, and returns those entries. */
static struct entries next_group(struct entries *rest, uint64_t hash) {
  for (; rest->count && rest->items->hash < hash; rest->count--) rest->items++;
  struct entries group = {rest->items, 0};
  while (group.count < rest->count && group.items[group.count].hash == hash) group.count++;
  rest->items += group.count;
  rest->count -= group.count;
  return group;
}

static void assign_run(struct entry *line, struct entry *stored) {
  line->is_matched = stored->is_matched = true;
  line->id = stored->id;
}

/*
 * Matches lines and runs that all have the same text. A line that is left over keeps its own number,
 * which no stored key has. Runs are left over if a copy was deleted, or if an older release submitted a
 * moved line again. Choosing by progress then avoids repeating work, and is stable across restarts.
 */
static void match_group(struct entries lines, struct entries runs) {
  bool has_spare_runs = runs.count > lines.count;
  size_t moved = has_spare_runs ? lines.count : runs.count;
  for (size_t i = 0; i < lines.count; i++) {
    struct entry *line = &lines.items[i];
    struct entry *same = bsearch(line, runs.items, runs.count, sizeof *line, compare_keys);
    if (!same || (same->was_removed && has_spare_runs)) continue;
    assign_run(line, same);
    moved--;
  }
  qsort(runs.items, runs.count, sizeof *runs.items, compare_candidates);
  qsort(runs.items, moved, sizeof *runs.items, compare_keys);
  for (size_t i = 0, next = 0; i < lines.count && next < moved; i++)
    if (!lines.items[i].is_matched) assign_run(&lines.items[i], &runs.items[next++]);
}

static void match_file(struct run *run, struct entries stored) {
  struct run_file *file = &run->file;
  struct entry *all = cli_alloc((file->job_count + 1) * sizeof *all);
  struct entries lines = {all, file->job_count};
  for (size_t i = 0; i < lines.count; i++) {
    struct run_job *job = &file->jobs[i];
    all[i] = (struct entry){.hash = job->hash, .number = job->line, .job = job};
  }
  sort_unique(&lines);
  sort_unique(&stored);
  while (lines.count) {
    uint64_t hash = lines.items->hash;
    match_group(next_group(&lines, hash), next_group(&stored, hash));
  }
  for (size_t i = 0; i < file->job_count; i++) {
    if (!all[i].id) continue;
    uint32_t index = (uint32_t)(all[i].job - file->jobs);
    run->lines[index].id = *all[i].id;
    run->lines[index].duplicate = true;
    run_remember(run, index);
  }
  free(all);
}

int run_match_lines(struct run *run) {
  struct collector collector = {.run = run};
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  args.with_details = true;
  int code = run_walk(run, &args, collect_run, &collector);
  if (code == CLI_OK && collector.stored.count) match_file(run, collector.stored);
  free(collector.stored.items);
  return code;
}
