/*
 * Validates and enforces the approvers of a question: see approvers.h.
 */
#include "op/step/approvers.h"

#include "base/caller.h"
#include "op/access/access.h"
#include "op/audit/audit.h"
#include "base/lines.h"

enum { SHOWN_MAX_BYTES = 80 };
/* Without a bound, a caller that may not answer could use up the run's steps. */
enum { EARLY_ANSWERS_SHOWN = 10 };

static struct ff_str after_prefix(struct ff_str text, const char *prefix) {
  size_t len = strlen(prefix);
  if (text.len <= len || memcmp(text.ptr, prefix, len) != 0) return (struct ff_str){0};
  return text_of(text.ptr + len, text.len - len);
}

static bool is_approver(struct ff_str text) {
  for (size_t i = 0; i < text.len; i++)
    if ((unsigned char)text.ptr[i] < ' ') return false;
  return after_prefix(text, "user:").len || after_prefix(text, "group:").len ||
         after_prefix(text, "token:").len;
}

enum ff_rc approvers_check(const struct ff_await_step_args *a, struct ff_error *e) {
  if (!a->approvers.count) return FF_OK;
  if (a->approvers.count > FF_APPROVERS_MAX)
    return error_field(e, FF_CODE_invalid_input, "approvers", "must have at most %d items, got %zu",
                       FF_APPROVERS_MAX, a->approvers.count);
  for (size_t i = 0; i < a->approvers.count; i++) {
    TRY(text_check(a->approvers.items[i], "approvers", FF_APPROVER_MAX_BYTES, e));
    struct ff_str shown = text_cut(a->approvers.items[i], SHOWN_MAX_BYTES);
    if (!is_approver(a->approvers.items[i]))
      return error_field(e, FF_CODE_invalid_input, "approvers",
                         "expected user:EMAIL, group:NAME or token:NAME, got \"" TEXT_FMT "\"",
                         TEXT_ARG(shown));
  }
  if (!a->question.len)
    return error_field(e, FF_CODE_invalid_input, "approvers", "can be used only with a question");
  return FF_OK;
}

static struct ff_str join_with_or(struct arena *arena, struct ff_strs items) {
  struct buffer out;
  if (!items.count) return (struct ff_str){0};
  buffer_init(&out);
  for (size_t i = 0; i < items.count; i++) {
    if (i) buffer_append_c(&out, " or ");
    buffer_append_text(&out, items.items[i]);
  }
  struct ff_str joined = arena_text(arena, buffer_text(&out));
  buffer_fini(&out);
  return joined;
}

struct ff_str approvers_encode(struct arena *arena, struct ff_strs approvers) {
  return lines_join(arena, approvers);
}

static struct ff_strs decode(struct arena *arena, struct ff_str lines) {
  return lines.len ? lines_split(arena, lines) : (struct ff_strs){0};
}

struct ff_wait_access step_view_access(struct arena *arena, const struct step *s) {
  return (struct ff_wait_access){s->actor, decode(arena, s->approvers)};
}

enum ff_rc approvers_authorize(struct tx *tx, const struct step *wait, struct ff_error *e) {
  const struct caller *caller = tx_caller(tx);
  if (!step_has_approvers(wait) || !caller) return FF_OK;
  struct ff_str actor = tx_actor(tx);
  struct ff_strs approvers = decode(tx_arena(tx), wait->approvers);
  for (size_t i = 0; i < approvers.count; i++) {
    struct ff_str group = after_prefix(approvers.items[i], "group:");
    if (group.len ? caller_in_group(caller, group) : text_equal(approvers.items[i], actor))
      return FF_OK;
  }
  struct ff_str required = join_with_or(tx_arena(tx), approvers);
  return error_set(e, FF_CODE_forbidden,
                   TEXT_FMT " may not answer \"" TEXT_FMT "\"; the answer must come from " TEXT_FMT,
                   TEXT_ARG(actor), TEXT_ARG(wait->name), TEXT_ARG(required));
}

/* The entries of the early answers say that they were accepted, and entries never change. */
static enum ff_rc audit_set_aside(struct tx *tx, const struct execution *x, struct ff_str signal,
                                  uint32_t count) {
  struct audit_action action = {
      .op = OP_await_step, .subject_field = "execution_id", .run = execution_id_of(x)};
  audit_add_detail(&action, "name", signal);
  audit_add_detail(&action, "answers_set_aside", arena_printf(tx_arena(tx), "%u", count));
  return audit_record(tx, &action, NULL);
}

enum ff_rc approvers_set_aside_early(struct tx *tx, struct execution *x, const struct step *wait) {
  struct mail from = {.partition = x->partition, .execution_id = x->id, .name = wait->signal};
  struct ff_str reason = TEXT_LIT("the question has approvers, and was not open for answers yet");
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  if (!x->mail_count) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_mail_by_name, &from, true, x->mail_count + 1, &scan));
  for (uint32_t count = 0;; count++) {
    const void *early = NULL;
    TRY(tx_scan_next(&scan, &early));
    if (!early)
      return count && worst == FF_OK ? audit_set_aside(tx, x, wait->signal, count) : worst;
    if (count < EARLY_ANSWERS_SHOWN)
      tx_note(mailbox_record_rejected(tx, x, wait, early, reason), &worst);
    tx_delete_mail(tx, early);
    x->mail_count--;
  }
}

/* The record takes over the seq of a finished wait. A run at the limit of steps only gets the count. */
enum ff_rc mailbox_record_rejected(struct tx *tx, struct execution *x, const struct step *wait,
                                   const struct mail *m, struct ff_str reason) {
  struct ff_str number = arena_printf(tx_arena(tx), "%u", ++x->signals_set_aside);
  struct step key = step_key_of(x, TEXT_LIT("rejected signal"), number);
  const struct step *taken = NULL;
  TRY(tx_get_step(tx, &key, &taken));
  if (taken || x->step_count >= STEPS_MAX) return FF_OK;
  struct step *s = tx_insert_step(tx, &key);
  x->step_count++;
  step_put_result(tx, x, s, m->payload, m->encoding);
  s->state = FF_step_state_withdrawn;
  s->saved = wait->saved ? wait->saved : ++x->steps_saved;
  s->behind = wait->behind;
  s->attempt_index = x->attempt_index;
  s->began_at = m->sent_at;
  s->ended_at = tx_now(tx);
  s->signal = m->name;
  s->sender = m->sender;
  s->actor = m->actor;
  s->reason = reason;
  return FF_OK;
}
