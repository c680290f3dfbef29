/*
 * list_approvals: the questions that steps have asked and the approvals at waitpoints, pending or answered.
 */
#include "op/access/access.h"
#include "op/values/encrypted.h"
#include "op/query/approval_cursor.h"
#include "op/signal/approval.h"
#include "op/step/approvers.h"

#include <stdlib.h>

enum {
  PAGE_DEFAULT = 100,
  PAGE_MAX = 1000,
  EXAMINED_MAX = 5000, /* signals of one run, or answered steps */
  QUESTION_MAX_BYTES = 1024
};

struct item {
  struct ff_approval approval; /* first, for compare */
  struct ff_wait_access access;
};

struct approvals_prep {
  struct exec_id run;
  struct approval_cursor cursor;
};

/* Each source of answers adds up to `limit` items, which are then merged. */
struct listing {
  struct tx *tx;
  bool more;
  uint32_t limit, count;
  struct item *items;
  enum ff_rc worst;
};

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_list_approvals_args *a = args;
  struct ff_str state = a->state;
  struct approvals_prep *p = prep;
  if (a->cursor.ptr && text_equal_c(state, "answered"))
    return error_field(e, FF_CODE_invalid_input, "cursor", "applies only to pending approvals");
  if (a->cursor.ptr) TRY(approval_cursor_parse(config, a->cursor, arena, &p->cursor, e));
  if (a->execution_id.ptr) {
    TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->run, e));
    if (text_equal_c(state, "answered")) return FF_OK;
    return error_field(e, FF_CODE_invalid_input, "state",
                       "must be \"answered\" if execution_id is set, got \"%.*s\"",
                       state.len < 64 ? (int)state.len : 64, state.ptr ? state.ptr : "");
  }
  if (!state.ptr || text_equal_c(state, "pending") || text_equal_c(state, "answered")) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "state", "must be pending or answered");
}

static const struct execution *run_of(struct listing *l, uint16_t partition, struct uuid id) {
  const struct execution *x = NULL;
  tx_note(tx_get_execution(l->tx, &(struct execution){.partition = partition, .id = id}, &x),
          &l->worst);
  return access_sees_run(l->tx, x) ? x : NULL;
}

static struct ff_approval *add(struct listing *l, const struct execution *x) {
  struct ff_approval *item = &l->items[l->count++].approval;
  *item = (struct ff_approval){.task = x->execution_kind, .run_key = x->idempotency_key};
  exec_id_format(execution_id_of(x), &item->execution_id);
  return item;
}

/* ---- steps ---- */

static struct ff_str answer_of(const struct step *s) {
  if (!s->answered_at) return (struct ff_str){NULL, 0};
  if (s->state == FF_step_state_timed_out) return TEXT_LIT("timed_out");
  struct ff_str value = text_of(s->result.ptr, s->result.len);
  if (value_is_encrypted(value)) return (struct ff_str){NULL, 0};
  return text_is_yes(value) ? TEXT_LIT("approved") : TEXT_LIT("rejected");
}

static void add_step(struct listing *l, const struct step *s) {
  const struct execution *x = run_of(l, s->partition, s->execution_id);
  if (!x || (!s->answered_at && x->lifecycle_phase == FF_lifecycle_phase_terminal)) return;
  struct ff_approval *item = add(l, x);
  item->name = s->name;
  item->key = s->step_key;
  item->question = s->question;
  item->asked_at = s->asked_at ? s->asked_at : s->began_at;
  item->due_at = s->due_at;
  item->answered_at = s->answered_at;
  item->answer = answer_of(s);
  item->by = s->sender;
  l->items[l->count - 1].access = step_view_access(tx_arena(l->tx), s);
  item->comment = s->comment;
}

static enum ff_rc add_answered_steps(struct listing *l) {
  const struct step from = {0};
  struct tx_scan scan;
  TRY(tx_scan_open_backwards(l->tx, INDEX_step_answered, &from, false, l->limit + 1, &scan));
  for (uint32_t examined = 0, found = 0;; examined++) {
    const void *record = NULL;
    TRY(access_scan_next(&scan, &record));
    const struct step *s = record;
    bool listed = s && s->question.len && s->state != FF_step_state_withdrawn;
    bool more = s && (examined == EXAMINED_MAX || (listed && found == l->limit));
    l->more |= more;
    if (!s || more) return FF_OK;
    if (listed) found++, add_step(l, s);
  }
}

/* ---- waitpoints ---- */

/* A flow file submits an approval with its question as the input, and the name of its step as a tag. */
static struct ff_approval *add_waitpoint(struct listing *l, const struct execution *x) {
  struct ff_approval *item = add(l, x);
  struct ff_pairs tags = tags_decode(tx_arena(l->tx), x->tags);
  struct ff_bytes input = {NULL, 0};
  item->name = approval_name_at_waitpoint(tx_arena(l->tx), x);
  for (size_t i = 0; i < tags.count; i++)
    if (text_equal_c(tags.items[i].key, "flow.step"))
      tx_note(view_payload(l->tx, x, &input), &l->worst);
  struct ff_str question = text_of(input.ptr, input.len);
  if (question.len <= QUESTION_MAX_BYTES && text_is_utf8(question)) item->question = question;
  return item;
}

static void add_answer(struct listing *l, const struct signal *s) {
  const struct execution *x = run_of(l, s->partition, s->execution_id);
  if (!x) return;
  struct ff_approval *item = add_waitpoint(l, x);
  item->answered_at = s->answered_at;
  item->answer = s->signal_name;
  item->by = s->source_identity;
  l->items[l->count - 1].access.actor = s->actor;
  item->comment = s->comment;
}

static enum ff_rc add_answered_waitpoints(struct listing *l) {
  struct tx_scan scan;
  const struct signal newest = {0};
  uint32_t rows = l->limit + 1;
  TRY(tx_scan_open_backwards(l->tx, INDEX_signal_answered, &newest, false, rows, &scan));
  for (uint32_t found = 0;; found++) {
    const void *record = NULL;
    TRY(access_scan_next(&scan, &record));
    l->more |= record && found == l->limit;
    if (!record || found == l->limit) return FF_OK;
    add_answer(l, record);
  }
}

static enum ff_rc add_answers_of_run(struct listing *l, const struct exec_id *id) {
  struct tx_scan scan;
  TRY(tx_scan_open(l->tx, INDEX_signal_by_execution, EXECUTION_KEY(signal, *id), false,
                   l->limit + 1, &scan));
  for (uint32_t examined = 0;; examined++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct signal *s = record;
    l->more = s && (examined == EXAMINED_MAX || (s->answered_at && l->count == l->limit));
    if (!s || l->more) return FF_OK;
    if (s->answered_at) add_answer(l, s);
  }
}

/* ---- pending approvals ---- */

static enum ff_rc next_question(struct tx_scan *scan, const struct step **out) {
  const void *record = NULL;
  do {
    TRY(access_scan_next(scan, &record));
    *out = record;
  } while (*out && (!(*out)->question.len || (*out)->state == FF_step_state_withdrawn));
  return FF_OK;
}

static enum ff_rc add_pending(struct listing *l, struct approval_cursor at, struct ff_str *next) {
  struct tx_scan steps;
  struct tx_scan runs;
  const struct step *s = NULL;
  const void *waiting = NULL;
  at.run.blocking_reason = FF_blocking_reason_waiting_for_approval;
  enum ff_rc worst = tx_scan_open(l->tx, INDEX_step_questions, &at.step, at.step.asked_at != 0,
                                  l->limit + 1, &steps);
  TRY(tx_scan_open(l->tx, INDEX_execution_held, &at.run, at.run.created_at != 0, l->limit + 1,
                   &runs));
  TRY(worst);
  TRY(next_question(&steps, &s));
  TRY(access_scan_next(&runs, &waiting));
  for (uint32_t taken = 0; taken < l->limit && (s || waiting); taken++) {
    const struct execution *x = waiting;
    if (s && (!x || s->asked_at <= x->last_transition_at)) {
      add_step(l, s);
      at.step = *s;
      TRY(next_question(&steps, &s));
    } else {
      add_waitpoint(l, x)->asked_at = x->last_transition_at;
      at.run = *x;
      TRY(access_scan_next(&runs, &waiting));
    }
  }
  l->more = s || waiting;
  if (l->more) *next = approval_cursor_format(&at, tx_arena(l->tx));
  return FF_OK;
}

/* ---- together ---- */

static int compare(const void *left, const void *right) {
  const struct ff_approval *a = left, *b = right;
  if (a->answered_at != b->answered_at) return a->answered_at > b->answered_at ? -1 : 1;
  if (a->asked_at != b->asked_at) return a->asked_at < b->asked_at ? -1 : 1;
  /* A shorter ID has a lower partition, so ties are in the order of the index and of the pages. */
  int order = (int)strlen(a->execution_id.text) - (int)strlen(b->execution_id.text);
  if (!order) order = strcmp(a->execution_id.text, b->execution_id.text);
  if (!order) order = text_compare(a->name, b->name);
  if (!order) order = text_compare(a->key, b->key);
  return order ? order : text_compare(a->by, b->by);
}

static void split_items(const struct listing *l, struct ff_list_approvals_result *r) {
  uint32_t count = l->count < l->limit ? l->count : l->limit;
  struct ff_approval *approvals = ARENA_ARRAY(tx_arena(l->tx), struct ff_approval, count + 1);
  struct ff_wait_access *access = ARENA_ARRAY(tx_arena(l->tx), struct ff_wait_access, count + 1);
  for (uint32_t i = 0; i < count; i++) {
    approvals[i] = l->items[i].approval;
    access[i] = l->items[i].access;
  }
  r->approvals = (struct ff_approvals){approvals, count};
  r->access = (struct ff_wait_access_list){access, count};
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_list_approvals_args *a = args;
  struct ff_list_approvals_result *r = result;
  struct listing l = {.tx = tx};
  const struct approvals_prep *p = prep;
  (void)e;
  l.limit = !a->limit ? PAGE_DEFAULT : a->limit < PAGE_MAX ? a->limit : PAGE_MAX;
  l.items = ARENA_ARRAY(tx_arena(tx), struct item, 2 * l.limit);
  if (a->execution_id.ptr) {
    tx_note(add_answers_of_run(&l, &p->run), &l.worst);
  } else if (text_equal_c(a->state, "answered")) {
    tx_note(add_answered_steps(&l), &l.worst);
    tx_note(add_answered_waitpoints(&l), &l.worst);
  } else {
    tx_note(add_pending(&l, p->cursor, &r->next_cursor), &l.worst);
  }
  qsort(l.items, l.count, sizeof *l.items, compare);
  split_items(&l, r);
  r->more = l.more || l.count > l.limit;
  return l.worst;
}

const struct op_code op_code_list_approvals = {sizeof(struct approvals_prep), prepare, NULL, run};
