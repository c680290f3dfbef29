/*
 * Reads each FF_OPERATION and checks its properties against its structs.
 */
#include "opgen.h"

#include <string.h>

#define SUMMARY_MAX 60 /* `ff ops` shows it in a column */
#define NESTING_MAX 16
#define SCOPE_NAMES "read submit work operate admin"

static const struct {
  const char *name;
  const char *choices; /* the allowed words; NULL if they depend on the operation */
  bool is_list;
  const char *example; /* of a property that every operation needs */
} properties[PROPERTY_COUNT] = {
    [SUMMARY] = {"summary", NULL, false, "Returns the state of a run"},
    [CLASS] = {"class", "write read wait composite admin", false, "read"},
    [RUNS_IN] = {"runs_in", "transaction reader engine", false, NULL},
    [SCOPES] = {"scopes", SCOPE_NAMES " any", true, "read"},
    [ROUTE] = {"route", NULL, false, "run"},
    [CREDENTIALS] = {"credentials", SCOPE_NAMES " caller", false, NULL},
    [AUDIT] = {"audit", "always override submission", false, NULL},
    [OUTCOMES] = {"outcomes", NULL, true, NULL},
    [EMPTY_OUTCOMES] = {"empty_outcomes", NULL, true, NULL},
    [REQUIRED] = {"required", NULL, true, NULL}};

static bool list_contains(struct model *model, const char *list, const char *word) {
  for (const char *item; (item = next_word(model, &list));)
    if (strcmp(item, word) == 0) return true;
  return false;
}

/* Adjacent strings are joined, as in C. */
static const char *read_string(struct model *model, const struct token **cursor) {
  const struct token *first = *cursor;
  const char *value = "";
  for (; *(*cursor)->text == '"'; *cursor = (*cursor)->next) {
    const char *quoted = (*cursor)->text;
    value = model_format(model, "%s%.*s", value, (int)strlen(quoted) - 2, quoted + 1);
  }
  if (!value[strspn(value, " ")] || strchr(value, '\\'))
    model_fail(model, first, "expected a nonempty string without backslashes but found `%s`",
               first->text);
  return value;
}

static void check_choices(struct model *model, const struct operation *op, enum property p) {
  const char *choices = properties[p].choices, *rest = op->values[p];
  if (!choices) return;
  const char *word = properties[p].is_list ? next_word(model, &rest) : op->values[p];
  for (; word; word = properties[p].is_list ? next_word(model, &rest) : NULL)
    if (!list_contains(model, choices, word))
      model_fail(model, op->places[p], "invalid .%s \"%s\"; choose from: %s", properties[p].name,
                 word, choices);
}

static void read_property(struct model *model, const struct token **cursor, struct operation *op) {
  token_expect(model, cursor, ".");
  const struct token *name = token_expect_name(model, cursor);
  enum property p = SUMMARY;
  while (p < PROPERTY_COUNT && !token_is(name, properties[p].name)) p++;
  if (p == PROPERTY_COUNT)
    model_fail(model, name, "unknown property .%s; flowfabric/engine.h lists the properties",
               name->text);
  if (op->places[p]) model_fail(model, name, ".%s is given twice; remove one", name->text);
  token_expect(model, cursor, "=");
  op->places[p] = *cursor;
  op->values[p] = read_string(model, cursor);
  check_choices(model, op, p);
}

/* Finds a field that wire_hide_credentials would hide. */
static const struct field *find_credential(struct model *model, const struct structure *s,
                                           int depth) {
  if (depth > NESTING_MAX) model_fail(model, s->name, "struct %s contains itself", s->name->text);
  for (const struct field *f = s->fields; f; f = f->next) {
    const struct field *inner = f->inner ? find_credential(model, f->inner, depth + 1) : NULL;
    if (inner) return inner;
    if (strcmp(f->type, "HANDLE") == 0 || strcmp(f->words, "FF_FIELD_SECRET") == 0 ||
        ends_with(f->name->text, "lease_id") || token_is(f->name, "grant_key"))
      return f;
  }
  return NULL;
}

static void check_access(struct model *model, const struct operation *op) {
  const struct field *credential = find_credential(model, op->result, 0);
  if (credential && !op->places[CREDENTIALS])
    model_fail(model, op->name,
               "%s returns the credential `%s`; add the scope that may see it, such as "
               ".credentials = \"work\"",
               op->name->text, credential->name->text);
  if (strcmp(op->values[AUDIT], "override") == 0 && !find_field(model, op->args, "source"))
    model_fail(model, op->places[AUDIT], "this audit mode needs the argument `source`");
}

static void check_outcomes(struct model *model, const struct operation *op) {
  bool has_field = find_field(model, op->result, "outcome") != NULL;
  if (has_field != (op->places[OUTCOMES] || op->places[EMPTY_OUTCOMES]))
    model_fail(model, op->name,
               "%s needs both `uint8_t outcome;` in its result and .outcomes, or neither",
               op->name->text);
  for (enum property p = OUTCOMES; p <= EMPTY_OUTCOMES; p++)
    for (const char *rest = op->values[p], *word; (word = next_word(model, &rest));)
      if (!is_enumerated(model, "outcome", word))
        model_fail(model, op->places[p],
                   "unknown outcome \"%s\"; append it to FF_WORDS_outcome in words.h", word);
}

/* The linker reports a route that doesn't exist. */
static void check_route(struct model *model, const struct operation *op) {
  static const char *const needs[][2] = {
      {"run", "execution_id"}, {"flow", "flow_id"}, {"partition", "partition"}, {"items", "items"}};
  const char *route = op->values[ROUTE];
  if (route[strspn(route, "abcdefghijklmnopqrstuvwxyz_")])
    model_fail(model, op->places[ROUTE], "invalid .route \"%s\"; write one lowercase name", route);
  if (strcmp(route, "run") == 0 && find_field(model, op->args, "handle")) return;
  for (size_t i = 0; i < sizeof needs / sizeof *needs; i++)
    if (strcmp(route, needs[i][0]) == 0 && !find_field(model, op->args, needs[i][1]))
      model_fail(model, op->places[ROUTE], "this route needs the argument `%s`", needs[i][1]);
}

static void check_operation(struct model *model, const struct operation *op) {
  for (enum property p = SUMMARY; p < PROPERTY_COUNT; p++)
    if (properties[p].example && !op->places[p])
      model_fail(model, op->name, "%s has no .%s; add one, such as .%s = \"%s\"", op->name->text,
                 properties[p].name, properties[p].name, properties[p].example);
  if (strlen(op->values[SUMMARY]) > SUMMARY_MAX || ends_with(op->values[SUMMARY], "."))
    model_fail(model, op->places[SUMMARY],
               "write a summary of at most %d characters without a final period", SUMMARY_MAX);
  for (const char *rest = op->values[REQUIRED], *word; (word = next_word(model, &rest));)
    if (!find_field(model, op->args, word))
      model_fail(model, op->places[REQUIRED], "struct %s has no field `%s` to require",
                 op->args->name->text, word);
  check_outcomes(model, op);
  check_access(model, op);
  check_route(model, op);
}

/* `cursor` is the token after FF_OPERATION. */
static struct operation *read_operation(struct model *model, const struct token *cursor) {
  struct operation *op = model_allocate(model, sizeof *op);
  for (enum property p = SUMMARY; p < PROPERTY_COUNT; p++) op->values[p] = "";
  token_expect(model, &cursor, "(");
  op->name = token_expect_name(model, &cursor);
  while (token_accept(&cursor, ",")) read_property(model, &cursor, op);
  token_expect(model, &cursor, ")");
  op->args = use_struct(model, model_format(model, "ff_%s_args", op->name->text), op->name);
  op->result = use_struct(model, model_format(model, "ff_%s_result", op->name->text), op->name);
  check_operation(model, op);
  if (!op->places[RUNS_IN])
    op->values[RUNS_IN] =
        list_contains(model, "read wait", op->values[CLASS]) ? "reader" : "transaction";
  return op;
}

/* Returns the link that points to the operation, or the end of the list. */
static struct operation **find_link(struct operation **link, const struct token *name) {
  while (*link && !token_is((*link)->name, name->text)) link = &(*link)->next;
  return link;
}

void model_read(struct model *model, const struct input *headers, size_t count) {
  const struct token **firsts = model_allocate(model, count * sizeof *firsts);
  for (size_t i = 0; i < count; i++) {
    firsts[i] = tokenize(model, &headers[i]);
    index_types(model, firsts[i]);
  }
  for (size_t i = 0; i < count; i++)
    for (const struct token *t = firsts[i]; *t->text; t = t->next) {
      if (t->in_directive || !token_is(t, "FF_OPERATION")) continue;
      struct operation *op = read_operation(model, t->next);
      struct operation **link = find_link(&model->operations, op->name);
      if (*link) model_fail(model, op->name, "%s is declared twice; remove one", op->name->text);
      *link = op;
    }
  use_internal_structs(model);
}
