/*
 * The subscriptions of tasks: see subscriptions.h.
 */
#include "op/publish/subscriptions.h"

#include "base/lines.h"
#include "op/publish/event.h"

enum { NAMES_MAX = 16, RESTART_MS = 600000 };

static enum ff_rc add_lines(struct ff_strs names, const char *field, struct arena *arena,
                            struct ff_str *lines, struct ff_error *e) {
  if (names.count > NAMES_MAX)
    return error_field(e, FF_CODE_invalid_input, field, "must list at most %d events, got %zu",
                       NAMES_MAX, names.count);
  for (size_t i = 0; i < names.count; i++) {
    TRY(event_check_name(names.items[i], field, e));
    struct ff_str line = arena_printf(arena, "%s\t" TEXT_FMT, field, TEXT_ARG(names.items[i]));
    *lines = lines_prepend(arena, *lines, line);
  }
  return FF_OK;
}

enum ff_rc subscriptions_parse(const struct declared_task *task, struct arena *arena,
                               struct ff_str *lines, struct ff_error *e) {
  TRY(add_lines(task->on, "on", arena, lines, e));
  return add_lines(task->cancel_on, "cancel_on", arena, lines, e);
}

static bool starts_runs(struct ff_str line) { return text_equal_c(line_pair(line).key, "on"); }

/* Removes the end time from a line. Returns INT64_MAX if the line has none. */
static int64_t take_end_time(struct ff_str *line) {
  struct ff_pair parts = line_pair(*line);
  int64_t ends_at = 0;
  if (!parse_i64(parts.key, &ends_at)) return INT64_MAX;
  *line = parts.value;
  return ends_at;
}

static struct ff_str add_active_names(struct tx *tx, struct ff_str names, struct ff_str lines,
                                      const char *option) {
  for (struct ff_str line; lines_next(&lines, &line);)
    if (take_end_time(&line) > tx_now(tx) && text_equal_c(line_pair(line).key, option))
      names = lines_prepend(tx_arena(tx), names, line_pair(line).value);
  return names;
}

struct ff_str subscribed_events(struct tx *tx, const struct registered_task *task,
                                const char *option) {
  struct ff_str none = {0};
  return task ? add_active_names(tx, none, task->subscriptions, option) : none;
}

struct ff_str subscriptions_with_option(struct arena *arena, struct ff_str lines,
                                        const char *option) {
  struct ff_strs all = lines_split(arena, lines);
  struct ff_str kept = {0};
  for (size_t i = all.count; i-- > 0;)
    if (text_equal_c(line_pair(all.items[i]).key, option))
      kept = lines_prepend(arena, kept, all.items[i]);
  return kept;
}

struct ff_str subscription_starts(struct tx *tx, const struct event_subscription *subscription) {
  return add_active_names(tx, subscription->starts, subscription->ending, "on");
}

struct ff_str subscription_cancels(struct tx *tx, const struct event_subscription *subscription) {
  return add_active_names(tx, subscription->cancels, subscription->ending, "cancel_on");
}

/* ---- changes ---- */

static enum ff_rc edit_subscription(struct tx *tx, struct ff_str event,
                                    struct event_subscription **out) {
  struct event_subscription key = {.name = event};
  const struct event_subscription *stored = NULL;
  TRY(tx_get_event_subscription(tx, &key, &stored));
  *out = stored ? tx_edit_event_subscription(tx, stored) : tx_insert_event_subscription(tx, &key);
  return FF_OK;
}

/* Also removes the subscriptions that have expired. */
static void remove_endings(struct tx *tx, struct event_subscription *s, struct ff_str option,
                           struct ff_str tasks) {
  struct ff_str kept = {0};
  for (struct ff_str rest = s->ending, ending; lines_next(&rest, &ending);) {
    struct ff_str line = ending;
    if (take_end_time(&line) <= tx_now(tx)) continue;
    if (!text_equal(line_pair(line).key, option) || !lines_contain(tasks, line_pair(line).value))
      kept = lines_prepend(tx_arena(tx), kept, ending);
  }
  s->ending = kept;
}

static struct ff_str with_membership(struct arena *arena, struct ff_str tasks, struct ff_str task,
                                     bool is_member) {
  struct ff_strs before = lines_split(arena, tasks);
  struct ff_str *after = ARENA_ARRAY(arena, struct ff_str, before.count + 1);
  size_t count = 0;
  for (size_t i = 0; i < before.count; i++)
    if (!text_equal(before.items[i], task)) after[count++] = before.items[i];
  if (is_member) after[count++] = task;
  return lines_join(arena, (struct ff_strs){after, count});
}

static enum ff_rc set_subscribed(struct tx *tx, struct ff_str task, struct ff_str line,
                                 bool is_subscribed) {
  struct event_subscription key = {.name = line_pair(line).value};
  const struct event_subscription *stored = NULL;
  struct event_subscription *s = NULL;
  TRY(tx_get_event_subscription(tx, &key, &stored));
  if (!stored && !is_subscribed) return FF_OK;
  TRY(edit_subscription(tx, key.name, &s));
  struct ff_str *tasks = starts_runs(line) ? &s->starts : &s->cancels;
  *tasks = with_membership(tx_arena(tx), *tasks, task, is_subscribed);
  remove_endings(tx, s, line_pair(line).key, task);
  if (!s->starts.len && !s->cancels.len && !s->ending.len) tx_delete_event_subscription(tx, s);
  return FF_OK;
}

/* This also covers the subscriptions that an earlier release has stored. */
static enum ff_rc record_cancels_since(struct tx *tx, struct ff_str event) {
  const struct event_subscription *stored = NULL;
  TRY(tx_get_event_subscription(tx, &(struct event_subscription){.name = event}, &stored));
  if (stored && !stored->cancels_since)
    tx_edit_event_subscription(tx, stored)->cancels_since = tx_now(tx);
  return FF_OK;
}

static struct ff_str add_ending(struct tx *tx, struct ff_str lines, struct ff_str option,
                                struct ff_str name) {
  struct ff_str ending =
      arena_printf(tx_arena(tx), "%lld\t" TEXT_FMT "\t" TEXT_FMT,
                   (long long)tx_now(tx) + RESTART_MS, TEXT_ARG(option), TEXT_ARG(name));
  return lines_prepend(tx_arena(tx), lines, ending);
}

static enum ff_rc unsubscribe(struct tx *tx, struct registered_task *task, struct ff_str line,
                              bool is_fallback) {
  struct ff_pair lost = line_pair(line);
  struct event_subscription *s = NULL;
  TRY(set_subscribed(tx, task->name, line, false));
  if (!is_fallback) return FF_OK;
  TRY(edit_subscription(tx, lost.value, &s));
  s->ending = add_ending(tx, s->ending, lost.key, task->name);
  task->subscriptions = add_ending(tx, task->subscriptions, lost.key, lost.value);
  return FF_OK;
}

enum ff_rc subscriptions_follow(struct tx *tx, struct registered_task *task, struct ff_str wanted,
                                bool is_fallback, struct ff_str *gained) {
  struct arena *arena = tx_arena(tx);
  enum ff_rc worst = FF_OK;
  struct ff_str line;
  for (struct ff_str rest = wanted; lines_next(&rest, &line);) {
    bool is_new = !lines_contain(task->subscriptions, line);
    if (is_new) tx_note(set_subscribed(tx, task->name, line, true), &worst);
    if (!starts_runs(line)) tx_note(record_cancels_since(tx, line_pair(line).value), &worst);
    else if (is_new) *gained = lines_prepend(arena, *gained, line_pair(line).value);
  }
  struct ff_str before = task->subscriptions;
  task->subscriptions = wanted;
  for (struct ff_str stored; lines_next(&before, &stored);) {
    line = stored;
    int64_t ends_at = take_end_time(&line);
    if (ends_at <= tx_now(tx) || lines_contain(wanted, line)) continue;
    if (ends_at == INT64_MAX) tx_note(unsubscribe(tx, task, line, is_fallback), &worst);
    else task->subscriptions = lines_prepend(arena, task->subscriptions, stored);
  }
  return worst;
}

enum ff_rc subscriptions_settle(struct tx *tx, struct ff_str gained, struct ff_strs tasks) {
  struct event_subscription *s = NULL;
  for (struct ff_str event; lines_next(&gained, &event);) {
    TRY(edit_subscription(tx, event, &s));
    if (s->ending.len) remove_endings(tx, s, TEXT_LIT("on"), lines_join(tx_arena(tx), tasks));
  }
  return FF_OK;
}
