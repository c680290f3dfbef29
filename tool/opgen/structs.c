/*
 * Reads the structs of arguments and results: the type of each field and its annotations.
 */
#include "opgen.h"

#include <string.h>

static const struct {
  const char *c_type, *type;
} plain_types[] = {{"bool", "BOOL"},        {"int32_t", "I32"},    {"uint32_t", "U32"},
                   {"int64_t", "I64"},      {"uint64_t", "U64"},   {"double", "F64"},
                   {"uint8_t", "WORD"},     {"ff_str", "TEXT"},    {"ff_bytes", "BYTES"},
                   {"ff_id", "ID"},         {"ff_strs", "STRS"},   {"ff_pairs", "PAIRS"},
                   {"ff_handle", "HANDLE"}, {"ff_error", "ERROR"}, {NULL, NULL}};

static const struct annotation {
  const char *name, *words;
  const char *types, *applies_to; /* the field types that accept it, and their description */
} annotations[] = {{"FF_JSON", "FF_FIELD_JSON", "TEXT", "a struct ff_str"},
                   {"FF_POLICY", "FF_FIELD_POLICY", "TEXT", "a struct ff_str"},
                   {"FF_SECRET", "FF_FIELD_SECRET", "TEXT", "a struct ff_str"},
                   {"FF_ENCODED", "FF_FIELD_ENCODED", "BYTES", "a struct ff_bytes"},
                   {"FF_DURATION", "FF_FIELD_LENGTH", "I64", "an int64_t"},
                   {"FF_OMIT_EMPTY", "FF_FIELD_RARE", "LIST STRS PAIRS U64 I64 BOOL",
                    "a list, bool or 64-bit integer"},
                   {NULL, NULL, NULL, NULL}};

bool is_public(const struct structure *s) { return strncmp(s->name->text, "ff_", 3) == 0; }

void index_types(struct model *model, const struct token *first) {
  static const char prefix[] = "FF_WORDS_";
  for (const struct token *t = first; *t->text; t = t->next) {
    const struct token *name = t->next;
    bool is_external = token_is(name->next, ";") && strncmp(name->text, "ff_", 3) != 0;
    if (!t->in_directive && token_is(t, "struct") && (token_is(name->next, "{") || is_external)) {
      struct structure *s = model_allocate(model, sizeof *s);
      *s = (struct structure){.name = name, .is_external = is_external, .next = model->structures};
      model->structures = s;
    } else if (token_is(t, "define") && strncmp(name->text, prefix, strlen(prefix)) == 0) {
      struct enumeration *e = model_allocate(model, sizeof *e);
      *e = (struct enumeration){name->text + strlen(prefix), name->next, model->enumerations};
      model->enumerations = e;
    }
  }
}

static const struct enumeration *find_enumeration(const struct model *model, const char *name) {
  const struct enumeration *e = model->enumerations;
  while (e && strcmp(e->name, name) != 0) e = e->next;
  return e;
}

bool is_enumerated(const struct model *model, const char *enumeration, const char *word) {
  const struct enumeration *e = find_enumeration(model, enumeration);
  if (!e) return false;
  for (const struct token *t = e->first; t->in_directive && !token_is(t, "#"); t = t->next)
    if (token_is(t, "X") && token_is(t->next->next, word)) return true;
  return false;
}

static struct structure *find_struct(struct model *model, const char *name,
                                     const struct token *user) {
  for (struct structure *s = model->structures; s; s = s->next)
    if (token_is(s->name, name)) return s;
  model_fail(model, user, "struct %s is not defined; define it in a public header", name);
}

const char *public_name(struct model *model, const struct field *field) {
  const char *name = field->name->text;
  return model_format(model, "%.*s", (int)strlen(name) - ends_with(name, "_"), name);
}

const struct field *find_field(struct model *model, const struct structure *s, const char *name) {
  const struct field *field = s->fields;
  while (field && strcmp(public_name(model, field), name) != 0) field = field->next;
  return field;
}

/* Advances *cursor over a space-separated sequence of tokens; false if they are not all there. */
static bool accept_sequence(struct model *model, const struct token **cursor, const char *texts) {
  for (const char *text; (text = next_word(model, &texts));)
    if (!token_accept(cursor, text)) return false;
  return true;
}

/* Returns the name of the item type if `s` is a list, and NULL otherwise. */
static const struct token *list_item_type(struct model *model, const struct structure *s) {
  const struct token *cursor = s->name->next;
  if (!accept_sequence(model, &cursor, "{ const struct")) return NULL;
  const struct token *item = token_expect_name(model, &cursor);
  if (!accept_sequence(model, &cursor, "* items ; size_t count ; }"))
    model_fail(model, cursor, "write a list as { const struct %s *items; size_t count; }",
               item->text);
  return item;
}

/* Returns a field without a name. */
static struct field read_type(struct model *model, const struct token **cursor) {
  bool is_struct = token_accept(cursor, "struct");
  const struct token *name = token_expect_name(model, cursor);
  for (size_t i = 0; plain_types[i].c_type; i++)
    if (token_is(name, plain_types[i].c_type)) return (struct field){.type = plain_types[i].type};
  if (!is_struct)
    model_fail(model, name,
               "a field cannot have the type `%s`; use bool, int32_t, uint32_t, int64_t, "
               "uint64_t, double, uint8_t or a struct",
               name->text);
  const struct token *item = list_item_type(model, find_struct(model, name->text, name));
  if (item) name = item;
  return (struct field){.type = item ? "LIST" : "STRUCT",
                        .inner = use_struct(model, name->text, name)};
}

static void set_enumeration(struct model *model, struct field *field, const struct token *name) {
  if (!find_enumeration(model, name->text))
    model_fail(model, name,
               "words.h has no enumeration `%s`; a uint8_t needs one, as in `uint8_t %s "
               "FF_ENUM(lane_state);`",
               name->text, field->name->text);
  field->words = model_format(model, "FF_WORD_%s", name->text);
}

static void read_annotation(struct model *model, const struct token **cursor, struct field *field) {
  const struct token *name = token_expect_name(model, cursor);
  if (token_is(name, "FF_ALWAYS")) {
    field->always = true;
    return;
  }
  if (field->words) model_fail(model, name, "only FF_ALWAYS can join another annotation");
  if (token_is(name, "FF_ENUM")) {
    if (strcmp(field->type, "WORD") != 0) model_fail(model, name, "FF_ENUM applies to a uint8_t");
    token_expect(model, cursor, "(");
    set_enumeration(model, field, token_expect_name(model, cursor));
    token_expect(model, cursor, ")");
    return;
  }
  const struct annotation *a = annotations;
  while (a->name && !token_is(name, a->name)) a++;
  if (!a->name)
    model_fail(model, name, "expected `;` or an annotation from flowfabric/base.h but found `%s`",
               name->text);
  if (!strstr(a->types, field->type))
    model_fail(model, name, "%s applies to %s", a->name, a->applies_to);
  field->words = a->words;
}

static struct field *read_field(struct model *model, const struct token **cursor,
                                struct field type) {
  struct field *field = model_allocate(model, sizeof *field);
  *field = type;
  field->name = token_expect_name(model, cursor);
  while (token_is_name(*cursor)) read_annotation(model, cursor, field);
  if (!field->words && strcmp(field->type, "WORD") == 0) set_enumeration(model, field, field->name);
  if (!field->words) field->words = "-1";
  return field;
}

/* Skips the field that the calling convention puts first, because tables don't describe it. */
static void skip_first_field(struct model *model, const struct structure *s,
                             const struct token **cursor) {
  const char *name = s->name->text;
  if (!is_public(s) && !token_is((*cursor)->next, "size") &&
      !token_is((*cursor)->next, "ff_memory"))
    return; /* it is no operation's, whatever its name */
  if (ends_with(name, "_args") && !accept_sequence(model, cursor, "uint32_t size ;"))
    model_fail(model, *cursor, "struct %s must start with `uint32_t size;`", name);
  if (ends_with(name, "_result") && !accept_sequence(model, cursor, "struct ff_memory * memory ;"))
    model_fail(model, *cursor, "struct %s must start with `struct ff_memory *memory;`", name);
}

/* Reads the members of an anonymous union. The struct's first field selects the member that has the name of its word,
 * and the member's `words` is the value of that word. Returns the new end of the list. */
static struct field **read_union(struct model *model, const struct structure *s,
                                 const struct token **cursor, struct field **end) {
  if (is_public(s) || !s->fields || strcmp(s->fields->type, "WORD") != 0)
    model_fail(model, *cursor,
               "only an internal struct that starts with a uint8_t can have a union");
  const char *enumeration = s->fields->words + strlen("FF_WORD_");
  token_expect(model, cursor, "{");
  while (!token_accept(cursor, "}")) {
    struct field type = read_type(model, cursor), *member = read_field(model, cursor, type);
    if (strcmp(member->type, "STRUCT") != 0 ||
        !is_enumerated(model, enumeration, member->name->text))
      model_fail(model, member->name,
                 "a member must be a struct that is named after a word of FF_WORDS_%s",
                 enumeration);
    member->words = model_format(model, "FF_%s_%s", enumeration, member->name->text);
    *end = member;
    end = &member->next;
    token_expect(model, cursor, ";");
  }
  token_expect(model, cursor, ";");
  return end;
}

struct structure *use_struct(struct model *model, const char *name, const struct token *user) {
  struct structure *s = find_struct(model, name, user);
  if (s->used) return s;
  s->used = true;
  if (!is_public(s) && !model->has_read_public)
    model_fail(model, s->name, "name the struct ff_%s", name);
  if (s->is_external) return s;
  const struct token *cursor = s->name->next->next;
  skip_first_field(model, s, &cursor);
  for (struct field **end = &s->fields; !token_accept(&cursor, "}");) {
    /* This field only moves the next one out of the padding of a released struct. */
    if (token_is(cursor, "size_t") && token_is(cursor->next, "reserved") &&
        accept_sequence(model, &cursor, "size_t reserved ;"))
      continue;
    if (token_is(cursor, "size_t") && token_is(cursor->next, "reserved2") &&
        accept_sequence(model, &cursor, "size_t reserved2 ;"))
      continue;
    if (token_is(cursor, "size_t") && token_is(cursor->next, "reserved3") &&
        accept_sequence(model, &cursor, "size_t reserved3 ;"))
      continue;
    if (token_is(cursor, "size_t") && token_is(cursor->next, "reserved4") &&
        accept_sequence(model, &cursor, "size_t reserved4 ;"))
      continue;
    if (token_accept(&cursor, "union")) {
      end = read_union(model, s, &cursor, end);
      continue;
    }
    struct field type = read_type(model, &cursor);
    do {
      *end = read_field(model, &cursor, type);
      end = &(*end)->next;
    } while (token_accept(&cursor, ","));
    token_expect(model, &cursor, ";");
  }
  return s;
}

void use_internal_structs(struct model *model) {
  model->has_read_public = true;
  for (struct structure *s = model->structures; s; s = s->next)
    if (!is_public(s) && !list_item_type(model, s)) use_struct(model, s->name->text, s->name);
}
