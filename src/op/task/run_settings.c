/*
 * Applying a task's expiry and inherited tags: see run_settings.h.
 */
#include "op/task/run_settings.h"

#include "base/lines.h"
#include "op/execution/expiry.h"
#include "op/execution/read.h"
#include "op/execution/task_and_queue.h"

void task_apply_expiry(struct tx *tx, struct execution *x, const struct registered_task *task) {
  if (!task || !task->expires_ms || x->start_by) return;
  expiry_apply(tx, x, &(struct policy_facts){.start_within_ms = task->expires_ms});
}

static bool has_tag(struct ff_pairs tags, struct ff_str name) {
  for (size_t i = 0; i < tags.count; i++)
    if (text_equal(tags.items[i].key, name)) return true;
  return false;
}

enum ff_rc task_inherit_tags(struct tx *tx, const struct execution *parent, struct ff_pairs *tags,
                             struct ff_error *e) {
  const struct registered_task *task = NULL;
  if (parent->tags.len) TRY(task_find(tx, parent->execution_kind, &task));
  if (!task || !task->inherit_tags.len) return FF_OK;
  struct ff_pairs of_parent = tags_decode(tx_arena(tx), parent->tags);
  size_t count = tags->count;
  struct ff_pair *all = ARENA_ARRAY(tx_arena(tx), struct ff_pair, count + of_parent.count + 1);
  if (count) memcpy(all, tags->items, count * sizeof *all);
  for (size_t i = 0; i < of_parent.count; i++) {
    struct ff_pair tag = of_parent.items[i];
    if (lines_contain(task->inherit_tags, tag.key) && !has_tag(*tags, tag.key)) all[count++] = tag;
  }
  *tags = (struct ff_pairs){all, count};
  return tags_check_total(*tags, e);
}
