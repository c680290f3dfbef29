/*
 * The stored value of a mark, `<state> <id> <other side>`, and the error that it stands for: see mark.h.
 *
 * Calls no store, so that the store modules can check the marks while they connect.
 */
#include "store/mark.h"

#include "base/error.h"

const char *const mark_names[MARK_PLACES] = {MARK_PREFIX "source", MARK_PREFIX "target"};
static const char *const states[] = {"none", "moving", "moved", "filling", "restoring"};

void mark_format(const struct mark *mark, char out[MARK_VALUE_MAX]) {
  snprintf(out, MARK_VALUE_MAX, "%s %s %s", states[mark->state], mark->id, mark->other);
}

enum ff_rc mark_parse(struct ff_str value, struct mark *out, struct ff_error *e) {
  char text[MARK_VALUE_MAX], state[16] = "";
  snprintf(text, sizeof text, TEXT_FMT, TEXT_ARG(value));
  *out = (struct mark){.state = MARK_NONE};
  if (sscanf(text, "%15s %32s %299[^\n]", state, out->id, out->other) == 3)
    for (unsigned i = MARK_MOVING; i < ARRAY_LEN(states); i++)
      if (strcmp(state, states[i]) == 0) out->state = (enum mark_state)i;
  if (out->state != MARK_NONE) return FF_OK;
  return error_field(e, FF_CODE_corruption, "value", "setting: value: invalid move marker: %.60s",
                     text);
}

enum ff_rc mark_reject(const struct mark *mark, struct ff_error *e) {
  switch (mark->state) {
    case MARK_NONE: break;
    case MARK_MOVED:
      return error_set(e, FF_CODE_config, "this store has moved; use %s instead", mark->other);
    case MARK_MOVING:
      return error_set(e, FF_CODE_unavailable,
                       "this store is being moved to %s; let `ff move` finish, or undo it with "
                       "`ff move --cancel`",
                       mark->other);
    case MARK_FILLING:
      return error_set(e, FF_CODE_unavailable,
                       "a move from %s into this store is incomplete; run the same `ff move` again",
                       mark->other);
    case MARK_RESTORING:
      return error_set(e, FF_CODE_unavailable,
                       "a restore of %s into this store is incomplete; empty the store and restore "
                       "again",
                       mark->other);
  }
  return FF_OK;
}

enum ff_rc mark_check_value(struct ff_str value, bool running, struct ff_error *e) {
  struct mark mark;
  struct ff_error why;
  TRY(mark_parse(value, &mark, e));
  if (!running) return mark_reject(&mark, e);
  return mark_reject(&mark, &why) ? error_set(e, FF_CODE_transport, "%s", why.detail) : FF_OK;
}
