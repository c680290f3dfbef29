/*
 * The table of named routes, and the lookup of a request in it.
 */
#include "wire/rest/named_route.h"

static const struct route routes[] = {
#define ROUTE(method, path, limit, op, params, query, body, fixed, replies) \
  {method, path, ROUTE_LIMIT_##limit, #op, params, query, body, fixed, replies},
#include "wire/rest/routes.def"
#undef ROUTE
};

const struct route *route_table(size_t *count) {
  *count = ARRAY_LEN(routes);
  return routes;
}

bool route_is_stream(const struct route *r) { return strstr(r->replies, "@events") != NULL; }

const struct route *route_second(const struct route *r) {
  const struct route *second = r + 1;
  bool pair = second < routes + ARRAY_LEN(routes) && strcmp(r->method, second->method) == 0 &&
              strcmp(r->path, second->path) == 0;
  return pair ? second : NULL;
}

/* A path without parameters takes precedence over one with parameters. */
static bool is_plainer(const struct route *r, const struct route *than) {
  return !than || (strchr(than->path, '{') && !strchr(r->path, '{'));
}

const struct route *route_find(struct ff_str method, struct ff_str path, char *allow, size_t size) {
  const struct route *found = NULL;
  bool head = text_equal_c(method, "HEAD");
  size_t len = 0;
  allow[0] = '\0';
  for (size_t i = 0; i < ARRAY_LEN(routes); i++) {
    const struct route *r = &routes[i];
    if (!route_matches(r->path, path)) continue;
    bool same = text_equal_c(method, r->method) || (head && strcmp(r->method, "GET") == 0);
    if (same && is_plainer(r, found)) found = r; /* the first row of a pair */
    bool get = strcmp(r->method, "GET") == 0;
    if (!strstr(allow, r->method))
      len += (size_t)snprintf(allow + len, size - len, "%s%s%s", len ? ", " : "", r->method,
                              get ? ", HEAD" : "");
  }
  return found;
}
