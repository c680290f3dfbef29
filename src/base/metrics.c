/*
 * The registry of metrics (metrics.h).
 *
 * Every metric has its cells from the start, one for each name and word, in static memory: adding is
 * one atomic addition. A name keeps the place it was given. Counts are read without stopping anybody,
 * so that those of one answer may be some calls apart.
 */
#include "base/metrics.h"

#include "base/thread.h"

#include <stdlib.h>

/* ---- names ---- */

/* Places of a table: some more than names, so that looking for one ends soon. */
enum { PLACES = METRIC_NAMES - 1, OTHER = PLACES };

struct name {
  uint64_t hash;
  struct ff_str text;
};
struct names {
  const char *labels[3];
  uint32_t max;
  _Atomic uint32_t count;
  _Atomic(const struct name *) places[PLACES];
};
static struct names tables[METRIC_LABELS] = {
    [METRIC_LABEL_lane] = {{"lane"}, METRIC_LANES_MAX},
    [METRIC_LABEL_dimension] = {{"dimension"}, 50},
    [METRIC_LABEL_scanner] = {{"scanner"}, 30},
    [METRIC_LABEL_kind] = {{"kind"}, 30},
    [METRIC_LABEL_work] = {{"namespace", "kind", "lane"}, 100},
    [METRIC_LABEL_schedule] = {{"schedule"}, 100},
    [METRIC_LABEL_limit] = {{"limit"}, 100},
    [METRIC_LABEL_shard] = {{"shard"}, 17}};

static const struct name *name_new(uint64_t hash, struct ff_str text) {
  struct name *n = heap_alloc(sizeof *n + text.len);
  if (text.len) memcpy(n + 1, text.ptr, text.len);
  *n = (struct name){hash, text_of((const char *)(n + 1), text.len)};
  return n;
}

static unsigned find(struct names *t, struct ff_str text, bool add) {
  uint64_t hash = hash_fnv1a64(text.ptr, text.len);
  for (unsigned i = 0, at = (unsigned)(hash_mix64(hash) % PLACES); i < PLACES;
       i++, at = (at + 1) % PLACES) {
    const struct name *there = atomic_load_explicit(&t->places[at], memory_order_acquire);
    if (!there) {
      if (!add) return OTHER;
      if (atomic_fetch_add(&t->count, 1) >= t->max) {
        t->count--;
        return OTHER;
      }
      const struct name *mine = name_new(hash, text);
      if (atomic_compare_exchange_strong(&t->places[at], &there, mine)) return at;
      t->count--;
      free((void *)(uintptr_t)mine);
    }
    if (there->hash == hash && text_equal(there->text, text)) return at;
  }
  return OTHER;
}

/* As a rule it is the name that this thread asked for last. */
static unsigned look_up(enum metric_label label, struct ff_str text, bool add) {
  static _Thread_local unsigned last[METRIC_LABELS];
  struct names *t = &tables[label];
  const struct name *there = atomic_load_explicit(&t->places[last[label]], memory_order_acquire);
  if (there && text_equal(there->text, text)) return last[label];
  unsigned at = find(t, text, add);
  if (at != OTHER) last[label] = at;
  return at;
}

unsigned metric_name(enum metric_label label, struct ff_str text) {
  return look_up(label, text, true);
}

unsigned metric_name_known(enum metric_label label, struct ff_str text) {
  return look_up(label, text, false);
}

struct ff_str metric_name_text(enum metric_label label, unsigned name) {
  struct names *t = &tables[label];
  const struct name *there =
      name < PLACES ? atomic_load_explicit(&t->places[name], memory_order_acquire) : NULL;
  return there ? there->text : (struct ff_str){0};
}

/* With a NUL between them, which none of them has. */
struct ff_str metric_work(struct arena *arena, struct ff_str namespace_, struct ff_str kind,
                          struct ff_str lane) {
  const struct ff_str parts[] = {namespace_, kind, lane};
  size_t len = namespace_.len + kind.len + lane.len + 2;
  char *text = arena_zalloc(arena, len), *at = text;
  for (size_t i = 0; i < ARRAY_LEN(parts); at += parts[i++].len + 1)
    if (parts[i].len) memcpy(at, parts[i].ptr, parts[i].len);
  return text_of(text, len);
}

/* ---- cells ---- */

enum kind { COUNTER, GAUGE, SPAN, TIMES, WORK, TOTAL };

#define ROWS_none 1
#define ROWS_lane METRIC_NAMES
#define ROWS_dimension METRIC_NAMES
#define ROWS_scanner METRIC_NAMES
#define ROWS_kind METRIC_NAMES
#define ROWS_work METRIC_NAMES
#define ROWS_schedule METRIC_NAMES
#define ROWS_limit METRIC_NAMES
#define ROWS_shard METRIC_NAMES
#define COLUMNS(list) (METRIC_##list##_WORDS ? METRIC_##list##_WORDS : 1)
#define CELL_COUNTER _Atomic uint64_t
#define CELL_TOTAL _Atomic uint64_t /* stays 0 */
#define CELL_GAUGE _Atomic uint64_t
#define CELL_SPAN _Atomic uint64_t
#define CELL_TIMES struct metric_times
#define CELL_WORK struct metric_times
#define CELLS(id, kind, name, names, list, help) \
  static CELL_##kind cells_##id[ROWS_##names * COLUMNS(list)];
METRIC_TABLE(CELLS)

#define TEXT(list, word) #word,
#define TEXTS(list, label) \
  static const char *const words_##list[] = {METRIC_WORDS_##list(TEXT) NULL};
METRIC_LISTS(TEXTS)
#define LABEL(list, label) static const char label_##list[] = label;
METRIC_LISTS(LABEL)

static const struct info {
  enum kind kind;
  enum metric_label names;
  unsigned columns;
  const char *name, *label, *help;
  const char *const *words;
  void *cells;
} infos[METRICS] = {
#define INFO(id, kind, name, names, list, help)                                                \
  {kind, METRIC_LABEL_##names, COLUMNS(list), name, label_##list, help, words_##list, cells_##id},
    METRIC_TABLE(INFO)};

static bool is_times(const struct info *m) { return m->kind == TIMES || m->kind == WORK; }

static _Atomic uint64_t *number_at(const struct info *m, unsigned name, unsigned word) {
  return (_Atomic uint64_t *)m->cells + name * m->columns + word;
}

static struct metric_times *times_at(const struct info *m, unsigned name, unsigned word) {
  return (struct metric_times *)m->cells + name * m->columns + word;
}

void metric_add(enum metric metric, unsigned name, unsigned word, uint64_t n) {
  const struct info *m = &infos[metric];
  if (is_times(m)) metric_times_add(times_at(m, name, word), n);
  else atomic_fetch_add_explicit(number_at(m, name, word), n, memory_order_relaxed);
}

unsigned metric_name_of(enum metric metric, struct ff_str text) {
  enum metric_label names = infos[metric].names;
  return names ? metric_name(names, text) : 0;
}

void metric_add_to(enum metric metric, struct ff_str name, unsigned word, uint64_t n) {
  metric_add(metric, metric_name_of(metric, name), word, n);
}

/* Gauges that have been set. Before that nobody knows: a zero would say that nothing waits while a large store is
 * still being counted after a start, and who scales workers by it would stop them. */
static _Atomic bool known[METRICS];

void metric_set_part(enum metric metric, unsigned name, unsigned word, uint64_t value) {
  atomic_store_explicit(number_at(&infos[metric], name, word), value, memory_order_relaxed);
}

void metric_set(enum metric metric, unsigned name, unsigned word, uint64_t value) {
  atomic_store_explicit(&known[metric], true, memory_order_relaxed);
  metric_set_part(metric, name, word, value);
}

uint64_t metric_get(enum metric metric, unsigned name, unsigned word) {
  const struct info *m = &infos[metric];
  return is_times(m) ? metric_times_count(times_at(m, name, word)) : *number_at(m, name, word);
}

uint64_t metric_take_most_us(enum metric metric, unsigned name) {
  return atomic_exchange(&times_at(&infos[metric], name, 0)->most_us, 0);
}

/* ---- histograms ---- */

static const struct {
  uint64_t us;
  const char *text;
} bounds[METRIC_BOUNDS] = {
    {1000, "0.001"},     {2500, "0.0025"},   {5000, "0.005"},      {10000, "0.01"},
    {25000, "0.025"},    {50000, "0.05"},    {100000, "0.1"},      {250000, "0.25"},
    {500000, "0.5"},     {1000000, "1"},     {2500000, "2.5"},     {5000000, "5"},
    {10000000, "10"},    {30000000, "30"},   {60000000, "60"},     {300000000, "300"},
    {900000000, "900"},  {3600000000, "3600"}, {21600000000, "21600"}, {86400000000, "86400"}};
/* Which of them are shown: of calls those up to a minute, of work those from 5 ms. */
enum { CALL_BOUNDS = 15, WORK_FROM = 2 };

void metric_times_add(struct metric_times *t, uint64_t us) {
  unsigned i = 0;
  while (i < METRIC_BOUNDS && us > bounds[i].us) i++;
  atomic_fetch_add_explicit(&t->buckets[i], 1, memory_order_relaxed);
  atomic_fetch_add_explicit(&t->sum_us, us, memory_order_relaxed);
  uint64_t most = atomic_load_explicit(&t->most_us, memory_order_relaxed);
  while (us > most && !atomic_compare_exchange_weak(&t->most_us, &most, us)) continue;
}

uint64_t metric_times_count(const struct metric_times *t) {
  uint64_t count = 0;
  for (unsigned i = 0; i <= METRIC_BOUNDS; i++) count += t->buckets[i];
  return count;
}

static void render_times(const struct metric_times *t, const char *name, struct ff_str labels,
                         unsigned from, unsigned to, struct buffer *out) {
  uint64_t count = 0, sum_us = t->sum_us;
  struct ff_str open = labels.len ? TEXT_LIT("{") : TEXT_LIT("");
  struct ff_str close = labels.len ? TEXT_LIT("}") : TEXT_LIT("");
  for (unsigned i = 0; i <= METRIC_BOUNDS; i++) {
    count += t->buckets[i];
    if (i < from || (i >= to && i < METRIC_BOUNDS)) continue;
    buffer_printf(out, "%s_bucket{" TEXT_FMT "%sle=\"%s\"} %llu\n", name, TEXT_ARG(labels),
                  labels.len ? "," : "", i < METRIC_BOUNDS ? bounds[i].text : "+Inf",
                  (unsigned long long)count);
  }
  buffer_printf(out, "%s_sum" TEXT_FMT TEXT_FMT TEXT_FMT " %llu.%06u\n", name, TEXT_ARG(open),
                TEXT_ARG(labels), TEXT_ARG(close), (unsigned long long)(sum_us / 1000000),
                (unsigned)(sum_us % 1000000));
  buffer_printf(out, "%s_count" TEXT_FMT TEXT_FMT TEXT_FMT " %llu\n", name, TEXT_ARG(open),
                TEXT_ARG(labels), TEXT_ARG(close), (unsigned long long)count);
}

void metric_times_render(const struct metric_times *t, const char *name, struct ff_str labels,
                         struct buffer *out) {
  render_times(t, name, labels, 0, CALL_BOUNDS, out);
}

/* ---- showing ---- */

static void add_label(struct buffer *labels, const char *label, struct ff_str value) {
  if (buffer_text(labels).len) buffer_append_char(labels, ',');
  buffer_append_c(labels, label);
  buffer_append_c(labels, "=\"");
  for (size_t i = 0; i < value.len; i++) {
    char c = value.ptr[i];
    if (c == '\\' || c == '"') buffer_append_char(labels, '\\');
    if (c == '\n') buffer_append_c(labels, "\\n");
    else buffer_append_char(labels, c);
  }
  buffer_append_char(labels, '"');
}

/* A name of several labels has a part for each; `other` is said of all. */
static void add_names(struct buffer *labels, const struct names *t, struct ff_str text) {
  for (size_t i = 0; i < ARRAY_LEN(t->labels) && t->labels[i]; i++) {
    const char *end = t->labels[1] && text.len ? memchr(text.ptr, '\0', text.len) : NULL;
    struct ff_str part = end ? text_of(text.ptr, (size_t)(end - text.ptr)) : text;
    add_label(labels, t->labels[i], part);
    if (end) text = text_of(end + 1, text.len - part.len - 1);
  }
}

static void render_number(const struct info *m, uint64_t value, struct ff_str labels,
                          struct buffer *out) {
  buffer_append_c(out, m->name);
  if (labels.len) buffer_printf(out, "{" TEXT_FMT "}", TEXT_ARG(labels));
  if (m->kind == SPAN)
    buffer_printf(out, " %llu.%03u\n", (unsigned long long)(value / 1000),
                  (unsigned)(value % 1000));
  else buffer_printf(out, " %llu\n", (unsigned long long)value);
}

static void merge_times(struct metric_times *sum, const struct metric_times *t) {
  for (unsigned i = 0; i <= METRIC_BOUNDS; i++) sum->buckets[i] += t->buckets[i];
  sum->sum_us += t->sum_us;
}

/* One series for `name` and `also` together; they are equal for a single row. */
static void render_cell(const struct info *m, unsigned name, unsigned also, unsigned word,
                        struct ff_str labels, struct buffer *out) {
  if (is_times(m)) {
    struct metric_times sum = {0};
    merge_times(&sum, times_at(m, name, word));
    if (also != name) merge_times(&sum, times_at(m, also, word));
    render_times(&sum, m->name, labels, m->kind == WORK ? WORK_FROM : 0,
                 m->kind == WORK ? METRIC_BOUNDS : CALL_BOUNDS, out);
    return;
  }
  uint64_t value = *number_at(m, name, word), more = also != name ? *number_at(m, also, word) : 0;
  render_number(m, m->kind != SPAN ? value + more : value > more ? value : more, labels, out);
}

static void render_row(const struct info *m, unsigned name, unsigned also, struct ff_str text,
                       struct buffer *labels, struct buffer *out) {
  for (unsigned word = 0; word < m->columns; word++) {
    buffer_clear(labels);
    if (m->names) add_names(labels, &tables[m->names], text);
    if (m->words[0]) add_label(labels, m->label, ff_text(m->words[word]));
    render_cell(m, name, also, word, buffer_text(labels), out);
  }
}

/* Nothing was ever counted under that name. Of counters zeros are shown too: a rate wants to see the
 * first step. */
static bool is_blank(const struct info *m, unsigned name) {
  for (unsigned word = 0; word < m->columns; word++)
    if (is_times(m) ? metric_times_count(times_at(m, name, word)) : *number_at(m, name, word))
      return false;
  return true;
}

static struct ff_str overflow_name(const struct names *t) {
  return t->labels[1] ? TEXT_LIT("other\0other\0other") : TEXT_LIT("other");
}

/* A real name may be `other` too. Prometheus rejects duplicate series, so it shares that of the overflow. */
static void render_names(const struct info *m, struct buffer *labels, struct buffer *out) {
  struct names *t = &tables[m->names];
  struct ff_str other = overflow_name(t);
  unsigned namesake = OTHER;
  for (unsigned at = 0; at < PLACES; at++) {
    const struct name *n = atomic_load_explicit(&t->places[at], memory_order_acquire);
    if (!n || (is_times(m) && is_blank(m, at))) continue;
    if (text_equal(n->text, other)) namesake = at;
    else render_row(m, at, at, n->text, labels, out);
  }
  if (namesake != OTHER || !is_blank(m, OTHER)) render_row(m, OTHER, namesake, other, labels, out);
}

/* The text of the metrics whose series are all replaced at once. */
static pthread_mutex_t replaced_lock = PTHREAD_MUTEX_INITIALIZER;
static struct buffer replaced_texts[METRICS];

static void replace_series(enum metric metric, struct buffer text) {
  pthread_mutex_lock(&replaced_lock);
  struct buffer previous = replaced_texts[metric];
  replaced_texts[metric] = text;
  pthread_mutex_unlock(&replaced_lock);
  known[metric] = true;
  buffer_fini(&previous);
}

void metric_set_queue_runs(const struct metric_series *queues, size_t count) {
  const struct info *m = &infos[METRIC_queue_runs];
  struct buffer labels, text, paused;
  buffer_init(&labels);
  buffer_init(&text);
  buffer_init(&paused);
  for (size_t i = 0; i < count; i++) {
    buffer_clear(&labels);
    add_label(&labels, "queue", queues[i].name);
    render_number(&infos[METRIC_queue_paused_runs], queues[i].paused, buffer_text(&labels),
                  &paused);
    for (unsigned word = 0; word < m->columns; word++) {
      buffer_clear(&labels);
      add_label(&labels, "queue", queues[i].name);
      add_label(&labels, m->label, ff_text(m->words[word]));
      render_number(m, queues[i].values[word], buffer_text(&labels), &text);
    }
  }
  replace_series(METRIC_queue_paused_runs, paused);
  replace_series(METRIC_queue_runs, text);
  buffer_fini(&labels);
}

void metric_set_stuck_runs(const struct metric_stuck *series, size_t count) {
  struct buffer labels, text;
  buffer_init(&labels);
  buffer_init(&text);
  for (size_t i = 0; i < count; i++) {
    buffer_clear(&labels);
    add_label(&labels, "cause", series[i].cause);
    add_label(&labels, "task", series[i].task);
    add_label(&labels, "queue", series[i].queue);
    add_label(&labels, "needs", series[i].needs);
    render_number(&infos[METRIC_stuck_runs], series[i].runs, buffer_text(&labels), &text);
  }
  replace_series(METRIC_stuck_runs, text);
  buffer_fini(&labels);
}

int metric_total_position(enum metric metric, unsigned word) {
  switch (metric) {
#define POSITION(id, position) \
  case METRIC_##id: return (position) + (int)word;
    METRIC_TOTALS(POSITION)
#undef POSITION
    default: return -1;
  }
}

enum metric_label metric_label_of(enum metric metric) { return infos[metric].names; }

struct ff_str metric_format_labels(enum metric_label label, struct ff_str name,
                                   struct arena *arena) {
  struct buffer labels;
  buffer_init(&labels);
  add_names(&labels, &tables[label], name.ptr ? name : overflow_name(&tables[label]));
  struct ff_str text = arena_text(arena, buffer_text(&labels));
  buffer_fini(&labels);
  return text;
}

enum metric_label metric_parse_label(struct ff_str labels) {
  for (unsigned label = METRIC_LABEL_none + 1; label < METRIC_LABELS; label++)
    if (text_starts_with(labels, tables[label].labels[0])) return label;
  return METRIC_LABEL_none;
}

static void render_totals(enum metric metric, const struct metric_totals *row,
                          struct buffer *labels, struct buffer *out) {
  const struct info *m = &infos[metric];
  for (unsigned word = 0; word < m->columns; word++) {
    buffer_clear(labels);
    buffer_append_text(labels, row->labels);
    if (m->words[0]) add_label(labels, m->label, ff_text(m->words[word]));
    render_number(m, row->counts[metric_total_position(metric, word)], buffer_text(labels), out);
  }
}

void metric_set_totals(const struct metric_totals *rows, size_t count) {
  struct buffer labels, text;
  buffer_init(&labels);
  for (unsigned metric = 0; metric < METRICS; metric++) {
    if (infos[metric].kind != TOTAL) continue;
    buffer_init(&text);
    for (size_t i = 0; i < count; i++)
      if (metric_parse_label(rows[i].labels) == infos[metric].names)
        render_totals(metric, &rows[i], &labels, &text);
    replace_series(metric, text);
  }
  buffer_fini(&labels);
}

static void render_replaced(unsigned metric, struct buffer *out) {
  pthread_mutex_lock(&replaced_lock);
  buffer_append_text(out, buffer_text(&replaced_texts[metric]));
  pthread_mutex_unlock(&replaced_lock);
}

void metrics_render(struct buffer *out) {
  static const char *const types[] = {"counter",   "gauge",     "gauge",
                                      "histogram", "histogram", "counter"};
  struct buffer labels;
  buffer_init(&labels);
  for (unsigned i = 0; i < METRICS; i++) {
    const struct info *m = &infos[i];
    buffer_printf(out, "# HELP %s %s\n# TYPE %s %s\n", m->name, m->help, m->name, types[m->kind]);
    if ((m->kind == GAUGE || m->kind == SPAN) && !known[i]) continue;
    if (m->kind == TOTAL || i == METRIC_queue_runs || i == METRIC_queue_paused_runs ||
        i == METRIC_stuck_runs)
      render_replaced(i, out);
    else if (m->names) render_names(m, &labels, out);
    else render_row(m, 0, 0, (struct ff_str){0}, &labels, out);
  }
  buffer_fini(&labels);
}
