/*
 * The overview's store reads. Each reads a bounded number of index entries, however many runs there are.
 *
 * Data that rarely changes or takes longer to read is refreshed every RARELY_MS.
 */
#include "base/park.h"
#include "flowfabric/flowfabric.h"
#include "op/values/values.h"
#include "server/overview.h"
#include "wire/json_writer.h"
#include "wire/runs.h"

#include <stdlib.h>

enum {
  NEWEST = 20,
  APPROVALS = 20, /* listed; the rest are only counted */
  QUESTION_BYTES = 1024,
  LIMITS = 5, /* named limits that are blocking runs */
  PAGE = 1000,
  FAILED_PAGES = 20,   /* the newest by creation */
  RECENT_PAGES = 1,    /* the index of recent failures helps only if they fit in these */
  SUSPENDED_PAGES = 2, /* the oldest; some of them wait for approval */
  DEFINED = 1000       /* budgets, quotas, and kinds that failed */
};
#define RARELY_MS 5000
#define PAGE_REST_MS 1000 /* each full page of failures delays their next read by this much */
#define SPAN_MS 3600000

/* ---- calls ---- */

struct asking {
  struct park over;
  enum ff_rc rc;
  struct ff_error *error;
  void *result;
  size_t size;
};

static void answered(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  struct asking *a = user;
  a->rc = rc;
  if (rc == FF_OK) {
    memcpy(a->result, result, a->size);
    memset(result, 0, a->size); /* its memory is ours now */
  } else {
    *a->error = *error;
  }
  park_wake(&a->over, 1);
}

static bool call(struct overview_parts *p, const char *name, const void *args, void *result) {
  const struct ff_operation *op = ff_operation_find(ff_text(name));
  struct asking a = {.error = &p->error, .result = result, .size = op->result->size};
  memset(result, 0, a.size);
  if (p->backend->call(p->backend->user, op, args, answered, &a, &p->error) != FF_OK) return false;
  (void)park_wait(&a.over, -1);
  return a.rc == FF_OK;
}

bool parts_call(struct overview_parts *p, const char *op, const void *args, void *result) {
  return call(p, op, args, result);
}

/* The start of the last hour by the store's clock, which wrote the times that it is compared with. */
static bool read_span_start(struct overview_parts *p, int64_t *since_ms) {
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result time;
  if (!call(p, "server_time_ms", &args, &time)) return false;
  *since_ms = time.now_ms > SPAN_MS ? time.now_ms - SPAN_MS : 1;
  ff_clear(&time);
  return true;
}

static void begin_item(struct buffer *out) { buffer_append_c(out, out->len ? ",{" : "{"); }

static void put_number(struct buffer *out, const char *name, uint64_t number) {
  buffer_printf(out, "%s\"%s\":%llu", out->ptr[out->len - 1] == '{' ? "" : ",", name,
                (unsigned long long)number);
}

/* Iterates over pages of executions. `page` is the latest, and must be freed with ff_clear. */
struct walk {
  struct ff_query_executions_args args;
  struct ff_query_executions_result page;
  int pages;
};

static bool walk_has_more(const struct walk *w) { return !w->pages || w->page.next_cursor.len; }

static bool walk_on(struct overview_parts *p, struct walk *w) {
  struct ff_query_executions_result before = w->page;
  w->args.cursor = before.next_cursor;
  w->args.limit = PAGE;
  w->pages++;
  bool fine = call(p, "query_executions", &w->args, &w->page);
  ff_clear(&before);
  return fine;
}

/* ---- the newest executions ---- */

static bool read_newest(struct overview_parts *p) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  args.newest_first = true;
  args.limit = NEWEST;
  if (!call(p, "query_executions", &args, &page)) return false;
  const struct ff_struct *result = ff_operation_find(TEXT_LIT("query_executions"))->result;
  const struct ff_field *items = values_field(result, TEXT_LIT("executions"));
  wire_hide_credentials(result, &page);
  buffer_clear(&p->newest);
  for (size_t i = 0; i < page.executions.count; i++) {
    if (i) buffer_append_char(&p->newest, ',');
    values_json(items->fields, &page.executions.items[i], &p->newest);
  }
  ff_clear(&page);
  return true;
}

/* ---- failures ---- */

struct failures {
  struct ff_str kind, last_error;
  uint8_t state;
  int64_t last_at;
  uint32_t count;
};

struct failed_kinds {
  struct arena arena;
  struct failures items[DEFINED];
  size_t count;
  bool more; /* some did not fit */
};

static void add_failure(struct failed_kinds *all, const struct ff_execution *x) {
  struct failures *f = all->items, *end = f + all->count;
  while (f < end && !(f->state == x->public_state && text_equal(f->kind, x->execution_kind))) f++;
  if (f == end && all->count == DEFINED) {
    all->more = true;
    return;
  }
  if (f == end)
    all->items[all->count++] = (struct failures){.kind = arena_text(&all->arena, x->execution_kind),
                                                 .state = x->public_state};
  f->count++;
  if (x->completed_at <= f->last_at) return; /* the newest come first */
  f->last_at = x->completed_at;
  f->last_error =
      arena_text(&all->arena, x->failure_reason.len ? x->failure_reason : x->failure_category);
}

static int by_count(const void *a, const void *b) {
  const struct failures *x = a, *y = b;
  return (x->count < y->count) - (x->count > y->count);
}

static void put_failures(struct buffer *out, struct failed_kinds *all) {
  qsort(all->items, all->count, sizeof *all->items, by_count);
  buffer_clear(out);
  for (const struct failures *f = all->items; f < all->items + all->count; f++) {
    begin_item(out);
    buffer_append_c(out, "\"kind\":");
    json_write_text(out, f->kind);
    write_text(out, "state", ff_text(ff_word(FF_WORD_public_state, f->state)));
    put_number(out, "count", f->count);
    write_text(out, "last_error", f->last_error);
    put_number(out, "at", (uint64_t)f->last_at);
    buffer_append_char(out, '}');
  }
}

static bool read_failed(struct overview_parts *p, int64_t now_ms) {
  struct walk w = {.args = FF_ARGS(query_executions)};
  bool fine = true;
  int64_t since_ms;
  if (now_ms < p->failed_at) return true;
  if (!read_span_start(p, &since_ms)) return false;
  struct failed_kinds *all = heap_zalloc(sizeof *all);
  arena_init(&all->arena);
  w.args.public_state = TEXT_LIT("failed,expired");
  w.args.status = TEXT_LIT("not_dismissed");
  w.args.newest_first = true;
  while (fine && walk_has_more(&w) && w.pages < FAILED_PAGES) {
    w.args.ended_from = w.pages < RECENT_PAGES ? since_ms : 0;
    fine = walk_on(p, &w);
    for (size_t i = 0; i < w.page.executions.count; i++)
      if (w.page.executions.items[i].completed_at >= since_ms)
        add_failure(all, &w.page.executions.items[i]);
  }
  if (fine) {
    put_failures(&p->failed, all);
    p->more_failed = all->more || walk_has_more(&w);
    int64_t rest_ms = (int64_t)(w.pages - 1) * PAGE_REST_MS;
    p->failed_at = now_ms + (rest_ms > RARELY_MS ? rest_ms : RARELY_MS);
  }
  ff_clear(&w.page);
  arena_fini(&all->arena);
  free(all);
  return fine;
}

/* ---- pending approvals ---- */

static void put_approval(struct buffer *out, struct ff_str id, struct ff_str kind,
                         struct ff_str name, struct ff_str question, int64_t since) {
  begin_item(out);
  write_text(out, "id", id);
  write_text(out, "kind", kind);
  write_text(out, "name", name);
  write_text(out, "question", question);
  put_number(out, "since", (uint64_t)since);
  buffer_append_char(out, '}');
}

/* The question of a flow file's step is its input. */
static bool put_suspended(struct overview_parts *p, const struct ff_execution *x) {
  struct ff_read_execution_context_args args = FF_ARGS(read_execution_context);
  struct ff_read_execution_context_result found;
  args.execution_id = ff_text(x->execution_id.text);
  if (!call(p, "read_execution_context", &args, &found))
    return p->error.code == FF_CODE_invalid_input; /* already deleted */
  struct ff_str question = {found.input_payload.ptr, found.input_payload.len};
  bool told = run_is_plain(found.payload_encoding) && question.len <= QUESTION_BYTES &&
              text_is_utf8(question);
  put_approval(&p->approvals, args.execution_id, x->execution_kind, TEXT_LIT("approval"),
               told ? question : x->blocking_detail, x->last_transition_at);
  ff_clear(&found);
  return true;
}

static bool read_suspended(struct overview_parts *p) {
  struct walk w = {.args = FF_ARGS(query_executions)};
  uint32_t count = 0;
  bool fine = true;
  w.args.public_state = TEXT_LIT("suspended");
  while (fine && walk_has_more(&w) && w.pages < SUSPENDED_PAGES) {
    fine = walk_on(p, &w);
    for (size_t i = 0; fine && i < w.page.executions.count; i++) {
      const struct ff_execution *x = &w.page.executions.items[i];
      if (x->blocking_reason != FF_blocking_reason_waiting_for_approval) continue;
      if (count++ < APPROVALS) fine = put_suspended(p, x);
    }
  }
  p->approvals_count += count;
  p->more_approvals |= walk_has_more(&w);
  ff_clear(&w.page);
  return fine;
}

static bool read_approvals(struct overview_parts *p) {
  struct ff_list_waits_args args = FF_ARGS(list_waits);
  struct ff_list_waits_result page;
  args.questions = true;
  args.limit = PAGE;
  if (!call(p, "list_waits", &args, &page)) return false;
  buffer_clear(&p->approvals);
  p->approvals_count = (uint32_t)page.waits.count;
  p->more_approvals = page.more;
  for (size_t i = 0; i < page.waits.count && i < APPROVALS; i++) {
    const struct ff_wait *w = &page.waits.items[i];
    put_approval(&p->approvals, ff_text(w->execution_id.text), w->execution_kind, w->step.name,
                 w->step.question, w->asked_at);
  }
  ff_clear(&page);
  return read_suspended(p);
}

/* ---- full limits, budgets and quotas ---- */

static void put_full(struct buffer *out, const char *kind, struct ff_str name, uint64_t used,
                     uint64_t limit) {
  begin_item(out);
  write_text(out, "kind", ff_text(kind));
  write_text(out, "name", name);
  put_number(out, "used", used);
  put_number(out, "limit", limit);
}

static uint64_t used_of(const struct ff_budget_entry *b, struct ff_str dimension) {
  for (size_t i = 0; i < b->usage.count; i++)
    if (text_equal(b->usage.items[i].dimension, dimension)) return b->usage.items[i].amount;
  return 0;
}

/* The scope is how users recognize a budget. */
static void put_scope(struct buffer *out, const struct ff_budget_entry *b) {
  char scope[2 * 256 + 2];
  snprintf(scope, sizeof scope, TEXT_FMT "%s" TEXT_FMT, TEXT_ARG(b->scope_type),
           b->scope_type.len && b->scope_id.len ? " " : "", TEXT_ARG(b->scope_id));
  write_text(out, "scope", ff_text(scope));
}

static void put_budget(struct buffer *out, const struct ff_budget_entry *b) {
  for (size_t i = 0; i < b->limits.count; i++) {
    const struct ff_budget_limit *l = &b->limits.items[i];
    uint64_t used = used_of(b, l->dimension);
    if (!l->hard_limit || used < l->hard_limit) continue;
    put_full(out, "budget", ff_text(b->budget_id.text), used, l->hard_limit);
    write_text(out, "dimension", l->dimension);
    put_scope(out, b);
    buffer_append_char(out, '}');
  }
}

static void put_limit(struct buffer *out, const struct ff_limit *l, struct ff_str label) {
  bool running = l->max_running && l->running >= l->max_running;
  bool open = !running && l->max_open && l->open >= l->max_open;
  if (running) put_full(out, "limit", l->limit, l->running, l->max_running);
  else put_full(out, "limit", l->limit, open ? l->open : 0, open ? l->max_open : 0);
  write_text(out, "label", label);
  write_text(out, "dimension", ff_text(running ? "running" : open ? "open" : "starts"));
  write_text(out, "per", running || open ? (struct ff_str){NULL, 0} : l->per);
  if (l->room_at) put_number(out, "room_at", (uint64_t)l->room_at);
  buffer_append_char(out, '}');
}

/* A full limit is reported only if it is blocking runs. At most LIMITS are listed, and each has an incident. */
static bool read_limits(struct overview_parts *p) {
  struct ff_list_limits_args args =
      *FF_WITH(list_limits, .limit = PAGE, .only = TEXT_LIT("waiting"));
  struct arena *arena = &p->labels_arena;
  size_t listed = 0;
  arena_reset(arena);
  memset(&p->labels, 0, sizeof p->labels);
  do {
    struct ff_list_limits_result page;
    if (!call(p, "list_limits", &args, &page)) return false;
    for (size_t i = 0; i < page.limits.count; i++) {
      const struct ff_limit *l = &page.limits.items[i];
      struct ff_str label = i < page.labels.count ? page.labels.items[i] : (struct ff_str){0};
      if (label.len) {
        struct ff_pair entry = {arena_text(arena, l->limit), arena_text(arena, label)};
        VEC_PUSH(arena, p->labels, entry);
      }
      if (l->defined && l->limit.ptr[l->limit.len - 1] != '*' && listed++ < LIMITS)
        put_limit(&p->full, l, label);
    }
    args.cursor = arena_text(arena, page.next_cursor);
    ff_clear(&page);
  } while (args.cursor.len && listed < LIMITS);
  return true;
}

/* A quota is full because of its concurrency cap, or else its rate. room_at is 0 if the rate is not exhausted. */
static void put_quota(struct buffer *out, const struct ff_quota_entry *q, int64_t room_at) {
  uint64_t cap = q->active_concurrency_cap, rate = q->max_requests_per_window;
  bool running = cap && q->active_concurrency >= cap;
  if (!running && !room_at) return;
  put_full(out, "quota", ff_text(q->quota_policy_id.text), running ? q->active_concurrency : rate,
           running ? cap : rate);
  write_text(out, "dimension", ff_text(running ? "running" : "starts"));
  if (!running) put_number(out, "room_at", (uint64_t)room_at);
  buffer_append_char(out, '}');
}

static bool read_full(struct overview_parts *p) {
  struct ff_list_budgets_args budgets_args = FF_ARGS(list_budgets);
  struct ff_list_budgets_result budgets;
  struct ff_list_quota_policies_args quotas_args = FF_ARGS(list_quota_policies);
  struct ff_list_quota_policies_result quotas;
  budgets_args.limit = quotas_args.limit = DEFINED;
  if (!call(p, "list_budgets", &budgets_args, &budgets)) return false;
  buffer_clear(&p->full);
  for (size_t i = 0; i < budgets.budgets.count; i++)
    if (budgets.budgets.items[i].exhausted) put_budget(&p->full, &budgets.budgets.items[i]);
  p->more_budgets = budgets.next_cursor.len > 0;
  ff_clear(&budgets);
  if (!call(p, "list_quota_policies", &quotas_args, &quotas)) return false;
  for (size_t i = 0, k = 0; i < quotas.quota_policies.count; i++) { /* both have the same order */
    const struct ff_quota_entry *q = &quotas.quota_policies.items[i];
    const struct ff_full_windows *w = &quotas.full_windows;
    bool full = k < w->count && !strcmp(w->items[k].quota_policy_id.text, q->quota_policy_id.text);
    put_quota(&p->full, q, full ? w->items[k++].room_at : 0);
  }
  p->more_budgets |= quotas.next_cursor.len > 0;
  ff_clear(&quotas);
  return read_limits(p);
}

/* ---- schedules that skipped a run ---- */

/* A schedule's latest skip, which is reread when its skip count grows. */
struct skipped_schedule {
  uint64_t key, count;
  int64_t at;
  char reason[16];
};

static bool read_latest_skip(struct overview_parts *p, const struct ff_schedule *s,
                             struct skipped_schedule *out) {
  struct ff_get_schedule_args args = FF_ARGS(get_schedule);
  struct ff_get_schedule_result found;
  args.namespace_ = s->namespace_;
  args.name = s->name;
  if (!call(p, "get_schedule", &args, &found)) return p->error.code == FF_CODE_schedule_not_found;
  for (size_t i = 0; i < found.skips.count && !out->at; i++) {
    const struct ff_schedule_skip *skip = &found.skips.items[i];
    if (text_equal_c(skip->reason, "paused")) continue; /* intentional */
    out->at = skip->at;
    snprintf(out->reason, sizeof out->reason, TEXT_FMT, TEXT_ARG(skip->reason));
  }
  ff_clear(&found);
  return true;
}

static const struct skipped_schedule *known_skip(const struct overview_parts *p, uint64_t key,
                                                 uint64_t count) {
  for (size_t i = 0; i < p->skipped_count; i++)
    if (p->skipped[i].key == key && p->skipped[i].count == count) return &p->skipped[i];
  return NULL;
}

static void put_schedule(struct buffer *out, const struct ff_schedule *s,
                         const struct skipped_schedule *skip) {
  begin_item(out);
  write_text(out, "name", s->name);
  write_text(out, "namespace", s->namespace_);
  write_text(out, "reason", ff_text(skip->reason));
  put_number(out, "at", (uint64_t)skip->at);
  buffer_append_char(out, '}');
}

struct skip_list {
  struct skipped_schedule *items;
  size_t count;
};

static bool add_skips(struct overview_parts *p, struct ff_schedules page, int64_t since_ms,
                      struct skip_list *all) {
  all->items = heap_realloc(all->items, (all->count + page.count + 1) * sizeof *all->items);
  for (const struct ff_schedule *s = page.items; s < page.items + page.count; s++) {
    uint64_t skips = s->missed_count + s->overlap_count + s->refused_count;
    uint64_t key = hash_mix64(hash_fnv1a64(s->namespace_.ptr, s->namespace_.len)) ^
                   hash_fnv1a64(s->name.ptr, s->name.len);
    if (!skips) continue;
    const struct skipped_schedule *known = known_skip(p, key, skips);
    struct skipped_schedule *skip = &all->items[all->count++];
    *skip = known ? *known : (struct skipped_schedule){.key = key, .count = skips};
    if (!known && !read_latest_skip(p, s, skip)) return false;
    if (skip->at >= since_ms) put_schedule(&p->schedules, s, skip);
  }
  return true;
}

static bool read_schedules(struct overview_parts *p) {
  struct ff_list_schedules_args args =
      *FF_WITH(list_schedules, .limit = PAGE, .omit = TEXT_LIT("dynamic"));
  struct ff_list_schedules_result page = {0};
  struct skip_list all = {0};
  int64_t since_ms;
  bool fine;
  if (!read_span_start(p, &since_ms)) return false;
  buffer_clear(&p->schedules);
  do {
    struct ff_list_schedules_result before = page;
    fine = call(p, "list_schedules", &args, &page) && add_skips(p, page.schedules, since_ms, &all);
    args.cursor = page.next_cursor;
    ff_clear(&before);
  } while (fine && args.cursor.len);
  free(p->skipped);
  p->skipped = all.items;
  p->skipped_count = fine ? all.count : 0;
  ff_clear(&page);
  return fine;
}

/* ---- the whole overview ---- */

/* Makes the engine refresh its gauges if they are stale. */
static bool refresh_counts(struct overview_parts *p) {
  struct ff_engine_stats_args args = FF_ARGS(engine_stats);
  struct ff_engine_stats_result stats;
  const struct caller *caller = caller_swap(NULL);
  args.overview_gauges = true;
  bool fine = call(p, "engine_stats", &args, &stats);
  caller_swap(caller);
  ff_clear(&stats);
  return fine;
}

void parts_init(struct overview_parts *p, const struct backend *backend) {
  *p = (struct overview_parts){.backend = backend};
  arena_init(&p->labels_arena);
}

void parts_fini(struct overview_parts *p) {
  buffer_fini(&p->failed);
  buffer_fini(&p->approvals);
  buffer_fini(&p->full);
  buffer_fini(&p->schedules);
  buffer_fini(&p->newest);
  incidents_fini(p);
  arena_fini(&p->labels_arena);
  free(p->skipped);
}

bool parts_read(struct overview_parts *p, int64_t now_ms, bool with_failed) {
  if (with_failed && !read_failed(p, now_ms)) return false;
  if (!refresh_counts(p) || !read_newest(p) || !incidents_read(p, now_ms)) return false;
  if (p->known && now_ms < p->rare_at) return true;
  if (!read_approvals(p) || (!p->caller && !read_full(p)) || !read_schedules(p)) return false;
  p->rare_at = now_ms + RARELY_MS;
  p->known = true;
  return true;
}
