/*
 * pause_schedule, resume_schedule, run_schedule, backfill_schedule, delete_schedule.
 *
 * Resuming and backfilling only make the schedule due. fire_schedule then decides which runs to create.
 */
#include "op/edit_conflict.h"
#include "op/schedule/gaps.h"
#include "op/schedule/schedule.h"

enum { NOTE_MAX_BYTES = 1024 };

/* ---- pause_schedule ---- */

static enum ff_rc pause_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_pause_schedule_args *a = args;
  TRY(schedule_prepare(config, args, prep, arena, e));
  return text_check(a->note, "note", NOTE_MAX_BYTES, e);
}

static enum ff_rc pause_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct ff_pause_schedule_args *a = args;
  struct ff_pause_schedule_result *r = result;
  const struct schedule *read = NULL;
  TRY(schedule_load(tx, prep, &read, e));
  r->outcome = read->paused_at ? FF_outcome_already_set : FF_outcome_updated;
  if (read->paused_at) return FF_OK;
  struct schedule *s = tx_edit_schedule(tx, read);
  s->paused_at = tx_clock(tx, tx_now(tx));
  s->note = a->note;
  schedule_settle(s, false, s->paused_at);
  return FF_OK;
}

const struct op_code op_code_pause_schedule = {sizeof(struct schedule), pause_prepare,
                                               schedule_declare, pause_run};

/* ---- resume_schedule ---- */

static enum ff_rc resume_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct ff_resume_schedule_args *a = args;
  struct ff_resume_schedule_result *r = result;
  const struct schedule *read = NULL;
  TRY(schedule_load(tx, prep, &read, e));
  TRY(edit_check_pause("schedule", a->paused_at, read->paused_at, read->note, e));
  r->outcome = read->paused_at ? FF_outcome_resumed : FF_outcome_already_satisfied;
  if (!read->paused_at) return FF_OK;
  struct schedule *s = tx_edit_schedule(tx, read);
  s->paused_at = 0;
  s->note = (struct ff_str){0};
  s->resumed_at = tx_clock(tx, tx_now(tx));
  s->makes_up = a->make_up;
  schedule_settle(s, false, s->resumed_at);
  return FF_OK;
}

const struct op_code op_code_resume_schedule = {sizeof(struct schedule), schedule_prepare,
                                                schedule_declare, resume_run};

/* ---- run_schedule ---- */

struct now_prep {
  struct schedule key; /* first, for schedule_declare */
  struct uuid run_id;  /* nil without a request ID */
};

static enum ff_rc now_prepare(const struct op_config *config, const void *args, void *prep,
                              struct arena *arena, struct ff_error *e) {
  const struct ff_run_schedule_args *a = args;
  struct now_prep *p = prep;
  struct uuid request;
  TRY(schedule_prepare(config, args, &p->key, arena, e));
  if (!a->request_id.len) return FF_OK;
  if (!uuid_parse(a->request_id, &request) || request.b[6] >> 4 != 7)
    return error_field(e, FF_CODE_invalid_input, "request_id", "must be a version 7 UUID");
  p->run_id = schedule_requested_run_id(&p->key, request);
  return FF_OK;
}

/* The new run becomes the one that later runs wait for, unless an earlier run is still unfinished. */
static enum ff_rc now_run(struct tx *tx, const void *args, const void *prep, void *result,
                          struct ff_error *e) {
  const struct now_prep *p = prep;
  struct ff_run_schedule_result *r = result;
  const struct schedule *read = NULL;
  const struct execution *going = NULL, *there = NULL;
  struct execution *run = NULL;
  int64_t now = tx_clock(tx, tx_now(tx));
  (void)args;
  TRY(schedule_load(tx, prep, &read, e));
  TRY(schedule_running(tx, read, &going));
  struct execution key = {.partition = read->partition,
                          .id = uuid_is_nil(p->run_id) ? tx_mint_uuid(tx) : p->run_id};
  TRY(tx_get_execution(tx, &key, &there));
  r->outcome = FF_outcome_created;
  r->duplicate = there != NULL;
  exec_id_format(execution_id_of(&key), &r->execution_id);
  if (there) return FF_OK;
  struct schedule *s = tx_edit_schedule(tx, read);
  TRY(schedule_start(tx, s, key.id, now, &run, e));
  if (!going) {
    s->run_id = key.id;
    s->run_at = now;
    if (schedule_has_more(s)) schedule_await(s, run);
    schedule_settle(s, true, now);
  }
  return FF_OK;
}

const struct op_code op_code_run_schedule = {sizeof(struct now_prep), now_prepare, schedule_declare,
                                             now_run};

/* ---- backfill_schedule ---- */

static enum ff_rc backfill_prepare(const struct op_config *config, const void *args, void *prep,
                                   struct arena *arena, struct ff_error *e) {
  const struct ff_backfill_schedule_args *a = args;
  TRY(schedule_prepare(config, args, prep, arena, e));
  if (a->from <= 0)
    return error_field(e, FF_CODE_invalid_input, "from",
                       "must be a time after 1970-01-01, in milliseconds");
  if (a->until > a->from) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "until", "must be later than `from`");
}

static void begin_backfill(struct tx *tx, struct schedule *s,
                           const struct ff_backfill_schedule_args *a) {
  int64_t from = tx_clock(tx, a->from), until = tx_clock(tx, a->until);
  if (from < s->start_at) from = s->start_at;
  if (s->end_at && until > s->end_at) until = s->end_at + 1;
  s->backfill_expression = s->expression;
  s->backfill_zone = s->zone;
  if (a->force) {
    s->backfill_from = from;
    s->backfill_until = until;
    return;
  }
  s->backfill_rest_from = from;
  s->backfill_rest_until = until;
  /* Otherwise fire_schedule finds the first gap, after it has added the latest skips. */
  if (s->events_in_gaps == s->event_count) (void)schedule_backfill_next_gap(tx_arena(tx), s);
}

static enum ff_rc backfill_run(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *e) {
  const struct ff_backfill_schedule_args *a = args;
  struct ff_backfill_schedule_result *r = result;
  const struct schedule *read = NULL;
  const struct execution *going = NULL;
  if (a->until > tx_now(tx))
    return error_field(e, FF_CODE_invalid_input, "until",
                       "must not be in the future; a backfill only creates past runs");
  TRY(schedule_load(tx, prep, &read, e));
  TRY(schedule_running(tx, read, &going));
  if (read->backfill_from || read->backfill_rest_until)
    return error_field(e, FF_CODE_invalid_input, "from",
                       "another backfill of this schedule is still in progress; wait for it to "
                       "finish");
  struct schedule *s = tx_edit_schedule(tx, read);
  begin_backfill(tx, s, a);
  if (going) schedule_await(s, tx_edit_execution(tx, going));
  schedule_settle(s, going != NULL, tx_clock(tx, tx_now(tx)));
  r->outcome = FF_outcome_accepted;
  return FF_OK;
}

const struct op_code op_code_backfill_schedule = {sizeof(struct schedule), backfill_prepare,
                                                  schedule_declare, backfill_run};

/* ---- delete_schedule ---- */

static enum ff_rc delete_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  struct ff_delete_schedule_result *r = result;
  const struct schedule *read = NULL;
  const struct ff_delete_schedule_args *a = args;
  TRY(tx_get_schedule(tx, prep, &read));
  if (a->keep_declared) TRY(schedule_check_undeclared(read, e));
  r->outcome = read && !read->withdrawn_at ? FF_outcome_deleted : FF_outcome_already_satisfied;
  if (read) tx_delete_schedule(tx, read);
  return FF_OK;
}

const struct op_code op_code_delete_schedule = {sizeof(struct schedule), schedule_prepare,
                                                schedule_declare, delete_run};
