/*
 * Follows deleted_parent records (op/erase/deleted_parent.h) to the runs that are still stored.
 */
#include "base/lines.h"
#include "engine/common/log.h"
#include "engine/composite/erase.h"
#include "engine/composite/erase_family.h"
#include "engine/executor/internal.h"
#include "op/erase/deleted_parent.h"
#include "op/execution/erasing.h"
#include "op/execution/read.h"
#include "op/tx/vec.h"

#include <stdlib.h>

/* Consecutive parents of one family share the loaded relatives. */
struct orphan_search {
  struct engine *engine;
  struct arena arena;
  bool is_loaded;
  struct exec_id loaded;
  struct descendants family, deleted, orphans;
};

static enum ff_rc load_family(struct orphan_search *s, struct exec_id id, struct ff_error *error) {
  if (s->is_loaded && s->loaded.partition == id.partition &&
      family_has_same_prefix(s->loaded.uuid, id.uuid))
    return FF_OK;
  arena_fini(&s->arena);
  *s = (struct orphan_search){.engine = s->engine, .loaded = id};
  TRY(family_load(s->engine, id, &s->arena, &s->family, error));
  s->is_loaded = true;
  return FF_OK;
}

/* Sets s->orphans to the stored descendants that have no stored ancestor below the parent. */
static enum ff_rc find_orphans(struct orphan_search *s, const struct deleted_parent *parent,
                               struct ff_error *error) {
  TRY(load_family(s, (struct exec_id){parent->partition, parent->id}, error));
  s->deleted.count = s->orphans.count = 0;
  VEC_PUSH(&s->arena, s->deleted, (struct descendant){.id = parent->id});
  for (uint32_t next = 0; next < s->deleted.count && next <= s->family.count; next++) {
    struct descendants children = family_children(s->family, s->deleted.items[next].id);
    for (uint32_t i = 0; i < children.count; i++) {
      struct descendant child = children.items[i];
      /* An earlier or later run can have the parent's ID. */
      bool is_foreign =
          child.created_at < parent->created_at || (!next && child.created_at > parent->deleted_at);
      if (is_foreign || child.is_erased) continue;
      if (child.is_deleted) VEC_PUSH(&s->arena, s->deleted, child);
      else VEC_PUSH(&s->arena, s->orphans, child);
    }
  }
  return FF_OK;
}

/* ---- find_orphaned_runs ---- */

struct tag_search {
  struct orphan_search search;
  struct ff_pair tag;
  struct ff_str namespace_;
  struct arena arena, page;
  VEC(struct ff_str) ids;
};

static enum ff_rc add_if_tagged(struct tag_search *t, const struct deleted_parent *parent,
                                struct ff_error *error) {
  if (text_present(t->namespace_) && !text_equal(t->namespace_, parent->namespace_)) return FF_OK;
  if (!lines_contain(parent->tag_digests, deleted_parent_digest(&t->page, parent->id, t->tag)))
    return FF_OK;
  TRY(find_orphans(&t->search, parent, error));
  for (uint32_t i = 0; i < t->search.orphans.count; i++) {
    struct ff_id id;
    exec_id_format((struct exec_id){parent->partition, t->search.orphans.items[i].id}, &id);
    VEC_PUSH(&t->arena, t->ids, arena_text(&t->arena, ff_text(id.text)));
  }
  return FF_OK;
}

static enum ff_rc search_by_tag(struct engine *e, struct tag_search *t, struct ff_error *error) {
  struct deleted_parent from = {0};
  for (bool more = true; more;) {
    struct record_scan scan = {
        .index = INDEX_walk_deleted_parent, .from = &from, .after = true, .limit = SWEEP_BATCH};
    arena_reset(&t->page);
    TRY(erasure_fetch(e, &scan, 1, &t->page, error));
    for (uint32_t i = 0; i < scan.count; i++) {
      const struct deleted_parent *parent = scan.records[i];
      TRY(add_if_tagged(t, parent, error));
      from = *parent;
      from.namespace_ = from.tag_digests = (struct ff_str){0};
    }
    more = !scan.complete;
  }
  return FF_OK;
}

enum ff_rc find_orphaned_runs_run(struct engine *e, const void *args, void *result,
                                  struct ff_error *error) {
  const struct ff_find_orphaned_runs_args *a = args;
  struct ff_find_orphaned_runs_result *out = result;
  struct tag_search t = {
      .search.engine = e, .tag = {a->tag_key, a->tag_value}, .namespace_ = a->namespace_};
  TRY(text_check(a->namespace_, "namespace", NAME_MAX_BYTES, error));
  TRY(text_check(a->tag_key, "tag_key", TAG_KEY_MAX_BYTES, error));
  TRY(text_check(a->tag_value, "tag_value", TAG_VALUE_MAX_BYTES, error));
  enum ff_rc rc = search_by_tag(e, &t, error);
  if (rc == FF_OK && t.ids.count) {
    struct ff_find_orphaned_runs_result found = {.execution_ids =
                                                     names_sort_unique(t.ids.items, t.ids.count)};
    values_deep_copy(op_infos[OP_find_orphaned_runs].result, &found, out, &out->memory);
  }
  arena_fini(&t.search.arena);
  arena_fini(&t.arena);
  arena_fini(&t.page);
  return rc;
}

/* ---- the sweep ---- */

static int compare_parents(const void *left, const void *right) {
  const struct deleted_parent *a = ((const struct review_deleted_parent_args *)left)->key;
  const struct deleted_parent *b = ((const struct review_deleted_parent_args *)right)->key;
  return a->partition != b->partition ? a->partition - b->partition : uuid_compare(a->id, b->id);
}

/* The record of a family that can't be read is postponed, so that it doesn't block the others. */
static enum ff_rc review_due(struct orphan_search *s, struct call *call, int64_t now,
                             struct ff_error *error) {
  static const struct deleted_parent first;
  struct record_scan scan = {
      .index = INDEX_deleted_parent_due, .from = &first, .limit = SWEEP_BATCH};
  VEC(struct review_deleted_parent_args) due = {0};
  TRY(erasure_fetch(s->engine, &scan, 1, &call->arena, error));
  for (uint32_t i = 0; i < scan.count; i++) {
    struct review_deleted_parent_args review = {.key = scan.records[i]};
    if (review.key->check_at <= now) VEC_PUSH(&call->arena, due, review);
  }
  if (!due.count) return FF_OK;
  qsort(due.items, due.count, sizeof *due.items, compare_parents);
  for (uint32_t i = 0; i < due.count; i++) {
    enum ff_rc rc = find_orphans(s, due.items[i].key, error);
    if (rc != FF_OK && error->code != FF_CODE_corruption) return rc;
    due.items[i].has_descendants = rc != FF_OK || s->orphans.count;
  }
  call_reserve(call, due.count);
  for (uint32_t i = 0; i < due.count; i++)
    call_request(s->engine, call, OP_review_deleted_parent, &due.items[i]);
  return internal_run_all(s->engine, call, error);
}

uint32_t deleted_parents_sweep(struct engine *e, int64_t now, uint32_t *errors) {
  struct orphan_search search = {.engine = e};
  struct call call = {.op = OP_run_scanner};
  struct ff_error error = {0};
  arena_init(&call.arena);
  enum ff_rc rc = review_due(&search, &call, now, &error);
  arena_fini(&search.arena);
  arena_fini(&call.arena);
  if (rc == FF_OK) return call.request_count;
  ++*errors;
  scan_log_failure(e, SCANNER_DEDUP, &error);
  return 0;
}
