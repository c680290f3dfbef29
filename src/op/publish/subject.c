/*
 * The subjects of runs: see subject.h.
 */
#include "op/publish/subject.h"

#include "op/step/dismissal.h"

struct ff_str subject_of_tags(struct ff_pairs tags) {
  for (size_t i = 0; i < tags.count; i++)
    if (text_equal(tags.items[i].key, TEXT_LIT(FF_SUBJECT_TAG)) &&
        event_check_subject(tags.items[i].value, NULL) == FF_OK)
      return tags.items[i].value;
  return TEXT_LIT("");
}

/* Saves most runs with tags from decoding them. */
static bool mentions_subject(struct ff_str tags) {
  struct ff_str key = TEXT_LIT(FF_SUBJECT_TAG);
  for (size_t i = 0; i + key.len <= tags.len; i++)
    if (tags.ptr[i] == key.ptr[0] && text_equal(text_of(tags.ptr + i, key.len), key)) return true;
  return false;
}

struct ff_str subject_of_run(struct arena *arena, const struct execution *x) {
  return mentions_subject(x->tags) ? subject_of_tags(tags_decode(arena, x->tags)) : TEXT_LIT("");
}

int64_t run_position_in(const struct execution *x, struct uuid topic) {
  if (x->topic_position && uuid_equal(x->topic, topic)) return x->topic_position;
  return x->event_position ? x->event_position : event_position_at(x->created_at);
}

/* The creation time orders a run, unless events were published in the same millisecond. */
static enum ff_rc position_new_run(struct tx *tx, struct execution *x, struct uuid topic) {
  if (x->event_position) return FF_OK; /* it comes from an event, a signal or SQL */
  if (tx_newest_event(tx) > event_position_at(x->created_at))
    x->event_position = tx_newest_event(tx);
  if (uuid_is_nil(topic)) return FF_OK;
  struct event_topic key = event_topic_key(tx_config(tx), topic);
  const struct event_topic *stored = NULL;
  TRY(tx_get_event_topic(tx, &key, &stored));
  if (!stored || stored->position <= run_position_in(x, topic)) return FF_OK;
  x->topic = topic;
  x->topic_position = stored->position;
  return FF_OK;
}

/* A topic is deleted with its newest event, so a topic without events would otherwise remain. */
static enum ff_rc delete_topic_if_empty(struct tx *tx, struct uuid topic) {
  struct event_topic key = event_topic_key(tx_config(tx), topic);
  const struct event_topic *stored = NULL;
  TRY(tx_get_event_topic(tx, &key, &stored));
  if (stored && !stored->position) tx_delete_event_topic(tx, stored);
  return FF_OK;
}

enum ff_rc subject_current_position(struct tx *tx, const struct execution *x, int64_t *position) {
  struct ff_str subject = subject_of_run(tx_arena(tx), x);
  *position = later_position(event_position_at(tx_now(tx)), tx_newest_event(tx));
  if (!subject.len) return FF_OK;
  struct event_topic key =
      event_topic_key(tx_config(tx), event_topic_id(tx_arena(tx), TEXT_LIT(""), subject));
  const struct event_topic *stored = NULL;
  TRY(tx_get_event_topic(tx, &key, &stored));
  if (stored) *position = later_position(*position, stored->position);
  return FF_OK;
}

/* A nil topic removes the run from the index. */
static enum ff_rc index_run(struct tx *tx, struct execution *x, struct uuid topic,
                            bool is_requested_again) {
  struct subject_run key = {.partition = x->partition, .execution_id = x->id};
  const struct subject_run *stored = NULL;
  if (x->has_subject_run) TRY(tx_get_subject_run(tx, &key, &stored));
  if (stored && stored->guards_topic && !uuid_equal(stored->topic, topic))
    TRY(delete_topic_if_empty(tx, stored->topic));
  x->has_subject_run = !uuid_is_nil(topic);
  if (!x->has_subject_run) {
    if (stored) tx_delete_subject_run(tx, stored);
    return FF_OK;
  }
  struct subject_run *entry =
      stored ? tx_edit_subject_run(tx, stored) : tx_insert_new_subject_run(tx, &key);
  entry->topic = topic;
  entry->position = run_position_in(x, topic);
  entry->task = x->execution_kind;
  /* Earlier events must not cancel a run that is requested again, even if their delivery is late. */
  return is_requested_again ? subject_current_position(tx, x, &entry->requested_again) : FF_OK;
}

enum ff_rc subject_guard_topic(struct tx *tx, struct execution *x, struct uuid topic) {
  struct event_topic key = event_topic_key(tx_config(tx), topic);
  struct subject_run entry = {.partition = x->partition, .execution_id = x->id};
  const struct event_topic *stored = NULL;
  TRY(tx_get_event_topic(tx, &key, &stored));
  if (stored) {
    (void)tx_edit_event_topic(tx, stored);
    return FF_OK;
  }
  (void)tx_insert_event_topic(tx, &key);
  struct subject_run *indexed = tx_insert_new_subject_run(tx, &entry);
  indexed->topic = topic;
  indexed->guards_topic = x->has_subject_run = 1;
  return FF_OK;
}

static bool is_finished(const struct execution *x) {
  return x->lifecycle_phase == FF_lifecycle_phase_terminal;
}

static bool needs_entry(const struct execution *x) {
  return !is_finished(x) || (run_has_failed(x) && !x->dismissal && !x->erasing);
}

enum ff_rc subject_forget(struct tx *tx, const struct execution *x) {
  if (!x->has_subject_run) return FF_OK;
  struct execution unsaved = *x;
  return index_run(tx, &unsaved, (struct uuid){{0}}, false);
}

static bool is_submitted_again(const struct execution *before, const struct execution *after) {
  return before->debounce_count < after->debounce_count ||
         (after->cancel_asked.len && before->start_signals < after->start_signals);
}

enum ff_rc subject_follow(struct tx *tx, const struct execution *before, struct execution *after) {
  struct uuid topic = {{0}};
  /* A run for unread signals has the position of the first signal, but also serves the later ones. */
  bool is_submitted = before ? is_submitted_again(before, after) : after->has_restart;
  bool is_unchanged = before && !is_submitted && before->tags.ptr == after->tags.ptr &&
                      is_finished(before) == is_finished(after) &&
                      needs_entry(before) == needs_entry(after);
  /* A run that got its tag before the format was raised is indexed with its next change. */
  if (is_unchanged && (after->has_subject_run || !mentions_subject(after->tags))) return FF_OK;
  struct ff_str subject = needs_entry(after) ? subject_of_run(tx_arena(tx), after) : TEXT_LIT("");
  if (subject.len) topic = event_topic_id(tx_arena(tx), TEXT_LIT(""), subject);
  if (!before) TRY(position_new_run(tx, after, topic));
  if (!subject.len && !after->has_subject_run) return FF_OK;
  bool is_retried = before && is_finished(before) && !is_finished(after);
  return index_run(tx, after, topic, is_submitted || is_retried);
}
