/*
 * Moving a deployment from one store to another.
 *
 * The source is read once before anything is changed, so that one which cannot be read stays usable. Both sides
 * carry the mark of the move from before the first record is copied until the last was compared; the source's becomes
 * `moved` before the target's goes, so that at no instant both are usable. Cut off anywhere, the same call goes on from
 * the marks and from what the target has.
 */
#include "engine/transfer/transfer.h"

#include "base/error.h"
#include "store/calls.h"
#include "store/mark.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct move {
  struct transfer_side from, to;
  struct mark source, target; /* as they were found, then as they are */
};

static enum ff_rc read_marks(struct move *m, struct ff_error *e) {
  TRY(mark_read(m->from.reader, MARK_SOURCE, &m->source, e));
  return mark_read(m->to.reader, MARK_TARGET, &m->target, e);
}

static bool same_move(const struct move *m) {
  return m->target.state == MARK_FILLING && strcmp(m->source.id, m->target.id) == 0;
}

/* May this move begin, or go on? */
static enum ff_rc judge(struct move *m, struct ff_error *e) {
  if (m->source.state != MARK_MOVED) TRY(transfer_check_complete(&m->from, e));
  if (m->source.state != MARK_NONE && same_move(m)) return FF_OK;
  if (m->source.state == MARK_MOVED)
    return error_set(e, FF_CODE_config, "%s has already moved to %s", m->from.shown,
                     m->source.other);
  if (m->target.state != MARK_NONE)
    return error_set(e, FF_CODE_config, "%s is the target of another copy, from %s; empty it first",
                     m->to.shown, m->target.other);
  if (m->source.state == MARK_MOVING && strcmp(m->source.other, m->to.shown) != 0)
    return error_set(e, FF_CODE_config,
                     "%s is being moved to %s; finish that move, or undo it with --cancel",
                     m->from.shown, m->source.other);
  return transfer_check_empty(&m->to, e);
}

static void new_id(char out[33]) {
  snprintf(out, 33, "%016llx%016llx", (unsigned long long)random_u64(),
           (unsigned long long)random_u64());
}

/* The source first: a target that is marked has a marked source. */
static enum ff_rc mark_both(struct move *m, struct ff_error *e) {
  if (m->target.state == MARK_NONE) TRY(transfer_empty(&m->to, e));
  if (m->source.state == MARK_NONE) {
    m->source.state = MARK_MOVING;
    new_id(m->source.id);
    snprintf(m->source.other, sizeof m->source.other, "%s", m->to.shown);
    TRY(mark_write(m->from.writer, MARK_SOURCE, &m->source, e));
  }
  TRY(transfer_mark_members(&m->from, &m->source, e));
  if (m->target.state != MARK_NONE) return FF_OK;
  m->target = m->source;
  m->target.state = MARK_FILLING;
  snprintf(m->target.other, sizeof m->target.other, "%s", m->from.shown);
  return mark_write(m->to.writer, MARK_TARGET, &m->target, e);
}

/* The mark is read from other working directories, so it names a file by its absolute path. */
static void name_new_location(struct mark *mark, const struct transfer_side *to) {
  static const char scheme[] = "sqlite:";
  bool is_file = strncmp(to->shown, scheme, strlen(scheme)) == 0;
  char *path = is_file ? realpath(to->shown + strlen(scheme), NULL) : NULL;
  int size = (int)sizeof mark->other;
  if (!path || snprintf(mark->other, sizeof mark->other, "%s%s", scheme, path) >= size)
    snprintf(mark->other, sizeof mark->other, "%s", to->shown);
  free(path);
}

static enum ff_rc finish(struct move *m, struct ff_error *e) {
  m->source.state = MARK_MOVED;
  name_new_location(&m->source, &m->to);
  TRY(transfer_mark_members(&m->from, &m->source, e));
  TRY(mark_write(m->from.writer, MARK_SOURCE, &m->source, e));
  m->target.state = MARK_NONE;
  return mark_write(m->to.writer, MARK_TARGET, &m->target, e);
}

/* Engines that opened before the marks were there are found behind them. */
static enum ff_rc alone(struct move *m, struct ff_error *e) {
  TRY(transfer_alone(&m->from, e));
  return transfer_alone(&m->to, e);
}

static enum ff_rc run(struct move *m, const struct ff_transfer_options *o,
                      struct ff_transfer_report *report, struct ff_error *e) {
  uint64_t counts[RECORD_KIND_COUNT];
  TRY(alone(m, e));
  TRY(read_marks(m, e));
  TRY(judge(m, e));
  if (m->source.state != MARK_MOVED) TRY(transfer_count(&m->from, o, counts, report, e));
  TRY(mark_both(m, e));
  TRY(alone(m, e));
  if (m->source.state != MARK_MOVED) TRY(transfer_copy(&m->from, &m->to, counts, o, report, e));
  return finish(m, e);
}

/* The store's own message suggests reading with mode=ro, which does not help a move. */
static enum ff_rc open_side(struct transfer_side *side, const char *url,
                            const struct ff_transfer_options *o, struct ff_error *e) {
  char shown[sizeof side->shown], owner[sizeof e->context[0].value];
  enum ff_rc rc = transfer_open(side, url, true, o, e);
  const char *pid = rc && e ? ff_error_context_get(e, "owner_pid") : NULL;
  if (!pid || !strstr(e->detail, "mode=ro")) return rc;
  snprintf(owner, sizeof owner, "%s", pid);
  transfer_shown(url, shown, sizeof shown);
  rc = error_set(e, FF_CODE_store_busy,
                 "%s is in use; stop all workers and servers that use it, then run the move again",
                 shown);
  error_context(e, "owner_pid", "%s", owner);
  return rc;
}

/* Takes the mark of the source away; the target stays unusable until it is emptied. */
static enum ff_rc cancel(const char *from, const struct ff_transfer_options *o,
                         struct ff_error *e) {
  struct transfer_side side;
  struct mark mark;
  TRY(open_side(&side, from, o, e));
  enum ff_rc rc = transfer_alone(&side, e);
  if (!rc) rc = mark_read(side.reader, MARK_SOURCE, &mark, e);
  if (!rc && mark.state == MARK_MOVED)
    rc = error_set(e, FF_CODE_config, "%s has moved to %s, and a finished move cannot be cancelled",
                   side.shown, mark.other);
  else if (!rc && mark.state == MARK_NONE)
    rc = error_set(e, FF_CODE_config, "%s is not being moved", side.shown);
  mark.state = MARK_NONE;
  if (!rc) rc = transfer_mark_members(&side, &mark, e);
  if (!rc) rc = mark_write(side.writer, MARK_SOURCE, &mark, e);
  transfer_close(&side);
  return rc;
}

enum ff_rc engine_move(const char *from, const char *to, const struct ff_transfer_options *o,
                       struct ff_transfer_report *report, struct ff_error *e) {
  struct move m;
  if (o->cancel) return cancel(from, o, e);
  TRY(open_side(&m.from, from, o, e));
  enum ff_rc rc = open_side(&m.to, to, o, e);
  if (!rc) {
    rc = run(&m, o, report, e);
    transfer_close(&m.to);
  }
  transfer_close(&m.from);
  return rc;
}
