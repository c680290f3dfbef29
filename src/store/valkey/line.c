/*
 * The one connection that the writers of an engine share.
 *
 * A server runs one command at a time, and a transaction ends those of others that watch: two writers with a
 * connection each would only be in each other's way. So the next batch is put together, and even sent, while the
 * transaction before it is at the server. Who puts one together has the turn, from its first fetch until the
 * transaction is on its way. It counts on those before it: its answers come from memory (recall.c), which has
 * what they write, and the transaction does nothing when one of them did nothing, or when somebody else came in between
 * (alone.c). Then its apply is a conflict.
 *
 * Whoever needs more, rows that are not known or a function, waits for the line: until all answers have been read.
 */
#include "store/valkey/session.h"

void valkey_line_init(struct valkey_line *line) {
  pthread_mutex_init(&line->lock, NULL);
  pthread_cond_init(&line->changed, NULL);
}

void valkey_line_fini(struct valkey_line *line) {
  pthread_cond_destroy(&line->changed);
  pthread_mutex_destroy(&line->lock);
}

static struct valkey_line *line_of(const struct valkey_session *c) {
  return c->recall ? &c->store->line : NULL;
}

void valkey_line_join(struct valkey_session *c) {
  struct valkey_line *line = &c->store->line;
  pthread_mutex_lock(&line->lock);
  if (!line->sessions++) {
    line->recall = recall_new(true);
    line->link = c->link; /* not connected yet */
  }
  c->recall = line->recall;
  c->link = (struct valkey_link){.wire = NULL};
  pthread_mutex_unlock(&line->lock);
}

void valkey_line_part(struct valkey_session *c) {
  struct valkey_line *line = line_of(c);
  if (!line) return;
  pthread_mutex_lock(&line->lock);
  INVARIANT(!c->has_turn && !c->has_line);
  if (!--line->sessions) {
    valkey_wire_close(line->link.wire);
    recall_free(line->recall);
  }
  c->recall = NULL;
  pthread_mutex_unlock(&line->lock);
}

/* Has everybody read the answers, and nobody the line? Lock held. */
static bool is_free(const struct valkey_line *line) {
  return !line->taken && line->read == line->sent;
}

/* Lock held. */
static void take(struct valkey_line *line, struct valkey_session *c) {
  const struct valkey_alone *hoped = &c->link.alone, *real = &line->link.alone;
  bool opened = c->hopes && hoped->opened;
  c->mistaken = c->recalled && c->hopes &&
                (!line->link.wire || !real->watching || real->applies != hoped->applies ||
                 real->known != hoped->known || real->last_event != hoped->last_event);
  c->hopes = false;
  c->link = line->link;
  c->link.alone.opened = opened;
  c->has_line = line->taken = true;
}

void valkey_turn_take(struct valkey_session *c) {
  struct valkey_line *line = line_of(c);
  if (!line || c->has_turn) return;
  pthread_mutex_lock(&line->lock);
  while (line->turn) pthread_cond_wait(&line->changed, &line->lock);
  c->has_turn = line->turn = true;
  c->mistaken = false;
  if (is_free(line)) take(line, c);
  else if (line->hope) c->link = line->hoped, c->hopes = true;
  pthread_mutex_unlock(&line->lock);
}

bool valkey_line_take(struct valkey_session *c) {
  struct valkey_line *line = line_of(c);
  if (!line || c->has_line) return !c->mistaken;
  INVARIANT(c->has_turn);
  pthread_mutex_lock(&line->lock);
  while (!is_free(line)) pthread_cond_wait(&line->changed, &line->lock);
  take(line, c);
  pthread_mutex_unlock(&line->lock);
  return !c->mistaken;
}

void valkey_line_enter(struct valkey_session *c) {
  if (c->waits) valkey_line_leave(c, false);
  valkey_turn_take(c);
  (void)valkey_line_take(c);
}

/* TLS has one state for both directions. */
bool valkey_line_ahead(struct valkey_session *c) {
  struct valkey_line *line = line_of(c);
  if (!c->hopes || c->store->target.tls) return false;
  pthread_mutex_lock(&line->lock);
  struct valkey_wire *wire = line->link.wire;
  bool ahead = line->hope && line->sent != line->read && wire && !valkey_wire_problem(wire)[0];
  if (ahead) c->link.wire = wire;
  pthread_mutex_unlock(&line->lock);
  return ahead;
}

void valkey_turn_pass(struct valkey_session *c, const struct store_group *g) {
  struct valkey_line *line = line_of(c);
  if (!line) return;
  INVARIANT(c->has_turn);
  pthread_mutex_lock(&line->lock);
  if (c->has_line) {
    line->link = c->link;
    line->hope = true;
  }
  line->hoped = c->link;
  line->hoped.wire = NULL;
  struct valkey_alone *a = &line->hoped.alone;
  a->watching = true;
  a->opened = false;
  a->known = ++a->applies;
  a->head = c->head;
  a->last_event += g->changes.event_count;
  c->number = line->sent++;
  c->waits = true;
  c->hopes = c->has_line = line->taken = c->has_turn = line->turn = false;
  pthread_cond_broadcast(&line->changed);
  pthread_mutex_unlock(&line->lock);
}

void valkey_line_read(struct valkey_session *c) {
  struct valkey_line *line = line_of(c);
  if (!line || !c->waits) return;
  bool renewed = c->link.alone.renewed;
  int64_t renew_at_us = c->link.alone.renew_at_us;
  pthread_mutex_lock(&line->lock);
  while (line->read != c->number) pthread_cond_wait(&line->changed, &line->lock);
  c->link = line->link;
  pthread_mutex_unlock(&line->lock);
  c->link.alone.renewed = renewed;
  if (renewed) c->link.alone.until = 0; /* until its answer is read */
  c->link.alone.renew_at_us = renew_at_us;
}

void valkey_line_leave(struct valkey_session *c, bool well) {
  struct valkey_line *line = line_of(c);
  if (!line || (!c->has_line && !c->has_turn && !c->waits)) return;
  pthread_mutex_lock(&line->lock);
  if (c->has_line || c->waits) line->link = c->link;
  if (c->has_line) line->taken = false;
  if (c->has_turn) line->turn = false;
  if (c->waits) line->read++;
  line->hope &= well;
  c->link.wire = NULL;
  c->has_line = c->has_turn = c->hopes = c->waits = false;
  pthread_cond_broadcast(&line->changed);
  pthread_mutex_unlock(&line->lock);
}
