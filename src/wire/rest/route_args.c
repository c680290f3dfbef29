/*
 * The arguments of a named route, from its path, its query, its body, in this order (HT-12).
 *
 * Path and query become JSON members, so that one reader judges everything; what is wrong with them
 * is 400, with the body 422. Beside the renames of the table: an object may stand where an argument
 * is JSON text (policy) or a list of names with numbers, the three members of a fence may stand alone,
 * a word may be the tag of an object ({"best_effort":{"ttl_ms":1}}), and a fence may stand where an
 * operation takes a handle only.
 */
#include "base/ids/ids.h"
#include "base/json/json.h"
#include "op/execution/policy_fields.h"
#include "op/op.h"
#include "op/values/values.h"
#include "wire/rest/route_impl.h"
#include "wire/unknown_fields.h"

#include <stdlib.h>

struct gathering {
  const struct route *route;
  const struct ff_struct *args;
  void *values;
  struct arena *arena;
  struct route_problem *problem;
  bool holds;
  struct exec_id held; /* the execution a handle must be of */
  enum ff_backend backend;
};

static bool refuse(struct gathering *g, int status, const char *field, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
static bool refuse(struct gathering *g, int status, const char *field, const char *format, ...) {
  va_list list;
  va_start(list, format);
  struct ff_str detail = arena_vprintf(g->arena, format, list);
  va_end(list);
  (void)error_field(&g->problem->error, FF_CODE_invalid_input, field, TEXT_FMT, TEXT_ARG(detail));
  g->problem->status = status;
  return false;
}

/* ---- words of the table ---- */

/* Takes the next blank-separated word. */
static bool take_word(const char **at, struct ff_str *word) {
  if (!*at) return false;
  *at += strspn(*at, " ");
  *word = text_of(*at, strcspn(*at, " "));
  *at += word->len;
  return word->len > 0;
}

/* `name:argument=default`, both tails optional; `name!`: it must be there. */
struct source {
  struct ff_str name, argument, otherwise;
  bool required;
};

static struct source read_source(struct ff_str word) {
  bool required = word.ptr[word.len - 1] == '!';
  if (required) word.len--;
  struct source s = {word, word, {NULL, 0}, required};
  const char *equals = memchr(word.ptr, '=', word.len);
  if (equals) {
    size_t len = (size_t)(equals - word.ptr);
    s.otherwise = text_of(equals + 1, word.len - len - 1);
    s.name = s.argument = text_of(word.ptr, len);
  }
  const char *colon = memchr(s.name.ptr, ':', s.name.len);
  if (colon) {
    size_t len = (size_t)(colon - s.name.ptr);
    s.argument = text_of(colon + 1, s.name.len - len - 1);
    s.name = text_of(s.name.ptr, len);
  }
  return s;
}

/* ---- members from texts ---- */

static bool is_number(enum ff_field_type type) {
  return type == FF_FIELD_I32 || type == FF_FIELD_U32 || type == FF_FIELD_I64 ||
         type == FF_FIELD_U64;
}

static bool refuse_text(struct gathering *g, bool fine) {
  if (!fine) g->problem->status = 400;
  return fine;
}

/* `*partition`: a number becomes the partition's text. `*after`: the last id of the page before.
 * `*wait`: true or 1 waits, everything else does not (RT-19). `*frames`: a page of a stream
 * (ST-130). */
static bool computed(struct gathering *g, struct ff_str *argument, struct ff_str *text) {
  uint64_t n;
  if (text_equal_c(*argument, "*partition")) {
    *argument = TEXT_LIT("partition");
    if (!parse_u64(*text, &n) || n > UINT16_MAX)
      return refuse(g, 400, "partition", "partition: must be an integer from 0 to 65535");
    *text = arena_printf(g->arena, "{fp:%u}", (unsigned)n);
  }
  if (text_equal_c(*argument, "*after")) {
    struct exec_id id;
    *argument = TEXT_LIT("cursor");
    return refuse_text(g, route_check_execution(*text, "cursor", &id, &g->problem->error));
  }
  if (text_equal_c(*argument, "*wait")) {
    bool waits = text_equal_c(*text, "true") || text_equal_c(*text, "1");
    *argument = TEXT_LIT("wait");
    *text = waits ? TEXT_LIT("wait_indefinite") : TEXT_LIT("no_wait");
  }
  if (text_equal_c(*argument, "*frames")) {
    *argument = TEXT_LIT("count_limit");
    if (!parse_u64(*text, &n) || n < 1 || n > ROUTE_FRAMES_MAX)
      return refuse(g, 400, "limit", "limit: must be an integer from 1 to %d", ROUTE_FRAMES_MAX);
  }
  return true;
}

/* `start`, or the id of an event: base64url without padding (EV-1). */
static bool set_cursor(struct gathering *g, struct ff_str text) {
  const struct ff_field *start = values_field(g->args, TEXT_LIT("from_start"));
  const struct ff_field *cursor = values_field(g->args, TEXT_LIT("cursor"));
  INVARIANT(start && cursor);
  if (text_equal_c(text, "start")) {
    *(bool *)((char *)g->values + start->offset) = true;
    return true;
  }
  *(bool *)((char *)g->values + start->offset) = false;
  size_t padding = (4 - text.len % 4) % 4;
  char *plain = arena_alloc(g->arena, text.len + padding + 1);
  for (size_t i = 0; i < text.len; i++)
    plain[i] = text.ptr[i] == '-' ? '+' : text.ptr[i] == '_' ? '/' : text.ptr[i];
  memset(plain + text.len, '=', padding);
  struct ff_bytes *out = (void *)((char *)g->values + cursor->offset);
  bool other = memchr(text.ptr, '+', text.len) || memchr(text.ptr, '/', text.len);
  if (!other && base64_decode(text_of(plain, text.len + padding), g->arena, out)) return true;
  return refuse(g, 400, "cursor", "cursor: must be `start` or an event ID");
}

static enum json_type json_type_of(enum ff_field_type type, struct ff_str text) {
  if (type == FF_FIELD_BOOL && text_equal_c(text, "true")) return JSON_TRUE;
  if (type == FF_FIELD_BOOL && text_equal_c(text, "false")) return JSON_FALSE;
  return is_number(type) ? JSON_NUMBER : JSON_STRING;
}

static bool set_text(struct gathering *g, struct ff_str argument, struct ff_str text) {
  if (text_equal_c(argument, "*handle")) {
    g->holds = true;
    return refuse_text(
        g, route_check_execution(text, "execution_id", &g->held, &g->problem->error));
  }
  if (text_equal_c(argument, "*cursor")) return set_cursor(g, text);
  if (!computed(g, &argument, &text)) return false;
  const struct ff_struct *args = g->args;
  char *values = g->values;
  const char *dot = memchr(argument.ptr, '.', argument.len);
  if (dot) { /* a member of a struct among the arguments */
    struct ff_str name = text_of(argument.ptr, (size_t)(dot - argument.ptr));
    const struct ff_field *outer = values_field(args, name);
    INVARIANT(outer && outer->type == FF_FIELD_STRUCT);
    args = outer->fields;
    values += outer->offset;
    argument.len -= (size_t)(dot + 1 - argument.ptr);
    argument.ptr = dot + 1;
  }
  const struct ff_field *f = values_field(args, argument);
  INVARIANT(f);
  struct json member = {.type = json_type_of(f->type, text), .key = argument, .text = text};
  struct json object = {.type = JSON_OBJECT, .first = &member, .count = 1};
  if (values_parse_json(args, values, &object, g->arena, &g->problem->error) == FF_OK) return true;
  g->problem->status = 400;
  return false;
}

/* ---- the path ---- */

static bool take_params(struct gathering *g, struct ff_str path) {
  const char *template = g->route->path, *names = g->route->params;
  struct ff_str raw, text, name;
  while (route_next_param(&template, &path, &text, &raw)) {
    INVARIANT(take_word(&names, &name));
    if (!route_decode(raw, false, g->arena, &text))
      return refuse(g, 400, NULL, "the path is not valid percent-encoded UTF-8");
    if (!refuse_text(g, route_check_param(name, text, &g->problem->error))) return false;
    if (!set_text(g, name, text)) return false;
  }
  return true;
}

/* ---- the query ---- */

/* The raw value of a name, absent when it is not there; *twice when it is there again. */
static struct ff_str query_value(struct ff_str query, struct ff_str name, bool *twice) {
  struct ff_str found = {NULL, 0}, key, value;
  *twice = false;
  while (route_next_query(&query, &key, &value)) {
    if (!text_equal(key, name)) continue;
    *twice |= found.ptr != NULL;
    found = value;
  }
  return found;
}

/* Two parameters for the same text argument are aliases. False if an earlier one has set another value. */
static bool agrees_with_alias(const struct gathering *g, struct ff_str argument,
                              struct ff_str text) {
  const struct ff_field *f = values_field(g->args, argument);
  struct ff_str earlier = {NULL, 0};
  if (f && f->type == FF_FIELD_TEXT)
    memcpy(&earlier, (char *)g->values + f->offset, sizeof earlier);
  return !earlier.ptr || text_equal(earlier, text);
}

/* What has a default must not be empty: `from=` is no position (RT-40). */
static bool take_query(struct gathering *g, struct ff_str query) {
  const char *words = g->route->query;
  struct ff_str word, text;
  bool twice;
  while (take_word(&words, &word)) {
    struct source s = read_source(word);
    struct ff_str raw = query_value(query, s.name, &twice);
    const char *name = arena_text(g->arena, s.name).ptr;
    if (twice) return refuse(g, 400, name, "%s: appears more than once in the query", name);
    if (s.required && !raw.len) return refuse(g, 400, name, "%s: is missing", name);
    if (!raw.ptr) raw = s.otherwise;
    if (!raw.len && !s.otherwise.ptr) continue;
    if (!route_decode(raw, true, g->arena, &text))
      return refuse(g, 400, name, "%s: not valid percent-encoded UTF-8", name);
    bool resumes = text_equal_c(s.name, "last-event-id"); /* overrides the position (EV-1) */
    if (!resumes && !agrees_with_alias(g, s.argument, text))
      return refuse(g, 400, name, "%s: `" TEXT_FMT "` contradicts its alias; send only one", name,
                    TEXT_ARG(text));
    if (!set_text(g, s.argument, text)) return false;
  }
  return true;
}

/* ---- the body ---- */

/* An object where JSON text is meant. */
static const struct json *as_text(struct gathering *g, const struct ff_field *f,
                                  struct json *member) {
  struct buffer text;
  if (!f || f->type != FF_FIELD_TEXT || member->type != JSON_OBJECT) return member;
  buffer_init(&text);
  json_write(&text, member);
  member->text = arena_text(g->arena, buffer_text(&text));
  member->type = JSON_STRING;
  buffer_fini(&text);
  return member;
}

static struct ff_str renamed(const struct gathering *g, struct ff_str key) {
  const char *words = g->route->body;
  struct ff_str word;
  while (take_word(&words, &word)) {
    struct source s = read_source(word);
    if (text_equal(s.name, key)) return s.argument;
  }
  return key;
}

/* `{"tag":{members}}` where a word is meant: the word, and the members beside it. */
static const struct json *untagged(const struct ff_field *f, struct json *member) {
  const struct json *tag = member->first;
  if (!f || f->type != FF_FIELD_WORD || member->type != JSON_OBJECT || member->count != 1 ||
      tag->type != JSON_OBJECT)
    return NULL;
  member->type = JSON_STRING;
  member->text = tag->key;
  return tag->first;
}

static struct json adapted(struct gathering *g, const struct ff_struct *s,
                           const struct json *body);

/* Of a many-form every item is a body. */
static void adapt_items(struct gathering *g, const struct ff_field *f, struct json *list) {
  const struct json **link = &list->first;
  if (!f || f->type != FF_FIELD_LIST || list->type != JSON_ARRAY) return;
  for (const struct json *item = list->first; item; item = item->next) {
    struct json *copy = arena_copy(g->arena, item, sizeof *item);
    if (item->type == JSON_OBJECT) *copy = adapted(g, f->fields, item);
    *link = copy;
    link = &copy->next;
  }
}

/* An object with its members as the struct calls them. `has_…` of a named route is no way to take a number
 * back that stands there. */
static struct json adapted(struct gathering *g, const struct ff_struct *s,
                           const struct json *body) {
  struct json object = *body;
  const struct json **link = &object.first;
  for (const struct json *m = body->first; m; m = m->next) {
    struct json *copy = arena_copy(g->arena, m, sizeof *m);
    copy->key = renamed(g, m->key);
    const struct ff_field *f = values_field(s, copy->key);
    if (f && values_is_presence(f) && m->type == JSON_FALSE) continue;
    const struct json *inner = untagged(f, copy);
    adapt_items(g, f, copy);
    (void)route_amounts(f, copy, g->arena);
    *link = as_text(g, f, copy);
    link = &copy->next;
    for (; inner; inner = inner->next) {
      copy = arena_copy(g->arena, inner, sizeof *inner);
      *link = copy;
      link = &copy->next;
      copy->next = NULL;
    }
    *link = NULL;
  }
  return object;
}

static bool body_refused(struct gathering *g, enum wire_fault fault) {
  g->problem->fault = fault;
  g->problem->status = fault == WIRE_SYNTAX ? 400 : 422;
  return false;
}

static bool is_given(const struct json *body, const char *name) {
  const struct json *m = json_member(body, name);
  return m && m->type != JSON_NULL;
}

/* HT-6: what C would take for 0 or none, and act on. */
static bool check_required(struct gathering *g, const struct json *body) {
  const char *words = g->route->body;
  struct ff_str word;
  while (take_word(&words, &word)) {
    struct source s = read_source(word);
    if (!s.required || is_given(body, arena_text(g->arena, s.argument).ptr)) continue;
    const char *name = arena_text(g->arena, s.name).ptr;
    (void)error_field(&g->problem->error, FF_CODE_invalid_input, name, "%s: is missing", name);
    return body_refused(g, WIRE_SHAPE);
  }
  return true;
}

/* What the path has filled must not say otherwise in the body. */
static bool check_params(struct gathering *g, const struct json *body) {
  const char *names = g->route->params;
  struct ff_str name, text;
  while (take_word(&names, &name)) {
    const struct ff_field *f = values_field(g->args, name);
    const struct json *m = f ? json_member(body, f->name) : NULL;
    if (!m || m->type != JSON_STRING || f->type != FF_FIELD_TEXT) continue;
    memcpy(&text, (const char *)g->values + f->offset, sizeof text);
    if (!route_same(f->name, text, m->text))
      return refuse(g, 400, f->name, "path %s does not match body %s", f->name, f->name);
  }
  return true;
}

/* A handle of another execution than the path's. What is no handle the operation refuses. */
static bool check_handle(struct gathering *g) {
  const struct ff_field *f = values_field(g->args, TEXT_LIT("handle"));
  struct handle_body held;
  struct ff_error e;
  if (!g->holds) return true;
  const struct ff_handle *handle = (const void *)((const char *)g->values + f->offset);
  if (handle_decode(handle, (enum ff_backend)handle->backend, 65536, &held, &e) != FF_OK)
    return true;
  if (exec_id_equal(held.execution, g->held)) return true;
  return refuse(g, 400, "handle", "path execution_id does not match the handle");
}

/* What a fence does not say (lane, instance, ttl) no operation reads off a handle but those that have a
 * row of their own for fences. */
static bool take_fence(struct gathering *g, const struct json *body) {
  struct ff_error *e = &g->problem->error;
  const struct ff_field *f = values_field(g->args, TEXT_LIT("handle"));
  const struct json *index = json_member(body, "attempt_index");
  struct handle_body held = {.execution = g->held,
                             .lane_id = TEXT_LIT("default"),
                             .worker_instance_id = TEXT_LIT("")};
  struct ff_fence fence = {0};
  uint64_t attempt_index;
  if (!is_given(body, "fence")) return refuse(g, 400, "handle", "send a handle or a fence");
  if (!json_u64(index, &attempt_index) || attempt_index > UINT32_MAX)
    return refuse(g, 422, "attempt_index", "attempt_index is required with a fence");
  held.attempt_index = (uint32_t)attempt_index;
  if (values_parse_json(&op_struct_fence, &fence, json_member(body, "fence"), g->arena, e) !=
      FF_OK)
    return body_refused(g, WIRE_SHAPE);
  held.lease_epoch = fence.lease_epoch;
  if (!refuse_text(g, uuid_parse_field(fence.lease_id, "lease_id", &held.lease_id, e) == FF_OK &&
                          uuid_parse_field(fence.attempt_id, "attempt_id", &held.attempt_id, e) ==
                              FF_OK))
    return false;
  handle_encode(&held, g->backend, FF_handle_kind_fresh,
                (struct ff_handle *)((char *)g->values + f->offset));
  return true;
}

/* Is this an older or another way to say an argument? A fence stands where the operation takes a handle, or its members
 * stand alone; `limits` may be three lists. */
static bool is_read(const struct gathering *g, struct ff_str name) {
  static const struct {
    const char *name, *argument;
  } others[] = {{"fence", "handle"},         {"attempt_index", "handle"}, {"lease_id", "fence"},
                {"lease_epoch", "fence"},    {"attempt_id", "fence"},     {"dimensions", "limits"},
                {"hard_limits", "limits"},   {"soft_limits", "limits"}};
  for (size_t i = 0; i < ARRAY_LEN(others); i++)
    if (text_equal_c(name, others[i].name))
      return values_field(g->args, ff_text(others[i].argument)) != NULL;
  return false;
}

/* The routes of the reference's server that take a body. Its clients may send any other field (HT-7). */
static bool ignores_unknown_fields(const struct route *route) {
  static const char *const paths[] = {
      "/v1/executions",             "/v1/executions/{id}/cancel",
      "/v1/executions/{id}/signal", "/v1/executions/{id}/priority",
      "/v1/executions/{id}/reclaim", "/v1/workers/{worker_id}/claim",
      "/v1/flows",                  "/v1/flows/{id}/members",
      "/v1/flows/{id}/cancel",      "/v1/flows/{id}/edges",
      "/v1/flows/{id}/edges/apply", "/v1/budgets",
      "/v1/budgets/{id}/usage",     "/v1/quotas",
      "/v1/admin/rotate-waitpoint-secret"};
  for (size_t i = 0; i < ARRAY_LEN(paths); i++)
    if (strcmp(route->path, paths[i]) == 0) return true;
  return false;
}

/* The engine would reject them. */
static void remove_unknown_policy_fields(struct gathering *g) {
  const struct ff_field *f = values_field(g->args, TEXT_LIT("policy"));
  if (!f || f->words != FF_FIELD_POLICY) return;
  struct ff_str *policy = (void *)((char *)g->values + f->offset);
  *policy = policy_remove_unknown(*policy, g->arena);
}

static bool has_only_known_fields(struct gathering *g, const struct json *object) {
  struct json rest = *object;
  const struct json **link = &rest.first;
  for (const struct json *m = object->first; m; m = m->next) {
    if (is_read(g, m->key)) continue;
    struct json *copy = arena_copy(g->arena, m, sizeof *m);
    *link = copy;
    link = &copy->next;
  }
  *link = NULL;
  return wire_reject_unknown(g->args, &rest, g->arena, &g->problem->error) == FF_OK;
}

static bool set_body_defaults(struct gathering *g, const struct json *body) {
  const char *words = g->route->body;
  struct ff_str word;
  while (take_word(&words, &word)) {
    struct source s = read_source(word);
    if (!s.otherwise.ptr || is_given(body, arena_text(g->arena, s.argument).ptr)) continue;
    if (!set_text(g, s.argument, s.otherwise)) return false;
  }
  return true;
}

static bool take_body(struct gathering *g, const struct json *body) {
  struct ff_error *e = &g->problem->error;
  bool odd;
  if (!body) return true;
  if (g->holds && is_given(body, "handle") && is_given(body, "fence"))
    return refuse(g, 400, "fence", "send either a handle or a fence, not both");
  struct json object = *body;
  if (values_field(g->args, TEXT_LIT("resume_condition"))) route_suspension(&object, g->arena);
  object = adapted(g, g->args, &object);
  if (values_field(g->args, TEXT_LIT("limits")) && !route_limits(&object, g->arena))
    return refuse(g, 400, "dimensions", "dimension_limit_array_mismatch");
  if (!check_params(g, &object) || !check_required(g, &object)) return false;
  if (values_parse_json_noting(g->args, g->values, &object, g->arena, &odd, e) != FF_OK ||
      !route_check_ids(g->args, g->values, &object, e))
    return body_refused(g, WIRE_SHAPE);
  if (!set_body_defaults(g, &object)) return false;
  if (ignores_unknown_fields(g->route)) remove_unknown_policy_fields(g);
  else if (odd && !has_only_known_fields(g, &object)) return body_refused(g, WIRE_SHAPE);
  const struct ff_field *fence = values_field(g->args, TEXT_LIT("fence"));
  if (fence && fence->type == FF_FIELD_STRUCT && !json_member(&object, "fence") &&
      values_parse_json(fence->fields, (char *)g->values + fence->offset, &object, g->arena, e) !=
          FF_OK)
    return body_refused(g, WIRE_SHAPE);
  return g->holds && !is_given(body, "handle") ? take_fence(g, body) : check_handle(g);
}

/* `$NAME` is a variable's value; one that is not set leaves what was there. */
static bool take_fixed(struct gathering *g) {
  const char *words = g->route->fixed;
  struct ff_str word;
  while (take_word(&words, &word)) {
    struct source s = read_source(word);
    if (s.otherwise.ptr[0] == '$') {
      s.otherwise = ff_text(getenv(arena_text(g->arena, s.otherwise).ptr + 1));
      if (!s.otherwise.len) continue;
    }
    if (!set_text(g, s.argument, s.otherwise)) return false;
  }
  return true;
}

bool route_reads(const struct route *r, struct ff_str name) {
  const char *words = r->query;
  struct ff_str word;
  while (take_word(&words, &word))
    if (text_equal(read_source(word).name, name)) return true;
  return false;
}

/* Has the query what only the second row reads? */
static bool asks_second(const struct route *r, const struct route *second, struct ff_str query) {
  const char *words = second->query;
  struct ff_str word;
  bool twice;
  while (take_word(&words, &word)) {
    struct ff_str name = read_source(word).name;
    if (!route_reads(r, name) && query_value(query, name, &twice).ptr) return true;
  }
  return false;
}

/* The second row of a pair is for bodies without a handle, or for queries of its own. */
static const struct route *row_for(const struct route *r, struct ff_str query,
                                   const struct json *body) {
  const struct route *second = route_second(r);
  if (!second) return r;
  bool is_second = body ? !is_given(body, "handle") : asks_second(r, second, query);
  return is_second ? second : r;
}

bool route_args(const struct route **route, const struct route_request *request,
                struct arena *arena, void **args, struct route_problem *problem) {
  struct gathering g = {.arena = arena, .problem = problem, .backend = request->backend};
  const struct json *body = NULL;
  enum wire_fault fault = WIRE_FINE;
  memset(problem, 0, sizeof *problem);
  if ((*route)->body) fault = wire_object_read(request->body, arena, &body, &problem->error);
  if (fault == WIRE_FINE) *route = row_for(*route, request->query, body);
  g.route = *route;
  g.args = ff_operation_find(ff_text(g.route->op))->args;
  g.values = *args = arena_zalloc(arena, g.args->size);
  memcpy(g.values, &g.args->size, sizeof g.args->size);
  struct ff_error of_body = problem->error; /* the path comes first (HT-12) */
  if (!take_params(&g, request->path) || !take_query(&g, request->query)) return false;
  problem->error = of_body;
  if (fault != WIRE_FINE) return body_refused(&g, fault);
  if (!take_body(&g, body) || !take_fixed(&g)) return false;
  if (!route_check_policy(g.args, g.values, &problem->error)) return body_refused(&g, WIRE_SHAPE);
  return refuse_text(&g, route_check_grant(g.args, g.values, &problem->error));
}
