/*
 * OpenAPI from the tables: a schema per struct and per set of words, a path per operation and per route.
 *
 * Names no operation. What a schema says is what values_json writes and values_parse_json takes.
 */
#include "wire/openapi.h"

#include "base/json/json.h"
#include "op/op.h"
#include "op_shapes.h"
#include "wire/rest/named_route.h"
#include "wire/openapi_impl.h"
#include "wire/runs.h"

#include <stdlib.h>

/* ---- what the declarations state besides the fields ---- */

static const struct shape {
  const char *outcomes, *empty_outcomes, *required;
} shapes[OP_COUNT] = {
#define X(op, outcomes, empty_outcomes, required) [OP_##op] = {outcomes, empty_outcomes, required},
    OP_SHAPES(X)
#undef X
};

static const struct {
  const char *struct_name, *field_name;
} present[] = {
#define X(struct_name, field_name) {struct_name, field_name},
    OP_FIELDS_ALWAYS_PRESENT(X)
#undef X
};

static const struct shape *shape_of(const struct ff_operation *op) {
  size_t count;
  return &shapes[op - ff_operations(&count)];
}

const char *openapi_required(const struct ff_operation *op) { return shape_of(op)->required; }

bool openapi_lists(const char *words, struct ff_str word) {
  for (const char *at = words; *at; at += strspn(at, " ")) {
    size_t len = strcspn(at, " ");
    if (text_equal(text_of(at, len), word)) return true;
    at += len;
  }
  return false;
}

/* ---- structs ---- */

/* True when something is new about it. */
static bool want(struct wanted *w, const struct ff_struct *s, bool sent) {
  for (size_t i = 0; i < w->count; i++) {
    struct wanted_item *item = &w->items[i];
    if (strcmp(item->s->name, s->name) != 0) continue;
    bool news = sent && !item->sent;
    item->sent |= sent;
    return news;
  }
  if (w->count == w->capacity) {
    w->capacity = w->capacity ? 2 * w->capacity : 256;
    w->items = heap_realloc(w->items, w->capacity * sizeof *w->items);
  }
  w->items[w->count++] = (struct wanted_item){s, sent};
  return true;
}

/* Those inside of others, until there is nothing new. */
static void want_inner(struct wanted *w) {
  for (bool news = true; news;) {
    news = false;
    for (size_t i = 0; i < w->count; i++) {
      struct wanted_item item = w->items[i];
      for (uint32_t k = 0; k < item.s->field_count; k++)
        if (item.s->fields[k].fields) news |= want(w, item.s->fields[k].fields, item.sent);
    }
  }
}

static void put_ref(struct wanted *w, const struct ff_struct *s, struct buffer *out) {
  (void)want(w, s, w->sending);
  buffer_printf(out, "{\"$ref\":\"" SCHEMAS "%s\"}", s->name);
}

/* ---- values ---- */

_Static_assert(FF_WORD_ENUM_COUNT <= 64, "a bit for each in wanted.words");
static const char *const word_names[] = {
#define X(name) [FF_WORD_##name] = #name,
    FF_WORD_ENUMS(X)
#undef X
};

static void put_words(int words, struct buffer *out) {
  buffer_append_c(out, "{\"type\":\"string\",\"enum\":[");
  for (int i = 0; ff_word((enum ff_word_enum)words, i); i++)
    buffer_printf(out, "%s\"%s\"", i ? "," : "", ff_word((enum ff_word_enum)words, i));
  buffer_append_c(out, "]}");
}

void openapi_word(struct wanted *w, int words, struct buffer *out) {
  w->words |= (uint64_t)1 << words;
  buffer_printf(out, "{\"$ref\":\"" SCHEMAS "%s\"}", word_names[words]);
}

void openapi_type(struct wanted *w, const struct ff_field *f, struct buffer *out) {
  static const char *const plain[] = {
      [FF_FIELD_BOOL] = "{\"type\":\"boolean\"}",
      [FF_FIELD_I32] = "{\"type\":\"integer\",\"format\":\"int32\"}",
      [FF_FIELD_U32] = "{\"type\":\"integer\",\"minimum\":0,\"maximum\":4294967295}",
      [FF_FIELD_I64] = "{\"type\":\"integer\",\"format\":\"int64\"}",
      [FF_FIELD_U64] = "{\"type\":\"integer\",\"minimum\":0}",
      [FF_FIELD_F64] = "{\"type\":\"number\"}",
      [FF_FIELD_TEXT] = "{\"type\":\"string\"}",
      [FF_FIELD_ID] = "{\"type\":\"string\"}",
      [FF_FIELD_BYTES] = "{\"type\":\"string\",\"contentEncoding\":\"base64\"}",
      [FF_FIELD_HANDLE] = "{\"$ref\":\"" SCHEMAS "handle\"}",
      [FF_FIELD_ERROR] = "{\"$ref\":\"" SCHEMAS "item_error\"}",
      [FF_FIELD_STRS] = "{\"type\":\"array\",\"items\":{\"type\":\"string\"}}",
      [FF_FIELD_PAIRS] = "{\"type\":\"object\",\"additionalProperties\":{\"type\":\"string\"}}"};
  bool json = f->words == FF_FIELD_POLICY || f->words == FF_FIELD_JSON;
  if (f->type == FF_FIELD_WORD) {
    openapi_word(w, f->words, out);
  } else if (json && w->sending) {
    buffer_append_c(out, "{\"anyOf\":[{\"type\":\"object\",\"additionalProperties\":true},");
    buffer_append_c(out, plain[FF_FIELD_TEXT]);
    buffer_append_c(out, "]}");
  } else if (f->words == FF_FIELD_ENCODED) {
    buffer_append_c(out, plain[FF_FIELD_TEXT]);
  } else if (f->type == FF_FIELD_STRUCT) {
    put_ref(w, f->fields, out);
  } else if (f->type == FF_FIELD_LIST) {
    buffer_append_c(out, "{\"type\":\"array\",\"items\":");
    put_ref(w, f->fields, out);
    buffer_append_char(out, '}');
  } else {
    buffer_append_c(out, plain[f->type]);
  }
}

/* What values_json always writes. */
static bool is_written(const struct ff_field *f) {
  return f->type != FF_FIELD_TEXT && f->type != FF_FIELD_BYTES && f->type != FF_FIELD_ID &&
         f->type != FF_FIELD_HANDLE && f->type != FF_FIELD_ERROR && f->type != FF_FIELD_STRUCT &&
         f->words != FF_FIELD_RARE && (f->type != FF_FIELD_WORD || f->words != FF_WORD_run_status);
}

bool openapi_is_always_there(const struct ff_struct *s, const struct ff_field *f) {
  if (is_written(f)) return true;
  for (size_t i = 0; i < ARRAY_LEN(present); i++)
    if (!strcmp(present[i].struct_name, s->name) && !strcmp(present[i].field_name, f->name))
      return true;
  return false;
}

static bool is_outcome(const struct ff_field *f) {
  return f->type == FF_FIELD_WORD && f->words == FF_WORD_outcome && strcmp(f->name, "outcome") == 0;
}

static bool ends_with(const char *name, const char *end) {
  size_t a = strlen(name), b = strlen(end);
  return a > b && strcmp(name + a - b, end) == 0;
}

/* The operation that takes these arguments, NULL when they are none. */
static const struct ff_operation *taken_by(const struct ff_struct *s) {
  size_t count;
  const struct ff_operation *operations = ff_operations(&count);
  for (size_t i = 0; i < count; i++)
    if (operations[i].args == s) return &operations[i];
  return NULL;
}

/* Of a result the outcome stands around the members, not among them (WT-10); inside lists it is one
 * of them. */
static void put_struct(struct wanted *w, const struct wanted_item *item, struct buffer *out) {
  const struct ff_struct *s = item->s;
  const struct ff_operation *op = taken_by(s);
  bool result = ends_with(s->name, "_result");
  struct buffer required;
  const char *separator = "";
  buffer_init(&required);
  w->sending = item->sent;
  buffer_append_c(out, "{\"type\":\"object\",\"properties\":{");
  for (uint32_t i = 0; i < s->field_count; i++) {
    const struct ff_field *f = &s->fields[i];
    if (result && is_outcome(f)) continue;
    buffer_printf(out, "%s\"%s\":", separator, f->name);
    openapi_type(w, f, out);
    separator = ",";
    bool needed = op         ? openapi_lists(openapi_required(op), ff_text(f->name))
                  : item->sent ? false
                               : openapi_is_always_there(s, f);
    if (needed) buffer_printf(&required, "%s\"%s\"", required.len ? "," : "", f->name);
  }
  w->sending = false;
  buffer_append_char(out, '}');
  if (required.len) buffer_printf(out, ",\"required\":[%s]", required.ptr);
  buffer_append_char(out, '}');
  buffer_fini(&required);
}

static void put_schemas(struct wanted *w, struct buffer *out) {
  buffer_append_c(
      out,
      "\"schemas\":{\"handle\":{\"type\":\"object\",\"properties\":{\"backend\":{\"type\":"
      "\"string\"},\"kind\":{\"type\":\"string\"},\"opaque\":{\"type\":\"string\","
      "\"contentEncoding\":\"base64\"}},\"required\":[\"backend\",\"kind\",\"opaque\"]},"
      "\"item_error\":{\"type\":\"object\",\"properties\":{\"code\":{\"type\":\"string\"},"
      "\"detail\":{\"type\":\"string\"},\"field\":{\"type\":\"string\"},\"context\":{"
      "\"type\":\"object\",\"additionalProperties\":{\"type\":\"string\"}},"
      "\"retry_after_ms\":{\"type\":\"integer\"}},"
      "\"required\":[\"code\"]},"
      "\"error\":{\"type\":\"object\",\"properties\":{\"error\":{\"type\":\"string\"},\"kind\":{"
      "\"type\":\"string\"},\"retryable\":{\"type\":\"boolean\"},\"code\":{\"type\":\"string\"},"
      "\"detail\":{\"type\":\"string\"},\"context\":{\"type\":\"object\"},\"limit_bytes\":{"
      "\"type\":\"integer\"},\"route\":{\"type\":\"string\"}},\"required\":["
      "\"error\"]}");
  want_inner(w);
  for (size_t i = 0; i < w->count; i++) {
    buffer_printf(out, ",\"%s\":", w->items[i].s->name);
    put_struct(w, &w->items[i], out);
  }
  openapi_runs_schemas(w, out);
  openapi_worker_schemas(out);
  openapi_overview_schemas(w, out);
  for (size_t i = 0; i < ARRAY_LEN(word_names); i++) {
    if (!(w->words >> i & 1)) continue;
    buffer_printf(out, ",\"%s\":", word_names[i]);
    put_words((int)i, out);
  }
  buffer_append_char(out, '}');
}

/* ---- paths ---- */

void openapi_forms_init(struct openapi_forms *forms) {
  buffer_init(&forms->bare);
  buffer_init(&forms->tagged);
  buffer_init(&forms->others);
  forms->other_count = 0;
}

void openapi_forms_add(struct openapi_forms *forms, struct ff_str outcome, struct ff_str members) {
  struct buffer *out = members.len ? &forms->tagged : &forms->bare;
  char name[80];
  snprintf(name, sizeof name, "\"" TEXT_FMT "\"", TEXT_ARG(outcome));
  if (out->len && strstr(out->ptr, name)) return; /* both rows of a route have it */
  buffer_printf(out, "%s%s%s" TEXT_FMT, out->len ? "," : "", name, members.len ? ":" : "",
                TEXT_ARG(members));
}

void openapi_forms_add_other(struct openapi_forms *forms, struct ff_str schema) {
  struct buffer *out = &forms->others;
  if (out->len && strstr(out->ptr, schema.ptr)) return;
  buffer_printf(out, "%s" TEXT_FMT, out->len ? "," : "", TEXT_ARG(schema));
  forms->other_count++;
}

void openapi_forms_write(struct openapi_forms *forms, struct buffer *out) {
  size_t count = forms->other_count + (forms->tagged.len > 0) + (forms->bare.len > 0);
  const char *separator = "";
  if (count > 1) buffer_append_c(out, "{\"anyOf\":[");
  if (forms->others.len) {
    buffer_append_text(out, buffer_text(&forms->others));
    separator = ",";
  }
  if (forms->tagged.len) {
    buffer_printf(out, "%s{\"type\":\"object\",\"properties\":{%s},\"minProperties\":1,"
                       "\"maxProperties\":1}",
                  separator, forms->tagged.ptr);
    separator = ",";
  }
  if (forms->bare.len)
    buffer_printf(out, "%s{\"type\":\"string\",\"enum\":[%s]}", separator, forms->bare.ptr);
  if (count > 1) buffer_append_c(out, "]}");
  buffer_fini(&forms->bare);
  buffer_fini(&forms->tagged);
  buffer_fini(&forms->others);
}

/* Adds a form for each outcome in a list. A bare outcome is written as a string, without fields. */
static void add_outcomes(struct openapi_forms *forms, const char *list, struct ff_str fields,
                         bool bare) {
  for (const char *at = list; *at; at += strspn(at, " ")) {
    char word[64], name[64];
    size_t len = strcspn(at, " ");
    snprintf(word, sizeof word, "%.*s", (int)len, at);
    at += len;
    INVARIANT(wire_pascal(word, name, sizeof name));
    if (strcmp(word, "ok") == 0) openapi_forms_add_other(forms, fields);
    else openapi_forms_add(forms, ff_text(name), bare ? TEXT_LIT("") : fields);
  }
}

/* As wire_result_write tells them. */
static void put_answer(struct wanted *w, const struct ff_operation *op, struct buffer *out) {
  const struct shape *shape = shape_of(op);
  struct openapi_forms forms;
  struct buffer members;
  bool some = false;
  openapi_forms_init(&forms);
  buffer_init(&members);
  put_ref(w, op->result, &members);
  for (uint32_t i = 0; i < op->result->field_count; i++)
    some |= !is_outcome(&op->result->fields[i]);
  if (!*shape->outcomes && !*shape->empty_outcomes)
    openapi_forms_add_other(&forms, buffer_text(&members));
  add_outcomes(&forms, shape->empty_outcomes, buffer_text(&members), true);
  add_outcomes(&forms, shape->outcomes, buffer_text(&members), !some);
  openapi_forms_write(&forms, out);
  buffer_fini(&members);
}

static void put_operation(struct wanted *w, const struct ff_operation *op, struct buffer *out) {
  /* An operationId must be unique, and generated clients already use those of /v1/runs. */
  const char *suffix = openapi_runs_use_id(op->name) ? "_operation" : "";
  buffer_printf(out,
                "\"/v1/ops/%s\":{\"post\":{\"operationId\":\"%s%s\",\"summary\":\"%s\","
                "\"tags\":[\"operations\"],\"requestBody\":{\"required\":true,\"content\":{"
                "\"application/json\":{\"schema\":",
                op->name, op->name, suffix, op->summary);
  w->sending = true;
  put_ref(w, op->args, out);
  w->sending = false;
  buffer_append_c(out, "}}},\"responses\":{\"200\":{\"description\":\"Success\",\"content\":{"
                       "\"application/json\":{\"schema\":");
  put_answer(w, op, out);
  buffer_append_c(out, "}}}," FAILS "}}}");
}

void openapi_write(struct buffer *out) {
  struct wanted wanted = {0};
  size_t count;
  const struct ff_operation *operations = ff_operations(&count);
  buffer_printf(out,
                "{\"openapi\":\"3.1.0\",\"info\":{\"title\":\"FlowFabric\",\"version\":\"%s\","
                "\"description\":\"Use /v1/runs to submit, inspect, signal and cancel runs. "
                "/v1/ops and the other routes expose the low-level operations, in which a run is "
                "an execution, a task is an execution kind and a queue is a lane.\"},"
                "\"security\":[{},{\"bearer\":[]}],\"paths\":{",
                PROGRAM_VERSION);
  for (size_t i = 0; i < count; i++) {
    if (i) buffer_append_char(out, ',');
    put_operation(&wanted, &operations[i], out);
  }
  openapi_routes(&wanted, out);
  openapi_runs(&wanted, out);
  openapi_run_stream(out);
  openapi_worker(out);
  openapi_tasks(out);
  openapi_audit(out);
  openapi_published(out);
  openapi_overview(out);
  buffer_append_c(out, "},\"components\":{");
  put_schemas(&wanted, out);
  buffer_append_c(out, ",\"responses\":{\"error\":{\"description\":\"An error\","
                       "\"content\":{\"application/json\":{\"schema\":{\"$ref\":\"" SCHEMAS
                       "error\"}}}}},\"securitySchemes\":{\"bearer\":{\"type\":\"http\","
                       "\"scheme\":\"bearer\"}}}}");
  free(wanted.items);
}
