/*
 * The route table of /v1/runs, and request matching.
 */
#include "wire/runs.h"

#include "wire/route.h"

const struct run_route run_routes[RUNS] = {
#define RUN(name, method, path, op, about) {RUN_##name, #name, method, path, #op, about},
#define MEMBER(...)
#include "wire/runs.def"
#undef RUN
#undef MEMBER
};

static const struct run_member members[] = {
#define RUN(...)
#define MEMBER(route, place, name, type, argument, others, about) \
  {RUN_##route, RUN_##place, name, RUN_##type, sizeof(name) - 1, argument, others, about},
#include "wire/runs.def"
#undef RUN
#undef MEMBER
};

const struct run_member *run_member_next(const struct run_route *route, size_t *at) {
  while (*at < ARRAY_LEN(members)) {
    const struct run_member *m = &members[(*at)++];
    if (m->route == route->name) return m;
  }
  return NULL;
}

struct ff_str run_member_name(const struct run_member *m) {
  return text_of(m->name, m->name_len - (m->name[m->name_len - 1] == '!'));
}

const struct run_member *run_member_find(const struct run_route *route, enum run_place place,
                                         struct ff_str name) {
  if (!name.len) return NULL;
  for (const struct run_member *m = members; m < members + ARRAY_LEN(members); m++)
    if (m->name[0] == name.ptr[0] && m->route == route->name && m->place == place &&
        text_equal(run_member_name(m), name))
      return m;
  return NULL;
}

static bool is_fixed_path(struct ff_str path) {
  for (size_t i = 0; i < RUNS; i++)
    if (text_equal_c(path, run_routes[i].path)) return true;
  return false;
}

bool runs_own(struct ff_str method, struct ff_str path, const struct run_route **route,
              const char **allow, const char **template) {
  static const char all[] = "/v1/runs";
  size_t len = sizeof all - 1;
  bool head = text_equal_c(method, "HEAD");
  *route = NULL;
  *allow = *template = "";
  bool below = path.len >= len && memcmp(path.ptr, all, len) == 0 &&
               (path.len == len || path.ptr[len] == '/');
  if (!below && !is_fixed_path(path)) return false;
  for (size_t i = 0; i < RUNS; i++) {
    const struct run_route *r = &run_routes[i];
    bool get = strcmp(r->method, "GET") == 0;
    if (!route_matches(r->path, path)) continue;
    if (!*route) *template = r->path;
    *allow = **allow ? "GET, HEAD, POST" : get ? "GET, HEAD" : r->method;
    if (r->name == RUN_erase) *allow = "GET, HEAD, DELETE";
    if (text_equal_c(method, r->method) || (head && get)) *route = r;
  }
  return true;
}
