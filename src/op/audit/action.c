/*
 * Derives an audit_action from the arguments and the result of any operation.
 *
 * Strings are recorded only from an allowlist, because entries outlive the erasure of a run. A new
 * argument therefore cannot put a value, a key, a comment or a secret into the audit log.
 */
#include "op/audit/audit.h"
#include "op/values/values.h"
#include "op_access.h"

#include <inttypes.h>

enum { TEXT_MAX_BYTES = 256 };

enum audit_mode { AUDIT_QUIET, AUDIT_TOLD, AUDIT_OVERRIDE, AUDIT_SUBMISSION };
static const uint8_t modes[OP_ALL_COUNT] = {
#define X(name, scopes, credentials, audit) [OP_##name] = (audit),
    OP_ACCESS(X)
#undef X
};

static const char *const subject_names[] = {
    "execution_id", "flow_id", "budget_id", "quota_policy_id", "lane_id",
    "name",         "limit",   "kid",       "new_kid",         NULL};
static const char *const detail_names[] = {
    "namespace",  "execution_kind", "signal_name", "state",     "share",
    "expression", "zone",           "per",         "from_step", NULL};

static bool is_listed(const char *const *names, const char *name) {
  while (*names && strcmp(*names, name) != 0) names++;
  return *names != NULL;
}

static const void *value_of(const struct ff_field *field, const void *values) {
  return (const char *)values + field->offset;
}

bool audit_applies(enum op_id op, const void *args, bool with_submissions) {
  if (modes[op] == AUDIT_SUBMISSION) return with_submissions;
  if (modes[op] != AUDIT_OVERRIDE) return modes[op] == AUDIT_TOLD;
  const struct ff_str *source = value_of(values_field(op_infos[op].args, TEXT_LIT("source")), args);
  return text_equal_c(*source, "operator_override");
}

void audit_add_detail(struct audit_action *action, const char *key, struct ff_str value) {
  if (!value.len || action->detail_count == AUDIT_DETAILS_MAX) return;
  for (size_t i = 0; i < action->detail_count; i++)
    if (text_equal_c(action->details[i].key, key)) return;
  action->details[action->detail_count++] = (struct ff_pair){ff_text(key), value};
}

void audit_add_answer(struct audit_action *action, struct ff_bytes payload) {
  struct ff_str answer = text_of(payload.ptr, payload.len);
  if (answer.len && answer.ptr[0] == '{') return; /* it may be an encrypted "yes" */
  audit_add_detail(action, "answer", ff_text(text_is_yes(answer) ? "approved" : "rejected"));
}

static struct ff_str copy_valid_text(struct ff_str text, struct arena *arena) {
  char copy[TEXT_MAX_BYTES + 1];
  struct ff_str start = text_cut(text, TEXT_MAX_BYTES);
  snprintf(copy, sizeof copy, TEXT_FMT, TEXT_ARG(start));
  text_make_utf8(copy);
  return arena_text(arena, ff_text(copy));
}

static void set_run(struct audit_action *action, struct ff_str id) {
  struct exec_id run;
  if (exec_id_parse(id, "execution_id", UINT16_MAX + 1, &run, NULL) == FF_OK) action->run = run;
}

static void add_text(struct audit_action *action, const char *name, struct ff_str text,
                     struct arena *arena) {
  /* A run's share often names its customer, and is erased with the run. */
  if (!text.len || (modes[action->op] == AUDIT_SUBMISSION && strcmp(name, "share") == 0)) return;
  bool names_object = is_listed(subject_names, name);
  if (strcmp(name, "execution_id") == 0) set_run(action, text);
  if (names_object && !action->subject_field) {
    action->subject_field = name;
    action->subject = copy_valid_text(text, arena);
  } else if (names_object || is_listed(detail_names, name)) {
    audit_add_detail(action, name, copy_valid_text(text, arena));
  }
}

/* Absent for other types, and for an option that was omitted. A priority of 0 is a real value. */
static struct ff_str format_option(const struct ff_field *field, const void *value,
                                   struct arena *arena) {
  if (field->type == FF_FIELD_BOOL && *(const bool *)value && !values_is_presence(field))
    return TEXT_LIT("true");
  if (field->type == FF_FIELD_I32) return arena_printf(arena, "%" PRId32, *(const int32_t *)value);
  if (field->type == FF_FIELD_U32 && *(const uint32_t *)value)
    return arena_printf(arena, "%" PRIu32, *(const uint32_t *)value);
  if (field->type == FF_FIELD_U64 && *(const uint64_t *)value)
    return arena_printf(arena, "%" PRIu64, *(const uint64_t *)value);
  return (struct ff_str){0};
}

void audit_describe_item(enum op_id op, const struct ff_struct *fields, const void *item,
                         struct arena *arena, struct audit_action *out) {
  /* An entry names the signal that was sent, whichever operation sent it. */
  bool sends_signal = op == OP_signal_run || op == OP_answer_approval;
  *out = (struct audit_action){.op = sends_signal ? OP_send_signal : op};
  if (op == OP_answer_approval) {
    const struct ff_answer_approval_args *answer = item;
    audit_add_detail(out, "answer", ff_text(answer->reject ? "rejected" : "approved"));
    add_text(out, "execution_id", answer->execution_id, arena);
    add_text(out, "name", answer->name, arena);
    return;
  }
  if (op == OP_deliver_approval_signal) {
    struct ff_str name = ((const struct ff_deliver_approval_signal_args *)item)->signal_name;
    if (text_equal_c(name, "approved")) audit_add_detail(out, "answer", TEXT_LIT("approved"));
    if (text_equal_c(name, "rejected")) audit_add_detail(out, "answer", TEXT_LIT("rejected"));
  }
  if (op == OP_send_signal) {
    const struct ff_send_signal_args *signal = item;
    if (signal->answer) audit_add_answer(out, signal->payload);
  }
  if (op == OP_set_config) /* a value is stored only if it is a valid number or word */
    audit_add_detail(out, "value",
                     copy_valid_text(((const struct ff_set_config_args *)item)->value, arena));
  if (op == OP_discard_runs) {
    size_t count = ((const struct ff_discard_runs_args *)item)->execution_ids.count;
    audit_add_detail(out, "selected", arena_printf(arena, "%zu", count));
  }
  for (uint32_t i = 0; i < fields->field_count; i++) {
    const struct ff_field *field = &fields->fields[i];
    const void *value = value_of(field, item);
    if (field->type == FF_FIELD_TEXT)
      add_text(out, field->name, *(const struct ff_str *)value, arena);
    else audit_add_detail(out, field->name, format_option(field, value, arena));
  }
}

void audit_describe(enum op_id op, const void *args, struct arena *arena,
                    struct audit_action *out) {
  audit_describe_item(op, op_infos[op].args, args, arena, out);
}

void audit_add_result(struct audit_action *action, const struct ff_struct *fields,
                      const void *result, struct arena *arena) {
  const struct ff_field *outcome = values_field(fields, TEXT_LIT("outcome"));
  const struct ff_field *run = values_field(fields, TEXT_LIT("execution_id"));
  int word = outcome ? *(const uint8_t *)value_of(outcome, result) : FF_outcome_none;
  if (fields == op_infos[OP_answer_approval].result) {
    const struct ff_answer_approval_result *answered = result;
    add_text(action, "name", answered->name, arena);
    if (answered->signal_id.text[0]) action->op = OP_deliver_approval_signal;
  }
  if (word != FF_outcome_none && word != FF_outcome_ok)
    audit_add_detail(action, "result", ff_text(ff_word(FF_WORD_outcome, word)));
  if (!run || run->type != FF_FIELD_ID || !uuid_is_nil(action->run.uuid)) return;
  const struct ff_id *id = value_of(run, result);
  set_run(action, ff_text(id->text));
  if (modes[action->op] != AUDIT_SUBMISSION) return;
  if (action->subject_field) audit_add_detail(action, action->subject_field, action->subject);
  action->subject_field = run->name;
  action->subject = arena_text(arena, ff_text(id->text));
}

struct ff_str audit_subject(const struct audit_action *action, struct arena *arena) {
  struct ff_id plain;
  bool is_run = action->subject_field && strcmp(action->subject_field, "execution_id") == 0;
  if (!is_run || uuid_is_nil(action->run.uuid)) return action->subject;
  exec_id_format_plain(action->run, &plain);
  return arena_text(arena, ff_text(plain.text));
}
