/*
 * find_executions: finds the runs that were submitted with a key.
 *
 * The key of a task determines its partition. Other keys are in the partition of their queue or run,
 * so every partition is searched for them.
 */
#include "op/access/access.h"
#include "op/create/submission.h"
#include "op/query/find_executions.h"
#include "op/step/dismissal.h"
#include "op/tx/vec.h"

enum { MARKED_RUNS_MAX = 1000, KINDS_EXPECTED = 4, KEY_MAX_BYTES = 256, SHOWN_MAX_BYTES = 48 };

struct finding {
  struct tx *tx;
  const struct ff_find_executions_args *a;
  struct ff_str namespace_;
  VEC(const struct execution *) found;
  const struct kind_key **keys; /* the records of the key, one for each task */
  uint32_t key_count;
  bool names_deleted_run; /* a record of a queue does */
  bool omits_runs;
};

static enum ff_rc find_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_find_executions_args *a = args;
  (void)config, (void)prep, (void)arena;
  if (!text_nonempty(a->idempotency_key))
    return error_field(e, FF_CODE_invalid_input, "idempotency_key", "must not be empty");
  TRY(text_check(a->idempotency_key, "idempotency_key", KEY_MAX_BYTES, e));
  TRY(text_check(a->namespace_, "namespace", KEY_MAX_BYTES, e));
  return text_check(a->execution_kind, "execution_kind", KEY_MAX_BYTES, e);
}

/* A purged run is not found, even if its key still exists. */
static void add_found(struct finding *f, const struct execution *x) {
  struct ff_str kind = f->a->execution_kind;
  if (!access_sees_run(f->tx, x)) return;
  if (!text_nonempty(kind) || text_equal(kind, x->execution_kind))
    VEC_PUSH(tx_arena(f->tx), f->found, x);
}

/* Such a record remains only so that a later submission can supersede the run. */
static bool is_expired_key(const struct tx *tx, const struct kind_key *key,
                           const struct execution *x) {
  return x && run_has_failed(x) && x->key_mark && key->unique_until &&
         key->unique_until != FF_unique_until_resolved && tx_now(tx) >= key->unique_at &&
         tx_now(tx) - x->created_at >= DEDUP_WINDOW_DEFAULT_MS;
}

static enum ff_rc find_by_kind(struct finding *f) {
  uint16_t partition = key_partition(f->a->idempotency_key, tx_config(f->tx));
  struct kind_key from = {.partition = partition,
                          .namespace_ = f->namespace_,
                          .idempotency_key = f->a->idempotency_key};
  VEC(const struct kind_key *) stored = {0};
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  TRY(tx_scan_open(f->tx, INDEX_kind_key_by_key, &from, false, KINDS_EXPECTED, &scan));
  for (const void *record = NULL;;) {
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    VEC_PUSH(tx_arena(f->tx), stored, record);
  }
  const struct kind_key **keys = f->keys = stored.items;
  uint32_t count = stored.count;
  const struct execution **of = ARENA_ARRAY(tx_arena(f->tx), const struct execution *, count + 1);
  for (uint32_t i = 0; i < count; i++) {
    struct execution at = {.partition = partition, .id = keys[i]->execution_id};
    tx_note(tx_get_execution(f->tx, &at, &of[i]), &worst);
  }
  for (uint32_t i = 0; i < count && worst == FF_OK; i++) {
    if (!f->a->execution_kind.len && is_expired_key(f->tx, keys[i], of[i])) continue;
    keys[f->key_count++] = keys[i];
    add_found(f, of[i]);
  }
  return worst;
}

/* Searches the lane keys of every partition. A run that was found by its task's key hides other runs of that task. */
static enum ff_rc find_by_lane(struct finding *f) {
  struct arena *arena = tx_arena(f->tx);
  uint32_t partitions = tx_config(f->tx)->flow_partitions, of_kind = f->found.count;
  const struct idempotency **entries = ARENA_ARRAY(arena, const struct idempotency *, partitions);
  const struct execution **of = ARENA_ARRAY(arena, const struct execution *, partitions);
  struct idempotency key = {.namespace_ = f->namespace_, .idempotency_key = f->a->idempotency_key};
  enum ff_rc worst = FF_OK;
  for (uint32_t p = 0; p < partitions; p++) {
    key.partition = (uint16_t)p;
    tx_note(tx_get_idempotency(f->tx, &key, &entries[p]), &worst);
  }
  TRY(worst);
  for (uint32_t p = 0; p < partitions; p++) {
    if (!entries[p]) continue;
    struct execution at = {.partition = (uint16_t)p, .id = entries[p]->execution_id};
    if (entries[p]->run_partition >= 0) at.partition = (uint16_t)entries[p]->run_partition;
    tx_note(tx_get_execution(f->tx, &at, &of[p]), &worst);
  }
  TRY(worst);
  for (uint32_t p = 0; p < partitions; p++) {
    uint32_t i = 0;
    f->names_deleted_run |= entries[p] && !of[p];
    while (of[p] && i < of_kind &&
           !text_equal(f->found.items[i]->execution_kind, of[p]->execution_kind))
      i++;
    if (i == of_kind) add_found(f, of[p]);
  }
  return FF_OK;
}

/* A record of the key names the task's newest run, even if that run has been deleted. */
static bool has_newer_run(const struct finding *f, struct ff_str task) {
  for (uint32_t i = 0; i < f->key_count; i++)
    if (text_equal(f->keys[i]->execution_kind, task)) return true;
  for (uint32_t i = 0; i < f->found.count; i++)
    if (text_equal(f->found.items[i]->execution_kind, task)) return true;
  return false;
}

/* The newest stored run of each task, after the key's records have expired. */
static enum ff_rc find_by_mark(struct finding *f) {
  struct execution from = {.key_mark = key_mark(f->a->idempotency_key)};
  struct tx_scan scan;
  TRY(tx_scan_open_backwards(f->tx, INDEX_execution_by_key, &from, false, KINDS_EXPECTED, &scan));
  for (uint32_t seen = 0; !(f->found.count && f->a->execution_kind.len); seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    f->omits_runs = x && seen == MARKED_RUNS_MAX;
    if (!x || f->omits_runs) break;
    bool is_in_namespace = text_equal(f->namespace_, x->namespace_) ||
                           text_equal(f->namespace_, submission_key_namespace(tx_config(f->tx), x));
    if (is_in_namespace && !x->erasing && text_equal(x->idempotency_key, f->a->idempotency_key) &&
        !has_newer_run(f, x->execution_kind))
      add_found(f, x);
  }
  return FF_OK;
}

enum ff_rc key_find_runs(struct tx *tx, const struct ff_find_executions_args *a,
                         struct run_candidates *out) {
  struct finding f = {.tx = tx, .a = a};
  f.namespace_ = text_present(a->namespace_) ? a->namespace_ : TEXT_LIT("");
  TRY(find_by_kind(&f));
  if (!f.found.count || !text_nonempty(a->execution_kind)) TRY(find_by_lane(&f));
  /* Expired keys come last, so that they never make a live key ambiguous. */
  if (!f.found.count && !f.names_deleted_run) TRY(find_by_mark(&f));
  *out = (struct run_candidates){f.found.items, f.found.count, f.found.count || !f.omits_runs};
  return FF_OK;
}

/* A caller would mistake the previous run for the one that its transaction has submitted. */
enum ff_rc key_find_current_runs(struct tx *tx, const struct ff_find_executions_args *a,
                                 struct run_candidates *out, struct ff_error *e) {
  bool is_previous = false;
  TRY(key_find_runs(tx, a, out));
  if (!out->complete)
    return error_field(e, FF_CODE_invalid_input, "idempotency_key",
                       "the newest %d runs with the key `" TEXT_FMT
                       "` belong to other tasks or "
                       "namespaces; list the runs with this key to find an older one",
                       MARKED_RUNS_MAX, TEXT_ARG(text_cut(a->idempotency_key, SHOWN_MAX_BYTES)));
  if (out->count == 1 && a->execution_kind.len)
    TRY(submission_follows(tx, out->items[0], &is_previous));
  if (is_previous) out->count = 0;
  return FF_OK;
}

static enum ff_rc find_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  struct ff_find_executions_result *r = result;
  struct arena *arena = tx_arena(tx);
  struct run_candidates f;
  (void)prep;
  TRY(key_find_current_runs(tx, args, &f, e));
  struct ff_str *ids = ARENA_ARRAY(arena, struct ff_str, f.count + 1);
  for (uint32_t i = 0; i < f.count; i++) ids[i] = execution_id_text(f.items[i], arena);
  r->execution_ids = (struct ff_strs){ids, f.count};
  return FF_OK;
}

const struct op_code op_code_find_executions = {0, find_prepare, NULL, find_run};
