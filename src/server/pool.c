/*
 * Calls that are limited together: over the limit they are refused at once, nobody queues (RT-46, EV-6).
 * A stream of events has its place until it ends, any other call until it is answered. Reads and tails of
 * attempts are limited by the engine.
 */
#include "server/endpoint.h"

void pools_init(struct server *s) {
  s->pools[POOL_EVENT_STREAMS] = (struct pool){"event_streams", s->options.streams, 0};
  s->pools[POOL_ADMIN_ROTATE] = (struct pool){"admin_rotate", 1, 0};
}

static struct pool *pool_of(const struct connection *c) {
  const struct request *r = &c->request;
  struct server *s = c->loop->server;
  if (r->route == ROUTE_CHANGES || (r->endpoint && r->endpoint->flushed))
    return &s->pools[POOL_EVENT_STREAMS];
  bool rotates = strcmp(r->op->name, "rotate_waitpoint_hmac_secret_all") == 0;
  return rotates ? &s->pools[POOL_ADMIN_ROTATE] : NULL;
}

bool pool_enter(struct connection *c) {
  struct pool *p = pool_of(c);
  struct ff_error e;
  if (p && atomic_fetch_add(&p->used, 1) >= p->max) {
    p->used--;
    (void)error_set(&e, FF_CODE_resource_exhausted, NULL);
    error_context(&e, "pool", "%s", p->name);
    error_context(&e, "max", "%u", p->max);
    answer_error(c, &e);
    return false;
  }
  c->pool = p;
  return true;
}

void pool_leave(struct connection *c) {
  if (c->pool) c->pool->used--;
  c->pool = NULL;
}
