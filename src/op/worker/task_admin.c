/*
 * list_tasks and set_task_state.
 */
#include "base/lines.h"
#include "op/access/access.h"
#include "op/claim/candidates.h"
#include "op/edit_conflict.h"
#include "op/execution/task_and_queue.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "op/worker/deploy.h"
#include "op/worker/definition.h"

enum { PAGE_DEFAULT = 100, PAGE_MAX = 1000 };

/* ---- list_tasks ---- */

static enum ff_rc list_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_list_tasks_args *a = args;
  (void)config, (void)prep, (void)arena;
  TRY(text_check(a->name, "name", NAME_MAX_BYTES, e));
  return text_check(a->cursor, "cursor", NAME_MAX_BYTES, e);
}

static uint32_t page_size(const struct ff_list_tasks_args *a) {
  if (!a->limit) return PAGE_DEFAULT;
  return a->limit < PAGE_MAX ? a->limit : PAGE_MAX;
}

static void list_declare(struct declare *d, const void *args, const void *prep) {
  const struct ff_list_tasks_args *a = args;
  struct registered_task from = {.name = a->cursor};
  (void)prep;
  roster_declare(d);
  if (a->name.len) task_declare(d, a->name);
  else declare_scan(d, INDEX_walk_registered_task, &from, a->cursor.len > 0, page_size(a) + 1);
}

static struct ff_task_deployments list_deployments(struct arena *arena, const struct roster *roster,
                                                   const struct registered_task *task) {
  struct ff_strs hashes = lines_split(arena, task->definitions);
  struct ff_task_deployment *items =
      ARENA_ARRAY(arena, struct ff_task_deployment, hashes.count + 1);
  size_t count = 0;
  for (size_t i = 0; i < hashes.count; i++) {
    uint32_t workers = roster_count(roster, task->name, hashes.items[i]);
    if (workers) items[count++] = (struct ff_task_deployment){hashes.items[i], workers};
  }
  return (struct ff_task_deployments){items, count};
}

/* Workers with the same definitions can serve different queues, so each one is examined. */
static uint32_t count_serving(const struct roster *roster, const struct registered_task *task) {
  uint32_t count = 0;
  for (const struct roster_entry *w = roster->items; w < roster->items + roster->count; w++)
    count += roster_entry_definition(w, task->name).len &&
             lines_contain(w->worker->lanes, task->lane_id);
  return count;
}

static enum ff_rc view_registered(struct tx *tx, const struct roster *roster,
                                  const struct registered_task *task, bool with_schema,
                                  struct ff_registered_task *out, struct ff_task_queue *queue) {
  struct task_definition key = {.name = task->name, .definition = task->definition};
  const struct task_definition *current;
  const struct lane *lane;
  enum ff_rc worst = tx_get_lane(tx, &(struct lane){.lane_id = task->lane_id}, &lane);
  TRY(tx_get_task_definition(tx, &key, &current));
  TRY(worst);
  *out = (struct ff_registered_task){
      .current = definition_view(current ? current : &key, tx_arena(tx)),
      .app = task->app,
      .registered_at = task->registered_at,
      .updated_at = task->updated_at,
      .paused_at = task->paused_at,
      .lane_paused = lane && !lane_state_gives_work((enum ff_lane_state)lane->lane_state),
      .orphaned = task->orphaned,
      .deployments = list_deployments(tx_arena(tx), roster, task)};
  *queue = (struct ff_task_queue){lane ? lane->lane_state : FF_lane_state_active,
                                  count_serving(roster, task)};
  if (!with_schema) out->current.input_schema = (struct ff_str){0};
  if (task->dropped == TASK_DROPPED) out->current.schedules.count = 0;
  return FF_OK;
}

/* Finds up to `limit` tasks, and one more if there is a next page. */
static enum ff_rc find_page(struct tx *tx, const struct ff_list_tasks_args *a, uint32_t limit,
                            const struct registered_task **page, size_t *count) {
  struct registered_task from = {.name = a->cursor};
  struct tx_scan scan;
  if (a->name.len) {
    TRY(task_find(tx, a->name, &page[0]));
    *count = access_sees_task(tx, page[0]);
    return FF_OK;
  }
  TRY(tx_scan_open(tx, INDEX_walk_registered_task, &from, a->cursor.len > 0, limit + 1, &scan));
  while (*count <= limit) {
    const void *record = NULL;
    TRY(access_scan_next(&scan, &record));
    if (!record) break;
    page[(*count)++] = record;
  }
  return FF_OK;
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_list_tasks_args *a = args;
  struct ff_list_tasks_result *r = result;
  uint32_t limit = page_size(a);
  const struct registered_task **page =
      ARENA_ARRAY(tx_arena(tx), const struct registered_task *, limit + 1);
  struct roster roster;
  size_t count = 0;
  (void)prep, (void)e;
  enum ff_rc worst = roster_load(tx, (struct ff_str){0}, &roster);
  TRY(find_page(tx, a, limit, page, &count));
  TRY(worst);
  if (count > limit) r->next_cursor = page[--count - 1]->name;
  struct ff_registered_task *items =
      ARENA_ARRAY(tx_arena(tx), struct ff_registered_task, count + 1);
  struct ff_task_queue *queues = ARENA_ARRAY(tx_arena(tx), struct ff_task_queue, count + 1);
  for (size_t i = 0; i < count; i++)
    tx_note(view_registered(tx, &roster, page[i], a->name.len > 0, &items[i], &queues[i]), &worst);
  r->queues = (struct ff_task_queues){queues, count};
  r->tasks = (struct ff_registered_tasks){items, count};
  return worst;
}

const struct op_code op_code_list_tasks = {0, list_prepare, list_declare, list_run};

/* ---- set_task_state ---- */

static enum ff_rc set_prepare(const struct op_config *config, const void *args, void *prep,
                              struct arena *arena, struct ff_error *e) {
  const struct ff_set_task_state_args *a = args;
  (void)config, (void)prep, (void)arena;
  TRY(definition_check_name(a->name, "name", e));
  if (text_equal_c(a->state, "paused") || text_equal_c(a->state, "active")) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "state", "must be active or paused");
}

static enum ff_rc set_run(struct tx *tx, const void *args, const void *prep, void *result,
                          struct ff_error *e) {
  const struct ff_set_task_state_args *a = args;
  struct ff_set_task_state_result *r = result;
  const struct registered_task *task;
  bool pauses = text_equal_c(a->state, "paused");
  (void)prep;
  TRY(task_find(tx, a->name, &task));
  if (!access_sees_task(tx, task))
    return error_field(e, FF_CODE_task_not_found, "name", "no worker has registered this task");
  r->outcome = pauses == (task->paused_at != 0) ? FF_outcome_already_set : FF_outcome_set;
  if (r->outcome != FF_outcome_set) return FF_OK;
  TRY(edit_check_pause("task", a->paused_at, task->paused_at, TEXT_LIT(""), e));
  tx_edit_registered_task(tx, task)->paused_at = pauses ? tx_now(tx) : 0;
  return pauses ? FF_OK : hold_recheck(tx, a->name);
}

const struct op_code op_code_set_task_state = {0, set_prepare, NULL, set_run};
