/*
 * A writer and an editor: the writer shows a draft and waits for the review, as often as it takes,
 * three times at most. The handler begins anew after each review; what it has written so far is in
 * the stream of the attempt.
 *
 *   cc review.c $(pkg-config --cflags --libs flowfabric) -o review && ./review
 */
#include "example.h"

#include <pthread.h>

enum { ROUNDS = 3 };

static struct ff_read_stream_result drafts_of(const char *execution_id) {
  struct ff_read_stream_result drafts;
  call(ff_read_stream, &drafts, .execution_id = ff_text(execution_id), .from = ff_text("start"),
       .to = ff_text("end"), .count_limit = 100);
  return drafts;
}

/* ---- the writer ---- */

static int write_draft(struct ff_job *job, void *user) {
  const struct ff_task *task = ff_job_task(job);
  struct ff_read_stream_result drafts = drafts_of(task->execution_id.text);
  struct ff_bytes review = task->resume_signals.count ? task->resume_signals.items[0].payload
                                                      : (struct ff_bytes){"as you like", 11};
  char draft[256];
  (void)user;
  if (review.len == 2 && memcmp(review.ptr, "ok", 2) == 0) {
    ff_job_result(job, drafts.frames.items[drafts.frames.count - 1].payload);
  } else if (drafts.frames.count == ROUNDS) {
    ff_job_fail(job, FF_failure_class_permanent, "too_many_rounds", "%d drafts, no approval",
                ROUNDS);
  } else {
    int len =
        snprintf(draft, sizeof draft, "draft %zu (%.*s)", drafts.frames.count + 1, FF_SHOW(review));
    call(ff_append_frame, NULL, .handle = task->handle, .bytes = {draft, (size_t)len});
    struct ff_waitpoint_binding binding = {.waitpoint_key = ff_text("review")};
    check(ff_job_suspend(
        job,
        FF_WITH(suspend, .waitpoints = {&binding, 1},
                .reason_code = ff_text("waiting_for_operator_review"),
                .resume_condition = ff_text("{\"Single\":{\"waitpoint_key\":\"review\","
                                            "\"matcher\":{\"ByName\":\"review_response\"}}}")),
        NULL, &error));
  }
  ff_clear(&drafts);
  return 0;
}

static void *work(void *runtime) {
  check(ff_runtime_run(runtime, &error));
  return NULL;
}

/* ---- the editor ---- */

/* Reads what waits for a review and answers it. */
static void answer(struct ff_str id, const char *review) {
  struct ff_list_pending_waitpoints_result pending;
  struct ff_read_waitpoint_token_result token;
  struct ff_read_stream_result drafts = drafts_of(id.ptr);
  struct ff_id signal;
  call(ff_list_pending_waitpoints, &pending, .execution_id = id);
  struct ff_str waitpoint = ff_text(pending.entries.items[0].waitpoint_id.text);
  call(ff_read_waitpoint_token, &token, .waitpoint_id = waitpoint, .execution_id = id);
  ff_new_uuid(&signal);
  call(ff_deliver_signal, NULL, .execution_id = id, .waitpoint_id = waitpoint,
       .waitpoint_token = token.token, .signal_id = ff_text(signal.text),
       .signal_name = ff_text("review_response"), .payload = {review, strlen(review)});
  step(drafts.frames.count > 0, "the editor reads %.*s and replies: %s",
       FF_SHOW(drafts.frames.items[drafts.frames.count - 1].payload), review);
  ff_clear(&drafts);
  ff_clear(&pending);
  ff_clear(&token);
}

/* An article from beginning to end; the editor likes the draft of this number. */
static void publish(int good, enum ff_public_state wanted) {
  struct ff_submit_result submitted;
  struct ff_wait_execution_result now = {0};
  call(ff_submit, &submitted, .lane_id = ff_text("articles"));
  struct ff_str id = ff_text(submitted.execution_id.text);
  for (int round = 1; now.execution.lifecycle_phase != FF_lifecycle_phase_terminal;) {
    uint64_t version = now.execution.version;
    ff_clear(&now);
    call(ff_wait_execution, &now, .execution_id = id, .until_change = true,
         .after_version = version, .timeout_ms = 10000);
    if (now.execution.public_state == FF_public_state_suspended)
      answer(id, round++ == good ? "ok" : "shorter, please");
  }
  step(now.execution.public_state == wanted, "the article is %s %.*s",
       ff_word(FF_WORD_public_state, wanted), FF_SHOW(now.execution.failure_category));
  ff_clear(&submitted);
  ff_clear(&now);
}

int main(void) {
  struct ff_str lanes[] = {ff_text("articles")};
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_runtime *runtime;
  pthread_t writer;
  open_store("sqlite:review.db");
  options.lane_ids = (struct ff_strs){lanes, 1};
  check(ff_runtime_new(engine, &options, &runtime, &error));
  ff_runtime_on(runtime, NULL, write_draft, NULL);
  if (pthread_create(&writer, NULL, work, runtime)) return 1;
  publish(2, FF_public_state_completed);
  publish(0, FF_public_state_failed);
  ff_runtime_stop(runtime, 10000);
  pthread_join(writer, NULL);
  ff_runtime_free(runtime);
  ff_close(engine);
  return 0;
}
