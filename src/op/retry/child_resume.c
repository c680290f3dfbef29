/*
 * Resuming the children of a retried parent (KS-12, KS-13).
 *
 * Retrying a parent only deletes the steps of its failed children. When the parent's handler starts
 * such a child again, start_child finds the earlier run and retries it instead of creating another.
 * Each child therefore costs one small transaction, a family of any size or depth needs no cascade,
 * and a child never runs before its parent holds the limits that they share.
 */
#include "op/retry/child_resume.h"
#include "base/lines.h"
#include "op/child/child.h"
#include "op/values/digest.h"
#include "op/values/encrypted.h"
#include "op/execution/erasing.h"
#include "op/execution/rewrite.h"
#include "op/limit/open_slots.h"
#include "op/retry/replay_steps.h"
#include "op/execution/task_and_queue.h"

enum { PROBES_PER_LOAD = 2048, ANCESTORS_MAX = 16, BRANCHES_MAX = 8 };

enum ff_rc child_set_branch(struct tx *tx, struct execution *child,
                            const struct execution *parent) {
  const struct registered_task *task = NULL;
  if (uuid_is_nil(parent->parent_id)) return FF_OK;
  TRY(task_find(tx, parent->execution_kind, &task));
  if (task && task->after_failure) return FF_OK;
  child->branch_id = uuid_is_nil(parent->branch_id) ? parent->id : parent->branch_id;
  return FF_OK;
}

static struct ff_str digest_input(struct arena *arena, struct ff_bytes input) {
  struct ff_strs identities =
      value_identities(arena, input.len ? text_of(input.ptr, input.len) : TEXT_LIT(""));
  struct ff_str digests = {0};
  for (size_t i = 0; i < identities.count; i++)
    digests = lines_prepend(arena, digests, sha256_hex(arena, identities.items[i]));
  return digests;
}

/* A child that first continued as new before format 9 has no parent_input. */
static bool has_own_input(const struct execution *child) {
  return child->parent_input.len || (child->generation && child->payload_replaced &&
                                     !(child->phase_flags & RUN_HAS_NEW_INPUT));
}

bool child_has_changed_input(const struct execution *x) {
  return has_own_input(x) || x->phase_flags & RUN_WAS_EDITED;
}

enum ff_rc child_remember_input(struct tx *tx, struct execution *x) {
  struct ff_bytes input = {0};
  if (uuid_is_nil(x->parent_id) || has_own_input(x)) return FF_OK;
  TRY(view_payload(tx, x, &input));
  x->parent_input = digest_input(tx_arena(tx), input);
  return FF_OK;
}

/* Whether a child that has its own input was started with this one. */
static bool was_started_with(struct arena *arena, const struct execution *child,
                             struct ff_bytes input) {
  struct ff_str known =
      child->parent_input.len ? child->parent_input : digest_input(arena, child->payload);
  for (struct ff_str rest = digest_input(arena, input), digest; lines_next(&rest, &digest);)
    if (lines_contain(known, digest)) return true;
  return false;
}

enum ff_rc child_mark_cleared(struct tx *tx, const struct step *s, bool is_undone) {
  struct execution key = {.partition = s->partition, .id = s->child_id};
  const struct execution *child = NULL;
  if (uuid_is_nil(s->child_id)) return FF_OK;
  TRY(tx_get_execution(tx, &key, &child));
  if (!child || uuid_is_nil(child->parent_id)) return FF_OK;
  tx_edit_execution(tx, child)->parent_generation |= CHILD_CLEARED;
  if (is_undone) tx_edit_execution(tx, child)->replaced = 1;
  return FF_OK;
}

bool child_restarts(const struct execution *child, bool step_is_repeated) {
  bool cleared = step_is_repeated || child->parent_generation & CHILD_CLEARED;
  return uuid_is_nil(child->parent_id) || child->erasing ||
         (cleared && child->terminal_outcome == FF_terminal_outcome_success);
}

/* A child's id depends on how often its parent had been retried when it was created. */
static enum ff_rc find_latest(struct tx *tx, const struct step *at, const struct execution *parent,
                              const struct execution **out) {
  uint32_t missed = 0;
  const struct undone_step *undone = NULL;
  *out = NULL;
  TRY(undone_step_find(tx, parent, at->name, at->step_key, &undone));
  uint32_t oldest = undone ? undone->redone_in : 0; /* an undone child is replaced */
  for (uint32_t replays = parent->replay_count;
       replays-- > oldest && !*out && missed < PROBES_PER_LOAD;) {
    struct uuid ids[] = {child_id(tx_arena(tx), at, replays),
                         child_id_by_creation(tx_arena(tx), at, replays, parent->created_at)};
    for (size_t i = 0; i < ARRAY_LEN(ids) && !*out; i++) {
      struct execution key = {.partition = at->partition, .id = ids[i]};
      enum ff_rc rc = tx_get_execution(tx, &key, out);
      if (rc == FF_MISS) missed++;
      else TRY(rc);
      /* An older child belongs to a deleted run that had the parent's id. */
      if (*out && (*out)->created_at < parent->created_at) *out = NULL;
    }
  }
  return missed ? FF_MISS : FF_OK;
}

/* Sets *input if the earlier child resumes only with that input. */
static enum ff_rc find_earlier(struct tx *tx, const struct execution *parent,
                               const struct ff_start_child_args *a, const struct execution **out,
                               struct ff_str *input) {
  struct step at = step_key_of(parent, a->name, a->key);
  const struct execution *child = NULL;
  *out = NULL;
  if (a->detached) return FF_OK;
  TRY(find_latest(tx, &at, parent, &child));
  if (!child || child_restarts(child, false)) return FF_OK;
  if (!text_equal(child->execution_kind, a->execution_kind)) return FF_OK;
  *out = child;
  if (!(child->parent_generation & CHILD_CLEARED)) return FF_OK;
  if (child->parent_input.len && was_started_with(tx_arena(tx), child, a->input_payload))
    return FF_OK;
  struct ff_bytes stored = child->payload;
  if (child->payload_external || !has_own_input(child)) TRY(view_payload(tx, child, &stored));
  *input = stored.len ? text_of(stored.ptr, stored.len) : TEXT_LIT("");
  return FF_OK;
}

enum ff_rc child_find_resumable(struct tx *tx, const struct execution *parent,
                                const struct ff_start_child_args *a, const struct execution **out) {
  struct ff_str stored = {0}, given = text_of(a->input_payload.ptr, a->input_payload.len);
  TRY(find_earlier(tx, parent, a, out, &stored));
  if (stored.ptr && !values_are_equal(tx_arena(tx), stored, given)) *out = NULL;
  return FF_OK;
}

enum ff_rc child_find_incomparable_input(struct tx *tx, const struct execution *parent,
                                         const struct ff_start_child_args *a,
                                         struct ff_bytes *out) {
  struct ff_str stored = {0}, given = text_of(a->input_payload.ptr, a->input_payload.len);
  const struct execution *child = NULL;
  TRY(find_earlier(tx, parent, a, &child, &stored));
  if (stored.ptr && value_is_encrypted(stored) != value_is_encrypted(given))
    *out = (struct ff_bytes){stored.ptr, stored.len};
  return FF_OK;
}

/* After a fresh retry, the same step name can stand for other work, so the task and the input must match too. */
static enum ff_rc replace_before_restart(struct tx *tx, const struct execution *parent,
                                         const struct ff_start_child_args *a) {
  struct step at = step_key_of(parent, a->name, a->key);
  const struct execution *child = NULL;
  struct ff_bytes stored = {0};
  at.generation--;
  TRY(find_latest(tx, &at, parent, &child));
  if (!child || child->erasing || !(child->parent_generation & CHILD_CLEARED)) return FF_OK;
  if (!text_equal(child->execution_kind, a->execution_kind)) return FF_OK;
  if (!has_own_input(child)) TRY(view_payload(tx, child, &stored));
  bool has_same_input = has_own_input(child)
                            ? was_started_with(tx_arena(tx), child, a->input_payload)
                            : values_are_equal(tx_arena(tx), text_of(stored.ptr, stored.len),
                                               text_of(a->input_payload.ptr, a->input_payload.len));
  if (has_same_input) tx_edit_execution(tx, child)->replaced = 1;
  return FF_OK;
}

enum ff_rc child_replace_earlier(struct tx *tx, const struct execution *parent,
                                 const struct ff_start_child_args *a) {
  struct step at = step_key_of(parent, a->name, a->key);
  const struct execution *child = NULL;
  if (!parent->replay_count || a->detached) return FF_OK;
  TRY(find_latest(tx, &at, parent, &child));
  if (child && !child->erasing && !uuid_is_nil(child->parent_id))
    tx_edit_execution(tx, child)->replaced = 1;
  if (child || !parent->generation) return FF_OK;
  enum ff_rc rc = replace_before_restart(tx, parent, a);
  return rc == FF_UNREADABLE ? FF_OK : rc;
}

/* The operator has to decide, for example because the child compensated for its failed step. */
static void fail_unresumable(struct tx *tx, struct execution *parent, struct step *s,
                             const struct execution *child, const struct ff_error *why) {
  struct ff_id id;
  exec_id_format(execution_id_of(child), &id);
  child_end_step(tx, parent, s, child, child->terminal_outcome);
  s->reason = arena_printf(tx_arena(tx),
                           "child run %s was not resumed and must be retried before its parent: %s",
                           id.text, why->detail);
}

/* A child's input may contain the result of an undone step, such as the ID of a refunded charge. */
static bool may_have_passed_stale_input(const struct execution *parent) {
  return parent->undone_count || parent->phase_flags & RUN_HAS_NEW_INPUT;
}

/* The child has derived its own input from the old one, and a new child would repeat its earlier work. */
static void fail_unrenewable(struct tx *tx, struct execution *parent, struct step *s,
                             const struct execution *child) {
  struct ff_id id;
  exec_id_format_plain(execution_id_of(child), &id);
  child_end_step(tx, parent, s, child, child->terminal_outcome);
  s->reason = arena_printf(tx_arena(tx),
                           "child run %s was not resumed, because it has continued as new and its "
                           "input changed after an undo; "
                           "to start a new child, name it in undoes or retry the parent with fresh",
                           id.text);
}

static enum ff_rc renew_input(struct tx *tx, const struct execution *parent,
                              const struct execution *read, const struct ff_start_child_args *a) {
  if (!may_have_passed_stale_input(parent) || has_own_input(read)) return FF_OK;
  struct execution *child = tx_edit_execution(tx, read);
  child->phase_flags |= RUN_HAS_NEW_INPUT | (parent->phase_flags & RUN_WAS_EDITED);
  child->payload_encoding = a->payload_encoding;
  return execution_replace_input(tx, child, a->input_payload);
}

enum ff_rc child_resume(struct tx *tx, struct execution *parent, struct step *s,
                        const struct execution *child, const struct ff_start_child_args *a) {
  struct retry_request request = retry_request_of_parent(parent->phase_flags, parent->retry_mode);
  struct retry_plan plan;
  struct ff_error why = {0};
  /* Always written, so that a concurrent change of the child conflicts with this transaction. */
  tx_edit_execution(tx, child)->parent_generation = parent->generation;
  parent->open_children++;
  if (child->terminal_outcome == FF_terminal_outcome_success) {
    child_end_step(tx, parent, s, child, FF_terminal_outcome_success);
    return FF_OK;
  }
  if (child->lifecycle_phase != FF_lifecycle_phase_terminal)
    return open_slots_rejoin(tx, parent, child);
  if (may_have_passed_stale_input(parent) && has_own_input(child) &&
      !was_started_with(tx_arena(tx), child, a->input_payload)) {
    fail_unrenewable(tx, parent, s, child);
    return FF_OK;
  }
  enum ff_rc rc = retry_plan_make(tx, child, &request, &plan, &why);
  if (rc == FF_OK) rc = execution_replay(tx, child, &plan, &why);
  if (rc == FF_MISS || rc == FF_UNREADABLE) return rc;
  if (rc != FF_OK) fail_unresumable(tx, parent, s, child, &why);
  return renew_input(tx, parent, child, a);
}

/* A child stays undone after its parent's retry, even before the parent has started its replacement. */
static enum ff_rc child_is_undone(struct tx *tx, const struct execution *child,
                                  const struct execution *parent, bool *is_undone) {
  struct step at = step_key_of(parent, child->parent_step, child->parent_key);
  const struct undone_step *undone = NULL;
  const struct execution *latest = NULL;
  const struct step *s = NULL;
  TRY(undone_step_find(tx, parent, at.name, at.step_key, &undone));
  *is_undone = undone != NULL;
  if (!undone || undone_step_is_pending(undone, parent)) return FF_OK;
  TRY(tx_get_step(tx, &at, &s));
  if (!s) TRY(find_latest(tx, &at, parent, &latest));
  if (s || latest) *is_undone = !uuid_equal(s ? s->child_id : latest->id, child->id);
  return FF_OK;
}

/* Only the parent can pass a new input to a child that may have received the result of an undone step. */
static enum ff_rc reject_stale_input(struct tx *tx, const struct execution *child,
                                     const struct execution *parent, struct ff_error *e) {
  struct step at = step_key_of(parent, child->parent_step, child->parent_key);
  const struct step *own = NULL, *stale = NULL;
  struct ff_id id;
  if (!may_have_passed_stale_input(parent)) return FF_OK;
  TRY(tx_get_step(tx, &at, &own));
  exec_id_format_plain(execution_id_of(parent), &id);
  if (!own || own->has_stale_input)
    return error_set(e, FF_CODE_replay_not_allowed,
                     "wait for run %s or retry it instead, because this child's input may contain "
                     "the result of an undone step, or a value that an edit has replaced",
                     id.text);
  TRY(undone_step_find_before(tx, parent, own, &stale));
  if (!stale) return FF_OK;
  return error_set(
      e, FF_CODE_replay_not_allowed,
      "retry run %s instead, because this child may depend on its undone step \"" TEXT_FMT "\"",
      id.text, TEXT_ARG(stale->name));
}

/* For the ancestors that are too distant to load, any undone step in the family counts. */
static enum ff_rc reject_undone_in_family(struct tx *tx, const struct execution *x,
                                          struct ff_error *e) {
  struct undone_step from = {
      .partition = x->partition, .name = TEXT_LIT(""), .step_key = TEXT_LIT("")};
  struct tx_scan scan;
  const void *record = NULL;
  struct ff_id id;
  memcpy(from.execution_id.b, x->id.b, FAMILY_PREFIX_BYTES);
  TRY(tx_scan_open(tx, INDEX_walk_undone_step, &from, true, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  const struct undone_step *next = record;
  if (!next || next->partition != x->partition ||
      !family_has_same_prefix(next->execution_id, x->id))
    return FF_OK;
  exec_id_format_plain((struct exec_id){next->partition, next->execution_id}, &id);
  return error_set(
      e, FF_CODE_replay_not_allowed,
      "retry the root run instead, because this child may depend on an undone step of run %s",
      id.text);
}

/* Undoing a child also undoes its descendants. */
static enum ff_rc reject_undone(struct tx *tx, const struct execution *child,
                                const struct execution *parent, struct ff_error *e) {
  for (int depth = 0; parent && depth < ANCESTORS_MAX + BRANCHES_MAX; depth++) {
    bool is_undone = false;
    struct ff_id id;
    TRY(child_is_undone(tx, child, parent, &is_undone));
    exec_id_format_plain(execution_id_of(parent), &id);
    if (is_undone)
      return error_set(e, FF_CODE_replay_not_allowed,
                       "the after_failure handler of run %s has undone this child; a retry of that "
                       "run replaces it",
                       id.text);
    TRY(reject_stale_input(tx, child, parent, e));
    child = parent;
    struct execution branch = {.partition = child->partition, .id = child->branch_id};
    if (depth >= ANCESTORS_MAX && !uuid_is_nil(branch.id))
      TRY(tx_get_execution(tx, &branch, &child));
    if (!child) return FF_OK;
    TRY(child_reader(tx, child, &parent));
  }
  return parent ? reject_undone_in_family(tx, parent, e) : FF_OK;
}

enum ff_rc child_reject_replaced(struct tx *tx, const struct execution *x, struct ff_error *e) {
  const struct execution *parent = NULL;
  const struct step *s = NULL;
  struct ff_id successor;
  if (x->terminal_outcome == FF_terminal_outcome_success) return FF_OK;
  TRY(child_reader(tx, x, &parent));
  if (!parent) return FF_OK;
  struct step at = step_key_of(parent, x->parent_step, x->parent_key);
  TRY(tx_get_step(tx, &at, &s));
  TRY(reject_undone(tx, x, parent, e));
  if (!s || uuid_is_nil(s->child_id) || uuid_equal(s->child_id, x->id)) return FF_OK;
  exec_id_format((struct exec_id){s->partition, s->child_id}, &successor);
  return error_set(e, FF_CODE_replay_not_allowed,
                   "the parent replaced this child with run %s; to run it anyway, pass from_step "
                   "or fresh",
                   successor.text);
}
