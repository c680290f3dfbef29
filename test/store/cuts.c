/*
 * Every call of a store with its connection cut: at each of its requests in turn, before the request is
 * sent on, after the server has carried it out, and in the middle of the answer.
 *
 * A case makes ready, makes one call between `begin` and `end`, and says what must hold then, whatever
 * was cut. Its first run is not cut: it must succeed, and shows how many requests there are.
 */
#include "test/store/faults.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define SOAK_ROUNDS 400u

struct cuts {
  const char *direct_url, *proxy_url; /* each ends with the name of its place */
  struct cut_proxy *proxy;
  struct place direct, through, log; /* the last two through the proxy */
  struct store *quiet;               /* of a place where no engine is at work */
  const char *what;                  /* the case under way */
  enum cut_kind kind;
  uint32_t request; /* to be cut; 0 = none */
  uint32_t serial;  /* each round has rows and places of its own */
  bool fired;        /* in the last call */
  uint32_t requests; /* of the last call */
  uint32_t applied, unknown_there, unknown_absent;
};

/* ---- one call ---- */

static void begin(struct cuts *c) {
  error = (struct ff_error){0};
  cut_proxy_arm(c->proxy, c->kind, c->request);
}

/* True: it succeeded. Else it says that a connection was lost, and one was. */
static bool end(struct cuts *c, enum ff_rc rc) {
  static const char *const kinds[CUT_KINDS] = {"before", "behind", "in the answer to"};
  c->requests = cut_proxy_requests(c->proxy);
  c->fired = cut_proxy_fired(c->proxy);
  cut_proxy_arm(c->proxy, c->kind, 0);
  if (rc && (!c->fired || error.code != FF_CODE_transport))
    fail_msg("%s, cut %s request %u: %s %s", c->what, kinds[c->kind], c->request,
             ff_code_name(error.code), error.detail);
  assert_null(strstr(error.detail, server.password));
  return rc == FF_OK;
}

/* Another place on the same server. */
static void url_of(const char *base, const char *name, uint32_t serial, char out[300]) {
  snprintf(out, 300, "%s_%s%u", base, name, serial);
}

/* ---- stores and sessions ---- */

static void cut_open(struct cuts *c) {
  struct store *store;
  begin(c);
  if (!end(c, store_open(ff_text(c->proxy_url), NULL, &store, &error)))
    assert_fine(store_open(ff_text(c->proxy_url), NULL, &store, &error));
  store_close(store);
}

/* What is half done is undone or gone on with, by the same store. */
static void cut_migrate(struct cuts *c) {
  char url[300];
  struct store *store;
  struct place p;
  bool applied;
  url_of(c->proxy_url, "made", ++c->serial, url);
  assert_fine(store_open(ff_text(url), NULL, &store, &error));
  begin(c);
  if (!end(c, store_migrate(store, &applied, &error)))
    assert_fine(store_migrate(store, &applied, &error));
  store_close(store);
  url_of(c->direct_url, "made", c->serial, url);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  place_close(&p);
}

/* A batch that meets a conflict runs again, as an engine's does. */
static void write_soon(struct cuts *c) {
  enum store_outcome outcome = STORE_CONFLICT;
  const struct execution *x = numbered(++c->serial);
  const void *none;
  for (int i = 0; i < 5 && (outcome == STORE_CONFLICT || outcome == STORE_OUTRUN); i++) {
    assert_fine(load(c->through.writer, x, &none));
    assert_fine(write_one(c->through.writer, RECORD_INSERT, x, 0, &outcome));
  }
  assert_int_equal(outcome, STORE_APPLIED);
}

static void cut_session(struct cuts *c, enum store_session_kind kind) {
  struct store_session **session = kind == STORE_READER ? &c->through.reader : &c->through.writer;
  store_session_close(*session);
  *session = NULL;
  begin(c);
  if (!end(c, store_session_open(c->through.store, kind, session, &error)))
    assert_fine(store_session_open(c->through.store, kind, session, &error));
  write_soon(c);
  assert_true(is_there(&c->through, numbered(c->serial)));
}

static void cut_reader(struct cuts *c) { cut_session(c, STORE_READER); }
static void cut_recaller(struct cuts *c) { cut_session(c, STORE_RECALLER); }
static void cut_writer(struct cuts *c) { cut_session(c, STORE_WRITER); }

/* ---- rows ---- */

static struct event *event_about(const struct execution *x, uint64_t id) {
  struct event *event = arena_alloc(&arena, sizeof *event);
  record_init(RECORD_KIND_event, event);
  event->event_id = id;
  event->at = x->created_at;
  event->partition = x->partition;
  event->execution_id = x->id;
  event->execution_created_at = x->created_at;
  return event;
}

/* An execution and the number of its events, of one instant. */
static uint32_t look(struct store_session *reader, const struct execution *x, const void **row) {
  struct record_get get = {.kind = RECORD_KIND_execution, .key = x};
  struct record_scan scan = {
      .index = INDEX_event_by_execution, .from = event_about(x, 0), .limit = 10};
  int64_t now;
  assert_fine(store_fetch(reader, &arena, &get, 1, &scan, 1, &now, &error));
  if (row) *row = get.record;
  return scan.count;
}

/* Reads are repeated when their connection was lost: nobody hears of one cut. */
static void cut_fetch(struct cuts *c) {
  struct record_get get = {.kind = RECORD_KIND_execution, .key = numbered(c->serial)};
  struct record_scan scan = {.index = INDEX_execution_created, .from = numbered(0), .limit = 2};
  int64_t now;
  write_soon(c);
  get.key = numbered(c->serial);
  begin(c);
  assert_true(end(c, store_fetch(c->through.reader, &arena, &get, 1, &scan, 1, &now, &error)));
  assert_non_null(get.record);
  assert_int_equal(scan.count, 2);
}

/* Row and event are both written or neither, and as the outcome says; it is unknown only when the cut came
 * after the load. */
static void check_written(struct cuts *c, enum record_write_kind how, const struct execution *x,
                          enum store_outcome outcome, bool cut_the_load) {
  const void *row;
  uint32_t events = look(c->direct.reader, x, &row);
  uint64_t version = row ? ((const struct record_head *)row)->version : 0;
  bool done = version == (how == RECORD_INSERT ? 1 : how == RECORD_UPDATE ? 2 : 0);
  assert_int_equal(events, done);
  if (outcome == STORE_UNKNOWN) {
    assert_true(c->fired && !cut_the_load);
    c->unknown_there += done;
    c->unknown_absent += !done;
  } else {
    assert_int_equal(done, outcome == STORE_APPLIED);
    c->applied += done;
  }
}

/* One batch: a load, and a group that writes the row and tells of it. */
static void cut_write(struct cuts *c, enum record_write_kind how) {
  const struct execution *x = numbered(++c->serial);
  if (how != RECORD_INSERT) insert_one(&c->direct, c->serial);
  const struct event *event = event_about(x, 0);
  struct record_write write = {how, RECORD_KIND_execution, x, how != RECORD_INSERT, false};
  struct store_group group = {.changes.writes = &write,
                              .changes.write_count = 1,
                              .changes.events = &event,
                              .changes.event_count = 1,
                              .changes.valid_until = INT64_MAX,
                              .outcome = STORE_CONFLICT};
  struct store_group none = {.changes.valid_until = INT64_MAX};
  const void *seen;
  begin(c);
  enum ff_rc rc = load(c->through.writer, x, &seen);
  bool cut_the_load = cut_proxy_fired(c->proxy);
  if (!rc && how != RECORD_INSERT) {
    assert_non_null(seen);
    struct execution *next = record_copy(RECORD_KIND_execution, seen, &arena);
    next->head.version = 2;
    write.record = next;
  }
  if (!rc) rc = store_apply(c->through.writer, &group, 1, &error);
  if (!end(c, rc)) {
    group.outcome = STORE_CONFLICT;
    assert_fine(store_apply(c->through.writer, &none, 1, &error)); /* so ends every batch */
  }
  check_written(c, how, x, group.outcome, cut_the_load);
  write_soon(c);
}

static void cut_insert(struct cuts *c) { cut_write(c, RECORD_INSERT); }
static void cut_update(struct cuts *c) { cut_write(c, RECORD_UPDATE); }
static void cut_delete(struct cuts *c) { cut_write(c, RECORD_DELETE); }

/* ---- the log ---- */

/* Two events; all or nothing, and again if it was nothing. */
static void cut_restore_log(struct cuts *c) {
  const struct execution *x = numbered(++c->serial);
  const struct event *events[] = {event_about(x, 10 * (uint64_t)c->serial),
                                  event_about(x, 10 * (uint64_t)c->serial + 1)};
  begin(c);
  bool ok = end(c, store_restore_log(c->log.writer, events, 2, 0, &error));
  uint32_t there = look(c->log.reader, x, NULL);
  assert_true(there == 2 || (!ok && there == 0));
  if (!there) assert_fine(store_restore_log(c->log.writer, events, 2, 0, &error));
  assert_int_equal(look(c->log.reader, x, NULL), 2);
}

/* Reads are repeated here too. */
static void cut_read_log(struct cuts *c) {
  const uint8_t beginning = (uint8_t)c->log.store->traits.backend;
  const struct event **events;
  struct ff_bytes next;
  uint32_t count;
  bool dropped;
  begin(c);
  assert_true(end(c, store_read_log(c->log.reader, &arena, (struct ff_bytes){&beginning, 1}, 2,
                                    &events, &count, &next, &dropped, &error)));
  assert_int_equal(count, 2);
  assert_int_equal(events[0]->event_id % 10, 0);
  assert_int_equal(events[1]->event_id, events[0]->event_id + 1);
}

/* Everything or nothing is removed; the next call does the rest. */
static void cut_trim_log(struct cuts *c) {
  const struct execution *x = numbered(++c->serial);
  const struct event *event = event_about(x, 10 * (uint64_t)c->serial);
  uint32_t removed;
  assert_fine(store_restore_log(c->log.writer, &event, 1, 0, &error));
  begin(c);
  bool ok = end(c, store_trim_log(c->log.writer, INT64_MAX, 0, 10000, &removed, &error));
  if (ok) assert_int_equal(look(c->log.reader, x, NULL), removed == 0);
  for (int i = 0; i < 100 && look(c->log.reader, x, NULL); i++) {
    if (i) usleep(50000); /* who was cut may hold the log up until the server hears of it */
    assert_fine(store_trim_log(c->log.writer, INT64_MAX, 0, 10000, &removed, &error));
  }
  assert_int_equal(look(c->log.reader, x, NULL), 0);
}

/* ---- the rest ---- */

static void cut_room(struct cuts *c) {
  struct store_use use;
  begin(c);
  if (!end(c, store_room(c->through.store, &use, &error)))
    assert_fine(store_room(c->through.store, &use, &error));
}

static void ignore(void *user, const struct ff_program *program) { (void)user, (void)program; }

static void cut_programs(struct cuts *c) {
  struct store *s = c->through.store;
  begin(c);
  if (!end(c, s->vtable->programs(s, ignore, NULL, &error)))
    assert_fine(s->vtable->programs(s, ignore, NULL, &error));
}

/* Who asked in vain asks again, and keeps engines out from then on. Valkey's guard ends with a request that is never
 * answered: where that one was cut, on a busy machine before `end`, the call has succeeded and its guard is gone. */
static void cut_others(struct cuts *c) {
  char url[300];
  struct store_options options = {.visitor = true};
  struct store *visitor;
  struct store_session *engine;
  bool any;
  url_of(c->proxy_url, "quiet", 0, url);
  assert_fine(store_open(ff_text(url), &options, &visitor, &error));
  begin(c);
  if (!end(c, store_others(visitor, &any, &error)) || c->fired)
    assert_fine(store_others(visitor, &any, &error));
  assert_false(any);
  assert_refused(store_session_open(c->quiet, STORE_WRITER, &engine, &error), FF_CODE_store_busy,
                 "being moved");
  store_close(visitor);
}

/* Who cannot listen tries again, and is told that it was deaf. */
static void cut_listen(struct cuts *c) {
  struct store *store;
  assert_fine(store_open(ff_text(c->proxy_url), NULL, &store, &error));
  uint32_t before = heard_anything;
  begin(c);
  assert_fine(store_listen(store, hear, c, &error));
  await_any(before);
  assert_true(end(c, FF_OK));
  store_close(store);
}

/* In a process of its own, since hints within one need no server. Goes on until it is killed: a hint may be lost,
 * not all of them. */
static void tell_for_ever(const char *url, int parent) {
  struct store *store;
  char byte = 0;
  if (store_open(ff_text(url), NULL, &store, &error) || write(parent, &byte, 1) != 1 ||
      read(parent, &byte, 1) != 1)
    _exit(1);
  for (;; usleep(200000)) store_notify(store, &byte, &(struct store_hint){7, TEXT_LIT("lane")}, 1);
}

/* Forks first: later a thread might hold a lock that the child would never get. */
static void cut_notify(struct cuts *c) {
  struct store *store;
  int pair[2], status;
  char byte = 0;
  uint32_t before = heard_anything;
  assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
  pid_t child = fork();
  if (child == 0) tell_for_ever(c->proxy_url, pair[1]);
  close(pair[1]);
  assert_fine(store_open(ff_text(c->direct_url), NULL, &store, &error));
  assert_fine(store_listen(store, hear, c, &error));
  await_any(before); /* it listens */
  assert_int_equal(read(pair[0], &byte, 1), 1);
  before = heard_anything;
  begin(c);
  assert_int_equal(write(pair[0], &byte, 1), 1);
  await_any(before);
  assert_true(end(c, FF_OK));
  kill(child, SIGKILL);
  assert_int_equal(waitpid(child, &status, 0), child);
  close(pair[0]);
  store_close(store);
}

/* ---- all of them ---- */

/* In this order: the sessions that are opened are those that write then. */
static const struct {
  const char *name;
  void (*run)(struct cuts *);
  uint32_t few; /* cuts without FF_SOAK, from the last request backwards: the first ones connect, as in `open`;
                   0 = all */
} cases[] = {
    {"open", cut_open, 0},
    {"migrate", cut_migrate, 2},
    {"session_open (reader)", cut_reader, 2 * CUT_KINDS},
    {"fetch", cut_fetch, 0},
    {"session_open (recaller)", cut_recaller, 3 * CUT_KINDS},
    {"insert (recaller)", cut_insert, 0},
    {"update (recaller)", cut_update, 0},
    {"delete (recaller)", cut_delete, 0},
    {"session_open (writer)", cut_writer, CUT_KINDS},
    {"insert", cut_insert, 0},
    {"update", cut_update, 0},
    {"delete", cut_delete, 0},
    {"restore_log", cut_restore_log, 0},
    {"read_log", cut_read_log, 0},
    {"trim_log", cut_trim_log, 0},
    {"room", cut_room, 0},
    {"programs", cut_programs, CUT_KINDS},
    {"others", cut_others, CUT_KINDS},
    {"listen", cut_listen, 2},
    {"notify", cut_notify, 1},
};

static uint32_t cut_case(struct cuts *c, size_t at, bool soak) {
  uint32_t rounds = 0;
  c->what = cases[at].name;
  c->request = 0;
  cases[at].run(c);
  for (uint32_t request = c->requests; request > 0; request--)
    for (int kind = 0; kind < CUT_KINDS; kind++) {
      if (!soak && cases[at].few && rounds == cases[at].few) return rounds;
      c->request = request;
      c->kind = (enum cut_kind)kind;
      cases[at].run(c);
      rounds++;
    }
  return rounds;
}

void check_cuts(const char *direct_url, const char *proxy_url, struct cut_proxy *proxy) {
  struct cuts c = {.direct_url = direct_url, .proxy_url = proxy_url, .proxy = proxy};
  char url[300];
  bool soak = getenv("FF_SOAK") != NULL, applied;
  uint32_t rounds = 0;
  place_open(&c.direct, direct_url, NULL);
  place_open(&c.through, proxy_url, NULL);
  url_of(proxy_url, "log", 0, url);
  place_open(&c.log, url, NULL);
  url_of(direct_url, "quiet", 0, url);
  assert_fine(store_open(ff_text(url), NULL, &c.quiet, &error));
  assert_fine(store_migrate(c.quiet, &applied, &error));
  do
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) rounds += cut_case(&c, i, soak);
  while (soak && rounds < SOAK_ROUNDS);
  print_message("%u cuts, %u outcomes unknown\n", rounds, c.unknown_there + c.unknown_absent);
  assert_true(c.applied > 0 && c.unknown_there > 0 && c.unknown_absent > 0);
  store_close(c.quiet);
  place_close(&c.log);
  place_close(&c.through);
  place_close(&c.direct);
}
