/*
 * What this process counts, in one registry that every layer can add to and /metrics shows.
 *
 * Adding takes no lock, formats nothing and allocates only for a name never seen before. The registry
 * belongs to the process: of several engines in it counters are the sum, gauges the latest. Modules
 * (base/module.h) have a copy of their own that nobody shows: they must not count.
 */
#ifndef BASE_METRICS_H
#define BASE_METRICS_H

#include "base/base.h"
#include "base/metrics.def"

#include <stdatomic.h>

#define METRIC_ID(id, ...) METRIC_##id,
enum metric { METRIC_TABLE(METRIC_ID) METRICS };
#undef METRIC_ID

/* METRIC_end_ok …: the words of closed labels. */
#define METRIC_WORD(list, word) METRIC_##list##_##word,
#define METRIC_LIST(list, label) \
  enum metric_##list { METRIC_WORDS_##list(METRIC_WORD) METRIC_##list##_WORDS };
METRIC_LISTS(METRIC_LIST)
#undef METRIC_LIST
#undef METRIC_WORD

/* The open labels. Whoever makes up names must not fill the memory of whoever counts them: each has
 * room for so many names, the others are counted together as `other`. */
enum metric_label {
  METRIC_LABEL_none,
  METRIC_LABEL_lane,      /* 100; only lanes that are registered */
  METRIC_LABEL_dimension, /* 50 */
  METRIC_LABEL_scanner,   /* 30 */
  METRIC_LABEL_kind,      /* 30; of errors */
  METRIC_LABEL_work,      /* 100; texts of metric_work */
  METRIC_LABEL_schedule,  /* 100 */
  METRIC_LABEL_limit,     /* 100; without its key */
  METRIC_LABEL_shard,     /* 17 */
  METRIC_LABELS
};
/* Names are below this; `other` is the last. */
#define METRIC_NAMES 129
#define METRIC_LANES_MAX 100
/* The name of that text, made when it is new. */
unsigned metric_name(enum metric_label, struct ff_str text);
/* The same, but what is not known already is `other`: for texts that anybody may send. */
unsigned metric_name_known(enum metric_label, struct ff_str text);
/* The text of a name, absent when nobody has it. */
struct ff_str metric_name_text(enum metric_label, unsigned name);

/* The name of work: its namespace, its kind and its lane, together. */
struct ff_str metric_work(struct arena *, struct ff_str namespace_, struct ff_str kind,
                          struct ff_str lane);

/* Of a counter n more, of TIMES one that took n us. name and word: 0 where the metric has no such
 * label. Any thread. */
void metric_add(enum metric, unsigned name, unsigned word, uint64_t n);
/* The name of that text among those of the metric, which may be new; 0 where it has none. */
unsigned metric_name_of(enum metric, struct ff_str text);
/* Both. */
void metric_add_to(enum metric, struct ff_str name, unsigned word, uint64_t n);
void metric_set(enum metric, unsigned name, unsigned word, uint64_t value);
/* The same of a value that is not whole yet: metric_get answers it, Prometheus does not get it. */
void metric_set_part(enum metric, unsigned name, unsigned word, uint64_t value);
/* What a counter or a gauge stands at; of TIMES how many there were. */
uint64_t metric_get(enum metric, unsigned name, unsigned word);
/* Of TIMES and WORK the longest since this was asked last. */
uint64_t metric_take_most_us(enum metric, unsigned name);

struct metric_series {
  struct ff_str name;
  uint64_t values[METRIC_demand_WORDS];
  uint64_t paused; /* also counted as waiting */
};
/* Replaces all series of ff_queue_runs and ff_queue_paused_runs. Names don't accumulate,
 * so their number needs no limit. */
void metric_set_queue_runs(const struct metric_series *queues, size_t count);

struct metric_stuck {
  struct ff_str cause, task, queue, needs;
  uint64_t runs;
};
/* Replaces all series of ff_stuck_runs. */
void metric_set_stuck_runs(const struct metric_stuck *series, size_t count);

/* ---- totals: counters that the engines add to the store, and that this registry only renders ---- */

enum { METRIC_TOTAL_COUNTS = 16 };
/* The position of that series in metric_totals.counts, or -1 if the metric is not a TOTAL. */
int metric_total_position(enum metric, unsigned word);
enum metric_label metric_label_of(enum metric);
/* Formats a name as Prometheus labels, such as lane="mail". An absent name is `other`. */
struct ff_str metric_format_labels(enum metric_label, struct ff_str name, struct arena *);
/* The kind of name that metric_format_labels was given. */
enum metric_label metric_parse_label(struct ff_str labels);

struct metric_totals {
  struct ff_str labels;
  uint64_t counts[METRIC_TOTAL_COUNTS];
};
/* Replaces all series of every TOTAL. */
void metric_set_totals(const struct metric_totals *rows, size_t count);

/* Everything, as Prometheus reads it. */
void metrics_render(struct buffer *out);

/* ---- histograms: of the registry and of whoever keeps some himself ---- */

#define METRIC_BOUNDS 20 /* 1 ms … 1 day */
struct metric_times {
  _Atomic uint64_t buckets[METRIC_BOUNDS + 1]; /* each counts its own; the last what took longer */
  _Atomic uint64_t sum_us, most_us;
};
void metric_times_add(struct metric_times *, uint64_t us);
uint64_t metric_times_count(const struct metric_times *);
/* Of calls, whose bounds end at a minute. labels: `a="b",c="d"` or "". */
void metric_times_render(const struct metric_times *, const char *name, struct ff_str labels,
                         struct buffer *out);

#endif
