/*
 * edit_limit: merges an edit into the bounds that apply to a name, and stores them as set_limit or delete_limit would.
 */
#include "flowfabric/limit.h"
#include "op/edit_conflict.h"
#include "op/limit/limit.h"
#include "op/limit/window.h"

struct edit_prep {
  bool removes_running, removes_open, removes_per;
};

static enum ff_rc reject_zero(const char *field, struct ff_error *e) {
  return error_field(e, FF_CODE_invalid_input, field,
                     "must be at least 1, got 0; to stop the runs, pause them or their task");
}

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_edit_limit_args *a = args;
  struct edit_prep *p = prep;
  struct ff_str per;
  (void)config;
  TRY(limit_name_check(a->limit, "limit", true, e));
  TRY(windows_parse(a->per, "per", arena, &per, e));
  if (a->has_running && !a->running) return reject_zero("running", e);
  if (a->has_open && !a->open) return reject_zero("open", e);
  for (size_t i = 0; i < a->remove.count; i++) {
    struct ff_str name = a->remove.items[i];
    TRY(text_check(name, "remove", NAME_MAX_BYTES, e));
    if (text_equal_c(name, "running") && !a->running) p->removes_running = true;
    else if (text_equal_c(name, "open") && !a->open) p->removes_open = true;
    else if (text_equal_c(name, "per") && !a->per.len) p->removes_per = true;
    else
      return error_field(e, FF_CODE_invalid_input, "remove",
                         "must name running, open or per, and only a bound that the call does "
                         "not set; got \"" TEXT_FMT "\"",
                         TEXT_ARG(name));
  }
  return FF_OK;
}

static enum ff_rc view_bounds(struct tx *tx, struct ff_str name, struct ff_limit *out) {
  const struct named_limit *own = NULL;
  const struct named_limit *bounds = NULL;
  TRY(limit_find(tx, name, &own, &bounds));
  *out = (struct ff_limit){.limit = name, .defined = bounds, .inherited = bounds && bounds != own};
  if (!bounds) return FF_OK;
  if (bounds->max_running > 0) out->max_running = (uint32_t)bounds->max_running;
  if (bounds->max_open > 0) out->max_open = (uint32_t)bounds->max_open;
  out->per = windows_print(bounds->per, tx_arena(tx));
  return FF_OK;
}

static enum ff_rc run_operation(struct tx *tx, const struct op_code *code, const void *args,
                                void *result, struct ff_error *e) {
  void *prep = arena_zalloc(tx_arena(tx), code->prep_size + 1);
  TRY(code->prepare(tx_config(tx), args, prep, tx_arena(tx), e));
  return code->run(tx, args, prep, result, e);
}

static enum ff_rc delete_definition(struct tx *tx, const struct ff_limit *before,
                                    struct ff_error *e) {
  struct ff_delete_limit_args args = {sizeof args, before->limit};
  if (!before->inherited)
    return run_operation(tx, &op_code_delete_limit, &args, &(struct ff_delete_limit_result){0}, e);
  struct ff_str name = limit_base(before->limit);
  return error_field(e, FF_CODE_invalid_input, "remove",
                     "the bounds come from " TEXT_FMT ":*, so one must remain; raise it instead",
                     TEXT_ARG(name));
}

static enum ff_rc check_conflicts(struct arena *arena, struct ff_pairs expected,
                                  const struct ff_limit *before,
                                  const struct ff_set_limit_args *merged, struct ff_error *e) {
  struct ff_str per;
  TRY(windows_parse(merged->per, "per", arena, &per, e));
  struct edited_field fields[] = {{TEXT_LIT("running"), edited_number(arena, before->max_running),
                                   edited_number(arena, merged->running)},
                                  {TEXT_LIT("open"), edited_number(arena, before->max_open),
                                   edited_number(arena, merged->open)},
                                  {TEXT_LIT("per"), before->per, windows_print(per, arena)}};
  return edit_check_conflicts("limit", expected, fields, ARRAY_LEN(fields), e);
}

static bool expects_no_definition(struct ff_pairs expected) {
  for (size_t i = 0; i < expected.count; i++)
    if (expected.items[i].value.len) return false;
  return expected.count == 3;
}

static enum ff_rc edit_limit(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct ff_edit_limit_args *a = args;
  const struct edit_prep *p = prep;
  struct ff_edit_limit_result *r = result;
  TRY(view_bounds(tx, a->limit, &r->before));
  bool defines = expects_no_definition(a->expected) && (a->running || a->open || a->per.len);
  if (!r->before.defined && !defines)
    return error_field(e, FF_CODE_limit_not_found, "limit", "the limit " TEXT_FMT " is not defined",
                       TEXT_ARG(a->limit));
  struct ff_set_limit_args merged = {sizeof merged, a->limit, a->running, a->open, a->per};
  struct ff_set_limit_result stored = {0};
  if (!a->running && !p->removes_running) merged.running = r->before.max_running;
  if (!a->open && !p->removes_open) merged.open = r->before.max_open;
  if (!a->per.len && !p->removes_per) merged.per = r->before.per;
  TRY(check_conflicts(tx_arena(tx), a->expected, &r->before, &merged, e));
  if (!merged.running && !merged.open && !merged.per.len) {
    TRY(delete_definition(tx, &r->before, e));
    r->outcome = FF_outcome_deleted;
  } else {
    TRY(run_operation(tx, &op_code_set_limit, &merged, &stored, e));
    r->outcome = stored.outcome == FF_outcome_created ? FF_outcome_updated : stored.outcome;
  }
  return view_bounds(tx, a->limit, &r->after);
}

const struct op_code op_code_edit_limit = {sizeof(struct edit_prep), prepare, NULL, edit_limit};
