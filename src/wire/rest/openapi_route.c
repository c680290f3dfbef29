/*
 * The named routes in the OpenAPI document: what a row of routes.def takes and answers.
 *
 * The schema of an answer is read off the same words that route_reply.c writes it by.
 */
#include "base/json/json.h"
#include "wire/rest/route_impl.h"
#include "wire/openapi_impl.h"

/* ---- members ---- */

static void put_object(struct wanted *, const struct ff_struct *, struct ff_str words,
                       struct buffer *);

static void put_constant(struct ff_str value, struct buffer *out) {
  bool is_text = value.ptr[0] == '{' || value.ptr[0] == '"';
  buffer_append_c(out, is_text ? "{\"type\":\"string\"}" : "{\"type\":\"boolean\"}");
}

static void put_list(struct wanted *w, const struct reply_member *m, const struct ff_field *f,
                     struct buffer *out) {
  buffer_append_c(out, "{\"type\":\"array\",\"items\":");
  if (m->open) put_object(w, f->fields, m->inner, out);
  else openapi_type(w, f->fields->fields, out);
  buffer_append_char(out, '}');
}

/* Its schema; *required when an answer always has it. */
static void put_member(struct wanted *w, const struct ff_struct *s, const struct reply_member *m,
                       bool *required, struct buffer *out) {
  bool null = m->mark == '?' || (m->open == '{' && m->field.ptr);
  const void *none = NULL;
  *required = m->mark != '~';
  json_write_text(out, m->name);
  buffer_append_char(out, ':');
  if (null) buffer_append_c(out, "{\"anyOf\":[");
  if (m->constant.ptr) {
    put_constant(m->constant, out);
  } else if (m->open == '{') {
    put_object(w, s, m->inner, out);
  } else {
    const struct ff_field *f = reply_field(&s, &none, m->field);
    if (m->open == '[' || m->mark == '*') put_list(w, m, f, out);
    else if (m->mark == '!') buffer_append_c(out, "{\"type\":\"string\"}");
    else openapi_type(w, f, out);
    if (!m->mark && !m->open) *required = openapi_is_always_there(s, f);
  }
  if (null) buffer_append_c(out, ",{\"type\":\"null\"}]}");
}

static void put_members(struct wanted *w, const struct ff_struct *s, struct ff_str words,
                        struct buffer *out, struct buffer *required) {
  struct reply_member m;
  while (reply_member_next(&words, &m)) {
    bool always;
    if (m.splice && m.open) {
      const void *none = NULL;
      put_members(w, reply_field(&s, &none, m.field)->fields, m.inner, out, required);
      continue;
    }
    const struct ff_struct *inner = s;
    const void *none = NULL;
    if (m.splice) inner = reply_field(&s, &none, m.field)->fields;
    for (uint32_t i = 0; i < (m.splice ? inner->field_count : 1); i++) {
      if (m.splice) m.name = m.field = ff_text(inner->fields[i].name);
      if (out->ptr[out->len - 1] != '{') buffer_append_char(out, ',');
      put_member(w, inner, &m, &always, out);
      if (!always) continue;
      if (required->len) buffer_append_char(required, ',');
      json_write_text(required, m.name);
    }
  }
}

static void put_object(struct wanted *w, const struct ff_struct *s, struct ff_str words,
                       struct buffer *out) {
  struct buffer required;
  buffer_init(&required);
  buffer_append_c(out, "{\"type\":\"object\",\"properties\":{");
  put_members(w, s, words, out, &required);
  buffer_append_c(out, "},\"required\":[");
  buffer_append_text(out, buffer_text(&required));
  buffer_append_c(out, "]}");
  buffer_fini(&required);
}

/* ---- answers ---- */

/* The members of an outcome; nothing when it has none. */
static void put_tagged(struct wanted *w, const struct ff_struct *s, const struct reply *r,
                       struct buffer *out) {
  struct ff_str words = r->words;
  struct reply_member m;
  const void *none = NULL;
  if (!reply_member_next(&words, &m)) return;
  if (m.field.ptr && m.field.ptr[0] == '.')
    openapi_type(w, reply_field(&s, &none, text_of(m.field.ptr + 1, m.field.len - 1)), out);
  else put_object(w, s, r->words, out);
}

static bool is_tagged(const struct reply *r) { return !strchr("@.=-#!?", r->form.ptr[0]); }

static void put_answer(struct wanted *w, const struct ff_struct *s, const struct reply *r,
                       struct buffer *out) {
  struct ff_str words = r->words;
  struct reply_member m;
  switch (r->form.ptr[0]) {
    case '@':
      buffer_append_c(out, route_shape_schema(text_of(r->form.ptr + 1, r->form.len - 1)));
      return;
    case '.':
      INVARIANT(reply_member_next(&words, &m));
      const void *none = NULL;
      const struct ff_field *f = reply_field(&s, &none, m.field);
      if (m.open) put_list(w, &m, f, out);
      else openapi_type(w, f, out);
      return;
    case '=':
      buffer_printf(out, "{\"type\":\"object\",\"properties\":{\"status\":{\"type\":\"string\","
                         "\"enum\":[\"" TEXT_FMT "\"]}",
                    (int)r->form.len - 1, r->form.ptr + 1);
      struct buffer required;
      buffer_init(&required);
      buffer_append_c(&required, "\"status\"");
      put_members(w, s, words, out, &required);
      buffer_printf(out, "},\"required\":[" TEXT_FMT "]}", TEXT_ARG(buffer_text(&required)));
      buffer_fini(&required);
      return;
    case '-': put_object(w, s, words, out); return;
    default: put_tagged(w, s, r, out); return;
  }
}

/* `!` has no content, `#` and `@events` are no JSON: then their media type. */
static const char *other_content(const struct reply *r) {
  if (r->form.ptr[0] == '!') return "";
  if (r->form.ptr[0] == '#') return ",\"content\":{\"application/octet-stream\":{}}";
  return text_equal_c(r->form, "@events") ? ",\"content\":{\"text/event-stream\":{}}" : NULL;
}

/* What the rows of one method and path answer with a status. */
static void put_status(struct wanted *w, const struct route *rows, size_t count, int status,
                       struct buffer *out) {
  struct reply r;
  struct buffer schema;
  struct openapi_forms forms;
  const char *other = NULL;
  bool found = false;
  buffer_init(&schema);
  openapi_forms_init(&forms);
  for (size_t i = 0; i < count; i++) {
    const struct ff_operation *op = ff_operation_find(ff_text(rows[i].op));
    for (const char *at = rows[i].replies; reply_next(&at, &r);) {
      if (r.status != status) continue;
      found = true;
      other = other_content(&r);
      buffer_clear(&schema);
      if (other) continue;
      put_answer(w, op->result, &r, &schema);
      if (is_tagged(&r)) openapi_forms_add(&forms, r.form, buffer_text(&schema));
      else openapi_forms_add_other(&forms, buffer_text(&schema));
    }
  }
  buffer_clear(&schema);
  openapi_forms_write(&forms, &schema);
  if (found) buffer_printf(out, "\"%d\":{\"description\":\"Success\"", status);
  if (schema.len)
    buffer_printf(out, ",\"content\":{\"application/json\":{\"schema\":%s}}", schema.ptr);
  else if (other) buffer_append_c(out, other);
  if (found) buffer_append_c(out, "},");
  buffer_fini(&schema);
}

/* ---- requests ---- */

/* What is not told as the operation's argument is (route_args.c). */
static void put_query_type(struct wanted *w, const struct route *r, struct ff_str argument,
                           struct buffer *out) {
  const struct ff_operation *op = ff_operation_find(ff_text(r->op));
  const void *none = NULL;
  const struct ff_struct *args = op->args;
  if (text_equal_c(argument, "*partition"))
    buffer_append_c(out, "{\"type\":\"integer\",\"minimum\":0,\"maximum\":65535}");
  else if (text_equal_c(argument, "*frames"))
    buffer_printf(out, "{\"type\":\"integer\",\"minimum\":1,\"maximum\":%d}", ROUTE_FRAMES_MAX);
  else if (argument.ptr[0] == '*') buffer_append_c(out, "{\"type\":\"string\"}");
  else openapi_type(w, reply_field(&args, &none, argument), out);
}

/* The names of a query but those the row before reads too: `name`, `name:argument`, either with
 * `=default` or `!`. What one row of a pair requires chooses between them: the other does without. */
static void put_query(struct wanted *w, const struct route *r, const struct route *before,
                      bool alone, struct buffer *out) {
  for (const char *at = r->query; at && *at; at += strcspn(at, " "), at += strspn(at, " ")) {
    struct ff_str name = text_of(at, strcspn(at, ":=! ")), argument = name;
    if (at[name.len] == ':')
      argument = text_of(at + name.len + 1, strcspn(at + name.len + 1, "=! "));
    if (before && route_reads(before, name)) continue;
    bool required = alone && at[strcspn(at, " ") - 1] == '!';
    buffer_printf(out, "%s{\"name\":\"" TEXT_FMT "\",\"in\":\"query\",%s\"schema\":",
                  out->ptr[out->len - 1] == '[' ? "" : ",", TEXT_ARG(name),
                  required ? "\"required\":true," : "");
    put_query_type(w, r, argument, out);
    buffer_append_char(out, '}');
  }
}

/* The {…} of a path, then the query. */
static void put_parameters(struct wanted *w, const struct route *rows, size_t count,
                           struct buffer *out) {
  const struct route *r = rows;
  const char *separator = "";
  buffer_append_c(out, "\"parameters\":[");
  for (const char *at = strchr(r->path, '{'); at; at = strchr(at + 1, '{')) {
    buffer_printf(out,
                  "%s{\"name\":\"%.*s\",\"in\":\"path\",\"required\":true,\"schema\":{\"type\":"
                  "\"string\"}}",
                  separator, (int)strcspn(at + 1, "}"), at + 1);
    separator = ",";
  }
  for (size_t i = 0; i < count; i++) put_query(w, &rows[i], i ? rows : NULL, count == 1, out);
  buffer_append_c(out, "],");
}

/* Does a route need this argument in its body? `name!` and `name:argument!` say so; else it needs what the operation
 * does, but for what the path has or a fence may stand for. */
static bool is_needed(const struct route *r, const struct ff_operation *op, const char *name) {
  bool fenced = r->params && strstr(r->params, "*handle");
  for (const char *at = r->body; *at; at += strspn(at, " ")) {
    size_t len = strcspn(at, " "), skip = strcspn(at, ": ");
    const char *argument = skip < len ? at + skip + 1 : at;
    size_t argument_len = (size_t)(at + len - argument);
    bool marked = at[len - 1] == '!';
    at += len;
    if (marked && text_equal_c(text_of(argument, argument_len - 1), name)) return true;
  }
  if (strcmp(name, "fence") == 0 || (fenced && strcmp(name, "handle") == 0)) return false;
  return openapi_lists(openapi_required(op), ff_text(name));
}

/* The arguments that the path does not have. */
static void put_body(struct wanted *w, const struct route *r, const struct ff_operation *op,
                     struct buffer *out) {
  struct buffer required;
  const char *separator = "";
  buffer_init(&required);
  w->sending = true;
  buffer_append_c(out, "\"requestBody\":{\"required\":true,\"content\":{\"application/json\":{"
                       "\"schema\":{\"type\":\"object\",\"properties\":{");
  for (uint32_t i = 0; i < op->args->field_count; i++) {
    const struct ff_field *f = &op->args->fields[i];
    if (r->params && openapi_lists(r->params, ff_text(f->name))) continue;
    buffer_printf(out, "%s\"%s\":", separator, f->name);
    openapi_type(w, f, out);
    separator = ",";
    if (is_needed(r, op, f->name))
      buffer_printf(&required, "%s\"%s\"", required.len ? "," : "", f->name);
  }
  buffer_append_char(out, '}');
  if (required.len) buffer_printf(out, ",\"required\":[%s]", required.ptr);
  buffer_append_c(out, "}}}},");
  w->sending = false;
  buffer_fini(&required);
}

static void put_route(struct wanted *w, const struct route *rows, size_t count,
                      struct buffer *out) {
  static const int successes[] = {200, 201, 204};
  const struct ff_operation *op = ff_operation_find(ff_text(rows->op));
  char method[8];
  size_t len = 0;
  for (; rows->method[len]; len++) method[len] = (char)(rows->method[len] + 32);
  method[len] = '\0';
  buffer_printf(out,
                "\"%s\":{\"summary\":\"%s\",\"description\":\"Calls the operation `%s`.\","
                "\"tags\":[\"routes\"],",
                method, op->summary, op->name);
  put_parameters(w, rows, count, out);
  if (rows->body) put_body(w, rows, op, out);
  buffer_append_c(out, "\"responses\":{");
  for (size_t i = 0; i < ARRAY_LEN(successes); i++)
    put_status(w, rows, count, successes[i], out);
  buffer_append_c(out, FAILS "}}");
}

/* Is there an earlier route of that path, and with `method` also of that method? */
static bool stands_before(const struct route *routes, size_t i, bool method) {
  for (size_t k = 0; k < i; k++)
    if (strcmp(routes[k].path, routes[i].path) == 0 &&
        (!method || strcmp(routes[k].method, routes[i].method) == 0))
      return true;
  return false;
}

/* All methods of a path in one object; a pair of rows is one route. */
void openapi_routes(struct wanted *w, struct buffer *out) {
  size_t count;
  const struct route *routes = route_table(&count);
  for (size_t i = 0; i < count; i++) {
    if (stands_before(routes, i, false)) continue;
    buffer_printf(out, ",\"%s\":{", routes[i].path);
    for (size_t k = i; k < count; k++) {
      if (strcmp(routes[k].path, routes[i].path) != 0 || stands_before(routes, k, true)) continue;
      bool pair = k + 1 < count && strcmp(routes[k + 1].path, routes[k].path) == 0 &&
                  strcmp(routes[k + 1].method, routes[k].method) == 0;
      if (k > i) buffer_append_char(out, ',');
      put_route(w, &routes[k], pair ? 2 : 1, out);
    }
    buffer_append_char(out, '}');
  }
}
