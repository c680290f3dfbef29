/*
 * Sums the samples of committed batches by task and minute, and their outcome counts by label. Adds the sums to the
 * store a few seconds later.
 *
 * An idle engine has nothing pending and writes nothing.
 */
#include "engine/executor/stats.h"

#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/executor/lanes.h"
#include "op/stats/totals.h"
#include "op/values/values.h"

#include <stdlib.h>

enum {
  WRITE_AFTER_MS = 5000,
  SUMS_PER_WRITE = 200,
  SUMS_MAX =
      2000, /* bounds the memory, and the rows that task names with an id in them can create */
  CHAINS = 512
};
#define OTHER_TASKS "(other)"

struct pending_sum {
  struct pending_sum *next, *next_in_chain;
  enum metric_label label; /* none, unless this is a row of totals */
  struct ff_str name;      /* the task, or the name that has that label */
  int64_t starts_at;
  struct stats_sum sum;
};

struct stats_table {
  struct arena arena;
  struct pending_sum *unwritten, *chains[CHAINS];
  uint32_t counts[METRIC_LABELS];
  uint64_t write_id;
};

struct pending_stats {
  pthread_mutex_t lock; /* guards `filling`; never held during a store call */
  struct stats_table *filling;
  pthread_mutex_t write_lock;  /* guards `writing`, and is held while it is written */
  struct stats_table *writing; /* stays set after a failed write, which is repeated unchanged */
  _Atomic uint64_t writes;     /* successful ones */
};

static void table_free(struct stats_table *table) {
  if (table) arena_fini(&table->arena);
  free(table);
}

static void init_stats(void *state) {
  struct pending_stats *p = state;
  pthread_mutex_init(&p->lock, NULL);
  pthread_mutex_init(&p->write_lock, NULL);
}

static void free_stats(void *state) {
  struct pending_stats *p = state;
  table_free(p->filling);
  table_free(p->writing);
  pthread_mutex_destroy(&p->lock);
  pthread_mutex_destroy(&p->write_lock);
}

const struct module pending_stats_module = {
    .state_size = sizeof(struct pending_stats), .init = init_stats, .fini = free_stats};

/* ---- collecting ---- */

static struct pending_sum *find_sum(struct stats_table *table, enum metric_label label,
                                    struct ff_str name, int64_t starts_at, bool is_overflow) {
  uint64_t hash = hash_mix64(hash_fnv1a64(name.ptr, name.len) + (uint64_t)starts_at);
  struct pending_sum **chain = &table->chains[hash % CHAINS];
  for (struct pending_sum *s = *chain; s; s = s->next_in_chain)
    if (s->label == label && s->starts_at == starts_at && text_equal(s->name, name)) return s;
  if (table->counts[label] >= SUMS_MAX && !is_overflow) return NULL;
  struct pending_sum *s = ARENA_NEW(&table->arena, struct pending_sum);
  s->label = label;
  s->name = name.ptr ? arena_text(&table->arena, name) : name;
  s->starts_at = starts_at;
  s->next_in_chain = *chain;
  s->next = table->unwritten;
  table->unwritten = *chain = s;
  table->counts[label]++;
  return s;
}

static void collect_samples(struct stats_table *table, const struct stats_sample *samples,
                            uint32_t count) {
  struct pending_sum *s = NULL;
  for (const struct stats_sample *sample = samples; sample < samples + count; sample++) {
    int64_t starts_at = stats_interval_start(sample->clock, 1);
    if (!s || s->starts_at != starts_at || !text_equal(s->name, sample->task))
      s = find_sum(table, METRIC_LABEL_none, sample->task, starts_at, false);
    if (!s) s = find_sum(table, METRIC_LABEL_none, TEXT_LIT(OTHER_TASKS), starts_at, true);
    stats_sum_add_sample(&s->sum, sample);
  }
}

/* Returns whether a run has lost its worker. */
static bool collect_totals(struct stats_table *table, const struct overlay_count *counts,
                           const struct overlay_count *end) {
  struct pending_sum *latest[METRIC_LABELS] = {0};
  bool has_lost_worker = false;
  for (const struct overlay_count *c = counts; c < end; c++) {
    int position = metric_total_position(c->metric, c->word);
    if (position < 0) continue;
    enum metric_label label = metric_label_of(c->metric);
    struct pending_sum *s = latest[label];
    if (!s || !text_equal(s->name, c->name)) s = find_sum(table, label, c->name, 0, false);
    if (!s) s = find_sum(table, label, (struct ff_str){0}, 0, true);
    s->sum.durations.counts[position] += c->n;
    latest[label] = s;
    has_lost_worker |= c->metric == METRIC_work_worker_lost;
  }
  return has_lost_worker;
}

/* Engines add to the same rows, so engines that became busy together must not all write at the same moment. */
static int64_t next_write_at(struct engine *e) {
  bool jitters = e->store->traits.shared && !e->options.manual;
  int64_t jitter_ms = jitters ? (int64_t)(random_u64() % (WRITE_AFTER_MS / 2)) : 0;
  return store_now(e) + WRITE_AFTER_MS - jitter_ms;
}

void stats_collect(struct engine *e, const struct overlay *overlay) {
  struct pending_stats *p = modules_of(e)->pending_stats;
  uint32_t sample_count, count;
  const struct stats_sample *samples = overlay_samples(overlay, &sample_count);
  const struct overlay_count *counts = overlay_counts(overlay, &count);
  while (count && metric_total_position(counts->metric, counts->word) < 0) counts++, count--;
  if (!sample_count && !count) return;
  pthread_mutex_lock(&p->lock);
  bool first = !p->filling;
  if (first) {
    p->filling = heap_zalloc(sizeof *p->filling);
    arena_init(&p->filling->arena);
  }
  if (sample_count) collect_samples(p->filling, samples, sample_count);
  bool has_lost_worker = count && collect_totals(p->filling, counts, counts + count);
  pthread_mutex_unlock(&p->lock);
  /* The reclaimed run may kill this process next, so its count can't wait. */
  if (has_lost_worker) duty_due(e, &e->due->next_stats, store_now(e));
  else if (first) duty_due(e, &e->due->next_stats, next_write_at(e));
}

/* ---- writing ---- */

static bool write_page(struct engine *e, struct stats_table *table) {
  struct arena arena;
  arena_init(&arena);
  struct task_stats *rows = ARENA_ARRAY(&arena, struct task_stats, SUMS_PER_WRITE);
  if (!table->write_id) table->write_id = random_u64() >> 1 | 1;
  struct add_stats_args args = {sizeof args, rows, 0, table->write_id};
  struct pending_sum *s = table->unwritten;
  for (; s && args.count < SUMS_PER_WRITE; s = s->next) {
    struct task_stats *row = &rows[args.count++];
    row->minutes = s->label ? 0 : 1;
    row->task = s->label ? metric_format_labels(s->label, s->name, &arena) : s->name;
    row->starts_at = s->starts_at;
    stats_sum_to_row(&s->sum, row, &arena);
  }
  struct add_stats_result result;
  struct ff_error error;
  bool written = run_step(e, OP_add_stats, &args, &result, &error) == FF_OK;
  arena_fini(&arena);
  if (!written) {
    engine_log(e, FF_LOG_DEBUG, "cannot store statistics yet: %s", error.detail);
    return false;
  }
  table->unwritten = s;
  table->write_id = 0;
  modules_of(e)->pending_stats->writes++;
  return true;
}

/* write_lock is held. */
static bool finish_writing(struct engine *e) {
  struct pending_stats *p = modules_of(e)->pending_stats;
  while (p->writing && p->writing->unwritten)
    if (!write_page(e, p->writing)) return false;
  table_free(p->writing);
  p->writing = NULL;
  return true;
}

void stats_write(struct engine *e) {
  struct pending_stats *p = modules_of(e)->pending_stats;
  pthread_mutex_lock(&p->write_lock);
  atomic_store(&e->due->next_stats, INT64_MAX);
  if (finish_writing(e)) {
    pthread_mutex_lock(&p->lock);
    p->writing = p->filling;
    p->filling = NULL;
    pthread_mutex_unlock(&p->lock);
    (void)finish_writing(e);
  }
  if (p->writing) duty_due(e, &e->due->next_stats, next_write_at(e));
  pthread_mutex_unlock(&p->write_lock);
}

void stats_write_at_close(struct engine *e) {
  if (!modules_of(e)->pending_stats->writing && !lanes_are_doubted(e)) stats_write(e);
}

/* ---- reading ---- */

uint64_t stats_count_writes(const struct engine *e) {
  uint64_t writes = modules_of(e)->pending_stats->writes;
  for (uint32_t i = 0; view_member(e, i); i++) writes += stats_count_writes(view_member(e, i));
  return writes;
}

enum ff_rc read_stats_run(struct engine *e, const void *args, void *result,
                          struct ff_error *error) {
  const struct ff_read_stats_args *a = args;
  struct scan_stats_args scan = {sizeof scan, a->task, a->period, a->interval};
  struct scan_stats_result found = {0};
  struct arena arena;
  const struct caller *caller = caller_swap(NULL);
  stats_write(e); /* so that a caller finds what it has just done */
  for (uint32_t i = 0; view_member(e, i); i++) stats_write(view_member(e, i));
  caller_swap(caller);
  arena_init(&arena);
  enum ff_rc rc = read_step(e, OP_scan_stats, &scan, &found, &arena, error);
  if (rc == FF_OK)
    values_deep_copy(op_infos[OP_read_stats].result, &found.stats, result,
                     (struct ff_memory **)result);
  arena_fini(&arena);
  return rc;
}
