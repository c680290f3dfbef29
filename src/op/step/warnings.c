/*
 * See warnings.h.
 */
#include "op/step/warnings.h"

#include "base/json/json.h"

#define USE_UNDOES "Compensate in an after_failure handler with `undoes`."
#define USE_FRESH "If so, use --fresh instead, or check the effects if this retry has started. "
#define WARNING(code, ...) [WARNING_##code] = {#code, __VA_ARGS__}

/* A message is `before`, the step and `after`. */
static const struct {
  const char *code, *before, *after, *remedy;
  bool ends_with_retry;
} kinds[WARNING_COUNT] = {
    WARNING(undeclared_undo, "The retry keeps the result of step ",
            ", but the after_failure handler has run and may have undone it.",
            USE_FRESH "Declare what the handler undoes with `undoes`, which can be empty.", false),
    WARNING(compensation_cleared, "Step ",
            " ran after a failure and may have undone steps whose results the retry keeps.",
            USE_FRESH USE_UNDOES, false),
    WARNING(cleanup_may_be_skipped, "Step ",
            " was undone, so the retried run is cancelled there and may not reach its cleanup.",
            "Check that the cleanup finishes, or move it to the after_failure handler.", true),
    WARNING(undo_key_mismatch, "The retry keeps the result of step ",
            ", but an undo with a different key names that step and may have undone it.",
            USE_FRESH "Give each undo the key of its step, or use `undoes_all`.", false),
    WARNING(
        unknown_undo, "An undo names the step ",
        ", but the run has no step of that name, so the retry may keep a result that was undone.",
        USE_FRESH "If the step was renamed or misspelled, correct `undoes`.", false),
    WARNING(handler_delayed, "The after_failure handler is waiting for step ",
            " to return, for at most the worker's grace period.",
            "To start the handler at once, set its option `immediate` (ImmediateAfterFailure in "
            "Go).",
            true),
    WARNING(consumed_wait_cleared, "The retry clears the wait ",
            ", whose event or signal is not delivered again.",
            "Send it again with a new key, or retry from a later step.", true),
    WARNING(retried_after_cleanup, "A retry follows the cleanup step ",
            ", and reuses results that this step may have undone.", USE_UNDOES, false),
    WARNING(retried_after_request, "The run was asked to cancel. If the step ",
            " was cleanup, it may have undone steps whose results the retry keeps.",
            "If so, use `ff retry --fresh`, or check the effects if this retry has started.",
            false),
    WARNING(cleanup_not_reached, "The run began the cleanup step ",
            ", but then completed on a path without that step.",
            "Check whether the run's effects were undone. " USE_UNDOES, false),
    WARNING(set_aside_after_cleanup, "An invalid value was set aside after the cleanup step ",
            " had run, and the run continued.",
            "Check whether the run's effects were undone. " USE_UNDOES, false),
    WARNING(steps_not_reached, "The run was cancelled before it reached the completed step ",
            ", so any cleanup for that step in the task was skipped.",
            "Check whether the step needs to be undone. " USE_UNDOES, true),
    WARNING(
        cancellation_ignored,
        "The run had already received a cancellation request, so a later request was ignored.", "",
        "Use a plain cancel to end the run. Send a signal for a request that the task may decline.",
        true),
    WARNING(
        cancellation_repeated,
        "The run caught a cancellation request and continued as new, so it gets the request again.",
        "",
        "Use a plain cancel if the run loops. Send a signal for a request that the task may "
        "decline.",
        true),
    WARNING(invoked_for_request,
            "A cancellation request starts the run's next attempt, and a task without steps "
            "runs to its end.",
            "", "Use a plain cancel for a task without steps.", true),
    WARNING(child_discarded,
            "The retry of an ancestor may have discarded this child run, so a newer child may do "
            "the same work.",
            "", "Retry the root run instead.", false),
    WARNING(dismissed_run, "The run is retried although it was dismissed (", ").",
            "Cancel the run if its work is no longer wanted.", true),
    WARNING(blocked_child, "The retry repeats an undone step, but the child run ",
            " is blocked or dismissed, so the step may be undone again.",
            "Use --dry-run to see why, and resolve the child first.", true),
    WARNING(parent_keeps_failure,
            "The parent run continues with this child's earlier failure, and will not receive the "
            "result of the retry.",
            "", "If the parent run fails, retry it too.", true),
    WARNING(message_overtaken, "The wait ",
            " received a message while an older message with another name was unread.",
            "If their order matters, list both names in one `receive`.", false),
    WARNING(message_taken_by_older_wait, "The wait ",
            " ended without a message, because an older wait was still open and took it.",
            "Use `receive` with a timeout instead of a race, or cancel the waits that lose.",
            false),
    WARNING(undecryptable_value, "The value that the wait ", " received cannot be decrypted.",
            "If the worker's key is wrong, correct it and retry. If the sender's key was wrong, "
            "send the value again after a retry with",
            true),
    WARNING(child_outlasted_wait,
            "A child run was still unfinished 30 seconds after the cancellation request, so "
            "cleanup in the task did not wait for it.",
            "", "Check the child's effects. Name the child in an after_failure handler's `undoes`.",
            false),
    WARNING(result_incomplete,
            "The run completed, but a part of its result could not be stored, and reading that "
            "part fails.",
            "", "Return only values that JSON can hold, and rerun the run if you need the part.",
            true),
};

struct ff_str step_label(struct arena *arena, struct ff_str name, struct ff_str key) {
  return arena_printf(arena, "\"" TEXT_FMT "%s" TEXT_FMT "\"", TEXT_ARG(name),
                      key.len ? "\" with the key \"" : "", TEXT_ARG(key));
}

static struct ff_run_warning describe(struct arena *arena, const struct execution *x,
                                      enum warning_code code, struct ff_str step,
                                      struct ff_str key) {
  struct ff_run_warning w = {.code = ff_text(kinds[code].code),
                             .remedy = ff_text(kinds[code].remedy)};
  struct ff_str label = key.len ? key : TEXT_LIT("");
  exec_id_format(execution_id_of(x), &w.execution_id);
  if (step.len) w.step = step;
  if (key.len) w.key = key;
  if (step.len) label = step_label(arena, step, key);
  w.message = arena_printf(arena, "%s" TEXT_FMT "%s", kinds[code].before, TEXT_ARG(label),
                           kinds[code].after);
  if (code == WARNING_undecryptable_value)
    w.remedy = arena_printf(arena, "%s --from \"" TEXT_FMT "%s" TEXT_FMT "\".", kinds[code].remedy,
                            TEXT_ARG(step), key.len ? "\" --from-key \"" : "", TEXT_ARG(key));
  return w;
}

static void append(struct arena *arena, struct ff_run_warning w, struct ff_run_warnings *list) {
  struct ff_run_warning *items = ARENA_ARRAY(arena, struct ff_run_warning, list->count + 1);
  if (list->count) memcpy(items, list->items, list->count * sizeof *items);
  items[list->count++] = w;
  list->items = items;
}

void warning_append(struct arena *arena, const struct execution *x, enum warning_code code,
                    const struct step *s, struct ff_run_warnings *list) {
  struct ff_str none = TEXT_LIT("");
  append(arena, describe(arena, x, code, s ? s->name : none, s ? s->step_key : none), list);
}

void warning_append_detail(struct arena *arena, const struct execution *x, enum warning_code code,
                           const char *detail, struct ff_run_warnings *list) {
  append(arena, describe(arena, x, code, TEXT_LIT(""), arena_text(arena, ff_text(detail))), list);
}

/* ---- stored warnings ---- */

static const struct json *first_stored(struct arena *arena, const struct execution *x) {
  const struct json *all = NULL;
  bool is_valid = x->warnings.len && json_parse(x->warnings, arena, &all, NULL);
  return is_valid && all->type == JSON_OBJECT ? all->first : NULL;
}

/* Removes the field `code`, and appends `added` unless it is NULL. */
static void replace(struct arena *arena, struct execution *x, struct ff_str code,
                    const struct ff_run_warning *added) {
  struct buffer out;
  buffer_init(&out);
  buffer_append_char(&out, '{');
  for (const struct json *field = first_stored(arena, x); field; field = field->next)
    if (!text_equal(field->key, code)) json_append_field(&out, field);
  if (added) {
    buffer_printf(&out, "%s\"" TEXT_FMT "\":[", out.len > 1 ? "," : "", TEXT_ARG(code));
    json_write_text(&out, added->step);
    buffer_append_char(&out, ',');
    json_write_text(&out, added->key);
    buffer_append_char(&out, ']');
  }
  buffer_append_char(&out, '}');
  x->warnings = out.len > 2 ? arena_text(arena, buffer_text(&out)) : (struct ff_str){0};
  buffer_fini(&out);
}

bool warning_store(struct arena *arena, struct execution *x, const struct ff_run_warning *w) {
  struct ff_run_warnings stored = warnings_view(arena, x);
  for (size_t i = 0; i < stored.count; i++)
    if (text_equal(stored.items[i].message, w->message)) return false;
  replace(arena, x, w->code, w);
  return true;
}

void warnings_forget_ending(struct arena *arena, struct execution *x) {
  for (enum warning_code code = 0; code < WARNING_COUNT && x->warnings.len; code++)
    if (kinds[code].ends_with_retry) replace(arena, x, ff_text(kinds[code].code), NULL);
}

struct ff_run_warnings warnings_view(struct arena *arena, const struct execution *x) {
  struct ff_run_warnings list = {0};
  for (const struct json *field = first_stored(arena, x); field; field = field->next)
    for (enum warning_code code = 0; code < WARNING_COUNT; code++)
      if (text_equal_c(field->key, kinds[code].code) && field->count >= 2)
        append(arena, describe(arena, x, code, field->first->text, field->first->next->text),
               &list);
  return list;
}
