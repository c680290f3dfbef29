/*
 * What a result is told as: the forms of routes.def.
 */
#include "base/ids/ids.h"
#include "base/json/json.h"
#include "op/values/values.h"
#include "wire/rest/route_impl.h"

/* Which answer of which route is being told. */
struct telling {
  const struct route *route;
  const struct route_answer *answer;
};

/* ---- reading the table ---- */

/* Takes the next blank-separated word; what is in brackets belongs to it. */
static bool take_word(struct ff_str *words, struct ff_str *word) {
  size_t start = 0, end, depth = 0;
  while (start < words->len && words->ptr[start] == ' ') start++;
  for (end = start; end < words->len && (depth || words->ptr[end] != ' '); end++) {
    depth += strchr("{[", words->ptr[end]) != NULL;
    depth -= strchr("}]", words->ptr[end]) != NULL;
  }
  *word = text_of(words->ptr + start, end - start);
  *words = text_of(words->ptr + end, words->len - end);
  return word->len > 0;
}

bool reply_next(const char **replies, struct reply *r) {
  const char *at = *replies;
  struct ff_str status;
  uint64_t number = 0;
  if (!at || !*at) return false;
  size_t len = strcspn(at, "|");
  *replies = at + len + (at[len] == '|');
  r->words = text_of(at, len);
  bool read = take_word(&r->words, &r->when) && take_word(&r->words, &status) &&
              parse_u64(status, &number);
  INVARIANT(read && take_word(&r->words, &r->form));
  r->status = (int)number;
  return true;
}

/* Takes what stands before the first of these characters; absent when none does. */
static struct ff_str take_before(struct ff_str *text, const char *stops) {
  for (size_t i = 0; i < text->len; i++) {
    if (!strchr(stops, text->ptr[i])) continue;
    struct ff_str before = text_of(text->ptr, i);
    *text = text_of(text->ptr + i + 1, text->len - i - 1);
    return before;
  }
  return (struct ff_str){NULL, 0};
}

bool reply_member_next(struct ff_str *words, struct reply_member *m) {
  struct ff_str word;
  if (!take_word(words, &word)) return false;
  *m = (struct reply_member){0};
  m->splice = word.ptr[0] == '^';
  if (m->splice) word = text_of(word.ptr + 1, word.len - 1);
  const char *equals = memchr(word.ptr, '=', word.len);
  if (equals) {
    m->name = take_before(&word, "=");
    m->constant = word;
    return true;
  }
  struct ff_str head = take_before(&word, "{[");
  if (head.ptr) {
    m->open = head.ptr[head.len];
    m->inner = text_of(word.ptr, word.len - 1);
    word = head;
  }
  m->name = take_before(&word, m->open == '{' ? "?" : ":");
  if (m->open == '{' && !m->name.ptr && !m->splice) { /* json{members} */
    m->name = word;
    return true;
  }
  if (word.len && strchr("!?~*'", word.ptr[word.len - 1])) m->mark = word.ptr[--word.len];
  m->field = word;
  if (!m->name.ptr) m->name = word;
  return true;
}

/* `a.b` is a field of the struct a. */
const struct ff_field *reply_field(const struct ff_struct **s, const void **values,
                                   struct ff_str name) {
  struct ff_str outer = take_before(&name, ".");
  if (outer.ptr) {
    const struct ff_field *f = values_field(*s, outer);
    INVARIANT(f && f->type == FF_FIELD_STRUCT);
    *s = f->fields;
    if (*values) *values = (const char *)*values + f->offset;
  }
  const struct ff_field *f = values_field(*s, name);
  INVARIANT(f);
  return f;
}

/* ---- values ---- */

/* The value of one member as values_json writes it, "" when it is absent. */
static void put_value(const struct ff_struct *s, const struct ff_field *f, const void *result,
                      bool quoted, struct buffer *out) {
  struct ff_struct one = {s->name, s->size, 1, f};
  struct buffer text;
  buffer_init(&text);
  values_json(&one, result, &text); /* {"name":VALUE} */
  size_t skip = strlen(f->name) + 4;
  if (text.len > skip) {
    if (quoted) buffer_append_char(out, '"');
    buffer_append(out, text.ptr + skip, text.len - skip - 1);
    if (quoted) buffer_append_char(out, '"');
  }
  buffer_fini(&text);
}

/* Neither absent, nor 0, nor false. */
static bool is_there(const struct ff_struct *s, const void *result, struct ff_str name) {
  struct buffer text;
  const struct ff_field *f = reply_field(&s, &result, name);
  if (f->type == FF_FIELD_BYTES) /* which may be large */
    return ((const struct ff_bytes *)((const char *)result + f->offset))->ptr != NULL;
  buffer_init(&text);
  put_value(s, f, result, false, &text);
  bool there = text.len && !text_equal_c(buffer_text(&text), "0") &&
               !text_equal_c(buffer_text(&text), "false");
  buffer_fini(&text);
  return there;
}

static void put_name(struct buffer *out, struct ff_str name) {
  if (out->ptr[out->len - 1] != '{') buffer_append_char(out, ',');
  json_write_text(out, name);
  buffer_append_char(out, ':');
}

static void put_object(const struct telling *, const struct ff_struct *, struct ff_str words,
                       const void *result, struct buffer *);

/* A list of structs: of each the members asked for, or its first one alone. */
static void put_list(const struct telling *t, const struct reply_member *m,
                     const struct ff_field *f, const void *result, struct buffer *out) {
  struct {
    const char *items;
    size_t count;
  } list;
  memcpy(&list, (const char *)result + f->offset, sizeof list);
  buffer_append_char(out, '[');
  for (size_t i = 0; i < list.count; i++) {
    const char *item = list.items + i * f->fields->size;
    if (i) buffer_append_char(out, ',');
    if (m->open) put_object(t, f->fields, m->inner, item, out);
    else put_value(f->fields, f->fields->fields, item, false, out);
  }
  buffer_append_char(out, ']');
}

/* What the path says, in lower case as ids are (WT-1), those of executions in their usual form. */
static struct ff_str param(const struct telling *t, struct ff_str name) {
  struct ff_str text = route_param(t->route->path, t->answer->path, name, t->answer->arena);
  struct exec_id id;
  if (exec_id_parse(text, "id", UINT16_MAX + 1, &id, NULL) == FF_OK) {
    struct ff_id usual;
    exec_id_format(id, &usual);
    return arena_text(t->answer->arena, ff_text(usual.text));
  }
  char *lower = arena_copy(t->answer->arena, text.ptr, text.len);
  for (size_t i = 0; i < text.len; i++)
    if (lower[i] >= 'A' && lower[i] <= 'Z') lower[i] += 32;
  return text_of(lower, text.len);
}

static void put_member(const struct telling *t, const struct ff_struct *s,
                       const struct reply_member *m, const void *result, struct buffer *out) {
  size_t before = out->len;
  put_name(out, m->name);
  size_t start = out->len;
  if (m->constant.ptr) {
    if (m->constant.ptr[0] != '{') buffer_append_text(out, m->constant);
    else json_write_text(out, param(t, text_of(m->constant.ptr + 1, m->constant.len - 2)));
    return;
  }
  if (m->open == '{') {
    if (!m->field.ptr || is_there(s, result, m->field)) put_object(t, s, m->inner, result, out);
    else buffer_append_c(out, "null");
    return;
  }
  if (m->mark == '~' && !is_there(s, result, m->field)) {
    out->len = before;
    return;
  }
  const struct ff_field *f = reply_field(&s, &result, m->field);
  if (m->open == '[' || m->mark == '*') put_list(t, m, f, result, out);
  else put_value(s, f, result, m->mark == '!', out);
  if (out->len > start) return;
  if (m->mark == '?') buffer_append_c(out, "null");
  else if (m->mark == '\'') buffer_append_c(out, "\"\"");
  else out->len = before;
}

static void put_members(const struct telling *t, const struct ff_struct *s, struct ff_str words,
                        const void *result, struct buffer *out) {
  struct reply_member m;
  while (reply_member_next(&words, &m)) {
    if (!m.splice) {
      put_member(t, s, &m, result, out);
      continue;
    }
    const struct ff_field *f = values_field(s, m.field);
    INVARIANT(f && f->type == FF_FIELD_STRUCT);
    const void *inner = (const char *)result + f->offset;
    if (m.open) put_members(t, f->fields, m.inner, inner, out);
    for (uint32_t i = 0; !m.open && i < f->fields->field_count; i++) {
      struct ff_str name = ff_text(f->fields->fields[i].name);
      put_member(t, f->fields, &(struct reply_member){.name = name, .field = name}, inner, out);
    }
  }
}

static void put_object(const struct telling *t, const struct ff_struct *s, struct ff_str words,
                       const void *result, struct buffer *out) {
  buffer_append_char(out, '{');
  put_members(t, s, words, result, out);
  buffer_append_char(out, '}');
}

/* ---- forms ---- */

/* `{param}` is what the path says. */
static void put_own_text(const struct telling *t, struct ff_str text, struct buffer *out) {
  struct buffer said;
  buffer_init(&said);
  for (struct ff_str before; (before = take_before(&text, "{")).ptr;) {
    buffer_append_text(&said, before);
    buffer_append_text(&said, param(t, take_before(&text, "}")));
  }
  buffer_append_text(&said, text);
  buffer_append_c(out, "{\"error\":");
  json_write_text(out, buffer_text(&said));
  buffer_append_char(out, '}');
  buffer_fini(&said);
}

static void put_error(const struct telling *t, struct ff_str text, struct buffer *out) {
  struct ff_error e;
  enum ff_code code = ff_code_parse(text);
  if (code == FF_CODE_none) {
    put_own_text(t, text, out);
    return;
  }
  (void)error_set(&e, code, NULL);
  if (e.rc == FF_TIMEOUT) error_context(&e, "op", "%s", t->route->op); /* HE-7 */
  wire_error_write(&e, out);
}

/* {"Tag":{…}}, {"Tag":VALUE}, or "Tag". */
static void put_tagged(const struct telling *t, const struct ff_struct *s, const struct reply *r,
                       const void *result, struct buffer *out) {
  struct ff_str words = r->words, word;
  if (!take_word(&words, &word)) {
    json_write_text(out, r->form);
    return;
  }
  buffer_append_char(out, '{');
  put_name(out, r->form);
  if (word.ptr[0] == '.') {
    const struct ff_field *f = reply_field(&s, &result, text_of(word.ptr + 1, word.len - 1));
    put_value(s, f, result, false, out);
  } else {
    put_object(t, s, r->words, result, out);
  }
  buffer_append_char(out, '}');
}

/* `. member`, then headers. */
static void put_alone(const struct telling *t, const struct ff_struct *s, const struct reply *r,
                      const void *result, struct route_answer *a) {
  struct ff_str words = r->words;
  struct reply_member m;
  INVARIANT(reply_member_next(&words, &m));
  const struct ff_field *f = values_field(s, m.field);
  if (m.open) put_list(t, &m, f, result, a->body);
  else put_value(s, f, result, false, a->body);
  while (reply_member_next(&words, &m)) {
    struct ff_str text;
    memcpy(&text, (const char *)result + values_field(s, m.field)->offset, sizeof text);
    size_t len = strlen(a->headers);
    if (text_nonempty(text))
      snprintf(a->headers + len, sizeof a->headers - len, TEXT_FMT ": " TEXT_FMT "\r\n",
               TEXT_ARG(m.name), TEXT_ARG(text));
  }
}

static void put_octets(const struct ff_struct *s, struct ff_str name, const void *result,
                       struct route_answer *a) {
  struct ff_bytes octets;
  const struct ff_field *f = values_field(s, name);
  INVARIANT(f && f->type == FF_FIELD_BYTES);
  memcpy(&octets, (const char *)result + f->offset, sizeof octets);
  buffer_append(a->body, octets.ptr, octets.len);
  a->content_type = "application/octet-stream";
}

static void put_form(const struct telling *t, const struct ff_struct *s, const struct reply *r,
                     const void *result, struct route_answer *a) {
  struct ff_str rest = text_of(r->form.ptr + 1, r->form.len - 1), words = r->words, word;
  struct buffer *out = a->body;
  switch (r->form.ptr[0]) {
    case '!': a->content_type = NULL; return;
    case '@': route_shape(rest, result, a); return;
    case '?': put_error(t, text_of(rest.ptr, rest.len + words.len), out); return;
    case '.': put_alone(t, s, r, result, a); return;
    case '#':
      INVARIANT(take_word(&words, &word));
      put_octets(s, word, result, a);
      return;
    case '-': put_object(t, s, words, result, out); return;
    case '=':
      buffer_append_char(out, '{');
      put_name(out, TEXT_LIT("status"));
      json_write_text(out, rest);
      put_members(t, s, words, result, out);
      buffer_append_char(out, '}');
      return;
    default: put_tagged(t, s, r, result, out); return;
  }
}

static const char *outcome_of(const struct ff_struct *s, const void *result) {
  const struct ff_field *f = values_field(s, TEXT_LIT("outcome"));
  const char *word =
      f ? ff_word(FF_WORD_outcome, *((const uint8_t *)result + f->offset)) : NULL;
  return word ? word : "ok";
}

static bool applies(const struct reply *r, const struct ff_struct *s, const void *result) {
  struct ff_str when = r->when;
  if (when.ptr[when.len - 1] == '+') return is_there(s, result, text_of(when.ptr, when.len - 1));
  return text_equal_c(when, "*") || text_equal_c(when, outcome_of(s, result));
}

void route_reply(const struct route *r, const struct ff_struct *s, const void *result,
                 struct route_answer *a) {
  const struct telling t = {r, a};
  struct reply reply;
  a->content_type = "application/json";
  a->headers[0] = '\0';
  for (const char *at = r->replies; reply_next(&at, &reply);) {
    if (!applies(&reply, s, result)) continue;
    a->status = reply.status;
    put_form(&t, s, &reply, result, a);
    return;
  }
  a->status = 200; /* an outcome the table does not know yet is told as the generic route would */
  wire_result_write(s, result, a->body);
}
