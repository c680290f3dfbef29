/*
 * See unknown_fields.h.
 */
#include "wire/unknown_fields.h"

#include "base/error.h"
#include "op/execution/meant.h"
#include "op/op.h"
#include "op/values/values.h"

enum { SHOWN_MAX = 40 };

/* The Rust SDK sends the argument structs of the EngineBackend trait whole. The engine has no use for these fields, or
 * reads the same value from `argument`, which must then be present. */
static const struct {
  const struct ff_struct *args;
  const char *name, *argument;
} trait_fields[] = {
    {&op_args_add_execution_to_flow, "now", NULL},
    {&op_args_apply_dependency_to_child, "now", NULL},
    {&op_args_cancel_execution, "now", NULL},
    {&op_args_cancel_flow_header, "now", NULL},
    {&op_args_change_priority, "now", NULL},
    {&op_args_check_admission, "now", NULL},
    {&op_args_claim_execution, "now", NULL},
    {&op_args_claim_resumed_execution, "now", NULL},
    {&op_args_complete_execution, "now", NULL},
    {&op_args_create_budget, "now", NULL},
    {&op_args_create_execution, "now", NULL},
    {&op_args_create_flow, "now", NULL},
    {&op_args_create_quota_policy, "now", NULL},
    {&op_args_deliver_signal, "now", NULL},
    {&op_args_issue_reclaim_grant, "now", NULL},
    {&op_args_replay_execution, "now", NULL},
    {&op_args_reset_budget, "now", NULL},
    {&op_args_stage_dependency_edge, "now", NULL},
    {&op_args_suspend, "now", NULL},
    {&op_args_suspend_by_triple, "now", NULL},
    {&op_args_create_execution, "partition_id", NULL},
    {&op_args_renew_lease, "lease_history_grace_ms", NULL},
    {&op_args_create_execution, "execution_deadline_at", "deadline_at"},
    {&op_args_deliver_approval_signal, "maxlen", "signal_maxlen"},
    {&op_args_cancel_execution, "lease_id", "fence"},
    {&op_args_cancel_execution, "lease_epoch", "fence"},
    {&op_args_cancel_execution, "attempt_id", "fence"},
    {&op_args_create_budget, "dimensions", "limits"},
    {&op_args_create_budget, "hard_limits", "limits"},
    {&op_args_create_budget, "soft_limits", "limits"},
};

static bool is_trait_field(const struct ff_struct *s, const struct json *object,
                           struct ff_str name) {
  for (size_t i = 0; i < ARRAY_LEN(trait_fields); i++)
    if (trait_fields[i].args == s && text_equal_c(name, trait_fields[i].name))
      return !trait_fields[i].argument || json_member(object, trait_fields[i].argument);
  return false;
}

static enum ff_rc reject_field(const struct ff_struct *s, const char *parent, struct ff_str name,
                               struct arena *arena, struct ff_error *e) {
  const char *path =
      arena_printf(arena, "%s" TEXT_FMT, parent, TEXT_ARG(text_cut(name, SHOWN_MAX))).ptr;
  const char *meant = NULL;
  size_t nearest = MEANT_NOT;
  for (uint32_t i = 0; i < s->field_count; i++) {
    size_t distance = meant_distance(name, ff_text(s->fields[i].name));
    if (distance >= nearest) continue;
    nearest = distance;
    meant = s->fields[i].name;
  }
  if (meant)
    return error_field(e, FF_CODE_invalid_input, path, "%s: unknown field; did you mean `%s`?",
                       path, meant);
  return error_field(e, FF_CODE_invalid_input, path,
                     "%s: unknown field; remove it, or use a field of %s (see /v1/openapi.json)",
                     path, s->name);
}

static enum ff_rc check_object(const struct ff_struct *s, const struct json *object,
                               const char *parent, struct arena *arena, struct ff_error *e) {
  for (const struct json *m = object->first; m; m = m->next) {
    const struct ff_field *f = values_field(s, m->key);
    if (m->type == JSON_NULL || (!f && is_trait_field(s, object, m->key))) continue;
    if (!f) return reject_field(s, parent, m->key, arena, e);
    if (f->type == FF_FIELD_STRUCT)
      TRY(check_object(f->fields, m, arena_printf(arena, "%s%s.", parent, f->name).ptr, arena, e));
    if (f->type != FF_FIELD_LIST) continue;
    size_t index = 0;
    for (const struct json *item = m->first; item; item = item->next) {
      struct ff_str path = arena_printf(arena, "%s%s[%zu].", parent, f->name, index++);
      TRY(check_object(f->fields, item, path.ptr, arena, e));
    }
  }
  return FF_OK;
}

enum ff_rc wire_reject_unknown(const struct ff_struct *s, const struct json *object,
                               struct arena *arena, struct ff_error *e) {
  return check_object(s, object, "", arena, e);
}
