/*
 * The conversion between the worker protocol's structs and the public ones drops no field.
 *
 * The tests go through the descriptions of the public structs, so they cover every public field.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "op/command/public_structs.h"
#include "op/values/values.h"

static struct arena arena;
static unsigned last_value;

struct list {
  void *items;
  size_t count;
};

static struct ff_str new_text(void) { return arena_printf(&arena, "v%u", ++last_value); }

static struct list new_texts(size_t count) {
  struct ff_str *items = ARENA_ARRAY(&arena, struct ff_str, count);
  for (size_t i = 0; i < count; i++) items[i] = new_text();
  return (struct list){items, 1};
}

/* These fields replace others in a public step, so two_fields_of_a_step_stand_for_several sets them one at a time. */
static void clear_packed_fields(struct history_step *step) {
  step->inputs_digest = step->inbox = (struct ff_str){NULL, 0};
  step->unconfirmed = step->chose_signal = step->chose_request = false;
}

/* Gives every field its own value, and every list one item, whose index is therefore 0. */
static void *fill(const struct ff_struct *s, void *values) {
  if (!values) values = arena_zalloc(&arena, s->size);
  for (const struct ff_field *f = s->fields; f < s->fields + s->field_count; f++) {
    void *at = (char *)values + f->offset;
    bool is_index = strcmp(f->name, "run") == 0 || strcmp(f->name, "command") == 0;
    switch (f->type) {
      case FF_FIELD_BOOL:
      case FF_FIELD_WORD: *(uint8_t *)at = 1; break;
      case FF_FIELD_I32:
      case FF_FIELD_U32: *(uint32_t *)at = is_index ? 0 : ++last_value; break;
      case FF_FIELD_TEXT:
      case FF_FIELD_BYTES: *(struct ff_str *)at = new_text(); break;
      case FF_FIELD_ID: snprintf(at, sizeof(struct ff_id), "%u", ++last_value); break;
      case FF_FIELD_HANDLE: *(struct ff_handle *)at = (struct ff_handle){1, 1, 1, {7}}; break;
      case FF_FIELD_STRS: *(struct list *)at = new_texts(1); break;
      case FF_FIELD_PAIRS: *(struct list *)at = new_texts(2); break;
      case FF_FIELD_STRUCT: fill(f->fields, at); break;
      case FF_FIELD_LIST: *(struct list *)at = (struct list){fill(f->fields, NULL), 1}; break;
      case FF_FIELD_ERROR: (void)error_set(at, FF_CODE_stale_lease, "%u", ++last_value); break;
      default: *(uint64_t *)at = ++last_value; break;
    }
  }
  if (s == &op_internal_history_step) clear_packed_fields(values);
  return values;
}

static const char *json_of(const struct ff_struct *s, const void *values) {
  struct buffer out;
  buffer_init(&out);
  values_json(s, values, &out);
  const char *text = arena_text(&arena, buffer_text(&out)).ptr;
  buffer_fini(&out);
  return text;
}

/* Requires `json` to have the field's value under this name. */
static void require_field(const char *json, const char *name, const struct ff_field *field,
                          const void *values) {
  struct ff_field renamed = *field;
  renamed.name = name;
  const char *object = json_of(&(struct ff_struct){"", 0, 1, &renamed}, values);
  int len = (int)strlen(object) - 2;
  if (len == 0) fail_msg("%s is absent", field->name);
  if (!strstr(json, arena_printf(&arena, "%.*s,", len, object + 1).ptr) &&
      !strstr(json, object + 1))
    fail_msg("%s is not in %s", object, json);
}

/* `renames` has words such as "public=internal". Returns NULL if the field is not listed. */
static const char *internal_name(const char *renames, const char *field) {
  const char *list = arena_printf(&arena, " %s ", renames).ptr;
  if (strstr(list, arena_printf(&arena, " %s ", field).ptr)) return field;
  const char *found = strstr(list, arena_printf(&arena, " %s=", field).ptr);
  if (!found) return NULL;
  found = strchr(found, '=') + 1;
  return arena_text(&arena, text_of(found, strcspn(found, " "))).ptr;
}

/* Requires the internal struct, given as JSON, to have every value of the public struct `s`. A list in `s` that is one
 * of the parallel arrays is compared field by field, and so is a struct that has steps. */
static void require_fields(const char *json, const struct ff_struct *s, const void *values,
                           const char *renames) {
  static const char parallel[] =
      "tasks options strict handlers settings runs results details timeouts exposed origins "
      "redone steps warnings paused events";
  for (const struct ff_field *f = s->fields; f < s->fields + s->field_count; f++) {
    const char *name = internal_name(renames, f->name);
    const struct list *list = (const void *)((const char *)values + f->offset);
    if (name && !*name) continue; /* it has no internal form */
    if (f->type == FF_FIELD_LIST && internal_name(parallel, f->name)) {
      assert_int_equal(list->count, 1);
      require_fields(json, f->fields, list->items, renames);
    } else if (f->type == FF_FIELD_STRUCT && internal_name("step history page", f->name)) {
      require_fields(json, f->fields, (const char *)values + f->offset, renames);
    } else {
      require_field(json, name ? name : f->name, f, values);
    }
  }
}

static const void *convert_args(enum op_id op, const void *args) {
  assert_int_equal(args_from_public(op, &args, &arena, NULL), FF_OK);
  return args;
}

/* ---- commands ---- */

#define STEP "name "
#define DURATION "has_duration_ms=is_set duration_ms=ms "
#define RETRY_AFTER "has_retry_after_ms retry_after_ms "
static const char shared_fields[] =
    "type handle key has_started_after started_after running cleanup received";
/* The other public fields that each type uses, with their internal names. */
static const char *const used_fields[FF_command_type_COUNT] = {
    [FF_command_type_save_step] =
        STEP "value value_types input took_ms emitted values late detached=is_clock",
    [FF_command_type_fail_step] =
        STEP RETRY_AFTER "error value input took_ms attempt final has_retries retries backoff",
    [FF_command_type_acquire] = STEP "limits attempt",
    [FF_command_type_start_step] = STEP "undoes after",
    [FF_command_type_wait] = STEP DURATION
    "until signal question approvers event subject values=signals limits=requests",
    [FF_command_type_withdraw] = STEP,
    [FF_command_type_start_child] = STEP
    "execution_kind=task lane_id=queue value=input value_types=input_types "
    "inputs_digest compare_input tags policy limits "
    "extra_limits share definition trace priority group_size detached cancel_seen=reopens",
    [FF_command_type_take_signals] = STEP "signal",
    [FF_command_type_take_request] = STEP DURATION "signal=request",
    [FF_command_type_reply] = STEP "id=wait value value_types failed=has_error error",
    [FF_command_type_charge] = "unit amount",
    [FF_command_type_log] = "text id",
    [FF_command_type_emit] = STEP "values position attempt",
    [FF_command_type_progress] = "has_percent percent text=message took_ms=blocked_ms",
    [FF_command_type_expose] = "name value value_types position",
    [FF_command_type_suspend] = "after known_steps children cancel_seen",
    [FF_command_type_finish] = STEP RETRY_AFTER
    "value value_types cancelled error failed=has_error final emitted unused unusable open",
    [FF_command_type_continue_as_new] = "value=input value_types=input_types definition emitted",
    [FF_command_type_release] = "delay_ms crashed",
    [FF_command_type_snooze] = "delay_ms unused open",
    [FF_command_type_reject] = STEP "text=message id=missing_key",
    [FF_command_type_settle] = "final",
    [FF_command_type_confirm_failures] = "unused=steps",
    [FF_command_type_deliver_cancel] = "after open cancellation spread"};

static struct ff_apply_commands_args *filled_command(int type) {
  struct ff_apply_commands_args *args = fill(&op_args_apply_commands, NULL);
  ((struct ff_command *)args->commands.items)->type = (uint8_t)type;
  return args;
}

/* The JSON of a command's shared fields, or of the member of its union. */
static const char *json_of_command(const struct command *command, bool only_member) {
  struct buffer out;
  buffer_init(&out);
  for (uint32_t i = 0; i < op_internal_command.field_count; i++) {
    const struct ff_field *f = &op_internal_command.fields[i];
    if (f->type == FF_FIELD_STRUCT ? f->words == command->type : !only_member)
      values_json(&(struct ff_struct){"", 0, 1, f}, command, &out);
  }
  const char *text = arena_printf(&arena, TEXT_FMT, TEXT_ARG(buffer_text(&out))).ptr;
  buffer_fini(&out);
  return text;
}

/* Returns whether the type uses the field. */
static bool check_command_field(int type, size_t part, const struct ff_field *field) {
  const struct ff_apply_commands_args *given = filled_command(type);
  const void *parts[] = {given->commands.items, given->options.items, given->extras.items};
  const struct worker_commands_args *converted = convert_args(OP_worker_commands, given);
  const char *own = internal_name(used_fields[type], field->name);
  const char *name = own ? own : internal_name(shared_fields, field->name);
  bool is_in_member = own && (strcmp(own, "name") != 0 || type == FF_command_type_expose);
  if (name)
    require_field(json_of_command(converted->commands.items, is_in_member), name, field,
                  parts[part]);
  return name != NULL;
}

static void every_field_of_a_command_arrives(void **state) {
  const struct ff_struct *parts[] = {&op_struct_command, &op_struct_command_options,
                                     &op_struct_command_extras};
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(parts); i++)
    for (uint32_t j = 0; j < parts[i]->field_count; j++) {
      bool is_used = false;
      for (int type = 1; type < FF_command_type_COUNT; type++)
        if (used_fields[type]) is_used |= check_command_field(type, i, &parts[i]->fields[j]);
      if (!is_used) fail_msg("no type uses %s", parts[i]->fields[j].name);
    }
}

static void position_stands_in_for_known_steps(void **state) {
  struct ff_apply_commands_args *given = filled_command(FF_command_type_suspend);
  (void)state;
  given->extras.count = 0;
  const struct worker_commands_args *converted = convert_args(OP_worker_commands, given);
  assert_int_equal(converted->commands.items->suspend.known_steps, given->commands.items->position);
}

/* ---- whole calls ---- */

static void check_args(enum op_id op, const char *renames) {
  const struct ff_struct *s = op_infos[op_public_form(op)].args;
  void *given = fill(s, NULL);
  if (op == OP_worker_commands) {
    struct ff_apply_commands_args *claim = given;
    claim->commands.count = claim->options.count = claim->extras.count = 0;
    claim->encodings.count = 0;
  }
  require_fields(json_of(op_infos[op].args, convert_args(op, given)), s, given, renames);
}

static void every_other_argument_arrives(void **state) {
  (void)state;
  check_args(OP_worker_commands, "commands= options= extras= encodings=");
  check_args(OP_worker_register, "level=strict immediate=immediate_after_failure");
  check_args(OP_worker_events, "");
  check_args(OP_worker_steps, "");
  check_args(OP_worker_run_history, "");
  check_args(OP_worker_open_histories, "");
}

static void check_result(enum op_id op, const void *result, const char *renames) {
  const struct ff_struct *s = op_infos[op_public_form(op)].result;
  void *converted = arena_alloc(&arena, s->size);
  result_to_public(op, result, converted);
  require_fields(json_of(op_infos[op].result, result), s, converted, renames);
  ff_clear(converted);
}

#define THROTTLED "limit=throttled_by "

/* The internal result has no zeros, so a public field that is left at zero matches none of its values. */
static void every_field_of_a_result_is_set(void **state) {
  struct worker_commands_result *applied = fill(&op_internal_worker_commands_result, NULL);
  struct worker_events_result *watched = fill(&op_internal_worker_events_result, NULL);
  struct command_result *result = &((struct command_slot *)applied->results.items)->result;
  (void)state;
  result->stored_input = (struct ff_bytes){NULL, 0};
  result->retry_at = 0;
  result->steps.items = &result->step;
  ((struct redone_step *)applied->runs.items->redone.items)->has_all_keys = false;
  ((struct watch_event *)watched->events.items)->paused = false;
  check_result(OP_worker_commands, applied, THROTTLED "outcome= command= run= warning=");
  check_result(OP_worker_register, fill(&op_internal_worker_register_result, NULL), "");
  check_result(OP_worker_events, watched, THROTTLED);
  for (enum op_id op = OP_worker_steps; op <= OP_worker_open_histories; op++)
    check_result(op, fill(op_infos[op].result, NULL), THROTTLED);
}

static void check_packed_step(struct history_step step, const char *limit, const char *signal) {
  struct worker_steps_result page = {.history.steps = {&step, 1}};
  struct ff_read_history_result converted;
  step.signal = TEXT_LIT("add");
  result_to_public(OP_worker_steps, &page, &converted);
  const struct ff_history_step *packed = converted.history.steps.items;
  if (limit) assert_true(text_equal_c(packed->limit, limit));
  else assert_null(packed->limit.ptr);
  assert_string_equal(packed->signal.ptr, signal);
  ff_clear(&converted);
}

static void two_fields_of_a_step_stand_for_several(void **state) {
  struct ff_str digest = TEXT_LIT("digest");
  (void)state;
  check_packed_step((struct history_step){0}, NULL, "add");
  check_packed_step((struct history_step){.throttled_by = TEXT_LIT("api")}, "api", "add");
  check_packed_step((struct history_step){.inputs_digest = digest}, "digest", "add");
  check_packed_step((struct history_step){.inbox = TEXT_LIT("{}")}, "{}", "add");
  check_packed_step((struct history_step){.chose_signal = true}, "signal", "add");
  check_packed_step((struct history_step){.chose_request = true}, "request", "add");
  check_packed_step((struct history_step){.inputs_digest = digest, .unconfirmed = true}, "digest",
                    "unconfirmed");
}

static void some_public_fields_stand_for_several(void **state) {
  struct worker_commands_result *applied = fill(&op_internal_worker_commands_result, NULL);
  struct command_result *r = &((struct command_slot *)applied->results.items)->result;
  bool *grants[] = {&r->acquired, &r->started, &r->stay, &r->confirmed};
  struct ff_apply_commands_result converted;
  struct ff_watch_runs_result watched;
  (void)state;
  for (size_t granted = 0; granted <= ARRAY_LEN(grants); granted++) {
    for (size_t i = 0; i < ARRAY_LEN(grants); i++) *grants[i] = i == granted;
    result_to_public(OP_worker_commands, applied, &converted);
    assert_int_equal(converted.outcome, FF_outcome_claimed);
    assert_int_equal(converted.results.items->acquired, granted < ARRAY_LEN(grants));
    assert_int_equal(converted.results.items->step.due_at, r->retry_at);
    assert_string_equal(converted.results.items->step.value.ptr, r->stored_input.ptr);
    assert_string_equal(json_of(&op_struct_run_warning, &converted.warnings.items->warning),
                        json_of(&op_struct_run_warning, r->warnings.items));
    assert_non_null(strstr(converted.redone.items->name.ptr, FF_ALL_KEYS));
    ff_clear(&converted);
  }
  result_to_public(OP_worker_events, fill(&op_internal_worker_events_result, NULL), &watched);
  assert_string_equal(watched.events.items->reason.ptr, "paused");
  ff_clear(&watched);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(every_field_of_a_command_arrives),
      cmocka_unit_test(position_stands_in_for_known_steps),
      cmocka_unit_test(every_other_argument_arrives),
      cmocka_unit_test(every_field_of_a_result_is_set),
      cmocka_unit_test(two_fields_of_a_step_stand_for_several),
      cmocka_unit_test(some_public_fields_stand_for_several),
  };
  arena_init(&arena);
  int failed = cmocka_run_group_tests(tests, NULL, NULL);
  arena_fini(&arena);
  return failed;
}
