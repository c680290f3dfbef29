/*
 * Matches the names of tasks, queues and events against the limits of a caller.
 */
#include "base/caller.h"

static bool name_matches(struct ff_str pattern, struct ff_str name) {
  if (pattern.len && pattern.ptr[pattern.len - 1] == '*') {
    pattern.len--;
    if (name.len > pattern.len) name.len = pattern.len;
  }
  return text_equal(pattern, name);
}

bool names_match(struct ff_strs patterns, struct ff_str name) {
  for (size_t i = 0; i < patterns.count; i++)
    if (name_matches(patterns.items[i], name)) return true;
  return false;
}

bool names_match_all(struct ff_strs patterns) { return names_match(patterns, TEXT_LIT("")); }

/* A failure handler receives the input of the failed run, so it counts as that run's task. Otherwise `billing.*` would
 * cover the handler of the task `billing`. */
bool name_limits_allow_task(const struct name_limits *limits, struct ff_str task) {
  struct ff_str suffix = TEXT_LIT(".after_failure");
  if (task.len > suffix.len &&
      text_equal(text_of(task.ptr + task.len - suffix.len, suffix.len), suffix))
    task.len -= suffix.len;
  return names_match(limits->tasks, task);
}

bool caller_allows_run(const struct caller *caller, struct ff_str task, struct ff_str queue) {
  for (size_t i = 0; caller && i < caller->limit_count; i++) {
    const struct name_limits *limits = &caller->limits[i];
    if (name_limits_allow_task(limits, task) && names_match(limits->queues, queue)) return true;
  }
  return !caller_is_limited(caller);
}

bool caller_allows_task(const struct caller *caller, struct ff_str task) {
  for (size_t i = 0; caller && i < caller->limit_count; i++)
    if (name_limits_allow_task(&caller->limits[i], task)) return true;
  return !caller_is_limited(caller);
}

bool caller_allows_queue(const struct caller *caller, struct ff_str queue) {
  for (size_t i = 0; caller && i < caller->limit_count; i++)
    if (names_match(caller->limits[i].queues, queue)) return true;
  return !caller_is_limited(caller);
}

/* Only the pattern `*` matches the empty name. */
bool caller_owns_task(const struct caller *caller, struct ff_str task) {
  return caller_allows_run(caller, task, TEXT_LIT(""));
}

bool caller_owns_queue(const struct caller *caller, struct ff_str queue) {
  return caller_allows_run(caller, TEXT_LIT(""), queue);
}

bool caller_allows_event(const struct caller *caller, struct ff_str event) {
  for (size_t i = 0; caller && i < caller->limit_count; i++)
    if (names_match(caller->limits[i].events, event)) return true;
  return !caller_is_limited(caller);
}

static bool names_equal(struct ff_strs a, struct ff_strs b) {
  for (size_t i = 0; i < a.count && i < b.count; i++)
    if (!text_equal(a.items[i], b.items[i])) return false;
  return a.count == b.count;
}

bool callers_have_same_limits(const struct caller *a, const struct caller *b) {
  if (a == b) return true;
  if (!a || !b) return !caller_is_limited(a) && !caller_is_limited(b);
  for (size_t i = 0; i < a->limit_count && i < b->limit_count; i++)
    if (!names_equal(a->limits[i].tasks, b->limits[i].tasks) ||
        !names_equal(a->limits[i].queues, b->limits[i].queues) ||
        !names_equal(a->limits[i].events, b->limits[i].events))
      return false;
  return a->limit_count == b->limit_count;
}
