/*
 * A job that asks people: it suspends until two of three approvers have said yes, or until time is up.
 * Each of the three is sent a signed token of their own and needs nothing else to answer. The attempt
 * that goes on reads who it was. Two jobs: one is approved, the other waits in vain.
 *
 *   cc approval.c $(pkg-config --cflags --libs flowfabric) -o approval && ./approval
 */
#include <flowfabric/flowfabric.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define PEOPLE 3
static const char *const people[PEOPLE] = {"ann", "bob", "cid"};

/* `approved` on two different waitpoints: each has one, so these are two different people. */
static const char two_of_three[] =
    "{\"Composite\":{\"kind\":\"Count\",\"n\":2,\"count_kind\":\"DistinctWaitpoints\","
    "\"matcher\":{\"ByName\":\"approved\"},\"waitpoints\":[\"ann\",\"bob\",\"cid\"]}}";

static struct ff_engine *engine;
static struct ff_error error;

static void check(enum ff_rc rc) {
  char text[512];
  if (rc == FF_OK) return;
  ff_error_format(&error, text, sizeof text);
  fprintf(stderr, "%s\n", text);
  exit(1);
}

static int64_t now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* ---- the worker ---- */

/* The next piece of work of the lane: a new attempt, or one that goes on. */
static struct ff_handle claim(void) {
  struct ff_claim_args args = FF_ARGS(claim);
  struct ff_claim_result result;
  args.lane_id = ff_text("release");
  args.worker_id = args.worker_instance_id = ff_text("worker-1");
  args.lease_ttl_ms = 30000;
  args.max_wait_ms = 10000; /* what a signal resumes arrives here at once */
  check(ff_claim(engine, &args, &result, &error));
  struct ff_handle handle = result.handle;
  ff_clear(&result);
  return handle;
}

/* What an approver is sent, in a mail say. Whoever has the token is who they are. */
struct invitation {
  char execution[FF_ID_MAX], waitpoint[FF_ID_MAX], token[256];
};

/* A waitpoint made ahead of the suspension: its token can be sent before anybody waits. */
static void invite(const struct ff_handle *handle, const char *who, struct invitation *out) {
  struct ff_create_waitpoint_args args = FF_ARGS(create_waitpoint);
  struct ff_create_waitpoint_result result;
  args.handle = *handle;
  args.waitpoint_key = ff_text(who);
  args.expires_in_ms = 60000;
  check(ff_create_waitpoint(engine, &args, &result, &error));
  snprintf(out->waitpoint, sizeof out->waitpoint, "%s", result.waitpoint_id.text);
  snprintf(out->token, sizeof out->token, "%.*s", (int)result.waitpoint_token.len,
           result.waitpoint_token.ptr);
  ff_clear(&result);
}

/* From here on no worker is busy with the job; it may wait for a month. */
static void suspend(const struct ff_handle *handle, const struct invitation *invitations,
                    const char *suspension_id, int64_t patience_ms) {
  struct ff_waitpoint_binding bindings[PEOPLE] = {0};
  struct ff_suspend_args args = FF_ARGS(suspend);
  struct ff_suspend_result result;
  for (int i = 0; i < PEOPLE; i++) {
    bindings[i].waitpoint_id = ff_text(invitations[i].waitpoint);
    bindings[i].pending = true;
  }
  args.handle = *handle;
  args.suspension_id = ff_text(suspension_id);
  args.waitpoints = (struct ff_waitpoint_bindings){bindings, PEOPLE};
  args.resume_condition = ff_text(two_of_three);
  args.reason_code = ff_text("waiting_for_approval");
  args.timeout_at = now_ms() + patience_ms;
  args.timeout_behavior = ff_text("auto_resume_with_timeout_signal");
  check(ff_suspend(engine, &args, &result, &error));
  printf("  the run is %s and holds no worker\n", ff_word(FF_WORD_outcome, result.outcome));
  ff_clear(&result);
}

/* The attempt that goes on: who said yes, and was it in time? */
static void finish(const struct ff_handle *handle) {
  struct ff_observe_signals_args args = FF_ARGS(observe_signals);
  struct ff_observe_signals_result seen;
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_complete_result completed;
  size_t approvals = 0;
  args.handle = complete.handle = *handle;
  check(ff_observe_signals(engine, &args, &seen, &error));
  printf("  the resumed run received:");
  for (size_t i = 0; i < seen.signals.count; i++) {
    const struct ff_resume_signal *s = &seen.signals.items[i];
    printf("%s %.*s by %.*s", i ? "," : "", (int)s->signal_name.len, s->signal_name.ptr,
           (int)s->source_identity.len, s->source_identity.ptr);
    approvals += s->signal_name.len == 8 && memcmp(s->signal_name.ptr, "approved", 8) == 0;
  }
  const char *verdict =
      approvals >= 2 ? "released" : "not released: too few approvals before the timeout";
  printf("\n  %s\n", verdict);
  complete.result_payload = (struct ff_bytes){verdict, strlen(verdict)};
  check(ff_complete(engine, &complete, &completed, &error));
  ff_clear(&completed);
  ff_clear(&seen);
}

/* ---- the approvers ---- */

static const char *meaning(uint8_t effect) {
  switch (effect) {
    case FF_signal_effect_buffered_for_pending_waitpoint: return "buffered until the run waits";
    case FF_signal_effect_appended_to_waitpoint: return "counted, one more is needed";
    case FF_signal_effect_appended_to_waitpoint_duplicate: return "duplicate, not counted again";
    case FF_signal_effect_signal_ignored_matcher_failed: return "recorded, but not an approval";
    case FF_signal_effect_resume_condition_satisfied: return "second approval, so the run resumes";
    default: return ff_word(FF_WORD_signal_effect, effect);
  }
}

/* Anywhere, with nothing but the invitation. */
static void answer(const struct invitation *invitations, int who, const char *name,
                   const char *signal_id) {
  const struct invitation *mine = &invitations[who];
  struct ff_deliver_signal_args args = FF_ARGS(deliver_signal);
  struct ff_deliver_signal_result result;
  args.execution_id = ff_text(mine->execution);
  args.waitpoint_id = ff_text(mine->waitpoint);
  args.waitpoint_token = ff_text(mine->token);
  args.signal_id = ff_text(signal_id);
  args.signal_name = ff_text(name);
  args.source_type = ff_text("approver");
  args.source_identity = ff_text(people[who]);
  check(ff_deliver_signal(engine, &args, &result, &error));
  printf("  %s: %s (%s)\n", people[who], name, meaning(result.effect));
  ff_clear(&result);
}

/* ---- the two jobs ---- */

static struct ff_handle begin(const char *what, struct invitation *invitations) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = ff_text("release");
  check(ff_submit(engine, &args, &result, &error));
  struct ff_handle handle = claim();
  for (int i = 0; i < PEOPLE; i++) {
    snprintf(invitations[i].execution, sizeof invitations[i].execution, "%s",
             result.execution_id.text);
    invite(&handle, people[i], &invitations[i]);
  }
  ff_clear(&result);
  printf("%s\n"
         "  asked ann, bob and cid\n", what);
  return handle;
}

int main(void) {
  struct invitation invitations[PEOPLE];
  struct ff_handle handle;
  enum { ANN, BOB, CID };
  check(ff_open("sqlite:approval.db", NULL, &engine, &error));

  handle = begin("Release 1 needs two of three approvals within a minute.", invitations);
  answer(invitations, ANN, "approved", "00000000-0000-4000-8000-000000000001");
  suspend(&handle, invitations, "00000000-0000-4000-8000-0000000000a1", 60000);
  answer(invitations, ANN, "approved", "00000000-0000-4000-8000-000000000002");
  answer(invitations, BOB, "rejected", "00000000-0000-4000-8000-000000000003");
  answer(invitations, CID, "approved", "00000000-0000-4000-8000-000000000004");
  handle = claim();
  finish(&handle);

  handle = begin("Release 2 needs two of three approvals within a second.", invitations);
  suspend(&handle, invitations, "00000000-0000-4000-8000-0000000000a2", 1000);
  answer(invitations, BOB, "approved", "00000000-0000-4000-8000-000000000005");
  handle = claim(); /* time resumes it */
  finish(&handle);

  ff_close(engine);
  return 0;
}
