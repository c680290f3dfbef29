/*
 * review_deleted_parent, and the functions of deleted_parent.h.
 */
#include "op/erase/deleted_parent.h"

#include "base/lines.h"
#include "op/values/digest.h"
#include "op/execution/status.h"
#include "op/op.h"

enum { CHECK_INTERVAL_MS = 86400000, ANCESTORS_MAX = 16, DIGEST_DIGITS = 32 };

struct ff_str deleted_parent_digest(struct arena *arena, struct uuid run, struct ff_pair tag) {
  struct ff_id id;
  uuid_format_id(run, &id);
  struct ff_str text = arena_printf(arena, "%s %zu " TEXT_FMT TEXT_FMT, id.text, tag.key.len,
                                    TEXT_ARG(tag.key), TEXT_ARG(tag.value));
  return text_cut(sha256_hex(arena, text), DIGEST_DIGITS);
}

static enum ff_rc has_record(struct tx *tx, const struct execution *run, bool *has) {
  struct deleted_parent from = {.partition = run->partition, .id = run->id};
  struct tx_scan scan;
  const void *record = NULL;
  TRY(tx_scan_open(tx, INDEX_walk_deleted_parent, &from, true, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  const struct deleted_parent *next = record;
  *has = next && next->partition == from.partition && uuid_equal(next->id, from.id);
  return FF_OK;
}

/* An ancestor that is unreadable or too distant to load counts as tagged. */
static enum ff_rc is_reached_by_tag(struct tx *tx, const struct execution *x, bool *is_reached) {
  *is_reached = true;
  for (int depth = 0; !x->tags.len && depth < ANCESTORS_MAX; depth++) {
    struct execution key = {.partition = x->partition, .id = run_parent(x)};
    *is_reached = !uuid_is_nil(key.id);
    if (!*is_reached) break;
    enum ff_rc rc = tx_get_execution(tx, &key, &x);
    if (rc != FF_OK) return rc == FF_UNREADABLE ? FF_OK : rc;
    if (!x) return has_record(tx, &key, is_reached);
  }
  return FF_OK;
}

enum ff_rc deleted_parent_record(struct tx *tx, const struct execution *x) {
  /* A failure handler can have children too, and a retry forgets the handler. */
  bool is_needed = x->child_count || x->replay_count || !uuid_is_nil(x->after_failure_id);
  if (!is_needed) return FF_OK;
  struct deleted_parent key = {.partition = x->partition, .id = x->id, .created_at = x->created_at};
  const struct deleted_parent *stored = NULL;
  TRY(is_reached_by_tag(tx, x, &is_needed));
  if (is_needed) TRY(tx_get_deleted_parent(tx, &key, &stored));
  if (!is_needed || stored) return FF_OK;
  struct arena *arena = tx_arena(tx);
  struct deleted_parent *parent = tx_insert_deleted_parent(tx, &key);
  struct ff_pairs tags = tags_decode(arena, x->tags);
  struct ff_str *digests = ARENA_ARRAY(arena, struct ff_str, tags.count + 1);
  for (size_t i = 0; i < tags.count; i++)
    digests[i] = deleted_parent_digest(arena, x->id, tags.items[i]);
  parent->tag_digests = lines_join(arena, (struct ff_strs){digests, tags.count});
  parent->namespace_ = x->namespace_;
  parent->starter = run_parent(x);
  parent->deleted_at = tx_now(tx);
  parent->check_at = add_saturating(tx_now(tx), CHECK_INTERVAL_MS);
  return FF_OK;
}

static enum ff_rc review(struct tx *tx, const void *args, const void *prep, void *result,
                         struct ff_error *e) {
  const struct review_deleted_parent_args *a = args;
  const struct deleted_parent *stored = NULL;
  (void)prep, (void)result, (void)e;
  TRY(tx_get_deleted_parent(tx, a->key, &stored));
  if (!stored) return FF_OK;
  if (!a->has_descendants) tx_delete_deleted_parent(tx, stored);
  else tx_edit_deleted_parent(tx, stored)->check_at = add_saturating(tx_now(tx), CHECK_INTERVAL_MS);
  return FF_OK;
}

const struct op_code op_code_review_deleted_parent = {.run = review};
