/*
 * GET /v1/overview and /v1/changes. One thread refreshes the data for all waiting requests, at most every LOOK_MS.
 * With no request waiting, it wakes once a minute to advance the curves. It then reads the store only during a
 * backlog, so that the trend is known when the console is opened.
 *
 * A connection waits as it does for an engine call. Its exchange is returned when there is something to send.
 */
#include "base/park.h"
#include "base/thread.h"
#include "server/endpoint.h"
#include "server/overview.h"

#include <stdlib.h>

#define LINES_TYPE "application/x-ndjson"
#define TEXT_TYPE "text/plain; charset=utf-8"
#define LOOK_MS 1000
#define SILENCE_MS 5000 /* a much longer silence shows a client that the server is gone */
#define MINUTE_MS 60000
#define VIEW_IDLE_MS 600000

/* What all callers with the same limits see. Only the thread frees a view. */
struct view {
  struct view *next;
  int64_t used_ms;
  int64_t looked_ms;     /* 0: never */
  bool has_failed;       /* that refresh included `attention.failed` */
  struct buffer text;    /* the response of /v1/overview */
  uint64_t look;         /* overview.changes at its latest change */
  struct ff_error error; /* set if the last refresh failed */
  /* Used only by the thread: */
  struct overview_parts parts;
  uint64_t hash; /* of the text without ages */
};

struct waiter {
  struct view *view;
  struct exchange *exchange;
  uint64_t seen;    /* the last change that it received; 0 = none */
  int64_t until_ms; /* when to respond even if nothing has changed */
  bool wants_failed;
};

struct overview {
  struct server *server;
  pthread_t thread;
  struct park park;
  pthread_mutex_t lock; /* guards what follows */
  struct waiter *waiters;
  size_t waiting, room;
  bool stopping, released; /* released: requests no longer wait */
  struct view *views;
  uint64_t changes;          /* refreshes of any view that found a change */
  struct lane_curves curves; /* used only by the thread */
};

static int64_t now_ms(void) { return clock_monotonic_us() / 1000; }

/* ---- views; the lock is held ---- */

static struct view *view_of(struct overview *o, const struct caller *caller) {
  struct view *v = o->views;
  while (v && !callers_have_same_limits(v->parts.caller, caller)) v = v->next;
  if (!v) {
    v = heap_zalloc(sizeof *v);
    parts_init(&v->parts, &o->server->options.backend);
    if (caller_is_limited(caller)) v->parts.caller = caller_retain(caller);
    v->next = o->views;
    o->views = v;
  }
  v->used_ms = now_ms();
  return v;
}

static void free_views(struct overview *o, int64_t unused_since_ms) {
  for (struct view **link = &o->views, *v; (v = *link);) {
    if (v->used_ms > unused_since_ms) {
      link = &v->next;
      continue;
    }
    *link = v->next;
    caller_release(v->parts.caller);
    parts_fini(&v->parts);
    buffer_fini(&v->text);
    free(v);
  }
}

/* ---- refreshing ---- */

static void put_list(struct buffer *out, const char *name, const struct buffer *items) {
  buffer_printf(out, "\"%s\":[", name);
  buffer_append_text(out, buffer_text(items));
  buffer_append_char(out, ']');
}

static void write_text(const struct overview *o, const struct overview_parts *p, bool ages,
                       struct buffer *out) {
  struct buffer lanes, without;
  buffer_init(&lanes);
  buffer_init(&without);
  lanes_write(&o->curves, p, ages, &lanes, &without);
  buffer_append_c(out, "{\"attention\":{");
  put_list(out, "failed", &p->failed);
  buffer_append_char(out, ',');
  put_list(out, "approvals", &p->approvals);
  buffer_printf(out, ",\"approvals_count\":%u,\"more_approvals\":%s,\"more_failed\":%s,",
                p->approvals_count, p->more_approvals ? "true" : "false",
                p->more_failed ? "true" : "false");
  put_list(out, "lanes_without_worker", &without);
  buffer_append_char(out, ',');
  put_list(out, "full", &p->full);
  buffer_append_char(out, ',');
  put_list(out, "schedules", &p->schedules);
  buffer_append_c(out, "},");
  put_list(out, "lanes", &lanes);
  incidents_write(p, ages, out);
  buffer_append_char(out, ',');
  put_list(out, "newest", &p->newest);
  buffer_append_char(out, '}');
  buffer_fini(&lanes);
  buffer_fini(&without);
}

/* Ages grow constantly, so they don't count as a change. */
static void refresh_view(struct overview *o, struct view *v, bool with_failed) {
  struct buffer text;
  caller_swap(v->parts.caller);
  bool fine = parts_read(&v->parts, clock_wall_ms(), with_failed);
  caller_swap(NULL);
  buffer_init(&text);
  write_text(o, &v->parts, false, &text);
  uint64_t hash = hash_fnv1a64(text.ptr, text.len);
  buffer_clear(&text);
  write_text(o, &v->parts, true, &text);
  pthread_mutex_lock(&o->lock);
  v->looked_ms = now_ms();
  v->has_failed = with_failed;
  bool was_fine = v->error.rc == FF_OK;
  v->error = fine ? (struct ff_error){0} : v->parts.error;
  bool changed = !v->look || fine != was_fine || (fine && hash != v->hash);
  if (changed) v->look = ++o->changes;
  if (fine) {
    struct buffer former = v->text;
    v->text = text;
    text = former;
    v->hash = hash;
  }
  pthread_mutex_unlock(&o->lock);
  buffer_fini(&text);
}

/* ---- waiting ---- */

/* Wakes the waiters that have new data or have timed out. */
static void publish(struct overview *o, int64_t now) {
  size_t left = 0;
  for (size_t i = 0; i < o->waiting; i++) {
    struct waiter *w = &o->waiters[i];
    struct view *v = w->view;
    v->used_ms = now;
    bool fresh = v->looked_ms && now - v->looked_ms < LOOK_MS;
    bool new = fresh && w->seen != v->look && (v->has_failed || !w->wants_failed);
    if (new || now >= w->until_ms || o->released) loop_give_back(w->exchange->loop, w->exchange);
    else o->waiters[left++] = *w;
  }
  o->waiting = left;
}

static int64_t due_ms(const struct waiter *w) {
  const struct view *v = w->view;
  return !v->looked_ms || (w->wants_failed && !v->has_failed) ? 0 : v->looked_ms + LOOK_MS;
}

/* The waiter whose view has to be read first, or NULL. */
static const struct waiter *next_due(const struct overview *o) {
  const struct waiter *first = NULL;
  for (size_t i = 0; i < o->waiting; i++)
    if (!first || due_ms(&o->waiters[i]) < due_ms(first)) first = &o->waiters[i];
  return first;
}

static int64_t sleep_ms(const struct overview *o, int64_t now) {
  int64_t minute = MINUTE_MS - now % MINUTE_MS;
  const struct waiter *first = next_due(o);
  int64_t next = first ? due_ms(first) - now : minute;
  return next < 1 ? 1 : next < minute ? next : minute;
}

static void *run(void *user) {
  struct overview *o = user;
  int64_t follow_at = now_ms() + MINUTE_MS;
  pthread_mutex_lock(&o->lock);
  while (!o->stopping) {
    int64_t now = now_ms();
    const struct waiter *first = next_due(o);
    struct view *wanted = first && due_ms(first) <= now ? first->view : NULL;
    if (!wanted && now >= follow_at && lanes_have_backlog()) wanted = view_of(o, NULL);
    if (wanted && !wanted->parts.caller) follow_at = now + MINUTE_MS / 2;
    bool with_failed = false;
    for (size_t i = 0; i < o->waiting; i++)
      with_failed |= o->waiters[i].view == wanted && o->waiters[i].wants_failed;
    pthread_mutex_unlock(&o->lock);
    curves_advance(&o->curves, now);
    if (wanted) refresh_view(o, wanted, with_failed);
    pthread_mutex_lock(&o->lock);
    now = now_ms();
    publish(o, now);
    free_views(o, now - VIEW_IDLE_MS);
    int64_t left = sleep_ms(o, now);
    if (o->stopping) break;
    pthread_mutex_unlock(&o->lock);
    (void)park_wait(&o->park, left * 1000);
    pthread_mutex_lock(&o->lock);
  }
  pthread_mutex_unlock(&o->lock);
  return NULL;
}

/* ---- the server ---- */

struct overview *overview_start(struct server *s) {
  struct overview *o = heap_zalloc(sizeof *o);
  o->server = s;
  pthread_mutex_init(&o->lock, NULL);
  curves_begin(&o->curves, now_ms());
  if (thread_start(&o->thread, NULL, run, o) == 0) return o;
  pthread_mutex_destroy(&o->lock);
  free(o);
  return NULL;
}

void overview_release(struct overview *o) {
  if (!o) return;
  pthread_mutex_lock(&o->lock);
  o->released = true;
  publish(o, now_ms());
  pthread_mutex_unlock(&o->lock);
}

void overview_stop(struct overview *o) {
  if (!o) return;
  pthread_mutex_lock(&o->lock);
  o->stopping = true;
  pthread_mutex_unlock(&o->lock);
  park_wake(&o->park, 1);
  pthread_join(o->thread, NULL);
  free_views(o, INT64_MAX);
  pthread_mutex_destroy(&o->lock);
  free(o->waiters);
  free(o);
}

void overview_forget(struct overview *o, const struct exchange *x) {
  pthread_mutex_lock(&o->lock);
  for (size_t i = 0; i < o->waiting; i++)
    if (o->waiters[i].exchange == x) o->waiters[i].until_ms = 0;
  publish(o, now_ms());
  pthread_mutex_unlock(&o->lock);
}

/* ---- requests ---- */

/* `?failed=false`: the client reads `incidents` instead of `attention.failed`. */
static bool wants_failed(const struct connection *c) {
  struct ff_str query = request_query(c), name, value;
  while (route_next_query(&query, &name, &value))
    if (text_equal_c(name, "failed")) return !text_equal_c(value, "false");
  return true;
}

static void wait_for(struct connection *c, uint64_t seen) {
  struct overview *o = c->loop->server->overview;
  const struct ff_operation *op = c->request.op;
  struct exchange *x = heap_zalloc(sizeof *x + op->result->size);
  x->loop = c->loop;
  x->connection = c;
  x->op = op;
  c->exchange = x;
  c->state = CONNECTION_CALL;
  pthread_mutex_lock(&o->lock);
  if (o->waiting == o->room) {
    o->room = o->room ? 2 * o->room : 16;
    o->waiters = heap_realloc(o->waiters, o->room * sizeof *o->waiters);
  }
  o->waiters[o->waiting++] =
      (struct waiter){view_of(o, c->request.caller), x, seen,
                      seen ? now_ms() + SILENCE_MS : INT64_MAX, wants_failed(c)};
  publish(o, now_ms());
  pthread_mutex_unlock(&o->lock);
  park_wake(&o->park, 1);
}

void overview_begin(struct connection *c) {
  if (c->request.route == ROUTE_CHANGES) {
    if (!pool_enter(c)) return;
    c->stream = heap_zalloc(sizeof *c->stream);
    buffer_init(&c->stream->position);
  }
  wait_for(c, 0);
}

void overview_next(struct connection *c) { wait_for(c, c->stream->look); }

static void answer_overview(struct connection *c) {
  struct overview *o = c->loop->server->overview;
  struct buffer *body = &c->loop->scratch;
  struct ff_error error;
  buffer_clear(body);
  pthread_mutex_lock(&o->lock);
  const struct view *v = view_of(o, c->request.caller);
  error = v->error;
  buffer_append_text(body, buffer_text(&v->text));
  pthread_mutex_unlock(&o->lock);
  if (error.rc == FF_OK && !body->len) /* released before the first refresh */
    (void)error_set(&error, FF_CODE_unavailable, "the server is shutting down");
  if (error.rc != FF_OK) answer_error(c, &error);
  else answer_begin(c, 200, buffer_text(body), "Cache-Control: no-store\r\n");
}

/* An unavailable store is reported like a change, and the stream continues. */
static void write_line(struct connection *c) {
  struct overview *o = c->loop->server->overview;
  struct event_stream *s = c->stream;
  struct buffer *out = &c->out;
  pthread_mutex_lock(&o->lock);
  const struct view *v = view_of(o, c->request.caller);
  buffer_printf(out, "{\"at\":%lld", (long long)clock_wall_ms());
  if (v->error.rc != FF_OK) {
    buffer_append_c(out, ",\"error\":");
    wire_error_write(&v->error, out);
  } else if (v->look && s->look != v->look) {
    buffer_append_c(out, ",\"overview\":");
    buffer_append_text(out, buffer_text(&v->text));
  }
  s->look = v->look;
  buffer_append_c(out, "}\n");
  pthread_mutex_unlock(&o->lock);
}

void overview_answered(struct connection *c) {
  struct event_stream *s = c->stream;
  if (!s) {
    answer_overview(c);
    return;
  }
  if (!s->begun) answer_begin_stream(c, c->request.accepts_text ? TEXT_TYPE : LINES_TYPE);
  s->begun = true;
  bool ends = c->request.head_only || c->gone || c->loop->server->draining;
  if (!ends) write_line(c);
  c->state = CONNECTION_ANSWER;
  c->deadline_ms = c->loop->now_ms + c->loop->server->options.write_ms;
  if (!ends) return;
  events_close(c);
  c->closing = true;
}
