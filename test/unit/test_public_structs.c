/*
 * The conversion between the worker protocol's structs and the public ones drops no field.
 *
 * The tests fill a public struct through its description, so they cover every field that it has.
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
  return values;
}

/* The JSON of a whole struct, or of one of its fields. */
static const char *json_of(const struct ff_struct *s, const struct ff_field *field,
                           const void *values) {
  struct ff_struct part = {s->name, s->size, 1, field};
  struct buffer out;
  buffer_init(&out);
  values_json(field ? &part : s, values, &out);
  const char *text = arena_text(&arena, buffer_text(&out)).ptr;
  buffer_fini(&out);
  return text;
}

static const void *round_trip_args(enum op_id op, const void *args) {
  assert_int_equal(args_from_public(op, &args, &arena, NULL), FF_OK);
  assert_int_equal(args_to_public(op, &args, &arena, NULL), FF_OK);
  return args;
}

static void check_result(enum op_id op, const void *args, const void *result) {
  const struct ff_struct *s = op_infos[op_public_form(op)].result;
  void *internal = arena_alloc(&arena, op_infos[op].result_size);
  void *restored = arena_alloc(&arena, s->size);
  result_from_public(op, args, result, internal);
  result_to_public(op, internal, restored);
  ff_clear(internal);
  assert_string_equal(json_of(s, NULL, restored), json_of(s, NULL, result));
  ff_clear(restored);
}

/* ---- commands ---- */

#define STEP "name "
#define DURATION "has_duration_ms duration_ms "
#define RETRY_AFTER "has_retry_after_ms retry_after_ms "
static const char shared_fields[] =
    "type handle key has_started_after started_after running cleanup received";
/* The other public fields that each type uses. */
static const char *const used_fields[FF_command_type_COUNT] = {
    [FF_command_type_save_step] =
        STEP "value value_types input took_ms emitted values late detached",
    [FF_command_type_fail_step] =
        STEP RETRY_AFTER "error input took_ms attempt final has_retries retries backoff",
    [FF_command_type_acquire] = STEP "limits attempt",
    [FF_command_type_start_step] = STEP "undoes after",
    [FF_command_type_wait] =
        STEP DURATION "until signal question approvers event subject values limits",
    [FF_command_type_withdraw] = STEP,
    [FF_command_type_start_child] = STEP
    "execution_kind lane_id value value_types inputs_digest compare_input tags policy limits "
    "extra_limits share definition trace priority group_size detached cancel_seen",
    [FF_command_type_take_signals] = STEP "signal",
    [FF_command_type_take_request] = STEP DURATION "signal",
    [FF_command_type_reply] = STEP "id value value_types failed error",
    [FF_command_type_charge] = "unit amount",
    [FF_command_type_log] = "text id",
    [FF_command_type_emit] = STEP "values position attempt",
    [FF_command_type_progress] = "has_percent percent text took_ms",
    [FF_command_type_expose] = "name value value_types position",
    [FF_command_type_suspend] = "after known_steps children cancel_seen",
    [FF_command_type_finish] = STEP RETRY_AFTER
    "value value_types cancelled error failed final emitted unused unusable open",
    [FF_command_type_continue_as_new] = "value value_types definition emitted",
    [FF_command_type_release] = "delay_ms crashed",
    [FF_command_type_snooze] = "delay_ms unused open",
    [FF_command_type_reject] = STEP "text id",
    [FF_command_type_settle] = "final",
    [FF_command_type_confirm_failures] = "unused",
    [FF_command_type_deliver_cancel] = "after open cancellation spread"};

static bool is_used(int type, const char *field) {
  const char *list = arena_printf(&arena, " %s %s ", shared_fields, used_fields[type]).ptr;
  return strstr(list, arena_printf(&arena, " %s ", field).ptr) != NULL;
}

static struct ff_apply_commands_args *filled_command(int type) {
  struct ff_apply_commands_args *args = fill(&op_args_apply_commands, NULL);
  ((struct ff_command *)args->commands.items)->type = (uint8_t)type;
  return args;
}

static void check_command_part(int type, const struct ff_struct *s, const void *given,
                               const void *restored) {
  for (const struct ff_field *f = s->fields; f < s->fields + s->field_count; f++)
    if (is_used(type, f->name)) assert_string_equal(json_of(s, f, restored), json_of(s, f, given));
}

static void each_type_keeps_its_fields(void **state) {
  (void)state;
  for (int type = 1; type < FF_command_type_COUNT; type++) {
    if (!used_fields[type]) continue; /* the type has no public form */
    const struct ff_apply_commands_args *given = filled_command(type);
    const struct ff_apply_commands_args *back = round_trip_args(OP_worker_commands, given);
    check_command_part(type, &op_struct_command, given->commands.items, back->commands.items);
    check_command_part(type, &op_struct_command_options, given->options.items, back->options.items);
    check_command_part(type, &op_struct_command_extras, given->extras.items, back->extras.items);
  }
}

static void some_type_uses_each_field(void **state) {
  const struct ff_struct *parts[] = {&op_struct_command, &op_struct_command_options,
                                     &op_struct_command_extras};
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(parts); i++)
    for (uint32_t j = 0; j < parts[i]->field_count; j++) {
      bool is_found = false;
      for (int type = 1; type < FF_command_type_COUNT; type++)
        is_found |= used_fields[type] && is_used(type, parts[i]->fields[j].name);
      if (!is_found) fail_msg("no type uses %s", parts[i]->fields[j].name);
    }
}

static void position_stands_in_for_known_steps(void **state) {
  struct ff_apply_commands_args *given = filled_command(FF_command_type_suspend);
  (void)state;
  given->extras.count = 0;
  const struct ff_apply_commands_args *back = round_trip_args(OP_worker_commands, given);
  assert_int_equal(back->extras.items->known_steps, given->commands.items->position);
}

static void a_field_without_a_public_form_is_rejected(void **state) {
  struct command *command = ARENA_NEW(&arena, struct command);
  const void *args = &(struct worker_commands_args){.commands = {command, 1}};
  struct ff_error error;
  (void)state;
  command->type = FF_command_type_log;
  command->name = TEXT_LIT("a log has no step");
  assert_int_equal(args_to_public(OP_worker_commands, &args, &arena, &error), FF_VALIDATION);
  assert_string_equal(error.field, "commands");
}

static void results_and_claimed_runs_keep_their_fields(void **state) {
  static const int grants[] = {FF_command_type_acquire, FF_command_type_start_step,
                               FF_command_type_start_child, FF_command_type_confirm_failures};
  struct ff_apply_commands_result *result = fill(&op_result_apply_commands, NULL);
  (void)state;
  result->outcome = FF_outcome_claimed;
  for (size_t i = 0; i < ARRAY_LEN(grants); i++)
    check_result(OP_worker_commands, filled_command(grants[i]), result);
  ((struct ff_command_slot *)result->results.items)->step.name = (struct ff_str){NULL, 0};
  ((struct ff_redone_step *)result->redone.items)->name = TEXT_LIT("book" FF_ALL_KEYS);
  check_result(OP_worker_commands, filled_command(FF_command_type_start_child), result);
}

/* ---- whole calls ---- */

static void arguments_keep_their_fields(void **state) {
  static const enum op_id ops[] = {OP_worker_commands, OP_worker_register, OP_worker_events};
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(ops); i++) {
    const struct ff_struct *s = op_infos[op_public_form(ops[i])].args;
    void *given = fill(s, NULL);
    if (ops[i] == OP_worker_commands) {
      struct ff_apply_commands_args *claim = given;
      claim->commands.count = claim->options.count = claim->extras.count = 0;
    }
    assert_string_equal(json_of(s, NULL, round_trip_args(ops[i], given)), json_of(s, NULL, given));
  }
}

static void other_results_keep_their_fields(void **state) {
  struct ff_watch_runs_result *watched = fill(&op_result_watch_runs, NULL);
  struct ff_run_event *event = (struct ff_run_event *)watched->events.items;
  (void)state;
  check_result(OP_worker_register, NULL, fill(&op_result_register_tasks, NULL));
  event->type = FF_run_event_type_cancel;
  check_result(OP_worker_events, NULL, watched);
  event->type = FF_run_event_type_step;
  event->reason = TEXT_LIT("paused");
  check_result(OP_worker_events, NULL, watched);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(each_type_keeps_its_fields),
      cmocka_unit_test(some_type_uses_each_field),
      cmocka_unit_test(position_stands_in_for_known_steps),
      cmocka_unit_test(a_field_without_a_public_form_is_rejected),
      cmocka_unit_test(results_and_claimed_runs_keep_their_fields),
      cmocka_unit_test(arguments_keep_their_fields),
      cmocka_unit_test(other_results_keep_their_fields),
  };
  arena_init(&arena);
  int failed = cmocka_run_group_tests(tests, NULL, NULL);
  arena_fini(&arena);
  return failed;
}
