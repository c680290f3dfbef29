/*
 * list_old_rows and convert_old_row: convert the rows that releases before RECORD_OLDEST left behind.
 *
 * A conversion reads its row again and does nothing if the row is current, so it can be repeated, and engines of
 * RECORD_OLDEST can work on the same rows meanwhile.
 */
#include "op/create/moved_key.h"
#include "op/limit/permit.h"
#include "op/limit/queue.h"
#include "op/migrate/undefined_names.h"
#include "op/permit/notice_state.h"
#include "op/permit/notices.h"

enum { ROWS_PER_PAGE = 256 };

/* ---- notices, which format 8 stored in a limit of the same name ---- */

static enum ff_rc is_old_notice(struct tx *tx, const void *row, bool *is_old) {
  (void)tx;
  *is_old = is_notice_name(((const struct named_limit *)row)->name);
  return FF_OK;
}

/* Both rows exist if two engines created the notice while the store was being raised. Home then
 * sends it again to the recipients of both. */
static enum ff_rc convert_notice(struct tx *tx, const void *row) {
  const struct named_limit *limit = NULL;
  struct notice_state state;
  enum ff_rc worst = tx_get_named_limit(tx, row, &limit);
  tx_note(notice_state_load(tx, ((const struct named_limit *)row)->name, &state), &worst);
  if (worst != FF_OK || !limit) return worst;
  if (config_is_home(tx_config(tx))) {
    int64_t pending = state.delivery.pending;
    permit_state_decode(limit, &state.delivery, sizeof state.delivery);
    state.delivery.pending |= pending;
  } else if (!state.row) {
    permit_state_decode(limit, &state.acknowledged, sizeof state.acknowledged);
  }
  if (limit->next_due_at) notice_state_due_by(&state, limit->next_due_at);
  notice_state_save(tx, &state);
  tx_delete_named_limit(tx, limit);
  return FF_OK;
}

/* ---- moved keys, whose task's hash format 8 stored above the 16 bits of `run_partition` ---- */

static enum ff_rc is_old_moved_key(struct tx *tx, const void *row, bool *is_old) {
  (void)tx;
  *is_old = ((const struct idempotency *)row)->run_partition > UINT16_MAX;
  return FF_OK;
}

static enum ff_rc convert_moved_key(struct tx *tx, const void *row) {
  const struct idempotency *key = NULL;
  TRY(tx_get_idempotency(tx, row, &key));
  if (key && key->run_partition > UINT16_MAX)
    moved_key_set_task(tx_edit_idempotency(tx, key), (uint32_t)(key->run_partition >> 16));
  return FF_OK;
}

/* ---- stranded runs ---- */

/* Engines of format 7 could delete a node of the admission tree, or mark it idle, while a run was
 * arriving. No claim reaches such a run. Reopening a closed node restores the path above it. */
static enum ff_rc is_stranded(struct tx *tx, const void *row, bool *stranded) {
  const struct queue *node = NULL;
  for (struct queue key = {.id = ((const struct execution *)row)->queue_id};;
       key.id = node->around) {
    TRY(tx_get_queue(tx, &key, &node));
    *stranded = !node || node->idle;
    if (*stranded || text_present(node->closed_by) || !place_around(node->place).len) return FF_OK;
  }
}

static enum ff_rc requeue_stranded(struct tx *tx, const void *row) {
  const struct execution *x = NULL;
  TRY(tx_get_execution(tx, row, &x));
  if (!x || uuid_is_nil(x->queue_id) || x->grant_expires_at) return FF_OK;
  return queue_restore_path(tx, tx_edit_execution(tx, x));
}

/* If one run of a node is reachable, all are. */
static void skip_rest_of_node(void *position) { ((struct execution *)position)->priority = -1; }

/* ---- the steps ---- */

static const struct conversion {
  enum index_id index;
  bool needs_shards;
  /* Without these two functions, the row's undefined names are adopted. */
  enum ff_rc (*is_old)(struct tx *, const void *row, bool *is_old);
  enum ff_rc (*convert)(struct tx *, const void *row);
  /* Moves a current row's position past the rows that must be current too. May be NULL. */
  void (*skip)(void *position);
} conversions[] = {
    [OLD_NOTICES] = {INDEX_walk_named_limit, true, is_old_notice, convert_notice, NULL},
    [OLD_MOVED_KEYS] = {INDEX_walk_idempotency, true, is_old_moved_key, convert_moved_key, NULL},
    [OLD_STRANDED_RUNS] = {INDEX_execution_queued_all, false, is_stranded, requeue_stranded,
                           skip_rest_of_node},
    [OLD_DEFINED_KEYS] = {INDEX_walk_named_limit, false, is_defined_key, define_name_of_key, NULL},
    [OLD_LIMITS_IN_USE] = {.index = INDEX_walk_named_limit},
    [OLD_TASKS] = {.index = INDEX_walk_registered_task},
    [OLD_SCHEDULES] = {.index = INDEX_walk_schedule},
    [OLD_NODES] = {.index = INDEX_walk_queue},
    [OLD_HELD_RUNS] = {.index = INDEX_execution_held},
};

static const struct conversion *conversion_of(enum old_rows kind) {
  return &conversions[kind < OLD_HELD_RUNS ? kind : OLD_HELD_RUNS];
}

static enum ff_rc list_old_rows(struct tx *tx, const void *args, const void *prep, void *result,
                                struct ff_error *e) {
  const struct list_old_rows_args *a = args;
  const struct conversion *conversion = conversion_of(a->kind);
  enum record_kind kind = index_infos[conversion->index].kind;
  struct list_old_rows_result *out = result;
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  const void *row = NULL;
  bool is_old = false;
  (void)prep, (void)e;
  if (conversion->needs_shards && !tx_config(tx)->shard_count) return FF_OK;
  void *first = arena_alloc(tx_arena(tx), record_infos[kind].size);
  record_init(kind, first);
  if (a->kind >= OLD_HELD_RUNS)
    ((struct execution *)first)->blocking_reason =
        (uint8_t)(FF_blocking_reason_waiting_for_worker + 1 + a->kind - OLD_HELD_RUNS);
  out->rows = ARENA_ARRAY(tx_arena(tx), const void *, ROWS_PER_PAGE);
  TRY(tx_scan_open(tx, conversion->index, a->after ? a->after : first, a->after != NULL,
                   ROWS_PER_PAGE, &scan));
  for (uint32_t seen = 0; seen < ROWS_PER_PAGE; seen++) {
    TRY(tx_scan_next(&scan, &row));
    if (!row) return worst;
    if (conversion->is_old) tx_note(conversion->is_old(tx, row, &is_old), &worst);
    else tx_note(row_uses_undefined_name(tx, kind, row, &is_old), &worst);
    if (is_old) out->rows[out->count++] = record_copy(kind, row, tx_arena(tx));
  }
  void *next = record_copy(kind, row, tx_arena(tx));
  if (!is_old && conversion->skip) conversion->skip(next);
  out->next = next;
  return worst;
}

const struct op_code op_code_list_old_rows = {.run = list_old_rows};

static enum ff_rc convert_old_row(struct tx *tx, const void *args, const void *prep, void *result,
                                  struct ff_error *e) {
  const struct convert_old_row_args *a = args;
  const struct conversion *conversion = conversion_of(a->kind);
  (void)prep, (void)result, (void)e;
  if (conversion->convert) return conversion->convert(tx, a->row);
  return row_adopt_names(tx, index_infos[conversion->index].kind, a->row);
}

const struct op_code op_code_convert_old_row = {.run = convert_old_row};
