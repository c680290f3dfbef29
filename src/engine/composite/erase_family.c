/*
 * Hides a run and its descendants in commits of bounded size.
 *
 * The descendants are found and checked without writing. The first commit then hides the root and as
 * many descendants as fit. If any are left, the root's `erasure` record says so until the last commit.
 * Children are hidden before their parents, so a search after a crash still reaches the remaining ones.
 *
 * A retry of a descendant writes its ancestors (op/retry/erasure_fence.h). So a retry before the first commit
 * makes the search start again, and a later retry is rejected.
 */
#include "engine/composite/erase_family.h"

#include "engine/common/clock.h"
#include "engine/executor/internal.h"
#include "op/execution/erasing.h"
#include "op/execution/status.h"
#include "op/tx/vec.h"

#include <stdlib.h>

enum { FIRST_PAGE = 16, LARGEST_PAGE = 1024, SEARCHES_MAX = 8, COMMIT_LATENCY_MS = 1000 };

/* ---- finding the descendants ---- */

struct family_search {
  struct exec_id root;
  struct arena arena;
  struct descendants relatives; /* the runs with the root's prefix that another run has started */
  struct descendants found;     /* children before their parents */
  int64_t began_at;
  uint32_t pages;
  bool has_just_finished; /* some descendant has */
};

static void add_relative(struct family_search *s, const struct execution *x) {
  struct descendant run = {.id = x->id,
                           .starter = run_parent(x),
                           .created_at = x->created_at,
                           .replay_count = x->replay_count,
                           .is_unfinished = x->lifecycle_phase != FF_lifecycle_phase_terminal,
                           .has_just_finished = x->completed_at > s->began_at - COMMIT_LATENCY_MS,
                           .is_in_flow = !uuid_is_nil(x->flow_id),
                           .is_erased = x->erasing == HIDDEN_BY_ERASURE};
  if (!uuid_is_nil(run.starter) && !uuid_equal(x->id, s->root.uuid))
    VEC_PUSH(&s->arena, s->relatives, run);
}

/* Steps would name only the children since the last retry or continue-as-new. */
static enum ff_rc load_relatives(struct engine *e, struct family_search *s,
                                 struct ff_error *error) {
  struct execution from = {.partition = s->root.partition};
  struct arena page;
  enum ff_rc rc = FF_OK;
  uint32_t limit = FIRST_PAGE;
  memcpy(from.id.b, s->root.uuid.b, FAMILY_PREFIX_BYTES);
  arena_init(&page);
  for (bool more = true; more; s->pages++) {
    struct record_scan scan = {
        .index = INDEX_execution_by_id, .from = &from, .after = true, .limit = limit};
    arena_reset(&page);
    rc = erasure_fetch(e, &scan, 1, &page, error);
    more = rc == FF_OK;
    for (uint32_t i = 0; more && i < scan.count; i++) {
      const struct execution *x = scan.records[i];
      more = family_has_same_prefix(x->id, s->root.uuid);
      if (more) add_relative(s, x);
      from.id = x->id;
    }
    more &= !scan.complete;
    if (limit < LARGEST_PAGE) limit *= 2;
  }
  arena_fini(&page);
  return rc;
}

/* These are read after the runs, so that a run which retention deletes meanwhile is not missed. */
static enum ff_rc load_deleted_relatives(struct engine *e, struct family_search *s,
                                         struct ff_error *error) {
  struct deleted_parent from = {.partition = s->root.partition};
  memcpy(from.id.b, s->root.uuid.b, FAMILY_PREFIX_BYTES);
  for (uint32_t limit = FIRST_PAGE;; limit = LARGEST_PAGE) {
    struct record_scan scan = {
        .index = INDEX_walk_deleted_parent, .from = &from, .after = true, .limit = limit};
    TRY(erasure_fetch(e, &scan, 1, &s->arena, error));
    for (uint32_t i = 0; i < scan.count; i++) {
      from = *(const struct deleted_parent *)scan.records[i];
      if (from.partition != s->root.partition || !family_has_same_prefix(from.id, s->root.uuid))
        return FF_OK;
      struct descendant run = {.id = from.id,
                               .starter = from.starter,
                               .created_at = from.created_at,
                               .is_deleted = true};
      if (!uuid_is_nil(run.starter) && !uuid_equal(run.id, s->root.uuid))
        VEC_PUSH(&s->arena, s->relatives, run);
    }
    if (scan.complete) return FF_OK;
  }
}

static int compare_starters(const void *a, const void *b) {
  const struct descendant *x = a;
  const struct descendant *y = b;
  int order = uuid_compare(x->starter, y->starter);
  if (!order) order = uuid_compare(x->id, y->id);
  return order ? order : x->is_deleted - y->is_deleted;
}

/* A run that is being deleted can also have a deleted_parent record, which is dropped. */
static enum ff_rc load_sorted(struct engine *e, struct family_search *s, struct ff_error *error) {
  TRY(load_relatives(e, s, error));
  TRY(load_deleted_relatives(e, s, error));
  struct descendant *all = s->relatives.items;
  uint32_t count = 0;
  if (all) qsort(all, s->relatives.count, sizeof *all, compare_starters);
  for (uint32_t i = 0; all && i < s->relatives.count; i++)
    if (!count || !uuid_equal(all[count - 1].id, all[i].id)) all[count++] = all[i];
  s->relatives.count = count;
  return FF_OK;
}

enum ff_rc family_load(struct engine *e, struct exec_id run, struct arena *arena,
                       struct descendants *out, struct ff_error *error) {
  struct family_search s = {.root.partition = run.partition};
  memcpy(s.root.uuid.b, run.uuid.b, FAMILY_PREFIX_BYTES);
  enum ff_rc rc = load_sorted(e, &s, error);
  *out = (struct descendants){0};
  for (uint32_t i = 0; i < s.relatives.count; i++) VEC_PUSH(arena, *out, s.relatives.items[i]);
  arena_fini(&s.arena);
  return rc;
}

struct descendants family_children(struct descendants family, struct uuid starter) {
  uint32_t first = 0, end = family.count;
  if (!family.count) return family;
  while (first < end) {
    uint32_t middle = first + (end - first) / 2;
    if (uuid_compare(family.items[middle].starter, starter) < 0) first = middle + 1;
    else end = middle;
  }
  while (end < family.count && uuid_equal(family.items[end].starter, starter)) end++;
  return (struct descendants){.items = family.items + first, .count = end - first};
}

/* Fills `found` from its end. */
static void add_children(struct family_search *s, struct uuid starter) {
  struct descendants children = family_children(s->relatives, starter);
  for (uint32_t i = 0; i < children.count; i++) {
    *--s->found.items = children.items[i];
    s->found.count++;
    s->has_just_finished |= children.items[i].has_just_finished;
  }
}

static enum ff_rc search_once(struct engine *e, struct family_search *s, struct ff_error *error) {
  arena_fini(&s->arena);
  *s = (struct family_search){.root = s->root, .began_at = store_now(e)};
  TRY(load_sorted(e, s, error));
  uint32_t count = s->relatives.count;
  struct descendant *end = ARENA_ARRAY(&s->arena, struct descendant, count + 1) + count;
  s->found.items = end;
  add_children(s, s->root.uuid);
  for (const struct descendant *run = end; run > s->found.items;) add_children(s, (--run)->id);
  s->found.count = 0;
  for (const struct descendant *run = s->found.items; run < end; run++)
    if (!run->is_erased && !run->is_deleted) s->found.items[s->found.count++] = *run;
  return FF_OK;
}

/* ---- hiding ---- */

struct hiding {
  struct mark_erased_runs_args args;
  struct family_search search;
  uint32_t hidden;
  bool is_stale; /* the family has changed since the search */
};

static enum ff_rc apply_in_pages(struct engine *e, struct hiding *h, struct descendants left,
                                 struct ff_error *error) {
  do {
    struct mark_erased_runs_result page;
    h->args.descendants = left.items;
    h->args.count = left.count;
    TRY(erasure_check_open(e, error));
    TRY(run_step(e, OP_mark_erased_runs, &h->args, &page, error));
    h->is_stale = page.needs_search;
    h->args.root_version = page.root_version;
    if (h->is_stale) break;
    if (!h->args.erase.dry_run) h->args.root_erasure = page.root_erasure;
    h->hidden += page.erased;
    left.items += page.handled;
    left.count -= page.handled;
    if (left.count) internal_pace(e);
  } while (left.count);
  return FF_OK;
}

/* Only an unfinished run or a member of a flow can prevent the erasure. */
static enum ff_rc check_descendants(struct engine *e, struct hiding *h, struct ff_error *error) {
  struct hiding trial = {.args = h->args};
  struct descendants doubtful = {0};
  for (uint32_t i = 0; i < h->search.found.count; i++) {
    const struct descendant *run = &h->search.found.items[i];
    if (run->is_unfinished || run->is_in_flow) VEC_PUSH(&h->search.arena, doubtful, *run);
  }
  trial.args.erase.dry_run = true;
  if (doubtful.count) TRY(apply_in_pages(e, &trial, doubtful, error));
  h->is_stale = trial.is_stale;
  h->args.root_version = trial.args.root_version;
  return FF_OK;
}

static enum ff_rc search_and_hide(struct engine *e, struct hiding *h, struct ff_error *error) {
  struct family_search *s = &h->search;
  h->args.has_searched = true;
  for (int searches = 0; searches < SEARCHES_MAX; searches++) {
    uint32_t found_before = s->found.count;
    TRY(search_once(e, s, error));
    TRY(check_descendants(e, h, error));
    /* The pages are not one snapshot. A run may have started a child in a page that was already read. */
    bool may_lack_runs = s->pages > 1 && s->has_just_finished && s->found.count > found_before;
    if (h->is_stale || may_lack_runs) continue;
    if (h->args.erase.dry_run) h->hidden = s->found.count + (h->args.root_version != 0);
    else TRY(apply_in_pages(e, h, s->found, error));
    if (!h->is_stale) return FF_OK;
  }
  return error_set(error, FF_CODE_retry_exhausted,
                   "the run or its descendants kept changing during the erasure; retry the call");
}

enum ff_rc family_hide(struct engine *e, const struct ff_erase_run_args *args, struct exec_id root,
                       uint32_t *hidden, struct ff_error *error) {
  struct hiding h = {.args.erase = *args, .search.root = root};
  struct mark_erased_runs_result first;
  TRY(run_step(e, OP_mark_erased_runs, &h.args, &first, error));
  h.args.root_version = first.root_version;
  h.args.root_erasure = first.root_erasure;
  enum ff_rc rc = first.needs_search ? search_and_hide(e, &h, error) : FF_OK;
  *hidden = first.erased + h.hidden;
  arena_fini(&h.search.arena);
  return rc;
}

enum ff_rc family_resume_hiding(struct engine *e, const struct erasure *root,
                                struct ff_error *error) {
  struct hiding h = {.args.root_erasure = *root, .search.root = {root->partition, root->id}};
  struct ff_id id;
  exec_id_format(h.search.root, &id);
  h.args.erase.execution_id = ff_text(id.text);
  enum ff_rc rc = search_and_hide(e, &h, error);
  arena_fini(&h.search.arena);
  return rc;
}
