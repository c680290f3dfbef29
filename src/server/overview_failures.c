/*
 * Counts the failures of the last hour by cause, so that a large incident doesn't hide a small one.
 *
 * Each refresh reads the newest failures, and one further page of the older ones. Its cost therefore doesn't depend on
 * their number. Until a pass reaches the end, the previous pass supplies the larger counts.
 */
#include "flowfabric/flowfabric.h"
#include "server/overview.h"

#include <stdlib.h>

enum { HEAD_RUNS = 500, PAGE_RUNS = 1000, CAUSES_MAX = 1000 };
static const struct {
  uint8_t status;
  const char *filter;
} outcomes[] = {{FF_run_status_failed, "failed,not_dismissed"},
                {FF_run_status_timed_out, "timed_out,not_dismissed"}};

struct tally {
  struct arena arena;
  VEC(struct ff_run_group) groups;
  struct ff_str cursor; /* set while the pass is in progress */
  bool omits_causes;
};

/* A tally is NULL until it is needed. */
struct failure_counts {
  struct outcome_count {
    struct tally *pass, *previous, *shown;
  } outcomes[ARRAY_LEN(outcomes)];
};

static struct tally *new_tally(void) {
  struct tally *t = heap_zalloc(sizeof *t);
  arena_init(&t->arena);
  return t;
}

static void replace_tally(struct tally **slot, struct tally *next) {
  if (*slot) arena_fini(&(*slot)->arena);
  free(*slot);
  *slot = next;
}

/* Returns NULL if there are too many causes. The queue doesn't distinguish incidents. */
static struct ff_run_group *find_or_add(struct tally *t, const struct ff_run_group *like) {
  for (struct ff_run_group *g = t->groups.items; g < t->groups.items + t->groups.count; g++)
    if (text_equal(g->error_type, like->error_type) && text_equal(g->task, like->task)) return g;
  t->omits_causes |= t->groups.count == CAUSES_MAX;
  if (t->groups.count == CAUSES_MAX) return NULL;
  struct ff_run_group added = {.status = like->status,
                               .task = arena_text(&t->arena, like->task),
                               .error_type = arena_text(&t->arena, like->error_type)};
  VEC_PUSH(&t->arena, t->groups, added);
  return &t->groups.items[t->groups.count - 1];
}

static void note_latest(struct tally *t, struct ff_run_group *sum, const struct ff_run_group *g) {
  if (g->latest_at <= sum->latest_at) return;
  sum->latest_at = g->latest_at;
  sum->message = arena_text(&t->arena, g->message);
}

static void add_page(struct tally *t, const struct ff_count_runs_result *page) {
  for (size_t i = 0; i < page->groups.count; i++) {
    const struct ff_run_group *g = &page->groups.items[i];
    struct ff_run_group *sum = find_or_add(t, g);
    if (!sum) continue;
    sum->count += g->count;
    sum->children += g->children;
    note_latest(t, sum, g);
  }
  t->cursor = arena_text(&t->arena, page->next_cursor);
}

/* The tallies overlap, so each cause gets the larger count. */
static void merge_tally(struct tally *t, const struct tally *other) {
  for (uint32_t i = 0; other && i < other->groups.count; i++) {
    const struct ff_run_group *g = &other->groups.items[i];
    struct ff_run_group *sum = find_or_add(t, g);
    if (!sum) continue;
    if (g->count > sum->count) sum->count = g->count, sum->children = g->children;
    note_latest(t, sum, g);
  }
  t->omits_causes |= other && other->omits_causes;
}

static bool read_page(struct overview_parts *p, struct ff_count_runs_args args, struct tally *t) {
  struct ff_count_runs_result page;
  args.filter.cursor = t->cursor;
  args.filter.limit = t->cursor.len ? PAGE_RUNS : HEAD_RUNS;
  if (!parts_call(p, "count_runs", &args, &page)) return false;
  add_page(t, &page);
  ff_clear(&page);
  return true;
}

static int64_t newest_failure(const struct tally *t) {
  int64_t newest = 0;
  for (uint32_t i = 0; i < t->groups.count; i++)
    if (t->groups.items[i].latest_at > newest) newest = t->groups.items[i].latest_at;
  return newest;
}

/* Reads the next page after the head, whose cursor shows that there is one. */
static bool continue_pass(struct overview_parts *p, struct ff_count_runs_args args,
                          struct outcome_count *c, struct tally *head) {
  if (!c->pass) {
    c->pass = new_tally();
    merge_tally(c->pass, head);
    c->pass->cursor = arena_text(&c->pass->arena, head->cursor);
  }
  if (!read_page(p, args, c->pass)) return false;
  if (!c->pass->cursor.len) {
    replace_tally(&c->previous, c->pass);
    c->pass = NULL;
  }
  /* A failure that is newer than the previous pass can leave the head before a new pass starts. */
  bool is_partial = !c->previous || newest_failure(head) > newest_failure(c->previous);
  merge_tally(head, c->pass);
  merge_tally(head, c->previous);
  for (uint32_t i = 0; i < head->groups.count; i++) head->groups.items[i].more = is_partial;
  head->omits_causes |= is_partial;
  return true;
}

bool failures_read(struct overview_parts *p, int64_t since_ms) {
  if (!p->failures) p->failures = heap_zalloc(sizeof *p->failures);
  for (size_t i = 0; i < ARRAY_LEN(outcomes); i++) {
    struct outcome_count *c = &p->failures->outcomes[i];
    struct ff_count_runs_args args = FF_ARGS(count_runs);
    struct tally *head = new_tally();
    args.filter.status = ff_text(outcomes[i].filter);
    args.filter.ended_from = since_ms;
    if (!read_page(p, args, head) || (head->cursor.len && !continue_pass(p, args, c, head))) {
      replace_tally(&head, NULL);
      return false;
    }
    if (!head->cursor.len) {
      replace_tally(&c->pass, NULL);
      replace_tally(&c->previous, NULL);
    }
    replace_tally(&c->shown, head);
  }
  return true;
}

struct ff_run_groups failures_of(const struct failure_counts *all, uint8_t status, bool *more) {
  const struct tally *t = all->outcomes[status != outcomes[0].status].shown;
  *more |= t->omits_causes;
  return (struct ff_run_groups){t->groups.items, t->groups.count};
}

void failures_free(struct failure_counts *all) {
  for (size_t i = 0; all && i < ARRAY_LEN(outcomes); i++) {
    replace_tally(&all->outcomes[i].pass, NULL);
    replace_tally(&all->outcomes[i].previous, NULL);
    replace_tally(&all->outcomes[i].shown, NULL);
  }
  free(all);
}
