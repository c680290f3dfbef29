/*
 * The short way to commit, for a writer that nobody gets in the way of: the usual case.
 *
 * Every apply counts in VALKEY_APPLIES. A writer watches that key from before its first load on; when the
 * server then carries out its transaction (MULTI … EXEC), no apply came in between, so every row
 * still is as it was loaded, ids of events go on from there, and nothing need pass through the
 * function of valkey.lua, which costs the server more than the writes themselves. When somebody was
 * there the transaction does nothing. Then the writer watches anew, looks whether the rows of its group
 * are still what they were, and tries once more: now others have the time of one round trip to get in
 * the way. After that, and for a few rows at once, the function compares and writes in one step.
 *
 * Every apply also leaves a number of its own in VALKEY_HEAD, by which a transaction that was sent behind another one
 * knows that it follows that one (line.c).
 *
 * Also watched: the mark of the schema; VALKEY_CLASH, which is written when a key to be inserted is
 * there after all; and a key that the server lets expire, so that a transaction which was held up on
 * its way does nothing once the time is past which its group is valid for.
 */
#include "store/valkey/session.h"

#define WATCH_MS 4000 /* groups that are valid for less go to the function */
#define REST_MAX 1024u

void valkey_alone_init(struct valkey_session *c) {
  snprintf(c->link.alone.until_key, sizeof c->link.alone.until_key, "{%s}/until/%016llx",
           c->store->target.prefix, (unsigned long long)random_u64());
}

/* Where MULTI is refused the commands behind it would be carried out one by one, whoever has written. */
enum ff_rc valkey_alone_ask(struct valkey_session *c, struct ff_error *e) {
  const struct valkey_reply *r[3] = {NULL};
  struct buffer request;
  struct arena arena;
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, "MULTI", NULL);
  valkey_command(&request, "EXEC", NULL);
  valkey_command(&request, "DISCARD", NULL); /* an error, unless EXEC alone was refused */
  (void)!valkey_ask(c->store, c->link.wire, &request, &arena, r, 3, "connect", e);
  enum ff_rc rc = r[2] ? FF_OK : FF_TRANSPORT;
  c->link.alone.refused = !valkey_is(r[0], VALKEY_STATUS, 0) || !valkey_is(r[1], VALKEY_ARRAY, 0);
  buffer_fini(&request);
  arena_fini(&arena);
  return rc;
}

uint32_t valkey_watch_ahead(struct valkey_session *c) {
  c->link.alone.watching = false; /* the transaction ends the watch */
  c->link.alone.renew |= clock_monotonic_us() >= c->link.alone.renew_at_us;
  return valkey_watch_begin(c);
}

void valkey_watched_ahead(struct valkey_session *c) {
  if (c->ahead_count) valkey_watch_read(c, c->ahead, c->ahead_count);
  c->ahead_count = 0;
}

/* How often was applied, as GET says it; 0 = never. */
static uint64_t applies_of(const struct valkey_reply *r) {
  uint64_t n;
  return parse_u64(valkey_text(r), &n) ? n : 0;
}

uint32_t valkey_watch_put(struct valkey_session *c) {
  bool now = c->writer && !c->link.alone.opened && !c->link.alone.refused;
  return c->link.alone.may_fail = now ? valkey_watch_begin(c) : 0;
}

static void put_watch(struct valkey_session *c) {
  const struct ff_str *n = c->store->names.fixed;
  valkey_command(&c->request, "WATCH", n[VALKEY_APPLIES].ptr, n[VALKEY_MARK].ptr,
                 n[VALKEY_CLASH].ptr, n[VALKEY_HEAD].ptr, c->link.alone.until_key, NULL);
}

/* A move writes its mark with an apply, so the watch covers the fence too. */
static void put_watched_values(struct valkey_session *c) {
  static const enum valkey_name names[] = {VALKEY_LAST, VALKEY_MARK, VALKEY_APPLIES};
  const struct ff_str *n = c->store->names.fixed;
  const struct buffer *fence = valkey_move_fence(c->store);
  struct valkey_words *words = &c->watch_words;
  valkey_word_c(words, "MGET");
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    valkey_word(words, n[names[i]].ptr, n[names[i]].len);
  valkey_word_c(words, c->link.alone.until_key);
  if (fence) valkey_word(words, fence->ptr, fence->len);
  valkey_words_flush(words, &c->request);
}

uint32_t valkey_watch_begin(struct valkey_session *c) {
  struct valkey_alone *a = &c->link.alone;
  uint32_t count = 3;
  char life[16];
  if (a->watching) { /* since a transaction that ended without EXEC */
    valkey_command(&c->request, "UNWATCH", NULL);
    count++;
  }
  a->renewed = a->renew;
  if (a->renew) {
    snprintf(life, sizeof life, "%d", WATCH_MS);
    valkey_command(&c->request, "SET", a->until_key, "", "PX", life, NULL);
    valkey_command(&c->request, "PEXPIRETIME", a->until_key, NULL);
    a->renew = false;
    a->until = 0; /* until the answer is read */
    a->renew_at_us = clock_monotonic_us() + WATCH_MS * 1000 / 2;
    count += 2;
  }
  put_watch(c);
  put_watched_values(c);
  valkey_command(&c->request, "TIME", NULL);
  return count;
}

/* Of the schema that this program knows, if need be from now on. */
static bool is_known(struct valkey_store *s, struct ff_str mark) {
  struct ff_error ignored;
  if (text_equal_c(mark, valkey_schema(s)->mark)) return true;
  return mark.len && valkey_schema_learn(s, &ignored) == FF_OK &&
         text_equal_c(mark, valkey_schema(s)->mark);
}

/* Somebody has applied as often by now: what is recalled holds if that was us alone. */
static void recall_since(struct valkey_session *c, uint64_t applies) {
  if (c->recall && c->link.alone.known != applies) recall_forget_all(c->recall);
  c->link.alone.known = applies;
  c->link.alone.is_stale = false;
}

void valkey_watch_read(struct valkey_session *c, const struct valkey_reply *const *replies,
                       uint32_t count) {
  struct valkey_alone *a = &c->link.alone;
  int64_t now = INT64_MAX;
  if (!count) return;
  const struct valkey_reply *const *r = replies + count - 3;
  const struct valkey_reply *last = valkey_item(r[1], 0), *mark = valkey_item(r[1], 1);
  if (a->renewed) { /* a full server refuses to SET, which is no matter */
    a->until = valkey_is(r[-1], VALKEY_INTEGER, 0) && r[-1]->integer > 0 ? r[-1]->integer : 0;
    a->refused |= valkey_error_is(r[-1], "NOPERM");
  }
  a->last_event = 0;
  a->applies = applies_of(valkey_item(r[1], 2));
  a->refused |= valkey_error_is(r[0], "NOPERM");
  a->watching = valkey_is(r[0], VALKEY_STATUS, 0) && valkey_is(mark, VALKEY_STRING, 0) &&
                !valkey_is(valkey_item(r[1], 4), VALKEY_STRING, 0) &&
                is_known(c->store, mark->text) &&
                (valkey_is(last, VALKEY_NIL, 0) || (valkey_is(last, VALKEY_STRING, 0) &&
                                                    parse_u64(last->text, &a->last_event)));
  if (valkey_time(r[2], &now)) server_clock_read(&c->store->clock, now);
  /* A key that had gone before the watch would not end it. */
  bool there = valkey_is(valkey_item(r[1], 3), VALKEY_STRING, 0);
  if (!a->watching || !there || now >= a->until) a->until = 0;
  recall_since(c, a->applies);
}

bool valkey_alone_still(const struct valkey_session *c, const struct valkey_reply *applies) {
  return c->link.alone.watching && applies_of(applies) == c->link.alone.applies;
}

/* Numbers of functions are small. A sorted set's score is a double: whole numbers below 2^53. */
void valkey_alone_number(struct valkey_session *c, char out[24]) {
  c->head = c->stamp >> 13 | (uint64_t)1 << 51;
  snprintf(out, 24, "%llu", (unsigned long long)c->head);
}

/* Each ZADD writes the watched key unless the number is there and the same: one where it is lower or absent, one
 * where it is higher. Who else relied on the number that was there is a conflict too, which does no harm. And the key
 * that bounds the transaction in time must still be there.
 *
 * The watch behind the transaction before may have been refused, as all was at that moment. */
uint32_t valkey_alone_guard(struct valkey_session *c) {
  const char *head = c->store->names.fixed[VALKEY_HEAD].ptr;
  char number[24], life[16];
  snprintf(number, sizeof number, "%llu", (unsigned long long)c->link.alone.head);
  snprintf(life, sizeof life, "%d", WATCH_MS);
  put_watch(c);
  valkey_command(&c->request, "ZADD", head, "GT", number, "n", NULL);
  valkey_command(&c->request, "ZADD", head, "LT", number, "n", NULL);
  valkey_command(&c->request, "SET", c->link.alone.until_key, "", "NX", "PX", life, NULL);
  return 4;
}

/* Of a slot that moves to another node those keys are refused that are not here, also to a watch. */
uint32_t valkey_alone_watched(struct valkey_session *c) {
  const struct ff_str *n = c->store->names.fixed;
  if (!c->store->cluster) return 0;
  valkey_command(&c->request, "MGET", n[VALKEY_MARK].ptr, n[VALKEY_CLASH].ptr,
                 c->link.alone.until_key, NULL);
  return 1;
}

/* When it goes, that counts as a write of somebody else: no guess of the time is older, even if this
 * machine has slept. */
#define LASTS_MS 500

bool valkey_alone_lasts(const struct valkey_session *c, int64_t server_ms) {
  return server_ms + LASTS_MS < c->link.alone.until;
}

bool valkey_alone_may(struct valkey_session *c, const struct store_group *g) {
  struct valkey_alone *a = &c->link.alone;
  bool timed = !c->store->clock_ms && g->changes.valid_until != INT64_MAX;
  /* Renewed while it is of use: who is idle writes nothing. */
  if (timed && (!a->until || clock_monotonic_us() >= a->renew_at_us)) a->renew = true;
  return a->watching && (!timed || (a->until && g->changes.valid_until > a->until));
}

bool valkey_alone_rests(struct valkey_session *c) {
  if (!c->link.alone.rests) return false;
  c->link.alone.rests--;
  return true;
}

void valkey_alone_went(struct valkey_session *c, bool well) {
  struct valkey_alone *a = &c->link.alone;
  a->watching = false;
  if (well) a->rest /= 2;
  else a->rests = a->rest = a->rest < REST_MAX ? 2 * a->rest + 1 : REST_MAX;
}
